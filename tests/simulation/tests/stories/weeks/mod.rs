//! Random school weeks, in which features meet.
//!
//! Operators of several roles change the budget, users of several habits come and go, and machines
//! fail. `school` takes the `steps` and keeps a `journal`, which the `checkers` judge. Only some
//! minutes of each day pass: at night, the clocks are set to the next morning.

mod budget_file;
mod checkers;
mod journal;
mod open_faults;
mod school;
mod steps;
mod users;

use simulation::country::{random_stories, story};

use checkers::Checker;
use journal::Journal;
use steps::{ADMIN, CAEN, Edit, NATIONAL, Place, Step};
use users::Habit;

/// The checkers that the product passes. Each of the others finds one of `open_faults`.
const PASSED: [Checker; 3] = [Checker::Budget, Checker::Order, Checker::Sharing];

/// Fails with the first finding of each checker. Returns the checkers that have judged nothing.
fn assert_passes(journal: &Journal, checkers: &[Checker]) -> Vec<Checker> {
    let (mut found, mut idle) = (String::new(), Vec::new());
    for &checker in checkers {
        let verdict = checker.check(journal);
        println!("{checker:?} has judged {} cases", verdict.judged);
        if verdict.judged == 0 {
            idle.push(checker);
        }
        if let Some(finding) = verdict.findings.first() {
            found += &format!("found {checker:?}: {finding}\n");
        }
    }
    assert!(found.is_empty(), "{found}");
    idle
}

fn random_weeks(checkers: &'static [Checker]) {
    random_stories(0..2, steps::week, async move |seed, steps| {
        let nodes = if seed % 8 == 5 { 3 } else { 1 };
        assert_passes(&school::live(nodes, &steps).await, checkers);
    });
}

#[test]
#[ignore = "long: two weeks"]
fn random_weeks_pass_the_checkers_that_are_on() {
    random_weeks(&PASSED);
}

#[test]
#[ignore = "manual: it fails while `open_faults` has a test"]
fn random_weeks_pass_all_checkers() {
    random_weeks(&Checker::ALL);
}

/// A planted bug for each checker makes this test fail.
#[test]
#[ignore = "long: 13 simulated minutes"]
fn busy_morning_gives_each_checker_work_and_passes() {
    const STEPS: &[Step] = &[
        Step::Import(NATIONAL, "normandie", 2),
        Step::Apply(Edit::WhenWaiting(120)),
        Step::Arrive("bretagne", 70, Habit::Reads),
        Step::Arrive("normandie", 30, Habit::Reads),
        Step::Pass(120),
        Step::Pause(CAEN, Place::Region("normandie")),
        Step::Apply(Edit::Nominal("bretagne", 7)),
        Step::Pass(60),
        Step::OpenInConsole("normandie"),
        Step::Capacity(ADMIN, 24),
        Step::Arrive("normandie", 90, Habit::Reads),
        Step::Lesson("normandie", 3),
        Step::NextDay,
    ];
    story(async || {
        let journal = school::live(1, STEPS).await;
        let idle = assert_passes(&journal, &Checker::ALL);
        assert!(idle.is_empty(), "{idle:?} have judged nothing");
    });
}
