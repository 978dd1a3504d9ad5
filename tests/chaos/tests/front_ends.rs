//! `preau-chaos front-end` passes the examples, and names the rule that a spoilt one breaks.
#![allow(missing_docs, clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use testkit::Ran;
use testkit::paths::repository;

const CHAOS: &str = env!("CARGO_BIN_EXE_preau-chaos");
const PYTHON: &str = "deploy/front-ends/front_end.py";

/// For each rule: its name, a part of the Python example, and a likely mistake in its place.
const MISTAKES: [[&str; 3]; 5] = [
    ["Stop in time", "= sent + ttl", "= time.monotonic() + ttl"],
    [
        "Never use more than slots",
        "grant.slots, grant.target",
        "grant.target, grant.target",
    ],
    [
        "Slots above kept are gone",
        "kept = self.slots = min(self._usable(), needed)",
        "kept = min(self._usable(), self.target)",
    ],
    [
        "Come down to target",
        "< min(self._usable(), self.target)",
        "< self._usable()",
    ],
    [
        "Sessions end with the lease",
        "> self._usable():",
        "> self.slots + 99:",
    ],
];

/// Stands for the source tree, in which the guide's commands write below `target`.
fn source_tree() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for name in ["proto", "deploy"] {
        std::os::unix::fs::symlink(repository().join(name), dir.path().join(name)).unwrap();
    }
    dir
}

/// Returns the guide's block of commands that has this word.
fn printed(word: &str) -> String {
    let guide = std::fs::read_to_string(repository().join("docs/src/how-to/front-end.md")).unwrap();
    let mut blocks = guide.split("```").filter_map(|it| it.strip_prefix("sh\n"));
    blocks.find(|it| it.contains(word)).unwrap().to_owned()
}

fn bash(dir: &TempDir, commands: &str) -> Ran {
    let programs = Path::new(CHAOS).parent().unwrap().display();
    let mut bash = Command::new("bash");
    bash.args(["-ec", &format!("PATH='{programs}':$PATH\n{commands}")]);
    bash.current_dir(dir).output().unwrap().into()
}

#[test]
#[ignore = "long: each check takes 80 s"]
fn examples_pass_as_the_guide_runs_them() {
    let rust = Path::new(CHAOS).with_file_name("examples/front_end");
    let rust = format!("preau-chaos front-end -- '{}'", rust.display());
    let java = needs::or_skip(needs::run(Command::new("which").arg("grpc_java_plugin")));
    let all = [
        Some(printed(PYTHON)),
        java.map(|_| printed("javac")),
        Some(rust),
    ];
    std::thread::scope(|scope| {
        for commands in all.iter().flatten() {
            scope.spawn(move || {
                let ran = bash(&source_tree(), commands);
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
#[ignore = "long: the last rules break after 40 s"]
fn each_broken_rule_is_named() {
    let (dir, commands) = (&source_tree(), printed(PYTHON));
    let (install, check) = commands.split_at(commands.find("export").unwrap());
    bash(dir, install).ok();
    let example = &std::fs::read_to_string(repository().join(PYTHON)).unwrap();
    std::thread::scope(|scope| {
        for (rule, [name, right, wrong]) in (1..).zip(MISTAKES) {
            scope.spawn(move || {
                let file = format!("rule_{rule}.py");
                assert_eq!(example.matches(right).count(), 1, "{right}");
                std::fs::write(dir.path().join(&file), example.replace(right, wrong)).unwrap();
                let ran = bash(dir, &check.replace(PYTHON, &file));
                let verdict = format!("FAILED: rule {rule}, \"{name}\", broke at ");
                assert!(
                    ran.code == 1 && ran.out.starts_with(&verdict),
                    "{name}: {ran}"
                );
            });
        }
    });
}
