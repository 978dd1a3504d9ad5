//! The flags that say where the cluster is.

use std::path::{Path, PathBuf};
use std::time::Duration;

use api::connect::{Connector, Statement, cluster_name};
use api::tls::Files;
use client::Options;

use super::connection::Cluster;
use crate::failure::Failure;
use crate::flag_values::whole;
use crate::output::warn;

/// Addresses of the nodes that `preau dev` starts.
pub const DEFAULT_NODES: &str = "127.0.0.1:4501,127.0.0.1:4502,127.0.0.1:4503";

/// Usual and longest time of a call. At a round trip of 2 s, the first answer takes 6 s.
const TIMEOUT: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(20));

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Cluster")]
#[group(skip)]
pub struct Args {
    /// Nodes of the cluster, as HOST:PORT, comma separated. One that answers is enough: it finds the leader.
    #[arg(
        long,
        env = "PREAU_NODES",
        value_name = "ADDR,…",
        value_delimiter = ',',
        default_value = DEFAULT_NODES
    )]
    nodes: Vec<String>,
    #[command(flatten)]
    identity: Identity,
    /// Name of the cluster that you mean. Nodes of another cluster refuse the call. Without it,
    /// commands print the cluster's name before they change anything.
    #[arg(long = "cluster", env = "PREAU_CLUSTER", value_name = "NAME")]
    pub cluster_name: Option<String>,
    /// Why you make a change. The audit trail keeps it.
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// Timeout of a call, retries included, in milliseconds. Without it, a call takes up to 5 s,
    /// and up to 20 s while an answer may be on its way.
    #[arg(
        long,
        env = "PREAU_TIMEOUT_MS",
        value_name = "MS",
        value_parser = whole::<u64>(1..=600_000)
    )]
    timeout_ms: Option<u64>,
}

/// The flags that say who calls.
#[derive(Debug, Clone, clap::Args, serde::Serialize, serde::Deserialize)]
#[group(skip)]
pub struct Identity {
    /// Certificate authority of the nodes (PEM). With it, connections use TLS.
    #[arg(long, env = "PREAU_TLS_CA", value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    /// Your certificate (PEM). The cluster knows you by the name in it.
    #[arg(long, env = "PREAU_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// The private key of your certificate (PEM).
    #[arg(long, env = "PREAU_TLS_KEY", value_name = "FILE")]
    tls_key: Option<PathBuf>,
    /// The name that you use, if your certificate has several.
    #[arg(
        long,
        env = "PREAU_TLS_NAME",
        value_name = "NAME",
        requires = "tls_cert"
    )]
    tls_name: Option<String>,
}

impl Args {
    /// Returns the cluster that the flags name. It connects with the first call.
    pub fn cluster(&self) -> Result<Cluster, Failure> {
        let chosen = self.timeout_ms.map(Duration::from_millis);
        let (usual, longest) = chosen.map_or(TIMEOUT, |chosen| (chosen, chosen));
        let mut cluster = Cluster::new(&self.nodes, self.options()?, longest)
            .map_err(|e| Failure::usage(format!("--nodes: {e}")))?;
        cluster.is_time_chosen = chosen.is_some();
        Ok(cluster.with_usual_timeout(usual))
    }

    /// Returns the cluster for a command that changes something. If the flags don't name the cluster, this prints its
    /// name first, so that operators notice a wrong address.
    pub async fn cluster_to_change(&self) -> Result<Cluster, Failure> {
        let cluster = self.cluster()?;
        let status = cluster.status().await?;
        if self.cluster_name.is_none() && !status.cluster_id.is_empty() {
            eprintln!("changing cluster {}", cluster_name(&status.cluster_id));
        }
        // A setting is sent as a whole, so options of a newer version would be lost.
        let own = env!("CARGO_PKG_VERSION");
        if status.version != own {
            warn(&format!(
                "this is preau {own}, and the node has {}. Options that only one of them \
                 knows can be lost.",
                status.version
            ));
        }
        Ok(cluster)
    }

    /// Returns the flags for a command that runs beside the node at `address`. Without flags of
    /// its own, it calls that node, with the node's certificate and name.
    pub fn beside(&self, address: String, identity: Option<Identity>) -> Self {
        let mut args = self.clone();
        if args.nodes.join(",") == DEFAULT_NODES {
            args.nodes = vec![address];
        }
        if let Some(identity) = identity.filter(|_| !args.identity.has_files()) {
            args.identity = identity;
        }
        args
    }

    /// Whether the flags name a certificate, as they do for a cluster that uses TLS.
    pub fn has_certificate(&self) -> bool {
        self.identity.has_files()
    }

    /// Returns who calls, with paths that hold in any working directory.
    pub fn identity(&self) -> Identity {
        let mut own = self.identity.clone();
        for path in [&mut own.tls_ca, &mut own.tls_cert, &mut own.tls_key] {
            *path = path.take().and_then(|it| std::path::absolute(it).ok());
        }
        own
    }

    /// Returns how to connect.
    pub fn options(&self) -> Result<Options, Failure> {
        let mut options = self.identity.options()?;
        let statement = &mut options.connector.statement;
        (statement.cluster, statement.comment) = (self.cluster_name.clone(), self.comment.clone());
        Ok(options)
    }
}

impl Identity {
    /// Returns the identity that these four flags would give.
    pub fn new(ca: PathBuf, cert: PathBuf, key: PathBuf, name: String) -> Self {
        Self {
            tls_ca: Some(ca),
            tls_cert: Some(cert),
            tls_key: Some(key),
            tls_name: Some(name),
        }
    }

    fn has_files(&self) -> bool {
        self.tls_ca.is_some() || self.tls_cert.is_some() || self.tls_key.is_some()
    }

    /// Returns how to connect as this caller.
    pub fn options(&self) -> Result<Options, Failure> {
        let connector = Connector {
            tls: self.tls()?,
            dial: None,
            statement: Statement {
                name: self.tls_name.clone(),
                ..Statement::default()
            },
        };
        Ok(Options {
            connections: 1,
            connector,
        })
    }

    /// Returns a second caller with the same authority. Errors name its flags, `--FLAGS-cert` and
    /// `--FLAGS-key`.
    pub fn other(&self, flags: &str, cert: &Path, key: &Path) -> Result<Options, Failure> {
        let other = Self {
            tls_ca: self.tls_ca.clone(),
            tls_cert: Some(cert.into()),
            tls_key: Some(key.into()),
            tls_name: None,
        };
        other.options().map_err(|failure| {
            let message = failure.to_string().replace("tls.cert", "--tls-cert");
            let message = message.replace("--tls-cert", &format!("--{flags}-cert"));
            Failure::usage(message.replace("--tls-key", &format!("--{flags}-key")))
        })
    }

    fn tls(&self) -> Result<Option<api::tls::Client>, Failure> {
        let given = [
            ("--tls-ca", &self.tls_ca),
            ("--tls-cert", &self.tls_cert),
            ("--tls-key", &self.tls_key),
        ];
        let [Some(ca), Some(cert), Some(key)] = given.map(|(_, path)| path.clone()) else {
            let names = |is_given: bool| {
                let flags = given.iter().filter(|(_, path)| path.is_some() == is_given);
                flags
                    .map(|(flag, _)| *flag)
                    .collect::<Vec<_>>()
                    .join(" and ")
            };
            return match names(true).as_str() {
                "" => Ok(None),
                present => Err(Failure::usage(format!(
                    "{}: nothing given, expected PEM files, because {present} is given; `preau cert new` makes them",
                    names(false)
                ))),
            };
        };
        let files = Files {
            ca,
            cert,
            key,
            crl: None,
        };
        let client = api::tls::Client::load(files).map_err(|error| {
            // The setting `tls.ca` is the flag --tls-ca here.
            let flag = error.field.replace('.', "-");
            let error = error.to_string().replacen(error.field, &flag, 1);
            Failure::usage(format!("--{error}"))
        })?;
        Ok(Some(client))
    }
}
