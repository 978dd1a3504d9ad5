//! Holds requests while the gate asks the cluster for a slot, and lends slots to single requests.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{FrontEnd, Loan, QueueAnswer};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{sleep, timeout};

/// Longest time for which a request waits for a slot. Proxies wait 5 s for the gate's answer.
pub const HOLD: Duration = Duration::from_secs(4);

/// Maximum number of held requests, for users with a token and for strangers each.
const MAX_HELD: usize = 512;
/// Time for a seat's cookie to come back: always, and longer while no request lacks a loan.
const COOKIE_TIME: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(9));

/// Lends slots to single requests.
#[derive(Debug)]
pub struct Lender {
    held_users: Semaphore,
    held_strangers: Semaphore,
    /// Tells loans whose request is over that others need them.
    shortage: Arc<Notify>,
}

/// The slot of one request. Drop it when the request ends.
#[derive(Debug)]
pub struct Borrowed {
    loan: Option<Loan>,
    /// Set if the slot should wait for the cookie.
    shortage: Option<Arc<Notify>>,
}

impl Default for Lender {
    fn default() -> Self {
        Self {
            held_users: Semaphore::new(MAX_HELD),
            held_strangers: Semaphore::new(MAX_HELD),
            shortage: Arc::default(),
        }
    }
}

impl Lender {
    /// Lends a slot if there is room, and returns it with its seat.
    pub async fn lend(
        &self,
        front_end: &FrontEnd,
        class: &str,
        awaits_cookie: bool,
        deadline: Instant,
    ) -> Option<(Borrowed, QueueAnswer)> {
        let mut loan = None;
        let look = || {
            if loan.is_none() {
                if !front_end.shared().inspect(|it| it.may_have_room(class)) {
                    return Break(None);
                }
                loan = Loan::new(front_end.shared(), class);
            }
            let Some(loan) = &mut loan else {
                self.shortage.notify_waiters();
                return Continue(());
            };
            match loan.seat() {
                None if front_end
                    .shared()
                    .with(|it, now| it.queue.expect_entry(now, loan.id())) =>
                {
                    Continue(())
                }
                seat => Break(seat),
            }
        };
        let seat = hold(front_end, &self.held_strangers, deadline, look).await??;
        // The portal may send the browser to a login elsewhere, for longer than the loan lasts.
        if let Some(loan) = loan.as_mut().filter(|_| awaits_cookie) {
            loan.keep_arrival();
        }
        let shortage = awaits_cookie.then(|| Arc::clone(&self.shortage));
        Some((Borrowed { loan, shortage }, seat))
    }

    /// Lends the next free slot to the user of an ended session, if it comes in time.
    pub async fn lend_late(
        &self,
        front_end: &FrontEnd,
        seat: &str,
        deadline: Instant,
    ) -> Option<Borrowed> {
        let mut loan = Loan::late(front_end.shared(), seat)?;
        let look = || loan.seat().map_or(Continue(()), Break);
        hold(front_end, &self.held_users, deadline, look).await?;
        Some(Borrowed {
            loan: Some(loan),
            shortage: None,
        })
    }

    /// Returns the seat of a waiting user, if they are in within moments. A new seat reads
    /// "checking" until the other gates have it.
    pub async fn await_entry(
        &self,
        front_end: &FrontEnd,
        ticket: &str,
        deadline: Instant,
        stops_at_checking: bool,
    ) -> Option<QueueAnswer> {
        let id = client::tokens::unverified_id(ticket)?;
        let look = || match front_end
            .shared()
            .with(|it, now| it.queue.expect_entry(now, id))
            .then(|| front_end.poll(ticket))
        {
            Some(Ok(QueueAnswer::Waiting { .. })) => Continue(()),
            Some(Ok(QueueAnswer::Checking)) if !stops_at_checking => Continue(()),
            answer => Break(answer.and_then(Result::ok)),
        };
        hold(front_end, &self.held_users, deadline, look).await?
    }
}

/// Looks after each step of the lease's task until `look` has a result; only once if too many requests are held.
async fn hold<T>(
    front_end: &FrontEnd,
    held: &Semaphore,
    deadline: Instant,
    mut look: impl FnMut() -> ControlFlow<T>,
) -> Option<T> {
    let (shared, permit) = (front_end.shared(), held.try_acquire());
    let mut is_first = true;
    loop {
        let advanced = shared.has_advanced.notified();
        match look() {
            Break(result) => return Some(result),
            Continue(()) if permit.is_err() || Instant::now() >= deadline => return None,
            Continue(()) if std::mem::take(&mut is_first) => shared.hurry(),
            Continue(()) => {
                drop(timeout(deadline.saturating_duration_since(Instant::now()), advanced).await)
            }
        }
    }
}

impl Borrowed {
    /// Keeps the slot of a long request from becoming idle. Returns whether it still has one.
    pub(crate) fn renew(&mut self) -> bool {
        self.loan.as_mut().and_then(Loan::seat).is_some()
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        if let Some(shortage) = self.shortage.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let loan = self.loan.take();
            runtime.spawn(async move {
                sleep(COOKIE_TIME.0).await;
                let _ = timeout(COOKIE_TIME.1, shortage.notified()).await;
                drop(loan);
            });
        }
    }
}
