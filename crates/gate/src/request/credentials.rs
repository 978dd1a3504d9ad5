//! Finds the secret by which an app holds its seat.

use std::time::Duration;

use axum::body::{Body, HttpBody as _, to_bytes};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use ring::digest::{SHA256, digest};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use super::Target;
use super::browser_headers::text;
use super::cookies::cookie_values;
use crate::config::Credential;

/// Bytes of forms that the gate holds: of one, and of all.
const FORM_BYTES: (u32, usize) = (1 << 20, 256 << 20);
/// Time for a whole form, so that slow senders don't keep that memory.
const FORM_WITHIN: Duration = Duration::from_secs(60);

/// The places of such secrets.
#[derive(Debug)]
pub struct Credentials {
    places: Vec<Credential>,
    form_bytes: Semaphore,
}

impl Credentials {
    pub(super) fn new(places: &[Credential]) -> Self {
        Self {
            places: places.to_vec(),
            form_bytes: Semaphore::new(FORM_BYTES.1),
        }
    }

    /// Returns the hash of the first secret in a request's address or headers.
    pub(super) fn in_head(&self, target: Option<&Target<'_>>, headers: &HeaderMap) -> Option<u128> {
        self.places.iter().find_map(|place| match place {
            Credential::Header(name) => hash(headers.get(name)?.as_bytes()),
            Credential::Cookie(name) => hash(cookie_values(headers, name).next()?.as_bytes()),
            Credential::Query(name) => hash(target?.parameter(name).last()?.as_bytes()),
            Credential::Form(_) => None,
        })
    }

    /// Reserves the memory for a body, if that is a form which may have a secret.
    pub fn room_for(&self, headers: &HeaderMap, body: &Body) -> Option<SemaphorePermit<'_>> {
        self.fields().next()?;
        let kind = text(headers, &CONTENT_TYPE)?.split(';').next()?.trim();
        let is_form = kind.eq_ignore_ascii_case("application/x-www-form-urlencoded");
        let bytes = u32::try_from(body.size_hint().exact()?).ok()?;
        (is_form && bytes <= FORM_BYTES.0).then(|| self.form_bytes.try_acquire_many(bytes).ok())?
    }

    /// Reads a form. Returns it with the hash of its first secret; `None` if it breaks off.
    pub async fn in_form(&self, body: Body) -> Option<(Body, Option<u128>)> {
        let form = timeout(FORM_WITHIN, to_bytes(body, FORM_BYTES.0 as usize));
        let form = form.await.ok()?.ok()?;
        let secret = self.fields().find_map(|name| {
            let values = form_urlencoded::parse(&form).filter(|it| it.0 == name);
            hash(values.last()?.1.as_bytes())
        });
        Some((form.into(), secret))
    }

    fn fields(&self) -> impl Iterator<Item = &str> {
        self.places.iter().filter_map(|place| match place {
            Credential::Form(name) => Some(name.as_str()),
            _ => None,
        })
    }
}

fn hash(secret: &[u8]) -> Option<u128> {
    let hash = digest(&SHA256, secret);
    let first = hash.as_ref().first_chunk().filter(|_| !secret.is_empty())?;
    Some(u128::from_be_bytes(*first))
}
