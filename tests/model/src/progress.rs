//! Checks that slots reach the holders that should have them. Each check continues from one state of the model.

use crate::coordinator::{Coordinator, Phase};
use crate::messages::{Reply, Request, RequestKind};
use crate::{Bounds, FAST, State};

/// Checks that no slot is lost: once requests stop, all slots come free in time, and the next holder can take
/// them all.
pub fn comes_free(bounds: &Bounds, state: &State) -> bool {
    let mut later = state.clone();
    later.ahead = bounds.ttl_ticks * FAST;
    later.decide_time(bounds);
    let free = later.coordinator.counted() == 0;
    let kind = RequestKind::Take {
        wanted: bounds.capacity,
    };
    let request = Request {
        epoch: u8::MAX,
        seq: 1,
        kind,
    };
    // Only the last holder is on no host.
    let taker = bounds
        .host
        .map_or(0, |_| later.coordinator.leases.len() - 1);
    let reply = later.coordinator.apply(taker, request, bounds);
    free && matches!(reply, Reply::Granted { slots, .. } if slots == later.coordinator.capacity)
}

/// Checks that shares settle: if holders shrink to their targets, then after four renewals each lease has its
/// target and no slot idles.
pub fn settles(bounds: &Bounds, state: &State) -> bool {
    let mut coordinator = state.coordinator.clone();
    let pass_time = |coordinator: &mut Coordinator| {
        for leases in &mut coordinator.leases {
            leases.retain(|lease| lease.phase != Phase::Reclaimed);
        }
    };
    // Reclaimed slots come free as time passes. An overdue region loses some at its next renewal.
    pass_time(&mut coordinator);
    let mut granted = Vec::new();
    for round in 0..4 {
        granted = renew_all(&mut coordinator, round, bounds, u8::min);
        pass_time(&mut coordinator);
    }
    let settled = granted.iter().all(|(slots, target)| slots == target);
    let all = coordinator.capacity.max(coordinator.closing());
    settled && (granted.is_empty() || coordinator.counted() == all)
}

/// Checks that no holder can keep another one from its slots. All holders keep every slot and renew with each tick.
/// Each lease must still reach its target within the reclaim time and one time to live.
pub fn is_reclaimed(bounds: &Bounds, state: &State) -> bool {
    let Some(reclaim_ticks) = bounds.reclaim_ticks else {
        return true;
    };
    let mut coordinator = state.coordinator.clone();
    let mut granted = Vec::new();
    for round in 0..=reclaim_ticks + bounds.ttl_ticks {
        granted = renew_all(&mut coordinator, round, bounds, |slots, _| slots);
        coordinator.advance(FAST);
    }
    granted.iter().all(|(slots, target)| slots == target)
}

/// Renews the lease of each holder, which wants all slots. `kept` decides how many it keeps, by its slots and its
/// target. Returns the slots and the target of each lease.
fn renew_all(
    coordinator: &mut Coordinator,
    round: u8,
    bounds: &Bounds,
    kept: fn(u8, u8) -> u8,
) -> Vec<(u8, u8)> {
    let renew = |of: usize| {
        let lease = *coordinator.leases[of].last()?;
        let Reply::Granted { target, .. } = lease.answer else {
            return None;
        };
        let kind = RequestKind::Renew {
            lease: lease.name,
            kept: kept(lease.slots, target),
            wanted: bounds.capacity,
        };
        let request = Request {
            epoch: lease.name.epoch,
            seq: 100 + round,
            kind,
        };
        match coordinator.apply(of, request, bounds) {
            Reply::Granted { slots, target, .. } => Some((slots, target)),
            _ => None,
        }
    };
    (0..bounds.holders.len()).filter_map(renew).collect()
}
