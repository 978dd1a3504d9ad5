//! Load on the cluster while faults happen: holders that lease slots, and an operator who reads and changes the budget.

mod holder;
mod operator;
mod outcome;
mod phase;
mod pools;
mod users;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::holder::Holder;
pub use self::operator::Operator;
use self::phase::Phase;
pub use self::pools::{POOLS, TTL_MS, front_ends};
pub use self::users::Users;
use crate::cluster::Connections;
use crate::recorder::Recorder;

/// Longer than one call may take.
const LONGEST_CALL: Duration = Duration::from_millis(2_500);

/// All clients, each in its own task.
pub struct Load {
    phase: watch::Sender<Phase>,
    clients: JoinSet<()>,
}

impl Load {
    /// Starts the given number of holders, and one operator.
    pub fn start(
        holders: u64,
        seed: u64,
        recorder: &Arc<Recorder>,
        connections: &Arc<Connections>,
    ) -> Self {
        let (sender, phase) = watch::channel(Phase::Work);
        let mut clients = JoinSet::new();
        for number in 0..holders {
            let holder = Holder::new(number, seed, recorder, connections);
            clients.spawn(holder.run(phase.clone()));
        }
        let operator = Operator::new(1, seed, recorder, connections);
        clients.spawn(operator.run(phase, holders));
        Self {
            phase: sender,
            clients,
        }
    }

    /// Stops all requests. Holders keep their leases.
    pub async fn pause(&self) {
        self.phase.send_replace(Phase::Pause);
        sleep(LONGEST_CALL).await;
    }

    /// Returns all leases and ends.
    pub async fn stop(mut self) {
        self.phase.send_replace(Phase::Leave);
        while self.clients.join_next().await.is_some() {}
    }
}
