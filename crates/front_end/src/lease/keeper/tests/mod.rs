//! Scenarios for one keeper with plain seats.

mod random;

use quota::Grant;

use super::*;
use crate::lease::requests::{Answer, Refused};

const SETTINGS: Settings = Settings {
    spare: 4,
    renew_every: None,
};

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn grant(lease: u64, slots: u64, target: u64) -> Answer {
    Answer::Grant(Grant {
        lease: LeaseId(lease),
        slots,
        target,
        ttl_ms: 10_000,
        drift_ppm: 10_000,
    })
}

/// A keeper with a lease of `slots`, taken and granted at time 0.
fn with_lease(slots: u64) -> (Keeper, SeatCounter) {
    let (mut keeper, seats) = (Keeper::new(SETTINGS, 7), SeatCounter::default());
    let (tag, _) = keeper.poll(at(0), &seats).unwrap();
    keeper.answered(at(0), tag, grant(1, slots, slots), &seats);
    (keeper, seats)
}

fn admit(seats: &SeatCounter, now: Duration, users: u64) -> u64 {
    (0..users).filter(|_| seats.admit(|| now)).count() as u64
}

#[test]
fn slots_are_usable_for_the_time_to_live_less_the_clock_drift() {
    assert_eq!(usable(10_000, 10_000), Duration::from_millis(9_900));
    assert_eq!(usable(1, 1), Duration::from_nanos(999_999));
    assert_eq!(usable(3_600_000, 0), Duration::from_secs(3_600));
    assert_eq!(usable(10_000, 1_000_000), Duration::ZERO);
    assert_eq!(
        usable(10_000, u32::MAX),
        Duration::ZERO,
        "an impossible drift"
    );
    assert_eq!(usable(u64::MAX, 0), Duration::from_nanos(u64::MAX));
}

#[test]
fn a_lease_is_renewed_five_times_per_time_to_live() {
    let (mut keeper, seats) = (Keeper::new(SETTINGS, 7), SeatCounter::default());
    let (tag, request) = keeper.poll(at(0), &seats).unwrap();
    assert_eq!(
        request,
        Request::Take {
            epoch: 7,
            seq: 1,
            wanted: 4,
            kept: 0,
        }
    );
    assert_eq!(
        keeper.poll(at(5_000), &seats),
        None,
        "one request at a time"
    );
    let short = Answer::Grant(Grant {
        lease: LeaseId(9),
        slots: 4,
        target: 4,
        ttl_ms: 2_000,
        drift_ppm: 10_000,
    });
    keeper.answered(at(10), tag, short, &seats);
    assert_eq!(keeper.poll(at(399), &seats), None);
    let (_, request) = keeper.poll(at(400), &seats).unwrap();
    assert_eq!(
        request,
        Request::Renew {
            lease: LeaseId(9),
            seq: 2,
            kept: 4,
            wanted: 4,
            queue: None,
            gate: None,
        }
    );
}

#[test]
fn the_deadline_counts_from_the_first_attempt() {
    let (mut keeper, seats) = (Keeper::new(SETTINGS, 7), SeatCounter::default());
    let (tag, first) = keeper.poll(at(1_000), &seats).unwrap();
    keeper.failed(at(2_000), tag, at(100));
    assert_eq!(
        keeper.poll(at(2_050), &seats),
        None,
        "the pause before the retry"
    );
    let (again, second) = keeper.poll(at(2_100), &seats).unwrap();
    assert_eq!((again, second), (tag, first), "the same request");
    keeper.answered(at(3_000), again, grant(1, 10, 10), &seats);
    assert_eq!(admit(&seats, at(10_899), 1), 1);
    assert_eq!(admit(&seats, at(10_900), 1), 0);
}

#[test]
fn an_answer_after_its_own_deadline_admits_no_users() {
    let (mut keeper, seats) = (Keeper::new(SETTINGS, 7), SeatCounter::default());
    let (tag, _) = keeper.poll(at(0), &seats).unwrap();
    keeper.answered(at(9_900), tag, grant(1, 10, 10), &seats);
    assert_eq!(admit(&seats, at(9_900), 1), 0);
    let (_, request) = keeper.poll(at(9_900), &seats).unwrap();
    assert!(
        matches!(request, Request::Renew { kept: 0, .. }),
        "{request:?}"
    );
}

#[test]
fn slots_are_out_of_use_before_a_renewal_gives_them_back() {
    let (mut keeper, seats) = with_lease(100);
    assert_eq!(admit(&seats, at(1), 3), 3);
    let (tag, request) = keeper.poll(at(1_000), &seats).unwrap();
    let Request::Renew { kept, wanted, .. } = request else {
        panic!("{request:?}");
    };
    assert_eq!((kept, wanted), (7, 7), "3 in use and 4 spare");
    assert_eq!(admit(&seats, at(1_001), 100), 4, "no more than kept");
    keeper.answered(at(1_010), tag, grant(1, 9, 9), &seats);
    assert_eq!(admit(&seats, at(1_011), 100), 2);
}

#[test]
fn slots_given_back_by_an_unanswered_renewal_stay_out_of_use() {
    let (mut keeper, seats) = with_lease(100);
    let (tag, _) = keeper.poll(at(1_000), &seats).unwrap();
    keeper.failed(at(6_000), tag, at(0));
    let (fresh, request) = keeper.poll(at(6_001), &seats).unwrap();
    assert_ne!(fresh, tag);
    assert!(
        matches!(
            request,
            Request::Renew {
                seq: 3,
                kept: 4,
                ..
            }
        ),
        "{request:?}"
    );
    assert_eq!(admit(&seats, at(6_002), 100), 4);
    keeper.answered(at(6_003), tag, grant(1, 100, 100), &seats);
    assert_eq!(
        admit(&seats, at(6_004), 100),
        0,
        "its late answer is ignored"
    );
}

#[test]
fn above_its_target_a_holder_gives_back_each_slot_that_becomes_free() {
    let (mut keeper, seats) = with_lease(100);
    admit(&seats, at(1), 100);
    let (tag, _) = keeper.poll(at(1_000), &seats).unwrap();
    keeper.answered(at(1_001), tag, grant(1, 100, 40), &seats);
    seats.release();
    assert_eq!(admit(&seats, at(1_002), 1), 0);
    assert_eq!(keeper.poll(at(1_100), &seats), None);
    let (tag, request) = keeper.poll(at(1_300), &seats).unwrap();
    assert!(
        matches!(request, Request::Renew { kept: 99, .. }),
        "{request:?}"
    );
    keeper.answered(at(1_301), tag, grant(1, 99, 40), &seats);
    assert_eq!(
        keeper.poll(at(1_900), &seats),
        None,
        "nothing more to confirm"
    );
    for _ in 0..60 {
        seats.release();
    }
    assert_eq!(
        admit(&seats, at(2_000), 5),
        1,
        "39 in use and a target of 40"
    );
}

#[test]
fn reclaimed_slots_cover_their_seats_until_the_previous_grant_ends() {
    let (mut keeper, seats) = with_lease(100);
    admit(&seats, at(1), 100);
    for (sent, slots) in [(1_000, 100), (2_000, 40)] {
        let (tag, _) = keeper.poll(at(sent), &seats).unwrap();
        keeper.answered(at(sent + 1), tag, grant(1, slots, 40), &seats);
    }
    let (tag, request) = keeper.poll(at(3_000), &seats).unwrap();
    assert!(
        matches!(request, Request::Renew { kept: 40, .. }),
        "{request:?}"
    );
    keeper.answered(at(3_001), tag, grant(1, 40, 40), &seats);
    assert_eq!(keeper.status(at(10_899), &seats).overdue, 0);
    assert_eq!(keeper.status(at(10_900), &seats).overdue, 60);
    for _ in 0..60 {
        seats.release();
    }
    assert_eq!(admit(&seats, at(10_901), 1), 0);
    seats.release();
    assert_eq!(admit(&seats, at(10_901), 2), 1);
}

#[test]
fn a_jump_in_demand_brings_the_next_renewal_forward() {
    let (mut keeper, seats) = with_lease(4);
    assert_eq!(keeper.poll(at(300), &seats), None);
    seats.set_waiting(500);
    assert_eq!(
        keeper.poll(at(200), &seats),
        None,
        "at most four times as often as usual"
    );
    let (_, request) = keeper.poll(at(300), &seats).unwrap();
    assert!(
        matches!(request, Request::Renew { wanted: 504, .. }),
        "{request:?}"
    );
}

#[test]
fn a_holder_brings_its_slots_along_to_a_cluster_that_lost_its_data() {
    let (mut keeper, seats) = with_lease(10);
    assert_eq!(admit(&seats, at(1), 6), 6);
    let (tag, _) = keeper.poll(at(1_000), &seats).unwrap();
    keeper.refused(at(1_000), tag, Refused::Unknown, &seats);
    assert_eq!(admit(&seats, at(1_001), 1), 1, "the lease goes on");
    let (tag, request) = keeper.poll(at(1_050), &seats).unwrap();
    assert!(
        matches!(request, Request::Take { kept: 10, .. }),
        "{request:?}"
    );
    keeper.answered(at(1_060), tag, grant(2, 10, 10), &seats);
    assert_eq!(keeper.status(at(1_060), &seats).overdue, 0);
    // Once the lease has expired, there is nothing to bring along.
    let (tag, _) = keeper.poll(at(2_060), &seats).unwrap();
    keeper.refused(at(12_000), tag, Refused::Unknown, &seats);
    let (_, request) = keeper.poll(at(12_000), &seats).unwrap();
    assert!(
        matches!(request, Request::Take { kept: 0, .. }),
        "{request:?}"
    );
}

#[test]
fn a_holder_brings_along_no_slots_that_it_gave_back_or_that_expired() {
    let (mut keeper, seats) = with_lease(100);
    let (tag, request) = keeper.poll(at(1_000), &seats).unwrap();
    assert!(
        matches!(request, Request::Renew { kept: 4, .. }),
        "{request:?}"
    );
    // The lost cluster may have carried out the first attempt.
    keeper.failed(at(1_100), tag, at(0));
    keeper.poll(at(1_100), &seats).unwrap();
    keeper.refused(at(1_200), tag, Refused::Unknown, &seats);
    let (tag, request) = keeper.poll(at(1_200), &seats).unwrap();
    assert!(
        matches!(request, Request::Take { kept: 4, .. }),
        "{request:?}"
    );
    keeper.failed(at(10_000), tag, at(0));
    let (_, request) = keeper.poll(at(10_000), &seats).unwrap();
    assert!(
        matches!(request, Request::Take { kept: 0, .. }),
        "{request:?}"
    );
}

#[test]
fn open_seats_are_overdue_once_the_lease_has_expired() {
    let (mut keeper, seats) = with_lease(10);
    admit(&seats, at(1), 8);
    let (tag, _) = keeper.poll(at(1_000), &seats).unwrap();
    assert_eq!(keeper.status(at(9_899), &seats).overdue, 0);
    let status = keeper.status(at(9_900), &seats);
    assert_eq!((status.overdue, status.slots), (8, 0));
    keeper.refused(at(9_950), tag, Refused::Ended, &seats);
    let (tag, request) = keeper.poll(at(9_950), &seats).unwrap();
    assert!(
        matches!(
            request,
            Request::Take {
                epoch: 7,
                seq: 3,
                ..
            }
        ),
        "{request:?}"
    );
    keeper.answered(at(9_960), tag, grant(2, 5, 5), &seats);
    assert_eq!(keeper.status(at(9_961), &seats).overdue, 3);
    assert_eq!(admit(&seats, at(9_961), 1), 0);
}

#[test]
fn a_closing_lease_covers_its_seats_until_it_expires() {
    let (mut keeper, seats) = with_lease(10);
    admit(&seats, at(1), 8);
    let (tag, _) = keeper.poll(at(1_000), &seats).unwrap();
    keeper.refused(at(1_001), tag, Refused::Closing, &seats);
    assert_eq!(admit(&seats, at(1_002), 1), 0);
    assert_eq!(keeper.status(at(1_002), &seats).overdue, 0);
    let (tag, request) = keeper.poll(at(1_002), &seats).unwrap();
    assert!(matches!(request, Request::Take { .. }), "{request:?}");
    keeper.answered(at(1_003), tag, grant(2, 5, 5), &seats);
    assert_eq!(keeper.status(at(9_899), &seats).overdue, 0);
    assert_eq!(keeper.status(at(9_900), &seats).overdue, 3);
}

#[test]
fn a_new_holder_raises_a_stale_epoch_and_a_superseded_one_stops() {
    let (mut keeper, seats) = (Keeper::new(SETTINGS, 7), SeatCounter::default());
    let (tag, _) = keeper.poll(at(0), &seats).unwrap();
    keeper.refused(
        at(1),
        tag,
        Refused::StaleEpoch { current: Some(90) },
        &seats,
    );
    let (tag, request) = keeper.poll(at(1), &seats).unwrap();
    assert!(
        matches!(request, Request::Take { epoch: 91, .. }),
        "{request:?}"
    );
    keeper.answered(at(2), tag, grant(1, 4, 4), &seats);

    let (tag, _) = keeper.poll(at(1_100), &seats).unwrap();
    keeper.refused(at(1_101), tag, Refused::Closing, &seats);
    let (tag, _) = keeper.poll(at(1_101), &seats).unwrap();
    keeper.refused(
        at(1_102),
        tag,
        Refused::StaleEpoch { current: Some(120) },
        &seats,
    );
    assert!(keeper.status(at(1_103), &seats).superseded);
    assert_eq!(keeper.poll(at(60_000), &seats), None, "it stays superseded");
}

#[test]
fn a_request_number_that_another_process_used_starts_a_new_epoch() {
    let (mut keeper, seats) = with_lease(4);
    let (tag, _) = keeper.poll(at(1_000), &seats).unwrap();
    keeper.refused(at(1_001), tag, Refused::StaleSeq, &seats);
    assert_eq!(admit(&seats, at(1_002), 1), 0);
    let (_, request) = keeper.poll(at(1_002), &seats).unwrap();
    assert!(
        matches!(request, Request::Take { epoch: 8, .. }),
        "{request:?}"
    );
}

#[test]
fn closing_returns_the_lease_once_the_last_seat_is_free() {
    let (mut keeper, seats) = with_lease(10);
    admit(&seats, at(1), 2);
    keeper.close(&seats);
    assert_eq!(admit(&seats, at(2), 1), 0);
    let (tag, request) = keeper.poll(at(300), &seats).unwrap();
    assert!(
        matches!(
            request,
            Request::Renew {
                kept: 2,
                wanted: 0,
                ..
            }
        ),
        "{request:?}"
    );
    keeper.answered(at(301), tag, grant(1, 2, 0), &seats);
    seats.release();
    seats.release();
    let (tag, request) = keeper.poll(at(302), &seats).unwrap();
    assert!(
        matches!(
            request,
            Request::Return {
                lease: LeaseId(1),
                ..
            }
        ),
        "{request:?}"
    );
    keeper.answered(at(303), tag, Answer::Returned, &seats);
    assert!(keeper.is_done());
}

#[test]
fn an_unanswered_return_is_repeated_until_the_lease_expires() {
    let (mut keeper, seats) = with_lease(10);
    keeper.close(&seats);
    let (tag, _) = keeper.poll(at(100), &seats).unwrap();
    keeper.failed(at(3_000), tag, at(0));
    assert!(keeper.poll(at(3_000), &seats).is_some());
    keeper.failed(at(9_900), tag, at(0));
    assert_eq!(keeper.poll(at(9_900), &seats), None);
    assert!(keeper.is_done());
}
