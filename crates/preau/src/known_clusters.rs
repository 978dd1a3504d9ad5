//! The clusters that this account has used, so that it notices when a new one replaces a lost one.
//!
//! The front-ends of a lost cluster use their slots until their leases expire. An empty cluster
//! learns that only if they call it, which they don't if it has another address. The operator's
//! machine can know: it has seen a pool of the same name in a cluster that has stopped answering.
//!
//! Each cluster has a file of its own, so that commands on two clusters need no lock.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster::{self, Cluster, Identity};
use admin::failure::Failure;
use admin::output::note;
use api::connect::cluster_name;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use text_file::Readers;

use crate::local::DEMO_CLUSTER;
use crate::{data_dirs, state_dir};

/// Time for a node to answer: usually, and while an answer may be on its way over a slow link.
const ANSWER_WITHIN: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(7));
const MAX_FILE_BYTES: u64 = 1 << 20;

/// A cluster as its file has it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Known {
    pub id: String,
    nodes: Vec<String>,
    /// The paths of the certificate files. Two clusters may have different authorities.
    identity: Identity,
    pub pools: BTreeSet<String>,
}

/// The account's memory, as a command on one cluster sees it.
#[derive(Debug)]
pub struct KnownClusters {
    /// `None` if the account has no home.
    dir: Option<PathBuf>,
    /// The command's cluster, without pools.
    own: Known,
}

impl KnownClusters {
    /// Opens the memory for a command on the cluster with this id.
    pub fn new(flags: &cluster::Args, cluster: &Cluster, id: &str) -> Self {
        let mut nodes = cluster.addresses();
        nodes.sort();
        Self {
            // A service's `StateDirectory` comes without the name.
            dir: state_dir::find("preau-operator").map(|it| it.join("clusters")),
            own: Known {
                id: id.into(),
                nodes,
                identity: flags.identity(),
                pools: BTreeSet::new(),
            },
        }
    }

    /// Like [`KnownClusters::new`], and asks the cluster for its id.
    pub async fn ask(flags: &cluster::Args, cluster: &Cluster) -> Result<Self, Failure> {
        let id = cluster.status().await?.cluster_id;
        Ok(Self::new(flags, cluster, &id))
    }

    /// Returns the other clusters that have had some of these pools, with those pools alone.
    pub fn others(&self, pools: &[&str]) -> Vec<Known> {
        let dir = self.dir.iter().filter(|_| self.is_in_service());
        let files = dir.filter_map(|it| fs::read_dir(it).ok()).flatten();
        let mut all = Vec::from_iter(files.filter_map(|it| read(&it.ok()?.path())));
        all.retain_mut(|it| {
            it.pools.retain(|pool| pools.contains(&&**pool));
            it.id != self.own.id && !it.pools.is_empty()
        });
        all.sort_by(|a, b| a.id.cmp(&b.id));
        all
    }

    /// Returns those of [`KnownClusters::others`] that don't answer.
    pub async fn lost(&self, pools: &[&str]) -> Vec<Known> {
        let others = self.others(pools);
        let answers = join_all(others.iter().map(Known::answers)).await;
        let silent = others.into_iter().zip(answers).filter(|it| !it.1);
        silent.map(|it| it.0).collect()
    }

    /// Notes that the cluster has these pools. No command fails for want of a writable home.
    pub fn remember(&self, pools: &[&str]) {
        let _ = self.add(pools);
    }

    /// Notes that the cluster has got new pools, and has taken them over from `lost` clusters.
    pub fn remember_new(&self, pools: &[&str], lost: &[Known]) {
        let added = self.add(pools);
        if let Err(why) = added.and_then(|()| lost.iter().try_for_each(|it| self.forget(it))) {
            note(&format!(
                "can't remember this cluster ({why}); set XDG_STATE_HOME to a directory of your \
                 own, or use `preau restore` or `preau apply --recover` after a loss of data"
            ));
        }
    }

    /// Returns the advice for a cluster that only seems to be lost.
    pub fn if_unrelated(&self, other: &Known) -> String {
        let file = self.file(&other.id).unwrap_or_default();
        // A bundle has this text, and must not name the account.
        let home = std::env::var_os("HOME").filter(|it| !it.is_empty());
        let file = match home.and_then(|it| file.strip_prefix(it).ok()) {
            Some(rest) => Path::new("~").join(rest),
            None => file.clone(),
        };
        format!(
            "If the two clusters have no portal in common, forget that one: rm {}",
            file.display()
        )
    }

    /// A demo neither replaces a cluster, nor leaves users behind.
    fn is_in_service(&self) -> bool {
        !self.own.id.is_empty() && cluster_name(&self.own.id) != DEMO_CLUSTER
    }

    fn add(&self, pools: &[&str]) -> io::Result<()> {
        if pools.is_empty() || !self.is_in_service() {
            return Ok(());
        }
        // A caller may see only some of the pools.
        let known = read(&self.file(&self.own.id)?);
        let mut own = self.own.clone();
        own.pools.extend(known.into_iter().flat_map(|it| it.pools));
        own.pools.extend(pools.iter().map(ToString::to_string));
        self.write(&own)
    }

    fn forget(&self, lost: &Known) -> io::Result<()> {
        let file = self.file(&lost.id)?;
        let Some(mut known) = read(&file) else {
            return Ok(());
        };
        known.pools.retain(|it| !lost.pools.contains(it));
        match known.pools.is_empty() {
            true => fs::remove_file(file),
            false => self.write(&known),
        }
    }

    fn write(&self, known: &Known) -> io::Result<()> {
        let (file, bytes) = (self.file(&known.id)?, serde_json::to_vec(known)?);
        if fs::read(&file).is_ok_and(|it| it == bytes) {
            return Ok(());
        }
        let dir = text_file::dir_of(&file);
        // After `sudo`, HOME may be another account's. The account `preau` has a node's data as home.
        let nearest = dir.ancestors().find_map(|it| it.metadata().ok());
        let account = rustix::process::geteuid().as_raw();
        let is_own = nearest.is_some_and(|it| it.uid() == account || it.mode() & 0o022 == 0o022);
        if !is_own || data_dirs::around(dir).is_some() {
            let why = format!("{} belongs to a server or another account", dir.display());
            return Err(io::Error::other(why));
        }
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        text_file::replace(&file, &bytes, Readers::Owner)
    }

    fn file(&self, id: &str) -> io::Result<PathBuf> {
        let dir = self.dir.as_ref();
        let dir = dir.ok_or_else(|| io::Error::other("HOME is not set"))?;
        let name = id.replace(|it: char| !it.is_ascii_alphanumeric(), "-");
        Ok(dir.join(name + ".json"))
    }
}

impl Known {
    /// Says what the account knows of this cluster, which is lost.
    pub fn text(&self) -> String {
        let pools = Vec::from_iter(self.pools.iter().map(|it| format!("pool {it:?}")));
        let nodes = Vec::from_iter(self.nodes.iter().map(|it| cluster::host_port(it)));
        format!(
            "cluster {} had {}, and doesn't answer at {}",
            input::echo::message(&self.id),
            pools.join(" and "),
            nodes.join(", ")
        )
    }

    /// Whether the cluster still has a leader. This asks each node, because another cluster may
    /// have taken some of the addresses.
    async fn answers(&self) -> bool {
        let (usual, longest) = ANSWER_WITHIN;
        let ask = async |address: &String| {
            let node = Cluster::new([address], self.identity.options().ok()?, longest).ok()?;
            let node = node.with_usual_timeout(usual);
            let status = tokio::time::timeout(longest, node.status()).await;
            status.ok()?.ok()
        };
        let mut answers = join_all(self.nodes.iter().map(ask)).await.into_iter();
        answers.any(|it| it.is_some_and(|it| it.cluster_id == self.id && it.leader_id != 0))
    }
}

fn read(file: &Path) -> Option<Known> {
    serde_json::from_str(&text_file::read(file, MAX_FILE_BYTES).ok()?).ok()
}
