//! The slots and the reserve of a gate that has stopped.

use quota::limits::PROMISE_MS;
use quota::{Change, Refusal, Rules};

use super::region::*;
use crate::common::gates::*;
use crate::common::*;

/// Returns a region in which `a` and `b` were promised reserves of 3 and 4 slots.
fn with_reserves() -> Region {
    let mut region = Region::new("ab", 1);
    let reserves = [("a", 3), ("b", 4)].map(|(holder, slots)| Change::SetReserve {
        pool: "ent".into(),
        region: "north".into(),
        holder: Some(holder.into()),
        slots,
    });
    region.configure(reserves.into());
    region.vouch('a', "b");
    region.vouch('b', "a");
    assert_eq!(promised(&region), [3, 4]);
    region
}

fn promised(region: &Region) -> Vec<u64> {
    let reserves = region.state.regions("ent").remove(0).reserves;
    reserves.iter().map(|reserve| reserve.promised).collect()
}

/// Renews the lease of `a`, which says that these epochs have stopped. Returns its new reserve.
fn end_epochs(region: &mut Region, epochs: &[u64]) -> u64 {
    let mut fence = region.fence('a', "b");
    fence.stopped_epochs = epochs.to_vec();
    queue_grant(region.renew('a', Some(fence)).unwrap()).reserve
}

#[test]
fn heir_gets_the_slots_and_none_comes_free() {
    let mut region = Region::new("abc", 1);
    region.now_ms += PROMISE_MS;
    region.vouch('c', "b");
    region.vouch('b', "c");
    assert_eq!(region.leases(), "a 10 to b, b 20, c 30");
    region.inherit('b', region.lease('a'), "c");
    assert_eq!(region.leases(), "b 30, c 30");
    assert_eq!(region.state.pool("ent").unwrap().held, 60);
}

#[test]
fn slots_come_free_if_no_gate_honours_their_seats() {
    let mut region = Region::new("ab", 1);
    let (mut renewal, fence) = (region.renewal('a'), region.fence('a', "b"));
    renewal.gate.readers.clear();
    region.run(renew_gate_with(renewal, Some(fence))).unwrap();
    region.now_ms += PROMISE_MS;
    region.vouch('b', "");
    assert_eq!(region.leases(), "b 20");
    let lease = region.lease('a');
    assert_eq!(region.renew('a', None), Err(Refusal::LeaseEnded { lease }));
}

#[test]
fn slots_that_a_declared_gate_had_yet_to_inherit_pass_on() {
    let mut region = Region::new("abc", 1);
    region.vouch('a', "c");
    region.stop('a');
    assert_eq!(region.leases(), "a 10 to b, b 20, c 30");
    region.now_ms += PROMISE_MS;
    region.vouch('c', "");
    assert_eq!(region.leases(), "a 10 to c, b 20 to c, c 30");
    assert_eq!(region.declared(), "b");
}

/// Returns a region in which the cluster has reclaimed 6 slots of `b`.
fn with_reclaimed_slots() -> Region {
    let mut region = Region::new("ab", 1);
    let rules = Rules {
        reclaim_after_s: Some(1),
        ..Rules::default()
    };
    let pool = || "ent".to_owned();
    region.configure(vec![
        Change::SetRules {
            pool: pool(),
            rules,
        },
        Change::SetCapacity {
            pool: pool(),
            capacity: 24,
        },
    ]);
    for _ in 0..2 {
        region.now_ms += 1_000;
        region.vouch('b', "a");
    }
    assert_eq!(region.leases(), "a 10, b 14, b 6");
    region
}

#[test]
fn witness_with_reclaimed_slots_can_stop_vouching() {
    let mut region = with_reclaimed_slots();
    region.now_ms += PROMISE_MS;
    region.vouch('b', "");
    assert_eq!(region.declared(), "a");
}

#[test]
fn reclaimed_slots_go_to_no_heir_and_still_count() {
    let mut region = with_reclaimed_slots();
    region.now_ms += PROMISE_MS;
    region.vouch('a', "");
    assert_eq!(region.leases(), "a 10, b 14 to a, b 6");
    assert_eq!(region.state.pool("ent").unwrap().held, 30);
}

#[test]
fn heir_gets_all_leases_of_the_declared_epoch() {
    let mut region = Region::new("ab", 1);
    let remove = remove_holder("remove", "a");
    region.run_by(quota::CallerId::CLUSTER, remove).unwrap();
    region.take('a', 1, 5);
    region.vouch('a', "b");
    region.now_ms += PROMISE_MS;
    region.vouch('b', "");
    assert_eq!(region.leases(), "a 10 to b, a 5 to b, b 20");
    assert_eq!(region.declared(), "a");
}

#[test]
fn declaration_of_an_earlier_epoch_spares_the_later_one() {
    let mut region = Region::new("ab", 1);
    region.now_ms += PROMISE_MS;
    region.take('a', 2, 5);
    region.vouch('a', "b");
    region.vouch('b', "a");
    assert_eq!(region.leases(), "a 10 to b, a 5, b 20");
}

#[test]
fn declared_gate_cannot_renew_and_returns_under_a_new_epoch() {
    let mut region = Region::new("ab", 1);
    let lease = region.lease('a');
    region.now_ms += PROMISE_MS;
    region.vouch('b', "");
    let renew = |region: &mut Region, fence| {
        let renewal = renew_gate_with(region.renewal('a'), fence);
        region.run_without_effect(region.owner, renewal)
    };
    let fence = Some(region.fence('a', "b"));
    for fence in [fence.clone(), None] {
        let refusal = Refusal::LeaseClosing { lease };
        assert_eq!(renew(&mut region, fence), Err(refusal));
    }
    region.inherit('b', lease, "");
    let refusal = Refusal::LeaseEnded { lease };
    assert_eq!(renew(&mut region, fence), Err(refusal));

    region.take('a', 2, 5);
    region.vouch('a', "b");
    region.vouch('b', "a");
    assert_eq!(region.leases(), "a 5, b 30");
    assert_eq!(region.declared(), "a");
}

#[test]
fn reserve_outlasts_the_declaration_until_the_gate_ends_its_epoch() {
    let mut region = with_reserves();
    region.now_ms += PROMISE_MS;
    region.vouch('b', "");
    region.inherit('b', region.lease('a'), "");
    assert_eq!(promised(&region), [3, 4]);

    region.take('a', 2, 5);
    assert_eq!(end_epochs(&mut region, &[]), 0, "epoch 1 has the reserve");
    assert_eq!(promised(&region), [3, 4]);
    end_epochs(&mut region, &[1]);
    assert_eq!(promised(&region), [0, 4]);
    // A gate repeats the list until it gets an answer.
    assert_eq!(end_epochs(&mut region, &[1]), 3);
    assert_eq!(promised(&region), [3, 4]);
    assert_eq!(region.declared(), "a");
}

#[test]
fn gate_ends_its_earlier_epoch_at_once_although_a_witness_vouches() {
    let mut region = with_reserves();
    region.take('a', 2, 5);
    end_epochs(&mut region, &[1]);
    assert_eq!(region.leases(), "a 10 to b, a 5, b 20");
    assert_eq!(promised(&region), [0, 4]);
    assert_eq!(region.declared(), "a");
}

#[test]
fn gate_ends_only_the_epochs_that_it_names() {
    let mut region = with_reserves();
    region.take('a', 2, 5);
    region.vouch('a', "b");
    region.take('a', 3, 6);
    end_epochs(&mut region, &[2]);
    assert_eq!(region.leases(), "a 10, a 5 to b, a 6, b 20");
    assert_eq!(promised(&region), [3, 4]);
}

#[test]
fn gate_cannot_end_its_current_or_a_later_epoch() {
    let mut region = with_reserves();
    assert_eq!(end_epochs(&mut region, &[1, 2, u64::MAX]), 3);
    assert_eq!(region.leases(), "a 10, b 20");
    assert_eq!(promised(&region), [3, 4]);

    let mut fence = region.fence('a', "b");
    fence.stopped_epochs = vec![2];
    let of_epoch_1 = renew_gate_with(region.renewal('a'), Some(fence));
    let lease = region.lease('a');
    region.take('a', 2, 5);
    region.vouch('a', "b");
    let outcome = region.run_without_effect(region.owner, of_epoch_1);
    assert_eq!(outcome, Err(Refusal::LeaseClosing { lease }));
}

#[test]
fn gate_cannot_end_an_epoch_of_another_callers_holder_of_the_same_name() {
    let mut region = with_reserves();
    let other = set_access("other", quota::Role::FrontEnd, &[], &[]);
    region.configure(vec![other]);
    region.owner = region.state.caller("other").unwrap();
    region.take('a', 2, 5);
    end_epochs(&mut region, &[1]);
    assert_eq!(region.leases(), "a 10, a 5, b 20");
    assert_eq!(promised(&region), [3, 4]);
}
