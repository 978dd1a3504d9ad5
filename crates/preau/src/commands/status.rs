//! `preau status`: the state of every node, pool and region.

use std::collections::BTreeMap;

use admin::cluster;
use admin::diagnosis::{
    Finding, GateRelease, Holdback, NO_CLUSTER, Node, Observer, Report, Status, Survey, diagnose,
    shortages,
};
use admin::failure::Failure;
use admin::output::hosts::hosts_text;
use admin::output::limits::{RegionLimits, limits_text};
use admin::output::overrides::overrides_text;
use admin::output::pool_tables::{pools_table, regions_table};
use admin::output::pools::Pool;
use admin::output::{Output, bytes, table, thousands};
use serde::Serialize;

/// Show the state of every node, gate, pool and region.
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
    /// The symptoms and the gates' problems among them, with their codes.
    reports: Vec<Report>,
    observers: Vec<Observer>,
    releases: Vec<GateRelease>,
    /// The nodes that hold the cluster version back.
    holdbacks: Vec<Holdback>,
    limits: Vec<RegionLimits>,
}

impl Diagnosed {
    fn text(&self) -> String {
        let observers = self.observers.iter().map(|it| format!("\n\n{}", it.text()));
        text(self) + &String::from_iter(observers)
    }
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let mut survey = Survey::new(cluster.clone());
    let status = survey.take().await?;
    let pools = status.budget.iter().flat_map(|it| &it.pools);
    crate::known_clusters::KnownClusters::new(&args.cluster, &cluster, &status.cluster_id)
        .remember(&Vec::from_iter(pools.map(|it| &*it.name)));
    let outcome = survey.outcome(&status).await;
    let diagnosed = Diagnosed {
        findings: outcome.findings(diagnose(&status)),
        reports: outcome.reports,
        observers: outcome.observers,
        releases: outcome.releases,
        limits: outcome.limits,
        holdbacks: Holdback::all(&status),
        status,
    };
    output.show(&diagnosed, Diagnosed::text)
}

fn node_row(node: &Node) -> Vec<String> {
    let id = node.node_id.map_or("?".into(), |id| id.to_string());
    let mut row = vec![id, node.address.clone(), node.role.to_owned()];
    if node.reachable {
        let indexes = [
            node.last_log_index,
            node.applied_index,
            node.lag,
            node.snapshot_index,
        ];
        row.push(node.term.to_string());
        row.extend(indexes.map(thousands));
        row.push(bytes(node.disk_bytes));
        row.push(format!("{} s", thousands(node.uptime_ms / 1_000)));
        row.push(node.version.clone());
    }
    row
}

/// Returns the first line: whether the cluster works, and what to do if it doesn't.
fn headline(status: &Status) -> String {
    let majority = status.majority();
    if status.cluster_id.is_empty() {
        NO_CLUSTER.to_owned()
    } else if status.reachable_voters < majority && !status.commits {
        format!(
            "NO MAJORITY: {} of {} nodes answer, {majority} are needed. Start the others, or mend their network.\n\
             Front-ends keep their slots until their leases expire.",
            status.reachable_voters, status.voters
        )
    } else if status
        .nodes
        .iter()
        .any(|it| it.other_cluster.is_some() || it.claimed_by.is_some())
    {
        format!(
            "TWO CLUSTERS: cluster {} shares an address with another",
            status.cluster_id
        )
    } else if let Some(id) = status.leader_id.filter(|_| !status.commits) {
        format!("NO COMMIT: node {id} leads, but the cluster takes no change")
    } else if let Some(id) = status.leader_id {
        format!("cluster {}, led by node {id}", status.cluster_id)
    } else if status.commits {
        format!("cluster {}", status.cluster_id)
    } else {
        "NO LEADER: the nodes are electing one, which takes a second or two".to_owned()
    }
}

/// Lists the gates, in one row for each region, site and release.
fn gates_text(status: &Status, releases: &[GateRelease]) -> Option<String> {
    let mut rows = BTreeMap::<_, Vec<&str>>::new();
    for it in releases {
        let site = it.site.as_deref().unwrap_or_default();
        rows.entry([&*it.pool, &it.region, site, &it.release])
            .or_default()
            .push(&it.gate);
    }
    for it in &status.gates {
        if !releases
            .iter()
            .any(|own| own.gate == it.holder && own.pool == it.pool)
        {
            rows.entry([&*it.pool, &it.region, "", "no report"])
                .or_default()
                .push(&it.holder);
        }
    }
    let mut gates = table(&["POOL", "REGION", "SITE", "VERSION", "GATES"]);
    for (row, names) in &rows {
        gates.add_row(
            row.iter()
                .copied()
                .chain([&*names.join(", ")])
                .map(str::to_owned),
        );
    }
    (!rows.is_empty()).then(|| gates.trim_fmt())
}

fn text(all: &Diagnosed) -> String {
    let (status, findings) = (&all.status, &all.findings);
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
    for node in &status.nodes {
        nodes.add_row(node_row(node));
    }
    let mut text = format!("{}\n\n{}", headline(status), nodes.trim_fmt());
    if let Some(version) = status.cluster_version {
        text += &format!("\n\ncluster version {version}");
    }
    if !all.holdbacks.is_empty() {
        let reasons = Vec::from_iter(all.holdbacks.iter().map(Holdback::text));
        text += &format!(", held back because {}", reasons.join(", and "));
    }
    text.extend(gates_text(status, &all.releases).map(|it| format!("\n\n{it}")));
    for finding in findings {
        text += &format!("\n\n{}", finding.text());
    }
    let budget = status.budget.as_ref();
    if let Some(budget) = budget.filter(|budget| !budget.pools.is_empty()) {
        if status.stale {
            text += "\n\nNo leader answered: these pools and regions are from one node, and may be out of date.";
        }
        let pools = pools_table(&budget.pools).trim_fmt();
        let regions = regions_table(&budget.pools).trim_fmt();
        for portals in budget.pools.iter().map(Pool::portals_text) {
            if !portals.is_empty() {
                text += &format!("\n\n{portals}");
            }
        }
        let tables = [pools, hosts_text(&budget.pools), regions].into_iter();
        text.extend(
            tables
                .filter(|it| !it.is_empty())
                .map(|it| format!("\n\n{it}")),
        );
        text += &limits_text(&all.limits);
        let short = [
            shortages(&budget.pools, &all.limits),
            admin::diagnosis::bindings(&all.limits),
        ]
        .concat();
        if !short.is_empty() && !status.stale {
            text += &format!("\n\n{}", short.join("\n"));
        }
        for pool in &budget.pools {
            let mut timed = pool.overrides.clone();
            timed.retain(|it| it.until_unix_s.is_some());
            if !timed.is_empty() {
                let (name, table) = (&pool.name, overrides_text(&timed));
                text += &format!("\n\nIn pool {name:?}, these end by themselves:\n{table}");
            }
        }
        let classes = budget.pools.iter().flat_map(Pool::class_modes);
        let classes: Vec<String> = classes.collect();
        if !classes.is_empty() {
            text += &format!("\n\n{}", classes.join("\n"));
        }
    }
    text
}
