//! An operator who reads the budget, changes capacities and removes holders.

use std::sync::Arc;
use std::time::Duration;

use api::unary::{self, Unary};
use api::v1;
use check::history::{Answer, Call, Change};
use regions::calls::Recorded;
use regions::live;
use tokio::sync::watch;
use tokio::time::sleep;

use super::outcome;
use super::phase::Phase;
use super::pools::{POOLS, Pool, SHARED_CAPACITY, TTL_MS, front_end};
use crate::cluster::connections::{request, within_timeout};
use crate::cluster::{Connections, OPERATOR};
use crate::recorder::Recorder;

/// Client number of operator 0 in the history. Holders have lower numbers.
const FIRST_CLIENT: u64 = 1_000_000;
/// Pause between two requests, in milliseconds.
const PAUSE_MS: std::ops::Range<u64> = 200..1_200;
/// Attempts to make a change. They outlast every fault, because each change with an unknown outcome doubles the orders
/// of requests that the checkers have to search.
const CHANGE_ATTEMPTS: u32 = 60;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const DRIFT_PPM: u32 = 10_000;

pub struct Operator {
    client: u64,
    /// Number of changes so far, which makes request ids unique.
    changes: u64,
    rng: fastrand::Rng,
    recorder: Arc<Recorder>,
    connections: Arc<Connections>,
}

impl Operator {
    pub fn new(
        number: u64,
        seed: u64,
        recorder: &Arc<Recorder>,
        connections: &Arc<Connections>,
    ) -> Self {
        let client = FIRST_CLIENT + number;
        Self {
            client,
            changes: 0,
            rng: fastrand::Rng::with_seed(seed.wrapping_add(client)),
            recorder: Arc::clone(recorder),
            connections: Arc::clone(connections),
        }
    }

    /// Creates all pools and regions, and lets the front-ends lease slots.
    pub async fn set_up(&mut self) -> Result<(), String> {
        for pool in &POOLS {
            let change = v1::change::Change::SetPool(v1::SetPool {
                name: pool.name.into(),
                capacity: pool.capacity,
                ttl_ms: Some(TTL_MS),
                drift_ppm: Some(DRIFT_PPM),
            });
            self.must_configure(change, capacity_change(pool, pool.capacity))
                .await?;
            for region in pool.regions {
                let change = v1::change::Change::SetRegion(v1::SetRegion {
                    pool: pool.name.into(),
                    name: (*region).into(),
                    nominal: pool.capacity / 4,
                    ..v1::SetRegion::default()
                });
                self.must_configure(change, Change::Other(format!("region {region}")))
                    .await?;
                let role = v1::change::Change::SetAccess(v1::AccessEntry {
                    name: front_end(region),
                    role: v1::Role::FrontEnd.into(),
                    pools: vec![pool.name.into()],
                    regions: vec![(*region).into()],
                });
                self.must_configure(role, Change::Other(format!("front-ends of {region}")))
                    .await?;
            }
        }
        self.set_up_shared_pool().await
    }

    async fn set_up_shared_pool(&mut self) -> Result<(), String> {
        let role = v1::change::Change::SetAccess(v1::AccessEntry {
            name: front_end(live::POOL),
            role: v1::Role::FrontEnd.into(),
            pools: vec![live::POOL.into()],
            regions: Vec::new(),
        });
        let mut first = Some(Change::Capacity {
            pool: live::POOL.into(),
            capacity: SHARED_CAPACITY,
        });
        for change in live::budget(SHARED_CAPACITY)
            .into_iter()
            .chain([role.into()])
        {
            let recorded = first.take().unwrap_or(Change::Other("shared pool".into()));
            self.must_configure(change, recorded).await?;
        }
        Ok(())
    }

    async fn must_configure(
        &mut self,
        change: impl Into<v1::Edit>,
        recorded: Change,
    ) -> Result<(), String> {
        match self.configure(change, recorded).await {
            Answer::Configured { .. } => Ok(()),
            other => Err(format!("can't set up the budget: {other:?}")),
        }
    }

    pub async fn run(mut self, phase: watch::Receiver<Phase>, holders: u64) {
        loop {
            let pause = self.rng.u64(PAUSE_MS);
            sleep(Duration::from_millis(pause)).await;
            let now = *phase.borrow();
            match now {
                Phase::Work => self.step(holders).await,
                Phase::Pause => {}
                Phase::Leave => return,
            }
        }
    }

    /// Reads or changes something.
    async fn step(&mut self, holders: u64) {
        let pool = &POOLS[self.rng.usize(0..POOLS.len())];
        let stale = self.rng.u32(0..5) == 0;
        match self.rng.u32(0..100) {
            0..25 => drop(self.inspect(pool.name, stale).await),
            25..50 => self.list_leases(pool.name, stale).await,
            50..70 => self.list_pools(stale).await,
            70..97 => {
                let capacity = pool.capacity / 2 + self.rng.u64(0..=pool.capacity);
                let change = v1::change::Change::SetCapacity(v1::SetCapacity {
                    pool: pool.name.into(),
                    capacity,
                });
                self.configure(change, capacity_change(pool, capacity))
                    .await;
            }
            _ => self.remove_holder(holders).await,
        }
    }

    async fn configure(&mut self, change: impl Into<v1::Edit>, recorded: Change) -> Answer {
        let request_id = self.request_id();
        let mut message = v1::EditBudgetRequest::default();
        (message.changes, message.request_id) = (vec![change.into()], request_id.clone());
        let call = Call::Configure {
            request_id,
            expected_revision: None,
            changes: vec![recorded],
        };
        self.send(call, CHANGE_ATTEMPTS, message, |done| Answer::Configured {
            revision: done.configured.unwrap_or_default().revision,
        })
        .await
    }

    async fn remove_holder(&mut self, holders: u64) {
        let message = v1::RemoveHolderRequest {
            holder: format!("holder-{}", self.rng.u64(0..holders)),
            request_id: self.request_id(),
            ..Default::default()
        };
        self.ask(CHANGE_ATTEMPTS, message).await;
    }

    /// Reads the figures of a pool. `stale` accepts what the node knows by itself.
    pub async fn inspect(&mut self, pool: &str, stale: bool) -> Answer {
        let message = v1::InspectRequest {
            pool: pool.into(),
            stale,
            ..Default::default()
        };
        self.ask(1, message).await
    }

    async fn list_leases(&mut self, pool: &str, stale: bool) {
        let message = v1::ListLeasesRequest {
            pool: pool.into(),
            stale,
            ..Default::default()
        };
        self.ask(1, message).await;
    }

    async fn list_pools(&mut self, stale: bool) {
        let message = v1::ListPoolsRequest {
            stale,
            ..Default::default()
        };
        self.ask(1, message).await;
    }

    async fn ask<M: Recorded>(&mut self, attempts: u32, message: M) -> Answer {
        self.send(message.call(), attempts, message, M::recorded)
            .await
    }

    /// Sends a request to a random node, and retries until the cluster decides it or no attempts are left.
    async fn send<M: Unary + Clone>(
        &mut self,
        call: Call,
        attempts: u32,
        message: M,
        recorded: fn(M::Answer) -> Answer,
    ) -> Answer {
        let mut answer = Answer::Failed("no node".into());
        for _ in 0..attempts {
            let Some(connection) = self.connections.to_any(&mut self.rng, OPERATOR) else {
                break;
            };
            let sent = self.recorder.now();
            let answered = within_timeout(unary::call(connection, request(message.clone()))).await;
            answer = answered.map_or_else(|status| outcome::of_error(&status), recorded);
            self.recorder
                .operation(self.client, sent, call.clone(), answer.clone());
            if outcome::is_final(&answer) {
                break;
            }
            sleep(RETRY_PAUSE).await;
        }
        answer
    }

    fn request_id(&mut self) -> String {
        self.changes += 1;
        format!("operator-{}-{}", self.client, self.changes)
    }
}

/// A change of capacity as the history records it.
fn capacity_change(pool: &Pool, capacity: u64) -> Change {
    Change::Capacity {
        pool: pool.name.into(),
        capacity,
    }
}
