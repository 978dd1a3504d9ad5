//! Measures a gate with 100,000 waiting users: memory per user, polls per second, the latency of
//! admitted users, and how a flood of bots changes that latency.

mod alarm;
mod arrivals;
mod browsers;
pub mod calls;
mod crowd;
pub mod day;
mod gates;
mod http;
pub mod https;
mod load;
pub mod polls;
pub mod region;
mod report;
mod servers;
pub mod sessions;
pub mod speed;
pub mod streams;
mod user;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use preau::test_support::Failure;
use serde::Serialize;

use self::arrivals::Arrivals;
use self::crowd::{queue, seat};
use self::load::{FloodClient, Priority, Rate, Round, Visit, work};
use self::servers::Servers;
use self::user::User;
use crate::environment::{Environment, progress};
use crate::figures::Figures;
use crate::machine::busy_percent;
use crate::process::usage;
use crate::report::Report;
use crate::targets::cluster::{Cluster, pool};

/// Name of the pool. The name of the cookie follows from it.
const POOL: &str = "bench";
const REGION: &str = "region";
const COOKIE: &str = "preau-bench";
/// Time to live of the gate's lease, in seconds.
const TTL_S: u64 = 60;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Connections for arrivals and polls.
const CONNECTIONS: usize = 64;
/// Pause before each measurement, so that the previous one no longer has an effect.
const CALM: Duration = Duration::from_secs(1);
/// Requests of the flood for each request of a user.
const FLOOD: u32 = 50;

/// Options of `gate`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of waiting users.
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(64..=1_000_000))]
    users: u32,
    /// Number of admitted users.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    seats: u32,
    /// Requests per second of all admitted users.
    #[arg(long, value_name = "N", default_value_t = 250, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    requests: u32,
    /// Polls per second of all waiting users while the latency of admitted users is measured.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    polls: u32,
    /// Length of the measurements with and without the flood, in seconds. The p99 needs some
    /// thousands of requests.
    #[arg(long, value_name = "S", default_value_t = 17, value_parser = clap::value_parser!(u32).range(1..=600))]
    flood_seconds: u32,
    #[command(flatten)]
    common: crate::environment::Args,
}

/// Results of the benchmark.
#[derive(Debug, Serialize)]
struct Measured {
    users: u32,
    seats: u32,
    /// Arrivals per second. Each takes two requests.
    arrivals_per_second: f64,
    /// The gate's memory without waiting users, with all of them, and at the end, in bytes.
    memory: [u64; 3],
    /// Additional memory for each waiting user.
    bytes_per_user: f64,
    runs: Vec<Run>,
    /// Failed requests of all runs, by kind and error message.
    errors: BTreeMap<String, u64>,
}

/// Results of one run.
#[derive(Debug, Clone, Serialize)]
struct Run {
    /// Polls of waiting users, each as soon as the previous answer is there.
    polls: Figures,
    /// The gate's processor time per poll, in microseconds.
    poll_cpu_us: f64,
    /// Requests of admitted users through nginx, which asks a server that accepts everything.
    empty: Figures,
    /// Requests of admitted users through nginx, which asks the gate.
    gated: Figures,
    /// The same checks, requested from the gate directly.
    direct: Figures,
    /// Whether `direct` was measured after the flood.
    direct_last: bool,
    #[serde(flatten)]
    flood: Flood,
}

/// Results under the flood.
#[derive(Debug, Clone, Serialize)]
struct Flood {
    /// The same requests as `direct`, during the flood.
    flooded: Figures,
    /// Requests of the flood itself.
    flood: Figures,
    /// The gate's processor time per request of the flood, in microseconds. The requests of users
    /// are included in that time.
    flood_cpu_us: f64,
    /// The load generator's processor time per request of the flood, in microseconds.
    flood_load_cpu_us: f64,
    /// Processor load of the whole machine during the flood, in percent. The load generator is
    /// included.
    flood_busy_percent: f64,
}

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.common.paths, vec![servers::version()?])?;
    let mut report = Report::new(
        "gate",
        "A gate with 100,000 waiting users",
        &environment.machine,
    );
    report.busy_before_percent.push(busy_percent().await);
    let dir = environment.dir()?;
    let mut cluster = start_cluster(&environment, dir.path(), args.seats, TTL_S).await?;
    let addresses = cluster.addresses();
    let mut servers = Servers::start(&environment.preau, dir.path(), &addresses).await?;
    let pid = servers.gates.pid(0)?;

    let mut crowd = Crowd {
        seated: seat(&servers.gates.addresses, args.seats).await?,
        waiting: Vec::new(),
    };
    let before = usage(pid)?.resident;
    let began = Instant::now();
    let users = queue(&servers.gates.addresses, args.users as usize).await?;
    let arrivals_per_second = f64::from(args.users) / began.elapsed().as_secs_f64();
    tokio::time::sleep(CALM).await;
    let with_all = usage(pid)?.resident;
    crowd.waiting = Round::share(users, CONNECTIONS, Visit::Poll, None);

    let bar = progress(args.common.runs as usize);
    bar.set_message("runs");
    let (mut runs, mut errors) = (Vec::new(), BTreeMap::new());
    for number in 0..args.common.runs {
        let mut load = Load {
            args,
            servers: &servers,
            pid,
            crowd: &mut crowd,
            number,
        };
        let run = load.run().await?;
        for (what, figures) in run.all() {
            for (error, times) in &figures.errors {
                *errors.entry(format!("{what}: {error}")).or_default() += times;
            }
        }
        runs.push(run);
        servers.gates.check()?;
        cluster.check()?;
        bar.inc(1);
    }
    bar.finish_and_clear();
    let measured = Measured {
        users: args.users,
        seats: args.seats,
        arrivals_per_second,
        memory: [before, with_all, usage(pid)?.resident],
        bytes_per_user: with_all.saturating_sub(before) as f64 / f64::from(args.users),
        runs,
        errors,
    };
    report.keep(&measured)?;
    report::fill(&mut report, &measured, args);
    report.finish(&environment.out)
}

/// Starts a cluster whose only region has all of `slots`.
async fn start_cluster(
    environment: &Environment,
    dir: &Path,
    slots: u32,
    ttl_s: u64,
) -> Result<Cluster, Failure> {
    let mut cluster = Cluster::start(&environment.preau, dir, &[]).await?;
    let regions = std::iter::once((REGION.to_owned(), slots.into()));
    cluster
        .configure(pool(POOL, regions, ttl_s).collect())
        .await?;
    Ok(cluster)
}

/// Users at the gate.
struct Crowd {
    seated: Vec<User>,
    waiting: Vec<Round>,
}

/// Everything that one run needs.
struct Load<'a> {
    args: &'a Args,
    servers: &'a Servers,
    /// Process ID of the gate.
    pid: u32,
    crowd: &'a mut Crowd,
    /// Number of the run.
    number: u32,
}

/// Kind of client. Each kind has its own random request times.
#[derive(Clone, Copy)]
enum Kind {
    Waiting,
    Seated,
    Flood,
}

impl Load<'_> {
    async fn run(&mut self) -> Result<Run, Failure> {
        let (time, nginx) = (self.args.common.time(), self.servers.nginx.as_str());
        tokio::time::sleep(CALM).await;
        let cpu = usage(self.pid)?.cpu_s;
        let waiting = std::mem::take(&mut self.crowd.waiting);
        let (waiting, polls) = work(
            &self.servers.gates.addresses,
            waiting,
            Rate::Full,
            time,
            Priority::Normal,
        )
        .await?;
        self.crowd.waiting = waiting;
        let poll_cpu_us = (usage(self.pid)?.cpu_s - cpu) * 1e6 / polls.calls.max(1) as f64;
        let empty = self.measure_requests(nginx, ("/let", 200), time).await?;
        let gated = self.measure_requests(nginx, ("/gated", 200), time).await?;
        // The two measurements are adjacent, and their order alternates. A gradual change of the
        // machine's speed is therefore not mistaken for an effect of the flood.
        let direct_last = !self.number.is_multiple_of(2);
        let (direct, flood) = if direct_last {
            let flood = self.flood().await?;
            (self.direct().await?, flood)
        } else {
            (self.direct().await?, self.flood().await?)
        };
        Ok(Run {
            polls,
            poll_cpu_us,
            empty,
            gated,
            direct,
            direct_last,
            flood,
        })
    }

    async fn direct(&mut self) -> Result<Figures, Failure> {
        let time = Duration::from_secs(self.args.flood_seconds.into());
        tokio::time::sleep(CALM).await;
        let gate = self.servers.gates.addresses[0].as_str();
        self.measure_requests(gate, ("/preau/auth", 204), time)
            .await
    }

    /// Measures the same as `direct` during a flood, which begins earlier and ends later.
    async fn flood(&mut self) -> Result<Flood, Failure> {
        let time = Duration::from_secs(self.args.flood_seconds.into());
        let rate = self.arrivals(FLOOD * (self.args.requests + self.args.polls), Kind::Flood);
        let forged = forge(&self.crowd.seated);
        let flood_clients = (0..CONNECTIONS as u32)
            .map(|number| FloodClient {
                number: 7 * number,
                forged: forged.clone(),
            })
            .collect();
        let (gate, pid) = (&self.servers.gates.addresses, self.pid);
        let flood = async {
            let both = || Ok::<_, Failure>([usage(pid)?.cpu_s, usage(std::process::id())?.cpu_s]);
            tokio::time::sleep(CALM).await;
            let before = both()?;
            let (_, flood) =
                work(gate, flood_clients, rate, time + 2 * CALM, Priority::Lowest).await?;
            let after = both()?;
            let for_one = |at: usize| (after[at] - before[at]) * 1e6 / flood.calls.max(1) as f64;
            let (gate_us, load_us) = (for_one(0), for_one(1));
            Ok::<_, Failure>((flood, gate_us, load_us))
        };
        let busy = async {
            tokio::time::sleep(3 * CALM).await;
            Ok::<_, Failure>(busy_percent().await)
        };
        let measured = async {
            // With the pause in `direct`, the flood runs for a while before the measurement starts.
            tokio::time::sleep(CALM).await;
            self.direct().await
        };
        let ((flood, flood_cpu_us, flood_load_cpu_us), flooded, flood_busy_percent) =
            tokio::try_join!(flood, measured, busy)?;
        Ok(Flood {
            flooded,
            flood,
            flood_cpu_us,
            flood_load_cpu_us,
            flood_busy_percent,
        })
    }

    /// Measures requests of admitted users for `path`, while waiting users poll.
    async fn measure_requests(
        &mut self,
        address: &str,
        (path, status): (&'static str, u16),
        time: Duration,
    ) -> Result<Figures, Failure> {
        let users = std::mem::take(&mut self.crowd.seated);
        let (connections, page) = (users.len(), Visit::Page(path, status));
        let seated = Round::share(users, connections, page, None);
        let waiting = std::mem::take(&mut self.crowd.waiting);
        let polls = self.arrivals(self.args.polls, Kind::Waiting);
        let requests = self.arrivals(self.args.requests, Kind::Seated);
        let (gates, address) = (&self.servers.gates.addresses, [address.to_owned()]);
        let (polls, seated) = tokio::try_join!(
            work(gates, waiting, polls, time, Priority::Lowest),
            work(&address, seated, requests, time, Priority::Normal),
        )?;
        self.crowd.waiting = polls.0;
        self.crowd.seated = Round::users(seated.0);
        Ok(seated.1)
    }

    /// Returns request times that are the same for all measurements of a run, so that these can be
    /// compared. Each run has different times.
    fn arrivals(&self, rate: u32, kind: Kind) -> Rate {
        let seed = u64::from(self.number) << 8 | kind as u64;
        Rate::Each(Arrivals { rate, seed })
    }
}

/// Returns a cookie like that of an admitted user, but with an invalid signature.
fn forge(seated: &[User]) -> String {
    let token = seated
        .first()
        .map(|user| user.token.clone())
        .unwrap_or_default();
    // The token ends with its signature.
    let kept = token.len().saturating_sub(4);
    format!("{COOKIE}={}AAAA", &token[..kept])
}

impl Run {
    fn all(&self) -> [(&'static str, &Figures); 6] {
        [
            ("polls", &self.polls),
            ("admitted users, nginx accepts all", &self.empty),
            ("admitted users, nginx asks the gate", &self.gated),
            ("admitted users, gate alone", &self.direct),
            (
                "admitted users, gate alone, under the flood",
                &self.flood.flooded,
            ),
            ("the flood", &self.flood.flood),
        ]
    }
}
