//! Polls the cluster for its leader, and for the pool and its regions.

use std::time::Duration;

use admin::failure::Failure;
use api::v1;
use client::Nodes;
use tokio::sync::mpsc;
use tonic::Status;

use crate::local::leader::Leaders;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

/// Result of one poll.
pub struct Sample {
    /// The pool and its regions.
    pub pool: Result<v1::InspectResponse, Status>,
    /// Id of the leader; 0 if there is none.
    pub leader: u64,
    /// Changes of the leader since the start.
    pub leader_changes: u64,
    /// Log entries that the cluster has applied.
    pub entries: u64,
}

/// Polls the cluster in a task of its own, so that the simulation never waits for an answer.
pub struct Monitor(mpsc::Receiver<Sample>);

impl Monitor {
    pub fn start(addresses: &[String], nodes: Nodes, pool: String) -> Result<Self, Failure> {
        let mut leaders = Leaders::new(addresses)?;
        let (samples, received) = mpsc::channel(1);
        tokio::spawn(async move {
            let mut every = tokio::time::interval(POLL_INTERVAL);
            every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            loop {
                every.tick().await;
                leaders.look().await;
                let sample = Sample {
                    pool: inspect(&nodes, &pool).await,
                    leader: leaders.seen().map_or(0, |leader| leader.node_id),
                    leader_changes: leaders.changes(),
                    entries: leaders.seen().map_or(0, |leader| leader.applied),
                };
                if samples.send(sample).await.is_err() {
                    return;
                }
            }
        });
        Ok(Self(received))
    }

    /// Waits for the next sample.
    pub async fn next(&mut self) -> Option<Sample> {
        self.0.recv().await
    }
}

async fn inspect(nodes: &Nodes, pool: &str) -> Result<v1::InspectResponse, Status> {
    let request = v1::InspectRequest {
        pool: pool.to_owned(),
        region: String::new(),
        stale: false,
    };
    nodes.ask((POLL_TIMEOUT, POLL_TIMEOUT), &request).await
}
