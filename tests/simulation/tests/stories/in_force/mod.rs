//! Checks that the budget and the clock say what is in force. A model and a cluster take the same
//! steps. `docs/src/explanation/in-force.md` has the laws.

mod budget;
mod judge;
mod model;
mod site;
mod steps;

use simulation::country::{random_stories, stories, story};

use budget::CAPACITY;
use judge::Stage;
use steps::Step::{self, Apply, Book, Everyone, Export, Outage, Plan, Reset, Set, Undo, Wait};
use steps::{Edit, STARTS};

const POOL: budget::Place = ("", "");

/// Settings that work alone, and could fail in pairs.
const PAIRS: [&[Step]; 21] = [
    &[Apply(Edit::Works(POOL, 1)), Wait(90), Undo, Undo],
    &[Everyone(None), Set(("idle_s", ""), 600), Reset("")],
    &[Apply(Edit::DatedCapacity(1, 220)), Outage(14)],
    &[
        Apply(Edit::Hours(POOL, 7, (12, 3))),
        Apply(Edit::Hours(POOL, 7, (2, 12))),
        Plan(6),
    ],
    &[Apply(Edit::DatedCapacity(10, 220)), Book(26, 150)],
    &[Apply(Edit::NightCapacity(50)), Book(16, 50)],
    &[Apply(Edit::Booking(-9_000, 50))],
    &[Apply(Edit::NightCapacity(50)), Wait(900), Export],
    &[
        Step::Autoscale("corse", 60),
        Apply(Edit::Limit(("portal_slots", "corse"), 40)),
        Undo,
        Undo,
        Step::Autoscale("corse", 50),
        Undo,
    ],
    &[
        Book(-9_000, 50),
        Export,
        Book(3, 50),
        Set(CAPACITY, 100),
        Apply(Edit::Limit(CAPACITY, 100)),
        Step::Capacity(100),
        Export,
    ],
    &[
        Step::Capacity(60),
        Export,
        Apply(Edit::Nothing),
        Undo,
        Undo,
        Step::Capacity(210),
    ],
    &[
        Apply(Edit::NightCapacity(50)),
        Step::Capacity(100),
        Export,
        Apply(Edit::Limit(CAPACITY, 120)),
        Undo,
        Wait(900),
    ],
    &[
        Step::Mode("close", POOL, None),
        Wait(90),
        Apply(Edit::Works(POOL, -1)),
    ],
    &[
        Apply(Edit::Nights(POOL, 5, 8)),
        Wait(900),
        Step::Mode("open", POOL, None),
        Export,
        Wait(1_440),
        Plan(9),
    ],
    &[
        Step::Slots("", 110),
        Apply(Edit::Nothing),
        Set(CAPACITY, 100),
        Set(CAPACITY, 210),
        Reset(""),
    ],
    &[
        Apply(Edit::Hours(POOL, 7, (18, 8))),
        Apply(Edit::Period(POOL, -1)),
        Wait(1_500),
        Export,
        Wait(300),
    ],
    &[
        Apply(Edit::Works(POOL, 1)),
        Step::Mode("close", POOL, None),
        Wait(1_440),
        Wait(-1_440),
    ],
    &[
        Apply(Edit::Hours(("reunion", ""), 7, (12, 3))),
        Wait(120),
        Wait(-60),
    ],
    &[
        Apply(Edit::Works(POOL, 1)),
        Wait(90),
        Apply(Edit::Rename),
        Export,
    ],
    &[
        Apply(Edit::DatedCapacity(-2, 220)),
        Set(CAPACITY, 100),
        Undo,
        Undo,
    ],
    &[
        Step::Slots("corse", 10),
        Step::Autoscale("corse", 0),
        Reset("corse"),
    ],
];

fn stage(seed: u64) -> Stage {
    Stage {
        nodes: if seed % 8 == 7 { 3 } else { 1 },
        start_s: STARTS[seed as usize % STARTS.len()],
        by_console: seed % 2 == 1,
    }
}

#[test]
#[ignore = "long: every pair of settings"]
fn settings_that_work_alone_work_in_pairs() {
    stories(0..PAIRS.len() as u64, async |seed| {
        let steps = PAIRS[seed as usize % PAIRS.len()];
        stage(0).run(steps).await;
    });
}

#[test]
fn the_console_ends_an_emergency_only_by_its_reset() {
    story(async || {
        let steps = [
            Step::Slots("", 10),
            Step::Slots("reunion", 10),
            Step::Mode("pause", ("corse", ""), Some(2)),
            Step::Capacity(210),
            Set(("ceiling", "reunion"), 80),
            Undo,
            Reset(""),
            Wait(180),
            Reset("reunion"),
        ];
        stage(1).run(&steps).await;
    });
}

#[test]
#[ignore = "long: random weeks"]
fn laws_hold_in_random_weeks() {
    random_stories(0..16, steps::sequence, async |seed, steps| {
        stage(seed).run(&steps).await;
    });
}
