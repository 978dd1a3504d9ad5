//! Starts and stops a gate.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use api::net::Listener;
use api::tls::{EXPIRED, NOT_VALID_YET};
use api::{listen, resolve};
use client::keys::{KeyFile, KeysError};
use client::{LeaseFile, LeaseFileError, Nodes};
use futures_util::future::BoxFuture;
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use crate::config::{Config, ConfigError, Local, SessionApi};
use crate::endpoints::Endpoints;
use crate::health::Health;
use crate::lease::{self, NodesError};
use crate::page::{Page, PageError};
use crate::proxy::{HealthAddress, Probe, Proxy, Upstream};
use crate::region::{Carrier, Http};
use crate::request::RequestReader;
use crate::request::identity::Identity;
use crate::request::identity::IdentityError;
use crate::routes::{admin, ext_authz};
use crate::secrets::Secrets;
use crate::server::{self, Certificate, SHUTDOWN_TIMEOUT, TlsError, Workers};
use crate::service::Service;
use crate::session_api::{self, LocalPortals, Portals};
use crate::settings::Settings;
use crate::tasks::Tasks;
use crate::waiting_room::WaitingRoom;

/// Longest time for which a reload waits for the disk.
const RELOAD_WITHIN: Duration = Duration::from_millis(250);

/// Reason why a gate can't start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is unusable.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The settings for connections to nodes are unusable.
    #[error(transparent)]
    Nodes(#[from] NodesError),
    /// The keys that sign tokens are unusable.
    #[error(transparent)]
    Keys(#[from] KeysError),
    /// The settings of the waiting page are unusable.
    #[error(transparent)]
    Page(#[from] PageError),
    /// The keys that verify identities are unusable.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The lease file is unusable.
    #[error(transparent)]
    LeaseFile(#[from] LeaseFileError),
    /// The certificate for users is unusable.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// No peer would accept one of the gate's certificates.
    #[error("{0}; replace the files")]
    UnfitCertificate(String),
    /// The gate can't listen on an address.
    #[error("{field}: can't listen on {address}: {why}")]
    Listen {
        /// Key of the setting.
        field: &'static str,
        /// The address.
        address: SocketAddr,
        /// Reason.
        why: std::io::Error,
    },
}

/// A running gate. If it is dropped, it stops at once. Its users keep their tokens, by which the gate that starts next
/// under the same name recognizes them.
#[derive(Debug)]
pub struct Gate {
    listen: SocketAddr,
    admin: SocketAddr,
    ext_authz: Option<SocketAddr>,
    session_api: Option<SocketAddr>,
    secrets: Arc<Secrets>,
    settings: Arc<Settings>,
    service: Service,
    /// Answers operators, and watches the portal, until the gate has stopped.
    monitoring: JoinSet<()>,
    probe: Option<(Probe, AbortHandle)>,
    /// A certificate that had expired at the start, or nearly.
    expiry: Option<String>,
    local: Option<Arc<LocalPortals>>,
}

impl Gate {
    /// Starts a gate. It serves at once. Until it has a lease, it tells users that it can't reach the coordinator.
    ///
    /// # Errors
    /// If a setting, a file or an address is unusable.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        Self::boxed_start(config).await
    }

    /// Compiles the future in this crate. Unboxed, each caller would compile all of its tasks.
    #[inline(never)]
    fn boxed_start(config: Config) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::open(config))
    }

    async fn open(mut config: Config) -> Result<Self, StartError> {
        let drain = Duration::from_secs(config.drain_s.into());
        let Parts {
            node_tls,
            nodes,
            https,
            room,
            upstream,
            health_address,
            api,
        } = Parts::new(&config)?;
        let lease_file = config
            .lease_file
            .as_deref()
            .map(LeaseFile::open)
            .transpose()?;
        if let (Some(tls), Some(lease_file)) = (&node_tls, &config.lease_file) {
            let revoked = tls.credentials().revoked();
            let kept = revoked.keep_in(lease_file.with_added_extension("revoked"));
            kept.map_err(NodesError::Tls)?;
        }
        let settings_given = config.clone();
        let last_name = || lease_file.as_ref()?.holder();
        config.name = config.name.or_else(last_name);
        let bind_unless_private = |field, address| match config.is_private() {
            true => Ok((None, address)),
            false => bind(field, address).map(|it| (Some(it.0), it.1)),
        };
        let (public, listen) = bind_unless_private("listen", config.listen)?;
        let (private, admin) = bind_unless_private("admin", config.admin)?;
        let envoy = match config.ext_authz {
            Some(address) => {
                Some(listen::bind(address).map_err(cannot_listen("ext_authz", address))?)
            }
            None => None,
        };
        let for_portals = match &config.session_api {
            Some(api) if config.local.is_none() => Some(bind("session_api.listen", api.listen)?),
            _ => None,
        };
        if let Some(url) = &config.upstream {
            // The first user needn't wait for a slow look-up then.
            let _ = resolve::known(resolve::host(url));
        }
        let stop = CancellationToken::new();
        let mut tasks = Tasks::new(stop.clone());

        let workers = Workers::start().map_err(cannot_listen("listen", listen))?;
        let admission = Arc::clone(&room.admission);
        let lag = workers.clone().watch_lag(move |it| admission.note_lag(it));
        tasks.spawn_endless("the watch on the workers", lag);
        if let Some(upstream) = &upstream {
            tasks.spawn_endless("the task for the portal's connections", upstream.sweep());
        }
        let probe = upstream.as_ref().map(Probe::new);
        let watches = health_address.is_none();
        let proxy = upstream.map(|upstream| Arc::new(Proxy::new(&room, upstream, watches)));
        let settings = Arc::new(Settings::new(&settings_given, &room, proxy.clone()));
        let endpoints = Endpoints::new(&room, proxy);
        let limits = Arc::clone(&settings.server_limits);
        let tls = https.clone().map(Certificate::acceptor);
        let tls = tls.transpose()?;
        if let Some(public) = public {
            let serve = server::serve(
                (public, tls),
                limits,
                endpoints,
                workers.clone(),
                stop.clone(),
            );
            tasks.spawn("the server", serve);
        }
        let https = https
            .into_iter()
            .chain(api.iter().flat_map(|api| api.https.clone()));
        let https = Vec::from_iter(https);
        let secrets = Arc::new(Secrets {
            room: Arc::clone(&room),
            portals: api.as_ref().map(|api| Arc::clone(&api.portals)),
            https: https.clone(),
            keys: config.keys.clone(),
            state: Default::default(),
        });
        let session_api = for_portals.as_ref().map(|(_, address)| *address);
        let local = api.as_ref().and_then(|it| it.local.clone());
        let limits = Arc::clone(&settings.server_limits);
        match (api, for_portals, &local) {
            (Some(api), Some((listener, _)), _) => {
                let tls = api.https.map(Certificate::acceptor).transpose()?;
                let serve =
                    server::serve((listener, tls), limits, api.server, workers, stop.clone());
                tasks.spawn("the server for portals", serve);
            }
            (Some(api), None, Some(local)) => {
                let (listener, local) = (local.listen()?, Arc::clone(local));
                tasks.spawn_endless("the task for holders", Arc::clone(&local).keep());
                let note = move |pid| local.note_process(pid);
                let serve =
                    server::serve_unix((listener, note), limits, api.server, workers, stop.clone());
                tasks.spawn("the server for portals", serve);
            }
            _ => {}
        }
        let health = Health {
            config: config.clone(),
            settings: Arc::clone(&settings),
            secrets: secrets.clone(),
            lease_file: lease_file.clone(),
            node_tls: node_tls.clone(),
            last_cut: Default::default(),
        };
        let expiry = health.expiry();
        tasks.spawn_endless("the reports of problems", health.report(nodes.clone()));
        let monitored = admin::Monitored {
            room: Arc::clone(&room),
            tls: node_tls,
            https,
        };
        let mut monitoring = JoinSet::new();
        if let Some(private) = private {
            monitoring.spawn(monitoring::serve(private, monitored));
        }
        let probe = probe.map(|probe| {
            let watch = probe.clone().watch_among_gates(Arc::clone(&room));
            (probe, monitoring.spawn(watch))
        });
        let ext_authz = envoy.map(|(listener, address)| {
            let (room, stop) = (Arc::clone(&room), stop.clone());
            let serve = ext_authz::serve(listener, room, SHUTDOWN_TIMEOUT, stop);
            tasks.spawn("the server for Envoy", serve);
            address
        });

        if let Some(health_address) = health_address {
            let watch = health_address.watch(Arc::clone(&room), stop.clone());
            tasks.spawn("the portal's health check", watch);
        }
        tasks.spawn_endless("the task for secrets", Arc::clone(&secrets).keep());
        if config.observe {
            tracing::warn!("the gate only observes, and lets every request through");
        }
        let mut service = Service {
            tasks,
            room,
            lease_file,
            drain,
        };
        if let Some(nodes) = nodes {
            service.start(config, nodes, listen);
        }
        Ok(Self {
            listen,
            admin,
            ext_authz,
            session_api,
            secrets,
            settings,
            service,
            monitoring,
            probe,
            expiry,
            local,
        })
    }

    /// Checks the settings and all files that they name, without starting anything. It leaves out the lease file, which
    /// a running gate may have locked. Must be called within a Tokio runtime.
    ///
    /// # Errors
    /// If a setting or a file is unusable.
    pub fn check(config: &Config) -> Result<(), StartError> {
        Parts::new(config).map(drop)
    }

    /// Like [`Gate::check`], and also refuses a certificate that has expired or is not valid yet.
    /// A gate starts with such a one: it serves without the nodes, and takes the next one by itself.
    ///
    /// # Errors
    /// If a setting, a file or a certificate is unusable.
    pub fn check_with_dates(config: &Config) -> Result<(), StartError> {
        let fault = Parts::new(config)?.certificate_faults().next();
        fault.map_or(Ok(()), |why| Err(StartError::UnfitCertificate(why)))
    }

    /// Names the keys in `identity.jwks` that can verify no token, each with its cause and cure.
    pub fn unusable_keys(config: &Config) -> Vec<String> {
        let identity = config
            .identity
            .as_ref()
            .and_then(|it| Identity::new(it).ok());
        identity.map_or_else(Vec::new, |it| it.warnings())
    }

    /// Returns what will keep users out: a portal that accepts no connection, or a certificate that
    /// expires. From here on, the gate also notices a dead portal while no user asks for it.
    pub async fn check_up(&mut self) -> Vec<String> {
        let mut found = Vec::from_iter(self.expiry.clone());
        if let Some((probe, watch)) = self.probe.take() {
            watch.abort();
            let failure = probe.failure().await;
            let cure = "start it, or correct `upstream`";
            found.extend(failure.iter().map(|why| format!("{why}; {cure}")));
            self.monitoring
                .spawn(probe.watch(Arc::clone(&self.service.room), failure));
        }
        found
    }

    /// Returns the address for users.
    pub fn listen(&self) -> SocketAddr {
        self.listen
    }

    /// Returns the address for operators.
    pub fn admin(&self) -> SocketAddr {
        self.admin
    }

    /// Returns the address for Envoy.
    pub fn ext_authz(&self) -> Option<SocketAddr> {
        self.ext_authz
    }

    /// Returns the address for portals.
    pub fn session_api(&self) -> Option<SocketAddr> {
        self.session_api
    }

    /// Waits until the gate can't go on, and returns why. The process should then end.
    pub async fn stopped(&self) -> String {
        let task = self.service.tasks.failure().await;
        format!("{task} has ended, which is a bug: start the gate again, and report its log")
    }

    /// Waits until no portal needs a local gate any more. For other gates, it never returns.
    pub async fn deserted(&self) {
        match &self.local {
            Some(local) => local.deserted().await,
            None => std::future::pending().await,
        }
    }

    /// Reads the keys that verify identities, and the secrets of portals, again now.
    pub fn reload(&self) {
        self.secrets.look(true);
        self.secrets.errands().wait(RELOAD_WITHIN);
    }

    /// Reads the settings again, and applies each that needs no restart. Returns the keys of the
    /// others that have changed. `read` runs on a thread that may wait for the disk.
    ///
    /// # Errors
    /// If `read` fails, or a gate could not start with its settings. Nothing has changed then.
    pub async fn reconfigure(
        &self,
        read: impl FnOnce() -> Result<Config, String> + Send + 'static,
    ) -> Result<Vec<String>, String> {
        let settings = Arc::clone(&self.settings);
        let check = |config: Config| {
            Parts::new(&config).map_err(|why| why.to_string())?;
            Ok(config)
        };
        let applied = tokio::task::spawn_blocking(move || settings.reload(read().and_then(check)));
        applied.await.map_err(|why| why.to_string())?
    }

    /// Stops the gate after the requests in progress. Other gates of the region take over its
    /// slots and users. A gate that is alone keeps its lease if it has a lease file: the gate that
    /// starts next can resume it, with the users who are in. Otherwise it returns the lease.
    pub async fn shutdown(mut self) {
        // No one might ever start a local gate again.
        if self
            .local
            .as_ref()
            .is_some_and(|it| !it.should_keep_lease())
        {
            self.service.lease_file = None;
        }
        self.service.shutdown().await;
    }
}

/// Everything that a gate needs before it listens and connects.
struct Parts {
    node_tls: Option<api::tls::Client>,
    /// A gate that observes may have none.
    nodes: Option<Nodes>,
    https: Option<Arc<Certificate>>,
    room: Arc<WaitingRoom>,
    upstream: Option<Upstream>,
    health_address: Option<HealthAddress>,
    api: Option<ApiParts>,
}

/// The parts of the session API.
struct ApiParts {
    server: session_api::Server,
    portals: Arc<Portals>,
    local: Option<Arc<LocalPortals>>,
    https: Option<Arc<Certificate>>,
}

impl ApiParts {
    fn new(
        room: &Arc<WaitingRoom>,
        config: &SessionApi,
        local: Option<&Local>,
    ) -> Result<Self, StartError> {
        let local = local.map(|it| Arc::new(LocalPortals::new(room, &it.socket)));
        let portals = Arc::new(Portals::load(&config.portals)?);
        let load =
            |https| Certificate::load(https, ["session_api.https.cert", "session_api.https.key"]);
        Ok(Self {
            server: session_api::Server::new(room, config, Arc::clone(&portals), local.clone()),
            portals,
            local,
            https: config.https.as_ref().map(load).transpose()?,
        })
    }
}

impl Parts {
    fn new(config: &Config) -> Result<Self, StartError> {
        config.validate()?;
        if let Some(keys) = &config.keys {
            KeyFile::open(keys)?;
        }
        let folder = config.access_log.as_deref().map(text_file::dir_of);
        if let Some(folder) = folder.filter(|it| !it.is_dir()) {
            let (given, expected) = (format!("a file in {folder:?}"), "a directory that exists");
            return Err(ConfigError::new("access_log", given, expected).into());
        }
        let page = Page::new(&config.page, config.poll_timeout_s)?;
        let page = page.framed_by(&config.frame_origins);
        let node_tls = lease::node_tls(config)?;
        let nodes = (!config.nodes.is_empty()).then(|| lease::nodes(config, node_tls.clone()));
        let carrier = Http::new().map(|it| Arc::new(it) as Arc<dyn Carrier>);
        let room = WaitingRoom::new(config, page, RequestReader::new(config)?, carrier);
        let api = config.session_api.as_ref();
        let load = |https| Certificate::load(https, ["https.cert", "https.key"]);
        let parts = Self {
            nodes: nodes.transpose()?,
            node_tls,
            https: config.https.as_ref().map(load).transpose()?,
            api: api
                .map(|api| ApiParts::new(&room, api, config.local.as_ref()))
                .transpose()?,
            room,
            upstream: Upstream::new(config)?,
            health_address: HealthAddress::new(config)?,
        };
        let is_lasting = |why: &String| !why.contains(EXPIRED) && !why.contains(NOT_VALID_YET);
        let fault = parts.certificate_faults().find(is_lasting);
        fault.map_or(Ok(parts), |why| Err(StartError::UnfitCertificate(why)))
    }

    /// Says why browsers, portals or nodes would refuse the gate's certificates.
    fn certificate_faults(&self) -> impl Iterator<Item = String> {
        let for_portals = self.api.iter().flat_map(|it| &it.https);
        let served = self.https.iter().chain(for_portals);
        let served = served.filter_map(|it| Some(it.fault()?.to_string()));
        served.chain(
            self.node_tls
                .iter()
                .filter_map(|it| it.credentials().problem()),
        )
    }
}

fn bind(field: &'static str, address: SocketAddr) -> Result<(Listener, SocketAddr), StartError> {
    Listener::bind(address).map_err(cannot_listen(field, address))
}

fn cannot_listen(
    field: &'static str,
    address: SocketAddr,
) -> impl FnOnce(std::io::Error) -> StartError {
    move |why| StartError::Listen {
        field,
        address,
        why,
    }
}
