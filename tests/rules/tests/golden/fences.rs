//! The cluster declares a gate stopped. Its heir takes over, and the gate returns in a new epoch.

use quota::{Change, Command, Fence, GateReport, LogEntry, Operation, Proposal, SetPool, issuer};

use super::nth_lease;
use crate::common::gates::*;
use crate::common::*;

fn gate(nth: u64) -> u32 {
    issuer(&format!("gate-{nth}"), 1)
}

/// Renews the nth lease, whose reader and only witness is `peer`.
fn renew_fenced(
    (nth, peer): (u64, u64),
    (seq, in_use): (u64, u64),
    change: impl FnOnce(&mut GateReport, &mut Fence),
) -> Operation {
    let mut report = GateReport {
        address: format!("http://10.0.0.{nth}:8080"),
        readers: vec![gate(peer)],
        inherit: Vec::new(),
    };
    let mut fence = fence(vec![gate(peer)], 1, vec![gate(peer)]);
    change(&mut report, &mut fence);
    let renewal = gate_renewal(Report::new(nth_lease(nth), seq, in_use), report);
    renew_gate_with(renewal, Some(fence))
}

fn at<const N: usize>(time_ms: u64, operations: [Operation; N]) -> LogEntry {
    LogEntry::new(time_ms, operations.map(Proposal::from).into())
}

pub fn story() -> Vec<LogEntry> {
    let pool = Change::SetPool(SetPool {
        name: "ent".into(),
        capacity: 100,
        ttl_ms: Some(60_000),
        drift_ppm: None,
    });
    let reserve = Change::SetReserve {
        pool: "ent".into(),
        region: "north".into(),
        holder: Some("gate-1".into()),
        slots: 3,
    };
    let budget = vec![pool, set_region("north", 60, None, 1), reserve];
    let first = [
        Command::RaiseVersion(2),
        configure("budget", budget),
        take("north", "gate-1", 1, 1, 10),
        take("north", "gate-2", 1, 1, 20),
    ];
    let [one, two] = [((1, 2), 10), ((2, 1), 20)]
        .map(|(gates, in_use)| renew_fenced(gates, (2, in_use), |_, _| {}));
    // Each field has a value of its own, so the bytes show their order.
    let accuse = renew_fenced((2, 1), (3, 20), |_, fence| {
        (fence.vouches, fence.unreached) = (vec![gate(3)], vec![gate(1), gate(4)]);
        (fence.is_joining, fence.stopped_epochs, fence.left) = (true, vec![0], vec![77, u64::MAX]);
    });
    let raise = Command::RaiseVersion(3).into();
    vec![
        at(1_000, first.map(Operation::from)),
        at(2_000, [one.clone(), raise, one, two]),
        at(11_999, [accuse]),
    ]
}

pub fn tail() -> Vec<LogEntry> {
    let declare = renew_fenced((2, 1), (4, 20), |_, fence| fence.vouches.clear());
    let too_late = renew_fenced((1, 2), (3, 10), |_, _| {});
    let inherit = renew_fenced((2, 1), (5, 30), |gate, _| gate.inherit = vec![nth_lease(1)]);
    let restart = take("north", "gate-1", 2, 1, 5).into();
    let [end_epoch, get_reserve] =
        [2, 3].map(|seq| renew_fenced((3, 2), (seq, 5), |_, fence| fence.stopped_epochs = vec![1]));
    vec![
        at(12_000, [declare, too_late]),
        at(13_000, [inherit, restart, end_epoch, get_reserve]),
    ]
}
