//! A machine whose portals name no gate.

use std::path::{Path, PathBuf};
use std::process::Command;

use futures_util::future::join_all;
use rustix::process::Signal;
use testkit::paths::program;
use testkit::site::{POOL, REGION};
use testkit::{Cluster, Process, local_gates};

use super::KINDS;
use super::pupil::Pupil;
use crate::connected_portal::{launch, portal_command};
use crate::site::run;

/// An account with its own state, and a cluster with one slot for each kind of portal.
pub struct Machine {
    pub cluster: Cluster,
}

impl Machine {
    pub async fn start(nodes: u64) -> Self {
        let cluster = Cluster::start(nodes).await;
        let budget = format!(
            "[[pool]]\nname = '{POOL}'\ncapacity = 5\nregion = [{{ name = '{REGION}', nominal = 5 }}]
            class = [{{ name = 'everyone' }}, {{ name = 'teachers', priority = 'first' }}, {{ name = 'lessons' }}]"
        );
        cluster.preau_with(&["apply", "-f", "-"], &budget).ok();
        Self { cluster }
    }

    pub fn with_variables(&self, mut command: Command) -> Command {
        command
            .env("PREAU_PROGRAM", program())
            .env("PREAU_NODES", self.cluster.addresses().join(","))
            .envs([("PREAU_POOL", POOL), ("PREAU_REGION", REGION)])
            .env("XDG_STATE_HOME", self.cluster.file("state"));
        command
    }

    pub async fn portal(&self, dir: &Path, portal: (&str, u16), context: &str) -> Process {
        let mut command = self.with_variables(portal_command(dir, portal, "refuse"));
        command.env("CONTEXT", context).env("WORKERS", "4");
        let log = self.cluster.file(&format!("{}.log", portal.0));
        launch(command, portal, &log).await
    }

    pub async fn portals(&self, dir: &Path, ports: [u16; 5]) -> Vec<Process> {
        let all = KINDS.into_iter().zip(ports);
        join_all(all.map(|portal| self.portal(dir, portal, ""))).await
    }

    pub fn attach(&self) -> Command {
        let mut command = self.with_variables(Command::new(program()));
        command.args(["gate", "attach", "--output=json"]);
        command
    }

    pub fn file_of_gate(&self, name: &str) -> PathBuf {
        let found = run(&mut self.attach()).unwrap();
        let found: serde_json::Value = serde_json::from_str(&found).unwrap();
        found[name].as_str().unwrap().into()
    }

    pub fn signal_gate(&self, signal: Signal) -> usize {
        local_gates::signal(&self.cluster.file("state"), signal)
    }

    /// Returns the number of the gate's sessions, as the cluster knows it.
    pub async fn sessions(&self) -> Vec<u64> {
        let leases = self.cluster.leases(POOL).await;
        Vec::from_iter(
            leases
                .iter()
                .map(|it| it.report.as_ref().map_or(0, |it| it.in_use)),
        )
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.signal_gate(Signal::KILL);
    }
}

pub async fn fill(ports: [u16; 5]) -> Vec<Pupil> {
    let all = KINDS.iter().zip(ports);
    join_all(all.map(|(kind, port)| Pupil::enter(port, kind, port))).await
}
