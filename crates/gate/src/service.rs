//! The part of a running gate that needs no sockets: its lease, its region, and how it stops.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use client::{LeaseFile, Nodes};
use tokio::time::{sleep, timeout};

use crate::config::Config;
use crate::lease;
use crate::tasks::Tasks;
use crate::waiting_room::WaitingRoom;

/// How long a gate that stops tries to return its lease.
const RETURNED_WITHIN: Duration = Duration::from_secs(3);

/// A waiting room with its tasks.
#[derive(Debug)]
pub struct Service {
    pub tasks: Tasks,
    pub room: Arc<WaitingRoom>,
    /// Stays locked while requests are in progress, so that no other gate resumes the lease.
    pub lease_file: Option<LeaseFile>,
    /// Time for load balancers to notice that the gate stops.
    pub drain: Duration,
}

impl Service {
    /// Takes a lease, and meets the other gates. They reach this one at `listen`.
    pub fn start(&mut self, config: Config, nodes: Nodes, listen: SocketAddr) {
        let room = Arc::clone(&self.room);
        let (stop, tasks) = (self.tasks.signal(), &mut self.tasks);
        if config.observe {
            return tasks.spawn(
                "the observer",
                lease::watch_capacity(config, nodes, room, stop),
            );
        }
        if room.region.is_shared() {
            let region = || Arc::clone(&room.region);
            tasks.spawn_endless("the task for other gates", region().keep_copies());
            tasks.spawn_endless(
                "the task for polls of other gates' users",
                region().pass_on_polls(),
            );
        }
        let openings =
            lease::watch_reopening(config.clone(), nodes.clone(), room.clone(), stop.clone());
        tasks.spawn("the task for openings", openings);
        let file = self.lease_file.clone();
        tasks.spawn(
            "the lease",
            lease::keep(config, nodes, listen, room, file, stop),
        );
    }

    /// Stops after the requests in progress, and hands over or keeps the lease.
    pub async fn shutdown(&mut self) {
        // The only gate of a region would just be away for longer.
        if self.room.readiness.stop() && !self.room.region.is_only_gate() {
            let drain_s = self.drain.as_secs();
            tracing::info!(drain_s, "serving on until load balancers have noticed");
            sleep(self.drain).await;
        }
        if self.room.region.is_shared() && !self.room.region.is_only_gate() {
            tracing::info!(
                "looking for an heir; if another gate has just died, this can take `fence_s`, \
                 and killing this one meanwhile may stall the region"
            );
        }
        let has_file = self.lease_file.is_some();
        let returns = match self.room.admission.front_end() {
            Some(front_end) => self.room.region.stop(front_end, has_file).await,
            None => !has_file,
        };
        let front_end = self.room.admission.front_end();
        let has_heir = front_end.is_some_and(|it| it.shared().inspect(|it| it.gate.has_heir()));
        self.tasks.stop().await;
        if returns {
            let returned = timeout(RETURNED_WITHIN, self.room.admission.hand_over());
            if returned.await.is_err() {
                tracing::warn!("no node answers, so the lease is not returned and has to expire");
            } else if has_heir {
                tracing::info!("the other gates have this one's slots");
            }
        } else if self
            .room
            .status_cache
            .get()
            .is_some_and(|it| it.queue.lease.slots > 0)
        {
            tracing::info!("the slots stay in the lease file; start this gate before the others");
        }
    }
}
