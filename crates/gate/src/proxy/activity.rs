//! Lets a long request, such as a download or a WebSocket, count as activity of its user.

use std::borrow::Cow;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use tokio::time::{Sleep, sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::admission::{Basis, Question};
use crate::config::Action;
use crate::request::{PortalRequest, RequestKind, User};
use crate::server::{Observer, Part};
use crate::waiting_room::WaitingRoom;

/// Interval at which a request in progress counts as activity.
const ACTIVITY_EVERY: Duration = Duration::from_secs(15);
/// Most requests end within this time, and need no task.
const BRIEF: Duration = Duration::from_secs(1);

/// A request that was let through to the portal.
pub struct Admitted {
    pub room: Arc<WaitingRoom>,
    pub user: User,
    pub wanted: PortalRequest,
    pub basis: Basis,
}

/// Keeps the slot of a request until it is dropped.
pub struct InProgress {
    brief: Option<(Admitted, Pin<Box<Sleep>>)>,
    /// What closes a tunnel, and what ends the task that keeps the slot.
    long: Option<(CancellationToken, DropGuard)>,
}

impl InProgress {
    pub fn new(request: Admitted) -> Self {
        Self {
            brief: Some((request, Box::pin(sleep(BRIEF)))),
            long: None,
        }
    }

    /// Returns what tells a tunnel to close, and the guard that keeps its slot.
    pub fn into_tunnel(self) -> (CancellationToken, DropGuard) {
        let long = self.brief.map(|(request, _)| keep_active(request));
        let none = || {
            (
                CancellationToken::new(),
                CancellationToken::new().drop_guard(),
            )
        };
        long.or(self.long).unwrap_or_else(none)
    }

    /// Waits for the head of the answer. Its body has to observe this value afterwards.
    pub async fn until<T>(&mut self, mut head: Pin<&mut impl Future<Output = T>>) -> T {
        poll_fn(|cx| {
            self.look(cx);
            head.as_mut().poll(cx)
        })
        .await
    }

    fn look(&mut self, cx: &mut Context<'_>) {
        let is_long = |(_, timer): &mut (_, Pin<Box<Sleep>>)| timer.as_mut().poll(cx).is_ready();
        if let Some((request, _)) = self.brief.take_if(is_long) {
            self.long = Some(keep_active(request));
        }
    }
}

impl Observer for InProgress {
    fn on_poll(&mut self, cx: &mut Context<'_>, part: Part) -> Part {
        self.look(cx);
        part
    }
}

/// Keeps the slot of a request until the guard is dropped. If the slot ends before and there is no
/// room, it cancels the token, which closes a connection that has become a tunnel.
fn keep_active(request: Admitted) -> (CancellationToken, DropGuard) {
    let Admitted {
        room,
        mut user,
        mut wanted,
        mut basis,
    } = request;
    let (tunnel, done) = (CancellationToken::new(), CancellationToken::new());
    let handles = (tunnel.clone(), done.clone().drop_guard());
    // The request is at the portal already. It needs no place in the queue, and no late loan.
    // A logout or a page counts once, however long the portal takes for it.
    wanted.action = wanted.action.map(|_| Action::Background);
    wanted.step = None;
    (wanted.kind, wanted.is_submission) = (RequestKind::Other, false);
    tokio::spawn(async move {
        // An heir may get the slot of a gate that is out of service, long before the next look.
        let pause = || timeout(ACTIVITY_EVERY, room.region.until_out_of_service());
        while let Some(woken) = done.run_until_cancelled(pause()).await {
            if woken.is_ok() && !matches!(basis, Basis::Bypass) {
                return tunnel.cancel();
            }
            let others_wait = room
                .status_cache
                .get()
                .is_some_and(|now| now.queue.waiting > 0);
            let goes_on = match &mut basis {
                Basis::Bypass => true,
                // A forgotten tab must not keep a borrowed slot from users.
                Basis::Loan(slot) => !(others_wait && wanted.action.is_some()) && slot.renew(),
                Basis::Session | Basis::SameDevice | Basis::DetachedLoan => false,
            };
            if goes_on {
                continue;
            }
            let (wanted, explains) = (Cow::Borrowed(&wanted), false);
            let question = Question::Decide { wanted, explains };
            let decision = Box::pin(room.region.ask(&mut user, question)).await;
            if !decision.answer.is_in() {
                return tunnel.cancel();
            }
            if let Some(token) = decision.answer.new_token() {
                user.set_token(token.clone());
            }
            basis = decision.basis;
        }
    });
    handles
}
