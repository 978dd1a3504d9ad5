//! Lets a form reach the portal once, although its user taps "send" again and again, or reloads.
//!
//! The browser then drops its first request, but a gate can't rely on noticing that in time. The
//! answer to a form therefore brings a receipt, and the next form to that address must show it.
//!
//! The gate watches a form only if it has given the user a reason to hurry. The form then comes
//! late, or the gate's page has kept it, or the banner has asked for it. Other forms pass as without
//! a gate.

use std::hash::{Hash as _, Hasher as _};
use std::time::Duration;

use client::tokens::unverified_id;
use client::{UserKey, clock};

use super::overtime::is_far_from_limit;
use crate::admission::hints::Hint;
use crate::admission::{Admission, Answer, Decision, Question, Reply};
use crate::request::{PortalRequest, RequestKind, User};
use crate::user_status::{State, UserStatus};

/// Time for which a missed receipt stops the form of a user who is in. A browser without scripts
/// has no button to overrule it.
const DOUBT_LASTS: Duration = Duration::from_secs(120);
/// Time within which a proxy may ask twice about one request, as nginx does after `try_files`.
const ASKS_AGAIN_WITHIN: Duration = Duration::from_millis(250);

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
        if let Some(id) = self.sender(user, wanted) {
            let key = self.receipt_key(id, wanted);
            self.receipts.update(key, |last| issue(last, wanted));
        }
    }

    /// Returns the receipt of the last watched form to this address, if the browser doesn't show
    /// it. The portal may then have this very form already.
    pub(super) fn missed_receipt(&self, user: &User, wanted: &PortalRequest) -> Option<u64> {
        let key = self.receipt_key(self.sender(user, wanted)?, wanted);
        let (receipt, _) = self.receipts.get(key)?;
        (Some(receipt) > wanted.receipt).then_some(receipt)
    }

    /// Returns the id of the session, ended or not, from which a form with a user's work comes.
    pub(super) fn sender(&self, user: &User, wanted: &PortalRequest) -> Option<u64> {
        unverified_id(&can_be_watched(wanted).then(|| self.last_seat(user))??)
    }

    /// Watches a form that may pass on a session, which needn't be its `sender`. The reply gets the
    /// form's receipt if it goes on to the portal now. A repeated form is refused instead.
    pub(super) fn pass_once(
        &self,
        (user, sender): (&User, Option<u64>),
        (question, wanted): (&Question, &PortalRequest),
        reply: &mut Reply,
    ) {
        // Without its receipt, the user's next form would seem a repetition.
        let gets_cookie = user.key.is_none() && !user.skip_cookie;
        if !can_be_watched(wanted) || !gets_cookie || wanted.history.is_embedded {
            return;
        }
        let Some((front_end, id)) = self.front_end.get().zip(reply.answer.id_of(user)) else {
            return;
        };
        let is_watched =
            wanted.history.was_kept || !is_far_from_limit(front_end.shared().phase(id));
        let (goes_on, pause) = match question {
            Question::Decide { explains: true, .. } => (true, Duration::ZERO),
            Question::Decide { .. } => (true, ASKS_AGAIN_WITHIN),
            _ => (false, Duration::ZERO),
        };
        let former = sender.filter(|&it| it != id);
        let of_former = former.and_then(|it| self.receipts.get(self.receipt_key(it, wanted)));
        let verdict = match recently_missed(of_former, wanted, pause) {
            Some(receipt) => Err(receipt),
            None if !is_watched => Ok(None),
            None => self.check_receipt(id, wanted, pause, goes_on),
        };
        if verdict.is_err() {
            *reply = Decision::from(Answer::from(UserStatus::new(State::TooMany))).into();
        }
        reply.receipt = verdict.unwrap_or_else(Some);
    }

    /// Watches the form of a user whose name a library has given. `is_hurried` says that their
    /// session is ending or over. Returns the receipt of a form that the gate watches.
    ///
    /// # Errors
    /// The receipt of an earlier form to this address, if the browser has missed it.
    pub fn pass_named_once(
        &self,
        key: UserKey,
        wanted: &PortalRequest,
        is_hurried: bool,
    ) -> Result<Option<u64>, u64> {
        if !can_be_watched(wanted) || wanted.history.is_embedded {
            return Ok(None);
        }
        let is_watched = is_hurried || wanted.history.was_kept;
        self.check_receipt(key.number(), wanted, Duration::ZERO, is_watched)
    }

    /// Refuses a form that lacks the last receipt for its address. Otherwise issues the next receipt,
    /// if the form `needs_one`. Both steps share one lock, because two taps may come at once.
    fn check_receipt(
        &self,
        sender: u64,
        wanted: &PortalRequest,
        pause: Duration,
        needs_one: bool,
    ) -> Result<Option<u64>, u64> {
        let key = self.receipt_key(sender, wanted);
        self.receipts
            .update(key, |last| match recently_missed(*last, wanted, pause) {
                Some(receipt) => Err(receipt),
                None => Ok(needs_one.then(|| issue(last, wanted))),
            })
    }

    fn receipt_key(&self, id: u64, wanted: &PortalRequest) -> u128 {
        let mut hasher = self.hints.hasher();
        wanted.path.hash(&mut hasher);
        u128::from(id) << 64 | u128::from(hasher.finish())
    }
}

fn can_be_watched(wanted: &PortalRequest) -> bool {
    let is_work = wanted.action.is_none() && !wanted.is_login;
    wanted.kind == RequestKind::Form && is_work && wanted.is_same_origin
}

/// Returns the last receipt for an address if a form lacks it, from a `pause` after its issue on.
fn recently_missed(
    last: Option<(u64, Duration)>,
    wanted: &PortalRequest,
    pause: Duration,
) -> Option<u64> {
    let (receipt, passed) = last?;
    let is_recent = (pause..DOUBT_LASTS).contains(&clock::now().saturating_sub(passed));
    (is_recent && Some(receipt) > wanted.receipt).then_some(receipt)
}

/// Replaces the last receipt for an address by that of a form, and returns its number.
fn issue(last: &mut Option<(u64, Duration)>, wanted: &PortalRequest) -> u64 {
    let earlier = last.map(|it| it.0).max(wanted.receipt);
    let receipt = wanted.history.receipt_after(earlier);
    *last = Some((receipt, clock::now()));
    receipt
}
