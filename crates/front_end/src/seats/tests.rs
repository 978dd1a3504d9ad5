use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use proptest::prelude::*;

use super::*;

const fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn usage(in_use: u64, limit: u64) -> Usage {
    Usage { in_use, limit }
}

#[test]
fn admits_up_to_the_limit_and_again_as_seats_are_freed() {
    let counter = Arc::new(SeatCounter::default());
    assert!(Seat::take(&counter, || at(0)).is_none(), "nothing granted");
    counter.open(2, at(100));
    let first = Seat::take(&counter, || at(1)).unwrap();
    let _second = Seat::take(&counter, || at(1)).unwrap();
    assert!(Seat::take(&counter, || at(1)).is_none());
    assert_eq!(counter.unserved(), 2);
    drop(first);
    let _third = Seat::take(&counter, || at(1)).unwrap();
    assert_eq!(counter.usage(), usage(2, 2));
}

#[test]
fn admits_no_user_at_the_deadline_or_after_it() {
    let counter = SeatCounter::default();
    counter.open(10, at(100));
    assert!(counter.admit(|| at(100) - Duration::from_nanos(1)));
    assert!(!counter.admit(|| at(100)));
    assert!(!counter.admit(|| at(5_000)));
    assert_eq!(counter.usage().in_use, 1, "a refusal holds no slot");
}

#[test]
fn a_slot_of_one_grant_is_never_used_with_the_deadline_of_the_next() {
    // The new grant arrives after the thread has counted the slot and before it reads the clock. The old grant
    // is over by then, so the thread must not admit.
    let counter = SeatCounter::default();
    counter.open(5, at(100));
    let admitted = counter.admit(|| {
        counter.open(1, at(10_000));
        at(150)
    });
    assert!(!admitted);
    assert_eq!(counter.usage(), usage(0, 1));
}

#[test]
fn an_earlier_deadline_replaces_a_later_one_for_every_slot() {
    let counter = SeatCounter::default();
    counter.open(40, Duration::MAX);
    counter.open(40, at(100));
    for _ in 0..40 {
        assert!(!counter.admit(|| at(100)));
        assert!(counter.admit(|| at(99)));
    }
}

#[test]
fn a_cap_returns_the_seats_in_use_and_binds_from_then_on() {
    let counter = SeatCounter::default();
    counter.open(10, at(100));
    for _ in 0..6 {
        assert!(counter.admit(|| at(0)));
    }
    assert_eq!(counter.cap(4), usage(6, 4));
    assert_eq!(counter.cap(8), usage(6, 4), "never raises");
    counter.release();
    counter.release();
    assert!(!counter.admit(|| at(0)), "4 of 4");
    counter.release();
    assert!(counter.admit(|| at(0)));
}

#[test]
fn waiting_users_replace_refusals_as_demand_once_reported() {
    let counter = SeatCounter::default();
    assert!(!counter.admit(|| at(0)));
    assert_eq!(counter.unserved(), 1);
    counter.forget_refusals();
    assert_eq!(counter.unserved(), 0);
    assert!(!counter.admit(|| at(0)));
    counter.set_waiting(40);
    assert_eq!(counter.unserved(), 40);
    counter.set_waiting(0);
    assert_eq!(counter.unserved(), 0);
}

#[test]
fn slots_beyond_the_most_seats_go_unused() {
    let counter = SeatCounter::default();
    counter.open(u64::MAX, at(1));
    assert_eq!(counter.usage(), usage(0, MAX_SEATS));
    assert!(counter.admit(|| at(0)));
    counter.open(0, at(1));
    assert_eq!(counter.usage(), usage(1, 0));
}

#[test]
fn a_seat_may_be_dropped_on_another_thread_and_after_the_holder() {
    let counter = Arc::new(SeatCounter::default());
    counter.open(1, at(100));
    let seat = Seat::take(&counter, || at(0)).unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            assert!(Seat::take(&counter, || at(0)).is_none());
            drop(seat);
        });
    });
    let last = Seat::take(&counter, || at(0)).unwrap();
    drop(counter);
    drop(last);
}

#[derive(Debug, Clone)]
enum Step {
    Admit { late: bool },
    Release,
    Open { limit: u64 },
    Cap { most: u64 },
}

fn step() -> impl Strategy<Value = Step> {
    let limit = prop_oneof![3 => 0..12_u64, 1 => 0..200_u64];
    prop_oneof![
        8 => prop::bool::weighted(0.1).prop_map(|late| Step::Admit { late }),
        6 => Just(Step::Release),
        1 => limit.clone().prop_map(|limit| Step::Open { limit }),
        1 => limit.prop_map(|most| Step::Cap { most }),
    ]
}

proptest! {
    #[test]
    fn one_thread_sees_what_plain_numbers_would_show(steps in prop::collection::vec(step(), 1..200)) {
        let counter = SeatCounter::default();
        let (mut in_use, mut limit, mut refused) = (0, 0, 0);
        for step in steps {
            match step {
                Step::Admit { late } => {
                    let admits = in_use < limit && !late;
                    prop_assert_eq!(counter.admit(|| at(if late { 100 } else { 99 })), admits);
                    in_use += u64::from(admits);
                    refused += u64::from(!admits);
                }
                Step::Release if in_use > 0 => {
                    counter.release();
                    in_use -= 1;
                }
                Step::Release => {}
                Step::Open { limit: new } => {
                    counter.open(new, at(100));
                    limit = new;
                }
                Step::Cap { most } => {
                    limit = limit.min(most);
                    prop_assert_eq!(counter.cap(most), usage(in_use, limit));
                }
            }
            prop_assert_eq!(counter.usage(), usage(in_use, limit));
            prop_assert_eq!(counter.unserved(), refused);
        }
    }
}

/// Counts the seats a second time. It counts each after it is taken and until before it is freed, so never too many.
#[derive(Debug, Default)]
struct Outside {
    held: AtomicU64,
    wrong: AtomicBool,
}

impl Outside {
    fn sit(&self, counter: &Arc<SeatCounter>, most: u64) -> bool {
        let Some(seat) = Seat::take(counter, || at(1)) else {
            return false;
        };
        if self.held.fetch_add(1, Ordering::SeqCst) >= most {
            self.wrong.store(true, Ordering::Relaxed);
        }
        std::hint::spin_loop();
        self.held.fetch_sub(1, Ordering::SeqCst);
        drop(seat);
        true
    }
}

#[test]
fn threads_never_hold_more_than_a_moving_limit_and_lose_no_slot() {
    let counter = Arc::new(SeatCounter::default());
    counter.open(50, at(1_000));
    let outside = Outside::default();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let mut kept = Vec::new();
                for round in 0..20_000_u32 {
                    outside.sit(&counter, 50);
                    // Some seats are held for longer, so that limits are lowered below what is in use.
                    kept.truncate(round as usize % 16);
                    if let Some(seat) = Seat::take(&counter, || at(1)) {
                        outside.held.fetch_add(1, Ordering::SeqCst);
                        kept.push(Held(seat, &outside));
                    }
                    if round % 64 == 0 {
                        std::thread::yield_now();
                    }
                }
            });
        }
        scope.spawn(|| {
            for round in 0..2_000_u64 {
                counter.open(round % 51, at(1_000));
                let seen = counter.cap(round % 37);
                let most = seen.in_use.max(seen.limit);
                for _ in 0..20 {
                    if outside.held.load(Ordering::SeqCst) > most {
                        outside.wrong.store(true, Ordering::Relaxed);
                    }
                }
                if counter.usage().in_use > most {
                    outside.wrong.store(true, Ordering::Relaxed);
                }
            }
            counter.open(50, at(1_000));
        });
    });
    assert!(!outside.wrong.load(Ordering::Relaxed));
    assert_eq!(counter.usage(), usage(0, 50));
    assert_eq!((0..60).filter(|_| counter.admit(|| at(1))).count(), 50);
}

/// A seat that `Outside` counts.
struct Held<'a>(#[allow(dead_code)] Seat, &'a Outside);

impl Drop for Held<'_> {
    fn drop(&mut self) {
        // The seat itself is dropped after this.
        self.1.held.fetch_sub(1, Ordering::SeqCst);
    }
}

#[test]
fn no_user_is_refused_while_there_are_as_many_slots_as_threads() {
    const THREADS: u64 = 4;
    let counter = Arc::new(SeatCounter::default());
    counter.open(THREADS, at(1_000));
    let outside = Outside::default();
    std::thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                for _ in 0..20_000 {
                    if !outside.sit(&counter, THREADS + 3) {
                        outside.wrong.store(true, Ordering::Relaxed);
                    }
                }
            });
        }
        // New grants arrive all the time, some with more slots.
        scope.spawn(|| {
            for round in 0..4_000_u64 {
                counter.open(THREADS + round % 4, at(1_000));
                counter.cap(THREADS);
            }
        });
    });
    assert!(!outside.wrong.load(Ordering::Relaxed));
    assert_eq!(counter.usage(), usage(0, THREADS));
}
