//! Runs seeds that must have no violations, and one seed twice.

use std::io::Write as _;
use std::process::{Command, Output};

use check::Subject;

fn sim(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_preau-sim"))
        .args(args)
        .output()
        .expect("preau-sim starts")
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
#[ignore = "release: a whole cluster, twice"]
fn the_same_seed_gives_the_same_run() {
    let runs = [(); 2].map(|()| {
        let ran = sim(&["--seed", "1"]);
        assert!(ran.status.success(), "{}", text(&ran));
        text(&ran)
    });
    assert!(runs[0].contains("trace "), "{}", runs[0]);
    assert!(runs[0].contains("answered on a stream"), "{}", runs[0]);
    // The trace's hash covers every byte on the network and every line of the history.
    assert_eq!(runs[0], runs[1]);
}

/// Runs seeds, two at a time, and prints and returns a summary.
fn clean(from: u64, count: u64, options: &[&str]) -> String {
    let seeds = format!("{from}..{}", from + count);
    // Write to standard error directly, because the test harness hides printed output. CI then shows which
    // seeds ran.
    let _ = writeln!(std::io::stderr(), "seeds {seeds}");
    let ran = sim(&[&["--seeds", &seeds, "--jobs", "2", "--keep-going"], options].concat());
    let _ = writeln!(std::io::stderr(), "{}", text(&ran));
    assert!(ran.status.success(), "seeds {seeds}: {}", text(&ran));
    text(&ran)
}

#[test]
#[ignore = "long: many seeds"]
fn fixed_seeds_have_no_violations() {
    clean(0, 2, &[]);
}

#[test]
#[ignore = "release: many seeds"]
fn further_seeds_have_no_violations() {
    clean(2, 3, &[]);
}

#[test]
#[ignore = "release: a whole cluster"]
fn seed_with_distant_machines_has_no_violations() {
    // The order holds only among front-ends that are answered about once a second.
    let summaries = [5, 53, 59, 65].map(|seed| clean(seed, 1, &["--min-judged", "0"]));
    // Few distant seeds give each checker something to judge. If the runs shift, find others.
    for subject in Subject::ALL.iter().filter(|it| !it.needs_census()) {
        let lines = summaries.iter().flat_map(|it| it.lines());
        let counts = lines.filter_map(|it| it.strip_suffix(subject.text()));
        let judged: u64 = counts.map(|it| it.trim().parse::<u64>().unwrap()).sum();
        assert!(judged > 0, "no {}", subject.text());
    }
}

#[test]
#[ignore = "release: a region's gates, twice"]
fn the_same_seed_gives_the_same_run_of_gates() {
    let runs = [(); 2].map(|()| text(&sim(&["--gates", "--seed", "3"])));
    assert!(runs[0].contains("trace "), "{}", runs[0]);
    assert_eq!(runs[0], runs[1]);
}

#[test]
#[ignore = "long: many seeds"]
fn fixed_seeds_of_gates_have_no_violations() {
    clean(0, 3, &["--gates"]);
}

#[test]
#[ignore = "release: many seeds"]
fn further_seeds_of_gates_have_no_violations() {
    clean(3, 13, &["--gates"]);
}

#[test]
#[ignore = "long: many seeds"]
fn fixed_seeds_of_regions_have_no_violations() {
    clean(0, 4, &["--regions"]);
}

/// Runs the two seeds from `TODAYS_SEED` on. Only `.ci/release` sets it, so that a commit's result
/// doesn't depend on the date. A failure names its seed.
#[test]
#[ignore = "release: a whole cluster, twice"]
fn todays_seeds_have_no_violations() {
    let first = std::env::var("TODAYS_SEED").map_or(Ok(1_000_000), |seed| seed.parse());
    // Both runs may have short queues. The fixed seeds show that enough admissions are judged.
    clean(
        first.expect("TODAYS_SEED is a number"),
        2,
        &["--min-judged", "0"],
    );
}

#[test]
fn errors_name_the_bad_seed_range() {
    for bad in ["5..5", "x..9", "7"] {
        let ran = sim(&["--seeds", bad]);
        assert_eq!(ran.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&ran.stderr).contains(bad));
    }
}

#[test]
#[ignore = "release: a whole cluster"]
fn a_batch_that_judges_too_few_admissions_fails() {
    let ran = sim(&["--seeds", "4..5", "--min-judged", "1000"]);
    assert_eq!(ran.status.code(), Some(1));
    assert!(text(&ran).contains("too few admissions"), "{}", text(&ran));
}
