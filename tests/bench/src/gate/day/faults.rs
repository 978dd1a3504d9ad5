//! The day's faults: one an hour, from 9:00 to 17:00.
//!
//! The first gate and the first two nodes never restart, because a restart would hide a leak.

use std::time::Duration;

use preau::test_support::Failure;
use rustix::process::Signal;
use tokio::time::{Instant, sleep_until};

use super::HOURS;
use crate::gate::gates::Gates;
use crate::targets::cluster::Cluster;

/// Longer than a fence, so that a gate gets an heir.
const LASTS: Duration = Duration::from_secs(20);
const LAST_NODE: u64 = 3;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Gate(usize, Signal),
    KilledNode,
    FrozenNode(u64),
}

/// How many faults have begun, and the one that has yet to end.
#[derive(Debug, Default)]
pub struct All {
    begun: u32,
    current: Option<Fault>,
}

impl All {
    /// Begins and ends the faults that are due before `until`.
    pub async fn run_until(
        &mut self,
        until: Instant,
        (began, hour): (Instant, Duration),
        cluster: &mut Cluster,
        gates: &mut Gates,
    ) -> Result<(), Failure> {
        loop {
            let due = began + hour * self.begun + self.current.map_or(hour, |_| LASTS);
            if due >= until.min(began + hour * HOURS) {
                return Ok(());
            }
            sleep_until(due).await;
            if let Some(fault) = self.current.take() {
                fault.end(cluster, gates).await?;
                continue;
            }
            let fault = match self.begun % 4 {
                0 => Fault::Gate(2, Signal::KILL),
                1 => Fault::FrozenNode(cluster.leader().await?.node_id),
                2 => Fault::Gate(1, Signal::TERM),
                _ => Fault::KilledNode,
            };
            fault.begin(cluster, gates)?;
            (self.begun, self.current) = (self.begun + 1, Some(fault));
        }
    }
}

impl Fault {
    fn begin(self, cluster: &mut Cluster, gates: &Gates) -> Result<(), Failure> {
        match self {
            Self::Gate(nth, signal) => gates.signal(nth, signal),
            Self::KilledNode => cluster.kill_node(LAST_NODE),
            Self::FrozenNode(id) => signal(cluster, id, Signal::STOP),
        }
    }

    async fn end(self, cluster: &mut Cluster, gates: &mut Gates) -> Result<(), Failure> {
        match self {
            Self::Gate(nth, _) => gates.start_again(nth).await?,
            Self::KilledNode => cluster.start_node(LAST_NODE)?,
            Self::FrozenNode(id) => signal(cluster, id, Signal::CONT)?,
        }
        cluster.check().and(gates.check())
    }
}

fn signal(cluster: &mut Cluster, id: u64, signal: Signal) -> Result<(), Failure> {
    cluster.node(id)?.signal(signal).map_err(Failure::operation)
}
