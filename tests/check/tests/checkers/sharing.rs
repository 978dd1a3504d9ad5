//! For each promise of sharing, counts that keep it and nearly the same counts that break it.

use check::history::{Census, Record, RegionCount};
use check::{Judged, Rule};

/// Returns the rules that two regions with 100 slots break. `regions` takes the second.
fn broken(seconds: u64, regions: impl Fn(u64) -> [RegionCount; 2]) -> Vec<Rule> {
    let history = Vec::from_iter((0..seconds).map(|second| {
        Record::Census(Census {
            at_ns: second * 1_000_000_000,
            pool: "ent".into(),
            capacity: 100,
            hosts: Vec::new(),
            reclaim_ms: 60_000,
            ttl_ms: 10_000,
            shortens: true,
            round_ms: 1_000,
            regions: regions(second).into(),
        })
    }));
    let found = check::sharing::check(&history, &mut Judged::default());
    found.into_iter().map(|violation| violation.rule).collect()
}

/// Returns a region that is guaranteed 50 slots.
fn region(sessions: u64, waiting: u64) -> RegionCount {
    RegionCount {
        nominal: 50,
        sessions,
        waiting,
        ..RegionCount::default()
    }
}

#[test]
fn borrower_admits_no_user_while_an_owner_lacks_slots() {
    let admitting = |each_second| {
        broken(40, |second| {
            let mut borrower = region(80, 0);
            borrower.entered = second * each_second;
            [borrower, region(20, 30)]
        })
    };
    assert_eq!(admitting(0), []);
    assert_eq!(admitting(1), [Rule::GuaranteesFirst]);
}

#[test]
fn owner_loses_no_slot_that_it_has_users_for() {
    let losing_ten = |waiting| {
        broken(40, |second| match second {
            ..20 => [region(50, 0), region(50, 0)],
            _ => [region(60, 0), region(40, waiting)],
        })
    };
    assert_eq!(losing_ten(0), []);
    assert_eq!(losing_ten(10), [Rule::Isolation]);
}

#[test]
fn owner_waits_at_most_a_reclaim_time_and_a_lease() {
    let waiting_for = |seconds| broken(seconds, |_| [region(80, 0), region(20, 30)]);
    assert_eq!(waiting_for(70), []);
    assert_eq!(waiting_for(90), [Rule::BoundedReturn]);
}

#[test]
fn debt_of_two_slots_ends_at_most_two_sessions() {
    let ending = |sessions| {
        broken(40, |second| match second {
            ..20 => [region(80, 0), region(20, 2)],
            _ => {
                let (mut borrower, mut owner) = (region(80 - sessions, 0), region(22, 0));
                (borrower.shortened, owner.entered) = (sessions, 2);
                [borrower, owner]
            }
        })
    };
    assert_eq!(ending(2), []);
    assert_eq!(ending(3), [Rule::DebtSize]);
}

#[test]
fn no_slot_idles_while_users_wait() {
    let beside = |sessions| broken(40, |_| [region(sessions, 0), region(50, 30)]);
    assert_eq!(beside(50), []);
    assert_eq!(beside(49), [Rule::PeopleFirst]);
}
