//! Reads the earlier attempts to send a form from a browser's cookies.
//!
//! A form that the gate watches gets a receipt with its answer. A receipt's number has a count in
//! its upper half, which rises with each such form, and the form's fingerprint in its lower half.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use axum::http::header::CONTENT_LENGTH;
use axum::http::{HeaderMap, HeaderValue};
use serde::{Deserialize, Serialize};

use super::browser_headers::is_embedded;
use super::{Content, Outcome, Receipt, cookie_values};

/// Cookie of a page that keeps a form. Its button puts the receipt there that the browser has
/// missed. Without a `Path`, browsers send it only to the directory of the form's address.
pub const KEPT_COOKIE: &str = "preau-kept";

/// The earlier attempts to send a form, as its browser shows them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormHistory {
    /// Whether a page of the gate may have kept the form.
    pub was_kept: bool,
    /// Whether the form goes to a frame by a script, where its user may not see the gate's page.
    pub is_embedded: bool,
    /// Whether the browser's receipt is for this very form.
    pub repeat: Repeat,
    fingerprint: u32,
}

/// Whether a form is the reload of an answer that the portal has given to it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Repeat {
    #[default]
    No,
    /// The gate has seen only the form's address or length, or hasn't seen the answer.
    Maybe,
    Yes,
}

impl FormHistory {
    /// Reads the history of a form to a path, and the newest receipt that its browser knows of.
    pub(super) fn read(
        (path, content): (&str, Content<'_>),
        receipt: Option<Receipt>,
        headers: &HeaderMap,
    ) -> (Self, Option<u64>) {
        let kept = cookie_values(headers, KEPT_COOKIE).filter_map(|it| it.parse().ok());
        let kept: Option<u64> = kept.max();
        let (seen, is_whole) = match content {
            Content::Form(body) | Content::Other(body) => (Some(body), true),
            Content::Long => (
                headers.get(CONTENT_LENGTH).map(HeaderValue::as_bytes),
                false,
            ),
            Content::Unseen => (None, false),
        };
        let own = fingerprint(path, seen);
        // A proxy that asks the gate shows it a form only after a refusal.
        let is_alike = |it: &Receipt| [own, fingerprint(path, None)].contains(&(it.number as u32));
        let repeat = match receipt.filter(is_alike).map(|it| it.outcome) {
            // After a redirect, a reload sends no form.
            None | Some(Outcome::Accepted) => Repeat::No,
            Some(Outcome::Shown) if is_whole => Repeat::Yes,
            Some(Outcome::Shown | Outcome::Unknown) => Repeat::Maybe,
        };
        let this = Self {
            was_kept: kept.is_some(),
            is_embedded: is_embedded(headers),
            repeat,
            fingerprint: own,
        };
        (this, receipt.map(|it| it.number).max(kept))
    }

    /// Returns the number of this form's receipt, which is higher than an earlier one.
    pub(crate) fn receipt_after(&self, earlier: Option<u64>) -> u64 {
        let count = earlier.map_or(0, |it| (it >> 32) as u32);
        u64::from(count.saturating_add(1)) << 32 | u64::from(self.fingerprint)
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Returns a hash that is the same at every gate.
fn fingerprint(path: &str, content: Option<&[u8]>) -> u32 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((path, content)) as u32
}
