//! Problems in words, each with the command that mends it.

use serde::Serialize;

use super::problem::Problem;
use super::supervisor::{CHECK, command};
use crate::output::{counted, thousands};
use crate::terminal::modes::part;

/// Shows where each pod runs, or why it doesn't.
const PODS: Option<&str> = Some("kubectl -n preau get pods -o wide");

/// How much a problem matters. The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Something does not work.
    Error,
    /// Something may fail later.
    Warning,
}

/// A problem, and what to do about it.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    pub severity: Severity,
    pub problem: String,
    pub action: String,
}

impl Finding {
    /// Returns the problem on one line, and the action on the next.
    pub fn text(&self) -> String {
        let severity = match self.severity {
            Severity::Error => "ERROR",
            Severity::Warning => "WARNING",
        };
        format!("{severity}: {}\n  {}", self.problem, self.action)
    }
}

impl Problem {
    /// Returns the problem in words. A full region and a closed one work as they should, and have
    /// none.
    pub fn finding(&self) -> Option<Finding> {
        let (problem, advice) = self.words()?;
        let action = match self.command() {
            Some(command) if command == CHECK => format!("{advice}. Then check: {command}"),
            Some(command) => format!("{advice}: {command}"),
            None => format!("{advice}."),
        };
        Some(Finding {
            severity: self.severity(),
            problem,
            action,
        })
    }

    fn severity(&self) -> Severity {
        match self {
            Self::Unreachable { .. }
            | Self::NoCluster
            | Self::NoMajority { .. }
            | Self::NoLeader
            | Self::NoCommit { .. }
            | Self::GateSilent { .. }
            | Self::GatesMissing { .. }
            | Self::NodeDown { .. }
            | Self::NodeMoved { .. }
            | Self::OtherCluster { .. }
            | Self::Claimed { .. }
            | Self::NodeCutOff { .. }
            | Self::NodeStalled { .. }
            | Self::StateDiffers { .. } => Severity::Error,
            _ => Severity::Warning,
        }
    }

    /// Returns the command that mends the problem, or that shows more of it.
    pub fn command(&self) -> Option<String> {
        Some(match self {
            Self::NoCluster => "preau init".into(),
            Self::NoMajority { .. } | Self::NodeDown { .. } => {
                command("systemctl start preau-node", PODS)
            }
            Self::NoCommit { leader: node } | Self::NodeStalled { node } => {
                let delete = format!("kubectl -n preau delete pod node-{node}");
                command("systemctl restart preau-node", Some(&delete))
            }
            Self::NoLeader | Self::NodeCutOff { .. } => {
                let logs = "kubectl -n preau logs --prefix -l app=preau-node";
                command("journalctl -u preau-node", Some(logs))
            }
            Self::NodeBehind { .. } | Self::DiskSlow { .. } | Self::DataRolledBack { .. } => {
                command("preau doctor --config /etc/preau/node.toml", PODS)
            }
            Self::GatesMissing { .. } => command("systemctl start preau-gate", PODS),
            Self::SlotsStuck {
                holder,
                restarted: true,
                ..
            } => {
                format!("preau lease list --holder {}", word(holder))
            }
            Self::GateSilent {
                pool, gate: holder, ..
            }
            | Self::SlotsStuck { pool, holder, .. } => {
                let (holder, pool) = (word(holder), word(pool));
                format!("preau holder remove {holder} --pool {pool} --stopped")
            }
            Self::NodeMoved { node, to, .. } => format!("preau member move {node}={}", word(to)),
            Self::StateDiffers { node }
            | Self::OtherCluster {
                member: Some(node), ..
            } => format!("preau member replace {node} NEW=HOST:PORT"),
            Self::Claimed { .. } => "preau member list --nodes HOST:PORT".into(),
            Self::ClockWrong { .. } => command("timedatectl set-ntp true", None),
            Self::CertificateExpires { .. } => "preau cert new --help".into(),
            Self::Overridden { pool, regions } => match &regions[..] {
                [place] => {
                    let (kind, name) = part(place);
                    format!("preau pool reset {} --{kind} {}", word(pool), word(name))
                }
                _ => format!("preau pool reset {}", word(pool)),
            },
            Self::SchoolCalendarEnds { .. } => "preau apply -f budget.toml".into(),
            Self::Stopped { mode: "closed", .. } => return None,
            Self::Stopped { pool, regions, .. } => resume(pool, regions.first(), None),
            Self::ClassPaused {
                pool,
                region,
                class,
            } => resume(pool, region.as_ref(), Some(class)),
            Self::SlowPortals { pool, .. } | Self::OverCapacity { pool, .. } => {
                format!("preau pool show {}", word(pool))
            }
            Self::Unreachable { .. }
            | Self::OtherCluster { .. }
            | Self::MixedReleases { .. }
            | Self::Full { .. } => {
                return None;
            }
        })
    }

    /// Returns the problem as a sentence, and the advice that leads to its command.
    fn words(&self) -> Option<(String, &'static str)> {
        Some(match self {
            Self::Unreachable { error } => (error.clone(), "Start the nodes"),
            Self::NoCluster => (
                "The nodes belong to no cluster yet.".into(),
                "Create one with",
            ),
            Self::NoMajority {
                answering,
                voters,
                needed,
            } => (
                format!(
                    "Only {answering} of {voters} voters answer, and {needed} are needed. No \
                     front-end gets more slots."
                ),
                "Repair the others' network, or find and start them",
            ),
            Self::NoLeader => (
                "No node leads.".into(),
                "An election takes a second or two. If this lasts, check the network between the \
                 nodes, and read their logs",
            ),
            Self::NoCommit { leader } => (
                format!("Node {leader} leads, but the cluster commits nothing."),
                "Check the disks and the network. If the leader hangs, restart it on its machine",
            ),
            Self::Overridden { pool, regions } => (
                match regions.is_empty() {
                    true => format!("An operator overrides the limits of pool {pool:?}."),
                    false => format!(
                        "An operator overrides the limits of {}.",
                        regions.join(", ")
                    ),
                },
                "When the emergency is over",
            ),
            Self::SchoolCalendarEnds { pool, last_day } => (
                format!(
                    "The school calendar of pool {pool:?} ends with {last_day}. All later weekdays \
                     count as school days."
                ),
                "Add the files of the next year to school_calendar, then",
            ),
            Self::GateSilent {
                pool,
                region,
                gate,
                silent_s,
                slots,
            } => (
                format!(
                    "Gate {gate:?} of {region} ({pool}) has not reported for {} s, and holds {} \
                     slots.",
                    thousands(*silent_s),
                    thousands(*slots)
                ),
                "Another gate takes over after `fence_s`, but not while it may still serve: if \
                 other gates hear it, if it is alone or has no fence, or if most of the gates are \
                 gone. Start it, or repair its network or disk. Only if it has stopped for good, \
                 free its slots",
            ),
            Self::GatesMissing {
                pool,
                region,
                reporting,
                expected,
            } => (
                match expected {
                    1 => format!("In {region} ({pool}), no gates report."),
                    _ => format!("In {region} ({pool}), {reporting} of {expected} gates report."),
                },
                "Find the missing ones, and start them",
            ),
            Self::SlotsStuck {
                pool,
                holder,
                slots,
                free_in_s,
                restarted,
            } => (
                format!(
                    "Dead leases of {holder:?} hold {} of {pool} for another {} s.",
                    counted(*slots, "slot"),
                    thousands(*free_in_s)
                ),
                match (restarted, holder == quota::LOST_CLUSTER) {
                    (true, _) => {
                        "That holder has started again. If its region has other gates, one may \
                         take these slots over within a minute. Otherwise wait until they expire. \
                         To free them sooner, stop the holder, run `preau holder remove NAME \
                         --stopped`, and start it again. See its leases"
                    }
                    (_, true) => "Once every front-end is back or has stopped, free the slots",
                    _ => "Only if it has stopped, free the slots",
                },
            ),
            Self::NodeDown {
                node,
                address,
                error,
                ..
            } => (
                match node == address {
                    true => format!("{address} can't be reached from here: {error}"),
                    false => format!("node {node} ({address}) can't be reached from here: {error}"),
                },
                "If its data is lost, see `preau member replace --help`. If it runs, check the \
                 firewall, and renew a revoked or expired certificate. If not, start it there",
            ),
            Self::NodeMoved { node, from, to } => (
                format!("The cluster knows node {node} at {from}, but it is at {to} now."),
                "It must run with its data. Name all nodes that have moved in one command",
            ),
            Self::OtherCluster {
                address,
                cluster,
                member,
            } => (
                format!(
                    "The node at {address} belongs to another cluster, {cluster}. Commands and \
                     front-ends that call it get another budget."
                ),
                match member {
                    Some(_) => "Stop it, start it with a new id and no data, then",
                    None => {
                        "Take its address out of --nodes, PREAU_NODES and the front-ends' settings"
                    }
                },
            ),
            Self::Claimed { node, cluster } => (
                format!(
                    "Another cluster, {cluster}, has a member at the address of node {node}. Its \
                     front-ends may get slots from both."
                ),
                "Stop the cluster that you don't want, or remove that member from the other one. \
                 Ask a node of the other one for its members",
            ),
            Self::NodeCutOff { node } => (
                format!("Node {node} runs, but doesn't answer the leader."),
                "Check its network and its disk, and read its log",
            ),
            Self::NodeStalled { node } => (
                format!("Node {node} applies no entries."),
                "Check its disk, and restart it on its machine",
            ),
            Self::StateDiffers { node } => (
                format!("The state of node {node} differs from the leader's."),
                "The node that is wrong stops by itself. Start it with a new id and no data, then",
            ),
            Self::NodeBehind { node, lag } => (
                format!("Node {node} lacks {} entries.", thousands(*lag)),
                "If it doesn't catch up, check its machine",
            ),
            Self::DataRolledBack { node, entries } => (
                format!(
                    "Node {node} started without {} that it had stored.",
                    counted(*entries, "entry")
                ),
                "It votes once it has caught up. If no one restored a copy, distrust its disk",
            ),
            Self::DiskSlow { node, sync_ms } => (
                format!("The disk of node {node} takes {sync_ms} ms to store a change."),
                "Find what shares the disk, and measure it on that machine",
            ),
            Self::ClockWrong { node, ahead_ms } => (
                format!(
                    "The clock of {} is {:.1} s {} the others.",
                    node.map_or("this machine".into(), |node| format!("node {node}")),
                    ahead_ms.unsigned_abs() as f64 / 1_000.0,
                    if *ahead_ms > 0 { "ahead of" } else { "behind" }
                ),
                "The calendar and a recovery of all data need the right time. Synchronise it",
            ),
            Self::CertificateExpires { node, days } => (
                match u64::try_from(*days).map(|days| counted(days, "day")) {
                    Ok(days) => format!("The certificate of node {node} expires in {days}."),
                    Err(_) => format!("The certificate of node {node} has expired."),
                },
                "Renew it, or its authority if that ends first. No restart is needed. See",
            ),
            Self::MixedReleases { nodes } => {
                let each = nodes
                    .iter()
                    .map(|(id, release)| format!("node {id} has {release}"));
                let each = each.collect::<Vec<_>>().join(", ");
                let problem = format!("The nodes run different versions: {each}.");
                (
                    problem,
                    "Finish the upgrade or take it back, one node after the other",
                )
            }
            Self::Full { .. } | Self::Stopped { mode: "closed", .. } => return None,
            Self::Stopped {
                pool,
                mode,
                regions,
                waiting,
                ..
            } => (
                match regions.join(", ") {
                    all if all.is_empty() => {
                        format!("Pool {pool} is {mode}; {}.", users_wait(*waiting))
                    }
                    one if regions.len() == 1 => {
                        format!("In {pool}, {one} is {mode}; {}.", users_wait(*waiting))
                    }
                    some => format!(
                        "In {pool}, these are {mode}: {some}; {}.",
                        users_wait(*waiting)
                    ),
                },
                "When the reason has passed",
            ),
            Self::ClassPaused {
                pool,
                region,
                class,
            } => (
                format!(
                    "Class {class} is paused in {}.",
                    region.as_ref().unwrap_or(pool)
                ),
                "When the reason has passed",
            ),
            Self::SlowPortals { pool, regions } => {
                let names: Vec<&str> = regions.iter().map(|slow| slow.region.as_str()).collect();
                let problem = format!("In {pool}, portals are slow: {}.", names.join(", "));
                (
                    problem,
                    "Fewer users enter until they recover. Tell their operators, and watch",
                )
            }
            Self::OverCapacity { pool, over_by } => (
                format!(
                    "Pool {pool} is {} over its capacity.",
                    counted(*over_by, "slot")
                ),
                "Slots become free as sessions end. Watch",
            ),
        })
    }
}

fn resume(pool: &str, region: Option<&String>, class: Option<&String>) -> String {
    let flags = [region.map(|it| part(it)), class.map(|it| ("class", &**it))];
    let flags = flags
        .into_iter()
        .flatten()
        .map(|(flag, it)| format!(" --{flag} {}", word(it)));
    format!("preau pool open {}{}", word(pool), String::from_iter(flags))
}

/// Quotes a name for a shell. Front-ends choose their own names, and operators paste the command.
pub(super) fn word(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:".contains(c);
    match name.chars().all(is_plain) {
        true => name.to_owned(),
        false => format!("'{}'", name.replace('\'', r"'\''")),
    }
}

fn users_wait(users: u64) -> String {
    counted(users, "user") + if users == 1 { " waits" } else { " wait" }
}
