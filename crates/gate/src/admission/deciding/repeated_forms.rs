//! Lets a form reach the portal once, although its user taps "send" again and again.
//!
//! The browser then drops its first request, but a gate can't rely on noticing that in time.

use std::time::Duration;

use client::tokens::unverified_id;

use crate::admission::hints::Hint;
use crate::admission::{Admission, Answer};
use crate::request::{PortalRequest, RequestKind, User};

impl Admission {
    /// Awaits the decision about a request of the user with a token or a name. A form that is still
    /// held gives way to the next one to the same address, and is refused.
    pub async fn unless_sent_again<T>(
        &self,
        user: Option<&str>,
        wanted: &PortalRequest,
        decision: impl Future<Output = T>,
    ) -> Result<T, Box<Answer>> {
        let Some(user) = user.filter(|_| wanted.kind == RequestKind::Form) else {
            return Ok(decision.await);
        };
        let (path, own) = (wanted.path.as_str(), fastrand::u64(..));
        self.hints.set(Hint::Held { user, path }, own);
        self.has_form.notify_waiters();
        let is_replaced = || {
            self.hints
                .get(Hint::Held { user, path })
                .is_some_and(|it| it != own)
        };
        let replaced = async {
            while let next = self.has_form.notified()
                && !is_replaced()
            {
                next.await;
            }
        };
        tokio::select! {
            biased;
            () = replaced => Err(Box::new(self.statuses.rate_limited(Duration::ZERO).into())),
            decision = decision => Ok(decision),
        }
    }

    /// Notes that a late form goes to the portal. Its answer brings the browser a receipt.
    pub(super) fn issue_receipt(&self, user: &User, wanted: &PortalRequest) {
        if let Some(hint) = self.receipt_of(user, wanted) {
            self.hints.set(hint, fastrand::u64(..));
        }
    }

    /// Returns the receipt of the last late form to this address, if the browser doesn't show it.
    /// The portal may then have this very form already.
    pub(super) fn missed_receipt(&self, user: &User, wanted: &PortalRequest) -> Option<u64> {
        let receipt = self.hints.get(self.receipt_of(user, wanted)?);
        receipt.filter(|&it| Some(it) != wanted.receipt)
    }

    fn receipt_of<'a>(&self, user: &User, wanted: &'a PortalRequest) -> Option<Hint<'a>> {
        let is_work = wanted.kind == RequestKind::Form && wanted.action.is_none();
        let seat = (is_work && wanted.is_same_origin).then(|| self.last_seat(user))??;
        Some(Hint::Receipt {
            id: unverified_id(&seat)?,
            path: &wanted.path,
        })
    }
}
