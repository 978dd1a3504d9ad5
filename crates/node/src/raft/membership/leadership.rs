//! Hands leadership to another member.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::timeout;

use super::{CAUGHT_UP, MemberError, Members, lag};
use crate::raft::status::{answered_at, wait_until};
use crate::raft::types::Metrics;

/// How long the new leader may take until it leads.
const LEADS_WITHIN: Duration = Duration::from_secs(4);
/// How long a leader that stops waits for the new one, which takes two round trips.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(2);

impl Members {
    /// Hands leadership to the voter `to`, or to the one with the most entries if `to` is 0. Returns the new leader.
    ///
    /// # Errors
    /// If the node is not a voter, has not caught up, or does not take over in time.
    pub async fn transfer_leadership(
        &self,
        to: u64,
        record: impl Future<Output = Result<(), MemberError>>,
    ) -> Result<u64, MemberError> {
        let _changing = self.start_change()?;
        let metrics = self.metrics_as_leader()?;
        let members = &metrics.membership_config;
        // A leader takes no writes while it waits for its successor.
        let is_candidate = |&id: &u64| id != metrics.id && [0, id].contains(&to);
        let candidates = BTreeSet::from_iter(members.voter_ids().filter(is_candidate));
        if !candidates.is_empty() {
            let harm = format!("node {} stays the leader", metrics.id);
            self.check_working(&candidates, 1, &harm).await?;
        }
        let metrics = self.metrics_as_leader()?;
        let to = match to {
            0 => successor(&metrics).ok_or_else(|| {
                MemberError::Refused("no other voter has caught up; retry later".into())
            })?,
            to if members.get_node(&to).is_none() => return Err(MemberError::NoSuchMember(to)),
            to if !members.voter_ids().any(|id| id == to) => {
                return Err(MemberError::Refused(format!(
                    "node {to} has no vote; promote it first"
                )));
            }
            to => to,
        };
        if to == metrics.id {
            return Ok(to);
        }
        record.await?;
        self.make_leader(to).await?;
        Ok(to)
    }

    /// Hands leadership over before this node stops, if it leads and another voter has caught up. It tries once: the
    /// other members can elect a leader without its help.
    pub async fn hand_over_leadership(&self) {
        let Some(to) = self.metrics_as_leader().ok().as_ref().and_then(successor) else {
            return;
        };
        match timeout(HAND_OVER_WITHIN, self.make_leader(to)).await {
            Ok(Ok(())) => tracing::info!(to, "handed leadership over"),
            Ok(Err(error)) => tracing::warn!(to, %error, "failed to hand leadership over"),
            Err(_) => tracing::warn!(to, "timed out handing leadership over"),
        }
    }

    async fn make_leader(&self, to: u64) -> Result<(), MemberError> {
        let asked = self.raft.trigger().transfer_leader(to).await;
        asked.map_err(MemberError::stopped)?;
        let leads = wait_until(&self.raft, |metrics| metrics.current_leader == Some(to));
        match timeout(LEADS_WITHIN, leads).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(MemberError::stopped("raft has stopped")),
            Err(_) => Err(MemberError::unknown(format!(
                "node {to} does not lead after {LEADS_WITHIN:?}"
            ))),
        }
    }
}

/// Returns the other voter that lacks the fewest entries, if one has caught up. In an idle cluster
/// a dead voter lacks none either, so the latest answer decides between equals.
fn successor(metrics: &Metrics) -> Option<u64> {
    let members = &metrics.membership_config;
    members
        .voter_ids()
        .filter(|&id| id != metrics.id)
        .filter_map(|id| Some((lag(metrics, id)?, Reverse(answered_at(metrics, id)), id)))
        .filter(|(lag, ..)| *lag <= CAUGHT_UP)
        .min()
        .map(|(.., id)| id)
}
