//! A local cluster whose nodes are processes of `preau serve`.

use std::path::{Path, PathBuf};
use std::process::Command;

use admin::failure::Failure;

use super::home::Home;
use super::processes::Processes;

/// Three node processes. Dropping this stops them.
#[derive(Debug)]
pub struct Children {
    // Fields drop in this order: the processes must stop before the home deletes its directory.
    processes: Processes,
    home: Home,
    preau: PathBuf,
    flags: Vec<String>,
}

impl Children {
    /// Starts the nodes with the binary `preau`, and makes them a cluster. Each `preau serve` gets `flags`.
    pub async fn start(preau: &Path, home: Home, flags: &[String]) -> Result<Self, Failure> {
        let mut this = Self {
            processes: Processes::default(),
            home,
            preau: preau.to_owned(),
            flags: flags.to_vec(),
        };
        for (id, _) in this.home.nodes() {
            this.start_node(id)?;
        }
        let formed = tokio::select! {
            formed = this.home.form() => formed,
            ended = this.processes.ended() => Err(ended),
        };
        formed.map(|()| this)
    }

    /// Starts a node that is stopped. This empties its log file.
    ///
    /// # Errors
    /// Where there is no such node, or its process can't start.
    pub fn start_node(&mut self, id: u64) -> Result<(), Failure> {
        let node = self.home.nodes().find(|(known, _)| *known == id);
        let (_, address) =
            node.ok_or_else(|| Failure::operation(format!("there is no node {id}")))?;
        let mut command = Command::new(&self.preau);
        command
            .arg("serve")
            .args(["--node-id", &id.to_string()])
            .args(["--listen", &address.to_string()])
            .arg("--data-dir")
            .arg(self.data(id))
            .args(&self.flags);
        // Variables such as PREAU_DATA_DIR configure the user's own nodes.
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("PREAU_") {
                command.env_remove(name);
            }
        }
        self.processes.start(name(id), command, self.log(id))
    }

    /// Stops a node, and waits until its process has ended.
    ///
    /// # Errors
    /// Where the node does not run, or takes too long.
    pub async fn stop_node(&mut self, id: u64) -> Result<(), Failure> {
        self.processes.stop(&name(id)).await
    }

    /// Kills a node, as a crash would.
    ///
    /// # Errors
    /// As [`Children::stop_node`].
    pub async fn kill_node(&mut self, id: u64) -> Result<(), Failure> {
        self.processes.kill(&name(id)).await
    }

    /// Returns the process id of a node that runs.
    pub fn pid(&self, id: u64) -> Option<u32> {
        self.processes.pid(&name(id))
    }

    /// Returns a node's data directory.
    pub fn data(&self, id: u64) -> PathBuf {
        self.home.node_dir(id)
    }

    /// Returns the file with a node's log since its last start.
    pub fn log(&self, id: u64) -> PathBuf {
        self.data(id).with_extension("log")
    }

    /// Returns the nodes' addresses, by id from 1.
    pub fn addresses(&self) -> Vec<String> {
        self.home.addresses()
    }

    /// Waits until a node ends by itself, and returns why.
    pub async fn ended(&mut self) -> Failure {
        self.processes.ended().await
    }

    /// Checks that no node has ended by itself.
    ///
    /// # Errors
    /// Where one has: its exit status and the last lines of its log.
    pub fn check(&mut self) -> Result<(), Failure> {
        self.processes.check()
    }
}

fn name(id: u64) -> String {
    format!("node {id}")
}
