//! `preau-chaos front-end` passes the examples, and names the rule that a spoilt one breaks.
#![allow(missing_docs, clippy::unwrap_used)]

mod holders;
mod installed;

use std::path::Path;

use installed::{CHAOS, Tree, printed};

const EXAMPLE: &str = "deploy/front-ends/front_end.py";
/// The start of the verdict, a part of the Python example, and a likely mistake in its place.
const MISTAKES: [[&str; 3]; 11] = [
    [
        "FAILED: rule 1, \"Stop in time\"",
        "self.deadline = sent +",
        "self.deadline = now() +",
    ],
    [
        "FAILED: rule 2, \"Never use more than slots\"",
        "grant.slots, grant.target",
        "max(grant.slots, grant.target), grant.target",
    ],
    [
        "FAILED: rule 3, \"Slots above kept are gone\"",
        "kept = self.slots = min(self.usable(), max(in_use, min(self.target, needed)))",
        "kept = min(self.usable(), self.target)",
    ],
    ["FAILED: rule 3", "kept = self.slots = min", "kept = min"],
    [
        "FAILED: rule 4, \"Come down to target\"",
        "< min(self.usable(), self.target)",
        "< self.usable()",
    ],
    [
        "FAILED: rule 5, \"Sessions end with the lease\"",
        "stay[: self.usable()]",
        "stay",
    ],
    [
        "WARNING: it takes over three times",
        "in_use + self.refused + min(16, self.terms.spare), 0",
        "500, 0",
    ],
    [
        "FAILED: \"Keep the rate\"",
        "has_turn = not pace",
        "has_turn = True",
    ],
    [
        "FAILED: \"Keep the rate\"",
        " and now() >= self.next_turn",
        "",
    ],
    [
        "FAILED: \"Keep the session limits\"",
        " or rules.max_s or",
        " or",
    ],
    [
        "FAILED: \"Keep the session limits\"",
        "rules.when_waiting_s if is_full",
        "0 if is_full",
    ],
];

fn with_grpc() -> Tree {
    let tree = Tree::new();
    tree.run(&printed("front-end", "grpcio-tools")).ok();
    tree
}

#[test]
#[ignore = "long: each check takes 150 s"]
fn examples_pass_as_the_guide_runs_them() {
    let rust = Path::new(CHAOS).with_file_name("examples/front_end");
    let tree = &with_grpc();
    let all = [
        printed("front-end", EXAMPLE),
        format!("preau-chaos front-end -- '{}'", rust.display()),
    ];
    std::thread::scope(|scope| {
        for commands in &all {
            scope.spawn(move || {
                let ran = tree.run(commands);
                assert_eq!(
                    ran.out, "PASSED: the front-end kept all five rules.\n",
                    "{commands}\n{ran}"
                );
                assert_eq!(ran.code, 0);
            });
        }
    });
}

#[test]
#[ignore = "release: the last checks come after two minutes"]
fn each_broken_rule_is_named() {
    let (tree, check) = (&with_grpc(), &printed("front-end", EXAMPLE));
    let example = &std::fs::read_to_string(tree.0.path().join(EXAMPLE)).unwrap();
    std::thread::scope(|scope| {
        for (nth, [verdict, right, wrong]) in (1..).zip(MISTAKES) {
            scope.spawn(move || {
                assert_eq!(example.matches(right).count(), 1, "{right}");
                let file = format!("mistake_{nth}.py");
                std::fs::write(tree.0.path().join(&file), example.replace(right, wrong)).unwrap();
                let ran = tree.run(&check.replace(EXAMPLE, &file));
                let code = i32::from(verdict.starts_with("FAILED"));
                assert!(
                    ran.code == code && ran.out.starts_with(verdict),
                    "{wrong}: {ran}"
                );
            });
        }
    });
}
