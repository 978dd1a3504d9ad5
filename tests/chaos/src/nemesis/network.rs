//! Partitions, delay and loss.

use std::time::Duration;

use testkit::network::{CLIENTS, Links, NODES};

use super::fault::Fault;

/// Least delay, and the most that chance adds.
const DELAY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_millis(100));
const LOSS_PERCENT: u32 = 30;

/// Injects a network fault and describes it. The order of `nodes` decides which of them it hits.
pub fn inject(
    fault: Fault,
    links: &Links,
    nodes: &[u64],
    leader: Option<u64>,
    rng: &mut fastrand::Rng,
) -> String {
    match fault {
        Fault::IsolateLeader => {
            let leader = leader.unwrap_or(nodes[0]);
            links.part(&[leader], nodes);
            if rng.bool() {
                links.part(&[leader], &[CLIENTS]);
                format!("node {leader} from nodes and clients")
            } else {
                format!("node {leader} from nodes")
            }
        }
        Fault::Partition => {
            let (minority, majority) = nodes.split_at(nodes.len() / 2);
            links.part(minority, majority);
            format!("{minority:?} | {majority:?}")
        }
        Fault::Bridge => {
            let (bridge, others) = nodes.split_at(1);
            let (left, right) = others.split_at(others.len() / 2);
            links.part(left, right);
            format!("{left:?} - {bridge:?} - {right:?}")
        }
        Fault::Ring => {
            for (at, from) in nodes.iter().enumerate() {
                for (to, other) in nodes.iter().enumerate() {
                    let distance = at.abs_diff(to);
                    if distance > 1 && distance < nodes.len() - 1 {
                        links.block(*from, *other);
                    }
                }
            }
            format!("of {nodes:?}")
        }
        Fault::OneWay => {
            let silent = &nodes[..rng.usize(1..=nodes.len() / 2)];
            for from in silent {
                for to in nodes.iter().filter(|to| *to != from) {
                    links.block(*from, *to);
                }
            }
            format!("from nodes {silent:?}")
        }
        Fault::Delay => {
            let (least, jitter) = DELAY;
            links.delay(NODES, NODES, least, jitter);
            format!("of {least:?} to {:?}", least + jitter)
        }
        _ => {
            links.lose(NODES, NODES, LOSS_PERCENT);
            format!("of {LOSS_PERCENT} %")
        }
    }
}
