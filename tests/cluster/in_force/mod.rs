//! Checks that the budget and the clock say what is in force. A model and real processes take the
//! same steps. `docs/src/explanation/in-force.md` has the laws.
//!
//! `PREAU_LAW_SEEDS=A..B` chooses the seeds, and `TEST_PROGRAM` another `preau`.

mod budget;
mod judge;
mod model;
mod site;
mod steps;

use std::path::Path;
use std::sync::Mutex;

use budget::CAPACITY;
use judge::Stage;
use steps::Step::{self, Apply, Book, Everyone, Export, Outage, Plan, Reset, Set, Undo, Wait};
use steps::{Edit, STARTS};

const POOL: budget::Place = ("", "");
/// Sequences run side by side, because they mostly wait for elections and for the leader's clock.
const AT_ONCE: usize = 4;

/// Settings that work alone and have failed in pairs, each with the law at stake.
const PAIRS: [(u8, &[Step]); 8] = [
    (3, &[Apply(Edit::Works(POOL, 1)), Wait(90), Undo, Undo]),
    (4, &[Everyone(None), Set(("idle_s", ""), 600), Reset("")]),
    (2, &[Apply(Edit::DatedCapacity(1, 220)), Outage(14)]),
    (
        1,
        &[
            Apply(Edit::Hours(POOL, 7, (12, 3))),
            Apply(Edit::Hours(POOL, 7, (2, 12))),
            Plan(6),
        ],
    ),
    (6, &[Apply(Edit::DatedCapacity(10, 220)), Book(26, 150)]),
    (6, &[Apply(Edit::NightCapacity(50)), Book(16, 50)]),
    (6, &[Apply(Edit::Booking(-9_000, 50))]),
    (5, &[Apply(Edit::NightCapacity(50)), Wait(900), Export]),
];

fn stage(program: &Path, seed: u64) -> Stage<'_> {
    Stage {
        program,
        nodes: if seed % 8 == 7 { 3 } else { 1 },
        start_s: STARTS[seed as usize % STARTS.len()],
        by_console: seed % 2 == 1,
    }
}

/// Runs jobs side by side, and returns what they have found.
fn findings<J: Send>(
    jobs: impl Iterator<Item = J> + Send,
    run: impl AsyncFn(J) -> Option<String> + Sync,
) -> Vec<String> {
    let (jobs, found) = (Mutex::new(jobs), Mutex::new(Vec::new()));
    let next = || jobs.lock().unwrap().next();
    let work = || {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        while let Some(job) = next() {
            let finding = runtime.block_on(run(job));
            found
                .lock()
                .unwrap()
                .extend(finding.inspect(|it| println!("{it}")));
        }
    };
    std::thread::scope(|scope| (0..AT_ONCE).for_each(|_| drop(scope.spawn(work))));
    found.into_inner().unwrap()
}

#[test]
fn settings_that_work_alone_work_in_pairs() {
    let program = testkit::paths::program();
    let more: [&[Step]; 13] = [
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
    let all = PAIRS.iter().map(|it| it.1).chain(more);
    let found = findings(all, async |steps| {
        let failure = stage(&program, 0).run(steps).await.err()?;
        Some(format!("law {} is broken: {failure:?}", failure.law))
    });
    assert_eq!(found, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_an_emergency_only_by_its_reset() {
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
    let program = testkit::paths::program();
    stage(&program, 1).run(&steps).await.unwrap();
}

#[test]
#[ignore = "long: builds the last release"]
fn judge_finds_each_pair_at_random_in_release_0_5_0() {
    let Some(release) = testkit::releases::of("0.5.0") else {
        return;
    };
    let missed = findings(PAIRS.iter(), async |&(law, example)| {
        for seed in 0..400 {
            let stage = stage(&release.program, seed * 8);
            if let Err(failure) = stage.run(&steps::like(example, seed)).await
                && failure.law == law
            {
                let judge::Failure { steps, why, .. } = stage.shorten(failure).await;
                println!("law {law} is broken by seed {seed}: {steps:?}\n  {why:.200}");
                return None;
            }
        }
        Some(format!("no steps like {example:?} break law {law}"))
    });
    assert_eq!(missed, [""; 0]);
}

#[test]
#[ignore = "long: random weeks on real processes"]
fn laws_hold_in_random_weeks() {
    let seeds = std::env::var("PREAU_LAW_SEEDS").unwrap_or("0..16".into());
    let (first, end) = seeds.split_once("..").unwrap();
    let program = testkit::paths::program();
    let found = findings(first.parse().unwrap()..end.parse().unwrap(), async |seed| {
        let stage = stage(&program, seed);
        let failure = stage.run(&steps::sequence(seed)).await.err()?;
        let judge::Failure { steps, law, why } = stage.shorten(failure).await;
        Some(format!(
            "law {law} is broken by seed {seed}: {steps:?}\n  {why}"
        ))
    });
    assert!(found.is_empty(), "{} seeds failed", found.len());
}
