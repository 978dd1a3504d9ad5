//! `preau dev`: a cluster in one process, under the load of a simulated school morning.

mod budget;
mod load;
mod monitor;
mod morning;
mod portal;
mod screen;
mod summary;
mod tables;
mod users;

use std::path::PathBuf;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::{Output, note, print_line};
use client::Options;
use preau_console::{Began, Console};
use quota::Budget;

use crate::local::embedded::Embedded;
use crate::local::{FIRST_PORT, Home, Ports};
use crate::signals::Signals;

use load::{Load, Pages};
use portal::Portal;
use summary::Summary;

/// Default of --scale: 12,000 simulated pupils share 4,000 sessions.
const SCALE: u64 = 1_000;
/// Default of --speed.
const SPEED: u64 = 60;
/// Largest --crowd. Each simulated browser needs a share of the CPU that the cluster runs on.
const MAX_CROWD: u64 = 10_000;
const CONFIGURE_TIMEOUT: Duration = Duration::from_secs(10);

/// Run a demo: a cluster under the load of a school morning.
///
/// This starts three nodes in one process, with a budget for France and a front-end for each region. The 12 million pupils
/// of 6 April 2021 arrive there, 1,000 times fewer and 60 times as fast. The table shows which regions borrow slots, and
/// who has to queue. When pupils arrive and how long they stay are assumptions, which `--output json` lists.
///
/// The first line that it prints is the address of the console: open it in a browser to see the whole country.
///
/// It also starts a small demo portal with a waiting room, in real time. Open its address in a browser; with --crowd,
/// simulated users queue in front of you.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau dev
  preau dev --crowd 300
  preau dev --port 5501 --console-port 5500 --gate-port 9080 --api-port 9090
  preau dev --seconds 10 --output json
  preau dev --no-load --data ./cluster     # then, in another shell: preau status")]
pub struct Args {
    /// Stop after this many seconds [default: run until Ctrl-C].
    #[arg(long, value_name = "S", value_parser = whole::<u32>(1..=86_400))]
    seconds: Option<u32>,
    /// Start only the cluster, for commands from other shells.
    #[arg(long)]
    no_load: bool,
    /// Simulated users who queue at the demo portal before you, up to 10,000.
    #[arg(
        long,
        value_name = "N",
        default_value_t = 0,
        conflicts_with = "no_load"
    )]
    #[arg(value_parser = whole::<usize>(0..=MAX_CROWD))]
    crowd: usize,
    /// Budget file to load [default: a budget for France].
    #[arg(long, value_name = "FILE")]
    file: Option<String>,
    /// Divide the budget and the number of pupils by this [default: 1000, or 1 with --no-load].
    #[arg(long, value_name = "N", value_parser = whole::<u64>(1..=100_000))]
    scale: Option<u64>,
    /// Simulated seconds that pass in one second.
    #[arg(long, value_name = "N", default_value_t = SPEED, value_parser = whole::<u64>(1..=600))]
    speed: u64,
    /// Seed for random choices. The same seed makes the same pupils arrive at the same times.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Keep the nodes' data in this directory, and resume the cluster that is there.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Port of the first node; the others use the next two. 0 takes any free ports [default: 4501, or any free ports if it is
    /// taken].
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Port of the console. 0 takes any free port [default: 4500, or any free port if it is taken].
    #[arg(long, value_name = "PORT", value_parser = whole::<u16>(0..=65_535))]
    console_port: Option<u16>,
    /// Port of the demo portal's first gate; the others use the next two. 0 takes any free ports
    /// [default: 8080, or any free ports if they are taken].
    #[arg(long, value_name = "PORT", value_parser = whole::<u16>(0..=65_533), conflicts_with = "no_load")]
    gate_port: Option<u16>,
    /// The same for the gates' session API [default: 8090, or any free ports if they are taken].
    #[arg(long, value_name = "PORT", value_parser = whole::<u16>(0..=65_533), conflicts_with = "no_load")]
    api_port: Option<u16>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let scale = args.scale.unwrap_or(if args.no_load { 1 } else { SCALE });
    let mut budget = budget::read(args.file.as_deref())?;
    budget::scale_down(&mut budget, scale);
    let left_out = budget::left_out(&budget).filter(|_| !args.no_load);
    let load = if args.no_load {
        None
    } else {
        budget::speed_up(&mut budget, args.speed);
        Some(Load::new(&budget, scale, args.speed, args.seed)?)
    };
    let ports = match args.port {
        None => Ports::RatherFrom(FIRST_PORT),
        Some(0) => Ports::Free,
        Some(port) => Ports::From(port),
    };
    let mut signals = Signals::new()?;
    let home = Home::new(args.data.as_deref(), ports)?;
    let nodes = tokio::select! {
        nodes = Embedded::start(home) => nodes?,
        signal = signals.next() => {
            return Err(Failure::operation(format!("stopped by {signal} before the cluster was ready")));
        }
    };
    let (end, budget) = (end(args.seconds, &mut signals), (&budget, left_out));
    let outcome = tokio::select! {
        outcome = play(nodes.addresses(), budget, load, args, output, end) => outcome,
        stopped = nodes.stopped() => Err(stopped),
    };
    nodes.shutdown().await;
    outcome
}

/// Loads the budget, then runs the load, if any, until `end`.
async fn play(
    addresses: Vec<String>,
    (budget, left_out): (&Budget, Option<&str>),
    load: Option<Load>,
    args: &Args,
    output: Output,
    end: impl Future<Output = ()>,
) -> Result<(), Failure> {
    let cluster = Cluster::new(&addresses, Options::default(), CONFIGURE_TIMEOUT)
        .map_err(|e| Failure::operation(e.to_string()))?;
    cluster.send(budget::edits(budget), 0).await?;
    let began = Began::default();
    let demo = load.as_ref().map(|load| load.demo(began.clone()));
    let settings = preau_console::Settings {
        demo,
        port: args.console_port.map(|it| ("--console-port", it)),
        admins: crate::local::console_admins(None)?,
        ..Default::default()
    };
    let console = Console::start(cluster.clone(), settings).await?;
    let open = format!("The console: {}", console.address());
    let Some(load) = load else {
        eprintln!("{open}");
        print_line(&format!("export PREAU_NODES={}", addresses.join(",")))?;
        eprintln!("The cluster is ready. Run the line above in another shell, then: preau status");
        eprintln!("Ctrl-C stops it.");
        end.await;
        return Ok(());
    };
    let portal = Portal::start(&cluster, args.crowd, args.gate_port, args.api_port).await?;
    eprintln!("{open}");
    let mut gates = portal.addresses();
    let first_gate = gates.remove(0);
    eprintln!("Demo portal with a waiting room: {first_gate}");
    eprintln!("The same through its other gates: {}", gates.join(" "));
    let (api, secret) = (portal.api_addresses().join(" "), portal::API_SECRET);
    eprintln!("Their session API, with the secret {secret}:\n  {api}");
    left_out.into_iter().for_each(note);
    let pages = Pages {
        console: console.address().to_owned(),
        portal: first_gate,
        began,
    };
    let outcome = load.run(addresses, pages, output, end).await;
    portal.shutdown().await;
    output.show(&outcome?, Summary::table)
}

/// Simulates the morning of `preau dev` at a cluster that runs already, until `end`. Returns the same figures as
/// `--output json`.
pub async fn simulate(
    addresses: Vec<String>,
    end: impl Future<Output = ()>,
) -> Result<serde_json::Value, Failure> {
    let mut budget = budget::read(None)?;
    budget::scale_down(&mut budget, SCALE);
    budget::speed_up(&mut budget, SPEED);
    let load = Load::new(&budget, SCALE, SPEED, 1)?;
    let cluster = Cluster::new(&addresses, Options::default(), CONFIGURE_TIMEOUT)
        .map_err(|e| Failure::operation(e.to_string()))?;
    cluster.send(budget::edits(&budget), 0).await?;
    let figures = load
        .run(addresses, Pages::default(), Output::Json, end)
        .await?;
    serde_json::to_value(figures).map_err(|e| Failure::operation(e.to_string()))
}

/// Waits until the time is up or a signal arrives.
async fn end(seconds: Option<u32>, signals: &mut Signals) {
    let time_is_up = async {
        match seconds {
            Some(seconds) => tokio::time::sleep(Duration::from_secs(seconds.into())).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        () = time_is_up => {}
        _ = signals.next() => {}
    }
}
