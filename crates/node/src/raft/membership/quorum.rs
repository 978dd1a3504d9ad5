//! Checks that the members on which a change depends are working.
//!
//! Raft goes by new members as soon as their entry is in the log. If a majority of them is down,
//! nothing commits any more, not even a change back.

use std::collections::BTreeSet;

use openraft::Instant as _;
use tokio::time::timeout;

use super::{MemberError, Members};
use crate::raft::leader_lease::{longest_silence, until_next_answer};
use crate::raft::status::{answered_at, matched_index, wait_until};
use crate::raft::types::Metrics;

impl Members {
    /// Refuses a change unless a majority of the voters that it leaves is working.
    pub(super) async fn check_quorum(&self, voters: &BTreeSet<u64>) -> Result<(), MemberError> {
        let (needed, all) = (voters.len() / 2 + 1, voters.len());
        let harm = format!(
            "the cluster would stop, because it would need {needed} of its {all} voters; \
             nothing has changed"
        );
        self.check_working(voters, needed, &harm).await
    }

    /// Refuses to cut these voters off, unless a majority of all voters goes on working.
    pub async fn check_quorum_without(
        &self,
        lost: &BTreeSet<u64>,
        cure: &str,
    ) -> Result<(), MemberError> {
        let metrics = self.metrics_as_leader()?;
        let voters = BTreeSet::from_iter(metrics.membership_config.voter_ids());
        let (needed, left) = (voters.len() / 2 + 1, &voters - lost);
        if left == voters {
            return Ok(());
        }
        let harm = format!(
            "the cluster would stop without {}; nothing has changed",
            named(&metrics, &Vec::from_iter(&voters & lost))
        );
        if left.len() < needed {
            return Err(MemberError::Refused(format!("{harm}. {cure}")));
        }
        self.check_working(&left, needed, &harm).await
    }

    /// Writes an empty entry, and waits until `needed` of these nodes have it on their disks. An
    /// earlier answer proves nothing: the node may have died since, or its disk may hang.
    pub(super) async fn check_working(
        &self,
        nodes: &BTreeSet<u64>,
        needed: usize,
        harm: &str,
    ) -> Result<(), MemberError> {
        until_next_answer(&self.raft).await;
        let before = self.metrics_as_leader()?.last_log_index;
        let lacks = |metrics: &Metrics, id: &u64| matched_index(metrics, *id) <= before;
        let is_enough = |it: &Metrics| nodes.iter().filter(|id| !lacks(it, id)).count() >= needed;
        let within = 2 * longest_silence(&self.raft);
        let stored = async {
            self.raft.write_blank().await?;
            Ok::<_, MemberError>(wait_until(&self.raft, is_enough).await)
        };
        if let Ok(stored) = timeout(within, stored).await {
            return match stored? {
                true => Ok(()),
                false => Err(MemberError::stopped("raft has stopped")),
            };
        }
        let metrics = self.metrics_as_leader()?;
        let is_silent = |id: &u64| {
            let answered = answered_at(&metrics, *id);
            answered.is_none_or(|at| at.elapsed() >= within / 2)
        };
        // Without a majority of today's voters, the entry is stuck although `nodes` may have it.
        let voters = BTreeSet::from_iter(metrics.membership_config.voter_ids());
        let (suspects, harm, cure) = match metrics.cluster_committed.map(|it| it.index) > before {
            true => (nodes.clone(), harm, "Start, replace or remove"),
            false => (voters, "no change is possible without a majority", "Start"),
        };
        let lacking = suspects.into_iter().filter(|id| lacks(&metrics, id));
        let (down, behind): (Vec<u64>, Vec<u64>) = lacking.partition(is_silent);
        if down.is_empty() && behind.is_empty() {
            // They have answered at the last moment.
            return Ok(());
        }
        Err(match down.is_empty() {
            true => MemberError::Refused(format!(
                "{} stored no new log entry within {within:.0?}: {harm}. Retry once `preau member \
                 list` shows no lag",
                named(&metrics, &behind)
            )),
            false => MemberError::Unreachable(format!(
                "{} did not answer within {within:.0?}: {harm}. {cure} the node that is down \
                 first",
                named(&metrics, &down)
            )),
        })
    }
}

/// Returns a text such as `node 2 at a:4501 and node 3 at b:4501`.
fn named(metrics: &Metrics, nodes: &[u64]) -> String {
    let name = |id| match metrics.membership_config.get_node(id) {
        Some(node) => format!("node {id} at {}", node.addr),
        None => format!("node {id}"),
    };
    Vec::from_iter(nodes.iter().map(name)).join(" and ")
}
