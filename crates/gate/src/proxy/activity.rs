//! Lets a long request, such as a download or a WebSocket, count as activity of its user.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::admission::{Basis, Question};
use crate::config::Action;
use crate::request::{PortalRequest, RequestKind, User};
use crate::server::{Observer, Part};
use crate::waiting_room::WaitingRoom;

/// Longest interval at which a request in progress counts as activity.
const ACTIVITY_EVERY: Duration = Duration::from_secs(15);

/// A request that was let through to the portal.
pub struct Admitted {
    pub room: Arc<WaitingRoom>,
    pub user: User,
    pub wanted: PortalRequest,
    pub basis: Basis,
}

/// Keeps the slot of a request until it is dropped. Most requests end at once, and need no task.
pub struct InProgress {
    brief: Option<Admitted>,
    /// The token that closes a tunnel, and the guard of the task that keeps the slot.
    long: Option<(CancellationToken, DropGuard)>,
    has_body_begun: bool,
}

impl InProgress {
    pub fn new(request: Admitted) -> Self {
        Self {
            brief: Some(request),
            long: None,
            has_body_begun: false,
        }
    }

    /// Notes that the request may take long.
    pub fn go_on(&mut self) {
        if let Some(request) = self.brief.take() {
            self.long = Some(keep_active(request));
        }
    }

    /// Returns what tells a tunnel to close, and the guard that keeps its slot.
    pub fn into_tunnel(mut self) -> Option<(CancellationToken, DropGuard)> {
        self.go_on();
        self.long
    }
}

impl Observer for InProgress {
    fn on_poll(&mut self, _: &mut Context<'_>, part: Part) -> Part {
        let is_further = std::mem::replace(&mut self.has_body_begun, true);
        if part.is_pending() || is_further && matches!(part, Poll::Ready(Some(_))) {
            self.go_on();
        }
        part
    }
}

/// Returns the interval at which a request counts as activity. It must be well within the idle limit.
fn interval(room: &WaitingRoom) -> Duration {
    let idle_s = room.status_cache.get().and_then(|it| it.idle_s);
    let third = idle_s.map(|it| Duration::from_secs(it.max(3).into()) / 3);
    third.map_or(ACTIVITY_EVERY, |it| it.min(ACTIVITY_EVERY))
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
    let is_of_script = wanted.kind == RequestKind::Other && wanted.is_read;
    (wanted.kind, wanted.is_submission) = (RequestKind::Other, false);
    tokio::spawn(async move {
        // A successor may get the slot of a gate that is out of service, long before the next look.
        let pause = || timeout(interval(&room), room.region.out_of_service.notified());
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
            if is_of_script {
                room.watch_script(&user, &wanted);
            }
            let (mut wanted, explains) = (wanted.clone(), false);
            if is_of_script && room.admission.is_unattended(&user, &wanted) {
                wanted.action = Some(Action::Background);
            }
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
