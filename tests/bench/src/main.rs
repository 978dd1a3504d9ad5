//! `preau-bench`: benchmarks of Préau on one machine. They compare it with etcd, with Redis and
//! with the limits of disk and network. They also compare two builds, and measure how Préau scales,
//! how fast it recovers and how it resists an attack.

mod budget;
mod compare;
mod connection;
mod environment;
mod figures;
mod flood;
mod front_ends;
mod gate;
mod grant_latency;
mod interfaces;
mod lessons;
mod load;
mod machine;
mod operator;
mod page;
mod plots;
mod process;
mod recover;
mod report;
mod scale;
mod strangers;
mod targets;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use preau::test_support::{Failure, Signals};

use crate::grant_latency::stand_in;
use crate::strangers::attack;

/// A fast allocator, because the load and the servers share two cores.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Benchmark Préau on this machine, alone and against etcd and Redis.
#[derive(Debug, Parser)]
#[command(
    name = "preau-bench",
    version,
    max_term_width = 100,
    after_help = "\
Everything runs on loopback, with the data on one disk that is really synced. Tables go to stdout.
Figures as JSON and a page with plots go to --out. Run nothing else on the machine meanwhile, because
any other load distorts the figures.

Examples:
  cargo build --profile dist -p preau -p bench --features redis
  target/dist/preau-bench compare-etcd --tls --round-trip-ms 20
  target/dist/preau-bench compare-redis --runs 5 --seconds 10
  target/dist/preau-bench grant-latency --data /var/tmp
  target/dist/preau-bench scale --holders 1000,10000 --runs 1
  target/dist/preau-bench recover restart --entries 100000
  target/dist/preau-bench recover failover --kills 5
  target/dist/preau-bench gate --users 10000
  target/dist/preau-bench gate-speed --runs 5
  target/dist/preau-bench region --seats 55000 --users 100000
  target/dist/preau-bench day --minutes 10 --front-ends 100 --sessions 100000
  target/dist/preau-bench builds --build old=/tmp/old/preau --build new=target/dist/preau
  target/dist/preau-bench strangers --runs 1 --idle 10000"
)]
struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Compare leases of three Préau nodes with those of three etcd members.
    CompareEtcd(compare::EtcdArgs),
    /// Compare leases of three Préau nodes with a semaphore in one Redis server, which syncs always
    /// or every second. Valkey is measured too if `valkey-server` is on the PATH.
    CompareRedis(compare::Args),
    /// Split the latency of a grant into disk, network and Raft.
    GrantLatency(environment::Args),
    /// Measure what one report per second from each holder costs, by number of holders, regions and
    /// pools.
    Scale(scale::Args),
    /// Measure `preau apply` and the opening of 4,096 regions, and the check of many bookings.
    Budget(environment::Args),
    /// Measure imports of timetables, and renewals beside 100,000 lessons.
    Lessons(environment::Args),
    /// Measure how long a cluster takes to recover from a restart and from a crash.
    Recover(recover::Args),
    /// Measure a gate with 100,000 waiting users, behind nginx and under a flood of requests.
    Gate(gate::Args),
    /// Compare a seated user's requests at a gate with the same requests at nginx.
    GateSpeed(environment::Args),
    /// Compare a gate with nginx over HTTPS and HTTP/2: pages of 10,000 users, and new connections.
    GateHttps(environment::Args),
    /// Compare a download and WebSockets through a gate with those through nginx.
    GateStreams(environment::Args),
    /// Compare polls at another gate than their tickets' with those at that gate.
    GatePolls(environment::Args),
    /// Compare the calls of the session API with a proxy's question about a seated user.
    Sessions(environment::Args),
    /// Time each feature through each interface, at a usual size and at ten times that.
    Interfaces(interfaces::Args),
    /// Measure three gates with 550,000 admitted and 1,000,000 waiting users, and kill one.
    Region(gate::region::Args),
    /// Send a school day through nodes and gates, with faults, and plot what they use.
    Day(gate::day::Args),
    /// Compare new leases of two builds of Préau, such as one from before a change and one from after
    /// it.
    Builds(compare::builds::Args),
    /// Measure the renewals of front-ends while strangers attack every node: with idle connections,
    /// half-open TLS handshakes, random bytes and oversized HTTP/2 frames.
    Strangers(strangers::Args),
    /// Measure the leases and renewals of other regions while one region's certificate floods all
    /// nodes with calls and new holders.
    Flood(flood::Args),
    #[command(hide = true)]
    StandIn(stand_in::Args),
    #[command(hide = true)]
    Attack(attack::Args),
}

fn main() -> ExitCode {
    let what = Cli::parse().what;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let ended = match runtime {
        Ok(runtime) => runtime.block_on(run(&what)),
        Err(error) => Err(Failure::operation(format!(
            "can't start the runtime: {error}"
        ))),
    };
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}

/// Runs the benchmark until it's done or a signal arrives. In both cases, the processes that it
/// started end too.
async fn run(what: &What) -> Result<(), Failure> {
    // SIGTERM ends these two at once.
    match what {
        What::StandIn(args) => return stand_in::serve(args).await,
        What::Attack(args) => return attack::run(args).await,
        _ => {}
    }
    let mut signals = Signals::new()?;
    tokio::select! {
        outcome = measure(what) => outcome,
        name = signals.next() => Err(Failure::operation(format!("ended by {name}"))),
    }
}

async fn measure(what: &What) -> Result<(), Failure> {
    match what {
        What::CompareEtcd(args) => compare::etcd(args).await,
        What::CompareRedis(args) => compare::redis(args).await,
        What::GrantLatency(args) => grant_latency::run(args).await,
        What::Scale(args) => scale::run(args).await,
        What::Budget(args) => budget::run(args).await,
        What::Lessons(args) => lessons::run(args).await,
        What::Recover(args) => recover::run(args).await,
        What::Gate(args) => gate::run(args).await,
        What::GateSpeed(args) => gate::speed::run(args).await,
        What::GateHttps(args) => gate::https::run(args).await,
        What::GateStreams(args) => gate::streams::run(args).await,
        What::GatePolls(args) => gate::polls::run(args).await,
        What::Sessions(args) => gate::sessions::run(args).await,
        What::Interfaces(args) => interfaces::run(args).await,
        What::Region(args) => gate::region::run(args).await,
        What::Day(args) => gate::day::run(args).await,
        What::Builds(args) => compare::builds::run(args).await,
        What::Flood(args) => flood::run(args).await,
        What::Strangers(args) => strangers::run(args).await,
        What::StandIn(args) => stand_in::serve(args).await,
        What::Attack(args) => attack::run(args).await,
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn arguments_are_parsed_and_zero_counts_refused() {
        Cli::command().debug_assert();
        let what = |args: &[&str]| {
            let words = [&["preau-bench"], args].concat();
            Cli::try_parse_from(words).map(|cli| cli.what)
        };
        assert!(matches!(
            what(&["grant-latency", "--runs", "1"]),
            Ok(What::GrantLatency(_))
        ));
        assert!(what(&["compare-etcd", "--clients", "1,0"]).is_err());
        assert!(what(&["compare-redis", "--runs", "0"]).is_err());
        assert!(matches!(
            what(&["recover", "failover", "--kills", "1"]),
            Ok(What::Recover(_))
        ));
        assert!(what(&["recover"]).is_err());
        assert!(what(&["gate", "--users", "1"]).is_err());
        assert!(what(&["scale", "--holders", "0"]).is_err());
        assert!(what(&["builds"]).is_err());
        assert!(what(&["builds", "--build", "old=a", "--build", "new=b"]).is_ok());
        assert!(what(&["strangers", "--front-ends", "0"]).is_err());
    }
}
