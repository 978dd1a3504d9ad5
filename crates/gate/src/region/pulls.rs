//! Keeps this gate's copies of the other gates' seats up to date.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use client::{FrontEnd, Peer};
use front_end::gates::{Obstacle, PULL_TIMEOUT, pause_after};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::messages::{Message, Response};
use super::transport::CallError;
use super::{LOOK_EVERY, Region, explain};

/// Longest time for which a new gate isn't ready, because it lacks the others' seats.
const WARM_WITHIN: Duration = Duration::from_secs(3);

impl Region {
    /// Pulls from each gate that the cluster lists. Ends only if one of those tasks panics.
    pub async fn keep_copies(self: Arc<Self>) {
        let (mut tasks, mut pulled) = (JoinSet::new(), BTreeSet::new());
        let (mut leased, mut logged) = (None, None);
        loop {
            while let Some(ended) = tasks.try_join_next() {
                let Ok(issuer) = ended else { return };
                pulled.remove(&issuer);
            }
            if let Some(front_end) = self.admission.front_end() {
                let shared = front_end.shared();
                for peer in shared.peers().iter().filter(|it| pulled.insert(it.issuer)) {
                    tasks.spawn(Arc::clone(&self).pull_from(peer.issuer));
                }
                let obstacle = self.obstacle().filter(Obstacle::stops_users);
                if obstacle.is_some() {
                    self.out_of_service.notify_waiters();
                    // The copies are for the time after it.
                    leased = None;
                    self.is_warm.store(false, Relaxed);
                }
                // Every gate has an obstacle for a moment when it starts.
                if obstacle != logged && !self.is_starting() {
                    logged = obstacle;
                    match logged.as_ref().map(explain) {
                        Some(why) => tracing::warn!(why, "the gate takes no users"),
                        None => tracing::info!("the gate takes users again"),
                    }
                }
                let is_late = leased.get_or_insert_with(Instant::now).elapsed() >= WARM_WITHIN;
                let is_warm = is_late || shared.inspect(|it| it.gate.has_all_copies());
                self.is_warm.fetch_or(is_warm, Relaxed);
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Pulls from a gate for as long as it is listed, and then returns it.
    async fn pull_from(self: Arc<Self>, issuer: u32) -> u32 {
        let mut last = None;
        while let Some(front_end) = self.admission.front_end()
            && let news = self.admission.has_news.notified()
            && let Some((peer, pause)) = self.pull(front_end, issuer).await
        {
            self.admission.has_pulled.notify_waiters();
            match last.insert(peer).is_reachable {
                // Even a timer of no length would wait for its next millisecond.
                true if pause.is_zero() => {}
                true => drop(timeout(pause, news).await),
                false => sleep(pause).await,
            }
        }
        if let Some(lost) = last.filter(|it| !it.is_reachable && !it.is_retiring)
            && !self.is_cut()
        {
            tracing::info!(address = lost.address, "the region goes on without a gate");
        }
        issuer
    }

    async fn pull(&self, front_end: &FrontEnd, issuer: u32) -> Option<(Peer, Duration)> {
        let shared = front_end.shared();
        let peer = shared.peers().into_iter().find(|it| it.issuer == issuer)?;
        let pending = shared.pull(issuer)?;
        let message = Message::Pull(Cow::Borrowed(&pending.pull));
        let call = self.transport.as_ref()?.call(shared, &peer, &message);
        let changes = match timeout(PULL_TIMEOUT, call).await {
            Ok(Ok(Response::Changes(changes))) => Ok(changes),
            Ok(Ok(_)) => Err(CallError::failed("it has stopped")),
            Ok(Err(why)) => Err(why),
            Err(_) => Err(CallError::Failed(format!(
                "no answer within {PULL_TIMEOUT:?}"
            ))),
        };
        shared.pulled(&pending, changes.as_ref().ok());
        if matches!(changes, Err(CallError::Refused)) {
            shared.with(|gate, _| gate.refused_by(issuer));
        }
        match (&changes, peer.is_reachable) {
            (Err(why), true) if !peer.is_retiring => tracing::warn!(
                address = peer.address,
                why = api::resolve::failure(&peer.address).unwrap_or_else(|| why.to_string()),
                "can't reach another gate of the region; if it is running, check its `listen`, \
                 `advertise` and `keys`"
            ),
            (Ok(changes), _) if changes.is_too_old() => {}
            (Ok(_), false) => tracing::info!(address = peer.address, "another gate answers again"),
            _ => {}
        }
        Some((peer, pause_after(changes.as_ref().ok())))
    }
}
