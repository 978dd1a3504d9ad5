//! Starts `preau serve`, and makes nodes a cluster.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use api::v1;
use api::v1::cluster_service_client::ClusterServiceClient;
use client::Nodes;
use rustix::process::Signal;

use crate::certificates::{self, ADMIN};
use crate::command::without_settings;
use crate::ports::free_address;
use crate::process::Process;
use crate::reads;
use crate::wait::{TIMEOUT, within};

/// A node, running or not. A change of its fields applies at its next start.
#[derive(Debug)]
pub struct Node {
    /// Its id in the cluster.
    pub id: u64,
    /// Address at which others reach it.
    pub address: String,
    /// Address on which it listens, if a proxy stands before it.
    pub listen: Option<String>,
    /// Data directory.
    pub data: PathBuf,
    /// File with the log of all its starts.
    pub log: PathBuf,
    /// Folder with its certificate and the admin's, for TLS.
    pub certificates: Option<PathBuf>,
    /// Further flags of `preau serve`.
    pub flags: Vec<String>,
    /// Its process. `None` kills it.
    pub process: Option<Process>,
}

impl Node {
    /// Returns a node on a free port, with its files in `dir`. It has yet to start.
    pub fn new(id: u64, dir: &Path) -> Self {
        Self {
            id,
            address: free_address(),
            listen: None,
            data: dir.join(format!("node-{id}")),
            log: dir.join(format!("node-{id}.log")),
            certificates: None,
            flags: Vec::new(),
            process: None,
        }
    }

    /// Starts the node. `preau` is the command up to the word `serve`, and `change` has the last
    /// word on it.
    pub fn start(
        &mut self,
        preau: Command,
        change: impl FnOnce(&mut Command),
    ) -> Result<(), String> {
        if self.is_running() {
            return Err(format!("node {} runs already", self.id));
        }
        let (mut command, tls) = (without_settings(preau), self.certificates.as_deref());
        command.args(["serve", "--node-id", &self.id.to_string()]);
        match &self.listen {
            Some(listen) => command.args(["--listen", listen, "--advertise", &self.address]),
            None => command.args(["--listen", &self.address]),
        };
        command.arg("--data-dir").arg(&self.data).args(&self.flags);
        command.args(certificates::flags(tls, &format!("node-{}", self.id)));
        command.args(tls.map(|_| format!("--first-admin={ADMIN}")));
        self.process = Some(Process::start_with(&mut command, &self.log, change)?);
        Ok(())
    }

    /// Whether the node was started and has not ended.
    pub fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|it| it.check().is_ok())
    }

    /// Returns the id of its process.
    pub fn pid(&self) -> Option<u32> {
        Some(self.process.as_ref()?.child.id())
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) -> Result<(), String> {
        self.process.as_ref().ok_or(self.stopped())?.signal(signal)
    }

    /// Takes the process, to stop it or wait for it.
    pub fn take(&mut self) -> Result<Process, String> {
        self.process.take().ok_or(self.stopped())
    }

    fn stopped(&self) -> String {
        format!("node {} doesn't run", self.id)
    }

    /// Returns the admin's client for this node alone.
    pub fn client(&self) -> Result<Nodes, String> {
        let options = certificates::options(self.certificates.as_deref(), ADMIN)?;
        Nodes::with([&self.address], options).map_err(|error| error.to_string())
    }

    /// Asks the node for its status.
    pub async fn status(&self) -> Result<v1::StatusResponse, String> {
        reads::status(&self.client()?).await
    }

    /// Waits until the node answers. Fails at once if it ends instead.
    pub async fn wait_until_up(&mut self, timeout: Duration) -> Result<(), String> {
        within(
            timeout,
            &format!("node {} answers", self.id),
            async || match self.process.as_mut().map(Process::check) {
                Some(Err(ended)) => Ok(Err(ended)),
                _ => self.status().await.map(|_| Ok(())),
            },
        )
        .await?
    }
}

/// Makes nodes that were started without data one cluster, and waits until all have stored that.
pub async fn found(mut nodes: Vec<&mut Node>) -> Result<(), String> {
    let mut request = v1::InitRequest::default();
    for node in &mut nodes {
        node.wait_until_up(TIMEOUT).await?;
        let (node_id, address) = (node.id, node.address.clone());
        request.members.push(v1::MemberAddress { node_id, address });
    }
    let first = nodes.first().ok_or("a cluster needs a node")?.client()?;
    // Outside `call`, which would repeat it on a slow disk.
    let channel = first.call(TIMEOUT, async |channel| Ok(channel)).await;
    let mut cluster = ClusterServiceClient::new(channel.map_err(|error| error.to_string())?);
    let founded = cluster.init(request).await;
    founded.map_err(|error| format!("init: {error}"))?;
    stored_everywhere(&Vec::from_iter(nodes.iter().map(|node| &**node))).await
}

/// Waits until every member has the leader's committed entries on its disk. A node may apply an
/// entry before that, and lacks it again after a kill.
pub(crate) async fn stored_everywhere(nodes: &[&Node]) -> Result<(), String> {
    within(TIMEOUT, "the log on every disk", async || {
        let id = leader(nodes).await?;
        let leader = nodes.iter().find(|node| node.id == id).ok_or("no leader")?;
        let status = leader.status().await?;
        let has_it = |it: &v1::Member| it.matched_index >= Some(status.committed_index);
        let is_stored = status.members.iter().all(has_it);
        is_stored.then_some(()).ok_or(format!("{status:?}"))
    })
    .await
}

/// Waits until a running node leads, and returns its id. If two believe that they lead, the higher
/// term counts.
pub(crate) async fn leader(nodes: &[&Node]) -> Result<u64, String> {
    within(TIMEOUT, "a leader", async || {
        let mut best = None;
        for node in nodes.iter().filter(|node| node.process.is_some()) {
            if let Ok(status) = node.status().await
                && status.role() == v1::NodeRole::Leader
            {
                best = best.max(Some((status.term, node.id)));
            }
        }
        best.map(|(_, id)| id).ok_or("none".to_owned())
    })
    .await
}
