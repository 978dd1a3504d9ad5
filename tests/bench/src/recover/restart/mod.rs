//! Measures restarts with a long log and many leases: first of one node, then of all three at once.

mod report;

use std::path::Path;
use std::time::{Duration, Instant};

use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use indicatif::ProgressBar;
use jiff::Timestamp;
use preau::test_support::{Failure, thousands};
use serde::Serialize;
use tokio::time::{sleep, timeout};

use super::millis;
use crate::environment::{Environment, Paths, progress};
use crate::load::{Bounds, Phase, lazily, phase};
use crate::machine::busy_percent;
use crate::process::disk;
use crate::report::Report;
use crate::targets::cluster::Cluster;
use crate::targets::nodes::{Connector, FLAGS, Nodes, inspect, region, take};

/// Number of clients that fill the log. Each makes one call at a time.
const CLIENTS: u64 = 1_024;
/// Maximum time to fill the log.
const FILLED_WITHIN: Duration = Duration::from_secs(3_600);
/// Maximum time for restarted nodes to recover.
const BACK_WITHIN: Duration = Duration::from_secs(600);
/// Pause between attempts to reach a restarted node.
const TRY_EVERY: Duration = Duration::from_millis(5);
/// Timeout of one attempt.
const TRY_WITHIN: Duration = Duration::from_secs(1);
/// Log message of a node that has opened its store.
const OPENED: &str = "store opened";
/// Log message of a node that is ready to serve.
const SERVES: &str = "node is serving";

/// Options of `recover restart`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of log entries.
    #[arg(long, value_name = "N", default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1_000..=9_000_000))]
    entries: u64,
    /// Number of holders, each with one lease.
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..=900_000))]
    holders: u64,
    /// Log entries between two snapshots; the default is that of `preau serve`. With more than
    /// --entries there is no snapshot, and a restart replays the whole log.
    #[arg(long, value_name = "N", default_value_t = 50_000, value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    snapshot_every: u64,
    /// Number of runs. More than two show how much the figures vary.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
    #[command(flatten)]
    paths: Paths,
}

/// Results of the benchmark.
#[derive(Debug, Serialize)]
struct Measured {
    entries: u64,
    holders: u64,
    snapshot_every: u64,
    /// Size of the leader's data directory, in bytes.
    disk: u64,
    /// Entries per second while the log was filled, with one request for each.
    filled_per_second: f64,
    /// One node stopped while the others kept running, for each run.
    node: Vec<NodeBack>,
    /// All nodes killed, for each run.
    all: Vec<AllBack>,
}

/// Recovery times of one node, in milliseconds since its process started.
#[derive(Debug, Clone, Serialize)]
struct NodeBack {
    node_id: u64,
    said: Said,
    /// Until the node answered a read that must not be stale.
    read_ms: f64,
    /// Until the node had applied everything that the leader had applied before the restart.
    caught_up_ms: f64,
}

/// Recovery times of all nodes, in milliseconds since the first process started.
#[derive(Debug, Clone, Serialize)]
struct AllBack {
    /// Times of the slowest node.
    said: Said,
    /// Until any node granted a lease.
    granted_ms: f64,
}

/// Startup times from a node's log, in milliseconds. `None` means that the log lacks the message.
#[derive(Debug, Clone, Copy, Serialize)]
struct Said {
    /// Until the store was open, with all its content read and checked.
    opened_ms: Option<f64>,
    /// Until the node was serving. By then it had loaded its snapshot and replayed the later
    /// entries that it knew to be committed.
    serves_ms: Option<f64>,
}

/// Fills the log, then measures the restarts.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new(
        "recover-restart",
        "How long nodes take to restart",
        &environment.machine,
    );
    report.busy_before_percent.push(busy_percent().await);
    let dir = environment.dir()?;
    let every = args.snapshot_every.to_string();
    // Keep the whole log. Each client may add one entry more than planned.
    let keep = (args.entries + CLIENTS).to_string();
    let flags = [
        ["--limits-group-commands", "1"],
        ["--raft-snapshot-every", &every],
        ["--raft-keep-entries", &keep],
    ];
    let flags = [FLAGS.as_slice(), flags.as_flattened()].concat();
    let nodes = Nodes::start(&environment.preau, dir.path(), &flags).await?;
    let Nodes {
        mut cluster,
        connector,
    } = nodes;

    let bar = progress(args.entries as usize);
    bar.set_message("log entries written");
    let began = Instant::now();
    let filled = tokio::select! {
        filled = fill(args, &connector) => filled,
        failure = watch(&mut cluster, &bar) => Err(failure),
    };
    filled?;
    bar.finish_and_clear();
    let leader = cluster.leader().await?;
    let mut measured = Measured {
        entries: leader.applied,
        holders: args.holders,
        snapshot_every: args.snapshot_every,
        disk: disk(&cluster.node(leader.node_id)?.data),
        filled_per_second: leader.applied as f64 / began.elapsed().as_secs_f64(),
        node: Vec::new(),
        all: Vec::new(),
    };

    let bar = progress(2 * args.runs as usize);
    for run in 0..args.runs {
        bar.set_message("restarting one node");
        measured.node.push(one(&mut cluster).await?);
        bar.inc(1);
        bar.set_message("restarting all nodes");
        measured.all.push(all(&mut cluster, run).await?);
        bar.inc(1);
    }
    bar.finish_and_clear();
    report.keep(&measured)?;
    report::fill(&mut report, &measured, args);
    report.finish(&environment.out)
}

/// Takes all leases, then renews them until the log is long enough. Each request is one entry.
async fn fill(args: &Args, connector: &Connector) -> Result<(), Failure> {
    let clients = connector
        .callers(args.holders.min(CLIENTS) as usize)
        .await?;
    let until = |calls| Bounds {
        time: FILLED_WITHIN,
        calls,
    };
    let (clients, taken) = phase(clients, Phase::Grant, until(args.holders)).await?;
    let left = args.entries.saturating_sub(taken.calls).max(1);
    let (_, kept) = phase(clients, Phase::Keep, until(left)).await?;
    if taken.calls < args.holders || kept.calls < left {
        let errors = [taken.errors, kept.errors];
        let why = errors.iter().flat_map(|errors| errors.keys()).next();
        return Err(Failure::operation(format!(
            "can't write {} entries within {FILLED_WITHIN:.0?}: {}",
            thousands(args.entries),
            why.map_or("too slow", String::as_str)
        )));
    }
    Ok(())
}

/// Shows the number of entries, and returns once a node has ended.
async fn watch(cluster: &mut Cluster, bar: &ProgressBar) -> Failure {
    loop {
        sleep(Duration::from_millis(500)).await;
        match cluster.leader().await.and_then(|leader| {
            cluster.check()?;
            Ok(leader.applied)
        }) {
            Ok(applied) => bar.set_position(applied),
            Err(failure) => return failure,
        }
    }
}

/// Stops a follower and starts it again.
async fn one(cluster: &mut Cluster) -> Result<NodeBack, Failure> {
    let leads = cluster.leader().await?.node_id;
    let id = cluster.ids().find(|id| *id != leads);
    let id = id.ok_or_else(|| Failure::operation("there is no follower"))?;
    cluster.stop_node(id).await?;
    let target = cluster.leader().await?.applied;
    let address = cluster.address(id)?;
    let (since, began) = (Timestamp::now(), Instant::now());
    cluster.start_node(id)?;
    let read = async {
        let mut client = LeaseServiceClient::new(lazily(&address, None)?);
        let what = format!("node {id} answers no read");
        again(began, &what, async || {
            client.inspect(inspect()).await.map(drop)
        })
        .await
    };
    let (read, applied) = tokio::join!(read, cluster.applied(id, target, BACK_WITHIN));
    Ok(NodeBack {
        node_id: id,
        read_ms: millis(read?),
        caught_up_ms: millis(applied?),
        said: Said::of(&cluster.node(id)?.log, since),
    })
}

/// Kills all nodes and starts them again.
async fn all(cluster: &mut Cluster, run: u32) -> Result<AllBack, Failure> {
    let target = cluster.leader().await?.applied;
    for id in cluster.ids() {
        cluster.kill_node(id)?;
    }
    let (since, began) = (Timestamp::now(), Instant::now());
    for id in cluster.ids() {
        cluster.start_node(id)?;
    }
    let addresses = cluster.addresses();
    let [first, second, third] = addresses.as_slice() else {
        return Err(Failure::operation("there are not three nodes"));
    };
    // All nodes get the same request, so it takes effect only once.
    let request = take(&region(0), format!("after-{run}"));
    let granted = tokio::select! {
        granted = grant(first, &request, began) => granted?,
        granted = grant(second, &request, began) => granted?,
        granted = grant(third, &request, began) => granted?,
        failure = cluster.ended() => return Err(failure),
    };
    let mut said = Said {
        opened_ms: None,
        serves_ms: None,
    };
    for id in cluster.ids() {
        cluster.applied(id, target, BACK_WITHIN).await?;
        said = said.slowest(Said::of(&cluster.node(id)?.log, since));
    }
    Ok(AllBack {
        said,
        granted_ms: millis(granted),
    })
}

/// Asks a node for a lease until it's granted. Returns the time since `began`.
async fn grant(
    address: &str,
    request: &v1::LeaseRequest,
    began: Instant,
) -> Result<Duration, Failure> {
    let mut client = LeaseServiceClient::new(lazily(address, None)?);
    again(began, "no lease is granted", async || {
        client.lease(request.clone()).await.map(drop)
    })
    .await
}

/// Repeats a call until it succeeds. Returns the time since `began`.
async fn again(
    began: Instant,
    what: &str,
    mut call: impl AsyncFnMut() -> Result<(), tonic::Status>,
) -> Result<Duration, Failure> {
    let mut why = String::from("there was no attempt");
    while began.elapsed() < BACK_WITHIN {
        match timeout(TRY_WITHIN, call()).await {
            Ok(Ok(())) => return Ok(began.elapsed()),
            Ok(Err(status)) => why = status.message().to_owned(),
            Err(_) => why = format!("no answer within {TRY_WITHIN:?}"),
        }
        sleep(TRY_EVERY).await;
    }
    Err(Failure::operation(format!(
        "{what} after {BACK_WITHIN:.0?}: {why}"
    )))
}

impl Said {
    /// Reads a node's log file.
    fn of(log: &Path, since: Timestamp) -> Self {
        let log = std::fs::read_to_string(log).unwrap_or_default();
        Self {
            opened_ms: said_ms(&log, OPENED, since),
            serves_ms: said_ms(&log, SERVES, since),
        }
    }

    /// Returns the later time of each event.
    fn slowest(self, other: Self) -> Self {
        let later = |a: Option<f64>, b: Option<f64>| match (a, b) {
            (Some(a), Some(b)) => Some(a.max(b)),
            (a, b) => a.or(b),
        };
        Self {
            opened_ms: later(self.opened_ms, other.opened_ms),
            serves_ms: later(self.serves_ms, other.serves_ms),
        }
    }
}

/// Returns the time from `since` to the first log line with `what`. Lines begin with a timestamp.
fn said_ms(log: &str, what: &str, since: Timestamp) -> Option<f64> {
    let line = log.lines().find(|line| line.contains(what))?;
    let at: Timestamp = line.split_whitespace().next()?.parse().ok()?;
    Some(at.duration_since(since).as_millis_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "2026-01-02T03:04:05.500000Z  INFO store::store: store opened dir=/d node_id=1 start=1 end=9\n\
                       2026-01-02T03:04:06.750000Z  INFO preau::serve: node is serving node_id=1\n\
                       thread main says: node is serving nothing\n";

    #[test]
    fn startup_times_are_parsed_from_the_log() {
        let since: Timestamp = "2026-01-02T03:04:05Z".parse().unwrap();
        assert_eq!(said_ms(LOG, OPENED, since), Some(500.0));
        assert_eq!(said_ms(LOG, SERVES, since), Some(1_750.0));
        assert_eq!(
            said_ms(LOG, "nothing", since),
            None,
            "line without a timestamp"
        );
        assert_eq!(said_ms("", OPENED, since), None);
    }

    #[test]
    fn slowest_node_decides_the_startup_times() {
        let said = |opened_ms, serves_ms| Said {
            opened_ms,
            serves_ms,
        };
        let slowest = said(Some(1.0), None).slowest(said(Some(0.5), Some(7.0)));
        assert_eq!(
            (slowest.opened_ms, slowest.serves_ms),
            (Some(1.0), Some(7.0))
        );
    }
}
