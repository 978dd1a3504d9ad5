//! `preau gate attach`: finds the gate of this machine's portals, and starts it if none runs.
//!
//! Every library leaves this to the program: who starts the gate, and where its files are.

use std::ffi::{OsStr, OsString};
use std::fs::{DirBuilder, File};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use admin::failure::Failure;
use admin::output::Output;
use aws_lc_rs::digest::{SHA256, digest};
use client::LeaseFile;
use gate::{Config, Gate, Local, NodeTls, Portal, SessionApi};
use rustix::fs::Mode;
use rustix::process::{geteuid, setsid, umask};
use serde::Serialize;
use text_file::{NewFile, Readers};

use super::own_files::OwnFiles;
use super::{failure, read_config, reader, serve_until_signal, start};
use crate::log::{Log, LogFormat};
use crate::server;
use crate::signals::Signals;

/// The gate before may still be returning its lease.
const START_WITHIN: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// The variables that the gate needs beside those of its flags: for a health check over HTTPS.
const TRUST_VARIABLES: [&str; 2] = ["SSL_CERT_FILE", "SSL_CERT_DIR"];
/// Takes the place of the portal's umask. The access log is for the account's group too.
const UMASK: Mode = Mode::RWXO.union(Mode::WGRP);

/// Find the gate of this machine's portals, and start it if none runs.
///
/// The libraries run this command. The gate serves one account, on a Unix socket. It stops a
/// minute after its last portal, or at once if it has no users.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
Example:
  preau gate attach --nodes 127.0.0.1:4501 --pool demo --region normandie")]
pub struct Args {
    /// Nodes of the cluster, as HOST:PORT, comma separated.
    #[arg(long, env = "PREAU_NODES", value_name = "ADDR,…")]
    nodes: Option<String>,
    /// Pool to lease sessions from.
    #[arg(long, env = "PREAU_POOL", value_name = "NAME")]
    pool: Option<String>,
    /// Region to lease sessions for.
    #[arg(long, env = "PREAU_REGION", value_name = "NAME")]
    region: Option<String>,
    /// Name of the gate's lease, if this command starts the gate [default: host name and process id].
    #[arg(long, env = "PREAU_HOLDER", value_name = "NAME")]
    name: Option<String>,
    /// Certificate authority of the nodes (PEM).
    #[arg(long, env = "PREAU_TLS_CA", value_name = "FILE")]
    tls_ca: Option<String>,
    /// The portal's certificate (PEM).
    #[arg(long, env = "PREAU_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<String>,
    /// Its private key (PEM).
    #[arg(long, env = "PREAU_TLS_KEY", value_name = "FILE")]
    tls_key: Option<String>,
    /// The name to use, if the certificate has several.
    #[arg(long, env = "PREAU_TLS_NAME", value_name = "NAME")]
    tls_name: Option<String>,
    /// Name of the cluster. Nodes of another one refuse the gate.
    #[arg(long, env = "PREAU_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,
    /// A gate's configuration file, for the page, the rules or shared keys.
    #[arg(long, env = "PREAU_GATE_CONFIG", value_name = "FILE")]
    config: Option<String>,
    /// Be that gate, with its files in this directory.
    #[arg(long, hide = true)]
    serve: Option<PathBuf>,
    /// Working directory of the process that has started the gate.
    #[arg(long, hide = true)]
    relative_to: Option<PathBuf>,
}

/// The files that a library needs to call the gate.
#[derive(Debug, Serialize)]
struct Found {
    socket: PathBuf,
    secret_file: PathBuf,
    log: PathBuf,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let (config, dir) = args.config()?;
    if args.serve.is_some() {
        return serve(args, config, &dir).await;
    }
    let found = Found::in_dir(&dir);
    let cannot = |error| Failure::operation(format!("can't start a gate in {dir:?}: {error}"));
    // Of many workers that start at once, the first one starts the gate.
    let turn = File::create(dir.join("start.lock")).map_err(cannot)?;
    turn.lock().map_err(cannot)?;
    if !found.secret_file.exists() {
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).map_err(|_| Failure::operation("no random bytes"))?;
        let new = NewFile::write(
            &found.secret_file,
            hex::encode(secret).as_bytes(),
            Readers::Owner,
        );
        new.and_then(NewFile::create).map_err(cannot)?;
    }
    // A worker with a wrong option must fail, also if another one's gate runs.
    let mut checked = config;
    OwnFiles::add_to(&mut checked)?.check(&mut checked)?;
    Gate::check(&checked).map_err(failure)?;
    if UnixStream::connect(&found.socket).is_err() {
        spawn(&dir).map_err(cannot)?;
    }
    output.show(&found, |it| {
        let (socket, log) = (it.socket.display(), it.log.display());
        format!("the gate listens on {socket}\nits log is {log}")
    })
}

/// Starts the gate, and waits until it listens.
///
/// The gate outlives its caller, so it gets only its settings. Under CGI and PHP-FPM, the caller's
/// environment has a user's cookies and password. Its directory may be a release that gets deleted.
fn spawn(dir: &Path) -> std::io::Result<()> {
    let found = Found::in_dir(dir);
    // If that directory is gone, the check has already refused any relative path.
    let base = std::env::current_dir().unwrap_or("/".into());
    let _ = std::fs::rename(&found.log, found.log.with_extension("log.1"));
    // PHP hands its own sockets down, and the gate would keep the portal's port open.
    close_fds::set_fds_cloexec(3, &[]);
    let mut gate = Command::new(std::env::current_exe()?)
        .args(std::env::args_os().skip(1))
        .args([OsStr::new("--serve"), dir.as_os_str()])
        .args([OsStr::new("--relative-to"), base.as_os_str()])
        .env_clear()
        .envs(own_variables())
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(File::create(&found.log)?)
        .spawn()?;
    let began = Instant::now();
    while UnixStream::connect(&found.socket).is_err() {
        if gate.try_wait()?.is_some() || began.elapsed() > START_WITHIN {
            let _ = gate.kill();
            let log = std::fs::read_to_string(&found.log)?;
            let last = log.lines().rfind(|it| it.starts_with("error"));
            return Err(std::io::Error::other(last.unwrap_or("see gate.log there")));
        }
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(())
}

/// Returns the variables of this process that the gate needs.
fn own_variables() -> impl Iterator<Item = (OsString, OsString)> {
    let flags = <Args as clap::Args>::augment_args(clap::Command::new("attach"));
    std::env::vars_os().filter(move |(name, _)| {
        let is_of_flag = flags.get_arguments().any(|it| it.get_env() == Some(name));
        is_of_flag || TRUST_VARIABLES.iter().any(|it| name == it)
    })
}

async fn serve(args: &Args, mut config: Config, dir: &Path) -> Result<(), Failure> {
    // Signals to the portal's process group must not reach the gate.
    let _ = setsid();
    umask(UMASK);
    // This lock also keeps systemd from clearing a temporary directory.
    let lock = File::open(dir).and_then(|it| it.lock().map(|()| it));
    let _lock = lock.map_err(|why| Failure::operation(format!("can't lock {dir:?}: {why}")))?;
    let mut hangups = server::prepare(Log {
        filter: "info".into(),
        format: LogFormat::default(),
    })?;
    let mut signals = Signals::new()?;
    OwnFiles::add_to(&mut config)?.create(&config)?;
    // Any worker may start the next gate, and under another name it couldn't resume the lease.
    let file = config.lease_file.as_deref().map(LeaseFile::open);
    let name = file.and_then(|it| it.ok()?.holder()).or(config.name.take());
    config.name.clone_from(&name);
    tracing::info!(
        pid = std::process::id(),
        "starting for this machine's portals"
    );
    let gate = start(config).await?;
    let args = args.clone();
    let read = reader(None, move || {
        let mut config = Config {
            name: name.clone(),
            ..args.config()?.0
        };
        OwnFiles::add_to(&mut config).map(|_| config)
    });
    serve_until_signal(gate, read, &mut hangups, &mut signals).await
}

impl Found {
    fn in_dir(dir: &Path) -> Self {
        Self {
            socket: dir.join("socket"),
            secret_file: dir.join("secret"),
            log: dir.join("gate.log"),
        }
    }
}

impl Args {
    /// Returns the gate's settings, and its directory, which it creates.
    fn config(&self) -> Result<(Config, PathBuf), Failure> {
        let base = self.relative_to.clone().unwrap_or_default();
        let file = given(&self.config).map(|it| base.join(it).display().to_string());
        let mut config = read_config(file.as_deref())?;
        config.pool = given(&self.pool).unwrap_or(config.pool);
        config.region = given(&self.region).unwrap_or(config.region);
        config.name = given(&self.name).or(config.name);
        config.cluster = given(&self.cluster).or(config.cluster);
        if let Some(nodes) = given(&self.nodes) {
            let nodes = nodes.split(',').map(str::trim).filter(|it| !it.is_empty());
            config.nodes = nodes.map(String::from).collect();
        }
        config.tls = self.tls()?.or(config.tls);
        let lacks = [
            ("nodes", config.nodes.is_empty()),
            ("pool", config.pool.is_empty()),
            ("region", config.region.is_empty()),
        ];
        if let Some((option, _)) = lacks.iter().find(|it| it.1) {
            return Err(missing(option));
        }
        for path in paths(&mut config) {
            *path = base.join(&path);
        }
        let dir = match &self.serve {
            Some(dir) => dir.clone(),
            None => own_dir(&config)?,
        };
        let found = Found::in_dir(&dir);
        config.lease_file.get_or_insert(dir.join("lease"));
        config.session_api = Some(SessionApi {
            portals: vec![Portal {
                name: "local".into(),
                secret: found.secret_file,
                url: None,
            }],
            ..SessionApi::default()
        });
        config.local = Some(Local {
            socket: found.socket,
            is_shared: config.keys.is_some(),
        });
        Ok((config, dir))
    }

    fn tls(&self) -> Result<Option<NodeTls>, Failure> {
        let files = [&self.tls_ca, &self.tls_cert, &self.tls_key].map(given);
        if files.iter().all(Option::is_none) {
            return Ok(None);
        }
        let [ca, cert, key] = files;
        Ok(Some(NodeTls {
            ca: ca.ok_or_else(|| missing("tls_ca"))?.into(),
            cert: cert.ok_or_else(|| missing("tls_cert"))?.into(),
            key: key.ok_or_else(|| missing("tls_key"))?.into(),
            name: given(&self.tls_name),
        }))
    }
}

/// Returns the paths in a gate's settings, except those of the session API.
fn paths(config: &mut Config) -> Vec<&mut PathBuf> {
    let mut optional = vec![
        &mut config.keys,
        &mut config.lease_file,
        &mut config.access_log,
        &mut config.page.texts,
        &mut config.page.logo,
    ];
    if let Some(identity) = &mut config.identity {
        optional.extend([&mut identity.secret, &mut identity.jwks]);
    }
    let mut paths = Vec::from_iter(optional.into_iter().flatten());
    if let Some(tls) = &mut config.tls {
        paths.extend([&mut tls.ca, &mut tls.cert, &mut tls.key]);
    }
    if let Some(https) = &mut config.https {
        paths.extend([&mut https.cert, &mut https.key]);
    }
    paths
}

/// A portal's environment often has variables without a value.
fn given(option: &Option<String>) -> Option<String> {
    Some(option.as_deref()?.trim().to_owned()).filter(|it| !it.is_empty())
}

fn missing(option: &str) -> Failure {
    let variable = option.to_uppercase();
    let option = option.trim_start_matches("tls_");
    Failure::usage(format!(
        "{option}: nothing given; pass it, or set PREAU_{variable}"
    ))
}

/// Returns the private directory of this account's gate for a cluster's pool and region.
fn own_dir(config: &Config) -> Result<PathBuf, Failure> {
    let mut nodes = config.nodes.clone();
    nodes.sort();
    let cluster = config.cluster.clone().unwrap_or_else(|| nodes.join(","));
    let names = format!("{cluster}\n{}\n{}", config.pool, config.region);
    let name = hex::encode(&digest(&SHA256, names.as_bytes()).as_ref()[..4]);
    let account = geteuid().as_raw();
    let private = |parent: PathBuf| {
        // Root must leave nothing in the home of an account whose variables it has kept.
        let nearest = parent.ancestors().find_map(|it| it.metadata().ok())?;
        let dir = parent.join(format!("preau-{account}-{name}"));
        let is_sticky = nearest.mode() & 0o1000 != 0;
        (nearest.uid() == account || is_sticky).then_some(())?;
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&dir)
            .ok()?;
        let own = dir.symlink_metadata().ok()?;
        (own.is_dir() && own.uid() == account && own.mode() & 0o077 == 0).then_some(dir)
    };
    // The accounts of web servers seldom have a home.
    let temporary = std::path::absolute(std::env::temp_dir()).ok();
    let places = [crate::state_dir::find(""), temporary];
    places
        .into_iter()
        .flatten()
        .find_map(private)
        .ok_or_else(|| {
            Failure::usage(
                "XDG_STATE_HOME: nothing usable given, expected a directory of this account's own, \
             for the gate's socket and lease file",
            )
        })
}
