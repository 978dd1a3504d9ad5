//! Samples the memory, disk use and open files of each process.

use std::path::Path;

use preau::test_support::Failure;
use serde::Serialize;

use super::tally::Tally;
use crate::gate::gates::Gates;
use crate::process::{disk, usage};
use crate::targets::cluster::Cluster;

const MIB: f64 = (1 << 20) as f64;

#[derive(Debug, Serialize)]
pub struct Sample {
    /// Time of the day, in hours.
    pub clock: f64,
    /// The three nodes and the three gates; `None` for one that is down.
    pub processes: Vec<Option<Used>>,
    /// Of renewals and of pupils' requests, since the last sample.
    pub p99_ms: [f64; 2],
    /// Snapshots that the first node has written so far.
    pub snapshots: u64,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub struct Used {
    pub memory_mib: f64,
    /// Only nodes have a data directory.
    pub disk_mib: Option<f64>,
    pub open_files: f64,
    pub cpu_s: f64,
}

impl Sample {
    pub fn take(
        clock: f64,
        cluster: &mut Cluster,
        gates: &Gates,
        [renewals, pupils]: [&Tally; 2],
    ) -> Result<Self, Failure> {
        let mut processes = Vec::new();
        for id in cluster.ids() {
            let node = cluster.node(id)?;
            processes.push(node.pid().and_then(|pid| used(pid, Some(&node.data))));
        }
        for nth in 0..gates.addresses.len() {
            processes.push(used(gates.pid(nth)?, None));
        }
        Ok(Self {
            clock,
            processes,
            p99_ms: [renewals.take_p99_ms()?, pupils.take_p99_ms()?],
            snapshots: cluster.snapshots(1)?,
        })
    }
}

fn used(pid: u32, data: Option<&Path>) -> Option<Used> {
    let usage = usage(pid).ok()?;
    Some(Used {
        memory_mib: usage.resident as f64 / MIB,
        disk_mib: data.map(|it| disk(it) as f64 / MIB),
        open_files: std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count() as f64,
        cpu_s: usage.cpu_s,
    })
}
