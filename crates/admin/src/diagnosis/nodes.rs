//! Problems of the nodes.

use super::problem::Problem;
use super::status::{Node, Status};

/// Entries that a node may lack before it counts as behind. A busy cluster commits this many in a
/// few seconds.
const MAX_LAG: u64 = 5_000;

/// A disk that takes longer for each write is slow, in milliseconds. Its alert has the same limit.
const MAX_SYNC_MS: u64 = 100;
/// Largest difference between clocks that is no problem. Times in the calendar have whole minutes.
const MAX_CLOCK_DIFFERENCE_MS: u64 = 1_000;
/// A node catches up within moments. Its loss of data is named for this time, in milliseconds.
const ROLLBACK_SHOWN_MS: u64 = 600_000;

fn answering(status: &Status) -> impl Iterator<Item = (u64, &Node)> {
    let nodes = status.nodes.iter().filter(|node| node.reachable);
    nodes.filter_map(|node| Some((node.node_id?, node)))
}

/// Returns why the cluster takes no change.
pub fn consensus(status: &Status) -> Option<Problem> {
    let needed = status.majority();
    if status.reachable_voters < needed && !status.commits {
        return Some(Problem::NoMajority {
            answering: status.reachable_voters,
            voters: status.voters,
            needed,
        });
    }
    match (status.leader_id, status.commits) {
        (_, true) => None,
        (None, false) => Some(Problem::NoLeader),
        (Some(leader), false) => Some(Problem::NoCommit { leader }),
    }
}

/// Returns the nodes that don't do their part.
pub fn members(status: &Status) -> Vec<Problem> {
    let mut found = Vec::new();
    for own in &status.nodes {
        if let Some((node, cluster)) = own.node_id.zip(own.claimed_by.clone()) {
            found.push(Problem::Claimed { node, cluster });
        }
        if let Some(cluster) = own.other_cluster.clone() {
            found.push(Problem::OtherCluster {
                address: own.address.clone(),
                cluster,
                member: own.node_id,
            });
        } else if let Some(node) = own.node_id.filter(|_| own.state_differs) {
            found.push(Problem::StateDiffers { node });
        // An address that no member has may be that of a node which was replaced.
        } else if !own.reachable && (own.node_id.is_some() || status.voters == 0) {
            found.push(Problem::NodeDown {
                node: own.node_id.map_or(own.address.clone(), |id| id.to_string()),
                left: status
                    .commits
                    .then(|| status.reachable_voters.saturating_sub(status.majority())),
                address: own.address.clone(),
                error: own.error.clone().unwrap_or_else(|| "no answer".into()),
            });
        }
    }
    found.extend(answering(status).filter_map(|(node, own)| {
        Some(match own.moved.clone() {
            Some([from, to]) => Problem::NodeMoved { node, from, to },
            None if own.stalled => Problem::NodeStalled { node },
            None if own.cut_off => Problem::NodeCutOff { node },
            None if own.lag > MAX_LAG => Problem::NodeBehind { node, lag: own.lag },
            None => return None,
        })
    }));
    found
}

/// Returns what may fail later.
pub fn upkeep(status: &Status) -> Vec<Problem> {
    let mut found = Vec::new();
    for (node, own) in answering(status) {
        let (entries, sync_ms) = (own.lost_entries, own.disk_sync_ms);
        if entries > 0 && own.uptime_ms < ROLLBACK_SHOWN_MS {
            found.push(Problem::DataRolledBack { node, entries });
        }
        if sync_ms > MAX_SYNC_MS {
            found.push(Problem::DiskSlow { node, sync_ms });
        }
    }
    found.extend(wrong_clocks(status));
    let expiring = status.expiring_certificates();
    found.extend(expiring.map(|(node, days)| Problem::CertificateExpires { node, days }));
    let nodes: Vec<_> = answering(status)
        .map(|(id, own)| (id, own.version.clone()))
        .collect();
    if nodes.iter().any(|(_, release)| *release != nodes[0].1) {
        found.push(Problem::MixedReleases { nodes });
    }
    found
}

/// Compares all clocks, this machine's too, with the one in the middle.
fn wrong_clocks(status: &Status) -> impl Iterator<Item = Problem> {
    let clocks = answering(status).map(|(id, own)| (Some(id), own.clock_ahead_ms));
    let mut clocks: Vec<_> = clocks.chain([(None, 0)]).collect();
    clocks.sort_by_key(|(_, ahead_ms)| *ahead_ms);
    let middle_ms = clocks[clocks.len() / 2].1;
    clocks.into_iter().filter_map(move |(node, own_ms)| {
        let ahead_ms = own_ms.saturating_sub(middle_ms);
        let is_wrong = ahead_ms.unsigned_abs() > MAX_CLOCK_DIFFERENCE_MS;
        is_wrong.then_some(Problem::ClockWrong { node, ahead_ms })
    })
}
