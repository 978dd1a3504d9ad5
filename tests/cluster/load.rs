//! Load by `preau bench lease`. It records every request, and the tests check the record against the cluster's leases.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::time::Duration;

use api::v1;
use serde::Deserialize;
use testkit::{Cluster, Process, TIMEOUT, number, until};

const HOLDERS: u64 = 32;
const SLOTS: u64 = 100;
/// Longer than any test: a lease that is missing at the end was lost, and has not expired.
const TTL_MS: u64 = 120_000;

/// A running load.
pub struct Load {
    process: Process,
    duration: Duration,
    record: PathBuf,
}

impl Load {
    /// Sends requests to all nodes for the given time.
    pub fn start(cluster: &Cluster, seconds: u64) -> Self {
        let record = cluster.file("record.jsonl");
        let mut bench = testkit::command();
        bench
            .args(["bench", "lease", "--keep", "--output", "json"])
            .args(["--holders", &HOLDERS.to_string()])
            .args(["--slots", &SLOTS.to_string()])
            .args(["--ttl-ms", &TTL_MS.to_string()])
            .args(["--seconds", &seconds.to_string()])
            .args(["--nodes", &cluster.addresses().join(",")])
            .arg("--record")
            .arg(&record);
        Self {
            process: Process::start(&mut bench, &cluster.file("load.log")).unwrap(),
            duration: Duration::from_secs(seconds),
            record,
        }
    }

    /// Waits until each holder has taken its lease, and renewed it.
    pub async fn wait_until_busy(&self, cluster: &Cluster) {
        until("the load", async || {
            let listed = cluster.try_json(&["lease", "list"]).unwrap_or_default();
            let leases = listed["leases"].as_array().into_iter().flatten();
            leases.filter(|it| number(it, "seq") > 1).count() as u64 == HOLDERS
        })
        .await;
    }

    /// Waits for the end of the load, and checks its record.
    pub async fn check(self, cluster: &Cluster) -> Service {
        let status = self.process.wait(self.duration + TIMEOUT).await.unwrap();
        assert!(status.success(), "the load: {status}");
        let text = std::fs::read_to_string(&self.record).unwrap();
        let lines: Vec<Line> = text
            .lines()
            .map(|line| serde_json::from_str(line).unwrap_or_else(|e| panic!("{line}: {e}")))
            .collect();
        check_budget(&lines);
        check_leases(&lines, &cluster.leases("bench").await);
        Service::new(&lines)
    }
}

/// One attempt of a request.
#[derive(Debug, Deserialize)]
struct Line {
    holder: String,
    seq: u64,
    request: Request,
    granted: Option<Granted>,
    failed: Option<Failed>,
    sent_us: u64,
    answered_us: u64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Take {},
    Renew { kept: u64 },
    Return {},
}

#[derive(Debug, Deserialize)]
struct Granted {
    lease_id: u64,
    slots: u64,
}

#[derive(Debug, Deserialize)]
struct Failed {
    code: String,
    /// Reason and message, for the output of a failed test.
    #[serde(flatten)]
    _details: serde_json::Value,
}

fn by_holder(lines: &[Line]) -> BTreeMap<&str, Vec<&Line>> {
    let mut holders = BTreeMap::<_, Vec<_>>::new();
    for line in lines {
        holders.entry(line.holder.as_str()).or_default().push(line);
    }
    for lines in holders.values_mut() {
        lines.sort_by_key(|line| line.sent_us);
    }
    holders
}

/// Checks that the cluster still has the lease that it last granted to each holder, and no second one.
#[track_caller]
fn check_leases(lines: &[Line], leases: &[v1::Lease]) {
    let mut known = HashMap::new();
    for lease in leases {
        let twice = known.insert(lease.holder.as_str(), lease);
        assert!(twice.is_none(), "{} has two leases", lease.holder);
    }
    let holders = by_holder(lines);
    assert_eq!(holders.len() as u64, HOLDERS);
    for (holder, lines) in holders {
        for line in &lines {
            if let Some(failed) = &line.failed {
                let unknown = matches!(
                    failed.code.as_str(),
                    "UNAVAILABLE"
                        | "DEADLINE_EXCEEDED"
                        | "CANCELLED"
                        | "UNKNOWN"
                        | "RESOURCE_EXHAUSTED"
                );
                assert!(
                    unknown,
                    "{holder}: the cluster refused an acknowledged lease: {line:?}"
                );
            }
        }
        let acknowledged = lines.iter().rev().find(|line| line.granted.is_some());
        let last = acknowledged.unwrap_or_else(|| panic!("{holder} was never answered"));
        let granted = last.granted.as_ref().unwrap();
        let lease = known
            .get(holder)
            .unwrap_or_else(|| panic!("{holder}: lost: {last:?}"));
        assert_eq!(lease.lease_id, granted.lease_id, "{holder}");
        let asked = lines.iter().map(|line| line.seq).max().unwrap();
        if lease.seq == last.seq {
            assert_eq!(lease.slots, granted.slots, "{holder}: {last:?}");
        } else {
            // The cluster may have carried out a later request whose answer was lost.
            assert!(
                last.seq < lease.seq && lease.seq <= asked,
                "{holder}: at seq {}, acknowledged {}, asked {asked}",
                lease.seq,
                last.seq
            );
        }
    }
}

/// Checks that all holders together never used more than the capacity. New slots count from the answer on. Slots that a
/// renewal gives back count until it is sent.
#[track_caller]
fn check_budget(lines: &[Line]) {
    let mut changes: Vec<(u64, i64)> = Vec::new();
    for lines in by_holder(lines).into_values() {
        let mut used = 0_i64;
        for line in lines {
            let kept = match line.request {
                Request::Take {} => used,
                Request::Renew { kept } => used.min(kept.try_into().unwrap()),
                Request::Return {} => 0,
            };
            changes.push((line.sent_us, kept - used));
            used = kept;
            if let Some(granted) = &line.granted {
                let slots = granted.slots.try_into().unwrap();
                changes.push((line.answered_us, slots - used));
                used = slots;
            }
        }
    }
    // Within a microsecond the order is unknown, so decreases come first.
    changes.sort_unstable();
    let (mut used, mut most) = (0, 0);
    for (_, change) in changes {
        used += change;
        most = most.max(used);
    }
    let capacity = i64::try_from(HOLDERS * SLOTS).unwrap();
    assert!(most <= capacity, "{most} slots used of {capacity}");
    assert!(most > capacity / 2, "hardly any load: {most} slots used");
}

/// Availability during the load.
pub struct Service {
    answered: usize,
    /// Longest time without an answer.
    pub gap: Duration,
}

impl std::fmt::Display for Service {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} requests answered, longest gap {:.1?}",
            self.answered, self.gap
        )
    }
}

impl Service {
    fn new(lines: &[Line]) -> Self {
        let mut answers: Vec<_> = lines
            .iter()
            .filter(|line| line.failed.is_none())
            .map(|line| line.answered_us)
            .collect();
        answers.sort_unstable();
        let gap = answers.windows(2).map(|pair| pair[1] - pair[0]).max();
        Self {
            answered: answers.len(),
            gap: Duration::from_micros(gap.unwrap_or(u64::MAX)),
        }
    }
}

/// Tests of the checks themselves.
mod tests {
    use super::*;

    /// A correct record, in which each holder takes one lease.
    fn record() -> (Vec<Line>, Vec<v1::Lease>) {
        let line = |n: u64| Line {
            holder: format!("bench-{n}"),
            seq: 1,
            request: Request::Take {},
            granted: Some(Granted {
                lease_id: n,
                slots: SLOTS,
            }),
            failed: None,
            sent_us: n,
            answered_us: 1_000 + n,
        };
        let lease = |n: u64| v1::Lease {
            lease_id: n,
            holder: format!("bench-{n}"),
            seq: 1,
            slots: SLOTS,
            ..Default::default()
        };
        (
            (0..HOLDERS).map(line).collect(),
            (0..HOLDERS).map(lease).collect(),
        )
    }

    #[test]
    fn correct_record_passes() {
        let (lines, leases) = record();
        check_budget(&lines);
        check_leases(&lines, &leases);
    }

    #[test]
    #[should_panic(expected = "bench-3: lost")]
    fn lost_lease_is_found() {
        let (lines, mut leases) = record();
        leases.remove(3);
        check_leases(&lines, &leases);
    }

    #[test]
    #[should_panic(expected = "bench-5 has two leases")]
    fn second_lease_is_found() {
        let (lines, mut leases) = record();
        leases.push(v1::Lease {
            lease_id: 99,
            ..leases[5].clone()
        });
        check_leases(&lines, &leases);
    }

    #[test]
    #[should_panic(expected = "bench-7")]
    fn lost_renewal_is_found() {
        let (lines, mut leases) = record();
        leases[7].slots -= 1;
        check_leases(&lines, &leases);
    }

    #[test]
    #[should_panic(expected = "3201 slots used of 3200")]
    fn excess_slot_is_found() {
        let (mut lines, _) = record();
        lines[2].granted.as_mut().unwrap().slots += 1;
        check_budget(&lines);
    }
}
