//! `preau run`: a node, a gate and the console in one process, for one portal.
//!
//! `data.rs` keeps the directory, and `budget.rs` creates the cluster and its pool, and
//! follows `--capacity`.

mod banner;
mod budget;
mod data;
mod file;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use admin::cluster::Cluster;

use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::pools::Pools;
use admin::output::{Output, private, warn};
use api::accounts::Admins;
use client::Options;
use gate::Gate;
use preau_console::Console;
use quota::limits::{MAX_SLOTS, NEW_USERS_PER_MINUTE};

use crate::local::{FIRST_PORT, admins};
use crate::log::{Log, LogFormat, parse_filter};
use crate::serve::start_node;
use crate::signals::{Signals, notify_ready};
use crate::{gate as gate_command, server};
use banner::Banner;
use data::{Data, LastStart};

/// Names of the pool, the region and the gate, unless the configuration has others.
const POOL: &str = "ent";
const REGION: &str = "ecole";
const GATE: &str = "gate-1";
/// How long a call waits for the node, which first has to elect itself.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Protect one portal with one command: a node, a gate and the console in one process.
///
/// The gate admits up to --capacity users to the portal, and shows the others their place in the
/// queue. Users keep their sessions and places over a restart or a crash. SIGHUP reloads --config.
///
/// The first start creates the pool `ent` with the region `ecole`. A session there ends after 20
/// idle minutes, after 40 minutes while others wait, and after 2 hours. Change that with any
/// operator's command, such as `preau pool set`. Only you and root can do so. Other accounts can
/// look, and the audit trail names who acted. Needs Linux.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
Examples:
  preau run --upstream http://127.0.0.1:8000 --capacity 500
  preau run --upstream http://127.0.0.1:8000 --capacity 500 --listen 0.0.0.0:80 --data /srv/preau
  preau run --config gate.toml --capacity 500 --restrict staff --output json
  preau run --config gate.toml --capacity 500 --check")]
pub struct Args {
    /// URL of the portal; makes the gate its proxy.
    #[arg(long, value_name = "URL", required_unless_present = "config")]
    upstream: Option<String>,
    /// Sessions that the portal can carry. A later start applies it only if it differs from the
    /// start before, so that a restart never undoes `preau pool capacity`.
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(1..=MAX_SLOTS))]
    capacity: u64,
    /// Most users who enter in a minute, so that an opening doesn't overload the login. Like
    /// --capacity, a later start applies it only if it differs from the start before. Leave it
    /// out for no limit.
    #[arg(long, value_name = "N", value_parser = whole::<u64>(NEW_USERS_PER_MINUTE))]
    new_users_per_minute: Option<u64>,
    /// Apply this budget file before the gate starts. Its capacity then
    /// counts, and its rate unless a flag gives one. Unlike `preau apply`, this can rename and
    /// remove classes, which ends the open sessions.
    #[arg(long, value_name = "FILE")]
    budget: Option<String>,
    /// Let the members of GROUP make changes too, beside you and root.
    #[arg(long, env = "PREAU_RESTRICT", value_name = "GROUP")]
    #[arg(num_args = 0..=1, default_missing_value = "")]
    restrict: Option<String>,
    /// Port of the console on 127.0.0.1 [default: that of the last start, at first 4500; any other
    /// if it is taken].
    #[arg(long, value_name = "PORT", value_parser = whole::<u16>(1..=65_535))]
    console_port: Option<u16>,
    /// Address for users [default: 0.0.0.0:8080].
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<SocketAddr>,
    /// Address for the gate's metrics and health checks [default: 127.0.0.1:9180].
    #[arg(long, value_name = "IP:PORT")]
    admin: Option<SocketAddr>,
    /// Directory for the budget, the keys and the lease [default: systemd's StateDirectory, else
    /// ~/.local/state/preau].
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Further settings of the gate (TOML), such as `rules`, `page` and `https`.
    #[arg(short, long, value_name = "FILE")]
    config: Option<String>,
    /// Port of the node on 127.0.0.1, for the first start [default: 4501, where commands look].
    #[arg(long, value_name = "PORT", value_parser = whole::<u16>(1..=65_535))]
    port: Option<u16>,
    /// Check the flags, the configuration and the files that it names, then exit.
    #[arg(long)]
    check: bool,
    /// Log filter, such as warn or info,gate=debug.
    #[arg(
        long,
        env = "PREAU_LOG_FILTER",
        value_name = "FILTER",
        default_value = "warn"
    )]
    #[arg(value_parser = parse_filter)]
    log_filter: String,
    /// Log format.
    #[arg(long, env = "PREAU_LOG_FORMAT", value_name = "FORMAT")]
    #[arg(value_enum, default_value_t)]
    log_format: LogFormat,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let mut config = args.gate_config()?;
    let admins = admins(args.restrict.as_deref())?;
    let file = args
        .budget
        .as_ref()
        .map(|it| file::read(it, &config))
        .transpose()?;
    if args.check {
        // The directory may be another account's, or in use.
        if let Some(file) = args.data.as_ref().filter(|it| it.is_file()) {
            let why = format!("--data: the file {file:?} given, expected a directory");
            return Err(Failure::usage(why));
        }
        let port = args.port.unwrap_or(FIRST_PORT);
        config.nodes = vec![SocketAddr::from((Ipv4Addr::LOCALHOST, port)).to_string()];
        Gate::check(&config).map_err(gate_command::failure)?;
        return gate_command::confirm(&config);
    }
    if output == Output::Json {
        private::stdout()?;
    }
    let data = Data::open(args.data.as_deref())?;
    let last = data.last_start()?;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, args.node_port(last.as_ref())?));
    config.nodes = vec![address.to_string()];
    config.lease_file.get_or_insert_with(|| data.lease_file());
    if config.keys.is_none() {
        config.keys = Some(data.keys()?);
    }
    Gate::check(&config).map_err(gate_command::failure)?;
    let (own, files) = (args.clone(), (data.lease_file(), config.keys.clone()));
    let read = gate_command::reader(args.config.as_deref(), move || {
        let mut config = own.gate_config()?;
        config.nodes = vec![address.to_string()];
        config.lease_file.get_or_insert(files.0.clone());
        config.keys = config.keys.or(files.1.clone());
        Ok(config)
    });
    let mut hangups = server::prepare(Log {
        filter: args.log_filter.clone(),
        format: args.log_format,
    })?;
    let mut signals = Signals::new()?;
    let mut node = node::Config::new(1, data.node_dir(), address);
    // The gate needs the open files, and the node has few callers.
    node.limits.connections = 256;
    node.restrict.clone_from(&args.restrict);
    let node = start_node(node).await.map_err(|failure| {
        failure.hint("Stop the other `preau run`, or give this one its own --data and --port.")
    })?;
    let serve = async {
        let started = start(args, config, (&data, last, file), (address, admins), output);
        let (gate, _console) = tokio::select! {
            parts = started => parts?,
            _ = signals.next() => return Ok(()),
        };
        notify_ready();
        gate_command::serve_until_signal(gate, read, &mut hangups, &mut signals).await
    };
    let outcome = tokio::select! {
        outcome = serve => outcome,
        why = node.stopped() => Err(Failure::operation(format!("the node has stopped: {why}"))),
    };
    crate::log::expect_stop();
    node.shutdown().await;
    outcome
}

/// Loads the budget into the running node, starts the gate and the console, and says so.
async fn start(
    args: &Args,
    config: gate::Config,
    (data, last, file): (&Data, Option<LastStart>, Option<quota::Budget>),
    (node, admins): (SocketAddr, Admins),
    output: Output,
) -> Result<(Gate, Console), Failure> {
    let cluster = Cluster::new(&config.nodes, Options::default(), TIMEOUT)
        .map_err(|error| Failure::operation(error.to_string()))?;
    budget::form(&cluster, node, last.is_some()).await?;
    let (pool, region) = (config.pool.clone(), config.region.clone());
    let is_new = last
        .as_ref()
        .is_none_or(|last| last.capacity != args.capacity);
    let mut capacity = budget::load(&cluster, (&pool, &region), args.capacity, is_new).await?;
    if let Some(mut file) = file {
        let pools = file.pools.iter_mut().filter(|it| it.name == pool);
        for own in pools
            .flat_map(|it| &mut it.regions)
            .filter(|it| it.name == region)
        {
            let rate = &mut own.settings.new_users_per_minute;
            *rate = args.new_users_per_minute.or(*rate);
        }
        file::apply(&cluster, file, &config).await?;
        capacity = cluster.live(&pool).await?.pool(&pool)?.usual_capacity();
    } else {
        budget::note_changed_capacity(&pool, args.capacity, capacity);
        if last.and_then(|it| it.new_users_per_minute) != args.new_users_per_minute {
            budget::set_rate(&cluster, (&pool, &region), args.new_users_per_minute).await?;
        }
    }
    data.save(&LastStart {
        new_users_per_minute: args.new_users_per_minute,
        port: node.port(),
        capacity: args.capacity,
    })?;
    let observe = config.observe;
    let mut gate = gate_command::start(config).await?;
    let warnings = gate.check_up().await;
    budget::wait_for_gate(&cluster, &pool, observe).await?;
    let read = cluster.pools(&pool, false).await?;
    let is_regional = read
        .live()
        .iter()
        .any(|it| it.of_regions().next().is_some());
    let live = Pools::from(read).pools.pop();
    let live = live.ok_or_else(|| Failure::operation(format!("pool {pool:?} is gone")))?;
    let console = start_console(cluster, args.console_port, admins.clone(), data).await?;
    let banner = Banner {
        listen: gate.listen(),
        admin: gate.admin(),
        console: console.address().to_owned(),
        data: data.dir().to_owned(),
        node,
        pool,
        region,
        capacity,
        observe,
        admins: admins.to_string(),
        warnings,
    };
    output.show(&banner, |it| it.text(&live, is_regional))?;
    banner.warnings.iter().for_each(|it| warn(it));
    Ok((gate, console))
}

/// Starts the console at the address that it had before.
async fn start_console(
    cluster: Cluster,
    port: Option<u16>,
    admins: Admins,
    data: &Data,
) -> Result<Console, Failure> {
    let settings = preau_console::Settings {
        port: port.map(|it| ("--console-port", it)),
        admins: Some(admins),
        last_address: data.console(),
        demo: None,
    };
    let console = Console::start(cluster.with_timeout(Duration::from_secs(5)), settings).await?;
    data.save_console(console.address())?;
    Ok(console)
}

impl Args {
    /// Reads the gate's file, if there is one, and applies the flags and the default names.
    fn gate_config(&self) -> Result<gate::Config, Failure> {
        let mut config = gate_command::read_config(self.config.as_deref())?;
        if !config.nodes.is_empty() || config.tls.is_some() || config.cluster.is_some() {
            let why = "--config: a file with nodes, cluster or tls given, expected none of them";
            return Err(Failure::usage(why).hint("For a gate of a cluster, use `preau gate`."));
        }
        for (name, default) in [(&mut config.pool, POOL), (&mut config.region, REGION)] {
            if name.is_empty() {
                default.clone_into(name);
            }
        }
        config.name.get_or_insert_with(|| GATE.into());
        config.upstream = self.upstream.clone().or(config.upstream);
        config.listen = self.listen.unwrap_or(config.listen);
        config.admin = self.admin.unwrap_or(config.admin);
        Ok(config)
    }

    /// The cluster knows its only node by its address, so the port stays that of the first start.
    fn node_port(&self, last: Option<&LastStart>) -> Result<u16, Failure> {
        match (self.port, last.map(|last| last.port)) {
            (Some(given), Some(first)) if given != first => Err(Failure::usage(format!(
                "--port: {given} given, expected {first}, as at the first start with this --data"
            ))),
            (given, first) => Ok(given.or(first).unwrap_or(FIRST_PORT)),
        }
    }
}
