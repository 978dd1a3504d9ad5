//! Runs the same load on Préau and on etcd or Redis, or on two builds of Préau, in turns.

pub mod builds;

use std::time::Duration;

use indicatif::ProgressBar;
use preau::test_support::Failure;
use streams::Way;
use testkit::process::ended;

use crate::environment::{self, Environment, progress};
use crate::figures::{Figures, Rows, ratio};
use crate::grant_latency::stand_in::{Pair, PairClient};
use crate::load::{Bounds, Client, Phase, give_back, phase};
use crate::machine::busy_percent;
use crate::report::{Goal, Report};
use crate::targets::cluster::Cluster;
use crate::targets::distance::{Distance, Network};
use crate::targets::etcd::{self, Etcd};
use crate::targets::nodes::{FLAGS, Nodes};
use crate::targets::redis::{Fsync, REDIS, Server, VALKEY};
use crate::targets::{TTL_S, version};

/// How long clients take leases before a measurement starts.
const WARM_UP: Duration = Duration::from_secs(1);
/// Maximum leases taken during the warm-up.
const WARM_UP_LEASES: u64 = 100_000;
/// Maximum leases taken during a measurement. With the warm-up, that stays below the 1,000,000
/// leases that a Préau cluster can hold.
const MOST_LEASES: u64 = 800_000;

const ETCD: &str = "etcd";
const PREAU: &str = "Préau";
const STREAMS: &str = "Préau, streams";
const LINK: &str = "link";
const ROUND_TRIPS: &str = "round trips";
/// Number of clients at which the goals compare Préau with etcd.
const COMPARED: usize = 256;

/// Options of `compare-etcd` and `compare-redis`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    common: environment::Args,
    /// Numbers of concurrent clients to measure, comma separated.
    #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "1,64,256,1024", value_parser = clients())]
    clients: Vec<u64>,
}

/// Options of `compare-etcd`.
#[derive(Debug, clap::Args)]
pub struct EtcdArgs {
    #[command(flatten)]
    load: Args,
    #[command(flatten)]
    network: Network,
}

fn clients() -> clap::builder::RangedU64ValueParser<u64> {
    clap::value_parser!(u64).range(1..=2_048)
}

/// One run, which measures every target once.
struct Run<'a> {
    args: &'a Args,
    network: Network,
    environment: &'a Environment,
    rows: &'a mut Rows,
    bar: &'a ProgressBar,
}

/// System that Préau is compared with.
#[derive(Clone, Copy)]
enum Other {
    Etcd,
    Redis(Server, Fsync),
}

/// Measures the other systems and then Préau, once per run.
async fn measure_all(
    (args, network): (&Args, Network),
    environment: &Environment,
    report: &mut Report,
    others: &[Other],
) -> Result<(), Failure> {
    // Plus Préau itself, by calls and over streams.
    let targets = others.len() + 2;
    let steps = targets * args.clients.len() * Phase::ALL.len() * args.common.runs as usize;
    let bar = progress(steps);
    for _ in 0..args.common.runs {
        report.busy_before_percent.push(busy_percent().await);
        let mut run = Run {
            args,
            network,
            environment,
            rows: &mut report.rows,
            bar: &bar,
        };
        for &other in others {
            match other {
                Other::Etcd => run.on_etcd().await?,
                Other::Redis(server, sync) => run.on_redis(server, sync).await?,
            }
        }
        run.on_nodes(PREAU, Way::Call).await?;
        run.on_nodes(STREAMS, Way::Stream).await?;
        run.on_limit().await?;
    }
    bar.finish_and_clear();
    report.notes = args.notes();
    Ok(())
}

/// Compares Préau with three members of etcd.
pub async fn etcd(EtcdArgs { load, network }: &EtcdArgs) -> Result<(), Failure> {
    let (args, network) = (load, *network);
    let environment = Environment::new(
        &args.common.paths,
        vec![version(etcd::PROGRAM, etcd::PACKAGE)?],
    )?;
    let mut report = Report::new(
        "compare-etcd",
        "Préau compared with etcd",
        &environment.machine,
    );
    measure_all((args, network), &environment, &mut report, &[Other::Etcd]).await?;
    report.goals = match network.round_trip_ms {
        0 => etcd_goals(&report.rows),
        _ => distance_goals(&report.rows, args),
    };
    report.notes.push(
        "etcd keeps keepalives in its leader's memory. They are neither replicated nor synced, \
         and after a leader change every lease has its full time to live again. Each of Préau's \
         keepalives is a log entry that a majority has on disk before the answer. Both systems \
         replicate and sync grants and revokes."
            .into(),
    );
    report.notes.push(
        "etcd's members run with defaults, apart from a larger --quota-backend-bytes. Clients \
         call the leader."
            .into(),
    );
    report.finish(&environment.out)
}

/// Compares Préau with one Redis server, and with one of Valkey if that is installed.
pub async fn redis(args: &Args) -> Result<(), Failure> {
    let (mut servers, mut versions) = (vec![REDIS], vec![version(REDIS.program, REDIS.program)?]);
    match version(VALKEY.program, VALKEY.program) {
        Ok(installed) => {
            servers.push(VALKEY);
            versions.push(installed);
        }
        Err(_) => eprintln!("{} is not on the PATH, so it is left out", VALKEY.program),
    }
    let environment = Environment::new(&args.common.paths, versions)?;
    let mut report = Report::new(
        "compare-redis",
        "Préau compared with Redis",
        &environment.machine,
    );
    let with_syncs = |server: &Server| Fsync::ALL.map(|sync| Other::Redis(*server, sync));
    let others = Vec::from_iter(servers.iter().flat_map(with_syncs));
    measure_all(
        (args, Network::default()),
        &environment,
        &mut report,
        &others,
    )
    .await?;
    let goals = servers
        .iter()
        .map(|it| redis_goals(&report.rows, args, *it));
    report.goals = goals.flatten().collect();
    report.notes.push(
        "Valkey, if it is installed, has the same settings as Redis. \
         Redis is one process on one disk. If the disk is lost, so is the data, and no other \
         server takes over. With appendfsync always, Redis syncs before it answers. With \
         everysec, a power cut loses up to a second of answers. A grant is a Lua script: it \
         removes expired entries from a sorted set, then adds one if there is room. Préau's \
         grants are on the disks of two of three nodes before the answer."
            .into(),
    );
    report.finish(&environment.out)
}

impl Args {
    fn notes(&self) -> Vec<String> {
        vec![
            format!(
                "Each client makes one call, waits for the answer, and makes the next. After a \
                 warm-up of {1} s, clients take new leases for {0} s or until there are \
                 {MOST_LEASES}. They renew them for {0} s, then give them back for {0} s or until \
                 the first client has none left. Each of the {2} runs measures all targets in \
                 turn, always with new processes and empty disks.",
                self.common.time().as_secs(),
                WARM_UP.as_secs(),
                self.common.runs,
            ),
            "One process generates the load for all targets, with one thread per core. All \
             targets get the same number of connections: one for every 64 clients, up to 16."
                .into(),
            "The clients of a connection share one Hold stream, one stream of etcd's keepalives, \
             or one pipeline to Redis. Requests that are ready together go out in one write. etcd \
             has no stream for grants and revokes."
                .into(),
            "Préau's nodes run with defaults, apart from a higher limit of concurrent requests. \
             Clients call the leader. Only --tls encrypts connections, and never those of the \
             empty call."
                .into(),
        ]
    }
}

impl Run<'_> {
    async fn on_etcd(&mut self) -> Result<(), Failure> {
        let dir = self.environment.dir()?;
        let Etcd {
            mut processes,
            connector,
        } = Etcd::start(dir.path(), self.network).await?;
        let load = self.load(ETCD, async |n| connector.clients(n).await);
        tokio::select! {
            loaded = load => loaded,
            why = ended(&mut processes) => Err(Failure::operation(why)),
        }
    }

    #[cfg(not(feature = "redis"))]
    async fn on_redis(&mut self, _: Server, _: Fsync) -> Result<(), Failure> {
        let hint = "Build it with: cargo build --profile dist -p preau -p bench --features redis";
        Err(Failure::usage("this preau-bench has no client for Redis").hint(hint))
    }

    #[cfg(feature = "redis")]
    async fn on_redis(&mut self, server: Server, sync: Fsync) -> Result<(), Failure> {
        use crate::targets::redis_server::Redis;

        let dir = self.environment.dir()?;
        let Redis {
            mut processes,
            mut connector,
        } = Redis::start(dir.path(), server, sync).await?;
        let target = server.target(sync);
        let load = self.load(&target, async |n| connector.clients(n).await);
        tokio::select! {
            loaded = load => loaded,
            why = ended(&mut processes) => Err(Failure::operation(why)),
        }
    }

    async fn on_nodes(&mut self, name: &str, way: Way) -> Result<(), Failure> {
        let dir = self.environment.dir()?;
        let cluster = Cluster::start_on(&self.environment.preau, dir.path(), &FLAGS, self.network);
        let nodes = Nodes::on(cluster.await?, TTL_S);
        let Nodes {
            mut cluster,
            connector,
        } = nodes.await?;
        let load = self.load(name, async |n| connector.callers_by(way, n).await);
        tokio::select! {
            loaded = load => loaded,
            failure = cluster.ended() => Err(failure),
        }
    }

    /// Measures what no cluster can beat: the round trip between its members, or an empty call.
    async fn on_limit(&mut self) -> Result<(), Failure> {
        let time = self.args.common.time();
        if self.network.round_trip_ms > 0 {
            let trips = Distance::new(self.network).round_trips(time).await?;
            self.rows.add(LINK, ROUND_TRIPS, 1, trips);
            return Ok(());
        }
        let dir = self.environment.dir()?;
        let pair = Pair::start(dir.path()).await?;
        for count in self.args.clients.iter().map(|n| *n as usize) {
            let (clients, calls) = (PairClient::many(&pair.address, count).await?, u64::MAX);
            let (_, figures) = phase(clients, Phase::Grant, Bounds { time, calls }).await?;
            self.rows.add("tonic", "empty calls", count, figures);
        }
        Ok(())
    }

    /// Runs all phases with each number of clients.
    async fn load<C: Client>(
        &mut self,
        target: &str,
        mut make: impl AsyncFnMut(usize) -> Result<Vec<C>, Failure>,
    ) -> Result<(), Failure> {
        let time = self.args.common.time();
        for count in self.args.clients.iter().map(|n| *n as usize) {
            let warm_up = Bounds {
                time: WARM_UP,
                calls: WARM_UP_LEASES,
            };
            let (mut all, _) = phase(make(count).await?, Phase::Grant, warm_up).await?;
            for what in Phase::ALL {
                let said = format!("{target}, {count} clients, {}", what.name());
                self.bar.set_message(said.clone());
                let calls = match what {
                    Phase::Grant => MOST_LEASES,
                    Phase::Keep | Phase::Revoke => u64::MAX,
                };
                let figures: Figures;
                (all, figures) = phase(all, what, Bounds { time, calls }).await?;
                figures.require_calls(&said)?;
                self.rows.add(target, what.name(), count, figures);
                self.bar.inc(1);
            }
            give_back(all, time * 3).await;
        }
        Ok(())
    }
}

/// Goals against etcd while three nodes, the load and all syncs share two cores.
fn etcd_goals(rows: &Rows) -> Vec<Goal> {
    let of = |target, what: Phase, figure: fn(&Figures) -> f64| {
        let find = |target| rows.find(target, what.name(), COMPARED);
        ratio(find(target)?, find(ETCD)?, figure)
    };
    let rates = [
        (PREAU, Phase::Grant, 10.0),
        (STREAMS, Phase::Grant, 25.0),
        (STREAMS, Phase::Keep, 6.0),
    ];
    let rates = rates.map(|(target, what, least)| {
        let said = format!(
            "{} per second with {COMPARED} clients, {target} to etcd",
            what.name()
        );
        Goal::at_least(least, said, of(target, what, |run| run.per_second))
    });
    let p99 = of(PREAU, Phase::Grant, |run| run.p99_us as f64);
    let p99 = Goal::at_most(1.0, "p99 of grants, Préau to etcd".into(), p99);
    rates.into_iter().chain([p99]).flatten().collect()
}

/// Goals for members that are apart: a grant takes one round trip, as at etcd.
fn distance_goals(rows: &Rows, args: &Args) -> Vec<Goal> {
    let mut goals = Vec::new();
    for clients in args.clients.iter().map(|n| *n as usize) {
        let grants = |target| rows.find(target, Phase::Grant.name(), clients);
        let others = [
            ("the round trip", rows.find(LINK, ROUND_TRIPS, 1), 1.3),
            (ETCD, grants(ETCD), 1.0),
        ];
        for (name, other, most) in others {
            let both = grants(PREAU).zip(other);
            let median = both.and_then(|it| ratio(it.0, it.1, |run| run.p50_us as f64));
            let said = format!("median of grants, {clients} at a time, Préau to {name}");
            goals.extend(Goal::at_most(most, said, median));
        }
    }
    goals
}

/// Goals against a server with `appendfsync always`: at least as many calls per second.
fn redis_goals(rows: &Rows, args: &Args, server: Server) -> Vec<Goal> {
    let (mut goals, theirs) = (Vec::new(), server.target(Fsync::Always));
    for clients in args.clients.iter().map(|n| *n as usize) {
        for what in Phase::ALL {
            let find = |target| rows.find(target, what.name(), clients);
            let compared = find(STREAMS)
                .zip(find(&theirs))
                .and_then(|(ours, theirs)| ratio(ours, theirs, |run| run.per_second));
            let (what, name) = (what.name(), server.name);
            let said = format!("{what} per second with {clients} clients, streams to {name}");
            goals.extend(Goal::at_least(1.0, said, compared));
        }
    }
    goals
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::tests::figures;

    #[test]
    fn etcd_goals_need_figures_of_both_systems() {
        let mut rows = Rows::default();
        rows.add(ETCD, "grants", COMPARED, figures(100, 1.0));
        assert_eq!(etcd_goals(&rows).len(), 0);
        rows.add(PREAU, "grants", COMPARED, figures(1_000, 1.0));
        let met: Vec<bool> = etcd_goals(&rows).iter().map(|goal| goal.met).collect();
        assert_eq!(met, [true, false]);
    }

    #[test]
    fn redis_goals_compare_equal_numbers_of_clients() {
        #[derive(clap::Parser)]
        struct Line {
            #[command(flatten)]
            args: Args,
        }
        let Line { args } = clap::Parser::parse_from(["redis", "--clients", "1,16,256"]);
        let mut rows = Rows::default();
        for (target, clients, calls) in [
            ("Redis, always", 16, 100),
            ("Redis, always", 256, 200),
            ("Valkey, always", 256, 50),
            (STREAMS, 16, 400),
            (STREAMS, 256, 100),
        ] {
            rows.add(target, "grants", clients, figures(calls, 1.0));
        }
        let reached = |server| {
            let goals = redis_goals(&rows, &args, server);
            Vec::from_iter(goals.iter().map(|goal| goal.reached.median))
        };
        assert_eq!(reached(REDIS), [4.0, 0.5]);
        assert_eq!(reached(VALKEY), [2.0]);
    }
}
