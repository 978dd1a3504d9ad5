//! Finds the paths that pages poll by themselves, so that the operator can give them a rule.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use client::tokens::unverified_id;
use tokio::time::Instant;

use super::WaitingRoom;
use crate::path_log::without_secrets;
use crate::request::{PortalRequest, User};

/// No user repeats a request this often at a steady pace.
const BEATS: u16 = 4;
/// Polling shows after this time, or after a shorter idle limit.
const LASTS: Duration = Duration::from_secs(300);
const LISTED_FOR: Duration = Duration::from_secs(600);
/// These fit into the text of one problem.
const MAX_PATHS: usize = 4;
const MAX_PATH_BYTES: usize = 48;

/// The paths, and when each was last polled.
#[derive(Debug, Default)]
pub struct PolledPaths(Mutex<BTreeMap<String, Instant>>);

impl PolledPaths {
    /// Names the paths and their cure, if there are any.
    pub fn problem(&self) -> Option<String> {
        let mut paths = self.lock();
        paths.retain(|_, at| at.elapsed() < LISTED_FOR);
        let first = paths.keys().next()?;
        Some(format!(
            "pages poll {} by themselves, so a forgotten tab looks active; give each path a \
             [[rules]] with action = \"background\" and path = \"{first}\", and a `query` or \
             `methods` if users' own requests go there too",
            Vec::from_iter(paths.keys().cloned()).join(", ")
        ))
    }

    /// Forgets the paths, because the rules may have changed.
    pub fn clear(&self) {
        self.lock().clear();
    }

    fn add(&self, path: &str) {
        let mut paths = self.lock();
        if let Some(path) =
            for_rule(path).filter(|it| paths.len() < MAX_PATHS || paths.contains_key(it))
        {
            paths.insert(path, Instant::now());
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WaitingRoom {
    /// Notes a request that passes and is no page, or one that is still open.
    pub(crate) fn watch_script(&self, user: &User, wanted: &PortalRequest) {
        let is_script =
            wanted.is_browser == Some(true) && wanted.rule.is_none() && !user.skip_cookie;
        let Some(id) = user
            .tokens
            .first()
            .filter(|_| is_script)
            .and_then(|it| unverified_id(it))
        else {
            return;
        };
        let path = wanted.path.split('?').next().unwrap_or_default();
        let rhythm = self.admission.rhythm(id, path);
        if rhythm.beats >= BEATS
            && let Some(idle_s) = self.admission.front_end().and_then(|it| it.idle_s())
            && rhythm.lasted() >= LASTS.min(Duration::from_secs(idle_s.into()))
        {
            self.polled_paths.add(path);
        }
    }
}

/// Returns the plain segments with which a path begins. The rest may be a user's own.
fn for_rule(path: &str) -> Option<String> {
    let is_plain = |part: &&str| {
        part.contains(|c: char| c.is_ascii_alphabetic())
            && part
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
    };
    let mut start = String::new();
    for part in without_secrets(path)
        .split('/')
        .skip(1)
        .take_while(is_plain)
    {
        if start.len() + part.len() >= MAX_PATH_BYTES {
            break;
        }
        start.extend(["/", part]);
    }
    Some(start).filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_has_no_secret_no_markup_and_never_the_whole_portal() {
        let kernel = "/api/kernels/123e4567-e89b-12d3-a456-426614174000/channels";
        assert_eq!(for_rule(kernel).unwrap(), "/api/kernels");
        assert_eq!(for_rule("/chat/\",a=\"/b").unwrap(), "/chat");
        assert_eq!(["/", "/7/a", "/../a"].map(for_rule), [None, None, None]);
    }
}
