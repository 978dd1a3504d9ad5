//! Compiles the seat counter's source with loom's atomics. Loom then runs every order in which a few threads can meet
//! (with up to three forced switches), and every value that a weak memory could show them.
#![allow(clippy::unwrap_used, missing_docs)]

#[allow(dead_code)]
#[path = "../src/seats/counter.rs"]
mod counter;

use std::sync::Arc;
use std::sync::atomic::{self, Ordering::SeqCst};
use std::time::Duration;

use counter::{SeatCounter, Usage};
// For `counter`.
use loom::sync::atomic::AtomicU64;

const fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Counts the seats a second time. Loom switches threads only at its own atomics, so these numbers change at the same
/// instant as the swap that admits a user or frees a seat.
#[derive(Default)]
struct World {
    held: atomic::AtomicU64,
    /// Most seats that may be held, plus one; 0 if there is no bound.
    bound: atomic::AtomicU64,
    /// Milliseconds.
    time: atomic::AtomicU64,
}

impl World {
    fn check(&self) {
        let (held, bound) = (self.held.load(SeqCst), self.bound.load(SeqCst));
        assert!(
            bound == 0 || held < bound,
            "{held} seats held, allowed are fewer than {bound}"
        );
    }

    fn bind(&self, usage: Usage) {
        self.bound.store(usage.in_use.max(usage.limit) + 1, SeqCst);
        self.check();
    }

    fn admit(&self, counter: &SeatCounter) -> bool {
        let admitted = counter.admit(|| {
            // Between the count and the clock, another thread may run.
            loom::thread::yield_now();
            at(self.time.load(SeqCst))
        });
        if admitted {
            self.held.fetch_add(1, SeqCst);
            self.check();
        }
        admitted
    }

    fn release(&self, counter: &SeatCounter) {
        counter.release();
        self.held.fetch_sub(1, SeqCst);
    }

    /// Checks that no slot is lost and that none has been made up.
    fn check_all(&self, counter: &SeatCounter, limit: u64) {
        let in_use = self.held.load(SeqCst);
        assert_eq!(counter.usage(), Usage { in_use, limit });
        let more = (0..9).filter(|_| counter.admit(|| at(0))).count() as u64;
        assert_eq!(more, limit.saturating_sub(in_use));
    }
}

/// Runs two threads and, beside them, changes of the limit. The counter starts with this limit and this many seats in
/// use, and must end with `limit_after`.
fn explore(
    limit: u64,
    in_use: u64,
    threads: [fn(&World, &SeatCounter); 2],
    changes: fn(&World, &SeatCounter),
    limit_after: u64,
) {
    let mut model = loom::model::Builder::new();
    model.preemption_bound = Some(3);
    model.check(move || {
        let shared = Arc::new((World::default(), SeatCounter::default()));
        let (world, counter) = &*shared;
        counter.open(limit, at(100));
        for _ in 0..in_use {
            assert!(world.admit(counter));
        }
        let threads = threads.map(|run| {
            let shared = Arc::clone(&shared);
            loom::thread::spawn(move || run(&shared.0, &shared.1))
        });
        changes(world, counter);
        for thread in threads {
            thread.join().unwrap();
        }
        world.check_all(counter, limit_after);
    });
}

#[test]
fn one_slot_is_never_held_twice() {
    fn come_and_go(world: &World, counter: &SeatCounter) {
        if world.admit(counter) {
            world.release(counter);
        }
    }
    explore(
        1,
        0,
        [come_and_go; 2],
        |world, _| world.bound.store(2, SeqCst),
        1,
    );
}

#[test]
#[ignore = "long: explores every interleaving"]
fn a_cap_below_the_seats_in_use_binds_while_users_leave_and_enter() {
    fn go_and_come(world: &World, counter: &SeatCounter) {
        world.release(counter);
        world.admit(counter);
    }
    explore(
        3,
        2,
        [go_and_come; 2],
        |world, counter| world.bind(counter.cap(1)),
        1,
    );
}

#[test]
fn a_cap_above_the_seats_in_use_binds_while_users_enter() {
    fn two_come(world: &World, counter: &SeatCounter) {
        world.admit(counter);
        world.admit(counter);
    }
    explore(
        4,
        0,
        [two_come; 2],
        |world, counter| world.bind(counter.cap(2)),
        2,
    );
}

#[test]
#[ignore = "long: explores every interleaving"]
fn seats_above_a_lowered_limit_drain_and_a_higher_limit_opens_their_slots_again() {
    explore(
        3,
        3,
        [
            |world, counter| {
                world.release(counter);
                world.release(counter);
                world.admit(counter);
            },
            |world, counter| world.release(counter),
        ],
        |world, counter| {
            world.bind(counter.cap(1));
            world.bound.store(0, SeqCst);
            counter.open(3, at(100));
        },
        3,
    );
}

#[test]
fn a_slot_of_one_grant_is_never_used_with_the_deadline_of_a_later_one() {
    // Two slots until 100, of which one is taken. From 150 on there is one.
    fn come(world: &World, counter: &SeatCounter) {
        if world.admit(counter) && world.time.load(SeqCst) == 150 {
            assert_eq!(world.held.load(SeqCst), 1);
        }
    }
    explore(
        2,
        1,
        [come, |_, _| {}],
        |world, counter| {
            // Loom may switch threads here, so that a user can enter before 150.
            counter.usage();
            world.time.store(150, SeqCst);
            // The second of these grants overwrites the first deadline.
            counter.open(1, at(10_000));
            counter.open(1, at(10_000));
        },
        1,
    );
}

#[test]
#[ignore = "long: explores every interleaving"]
fn no_user_is_refused_while_a_slot_is_free() {
    // Two slots, and two threads that hold one seat each at most.
    fn come_and_go(world: &World, counter: &SeatCounter) {
        assert!(world.admit(counter), "a slot was free all the time");
        world.release(counter);
    }
    explore(
        2,
        0,
        [come_and_go, |world, counter| {
            come_and_go(world, counter);
            come_and_go(world, counter);
        }],
        |_, counter| counter.open(2, at(200)),
        2,
    );
}
