//! Holds `preau doctor` to account: it must name a fault that lasts and hurts, and be clean again
//! after the repair.

use std::time::{Duration, Instant};

use serde::Deserialize;
use tokio::process::Command;
use tokio::time::sleep;

use super::{ActiveFault, Fault, Nemesis, Undo};
use crate::cluster::OPERATOR;

/// A fault that lasts this long must be named.
pub const NAMED_AFTER: Duration = Duration::from_secs(15);
/// A cluster that carries out no request for this time has no service, in nanoseconds.
const OUTAGE_NS: u64 = 10_000_000_000;
const CLEAN_WITHIN: Duration = Duration::from_secs(15);

#[derive(Deserialize)]
struct Report {
    findings: Vec<Finding>,
}

#[derive(Deserialize)]
struct Finding {
    severity: String,
    problem: String,
}

impl Nemesis {
    /// Checks that the diagnosis names the faults that are in force.
    pub async fn expect_diagnosis(&mut self, active: &[ActiveFault]) -> Result<(), String> {
        let mut down = self.cluster.ids();
        down.retain(|&id| {
            let pauses = |one: &ActiveFault| {
                matches!(&one.undo, Undo::ResumeNodes(ids) if ids.contains(&id))
            };
            !self.cluster.is_running(id) || active.iter().any(pauses)
        });
        let errors = self.errors_of_nodes().await?;
        eprintln!("          doctor: {errors:?}");
        let parts = |one: &ActiveFault| {
            matches!(
                one.fault,
                Fault::IsolateLeader | Fault::Partition | Fault::OneWay
            )
        };
        let since_ns = self.recorder.now().saturating_sub(OUTAGE_NS);
        let hurts = active.iter().any(parts) || !self.recorder.served_since(since_ns);
        let text = errors.join(" ");
        let is_named = |id: &u64| {
            let address = self.cluster.address(*id);
            address.is_ok_and(|address| text.contains(&address))
        };
        if hurts && errors.is_empty() || !down.iter().all(is_named) {
            let faults = Vec::from_iter(active.iter().map(|one| one.fault.name()));
            return Err(format!("doctor overlooks {faults:?}, and says: {errors:?}"));
        }
        Ok(())
    }

    /// Checks that the diagnosis becomes clean.
    pub async fn expect_clean_diagnosis(&self) -> Result<(), String> {
        let end = Instant::now() + CLEAN_WITHIN;
        loop {
            let errors = self.errors_of_nodes().await?;
            match errors.is_empty() {
                true => return Ok(()),
                false if Instant::now() > end => {
                    return Err(format!("after the repair, doctor still says: {errors:?}"));
                }
                false => sleep(Duration::from_millis(500)).await,
            }
        }
    }

    /// Leaves out what the load does on purpose: its front-ends crash all the time, and its regions
    /// wait for slots that they have lent. The checkers of sharing judge that wait.
    async fn errors_of_nodes(&self) -> Result<Vec<String>, String> {
        let files = self.cluster.certificate_files(OPERATOR);
        let ran = Command::new(&self.new_binary)
            .args(["doctor", "--output", "json"])
            .env(
                "PREAU_NODES",
                self.cluster.connections.addresses().join(","),
            )
            .env("PREAU_TLS_CA", &files.ca)
            .env("PREAU_TLS_CERT", &files.cert)
            .env("PREAU_TLS_KEY", &files.key)
            .output()
            .await
            .map_err(|error| format!("can't run doctor: {error}"))?;
        let report: Report = serde_json::from_slice(&ran.stdout)
            .map_err(|_| format!("doctor failed: {}", String::from_utf8_lossy(&ran.stderr)))?;
        let errors = report.findings.into_iter().filter(|one| {
            let is_of_gate =
                one.problem.starts_with("Gate ") || one.problem.contains("gates report");
            let is_of_lending = one.problem.contains("users wait for guaranteed slots");
            one.severity == "error" && !is_of_gate && !is_of_lending
        });
        Ok(errors.map(|one| one.problem).collect())
    }
}
