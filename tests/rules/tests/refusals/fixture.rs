//! A state with leases of all kinds, and the check of a refusal.

use quota::{Command, LeaseId, Refusal, State};

use crate::common::*;

/// The rule for names.
pub const A_NAME: &str =
    "expected 1 to 128 bytes of printable text without white space at either end";

/// A pool with 100 slots and two regions. It has a live lease with 30 slots, one
/// that is closing, and one that has ended.
pub struct Fixture {
    pub state: State,
    pub live: LeaseId,
    pub closing: LeaseId,
    pub ended: LeaseId,
}

/// The time of the fixture.
pub const NOW: u64 = 5_000;

pub fn fixture() -> Fixture {
    let mut state = State::default();
    let regions = [
        set_region("corse", 10, Some(20), 1),
        set_region("normandie", 60, None, 1),
    ];
    let mut changes = vec![set_pool("ent", 100)];
    changes.extend(regions);
    run(&mut state, 0, configure("first", changes)).unwrap();
    let mut lease = |holder, wanted| {
        granted(run(
            &mut state,
            NOW,
            take("normandie", holder, 3, 5, wanted),
        ))
        .lease
    };
    let (live, closing, ended) = (lease("rouen", 30), lease("caen", 20), lease("brest", 10));
    run(&mut state, NOW, remove_holder("removed", "caen")).unwrap();
    run(&mut state, NOW, give_back(ended, 6)).unwrap();
    Fixture {
        state,
        live,
        closing,
        ended,
    }
}

/// Checks that the command is refused with these words, and that the state has not changed by a byte.
#[track_caller]
pub fn refused(fixture: &mut Fixture, command: Command, words: &str) -> Refusal {
    check_refuses_the_same(&command);
    let before = fixture.state.snapshot();
    let refusal = run(&mut fixture.state, NOW, command).expect_err("refused");
    assert_eq!(refusal.to_string(), words);
    assert!(fixture.state.snapshot() == before, "something has changed");
    refusal
}

/// Checks that `Command::check` refuses the same fields as an empty budget.
#[track_caller]
pub fn check_refuses_the_same(command: &Command) {
    let invalid = |refusal: &Refusal| matches!(refusal, Refusal::Invalid { .. });
    let empty = run(&mut State::default(), 0, command.clone());
    assert_eq!(command.check().err(), empty.err().filter(invalid));
}
