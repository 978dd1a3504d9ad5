//! Measures the front-ends of other regions while one region floods the nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::connect::Connection;
use api::v1::lease_service_client::LeaseServiceClient;
use api::v1::{self, change::Change, hold_request, hold_response};
use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;
use tokio::runtime::Runtime;

use crate::environment::{self, Environment};
use crate::figures::Spread;
use crate::front_ends;
use crate::load::lazily;
use crate::machine::busy_percent;
use crate::report::{Goal, Report};
use crate::targets::cluster::{Cluster, STRANGER};
use crate::targets::nodes::{Nodes, POOL, take};

const REGION: &str = "flood";
/// Front-ends of the other regions. Every tenth takes a new lease each second.
const FRONT_ENDS: u32 = 300;
const CONNECTIONS: u32 = 12;
const BATCH: u64 = 1_000;

/// Options of `flood`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Single calls that the flood has in progress. It never pauses after a refusal.
    #[arg(long, value_name = "N", default_value_t = 16_000)]
    calls: u16,
    /// Batches of 1,000 requests that it has in progress.
    #[arg(long, value_name = "N", default_value_t = 12)]
    batches: u8,
    #[command(flatten)]
    common: environment::Args,
}

/// The flood's requests by their outcome.
type Outcomes = Arc<Mutex<BTreeMap<String, u64>>>;

/// Measures a new cluster in each run, before the flood and during it.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.common.paths, Vec::new())?;
    let mut report = Report::new(
        "flood",
        "Other regions during a flood",
        &environment.machine,
    );
    let mut ratios = Vec::new();
    for _ in 0..args.common.runs {
        report.busy_before_percent.push(busy_percent().await);
        let dir = environment.dir()?;
        let cluster = Cluster::start_secure(&environment.preau, dir.path(), &[]).await?;
        let Nodes { mut cluster, .. } = Nodes::on(cluster, DEFAULT_TTL_MS / 1_000).await?;
        cluster.configure(flooding_region()).await?;
        let mut all = front_ends::start(&cluster, FRONT_ENDS, CONNECTIONS).await?;
        all.iter_mut().step_by(10).for_each(|it| it.restarts = true);
        let (calm, time) = (Duration::from_secs(3), args.common.time());
        let (all, before) = front_ends::renew(all, calm).await?;

        let flood = Flood::start(&cluster, args)?;
        let during = front_ends::renew(all, time).await?.1.figures(time)?;
        let outcomes = flood.stop();
        cluster.leader().await?;
        report.findings.push(format!(
            "Slowest call: {} ms. Changes of the leader: {}. The flood's requests: {outcomes:?}",
            during.max_us / 1_000,
            cluster.leader_changes()
        ));
        let before = before.figures(calm)?;
        ratios.push(during.p99_us as f64 / before.p99_us as f64);
        for (when, figures) in [("before", before), ("during", during)] {
            report
                .rows
                .add(when, "leases and renewals", FRONT_ENDS as usize, figures);
        }
    }
    let what = "p99 during the flood, to that before".into();
    report
        .goals
        .extend(Goal::at_most(2.0, what, Spread::of(ratios)));
    report.finish(&environment.out)
}

fn flooding_region() -> Vec<Change> {
    let region = v1::SetRegion {
        pool: POOL.into(),
        name: REGION.into(),
        ..Default::default()
    };
    let role = v1::AccessEntry {
        name: STRANGER.into(),
        role: v1::Role::FrontEnd.into(),
        pools: vec![POOL.into()],
        regions: vec![REGION.into()],
    };
    vec![Change::SetRegion(region), Change::SetAccess(role)]
}

/// The flood has a thread of its own, so that the measured front-ends don't queue behind its tasks.
struct Flood {
    runtime: Option<Runtime>,
    outcomes: Outcomes,
}

impl Flood {
    fn start(cluster: &Cluster, args: &Args) -> Result<Self, Failure> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build();
        let runtime = runtime.map_err(|why| Failure::operation(why.to_string()))?;
        let handle = runtime.handle().clone();
        let flood = Self {
            runtime: Some(runtime),
            outcomes: Outcomes::default(),
        };
        let (_inside, tls, nodes) = (
            handle.enter(),
            cluster.caller(STRANGER)?,
            cluster.addresses(),
        );
        let nodes = nodes.iter().cycle().take(CONNECTIONS as usize);
        let connections: Vec<_> = nodes
            .map(|it| lazily(it, tls.clone()))
            .collect::<Result<_, _>>()?;
        let batches = usize::from(args.batches);
        for nth in 0..batches + usize::from(args.calls) {
            let connection = connections[nth % connections.len()].clone();
            handle.spawn(add_holders(
                connection,
                nth,
                nth < batches,
                Arc::clone(&flood.outcomes),
            ));
        }
        Ok(flood)
    }

    fn stop(self) -> BTreeMap<String, u64> {
        self.outcomes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

impl Drop for Flood {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

async fn add_holders(connection: Connection, caller: usize, in_batches: bool, outcomes: Outcomes) {
    let mut node = LeaseServiceClient::new(connection);
    let reason = |status: tonic::Status| client::reason(&status).unwrap_or("no answer".into());
    for round in 0..u64::MAX {
        let holder = |nth| take(REGION, format!("{caller}-{round}-{nth}"));
        let outcome = if in_batches {
            let request =
                |nth| v1::HoldRequest::new(nth, hold_request::Request::Lease(holder(nth)));
            let batch = v1::LeaseBatchRequest::from(Vec::from_iter((0..BATCH).map(request)));
            let answer = node.lease_batch(batch).await.map_err(reason);
            answer.and_then(
                |it| match it.into_inner().responses.pop().and_then(|it| it.response) {
                    Some(hold_response::Response::Failure(it)) => Err(it.reason),
                    _ => Ok(()),
                },
            )
        } else {
            node.lease(holder(0)).await.map(drop).map_err(reason)
        };
        let mut outcomes = outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        let count = outcomes
            .entry(outcome.err().unwrap_or("granted".into()))
            .or_default();
        *count += if in_batches { BATCH } else { 1 };
    }
}
