//! The nodes' answers to a survey, sorted by the cluster that each belongs to.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::v1;

use crate::cluster::host_port;
use crate::failure::Failure;

/// Nodes that answered, and nodes that did not.
#[derive(Default)]
pub(super) struct Answers {
    /// The nodes of the surveyed cluster, and those without one. By node id.
    pub nodes: BTreeMap<u64, Answer>,
    /// Nodes of other clusters.
    pub foreign: Vec<Answer>,
    /// Addresses that did not answer, and why.
    pub silent: Vec<(String, Failure)>,
    /// Time that the first answer took.
    pub quickest: Option<Duration>,
    /// Id of the surveyed cluster, once a node has named one.
    cluster_id: Option<String>,
}

pub(super) struct Answer {
    pub address: String,
    pub status: v1::StatusResponse,
    pub clock_ahead_ms: i64,
    /// When the node last applied an entry, by this machine's clock.
    pub applied_unix_ms: Option<i64>,
}

impl Answers {
    /// Adds the answers to one round of calls. Ids, terms and indexes mean nothing across clusters.
    pub fn add(&mut self, mut round: Vec<Answer>) {
        self.cluster_id = self.cluster_id.take().or_else(|| largest(&round));
        // A node without a cluster may have been given a member's id.
        round.sort_by_key(|it| it.status.cluster_id.is_empty());
        for answer in round {
            let (id, cluster) = (answer.status.node_id, &answer.status.cluster_id);
            let known = self.nodes.get(&id);
            if !cluster.is_empty() && self.cluster_id.as_ref() != Some(cluster) {
                self.foreign.push(answer);
            } else if cluster.is_empty() && known.is_some_and(|it| it.status.cluster_id != *cluster)
            {
                let why = format!("a second node {id} answers there, which has no data");
                self.silent.push((answer.address, Failure::operation(why)));
            } else {
                self.nodes.insert(id, answer);
            }
        }
    }

    /// Whether a member's address is silent, or has a node of another cluster.
    pub fn has_failed(&self, address: &str) -> bool {
        let foreign = self.foreign.iter().map(|it| &it.address);
        let mut failed = self.silent.iter().map(|it| &it.0).chain(foreign);
        failed.any(|it| host_port(it) == address)
    }

    /// Counts a member as silent if another node answers at its address.
    pub fn add_displaced(&mut self, members: &BTreeMap<u64, String>) {
        for (id, address) in members
            .iter()
            .filter(|(id, _)| !self.nodes.contains_key(id))
        {
            let is_there = |it: &&Answer| host_port(&it.address) == address;
            if let Some(other) = self.nodes.values().find(is_there) {
                let other = other.status.node_id;
                let why = format!("node {other} answers there instead of node {id}");
                self.silent.push((address.clone(), Failure::operation(why)));
            }
        }
    }
}

/// Returns the cluster of which most nodes have answered, and then that with the most members.
fn largest(round: &[Answer]) -> Option<String> {
    let answering = |cluster: &str| {
        let own = round.iter().filter(|it| it.status.cluster_id == cluster);
        BTreeSet::from_iter(own.map(|it| it.status.node_id)).len()
    };
    let named = round.iter().filter(|it| !it.status.cluster_id.is_empty());
    let largest = named.max_by_key(|it| {
        let (cluster, members) = (&it.status.cluster_id, it.status.members.len());
        (answering(cluster), members, Reverse(&it.address))
    });
    largest.map(|it| it.status.cluster_id.clone())
}
