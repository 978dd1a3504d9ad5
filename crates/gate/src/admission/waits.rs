//! Holds a request until the event that it needs. A timer is only its deadline.

use std::time::Duration;

use client::tokens::unverified_id;
use client::{FrontEnd, clock};
use front_end::gates::OVERDUE;
use tokio::time::{Instant, timeout_at};

use super::{Admission, CONFIRM_WITHIN};

/// Longest time for which a poll waits until the other gates have its new seat. It holds up its
/// whole batch, so the wait for a gate that is out of reach is left to the caller.
const COPIED_WITHIN: Duration = Duration::from_millis(50);

impl Admission {
    /// Has the other gates copy the new seat of a ticket. Returns whether they have just done so.
    pub(super) async fn spread_seat(&self, front_end: &FrontEnd, ticket: &str) -> bool {
        let (id, shared) = (unverified_id(ticket).unwrap_or(0), front_end.shared());
        let is_withheld =
            || shared.with(|it, now| it.is_let_in(now, id) && it.is_withheld(now, id));
        let deadline = Instant::now() + COPIED_WITHIN;
        if is_withheld() {
            self.has_news.notify_waiters();
        }
        while let pulled = self.has_pulled.notified()
            && is_withheld()
        {
            if timeout_at(deadline, pulled).await.is_err() {
                return false;
            }
        }
        shared.is_let_in(id)
    }
}

/// Repeats a question while its answer is pending, for at most [`CONFIRM_WITHIN`].
pub async fn retry_while<T>(
    front_end: &FrontEnd,
    is_pending: impl Fn(&T) -> bool,
    ask: impl Fn() -> T,
) -> T {
    // Most answers are final, and these take no lock for the notification.
    let answer = ask();
    if !is_pending(&answer) {
        return answer;
    }
    wait_while(front_end, CONFIRM_WITHIN, || is_pending(&ask())).await;
    ask()
}

/// While a gate is overdue, waits briefly for a renewal, which carries records around a cut.
pub async fn around_cuts(front_end: &FrontEnd) {
    let (since, shared) = (clock::now(), front_end.shared());
    let is_cut = || shared.with(|it, now| it.is_any_overdue(now) && !it.confirm_since(since));
    if is_cut() {
        wait_while(front_end, OVERDUE, is_cut).await;
    }
}

/// Waits for the cluster's next answers while something is so.
async fn wait_while(front_end: &FrontEnd, within: Duration, is_so: impl Fn() -> bool) {
    let (shared, deadline) = (front_end.shared(), Instant::now() + within);
    shared.hurry();
    while let advanced = shared.has_advanced.notified()
        && is_so()
    {
        if timeout_at(deadline, advanced).await.is_err() {
            return;
        }
    }
}
