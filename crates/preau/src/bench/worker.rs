//! Drives one holder of the load: takes a lease, resizes it at random, and gives it back.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use api::v1;
use client::Nodes;

use super::calls::{Failed, Request, send};
use super::holder::Holder;
use super::record::{Record, Sender};
use super::stats::{Kind, Stats};

/// How long a holder retries its last request after the load ends, to learn the outcome.
const GRACE: Duration = Duration::from_secs(10);

/// Settings and state that all holders of a run share.
#[derive(Debug)]
pub struct Run {
    pub pool: String,
    /// Average number of slots that a holder wants.
    pub slots: u64,
    pub epoch: u64,
    /// If set, each renewal also reports waiting users, who arrived in up to this many seconds.
    pub buckets: Option<u32>,
    /// Whether the leases stay in the cluster at the end.
    pub keep: bool,
    pub stats: Stats,
    pub record: Option<Record>,
    /// Ends the load early.
    pub stop: AtomicBool,
}

/// Sends a holder's requests, each as soon as the last one is answered.
#[derive(Debug)]
pub struct Worker {
    number: usize,
    holder: Holder,
    nodes: Nodes,
    rng: fastrand::Rng,
    run: Arc<Run>,
}

/// Fate of a holder's lease at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// The lease was given back, or the holder had none.
    Returned,
    /// The lease remains, because of `--keep`.
    Kept,
    /// The lease could not be given back, and will expire.
    Left,
}

impl Worker {
    pub fn new(number: usize, region: String, nodes: Nodes, seed: u64, run: Arc<Run>) -> Self {
        Self {
            number,
            holder: Holder::new(
                run.pool.clone(),
                region,
                format!("bench-{number}"),
                run.epoch,
            ),
            nodes,
            // Each holder has its own random numbers, which depend only on the seed.
            rng: fastrand::Rng::with_seed(
                seed.wrapping_mul(0x9e37_79b9).wrapping_add(number as u64),
            ),
            run,
        }
    }

    /// Sends requests until the load ends. Then gives the lease back, unless `--keep` is set.
    pub async fn work(mut self) -> End {
        let end = self.run.stats.end();
        while Instant::now() < end && !self.run.stop.load(Ordering::Relaxed) {
            let wanted = self.rng.u64(0..=2 * self.run.slots);
            let (kind, request) = match self.holder.lease() {
                // Demand comes with the first queue report.
                None if self.run.buckets.is_some() => (Kind::Take, self.holder.take(0)),
                None => (Kind::Take, self.holder.take(wanted)),
                Some(lease) => (Kind::Renew, self.resize(lease, wanted)),
            };
            self.ask(Some(kind), request).await;
        }
        if self.run.keep {
            return End::Kept;
        }
        if self.holder.lease().is_some() {
            self.ask(None, self.holder.give_back()).await;
        }
        self.holder.lease().map_or(End::Returned, |_| End::Left)
    }

    /// Renews the lease with the wanted size, as if sessions ended whenever the holder likes.
    fn resize(&mut self, lease: v1::Grant, wanted: u64) -> Request {
        let kept = lease.slots.min(lease.target).min(wanted);
        let waiting = self
            .run
            .buckets
            .map(|buckets| self.waiting(wanted - kept, buckets));
        self.holder
            .renew(kept, wanted, waiting.map(|waiting| (kept, waiting)))
    }

    /// Spreads waiting users over up to `buckets` arrival seconds. The seconds advance by one with
    /// each report, as if there was one report per second.
    fn waiting(&self, users: u64, buckets: u32) -> Vec<v1::WaitingClass> {
        let buckets = users.min(buckets.into());
        let first = u32::try_from(self.holder.next_seq()).unwrap_or(u32::MAX / 2);
        let bucket = |i: u64| v1::Bucket {
            second: first.saturating_add(u32::try_from(i).unwrap_or(0)),
            users: users / buckets + u64::from(i < users % buckets),
        };
        vec![v1::WaitingClass {
            class: "everyone".into(),
            buckets: (0..buckets).map(bucket).collect(),
        }]
    }

    /// Sends a request until it's answered, always with the same sequence number, and applies the
    /// answer.
    async fn ask(&mut self, kind: Option<Kind>, request: Request) {
        let run = Arc::clone(&self.run);
        let stats = &run.stats;
        let first_sent = stats.now();
        let last_try = stats.end().max(Instant::now()) + GRACE;
        loop {
            let sent = stats.now();
            let outcome = send(&self.nodes, &request).await;
            let answered = stats.now();
            if let Some(record) = &run.record {
                let sender = Sender {
                    holder: self.holder.name(),
                    epoch: self.run.epoch,
                    sent,
                    answered,
                };
                record.write(sender, &request, &outcome);
            }
            let failed = match outcome {
                Ok(answer) => {
                    let added = self.holder.apply(answer);
                    if let Some(kind) = kind {
                        stats.answered(self.number, kind, first_sent, answered, added);
                    }
                    return;
                }
                Err(failed) => failed,
            };
            stats.failed(self.number, failed.code, answered);
            match failed.retry() {
                Some(pause) if Instant::now() + pause < last_try => tokio::time::sleep(pause).await,
                Some(_) => return self.holder.give_up(),
                None => return self.refused(&failed).await,
            }
        }
    }

    /// Handles a refusal. The pause keeps refusals from adding load.
    async fn refused(&mut self, failed: &Failed) {
        tracing::warn!(
            holder = self.holder.name(),
            reason = failed.reason,
            "{}",
            failed.message
        );
        self.holder.refused();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
