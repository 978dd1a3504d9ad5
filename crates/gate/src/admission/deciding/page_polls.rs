//! Tells a page's polls from its user's work, where both are posted.
//!
//! A late poll would use up the loans for late work. And while the gate holds it, some
//! pages ignore every click, also the one that logs out.

use std::hash::{Hash as _, Hasher as _};

use crate::admission::Admission;
use crate::admission::hints::Hint;
use crate::request::{Content, PortalRequest, is_named_poll};

/// Bit of a remembered fingerprint which says that the portal has taken it twice in a row.
const REPEATED: u64 = 1;

impl Admission {
    /// Marks a script's submission that holds nothing new. `id` is that of its user's token.
    pub fn mark_poll(&self, id: u64, wanted: &mut PortalRequest, content: Content<'_>) {
        let (uri, operation) = (wanted.path.as_str(), wanted.operation.as_deref());
        if content.has_text() {
            return;
        }
        if is_named_poll(uri, operation) {
            (wanted.is_submission, wanted.is_login) = (false, false);
        } else if let Some(fingerprint) = content.fingerprint(uri.as_bytes(), self.hints.hasher()) {
            let sender = self.hints.get(Hint::Former { id }).unwrap_or(id);
            let mut hasher = self.hints.hasher();
            (sender, uri.split('?').next(), operation).hash(&mut hasher);
            let (line, repeated) = (hasher.finish(), fingerprint | REPEATED);
            let last = self.hints.get(Hint::Sent { line });
            let is_same = last.is_some_and(|it| it | REPEATED == repeated);
            wanted.is_submission = last != Some(repeated);
            wanted.sent = Some((line, repeated ^ if is_same { 0 } else { REPEATED }));
        }
    }

    /// Remembers a submission that the portal has taken from a session.
    pub fn note_sent(&self, (line, fingerprint): (u64, u64)) {
        self.hints.set(Hint::Sent { line }, fingerprint);
    }

    /// Notes that a page goes on under a new id, because its user has queued again.
    pub fn note_rejoined(&self, former: u64, id: u64) {
        let first = self.hints.get(Hint::Former { id: former });
        self.hints.set(Hint::Former { id }, first.unwrap_or(former));
    }
}
