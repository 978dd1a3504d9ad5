//! `preau-chaos front-end` passes the examples, and names the rule that a spoilt one breaks.
#![allow(missing_docs, clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use testkit::paths::repository;
use testkit::{Cluster, Process, Ran, until};

const CHAOS: &str = env!("CARGO_BIN_EXE_preau-chaos");
const PYTHON: &str = "deploy/front-ends/front_end.py";

/// The start of the verdict, a part of the Python example, and a likely mistake in its place.
const MISTAKES: [[&str; 3]; 8] = [
    [
        "FAILED: rule 1, \"Stop in time\"",
        "= sent + ttl",
        "= time.monotonic() + ttl",
    ],
    [
        "FAILED: rule 2, \"Never use more than slots\"",
        "grant.slots, grant.target",
        "max(grant.slots, grant.target), grant.target",
    ],
    [
        "FAILED: rule 3, \"Slots above kept are gone\"",
        "kept = self.slots = min(self._usable(), needed)",
        "kept = min(self._usable(), self.target)",
    ],
    ["FAILED: rule 3", "kept = self.slots = min", "kept = min"],
    [
        "FAILED: rule 4, \"Come down to target\"",
        "< min(self._usable(), self.target):",
        "< self._usable():",
    ],
    [
        "FAILED: rule 5, \"Sessions end with the lease\"",
        "covered = self._usable()",
        "covered = self.slots + 99",
    ],
    [
        "FAILED: rule 5",
        "grant.slots, self.deadline))",
        "grant.slots, self.deadline + 9))",
    ],
    [
        "WARNING: it takes over three times",
        "wanted = self._wanted()",
        "wanted = 500",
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
#[ignore = "long: each check takes 100 s"]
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
#[ignore = "long: the last rules break after 70 s"]
fn each_broken_rule_is_named() {
    let (dir, commands) = (&source_tree(), printed(PYTHON));
    let (install, check) = commands.split_at(commands.find("export").unwrap());
    bash(dir, install).ok();
    let example = &std::fs::read_to_string(repository().join(PYTHON)).unwrap();
    std::thread::scope(|scope| {
        for (nth, [verdict, right, wrong]) in (1..).zip(MISTAKES) {
            scope.spawn(move || {
                let file = format!("mistake_{nth}.py");
                assert_eq!(example.matches(right).count(), 1, "{right}");
                std::fs::write(dir.path().join(&file), example.replace(right, wrong)).unwrap();
                let ran = bash(dir, &check.replace(PYTHON, &file));
                let code = i32::from(verdict.starts_with("FAILED"));
                assert!(
                    ran.code == code && ran.out.starts_with(verdict),
                    "{wrong}: {ran}"
                );
            });
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: installs Python's gRPC"]
async fn example_takes_its_lease_over_asks_for_refused_users_and_keeps_the_limits() {
    let (dir, commands) = (&source_tree(), printed(PYTHON));
    bash(dir, &commands[..commands.find("export").unwrap()]).ok();
    let cluster = Cluster::start_secure(1).await;
    for command in [
        "pool set ent --capacity 0",
        "region set ent corse",
        "access grant portal front-end",
    ] {
        cluster.operate(command).await;
    }
    cluster.new_cert(&["portal"]);
    let (files, log) = (
        tls::Files::in_dir(cluster.certs().as_ref(), "portal"),
        cluster.file("example.log"),
    );
    let start = || {
        let mut python = Command::new(dir.path().join("target/python/bin/python"));
        python
            .arg(PYTHON)
            .current_dir(dir)
            .env("TMPDIR", dir.path());
        python
            .env("PYTHONPATH", "target/python")
            .env("PREAU_NODES", cluster.address(1));
        python.env("PREAU_POOL", "ent").env("PREAU_REGION", "corse");
        python
            .env("PREAU_TLS_CA", &files.ca)
            .env("PREAU_TLS_CERT", &files.cert);
        Process::start(python.env("PREAU_TLS_KEY", &files.key), &log).unwrap()
    };
    let has_lease = async |is_it: &dyn Fn(&api::v1::Lease) -> bool| {
        cluster.leases("ent").await.iter().any(is_it)
    };
    let crashing = start();
    until("demand for the refused", async || {
        has_lease(&|it| it.wanted > 120).await
    })
    .await;
    cluster
        .operate("pool set ent --capacity 1000 --session-max-s 1")
        .await;
    until("slots", async || has_lease(&|it| it.slots > 0).await).await;
    let epoch = cluster.leases("ent").await[0].epoch;
    drop(crashing);
    std::fs::remove_file(&log).unwrap();

    let _running = start();
    until("the next run", async || {
        has_lease(&|it| it.epoch > epoch && it.seq > 8).await
    })
    .await;
    assert_eq!(cluster.leases("ent").await.len(), 1);
    // Without the limit, about 100 users would be in.
    let lines = std::fs::read_to_string(&log).unwrap();
    let users = lines
        .lines()
        .filter_map(|it| it.strip_prefix("users ")?.parse::<u64>().ok());
    assert!(users.rev().take(100).min().unwrap() < 45, "{lines}");
}
