//! Recognizes the portals that may call, by their secrets.

use std::sync::{Arc, PoisonError, RwLock};

use aws_lc_rs::digest::{Digest, SHA256, digest};
use axum::http::HeaderMap;
use tokio::sync::Semaphore;
use tonic::Status;

use super::proof::Signer;
use crate::config::{ConfigError, Portal};
use crate::request::bearer;

/// Shortest and longest secret, in characters.
const SECRET_CHARS: (usize, usize) = (32, 1_024);

/// The portals that may call.
#[derive(Debug)]
pub struct Portals {
    portals: Vec<Portal>,
    callers: RwLock<Vec<Arc<Caller>>>,
}

/// A portal, with what follows from its secret.
#[derive(Debug)]
pub struct Caller {
    pub portal: Portal,
    /// How long it takes to compare hashes reveals no secret.
    hash: Digest,
    pub signer: Signer,
    /// The portal's one turn to wait for a slot, if it has few workers.
    pub turn: Semaphore,
}

impl Portals {
    /// Reads the secrets.
    ///
    /// # Errors
    /// If one can't be used.
    pub fn load(portals: &[Portal]) -> Result<Self, ConfigError> {
        let this = Self {
            portals: portals.to_vec(),
            callers: RwLock::default(),
        };
        this.refresh().map(|()| this)
    }

    /// Reads the secrets again.
    ///
    /// # Errors
    /// If one can't be used. All stay as they were then.
    pub fn refresh(&self) -> Result<(), ConfigError> {
        let mut callers: Vec<Arc<Caller>> = Vec::new();
        for portal in &self.portals {
            let new = read_secret(portal).map_err(|why| refusal(portal, &why))?;
            if callers
                .iter()
                .any(|it| it.hash.as_ref() == new.hash.as_ref())
            {
                return Err(refusal(portal, "another portal has the same"));
            }
            callers.push(Arc::new(new));
        }
        let mut known = self.callers.write().unwrap_or_else(PoisonError::into_inner);
        let is_same =
            |(old, new): (&Arc<Caller>, &Arc<Caller>)| old.hash.as_ref() == new.hash.as_ref();
        // A turn that is taken must stay so.
        if known.is_empty() || !known.iter().zip(&callers).all(is_same) {
            *known = callers;
        }
        Ok(())
    }

    /// Returns the portal that makes a call.
    ///
    /// # Errors
    /// If the call has no secret of a portal.
    pub fn caller(&self, headers: &HeaderMap) -> Result<Arc<Caller>, Status> {
        let callers = self.callers.read().unwrap_or_else(PoisonError::into_inner);
        let shown = bearer(headers).map(|secret| digest(&SHA256, secret.as_bytes()));
        let is_shown =
            |it: &&Arc<Caller>| shown.is_some_and(|shown| shown.as_ref() == it.hash.as_ref());
        callers.iter().find(is_shown).cloned().ok_or_else(|| {
            let given = shown.map_or("no secret", |_| "an unknown secret");
            Status::unauthenticated(format!(
                "authorization: {given} given, expected `Bearer` and the secret of one of the \
                 gate's session_api.portals"
            ))
        })
    }
}

fn refusal(portal: &Portal, why: &str) -> ConfigError {
    let (min, max) = SECRET_CHARS;
    let path = portal.secret.display().to_string();
    // A long word that names no file may be the secret itself.
    let is_word = path
        .rsplit('/')
        .next()
        .is_some_and(|it| it.len() >= min && !it.contains('.'));
    let given = match is_word && !portal.secret.exists() {
        true => format!("no file's name for {:?}", portal.name),
        false => format!("{path} ({why})"),
    };
    let expected = format!(
        "a file with this portal's own secret: {min} to {max} ASCII characters without spaces, \
         such as `openssl rand -hex 32` prints"
    );
    ConfigError::new("session_api.portals.secret", given, expected)
}

fn read_secret(portal: &Portal) -> Result<Caller, String> {
    let (min, max) = SECRET_CHARS;
    let text = text_file::read_secret(&portal.secret, 4 * max as u64);
    let text = text.map_err(|error| error.to_string())?;
    let secret = text.trim();
    match secret.len() {
        length if length < min => Err(format!("only {length} characters")),
        length if length > max => Err("too long".into()),
        _ if !secret.bytes().all(|byte| byte.is_ascii_graphic()) => Err("other characters".into()),
        _ => Ok(Caller {
            portal: portal.clone(),
            hash: digest(&SHA256, secret.as_bytes()),
            signer: Signer::new(secret),
            turn: Semaphore::new(1),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaced_secret_counts_from_the_next_refresh_and_a_bad_one_changes_nothing() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (old, new) = ("a".repeat(32), "b".repeat(32));
        std::fs::write(&file, format!("\u{feff}{old}\r\n")).unwrap();
        let portal = Portal {
            name: "moodle".into(),
            secret: file.path().into(),
            url: None,
        };
        assert!(Portals::load(&[portal.clone(), portal.clone()]).is_err());
        let portals = Portals::load(&[portal]).unwrap();
        let knows = |secret: &str| {
            let value = format!("bearer {secret}").parse().unwrap();
            let headers = HeaderMap::from_iter([(axum::http::header::AUTHORIZATION, value)]);
            portals.caller(&headers).is_ok()
        };
        assert!(knows(&old) && !knows(&new) && !knows(""));
        std::fs::write(&file, "hunter2").unwrap();
        let error = portals.refresh().unwrap_err().to_string();
        assert!(error.contains("only 7 characters") && !error.contains("hunter2"));
        assert!(knows(&old));
        std::fs::write(&file, &new).unwrap();
        portals.refresh().unwrap();
        assert!(knows(&new) && !knows(&old));
    }
}
