//! Settings of a node. The binary reads them from files, flags and the environment.

mod new_cluster;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use api::accounts::{self, Admins};
use api::tls::ServerName;
use quota::limits::{MAX_COMMANDS, MAX_RESTORE_PART_BYTES};

pub use new_cluster::NewCluster;
pub use new_cluster::{MAX_MEMBERS, check_cluster_name};

/// A node's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The node's id, at least 1. Never reuse an id: a node that lost its disk needs a new one.
    pub node_id: u64,
    /// Directory of the log and the snapshots. The node creates it if it is missing.
    pub data_dir: PathBuf,
    /// The address to listen on. Port 0 stands for any free port.
    pub listen: SocketAddr,
    /// The `host:port` at which other nodes and front-ends reach this node. `None`: the address it listens on.
    pub advertise: Option<String>,
    /// The address for metrics and health checks, over plain HTTP. `None`: there are none. Whoever reaches it can read
    /// them, and change nothing.
    pub admin: Option<SocketAddr>,
    /// Certificates for all connections. `None`: connections are not encrypted, and the caller's account counts.
    pub tls: Option<Tls>,
    /// Without TLS, let every caller do everything, and allow an address that other machines can reach.
    pub insecure: bool,
    /// Without TLS, the group whose members may make changes, beside root and the node's own account.
    pub restrict: Option<String>,
    /// The name of the operator who may found a cluster with this node, and who is the cluster's first administrator.
    pub first_admin: Option<String>,
    /// The cluster that this node forms with others by itself. `None`: an operator founds it, or adds the node to one.
    pub new_cluster: Option<NewCluster>,
    /// Highest cluster version that this node agrees to, 6 to 255. One node can hold back all.
    pub max_cluster_version: u64,
    /// Raft's timers and sizes.
    pub raft: RaftConfig,
    /// Limits on requests and connections.
    pub limits: Limits,
}

impl Config {
    /// Returns a configuration with all other settings at their defaults.
    pub fn new(node_id: u64, data_dir: impl Into<PathBuf>, listen: SocketAddr) -> Self {
        Self {
            node_id,
            data_dir: data_dir.into(),
            listen,
            advertise: None,
            admin: None,
            tls: None,
            insecure: false,
            restrict: None,
            first_admin: None,
            new_cluster: None,
            max_cluster_version: quota::NEWEST_VERSION.into(),
            raft: RaftConfig::default(),
            limits: Limits::default(),
        }
    }

    /// Checks every value.
    ///
    /// # Errors
    /// The first value that is not allowed.
    pub fn validate(&self) -> Result<(), ConfigError> {
        if self.node_id == 0 {
            return Err(invalid("node_id", 0, "at least 1"));
        }
        if self.data_dir.as_os_str().is_empty() {
            return Err(invalid("data_dir", "\"\"", "a directory"));
        }
        match &self.advertise {
            Some(address) => check_address("advertise", address)?,
            None if self.listen.ip().is_unspecified() => {
                let expected = format!(
                    "host:port, because no node can connect to {}",
                    self.listen.ip()
                );
                return Err(invalid("advertise", "nothing", expected));
            }
            None => {}
        }
        if let Some(name) = &self.first_admin
            && (name.is_empty() || name.contains(char::is_whitespace))
        {
            let expected = "the name in an operator's certificate";
            return Err(invalid("first_admin", format!("{name:?}"), expected));
        }
        match &self.tls {
            Some(tls) => tls.validate()?,
            None if !self.listen.ip().is_loopback() && !self.insecure => {
                let expected = "a loopback address, such as 127.0.0.1:4501, because without tls.ca, tls.cert and \
                                tls.key every caller may do everything; or insecure = true";
                return Err(invalid("listen", self.listen, expected));
            }
            None => {}
        }
        if let Some(cluster) = &self.new_cluster {
            cluster.validate()?;
        }
        check(
            "max_cluster_version",
            self.max_cluster_version,
            quota::OLDEST_SERVED_VERSION.into()..=255,
        )?;
        self.raft.validate()?;
        self.limits.validate()
    }

    /// Returns the accounts that may make changes, if the node knows its callers by their accounts.
    pub(crate) fn admins(&self) -> Result<Option<Admins>, ConfigError> {
        let group = self.restrict.as_deref();
        match (&self.tls, group) {
            (Some(_), _) => Ok(None),
            (None, None | Some("")) if self.insecure => Ok(None),
            (None, Some(group)) if self.insecure => {
                let expected = "nothing, because insecure lets every caller do everything";
                Err(invalid("restrict", format!("{group:?}"), expected))
            }
            (None, _) => Admins::new(group).map(Some).map_err(|why| match why {
                accounts::Error::NoSuchGroup(name) => {
                    let expected = "a group of this machine; groupadd creates one";
                    invalid("restrict", format!("{name:?}"), expected)
                }
                accounts::Error::NoSockets(_) => {
                    let expected =
                        format!("a PEM file, or insecure = true, because the node {why}");
                    invalid("tls.ca", "nothing", expected)
                }
            }),
        }
    }
}

/// Checks that `address` is `host:port`.
pub fn check_address(field: &str, address: &str) -> Result<(), ConfigError> {
    /// Longer than any host name with a port.
    const MAX_BYTES: usize = 260;
    const EXPECTED: &str = "host:port, such as 10.0.0.1:4501";
    let shown = || format!("{:?}", address.chars().take(MAX_BYTES).collect::<String>());
    let parsed = (address.len() <= MAX_BYTES)
        .then(|| address.parse::<http::uri::Authority>().ok())
        .flatten()
        .filter(|authority| !authority.host().is_empty() && !address.contains('@'));
    match parsed.and_then(|authority| authority.port_u16()) {
        Some(port) if port > 0 => Ok(()),
        _ => Err(invalid(field, shown(), EXPECTED)),
    }
}

/// The name that the certificates of all nodes share, unless the settings have another one.
pub const DEFAULT_PEER_NAME: &str = "nodes.preau";

/// Certificates, in PEM files. The node reads them again when they change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tls {
    /// The authorities that sign the certificates of nodes, front-ends and operators.
    pub ca: PathBuf,
    /// The node's certificate. It must be valid for `peer_name` and the advertised host, and for both servers and
    /// clients.
    pub cert: PathBuf,
    /// The key of `cert`.
    pub key: PathBuf,
    /// Revoked certificates (CRL). `None`: `crl.pem` beside `ca`, as soon as it exists.
    pub crl: Option<PathBuf>,
    /// A DNS name that only the certificates of this cluster's nodes have. A caller without it can't call as a node.
    pub peer_name: String,
}

impl Tls {
    fn validate(&self) -> Result<(), ConfigError> {
        let files = [
            ("tls.ca", Some(&self.ca)),
            ("tls.cert", Some(&self.cert)),
            ("tls.key", Some(&self.key)),
            ("tls.crl", self.crl.as_ref()),
        ];
        for (field, path) in files {
            if path.is_some_and(|path| path.as_os_str().is_empty()) {
                return Err(invalid(field, "\"\"", "a PEM file"));
            }
        }
        self.peer_name().map(drop)
    }

    /// Returns `peer_name` as TLS needs it.
    pub(crate) fn peer_name(&self) -> Result<ServerName<'static>, ConfigError> {
        match ServerName::try_from(self.peer_name.clone()) {
            Ok(name @ ServerName::DnsName(_)) => Ok(name),
            _ => {
                let given = format!("{:?}", self.peer_name);
                let expected = format!("a DNS name, such as {DEFAULT_PEER_NAME}");
                Err(invalid("tls.peer_name", given, expected))
            }
        }
    }
}

/// Raft's timers and sizes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftConfig {
    /// Interval between the leader's heartbeats, in milliseconds, 10 to 10,000.
    pub heartbeat_ms: u64,
    /// Shortest time without a heartbeat after which a follower starts an election, in milliseconds. At least three
    /// heartbeats, below 60,000.
    pub election_min_ms: u64,
    /// Longest such time, in milliseconds. Above `election_min_ms`, up to 60,000. Each follower waits for a random time
    /// in between.
    pub election_max_ms: u64,
    /// Log entries between two snapshots, 100 to 10,000,000.
    pub snapshot_every: u64,
    /// Log entries kept from before the newest snapshot, 0 to 10,000,000. A follower that lacks no more than these
    /// catches up without a snapshot.
    pub keep_entries: u64,
}

impl Default for RaftConfig {
    fn default() -> Self {
        Self {
            heartbeat_ms: 250,
            election_min_ms: 1_000,
            election_max_ms: 1_500,
            snapshot_every: 50_000,
            keep_entries: 20_000,
        }
    }
}

impl RaftConfig {
    fn validate(&self) -> Result<(), ConfigError> {
        const LONGEST_MS: u64 = 60_000;
        check("raft.heartbeat_ms", self.heartbeat_ms, 10..=10_000)?;
        let least = self.heartbeat_ms * 3;
        check(
            "raft.election_min_ms",
            self.election_min_ms,
            least..=LONGEST_MS - 1,
        )?;
        let above = self.election_min_ms + 1;
        check(
            "raft.election_max_ms",
            self.election_max_ms,
            above..=LONGEST_MS,
        )?;
        check("raft.snapshot_every", self.snapshot_every, 100..=10_000_000)?;
        check("raft.keep_entries", self.keep_entries, 0..=10_000_000)
    }
}

/// Limits of a node. Over a limit, a call fails with `RESOURCE_EXHAUSTED`, reason `TOO_BUSY` and a `RetryInfo`, unless
/// the field says otherwise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Requests in progress, 1 to 1,000,000.
    pub requests: u64,
    /// Commands in one log entry, 1 (no grouping) to 4,096.
    pub group_commands: u64,
    /// Time for a request, in milliseconds, 100 to 600,000. After it, the call fails with `DEADLINE_EXCEEDED`. A shorter
    /// timeout of the caller (`grpc-timeout`) takes precedence.
    pub request_ms: u64,
    /// Bytes of a request, 16,384 to 2,097,152. Requests to `LeaseService` have at most 65,536 in any case. Over the
    /// limit, a call fails with `OUT_OF_RANGE`.
    pub message_bytes: u64,
    /// Open connections, 16 to 1,000,000. The node closes every further one at once.
    pub connections: u64,
    /// Calls in progress on one connection, 1 to 100,000. Further calls wait at the caller.
    pub streams_per_connection: u64,
    /// Time for the requests in progress when the node stops, in milliseconds, 0 to 600,000.
    pub drain_ms: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            requests: 8_192,
            group_commands: 1_024,
            request_ms: 10_000,
            message_bytes: api::unary::MAX_REQUEST_BYTES as u64,
            connections: 8_192,
            streams_per_connection: 4_096,
            drain_ms: 5_000,
        }
    }
}

impl Limits {
    /// Returns the name, the value and the allowed range of every limit.
    pub fn table(&self) -> [(&'static str, u64, RangeInclusive<u64>); 7] {
        [
            ("requests", self.requests, 1..=1_000_000),
            (
                "group_commands",
                self.group_commands,
                1..=MAX_COMMANDS as u64,
            ),
            ("request_ms", self.request_ms, 100..=600_000),
            (
                "message_bytes",
                self.message_bytes,
                // A part of a backup must fit.
                MAX_RESTORE_PART_BYTES as u64 + 65_536..=2 << 20,
            ),
            ("connections", self.connections, 16..=1_000_000),
            (
                "streams_per_connection",
                self.streams_per_connection,
                1..=100_000,
            ),
            ("drain_ms", self.drain_ms, 0..=600_000),
        ]
    }

    fn validate(&self) -> Result<(), ConfigError> {
        for (name, value, bounds) in self.table() {
            check(&format!("limits.{name}"), value, bounds)?;
        }
        Ok(())
    }
}

/// A value that is not allowed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {value} given, expected {expected}")]
pub struct ConfigError {
    /// Name of the field, such as `limits.requests`.
    pub field: String,
    /// The value.
    pub value: String,
    /// The allowed values.
    pub expected: String,
}

pub fn invalid(field: &str, value: impl ToString, expected: impl Into<String>) -> ConfigError {
    ConfigError {
        field: field.into(),
        value: value.to_string(),
        expected: expected.into(),
    }
}

fn check(field: &str, value: u64, bounds: RangeInclusive<u64>) -> Result<(), ConfigError> {
    if bounds.contains(&value) {
        return Ok(());
    }
    let expected = format!("{} to {}", bounds.start(), bounds.end());
    Err(invalid(field, value, expected))
}
