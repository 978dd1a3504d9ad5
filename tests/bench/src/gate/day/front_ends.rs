//! The country's other front-ends, which renew once in each second of the day.

use std::sync::Arc;
use std::time::Duration;

use client::Nodes;
use preau::test_support::{Failure, Holder, Request, call};
use quota::limits::DEFAULT_TTL_MS;
use streams::Leases;
use testkit::certificates;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at};

use super::HOURS;
use super::tally::Tally;
use crate::load::ANSWER_WITHIN;
use crate::scale::reports::{NOMINAL, region_name, renewals, settle};
use crate::targets::cluster::{Cluster, FRONT_END, pool};
use crate::targets::error_text;

const POOL: &str = "country";
const REGIONS: usize = 18;
/// Renewals in one call. About as many share a log entry on a real day with 1,000 front-ends.
const BATCH: usize = 50;

/// Front-ends that are renewing.
pub struct FrontEnds {
    pub tally: Arc<Tally>,
    nodes: Nodes,
    capacity: u64,
    batches: JoinSet<Vec<Holder>>,
}

impl FrontEnds {
    /// Creates the pool and the leases, and begins the day.
    pub async fn lease(cluster: &mut Cluster, count: u32, hour: Duration) -> Result<Self, Failure> {
        let count = count as usize;
        let nominal = NOMINAL * count.div_ceil(REGIONS) as u64;
        let regions = (0..REGIONS).map(|nth| (region_name(nth), nominal));
        let changes = pool(POOL, regions, DEFAULT_TTL_MS / 1_000);
        cluster.configure(changes.collect()).await?;
        let options = certificates::options(cluster.certificates(), FRONT_END);
        let nodes = Nodes::with(cluster.addresses(), options.map_err(Failure::operation)?);
        let mut this = Self {
            tally: Arc::default(),
            nodes: nodes.map_err(|error| Failure::operation(error.to_string()))?,
            capacity: nominal * REGIONS as u64,
            batches: JoinSet::new(),
        };
        for first in (0..count).step_by(BATCH) {
            let mut holders = Vec::from_iter((first..count.min(first + BATCH)).map(holder));
            for holder in &mut holders {
                this.send(holder, |it| it.take(0)).await?;
            }
            let (nodes, tally) = (this.nodes.clone(), Arc::clone(&this.tally));
            this.batches.spawn(renew(holders, nodes, tally, hour));
        }
        Ok(this)
    }

    /// Waits for the last renewals, returns the leases, and checks that all slots are free.
    pub async fn finish(mut self) -> Result<(), Failure> {
        let batches = std::mem::take(&mut self.batches).join_all().await;
        for mut holder in batches.into_iter().flatten() {
            self.send(&mut holder, Holder::give_back).await?;
        }
        let (mut last, all) = (holder(usize::MAX), self.capacity);
        match self.send(&mut last, |it| it.take(all)).await? {
            slots if slots == all => Ok(()),
            slots => Err(Failure::operation(format!("a lease gets {slots} of {all}"))),
        }
    }

    /// Sends a request, and returns how many slots it added.
    async fn send(
        &self,
        holder: &mut Holder,
        request: impl Fn(&Holder) -> Request,
    ) -> Result<u64, Failure> {
        let sent = self
            .nodes
            .call(ANSWER_WITHIN, |it| call(it, request(holder)));
        let answer = sent
            .await
            .map_err(|it| Failure::operation(error_text(&it)))?;
        Ok(holder.apply(answer))
    }
}

fn holder(nth: usize) -> Holder {
    Holder::new(
        POOL.into(),
        region_name(nth % REGIONS),
        format!("h{nth}"),
        1,
    )
}

/// Sends a whole day's renewals. After a fault, it catches up on the delayed ones.
async fn renew(
    mut holders: Vec<Holder>,
    nodes: Nodes,
    tally: Arc<Tally>,
    hour: Duration,
) -> Vec<Holder> {
    let mut seconds = interval_at(Instant::now(), hour / 3_600);
    for _ in 0..HOURS * 3_600 {
        seconds.tick().await;
        let (sent, requests) = (Instant::now(), renewals(&mut holders));
        let answers = nodes.call(ANSWER_WITHIN, |connection| {
            let (leases, requests) = (Leases::new(connection), requests.clone());
            async move { leases.batch(requests).await?.into_iter().collect() }
        });
        let settled = answers.await.and_then(|it| settle(&mut holders, it));
        tally.time(sent.elapsed());
        tally.count(
            settled
                .map(|_| holders.len() as u64)
                .map_err(|it| error_text(&it)),
        );
    }
    holders
}
