//! Options of a holder or front-end, and how it starts.

use std::future::{Future, IntoFuture};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use api::connect::Connector;
use api::tls::TlsError;

use crate::error::ConnectError;
use crate::holder::{Holder, Seats};
use crate::lease::last_run;
use crate::lease::{LeaseFile, POLL_EVERY, SharedAdmitter, Task};
use crate::nodes::{AddressError, Nodes, Options};
use crate::queue;
use crate::queue_front_end::FrontEnd;
use crate::shared_queue::SharedQueue;
use crate::tokens::Scope;
use front_end::gates::Fencing;
use front_end::lease::{Keeper, Names, Settings};

/// Default for [`Builder::spare`].
const DEFAULT_SPARE: u64 = 16;

/// Options of a holder. Awaiting the builder takes the first lease.
#[derive(Debug)]
pub struct Builder {
    nodes: Result<Nodes, AddressError>,
    /// The same nodes, for connections with TLS.
    addresses: Vec<String>,
    pool: Option<String>,
    region: Option<String>,
    name: Option<String>,
    settings: Settings,
    connect_timeout: Option<Duration>,
    keys: Option<PathBuf>,
    poll_timeout: Option<Duration>,
    lease_file: Option<LeaseFile>,
    gate_address: Option<String>,
    fencing: Option<Fencing>,
    takes_over: bool,
    comes_back: bool,
    is_private: bool,
}

impl Holder {
    /// Starts a builder for a holder that finds its cluster at `addresses`, each `host:port`.
    pub fn connect(addresses: impl IntoIterator<Item = impl AsRef<str>>) -> Builder {
        let addresses = Vec::from_iter(addresses.into_iter().map(|it| it.as_ref().to_owned()));
        let builder = Self::on(Nodes::new(&addresses));
        Builder {
            addresses,
            ..builder
        }
    }

    /// Starts a builder for a holder that shares the connections of `nodes`.
    pub fn on(nodes: Result<Nodes, AddressError>) -> Builder {
        let addresses = nodes.iter().flat_map(Nodes::addresses);
        Builder {
            addresses: addresses.map(|it| it.replace("http://", "")).collect(),
            nodes,
            pool: None,
            region: None,
            name: None,
            settings: Settings {
                spare: DEFAULT_SPARE,
                renew_every: None,
            },
            connect_timeout: None,
            keys: None,
            poll_timeout: None,
            lease_file: None,
            gate_address: None,
            fencing: None,
            takes_over: false,
            comes_back: false,
            is_private: false,
        }
    }
}

impl Builder {
    /// Pool to lease slots from. Required.
    #[must_use]
    pub fn pool(mut self, pool: impl Into<String>) -> Self {
        self.pool = Some(pool.into());
        self
    }

    /// Region to lease slots for. Required.
    #[must_use]
    pub fn region(mut self, region: impl Into<String>) -> Self {
        self.region = Some(region.into());
        self
    }

    /// Name of the holder, unique within the pool. The default is the machine's name and the process id.
    ///
    /// If the name stays the same across restarts, the new process supersedes the old one at once.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// States that every earlier process of this [name](Builder::name) has stopped, as under a
    /// supervisor that starts one at a time. The holder then takes their slots over. Otherwise
    /// these count until they expire, and a crash loop can empty the pool.
    ///
    /// If an earlier process still lets users in, the pool goes over budget.
    #[must_use]
    pub fn earlier_runs_stopped(mut self) -> Self {
        self.takes_over = true;
        self
    }

    /// Opens connections of its own, with TLS. The PEM files have the cluster's authority, and the
    /// holder's certificate and key. The holder reads them again when they change.
    ///
    /// # Errors
    /// If a file can't be used.
    pub fn tls(
        mut self,
        ca: impl Into<PathBuf>,
        cert: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Result<Self, TlsError> {
        let files = api::tls::Files {
            ca: ca.into(),
            cert: cert.into(),
            key: key.into(),
            crl: None,
        };
        let connector = Connector {
            tls: Some(api::tls::Client::load(files)?),
            ..Connector::default()
        };
        let options = Options {
            connector,
            ..Options::default()
        };
        self.nodes = Nodes::with(&self.addresses, options);
        Ok(self)
    }

    /// Longest pause between two renewals. The default is 1 s; a fifth of the lease's time to live is the maximum.
    #[must_use]
    pub fn renew_every(mut self, pause: Duration) -> Self {
        self.settings.renew_every = Some(pause.max(POLL_EVERY));
        self
    }

    /// Free slots to keep ready for users who arrive between two renewals. The default is 16. A busy holder keeps a
    /// tenth of its slots in use, if that is more. [`Holder::sessions`] counts them by itself.
    #[must_use]
    pub fn spare(mut self, slots: u64) -> Self {
        self.settings.spare = slots;
        self
    }

    /// Time limit for the first lease. The default is 10 s, and grows to 20 s for a slow link.
    #[must_use]
    pub fn connect_timeout(mut self, time: Duration) -> Self {
        self.connect_timeout = Some(time);
        self
    }

    /// File with the [keys](crate::keys) that sign the tokens of a front-end's users. All front-ends of the region need
    /// the same keys. The front-end reloads the file when it changes, and refuses one that every account can open.
    ///
    /// Without a file, the front-end makes up a key. Its tokens are then valid at this front-end only, until it stops.
    #[must_use]
    pub fn keys(mut self, file: impl Into<PathBuf>) -> Self {
        self.keys = Some(file.into());
        self
    }

    /// Time after which a front-end drops a waiting user who no longer polls. The default is 60 s. Fractions of a
    /// second are ignored, and the minimum is 1 s.
    #[must_use]
    pub fn poll_timeout(mut self, time: Duration) -> Self {
        self.poll_timeout = Some(time);
        self
    }

    /// File by which a front-end goes on after a restart.
    ///
    /// The next process of the same name takes over the slots, and accepts the tokens of this one as its own. It keeps the slots
    /// of open sessions for as long as a session may be idle, at most [`BACK_WITHIN_S`](queue::BACK_WITHIN_S) seconds. If no
    /// node answers, it serves alone.
    #[must_use]
    pub fn lease_file(mut self, file: LeaseFile) -> Self {
        self.lease_file = Some(file);
        self
    }

    /// Makes the front-end a gate, which the other gates of the region reach at this address. The
    /// program must then carry their messages: see [`SharedQueue::pull`].
    #[must_use]
    pub fn gate_address(mut self, address: impl Into<String>) -> Self {
        self.gate_address = Some(address.into());
        self
    }

    /// Makes a gate stop by itself when it is cut off from everything, so that the cluster can
    /// declare it stopped. Its program must take no users while it has an obstacle.
    #[must_use]
    pub fn fenced(mut self, fencing: Option<Fencing>) -> Self {
        self.fencing = fencing;
        self
    }

    /// Lets a front-end wait while another run of its name serves users. A lone one that is
    /// superseded goes on once the other run has stopped.
    #[must_use]
    pub fn comes_back(mut self) -> Self {
        self.comes_back = true;
        self
    }

    /// States whether no other front-end has these keys. Its lease file then has its sessions.
    #[must_use]
    pub fn private(mut self, is_private: bool) -> Self {
        self.is_private = is_private;
        self
    }

    /// Takes the first lease for a front-end with a queue.
    ///
    /// # Errors
    /// If the cluster refuses a lease or can't be reached, an option is missing, or the keys are invalid.
    pub async fn front_end(self) -> Result<FrontEnd, ConnectError> {
        let default = queue::Settings::default();
        let poll_timeout_s = self
            .poll_timeout
            .map(|time| u32::try_from(time.as_secs()).unwrap_or(u32::MAX).max(1));
        let settings = queue::Settings {
            poll_timeout_s: poll_timeout_s.or(default.poll_timeout_s),
            spare: self.settings.spare,
        };
        let (keys, timeout, takes_over) =
            (self.keys.clone(), self.connect_timeout, self.takes_over);
        let (lease_file, gate_address) = (self.lease_file.clone(), self.gate_address.clone());
        let (fencing, comes_back) = (self.fencing.clone(), self.comes_back);
        let is_private = self.is_private;
        let (nodes, names, mut keeper) = self.prepare()?;
        let scope = Scope::new(&names.pool, &names.region);
        let queue = Arc::new(SharedQueue::new(scope, settings, keys)?);
        queue.lock().gate.is_private = is_private;
        if let Some(address) = gate_address {
            let gate = &mut queue.lock().gate;
            gate.become_gate(address);
            if let Some(fencing) = fencing {
                gate.use_fence(fencing);
            }
        }
        if let Some(run) = last_run(&nodes, &names, lease_file.as_ref(), comes_back).await? {
            let run = run.resumed();
            let now = run.saved.own;
            keeper = keeper.resume(run.epoch, run.seq, run.lease, now);
            queue.resume(now, run.saved.cluster, run.queue, run.rules);
            let lease_end = run.lease.map(|lease| lease.deadline);
            let gate = &mut queue.lock().gate;
            gate.resume_gate(now, run.gates, lease_end);
            if let Some(lease) = run.unconfirmed {
                gate.await_lease(now, lease);
            }
            if let Some(seats) = &run.seats {
                gate.resume_seats(now, seats);
            }
        }
        let name = names.holder.clone();
        let admitter = SharedAdmitter::Queue(Arc::clone(&queue));
        let mut task = Task::new(nodes, names, keeper, admitter, lease_file);
        task.comes_back = comes_back;
        Ok(FrontEnd::new(
            queue,
            name,
            task.start(timeout, takes_over).await?,
        ))
    }

    async fn start(self) -> Result<Holder, ConnectError> {
        let (timeout, takes_over) = (self.connect_timeout, self.takes_over);
        let (nodes, names, keeper) = self.prepare()?;
        let seats = Seats::of(Arc::default());
        let name = names.holder.clone();
        let admitter = SharedAdmitter::Seats(Arc::clone(&seats.block));
        let task = Task::new(nodes, names, keeper, admitter, None);
        let running = task.start(timeout, takes_over).await?;
        Ok(Holder::new(seats, name, running))
    }

    fn prepare(self) -> Result<(Nodes, Names, Keeper), ConnectError> {
        let nodes = self.nodes?;
        let names = Names {
            pool: self.pool.ok_or(ConnectError::Missing("pool"))?,
            region: self.region.ok_or(ConnectError::Missing("region"))?,
            holder: self.name.unwrap_or_else(default_name),
        };
        Ok((nodes, names, Keeper::new(self.settings, new_epoch())))
    }
}

impl IntoFuture for Builder {
    type Output = Result<Holder, ConnectError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.start())
    }
}

/// Milliseconds since 1970. An epoch only has to be higher than the holder's previous one. If the wall clock was set
/// back, the cluster refuses the epoch, and the keeper picks a higher one.
fn new_epoch() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .ok()
        .and_then(|time| u64::try_from(time.as_millis()).ok())
        .unwrap_or(1)
        .max(1)
}

fn default_name() -> String {
    format!("{}-{}", machine_name(), std::process::id())
}

#[cfg(target_os = "linux")]
fn machine_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

#[cfg(not(target_os = "linux"))]
fn machine_name() -> String {
    "front-end".into()
}
