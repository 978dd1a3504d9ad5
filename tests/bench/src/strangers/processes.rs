//! Starts the processes of the strangers, one for each node.

use std::path::{Path, PathBuf};
use std::process::Command;

use preau::test_support::Failure;
use testkit::Process;

use super::Args;
use super::attack::Attack;
use crate::targets::cluster::Cluster;

/// Processes that attack the nodes.
pub struct Strangers {
    processes: Vec<Process>,
    /// Name and log of each process. It prints there what it did.
    logs: Vec<(String, PathBuf)>,
}

impl Strangers {
    /// Starts to attack all nodes. The logs are in `dir`.
    pub fn start(cluster: &Cluster, args: &Args, dir: &Path) -> Result<Self, Failure> {
        let program = std::env::current_exe()
            .map_err(|e| Failure::operation(format!("can't find this program's file: {e}")))?;
        let certificates = cluster.certificates();
        let certificates =
            certificates.ok_or_else(|| Failure::operation("the nodes don't use TLS"))?;
        let nodes = cluster.addresses();
        let (mut processes, mut logs) = (Vec::new(), Vec::new());
        for (number, node) in (0..).zip(&nodes) {
            // The first nodes get one more if the number can't be divided.
            let share = |all: u32| (all + nodes.len() as u32 - 1 - number) / nodes.len() as u32;
            // Strangers have their own processors in real life. Here they get what the others leave. A lower
            // priority alone wouldn't do: Linux lets such a process finish its slice of up to 3 ms.
            let mut command = Command::new("chrt");
            command
                .args(["--idle", "0"])
                .arg(&program)
                .args(["attack", "--node", node])
                .arg("--certificates")
                .arg(certificates)
                .args(["--idle", &share(args.idle).to_string()])
                .args(["--idle-s", &args.idle_s.to_string()])
                .args(["--active", &share(args.active).to_string()]);
            let name = format!("the strangers at {node}");
            let log = dir.join(format!("strangers-{number}.log"));
            processes.push(Process::start(&mut command, &log).map_err(Failure::operation)?);
            logs.push((name, log));
        }
        Ok(Self { processes, logs })
    }

    /// Ends the attack, and returns what the strangers did.
    ///
    /// # Errors
    /// If a process ended by itself or printed nothing.
    pub async fn stop(&mut self) -> Result<Attack, Failure> {
        let mut all = Attack::default();
        for (mut process, (name, log)) in self.processes.drain(..).zip(&self.logs) {
            process.check().map_err(Failure::operation)?;
            process
                .terminate(testkit::TIMEOUT)
                .await
                .map_err(Failure::operation)?;
            let text = std::fs::read_to_string(log).unwrap_or_default();
            let attack = last(&text);
            all.append(attack.ok_or_else(|| Failure::operation(format!("{name} did nothing")))?);
        }
        Ok(all)
    }
}

/// Parses the last complete line of a log.
fn last(log: &str) -> Option<Attack> {
    let mut lines = log.lines().rev();
    lines.find_map(|line| serde_json::from_str(line).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_complete_line_counts() {
        let line = |most_idle| {
            let attack = Attack {
                most_idle,
                ..Attack::default()
            };
            serde_json::to_string(&attack).unwrap()
        };
        let log = format!("{}\n{}\n{{\"idle\":", line(1), line(2));
        assert_eq!(last(&log).map(|attack| attack.most_idle), Some(2));
        assert_eq!(last("error"), None);
    }
}
