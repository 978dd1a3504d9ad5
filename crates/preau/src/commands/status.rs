//! `preau status`: the state of every node, pool and region.

use serde::Serialize;

use crate::cluster;
use crate::diagnosis::{Finding, NO_CLUSTER, Node, Problem, Status, Survey, diagnose};
use crate::failure::Failure;
use crate::output::pool_tables::{pools_table, regions_table};
use crate::output::pools::Pool;
use crate::output::{Output, bytes, table, thousands};

/// Show the state of every node, pool and region.
///
/// It works without a majority of the nodes too. Pools and regions are then as one node last knew them, and marked as
/// possibly out of date.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Columns:
  TERM        the election that the node knows of; a higher one is newer
  LAST ENTRY  index of the last entry in the node's log
  APPLIED     index of the last entry that the node has applied
  LAG         entries that the cluster has committed and the node has not applied
  SNAPSHOT    index of the last entry in the node's snapshot
  DISK        size of the node's data directory
  `preau pool list --help` and `preau region list --help` explain the columns of pools and regions.

Examples:
  preau status
  preau status --nodes 10.0.0.1:4501 --output json")]
pub struct Args {
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Diagnosed {
    #[serde(flatten)]
    status: Status,
    /// Problems that `preau doctor` finds in the cluster.
    findings: Vec<Finding>,
}

impl Diagnosed {
    fn text(&self) -> String {
        self.status.text(&self.findings)
    }
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let status = Survey::new(cluster).take().await?;
    let problems = diagnose(&status);
    let findings = problems.iter().filter_map(Problem::finding).collect();
    output.show(&Diagnosed { status, findings }, Diagnosed::text)
}

impl Node {
    fn row(&self) -> Vec<String> {
        let id = self.node_id.map_or("?".into(), |id| id.to_string());
        let mut row = vec![id, self.address.clone(), self.role.to_owned()];
        if self.reachable {
            let indexes = [
                self.last_log_index,
                self.applied_index,
                self.lag,
                self.snapshot_index,
            ];
            row.push(self.term.to_string());
            row.extend(indexes.map(thousands));
            row.push(bytes(self.disk_bytes));
            row.push(format!("{} s", thousands(self.uptime_ms / 1_000)));
            row.push(self.version.clone());
        }
        row
    }
}

impl Status {
    /// Returns the first line: whether the cluster works, and what to do if it doesn't.
    fn headline(&self) -> String {
        let majority = self.majority();
        if self.cluster_id.is_empty() {
            NO_CLUSTER.to_owned()
        } else if self.reachable_voters < majority {
            format!(
                "NO MAJORITY: {} of {} nodes answer, {majority} are needed. Start the others, or mend their network.\n\
                 Front-ends keep their slots until their leases expire.",
                self.reachable_voters, self.voters
            )
        } else if let Some(id) = self.leader_id.filter(|_| self.commits == Some(false)) {
            format!("NO COMMIT: node {id} leads, but the cluster takes no change")
        } else if let Some(id) = self.leader_id {
            format!("cluster {}, led by node {id}", self.cluster_id)
        } else {
            "NO LEADER: the nodes are electing one, which takes about two seconds".to_owned()
        }
    }

    fn text(&self, findings: &[Finding]) -> String {
        let mut nodes = table(&[
            ">NODE",
            "ADDRESS",
            "ROLE",
            ">TERM",
            ">LAST ENTRY",
            ">APPLIED",
            ">LAG",
            ">SNAPSHOT",
            ">DISK",
            ">UPTIME",
            "VERSION",
        ]);
        for node in &self.nodes {
            nodes.add_row(node.row());
        }
        let mut text = format!("{}\n\n{}", self.headline(), nodes.trim_fmt());
        if let Some(version) = self.cluster_version {
            text += &format!("\n\ncluster version {version}");
        }
        for finding in findings {
            text += &format!("\n\n{}", finding.text());
        }
        let budget = self.budget.as_ref();
        if let Some(budget) = budget.filter(|budget| !budget.pools.is_empty()) {
            if self.stale {
                text += "\n\nNo leader answered: these pools and regions are from one node, and may be out of date.";
            }
            let pools = pools_table(&budget.pools).trim_fmt();
            let regions = regions_table(&budget.pools).trim_fmt();
            for portals in budget.pools.iter().map(Pool::portals_text) {
                if !portals.is_empty() {
                    text += &format!("\n\n{portals}");
                }
            }
            text += &format!("\n\n{pools}\n\n{regions}");
            let classes = budget.pools.iter().flat_map(Pool::class_modes);
            let classes: Vec<String> = classes.collect();
            if !classes.is_empty() {
                text += &format!("\n\n{}", classes.join("\n"));
            }
        }
        text
    }
}
