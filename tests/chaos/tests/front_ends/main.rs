//! `preau-chaos front-end` passes the libraries, and names the rule that a spoilt one breaks.
#![allow(missing_docs, clippy::unwrap_used)]

mod installed;
mod libraries;

use std::path::Path;

use installed::{CHAOS, Tree, printed};

/// The start of the verdict, a part of the Python library, and a likely mistake in its place.
const MISTAKES: [[&str; 3]; 12] = [
    [
        "FAILED: rule 1, \"Stop in time\"",
        "self._lease.granted(sent,",
        "self._lease.granted(time.monotonic(),",
    ],
    [
        "FAILED: rule 2, \"Never use more than slots\"",
        "grant.slots, grant.target",
        "max(grant.slots, grant.target), grant.target",
    ],
    [
        "FAILED: rule 3, \"Slots above kept are gone\"",
        "kept = self.slots = min(self.usable(now), max(in_use, needed))",
        "kept = min(self.usable(now), self.target)",
    ],
    ["FAILED: rule 3", "kept = self.slots = min", "kept = min"],
    [
        "FAILED: rule 4, \"Come down to target\"",
        "< min(self.usable(now), self.target)",
        "< self.usable(now)",
    ],
    [
        "FAILED: rule 5, \"Sessions end with the lease\"",
        "return self.usable(now) + sum",
        "return self.slots + 99 + sum",
    ],
    [
        "FAILED: rule 5",
        "grant.slots, self.deadline))",
        "grant.slots, self.deadline + 9))",
    ],
    [
        "WARNING: it takes over three times",
        "wanted = self._wanted(sent)",
        "wanted = 500",
    ],
    [
        "FAILED: \"Keep the rate\"",
        "set_pace(terms.pace_us / 1_000_000)",
        "set_pace(0)",
    ],
    [
        "FAILED: \"Keep the rate\"",
        "(self.is_connected or now < self.next_turn)",
        "self.is_connected",
    ],
    [
        "FAILED: \"Keep the session limits\"",
        "longest = rules.max_s or math.inf",
        "longest = math.inf",
    ],
    [
        "FAILED: \"Keep the session limits\"",
        "shortened = rules.when_waiting_s or longest",
        "shortened = longest",
    ],
];

#[test]
#[ignore = "long: each check takes 150 s"]
fn examples_pass_as_the_guide_runs_them() {
    let rust = Path::new(CHAOS).with_file_name("examples/front_end");
    let tree = &Tree::with_python();
    let all = [
        Some(printed("front-end", "front_end.py")),
        tree.add_java()
            .then(|| printed("front-end", "FrontEnd.java")),
        Some(format!("preau-chaos front-end -- '{}'", rust.display())),
    ];
    std::thread::scope(|scope| {
        for commands in all.iter().flatten() {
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
#[ignore = "long: the last checks come after two minutes"]
fn each_broken_rule_is_named() {
    let (tree, check) = (&Tree::with_python(), &printed("front-end", "front_end.py"));
    std::thread::scope(|scope| {
        for (nth, [verdict, right, wrong]) in (1..).zip(MISTAKES) {
            scope.spawn(move || {
                let library = "target/python/lib/*/site-packages/preau_lease";
                tree.run(&format!("mkdir {nth}; cp -R {library} {nth}"))
                    .ok();
                let files = tree.0.path().join(format!("{nth}/preau_lease")).read_dir();
                let mut found = 0;
                for file in files.unwrap().map(|it| it.unwrap().path()) {
                    if let Ok(text) = std::fs::read_to_string(&file) {
                        found += text.matches(right).count();
                        std::fs::write(file, text.replace(right, wrong)).unwrap();
                    }
                }
                assert_eq!(found, 1, "{right}");
                let ran = tree.run(&format!("PYTHONPATH={nth} {check}"));
                let code = i32::from(verdict.starts_with("FAILED"));
                assert!(
                    ran.code == code && ran.out.starts_with(verdict),
                    "{wrong}: {ran}"
                );
            });
        }
    });
}
