//! Confirms a logout once it would outlast this gate.

use std::pin::pin;

use client::tokens::{TokenError, unverified_id};
use client::{FrontEnd, QueueAnswer, clock};
use futures_util::future::select;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::admission::{Admission, CONFIRM_WITHIN, retry_while};
use crate::request::User;

impl Admission {
    /// Gives up the place or session of a token, and returns whether it is gone.
    pub(in crate::admission) async fn give_up(&self, front_end: &FrontEnd, token: &str) -> bool {
        let id = unverified_id(token).unwrap_or(0);
        let is_pending = |answer: &_| matches!(answer, Ok(QueueAnswer::Checking));
        let has_left = match retry_while(front_end, is_pending, || front_end.poll(token)).await {
            Ok(QueueAnswer::Checking) => front_end.shared().with(|it, now| it.bury(now, id)),
            Ok(_) => front_end.leave(token).is_ok(),
            Err(TokenError::NotYet) => false,
            Err(TokenError::AlreadyUsed) => !self.status_cache.is_stranded(),
            Err(_) => return true,
        };
        has_left && self.spread(front_end, id).await
    }

    /// Ends the session of a user's seat, which may be at a gate that is out of reach.
    pub(in crate::admission) async fn log_out_unseen(&self, front_end: &FrontEnd, user: &User) {
        let id = user.tokens.first().and_then(|it| front_end.id(it).ok());
        let shared = front_end.shared();
        let bury = |id| shared.with(|it, now| it.record(id).end.is_none() && it.bury(now, id));
        if let Some(id) = id.filter(|&id| bury(id)) {
            self.spread(front_end, id).await;
        }
    }

    /// Sends a session's record now. Returns `false` if this gate turns out to be cut off.
    pub async fn spread(&self, front_end: &FrontEnd, id: u64) -> bool {
        let (since, shared) = (clock::now(), front_end.shared());
        self.has_news.notify_waiters();
        let mut is_first = true;
        loop {
            let [pulled, saved, advanced] =
                [&self.has_pulled, &shared.has_saved, &shared.has_advanced].map(Notify::notified);
            if let Some(has) = shared.with(|gate, now| gate.has_spread(now, since, id)) {
                return has;
            }
            // Among several gates, most logouts need only their pulls.
            if std::mem::take(&mut is_first) && shared.with(|it, _| it.is_unsaved()) {
                shared.hurry();
            }
            let _ = timeout(
                CONFIRM_WITHIN,
                select(pin!(pulled), select(pin!(saved), pin!(advanced))),
            )
            .await;
        }
    }
}
