//! The directory and the addresses of a cluster on this machine.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster::Cluster;
use admin::failure::Failure;
use api::v1;
use client::Options;
use tempfile::TempDir;

use super::leader::Leaders;

/// Nodes of a local cluster: the fewest that survive the loss of one.
const NODES: usize = 3;
/// First port of the cluster that commands use by default.
pub const FIRST_PORT: u16 = 4_501;
/// Name of the clusters of `preau dev` and `preau bench`, which serve no real users.
pub const DEMO_CLUSTER: &str = "preau-demo";
/// How long a new cluster may take to elect a leader.
const FORM_TIMEOUT: Duration = Duration::from_secs(20);
/// File with the nodes' addresses, so that a cluster restarts on the same ports.
const ADDRESSES_FILE: &str = "addresses";

/// Ports for a new cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ports {
    /// Any free ports.
    Free,
    /// This port and the next ones.
    From(u16),
    /// This port and the next ones if all are free, else any free ports.
    RatherFrom(u16),
}

/// Directory and addresses of a local cluster.
#[derive(Debug)]
pub struct Home {
    dir: PathBuf,
    addresses: [SocketAddr; NODES],
    /// Deletes the directory when the home is dropped.
    _temporary: Option<TempDir>,
}

impl Home {
    /// Uses `dir`, which is created if missing, or a temporary directory. A directory of an earlier cluster keeps its ports.
    pub fn new(dir: Option<&Path>, ports: Ports) -> Result<Self, Failure> {
        let (dir, temporary) = match dir {
            Some(dir) => {
                std::fs::create_dir_all(dir)
                    .map_err(|e| Failure::usage(format!("--data: can't create {dir:?}: {e}")))?;
                (dir.to_owned(), None)
            }
            None => {
                let temporary = tempfile::Builder::new()
                    .prefix("preau-")
                    .tempdir()
                    .map_err(|e| {
                        Failure::operation(format!("can't create a temporary directory: {e}"))
                    })?;
                (temporary.path().to_owned(), Some(temporary))
            }
        };
        let addresses = addresses(&dir, ports)?;
        Ok(Self {
            dir,
            addresses,
            _temporary: temporary,
        })
    }

    /// Returns the data directory of a node.
    pub fn node_dir(&self, node_id: u64) -> PathBuf {
        self.dir.join(format!("node-{node_id}"))
    }

    /// Returns the nodes' ids, from 1, and their addresses.
    pub fn nodes(&self) -> impl Iterator<Item = (u64, SocketAddr)> + use<> {
        (1..).zip(self.addresses)
    }

    /// Returns the nodes' addresses.
    pub fn addresses(&self) -> Vec<String> {
        self.addresses.iter().map(SocketAddr::to_string).collect()
    }

    /// Creates a cluster from the nodes, which must run, unless they are one already. Returns once it has a leader.
    pub async fn form(&self) -> Result<(), Failure> {
        let addresses = self.addresses();
        let node = |nth| {
            Cluster::new(&addresses[nth..=nth], Options::default(), FORM_TIMEOUT)
                .map_err(|e| Failure::usage(e.to_string()))
        };
        let first = node(0)?;
        if first.status().await?.cluster_id.is_empty() {
            // The first node tries the others only once, and they may start more slowly.
            for nth in 1..NODES {
                node(nth)?.status().await?;
            }
            let members = self.nodes().map(|(node_id, address)| v1::MemberAddress {
                node_id,
                address: address.to_string(),
            });
            let request = v1::InitRequest {
                members: members.collect(),
                name: DEMO_CLUSTER.into(),
            };
            first.init(request).await?;
        }
        Leaders::new(&addresses)?.wait(FORM_TIMEOUT).await
    }
}

/// Returns the addresses that the directory remembers, or chooses and stores new ones.
fn addresses(dir: &Path, ports: Ports) -> Result<[SocketAddr; NODES], Failure> {
    let file = dir.join(ADDRESSES_FILE);
    let known = match std::fs::read_to_string(&file) {
        Ok(text) => Some(parse_addresses(&text).ok_or_else(|| {
            Failure::usage(format!(
                "{file:?}: expected {NODES} addresses, one a line; is --data the right directory?"
            ))
        })?),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
        Err(error) => return Err(Failure::usage(format!("can't read {file:?}: {error}"))),
    };
    let chosen = match (known, ports) {
        (Some(known), Ports::From(port)) if known != consecutive(port)? => {
            return Err(Failure::usage(format!(
                "--port: {port} given, expected no port: the cluster in {dir:?} listens on {}",
                known.map(|address| address.to_string()).join(", ")
            )));
        }
        (Some(known), _) => return Ok(known),
        (None, Ports::From(port)) => consecutive(port)?,
        (None, Ports::RatherFrom(port)) => {
            let preferred = consecutive(port)?;
            let all_free = preferred.iter().all(|at| TcpListener::bind(at).is_ok());
            if all_free { preferred } else { free()? }
        }
        (None, Ports::Free) => free()?,
    };
    let text = chosen.map(|address| format!("{address}\n")).concat();
    std::fs::write(&file, text)
        .map_err(|e| Failure::operation(format!("can't write {file:?}: {e}")))?;
    Ok(chosen)
}

fn parse_addresses(text: &str) -> Option<[SocketAddr; NODES]> {
    let parsed: Vec<SocketAddr> = text
        .lines()
        .map(|l| l.parse().ok())
        .collect::<Option<_>>()?;
    parsed.try_into().ok()
}

fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

fn consecutive(first: u16) -> Result<[SocketAddr; NODES], Failure> {
    let last = u16::MAX - (NODES as u16 - 1);
    if first == 0 || first > last {
        return Err(Failure::usage(format!(
            "--port: {first} given, expected 1 to {last}: the nodes need {NODES} ports from there"
        )));
    }
    Ok([0, 1, 2].map(|n| loopback(first + n)))
}

/// Returns free ports on loopback. It opens all of them at once, so that they differ.
fn free<const N: usize>() -> Result<[SocketAddr; N], Failure> {
    let no_port = |e: std::io::Error| Failure::operation(format!("no free port on loopback: {e}"));
    let mut listeners = Vec::with_capacity(N);
    for _ in 0..N {
        listeners.push(TcpListener::bind(loopback(0)).map_err(no_port)?);
    }
    let mut addresses = [loopback(0); N];
    for (address, listener) in addresses.iter_mut().zip(&listeners) {
        *address = listener.local_addr().map_err(no_port)?;
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_keeps_its_ports() {
        let dir = tempfile::tempdir().unwrap();
        let home = |ports| Home::new(Some(dir.path()), ports);
        let first = home(Ports::Free).unwrap().addresses();
        assert_eq!(home(Ports::Free).unwrap().addresses(), first);
        assert_eq!(home(Ports::RatherFrom(4_501)).unwrap().addresses(), first);
        let message = home(Ports::From(4_501)).unwrap_err().to_string();
        assert!(
            message.contains("--port: 4501 given, expected no port"),
            "{message}"
        );
        assert!(message.contains(&first[2]), "{message}");

        std::fs::write(dir.path().join(ADDRESSES_FILE), "127.0.0.1:1\n").unwrap();
        let message = home(Ports::Free).unwrap_err().to_string();
        assert!(message.contains("expected 3 addresses"), "{message}");
    }

    #[test]
    fn a_home_takes_three_ports_from_the_one_given() {
        let home = Home::new(None, Ports::From(FIRST_PORT)).unwrap();
        assert_eq!(home.addresses().join(","), admin::cluster::DEFAULT_NODES);
        for port in [0, 65_534] {
            let message = Home::new(None, Ports::From(port)).unwrap_err().to_string();
            assert!(message.contains(&format!("--port: {port} given, expected 1 to 65533")));
        }
    }

    #[test]
    fn other_ports_are_used_if_a_preferred_one_is_taken() {
        let taken = TcpListener::bind(loopback(0)).unwrap();
        let port = taken.local_addr().unwrap().port().min(65_533);
        let home = Home::new(None, Ports::RatherFrom(port)).unwrap();
        let address = taken.local_addr().unwrap().to_string();
        assert!(!home.addresses().contains(&address));
    }

    #[test]
    fn a_temporary_home_deletes_its_directory() {
        let home = Home::new(None, Ports::Free).unwrap();
        let dir = home.dir.clone();
        assert!(dir.exists());
        drop(home);
        assert!(!dir.exists());
    }
}
