//! Asks all nodes of a cluster how they are doing, and the leader whether the cluster commits.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use api::v1;
use jiff::Timestamp;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::answers::{Answer, Answers};
use super::outcome::Outcome;
use super::status::{Node, Status};
use super::{certificates, records};
use crate::cluster::{Cluster, DEFAULT_NODES, host_port};
use crate::failure::Failure;
use crate::output::pools::Pools;

/// A member is cut off if the leader has no answer of it for this time, in milliseconds.
const CUT_OFF_MS: u64 = 5_000;
/// A cluster that takes longer to commit an entry counts as stuck.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Time for which the survey retries a node that refuses connections.
const NODE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Time for a silent node, beyond twice that of the first answer. Nodes are at most 600 ms apart,
/// and a new connection takes three round trips.
const FARTHER: Duration = Duration::from_secs(3);

/// Asks all nodes of a cluster for their status, over connections that it keeps.
pub struct Survey {
    cluster: Cluster,
    /// The same without the addresses at which another cluster answers.
    own: Cluster,
    /// By address.
    nodes: HashMap<String, Cluster>,
    /// Whether the nodes that answer do so only at addresses that no member has.
    has_balancer: bool,
}

impl Survey {
    pub fn new(cluster: Cluster) -> Self {
        Self {
            own: cluster.clone(),
            cluster,
            nodes: HashMap::new(),
            has_balancer: false,
        }
    }

    /// Returns the state of the cluster as it is now.
    pub async fn take(&mut self) -> Result<Status, Failure> {
        let mut answers = Answers::default();
        self.ask(&mut answers, self.cluster.addresses()).await?;
        // A node that was removed, or lags, still lists former members.
        let statuses = answers.nodes.values().map(|answer| &answer.status);
        let addresses: BTreeMap<u64, String> = statuses
            .max_by_key(|it| (it.committed_index, it.last_log_index))
            .into_iter()
            .flat_map(|status| &status.members)
            .map(|m| (m.node_id, m.address.clone()))
            .collect();
        let not_asked = addresses.iter().filter(|(id, address)| {
            !answers.nodes.contains_key(id) && !answers.has_failed(address)
        });
        let not_asked = not_asked.map(|(_, address)| address.clone()).collect();
        self.ask(&mut answers, not_asked).await?;
        if answers.nodes.is_empty()
            && let Some((_, why)) = answers.silent.pop()
        {
            return Err(why);
        }
        answers.add_displaced(&addresses);
        self.own = match answers.foreign.is_empty() {
            true => self.cluster.clone(),
            false => self
                .cluster
                .with_nodes(answers.nodes.values().map(|it| &it.address))?,
        };

        let is_direct = |it: &Answer| addresses.values().any(|own| own == host_port(&it.address));
        self.has_balancer = !answers.nodes.values().any(is_direct);
        let newest = answers
            .nodes
            .values()
            .map(|answer| &answer.status)
            .max_by_key(|s| (s.term, s.committed_index));
        let leader_id = newest.map_or(0, |status| status.leader_id);
        let cluster_id = newest.map_or(String::new(), |status| status.cluster_id.clone());
        let members = newest.map_or(&[][..], |status| &status.members);
        let voters: Vec<_> = members.iter().filter(|member| member.voter).collect();
        let answered = |member: &&&v1::Member| answers.nodes.contains_key(&member.node_id);
        let (voters, reachable_voters) = (voters.len(), voters.iter().filter(answered).count());
        let committed = answers.nodes.values().map(|a| a.status.committed_index);
        let committed = committed.max().unwrap_or(0);
        let versions = answers.nodes.values().map(|a| a.status.cluster_version);
        let cluster_version = versions.max();
        let furthest = answers.nodes.values();
        let furthest = furthest.map(|it| (it.status.cluster_time_ms, it.applied_unix_ms));
        let (applied_time_ms, applied_unix_ms) = furthest.max().unwrap_or_default();
        // The default addresses are only a guess: `preau run` has no node at two of them.
        let given = self.cluster.addresses();
        let is_given = |guess| given.iter().any(|it| host_port(it) == guess);
        if !addresses.is_empty() && DEFAULT_NODES.split(',').all(is_given) {
            let is_member = |address| addresses.values().any(|it| *it == address);
            answers
                .silent
                .retain(|(it, _)| is_member(host_port(it).to_owned()));
        }
        let leader = answers.nodes.get(&leader_id);
        let by_leader = leader
            .map(|answer| answer.status.members.clone())
            .unwrap_or_default();
        let mut nodes: Vec<Node> = answers
            .nodes
            .into_values()
            .map(|answer| Node::reachable(answer, committed))
            .collect();
        let has_answered = Vec::from_iter(nodes.iter().map(|node| node.node_id));
        let member_at = |address: &str| {
            // A member and its replacement may have one address.
            let there = addresses.iter().filter(|(_, known)| *known == address);
            let member = there.min_by_key(|(id, _)| has_answered.contains(&Some(**id)));
            member.map(|(id, _)| *id)
        };
        nodes.extend(answers.silent.into_iter().map(|(address, why)| {
            let address = host_port(&address);
            Node::unreachable(member_at(address), address.into(), &why)
        }));
        // A node that has moved is silent at its old address.
        nodes.retain(|node| node.reachable || !has_answered.contains(&node.node_id));
        nodes.extend(answers.foreign.iter().map(|it| {
            let member = member_at(host_port(&it.address));
            Node::foreign(member.filter(|&id| !has_answered.contains(&Some(id))), it)
        }));
        for member in by_leader {
            if let Some(node) = nodes.iter_mut().find(|n| n.node_id == Some(member.node_id)) {
                node.state_differs = member.state_differs;
                let silent_ms = member.last_seen_ms.unwrap_or(node.uptime_ms);
                // A new leader has no answers yet, but the node already follows it.
                let follows = node.leader_id == leader_id && member.last_seen_ms.is_none();
                node.cut_off = silent_ms > CUT_OFF_MS && !follows;
                // Without a log, a node can't tell that the cluster has another address for it.
                let is_elsewhere = !self.has_balancer && node.address != member.address;
                if node.cut_off && node.last_log_index == 0 && is_elsewhere {
                    node.moved = Some([member.address, node.address.clone()]);
                }
            }
        }
        nodes.sort_by_key(|node| (node.node_id.is_none(), node.node_id));

        // Behind a balancer, the one node that has answered may have lost the others.
        let may_commit = leader_id != 0 || voters > 0 && reachable_voters <= voters / 2;
        let probe = async {
            match may_commit {
                true => self.probe().await,
                false => None,
            }
        };
        let budget = async {
            match cluster_id.is_empty() {
                true => (None, false),
                false => match self.own.pools("", false).await {
                    Ok(budget) => (Some(budget), false),
                    Err(_) => (self.own.pools("", true).await.ok(), true),
                },
            }
        };
        let (probed, (budget, stale)) = tokio::join!(probe, budget);
        let (commits, probed) = (probed.is_some(), probed.unwrap_or_default());
        let budget = budget.map(|mut it| {
            // A node's clock runs on without entries, but its users may have got in since.
            if stale || !commits {
                it.cluster_time_ms = it.cluster_time_ms.min(applied_time_ms);
            }
            Pools::from(it)
        });
        Ok(Status {
            cluster_id,
            leader_id: (leader_id != 0).then_some(leader_id),
            voters,
            reachable_voters,
            nodes,
            budget,
            stale,
            applied_unix_ms,
            cluster_version,
            commits,
            gates: probed.gates.into_iter().map(Into::into).collect(),
            missing_gates: probed.missing,
            stuck_leases: probed.stuck,
        })
    }

    /// Returns whether users get in, which only a cluster that commits can tell, and the problems
    /// of certificates, history and metrics.
    pub async fn outcome(&self, status: &Status) -> Outcome {
        let mut asked = JoinSet::new();
        for (address, node) in self.nodes.clone() {
            let is_it = |it: &&Node| it.reachable && it.address == host_port(&address);
            if let Some(id) = status.nodes.iter().find(is_it).and_then(|it| it.node_id) {
                asked.spawn(async move {
                    let (certificates, history) =
                        tokio::join!(certificates::ask(&node), node.describe_history(false));
                    let history = history.unwrap_or_default();
                    ((id, certificates), (id, history))
                });
            }
        }
        let mut outcome = match status.commits {
            true => Outcome::of(&self.own).await.with_limits(status),
            false => Outcome::default(),
        };
        let (answers, histories) = asked.join_all().await.into_iter().unzip();
        let revoked = self.cluster.revoked();
        outcome
            .reports
            .extend(certificates::reports(answers, &revoked));
        outcome.reports.extend(records::reports(status, &histories));
        if self.has_balancer && !outcome.heard_nodes.is_empty() {
            for node in &status.nodes {
                let is_heard = node
                    .node_id
                    .is_some_and(|id| outcome.heard_nodes.contains(&id));
                match (node.reachable, is_heard) {
                    (false, true) => outcome.behind_balancer.extend(node.node_id),
                    (true, false) => outcome.cut_off.extend(node.node_id),
                    _ => {}
                }
            }
        }
        outcome
    }

    /// Returns what the leader knows of the gates, if the cluster commits.
    async fn probe(&self) -> Option<v1::ProbeResponse> {
        let cluster = self.own.clone().with_usual_timeout(COMMIT_TIMEOUT);
        cluster.ask(&v1::ProbeRequest {}).await.ok()
    }

    /// Asks the nodes at these addresses, all at the same time.
    async fn ask(
        &mut self,
        answers: &mut Answers,
        mut addresses: Vec<String>,
    ) -> Result<(), Failure> {
        let (mut calls, mut round, began) = (JoinSet::new(), Vec::new(), Instant::now());
        for address in addresses.clone() {
            let node = match self.nodes.get(&address) {
                Some(node) => node.clone(),
                None => {
                    let node = self.cluster.with_nodes([&address])?;
                    let node = node.with_usual_timeout(NODE_TIMEOUT);
                    self.nodes.insert(address.clone(), node.clone());
                    node
                }
            };
            calls.spawn(async move {
                let sent = Timestamp::now().as_millisecond();
                let answer = node.status().await;
                (address, answer, sent..=Timestamp::now().as_millisecond())
            });
        }
        loop {
            let quickest = answers.quickest.filter(|_| !self.cluster.is_time_chosen);
            // A slow name server says nothing about the node.
            let is_known = addresses
                .iter()
                .all(|it| api::resolve::failure(it).is_none());
            let next = match quickest
                .filter(|_| is_known)
                .map(|time| began + 2 * time + FARTHER)
            {
                Some(end) => timeout_at(end, calls.join_next()).await.ok().flatten(),
                None => calls.join_next().await,
            };
            let Some(Ok((address, answer, call))) = next else {
                break;
            };
            addresses.retain(|it| *it != address);
            match answer {
                Ok(status) => {
                    answers.quickest.get_or_insert(began.elapsed());
                    // The node has read its clock at some moment of the call.
                    let its_time = i64::try_from(status.unix_ms).unwrap_or(i64::MAX);
                    let ago_ms = status.applied_ago_ms;
                    round.push(Answer {
                        applied_unix_ms: ago_ms.map(|it| call.end().saturating_sub_unsigned(it)),
                        clock_ahead_ms: its_time - its_time.clamp(*call.start(), *call.end()),
                        address,
                        status,
                    });
                }
                Err(why) => answers.silent.push((address, why)),
            }
        }
        answers.add(round);
        for address in addresses {
            let why = format!("{address} did not answer within {:.1?}", began.elapsed());
            answers
                .silent
                .push((address, tonic::Status::deadline_exceeded(why).into()));
        }
        Ok(())
    }
}

impl Node {
    fn reachable(answer: Answer, committed: u64) -> Self {
        let status = answer.status;
        let own = status.members.iter().find(|m| m.node_id == status.node_id);
        let moved = own.filter(|_| !status.moved_to.is_empty());
        let moved = moved.map(|own| [own.address.clone(), status.moved_to.clone()]);
        Self {
            node_id: Some(status.node_id),
            address: host_port(&answer.address).to_owned(),
            reachable: true,
            error: None,
            role: match status.role() {
                v1::NodeRole::Leader => "leader",
                v1::NodeRole::Follower => "follower",
                v1::NodeRole::Candidate => "candidate",
                v1::NodeRole::Learner => "learner",
                v1::NodeRole::Uninitialized => "uninitialized",
                v1::NodeRole::Unspecified => "unknown",
            },
            term: status.term,
            version: status.version,
            last_log_index: status.last_log_index,
            committed_index: status.committed_index,
            applied_index: status.applied_index,
            snapshot_index: status.snapshot_index,
            purged_index: status.purged_index,
            lag: committed.saturating_sub(status.applied_index),
            disk_bytes: status.disk_bytes,
            uptime_ms: status.uptime_ms,
            refused_calls: status.refused_calls,
            certificate_expires_unix_s: status.certificate_expires_unix_s,
            clock_ahead_ms: answer.clock_ahead_ms,
            leader_id: status.leader_id,
            allowed_cluster_version: status.allowed_cluster_version,
            moved,
            other_cluster: None,
            // A node without a cluster is waiting to replace that member.
            claimed_by: Some(input::echo::message(&status.claimed_by))
                .filter(|it| !it.is_empty() && !status.cluster_id.is_empty()),
            stalled: status.stalled,
            cut_off: false,
            state_differs: false,
            lost_entries: status.lost_entries,
            disk_sync_ms: status.disk_sync_ms,
        }
    }

    fn foreign(member: Option<u64>, answer: &Answer) -> Self {
        let cluster = input::echo::message(&answer.status.cluster_id);
        Self {
            node_id: member,
            address: host_port(&answer.address).to_owned(),
            error: Some(format!("a node of cluster {cluster} answers there")),
            role: "other cluster",
            other_cluster: Some(cluster),
            ..Self::default()
        }
    }

    fn unreachable(node_id: Option<u64>, address: String, why: &Failure) -> Self {
        Self {
            node_id,
            address,
            error: Some(why.problem_and_hint().0.to_owned()),
            role: "unreachable",
            ..Self::default()
        }
    }
}
