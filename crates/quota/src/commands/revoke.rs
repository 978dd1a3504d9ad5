//! Revokes certificates.

use crate::messages::audit::AuditEvent;
use crate::messages::reply::Outcome;
use crate::messages::revocations::Revoke;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    pub(crate) fn revoke(&mut self, author: Author<'_>, revoke: &Revoke) -> Outcome {
        revoke.check()?;
        let new = revoke.certificates.without(self.revocations.certificates());
        if !new.is_empty() {
            self.revocations = self.revocations.with(&new)?;
            let event = AuditEvent::CertificatesRevoked {
                name: revoke.name.clone(),
                count: new.len() as u64,
            };
            self.record(author, event);
        }
        Ok(self.revision_reply())
    }
}
