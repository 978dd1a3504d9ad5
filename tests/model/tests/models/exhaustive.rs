//! Explores all states of the model within small bounds, with and without planted bugs.

use std::time::Instant;

use model::gates::{self, Gates};
use model::{Bounds, Bug};
use stateright::{Checker, HasDiscoveries, Model};

/// Returns bounds without a bug. `holders` gives the number of epochs, and of requests in each epoch, for every
/// holder.
fn bounds(holders: &[(u8, u8)], capacity: u8, ttl_ticks: u8) -> Bounds {
    let (holders, lowered, bug) = (holders.to_vec(), capacity, None);
    Bounds {
        lowered,
        holders,
        capacity,
        ttl_ticks,
        reclaim_ticks: None,
        host: None,
        bug,
    }
}

/// Checks all states, and returns how many there are.
fn all_states_are_right(bounds: Bounds) -> usize {
    let begun = Instant::now();
    let checker = bounds.clone().checker().threads(2).spawn_bfs().join();
    let (states, depth) = (checker.unique_state_count(), checker.max_depth());
    println!(
        "{bounds:?}: {states} states, {depth} steps deep, in {:?}",
        begun.elapsed()
    );
    assert!(checker.is_done());
    checker.assert_properties();
    states
}

#[test]
#[ignore = "release: two million states"]
fn guarantees_hold_when_a_holder_restarts() {
    assert_eq!(
        all_states_are_right(bounds(&[(2, 2), (1, 2)], 2, 2)),
        2_131_898
    );
}

#[test]
#[ignore = "release: seven hundred thousand states"]
fn guarantees_hold_with_longer_leases_and_an_indivisible_slot() {
    assert_eq!(
        all_states_are_right(bounds(&[(1, 2), (1, 2)], 3, 3)),
        721_808
    );
}

#[test]
#[ignore = "release: explores every state"]
fn guarantees_hold_with_three_holders() {
    assert_eq!(
        all_states_are_right(bounds(&[(1, 1), (1, 1), (1, 2)], 2, 2)),
        460_920
    );
}

#[test]
#[ignore = "release: explores every state"]
fn guarantees_hold_when_the_capacity_is_lowered() {
    let bounds = Bounds {
        lowered: 1,
        ..bounds(&[(1, 2), (1, 2)], 2, 2)
    };
    assert_eq!(all_states_are_right(bounds), 645_586);
}

#[test]
#[ignore = "manual: 14 minutes and 4 GB"]
fn guarantees_hold_within_wider_bounds() {
    for holders in [[(1, 3), (1, 2)], [(2, 2), (2, 2)]] {
        all_states_are_right(bounds(&holders, 2, 2));
    }
}

/// Returns the guarantee that breaks first, and after how many steps.
fn broken(bounds: Bounds) -> Option<(&'static str, usize)> {
    let checker = bounds
        .checker()
        .finish_when(HasDiscoveries::AnyFailures)
        .spawn_bfs()
        .join();
    let broken = checker.discoveries().into_iter();
    let mut broken: Vec<(usize, &'static str)> = broken
        .filter(|(name, _)| checker.discovery_classification(name).to_string() == "counterexample")
        .map(|(name, path)| (path.into_states().len() - 1, name))
        .collect();
    broken.sort_unstable();
    broken.first().map(|&(steps, name)| (name, steps))
}

fn broken_by(bug: Bug) -> Option<(&'static str, usize)> {
    let (holders, lowered) = match bug {
        Bug::TakeAway => (&[(2, 2), (1, 2)][..], 1),
        Bug::ReclaimEarly => (&[(1, 3)][..], 1),
        _ => (&[(2, 2), (1, 2)][..], 2),
    };
    broken(Bounds {
        bug: Some(bug),
        lowered,
        reclaim_ticks: (bug == Bug::ReclaimEarly).then_some(1),
        ..bounds(holders, 2, 2)
    })
}

#[test]
#[ignore = "long: explores every state"]
fn guarantees_hold_when_slots_are_reclaimed() {
    // The capacity is lowered, or another holder wants its share.
    for (holders, lowered) in [(&[(1, 6)][..], 1), (&[(2, 3)], 1), (&[(1, 3), (1, 1)], 2)] {
        let bounds = Bounds {
            lowered,
            reclaim_ticks: Some(1),
            ..bounds(holders, 2, 2)
        };
        let begun = Instant::now();
        assert_eq!(broken(bounds), None);
        println!("{holders:?} in {:?}", begun.elapsed());
    }
}

#[test]
#[ignore = "long: explores every state"]
fn host_stays_within_its_capacity_unless_it_forgets_a_restarted_holder() {
    let bounds = |bug| Bounds {
        host: Some(1),
        bug,
        ..bounds(&[(2, 1), (1, 1), (1, 1)], 2, 2)
    };
    assert_eq!(broken(bounds(None)), None);
    let found = broken(bounds(Some(Bug::HostForgetsClosing)));
    assert_eq!(found.map(|it| it.0), Some("never over a host"));
}

#[test]
fn planted_bugs_are_found() {
    let bugs = [
        Bug::ExpireEarly,
        Bug::ForgetDrift,
        Bug::CountFromAnswer,
        Bug::CountLowered,
        Bug::SkipDedup,
        Bug::ForgetClosing,
        Bug::CapLate,
        Bug::WallClock,
        Bug::NeverExpire,
        Bug::TakeAway,
        Bug::GrowUnconfirmed,
        Bug::AnswerUndecided,
        Bug::ReclaimEarly,
    ];
    for bug in bugs {
        let begun = Instant::now();
        let broken = broken_by(bug);
        println!("{bug:?}: {broken:?} in {:?}", begun.elapsed());
        assert!(broken.is_some(), "{bug:?} is not detected");
    }
}

#[test]
fn gates_keep_the_budget_unless_a_bug_is_planted() {
    use gates::Bug::{CountFromAnswer, FreeUnacknowledged, InheritUnchecked, ReturnShared};
    let check = |bug| Gates(bug).checker().spawn_bfs().join();
    let checker = check(None);
    println!("{} states", checker.unique_state_count());
    checker.assert_properties();
    for bug in [
        FreeUnacknowledged,
        CountFromAnswer,
        ReturnShared,
        InheritUnchecked,
    ] {
        let found = check(Some(bug)).discovery("within the budget");
        assert!(found.is_some(), "{bug:?} stays hidden");
    }
}
