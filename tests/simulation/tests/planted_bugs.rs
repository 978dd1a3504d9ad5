//! Plants a bug for each checker, so that a checker that has gone blind fails.
//!
//! Runs are slow without optimisation, so bugs share a run if none of them can cause the finding
//! that another is planted for. `preau-sim mutations` runs every bug alone.

use std::process::Command;

/// Runs seeds until each bug has led to a finding with its text.
fn find(bugs: &[(&str, &str)], seeds: impl IntoIterator<Item = u64>) {
    let mut hidden = bugs.to_vec();
    for seed in seeds {
        let names: Vec<&str> = hidden.iter().map(|(name, _)| *name).collect();
        let ran = Command::new(env!("CARGO_BIN_EXE_preau-sim"))
            .args(["--seed", &seed.to_string()])
            .env("PREAU_MUTATION", names.join(","))
            .output()
            .expect("preau-sim starts");
        let output = String::from_utf8_lossy(&ran.stdout);
        hidden.retain(|(name, text)| {
            let mut findings = output.lines().filter(|line| line.starts_with("found "));
            let is_found = findings.any(|finding| finding.contains(text));
            if is_found {
                println!("seed {seed} finds {name}: {text}");
            }
            !is_found
        });
        if hidden.is_empty() {
            return;
        }
    }
    panic!("no checker has found {hidden:?}");
}

#[test]
#[cfg_attr(not(planted), ignore = "needs a build with PREAU_MUTATIONS=1")]
fn checkers_find_planted_bugs_in_the_rules() {
    let bugs = [
        ("reserves-uncounted", "found Budget"),
        ("skip-dedup", "found Once"),
        ("repeat-admin", "the budget: no order of the requests"),
        ("hoard", "after all holders stopped"),
        ("claim-unasked", "has seats at two front-ends"),
        ("closed-class-enters", "of a closed class"),
        ("reset-place", "ticket was replaced"),
        ("unchecked-reads", "read without a role"),
    ];
    find(&bugs, 0..12);
}

#[test]
#[cfg_attr(not(planted), ignore = "needs a build with PREAU_MUTATIONS=1")]
fn checkers_find_planted_bugs_in_the_order() {
    let bugs = [
        ("seat-unsettled", "found Order"),
        ("remove-early", "found Durable"),
    ];
    find(&bugs, 0..12);
}

#[test]
#[cfg_attr(not(planted), ignore = "needs a build with PREAU_MUTATIONS=1")]
fn checkers_find_planted_bugs_in_reads() {
    let bugs = [
        ("stale-reads", "a read of pool"),
        ("last-in-turn", "class \"last\")"),
    ];
    // Only in these runs does a client read the leases.
    find(&bugs, (3..).step_by(4).take(20));
}

#[test]
#[cfg_attr(not(planted), ignore = "needs a build with PREAU_MUTATIONS=1")]
fn checkers_find_planted_bugs_in_replication() {
    find(&[("snapshot-ignored", "found Agreement")], 0..12);
}
