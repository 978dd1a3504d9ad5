//! Starts and stops a node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use api::connect::Connector;
use api::net::Listener;
use api::tls::{Credentials, ServerName, TlsError};
use futures_util::future::BoxFuture;
use store::Storage;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::calendar::apply_calendars;
use crate::config::{Config, ConfigError};
use crate::connections::{self, Incoming, Places, Recognition};
use crate::forecasts::make_forecasts;
use crate::health::Health;
use crate::history::{self, History};
use crate::leadership::record_leadership;
use crate::metrics::Monitored;
use crate::raft::{
    Applied, Disk, Gossip, Replica, ReplicaError, Role, Stored, refuse_diverged, watch_progress,
};
use crate::server;
use crate::services::Context;

/// How long connections may stay open once no request is in progress.
const CLOSE_WITHIN: Duration = Duration::from_millis(200);

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting has a value that is not allowed.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The certificates can't be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The node can't listen on an address.
    #[error("{field}: can't listen on {address}: {why}; expected a free address of this machine")]
    Listen {
        /// Name of the setting.
        field: &'static str,
        /// The address.
        address: SocketAddr,
        /// The system's error.
        why: std::io::Error,
    },
    /// The data directory can't be used.
    #[error(transparent)]
    Data(#[from] ReplicaError),
}

/// A running node. It may belong to a cluster, or wait to join one.
pub struct Node {
    address: SocketAddr,
    admin: Option<SocketAddr>,
    advertised: String,
    drain: Duration,
    context: Context,
    monitored: Monitored,
    health: Health,
    /// Tasks beside Raft, such as the calendar.
    background: JoinSet<()>,
    /// Answers operators until the node has stopped.
    monitoring: JoinSet<()>,
    server: JoinSet<()>,
    stop_server: watch::Sender<bool>,
}

impl Node {
    /// Opens the data directory, and serves. A node that belongs to no cluster waits until an operator founds one, or
    /// adds the node to one.
    ///
    /// # Errors
    /// If the configuration, a certificate, the address or the data directory can't be used.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        Self::boxed_start(config, None).await
    }

    /// Like [`Node::start`], with the log and the snapshots on a simulated disk. The node's other
    /// files are in its data directory, which must exist.
    ///
    /// # Errors
    /// If the configuration, a certificate or the content of the disk can't be used.
    pub async fn start_on(config: Config, disk: Arc<dyn Storage>) -> Result<Self, StartError> {
        Self::boxed_start(config, Some(disk)).await
    }

    /// Compiles the future in this crate. Unboxed, each caller would compile all of its tasks.
    #[inline(never)]
    fn boxed_start(
        config: Config,
        disk: Option<Disk>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::open(config, disk))
    }

    async fn open(config: Config, disk: Option<Disk>) -> Result<Self, StartError> {
        config.validate()?;
        let admins = config.admins()?;
        let (recognition, tls) = load(&config)?.unzip();
        if let Some(why) = tls.as_ref().and_then(|it| it.credentials().problem()) {
            tracing::warn!(why, "other nodes will refuse this node's calls");
        }
        let (listener, address) = bind("listen", config.listen)?;
        let admin = match config.admin {
            Some(address) => Some(bind("admin", address)?),
            None => None,
        };
        refuse_diverged(&config.data_dir)?;
        let disk = match disk {
            Some(disk) => disk,
            None => Replica::open(&config).await?,
        };
        if let Some(tls) = &tls {
            let revoked = tls.credentials().revoked();
            revoked.keep_in(config.data_dir.join("revoked"))?;
        }
        let connector = Connector {
            tls,
            ..Connector::default()
        };
        let incoming = connections::incoming(listener, admins);
        let mut node = Self::run(config, disk, connector, address, incoming, recognition).await?;
        if let Some((listener, address)) = admin {
            node.admin = Some(address);
            let monitored = node.monitored.clone();
            node.monitoring
                .spawn(monitoring::serve(listener, monitored));
        }
        Ok(node)
    }

    async fn run(
        config: Config,
        disk: Disk,
        connector: Connector,
        address: SocketAddr,
        incoming: Incoming,
        recognition: Option<Recognition>,
    ) -> Result<Self, StartError> {
        let replica = Replica::start(disk, &config, connector.clone()).await?;
        let advertised = config.advertise.clone();
        let advertised = advertised.unwrap_or_else(|| address.to_string());
        let history = Arc::new(History::new(config.data_dir.join("history")));
        let version = config.max_cluster_version;
        let credentials = recognition.as_ref().map(|it| it.credentials.clone());
        let gossip = Gossip::new(
            replica.clone(),
            version,
            advertised.clone(),
            config.data_dir.clone(),
            credentials,
        );
        let context = Context::new(
            replica.clone(),
            gossip.clone(),
            connector,
            &config,
            history.clone(),
        );

        let (mut background, mut server) = (JoinSet::new(), JoinSet::new());
        let stop = replica.stop_reason().clone();
        let places = Places::new(usize::try_from(config.limits.connections).unwrap_or(usize::MAX));
        let monitored = Monitored::new(context.clone(), places.clone(), &config);
        let health = Health::new(monitored.clone()).await;
        let report_health = health.clone().follow(replica.clone());
        background.spawn(stop.vital("the health check", report_health));
        background.spawn(stop.vital("the watchdog", watch_progress(replica.clone())));
        background.spawn(stop.vital("the exchange of news", gossip.run()));
        let calendars = apply_calendars(
            replica.clone(),
            context.calendars.clone(),
            context.lessons.clone(),
        );
        background.spawn(stop.vital("the calendar", calendars));
        background.spawn(stop.vital("the audit of leaders", record_leadership(replica.clone())));
        // Forecasts and history aren't worth a node: the same input would stop the others too.
        background.spawn(make_forecasts(replica.clone(), history.clone()));
        background.spawn(history::copy(replica.clone(), Arc::clone(&history)));
        background.spawn(history::record(
            replica.clone(),
            history,
            Arc::clone(&context.diagnosis),
        ));
        background.spawn(Arc::clone(&context.diagnosis).watch(replica.clone()));
        if let Some(cluster) = config.new_cluster {
            let own = advertised.clone();
            background.spawn(async move { replica.members().form(&cluster, &own).await });
        }
        let stop_server = watch::Sender::new(false);
        let serve = server::serve(
            incoming,
            recognition,
            places,
            context.clone(),
            config.limits.clone(),
            health.clone(),
            stop_server.subscribe(),
        );
        server.spawn(stop.vital("the server", serve));
        Ok(Self {
            address,
            admin: None,
            advertised,
            drain: Duration::from_millis(config.limits.drain_ms),
            context,
            monitored,
            health,
            background,
            monitoring: JoinSet::new(),
            server,
            stop_server,
        })
    }

    /// Returns how far this node has applied the log, and the state that resulted.
    pub fn applied(&self) -> Applied {
        self.context.replica.applied()
    }

    /// Returns what the members have acknowledged as durable, as far as this node knows. A member
    /// may appear twice.
    pub fn stored(&self) -> Vec<Stored> {
        self.context.replica.stored()
    }

    /// Returns whether this node believes that it leads, and its term.
    pub fn leads(&self) -> (bool, u64) {
        let status = self.context.replica.status();
        (status.role == Role::Leader, status.term)
    }

    /// The address that the node listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address for metrics and health checks, if there is one.
    pub fn admin(&self) -> Option<SocketAddr> {
        self.admin
    }

    /// Waits until the node stops by itself. Returns why, and what the operator should do. The process should then end
    /// with that message.
    pub fn stopped(&self) -> impl Future<Output = String> + Send + use<> {
        let mut reason = self.context.replica.watch_stop_reason();
        async move {
            match reason.wait_for(Option::is_some).await {
                Ok(reason) => reason.clone().unwrap_or_default(),
                Err(_) => "the node was dropped; start it again".into(),
            }
        }
    }

    /// Stops the node without failing any request: hands leadership over, reports itself as unhealthy, and finishes the
    /// requests in progress, for at most `drain_ms`.
    pub async fn shutdown(mut self) {
        let (replica, limiter) = (&self.context.replica, &self.context.limiter);
        // Hand leadership over first, so that the cluster has a leader while this node drains.
        replica.members().hand_over_leadership().await;
        limiter.close();
        self.background.shutdown().await;
        self.health.set_serving(false).await;
        if timeout(self.drain, limiter.idle()).await.is_err() {
            let drain = self.drain;
            tracing::warn!(
                ?drain,
                "requests still in progress; their callers will retry"
            );
        }
        self.stop_server.send_replace(true);
        replica.shutdown().await;
        // Streams from other nodes and from health checks would never end by themselves.
        if timeout(CLOSE_WITHIN, self.server.join_next())
            .await
            .is_err()
        {
            self.server.shutdown().await;
        }
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("address", &self.address)
            .field("advertised", &self.advertised)
            .finish_non_exhaustive()
    }
}

fn bind(field: &'static str, address: SocketAddr) -> Result<(Listener, SocketAddr), StartError> {
    Listener::bind(address).map_err(|why| StartError::Listen {
        field,
        address,
        why,
    })
}

/// Checks a node's settings, and loads its certificates as [`Node::start`] does.
///
/// # Errors
/// If a setting or a certificate can't be used.
pub fn check(config: &Config) -> Result<(), StartError> {
    config.validate()?;
    config.admins()?;
    load(config).map(drop)
}

/// Says why other nodes would refuse the calls of a node that passes [`check`]. A single node
/// works all the same.
pub fn warning(config: &Config) -> Option<String> {
    let why = load(config).ok()??.0.credentials.problem()?;
    Some(format!("other nodes will refuse this node's calls: {why}"))
}

/// Loads the certificates, if the node has any: how it recognises its callers, and how it connects to other nodes.
fn load(config: &Config) -> Result<Option<(Recognition, api::tls::Client)>, StartError> {
    let Some(tls) = &config.tls else {
        return Ok(None);
    };
    let files = api::tls::Files {
        ca: tls.ca.clone(),
        cert: tls.cert.clone(),
        key: tls.key.clone(),
        crl: tls.crl.clone(),
    };
    let peer_name = tls.peer_name()?;
    let mut names = vec![peer_name.clone()];
    if let Some(advertise) = &config.advertise {
        let host = advertise.rsplit_once(':').map_or("", |(host, _)| host);
        names.extend(ServerName::try_from(
            host.trim_matches(['[', ']']).to_owned(),
        ));
    }
    // Without `advertise`, callers may well use another name than this.
    let listen = config
        .advertise
        .is_none()
        .then(|| config.listen.ip().into());
    let kept = names.iter().cloned().chain(listen).collect();
    let credentials = Credentials::load_server(files, kept)?;
    credentials.check_server(&names)?;
    let recognition = Recognition {
        credentials: credentials.clone(),
        peer_name: tls.peer_name.as_str().into(),
    };
    Ok(Some((
        recognition,
        api::tls::Client::for_servers_named(credentials, peer_name),
    )))
}
