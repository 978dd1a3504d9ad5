//! Platform of the nodes: namespaces, network, disks and clocks, as far as this machine offers them.

pub mod disk;
pub mod sandbox;

use std::path::{Path, PathBuf};

use testkit::network::Network;
use testkit::sh;
use testkit::wall_clock::FakeTime;

use self::disk::Disk;
use self::sandbox::Sandbox;

/// Command prefix that kills a node when this program dies. Only a run without namespaces needs it.
const DIE_WITH_PARENT: &[&str] = &["setpriv", "--pdeathsig", "KILL", "--"];

pub struct Environment {
    /// Directory for the nodes' data, removed after the run.
    pub data: PathBuf,
    /// Directory for the nodes' logs, kept after the run.
    pub logs: PathBuf,
    pub network: Network,
    /// Whether each node has its own disk, or why not.
    pub disks: Result<(), String>,
    /// libfaketime, if installed.
    pub fake_time: Option<FakeTime>,
    /// Arguments that go before each node's command line.
    pub node_prefix: &'static [&'static str],
}

impl Environment {
    /// Finds out what this machine offers, and prints what is missing.
    pub async fn detect(seed: u64, sandbox: &Sandbox, logs: &Path) -> Result<Self, String> {
        Ok(Self {
            data: sandbox.dir.clone(),
            logs: logs.to_owned(),
            network: network(seed, sandbox)?,
            disks: test_disks(sandbox).await,
            fake_time: FakeTime::find(),
            node_prefix: node_prefix(sandbox),
        })
    }
}

fn network(seed: u64, sandbox: &Sandbox) -> Result<Network, String> {
    let namespaces = sandbox.namespaces.clone();
    let network = namespaces
        .and_then(|()| Network::in_namespaces(seed))
        .or_else(|why| {
            eprintln!("NO NETWORK PER NODE: {why}");
            Network::on_loopback(seed)
        })?;
    eprintln!("network: {}", network.description());
    Ok(network)
}

/// Creates a disk and tries every disk fault on it.
async fn test_disks(sandbox: &Sandbox) -> Result<(), String> {
    sandbox
        .namespaces
        .clone()
        .map_err(|why| format!("needs a disk per node: {why}"))?;
    let dir = sandbox.dir.join("trial");
    std::fs::create_dir_all(&dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    let tested = match Disk::new(&dir) {
        Ok(disk) => disk.test_faults().await,
        Err(why) => Err(why),
    };
    tested.map_err(|why| format!("needs a disk per node, which takes root: {why}"))
}

fn node_prefix(sandbox: &Sandbox) -> &'static [&'static str] {
    if sandbox.namespaces.is_ok() {
        return &[];
    }
    match sh(
        DIE_WITH_PARENT[0],
        &[&DIE_WITH_PARENT[1..], &["true"]].concat(),
    ) {
        Ok(_) => DIE_WITH_PARENT,
        Err(why) => {
            eprintln!("NODES KEEP RUNNING IF THIS PROGRAM IS KILLED: {why}");
            &[]
        }
    }
}
