//! `preau gate`: a waiting room in front of a portal.

mod hints;
mod local;
mod names;
mod own_files;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use admin::failure::Failure;
use admin::output::{Output, print_line, warn};
use admin::toml_file;
use gate::{Config, Gate, Limits};

use crate::log::{Log, LogFormat, parse_filter};
use crate::open_files;
use crate::server::{self, Hangups};
use crate::service;
use crate::signals::{Signals, notify_ready};
use own_files::OwnFiles;

/// Run a waiting room in front of a portal.
///
/// The gate leases sessions for a region and admits as many users. It shows everyone else their place in the queue. Your
/// proxy (nginx, Traefik, Caddy, HAProxy or Envoy) asks it which requests to let through. With
/// --upstream, the gate is the proxy itself.
///
/// Users keep their sessions and places over a restart or a crash. The gates of a region need the
/// same --keys. They serve each other's users, and one that stops hands its users over.
/// SIGTERM or Ctrl-C stops it, and SIGHUP reloads its settings and files. The log goes to stderr.
#[derive(Debug, Clone, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Configuration file (pool, region and nodes are required):
  pool = \"ent\"
  region = \"normandie\"
  nodes = [\"node-1.example:4501\", \"node-2.example:4501\", \"node-3.example:4501\"]
  name = \"gate-1\"
  keys = \"/etc/preau/keys\"                 # made by: preau key new
  lease_file = \"/var/lib/preau-gate/lease\"
  upstream = \"http://127.0.0.1:8000\"
  [page]
  service = \"Mon ENT\"
  links = [{ text = \"Radio scolaire\", url = \"https://radio.example/\" }]

Examples:
  preau gate --config /etc/preau/gate.toml
  preau gate --config gate.toml --check
  preau gate --pool ent --region normandie --upstream http://127.0.0.1:8000
  preau gate --openapi"
)]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// Configuration file (TOML); - reads stdin. Flags take precedence.
    #[arg(short, long, env = "PREAU_GATE_CONFIG", value_name = "FILE")]
    config: Option<String>,
    /// Pool to lease sessions from.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// Region to lease sessions for.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Name of this gate [default: the one in its lease file; at first, host name and process id].
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Server room or zone of this gate. An empty name counts as none.
    #[arg(long, value_name = "NAME")]
    site: Option<String>,
    /// Nodes of the cluster, as HOST:PORT, comma separated.
    #[arg(
        long,
        env = "PREAU_NODES",
        value_name = "ADDR,…",
        value_delimiter = ','
    )]
    nodes: Vec<String>,
    /// Key file for signing tickets and seats; `preau key new` makes one [default: the file
    /// `keys` beside the lease file, which the gate creates].
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// Lease file; lets a restarted gate resume its lease [default: in systemd's StateDirectory,
    /// else in ~/.local/state/preau-gate].
    #[arg(long, value_name = "FILE")]
    lease_file: Option<PathBuf>,
    /// Address for users, or for the proxy in front of the gate [default: 0.0.0.0:8080].
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<SocketAddr>,
    /// Address at which other gates reach this one. An IP address alone gets the port of --listen.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<String>,
    /// Address for metrics and health checks [default: 127.0.0.1:9180].
    #[arg(long, value_name = "IP:PORT")]
    admin: Option<SocketAddr>,
    /// Address for Envoy's external authorization (gRPC).
    #[arg(long, value_name = "IP:PORT")]
    ext_authz: Option<SocketAddr>,
    /// URL of the portal; makes the gate its proxy.
    #[arg(long, value_name = "URL")]
    upstream: Option<String>,
    /// Check the configuration and the files that it names, then exit.
    #[arg(long)]
    check: bool,
    /// Print the OpenAPI description of the API for apps, then exit.
    #[arg(long)]
    openapi: bool,
    /// Log filter, such as warn or info,gate=debug.
    #[arg(long, env = "PREAU_LOG_FILTER", value_name = "FILTER", default_value = "info", value_parser = parse_filter)]
    log_filter: String,
    /// Log format.
    #[arg(
        long,
        env = "PREAU_LOG_FORMAT",
        value_name = "FORMAT",
        value_enum,
        default_value_t
    )]
    log_format: LogFormat,
}

#[derive(Debug, Clone, clap::Subcommand)]
enum Command {
    Attach(local::Args),
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    if let Some(Command::Attach(args)) = &args.command {
        return local::run(args, output).await;
    }
    if args.openapi {
        return print_line(&gate::document());
    }
    let mut config = args.config()?;
    let own_files = OwnFiles::add_to(&mut config)?;
    if args.check {
        own_files.check(&mut config)?;
        Gate::check(&config).map_err(failure)?;
        service::GATE.check(args.config.as_deref())?;
        return confirm(&config);
    }
    config
        .validate()
        .map_err(|why| Failure::usage(why.to_string()))?;
    own_files.create(&config)?;
    let log = Log {
        filter: args.log_filter.clone(),
        format: args.log_format,
    };
    let mut hangups = server::prepare(log)?;
    let mut signals = Signals::new()?;
    let gate = start(config.clone()).await?;
    tokio::spawn(names::check(config));
    notify_ready();
    let (file, args) = (args.config.as_deref(), args.clone());
    let read = reader(file, move || {
        let mut config = args.config()?;
        OwnFiles::add_to(&mut config).map(|_| config)
    });
    serve_until_signal(gate, read, &mut hangups, &mut signals).await
}

/// Checks the dates of the certificates too, and says that the settings have passed.
pub fn confirm(config: &Config) -> Result<(), Failure> {
    Gate::check_with_dates(config).map_err(failure)?;
    let warnings = Gate::unusable_keys(config);
    warnings.iter().for_each(|it| warn(it));
    print_line(match warnings.is_empty() {
        true => "the configuration is valid",
        false => "the configuration is valid, but has warnings",
    })
}

/// Reads a gate's file. Without a path, returns the defaults.
pub fn read_config(path: Option<&str>) -> Result<Config, Failure> {
    toml_file::load(path, hints::parse)
}

impl Args {
    /// Reads the file, and applies the flags.
    fn config(&self) -> Result<Config, Failure> {
        let mut config = read_config(self.config.as_deref())?;
        if let Some(pool) = &self.pool {
            config.pool.clone_from(pool);
        }
        if let Some(region) = &self.region {
            config.region.clone_from(region);
        }
        // Operators have PREAU_NODES in their profile, and an observer without a pool needs none.
        let is_alone = config.observe && config.pool.is_empty();
        if !self.nodes.is_empty() && !is_alone {
            config.nodes.clone_from(&self.nodes);
        }
        config.name = self.name.clone().or(config.name);
        config.site = self
            .site
            .clone()
            .filter(|it| !it.is_empty())
            .or(config.site);
        config.keys = self.keys.clone().or(config.keys);
        config.lease_file = self.lease_file.clone().or(config.lease_file);
        config.listen = self.listen.unwrap_or(config.listen);
        if let Some(address) = &self.advertise {
            let with_port = |ip| SocketAddr::new(ip, config.listen.port()).to_string();
            config.advertise = Some(address.parse().map_or(address.clone(), with_port));
        }
        config.admin = self.admin.unwrap_or(config.admin);
        config.ext_authz = self.ext_authz.or(config.ext_authz);
        config.upstream = self.upstream.clone().or(config.upstream);
        Ok(config)
    }
}

/// Starts a gate, with as many open files as its connections need.
pub async fn start(mut config: Config) -> Result<Gate, Failure> {
    if config.is_private() {
        return Gate::start(config).await.map_err(failure);
    }
    fit_open_files(&mut config);
    let gate = Gate::start(config).await.map_err(failure)?;
    let (listen, admin) = (gate.listen(), gate.admin());
    tracing::info!(%listen, %admin, ext_authz = ?gate.ext_authz(), "gate is serving");
    Ok(gate)
}

fn fit_open_files(config: &mut Config) {
    // In eighths. While idle connections close, an eighth more are open. A proxy has as many
    // connections to the portal, and the session API has the same limit.
    let per_connection =
        9 + 8 * u64::from(config.upstream.is_some()) + 9 * u64::from(config.session_api.is_some());
    let wanted = (config.limits.connections as u64).saturating_mul(per_connection);
    let room = open_files::make_room(wanted.div_ceil(8)).saturating_mul(8) / per_connection;
    if let Ok(connections @ 1..) = usize::try_from(room)
        && connections < config.limits.connections
    {
        tracing::warn!(
            connections,
            "lowered limits.connections to fit the open files"
        );
        config.limits.connections = connections.max(Limits::MIN_CONNECTIONS);
    }
}

/// Reads a gate's settings again.
pub type Reader = Arc<dyn Fn() -> Result<Config, Failure> + Send + Sync>;

/// Returns the way to read the settings again; `None` if they came from stdin.
pub fn reader(
    file: Option<&str>,
    read: impl Fn() -> Result<Config, Failure> + Send + Sync + 'static,
) -> Option<Reader> {
    (file != Some("-")).then(|| Arc::new(read) as Reader)
}

/// Does what SIGHUP asks of a gate, and logs the result.
pub async fn reload(gate: &Gate, read: Option<Reader>) {
    gate.reload();
    let Some(read) = read else {
        return tracing::warn!("settings from stdin need a restart");
    };
    let reloaded = gate.reconfigure(move || {
        let mut config = read().map_err(|why| why.to_string())?;
        config.validate().map_err(|why| why.to_string())?;
        fit_open_files(&mut config);
        Ok(config)
    });
    match reloaded.await.map(|keys| keys.join(", ")) {
        Ok(keys) if keys.is_empty() => tracing::info!("the new settings apply"),
        Ok(keys) => tracing::warn!(keys, "the new settings apply, but these need a restart"),
        Err(why) => tracing::error!(why, "the settings are unusable, and the old ones stay"),
    }
}

/// Waits for a signal, then stops the gate.
pub async fn serve_until_signal(
    gate: Gate,
    read: Option<Reader>,
    hangups: &mut Hangups,
    signals: &mut Signals,
) -> Result<(), Failure> {
    let signal = tokio::select! {
           why = gate.stopped() => {
               return Err(Failure::operation(format!("the gate has stopped: {why}")));
           }
           never = hangups.reload(async || reload(&gate, read.clone()).await) => never,
           signal = signals.next() => signal,
    () = gate.deserted() => "none, but its portals have ended",
    };
    tracing::info!(signal, "gate is stopping");
    tokio::select! {
        () = gate.shutdown() => {
            tracing::info!("gate has stopped");
            Ok(())
        }
        signal = signals.next() => Err(Failure::operation(format!(
            "the gate stopped before it had finished, because of a second {signal}"
        ))),
    }
}

/// Converts the error of a gate that can't start. Unless it can't listen, a setting is wrong.
pub fn failure(error: gate::StartError) -> Failure {
    match error {
        gate::StartError::Listen { .. } => Failure::operation(error.to_string()),
        error => Failure::usage(error.to_string()),
    }
}
