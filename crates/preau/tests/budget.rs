//! `preau apply`, `pool`, `region`, `lease`, `holder`, `status` and `watch`, on a real node.

use testkit::{Cluster, preau_with, until};

const FILE: &str = r#"
[[pool]]
name = "ent"
capacity = 1000
ttl_ms = 3600000
[[pool.region]]
name = "a"
nominal = 400
[[pool.region]]
name = "b"
nominal = 300
ceiling = 800
weight = 2
"#;

#[tokio::test]
async fn apply_prints_the_difference_and_makes_it_once() {
    let cluster = Cluster::start(1).await;
    let added = "\
+ pool \"ent\": capacity 1,000, ttl_ms 3,600,000
+ region \"a\" of pool \"ent\": nominal 400
+ region \"b\" of pool \"ent\": nominal 300, ceiling 800, weight 2
";
    let dry = cluster
        .preau_with(&["apply", "-f", "-", "--dry-run"], FILE)
        .ok();
    assert_eq!(
        dry,
        format!("{added}dry run, nothing was changed; the budget is at revision 0\n")
    );
    assert_eq!(cluster.terms(), "[0]");

    let made = cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    assert_eq!(
        made,
        format!("{added}applied; the budget is at revision 1\n")
    );
    let terms = cluster.terms();
    assert_eq!(
        terms,
        r#"[1,"ent",1000,3600000,10000,"a",400,null,1,"b",300,800,2]"#
    );
    let again = cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    assert_eq!(again, "nothing to change; the budget is at revision 1\n");
    assert_eq!(cluster.terms(), terms);

    // In this file one region changes, one is new, and one is missing.
    let other = FILE.replace("\"a\"\nnominal = 400", "\"c\"\nnominal = 100");
    let other = other.replace("ceiling = 800\nweight = 2", "weight = 3");
    let left =
        "not in the file, left unchanged (--prune removes them): region \"a\" of pool \"ent\"\n";
    let changes = "\
+ region \"c\" of pool \"ent\": nominal 100
~ region \"b\" of pool \"ent\": ceiling 800 -> none, weight 2 -> 3
";
    let dry = cluster
        .preau_with(&["apply", "-f", "-", "--dry-run"], &other)
        .ok();
    assert_eq!(
        dry,
        format!("{changes}{left}dry run, nothing was changed; the budget is at revision 1\n")
    );
    let pruned = cluster
        .preau_with(&["apply", "-f", "-", "--prune"], &other)
        .ok();
    assert_eq!(
        pruned,
        format!("{changes}- region \"a\" of pool \"ent\"\napplied; the budget is at revision 2\n")
    );
    assert_eq!(
        cluster.terms(),
        r#"[2,"ent",1000,3600000,10000,"b",300,null,3,"c",100,null,1]"#
    );
    let diff = cluster
        .preau_with(&["apply", "-f", "-", "--dry-run", "--output", "json"], FILE)
        .json();
    assert_eq!(diff["applied"], false);
    assert_eq!(diff["left_alone"][0]["region"], "c");
    assert_eq!(diff["changes"][0]["action"], "add");
    assert_eq!(
        diff["changes"][1]["fields"][0],
        serde_json::json!({"field": "ceiling", "from": null, "to": 800})
    );
}

#[tokio::test]
async fn an_apply_that_fails_changes_nothing() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    cluster.run(&["lease", "take", "ent", "a", "h", "--wanted", "5"]);
    let terms = cluster.terms();
    let cases = [
        // Wrong files.
        (
            2,
            "[[pool]]\nname = \"ent\"\ncapacity = -1",
            "line 3: pool \"ent\": capacity: -1 given",
        ),
        (
            2,
            "[[pool]]\nname = \"ent\"\ncapacity = 1\nslots = 2",
            "slots: unknown field",
        ),
        (
            2,
            "[[pool]]\nname = \"ent\"\ncapacity = 1\n[[pool.region]]\nname = \"a\"\nnominal = 2",
            "pool \"ent\": capacity: 1 given, expected at least 2",
        ),
        (2, "nonsense", "TOML parse error"),
        // A valid file that does not fit the regions of the cluster.
        (
            1,
            "[[pool]]\nname = \"ent\"\ncapacity = 500\n[[pool.region]]\nname = \"b\"\nnominal = 200",
            "pool \"ent\": capacity: 500 given, expected at least 600, the sum of its regions' nominals; 400 of them are in regions that the file does not name",
        ),
    ];
    for (code, file, expected) in cases {
        for dry in [&["--dry-run"][..], &[]] {
            let err = cluster
                .preau_with(&[&["apply", "-f", "-"], dry].concat(), file)
                .failed(code);
            assert!(err.contains(expected), "{err}\nexpected: {expected}");
        }
    }
    // Pools and regions whose slots are in use can't be removed.
    let without =
        "[[pool]]\nname = \"ent\"\ncapacity = 1000\n[[pool.region]]\nname = \"b\"\nnominal = 200";
    for (file, flag, expected) in [
        (
            without,
            "--prune",
            "region \"a\" of pool \"ent\" has 5 slots out; set its nominal and ceiling to 0",
        ),
        ("", "--prune --allow-empty", "pool \"ent\" has 5 slots out"),
    ] {
        let line = format!("apply -f - {flag}");
        let ran = cluster.preau_with(&Vec::from_iter(line.split(' ')), file);
        assert!(ran.code == 1 && ran.err.contains(expected), "{ran}");
    }
    assert_eq!(cluster.terms(), terms);
}

#[tokio::test]
async fn pools_and_regions_are_set_by_flags_and_wrong_values_are_refused() {
    let cluster = Cluster::start(1).await;
    let err = cluster.preau(&["pool", "set", "ent"]).failed(2);
    assert!(
        err.contains(
            "--capacity: nothing given, expected a number of slots, because pool \"ent\" is new"
        ),
        "{err}"
    );
    let set = cluster.run(&["pool", "set", "ent", "--capacity", "100"]);
    assert_eq!(set, "pool \"ent\" set; the budget is at revision 1\n");
    let same = cluster.run(&["pool", "set", "ent", "--capacity", "100"]);
    assert_eq!(same, "nothing to change; the budget is at revision 1\n");
    cluster.run(&["pool", "set", "ent", "--ttl-ms", "3600000"]);
    cluster.run(&[
        "region",
        "set",
        "ent",
        "a",
        "--nominal",
        "60",
        "--ceiling",
        "90",
    ]);
    cluster.run(&["region", "set", "ent", "a", "--weight", "7"]);
    assert_eq!(
        cluster.terms(),
        r#"[4,"ent",100,3600000,10000,"a",60,90,7]"#
    );
    cluster.run(&["region", "set", "ent", "a", "--no-ceiling"]);
    let terms = cluster.terms();
    assert_eq!(terms, r#"[5,"ent",100,3600000,10000,"a",60,null,7]"#);

    cluster.run(&["lease", "take", "ent", "a", "h", "--wanted", "80"]);
    let refused: [(&[&str], i32, &str); 12] = [
        (
            &["pool", "set", "ent", "--capacity", "59"],
            1,
            "pool \"ent\": the nominals of its regions add up to 60, over its capacity of 59 [NOMINALS_OVER_CAPACITY]",
        ),
        (
            &["pool", "set", "x\ty", "--capacity", "1"],
            1,
            "[INVALID_FIELD]",
        ),
        (
            &["pool", "set", "x", "--capacity", "1000000000001"],
            2,
            "--capacity",
        ),
        (&["pool", "set", "ent", "--ttl-ms", "999"], 2, "--ttl-ms"),
        (
            &["pool", "set", "ent", "--drift-ppm", "200001"],
            2,
            "--drift-ppm",
        ),
        (&["pool", "show", "none"], 1, "pool \"none\" does not exist"),
        (
            &["pool", "remove", "none"],
            1,
            "pool \"none\" does not exist [NO_SUCH_POOL]",
        ),
        (
            &["pool", "remove", "ent"],
            1,
            "pool \"ent\" has 80 slots out; set its capacity and nominals to 0",
        ),
        (
            &["region", "set", "ent", "a", "--ceiling", "59"],
            1,
            "ceiling: 59 given, expected at least the nominal of 60",
        ),
        (
            &["region", "set", "none", "a", "--nominal", "1"],
            1,
            "pool \"none\" does not exist",
        ),
        (
            &["region", "remove", "ent", "a"],
            1,
            "region \"a\" of pool \"ent\" has 80 slots out; set its nominal and ceiling to 0",
        ),
        (
            &["region", "show", "ent", "none"],
            1,
            "region \"none\" does not exist in pool \"ent\"",
        ),
    ];
    for (args, code, expected) in refused {
        let err = cluster.preau(args).failed(code);
        assert!(err.contains(expected), "{args:?}: {err}");
    }
    assert_eq!(
        cluster
            .preau(&["region", "set", "ent", "a", "--weight", "0"])
            .code,
        2
    );
    assert_eq!(cluster.terms(), terms);

    let drains = cluster.run(&["pool", "set", "ent", "--capacity", "70"]);
    assert!(
        drains.contains("pool \"ent\" holds 10 slots above its capacity"),
        "{drains}"
    );
    let region = cluster.json(&["region", "show", "ent", "a"]);
    assert_eq!(
        (region["held"].as_u64(), region["target"].as_u64()),
        (Some(80), Some(70))
    );
    let shown = cluster.run(&["pool", "show", "ent"]);
    assert!(
        shown.contains("POOL") && shown.contains("REGION"),
        "{shown}"
    );
    assert!(cluster.run(&["region", "list"]).contains("ent   a"));
    cluster.run(&["pool", "set", "spare", "--capacity", "1"]);
    assert!(
        cluster
            .run(&["pool", "remove", "spare"])
            .starts_with("pool \"spare\" removed")
    );
}

#[tokio::test]
async fn leases_are_taken_renewed_and_returned() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    let take = [
        "lease", "take", "ent", "a", "h", "--wanted", "700", "--epoch", "5",
    ];
    let grant = cluster.json(&take);
    assert_eq!(
        (grant["slots"].as_u64(), grant["seq"].as_u64()),
        (Some(700), Some(1))
    );
    // A retry gets the same answer.
    assert_eq!(cluster.json(&take), grant);
    let id = grant["lease_id"].to_string();

    let renewed = cluster.json(&["lease", "renew", &id, "--kept", "100", "--wanted", "200"]);
    assert_eq!(
        (renewed["slots"].as_u64(), renewed["seq"].as_u64()),
        (Some(200), Some(2))
    );
    let renewed = cluster.json(&["lease", "renew", &id]);
    assert_eq!(
        (renewed["slots"].as_u64(), renewed["seq"].as_u64()),
        (Some(200), Some(3))
    );
    let lease = &cluster.json(&["lease", "list", "--holder", "h"])["leases"][0];
    assert_eq!(
        (lease["state"].as_str(), lease["wanted"].as_u64()),
        (Some("live"), Some(200))
    );
    let holders = cluster.json(&["holder", "list"]);
    assert_eq!(holders["holders"][0]["slots"], 200);
    assert_eq!(
        cluster.json(&["lease", "list", "--region", "b"])["leases"],
        serde_json::json!([])
    );

    let refused: [(&[&str], &str); 7] = [
        (
            &["lease", "take", "none", "a", "h", "--wanted", "1"],
            "[NO_SUCH_POOL]",
        ),
        (
            &["lease", "take", "ent", "none", "h", "--wanted", "1"],
            "[NO_SUCH_REGION]",
        ),
        (
            &[
                "lease", "take", "ent", "a", "h", "--wanted", "1", "--epoch", "4",
            ],
            "[STALE_EPOCH]",
        ),
        (
            &[
                "lease", "renew", &id, "--seq", "2", "--kept", "1", "--wanted", "1",
            ],
            "[STALE_SEQ]",
        ),
        (&["lease", "renew", &id, "--kept", "201"], "kept"),
        (&["lease", "renew", "77"], "lease 77 does not exist"),
        (&["holder", "remove", "none"], "[NO_SUCH_HOLDER]"),
    ];
    for (args, expected) in refused {
        let err = cluster.preau(args).failed(1);
        assert!(err.contains(expected), "{args:?}: {err}");
    }
    assert_eq!(
        cluster
            .preau(&["lease", "take", "ent", "a", "h", "--wanted", "-1"])
            .code,
        2
    );
    assert_eq!(
        cluster.json(&["lease", "list", "--pool", "ent"])["leases"][0]["slots"],
        200
    );

    let returned = cluster.run(&["lease", "return", &id]);
    assert_eq!(returned, format!("lease {id} returned with 200 slots\n"));
    cluster.run(&["lease", "take", "ent", "b", "gone", "--wanted", "9"]);
    let removed = cluster.run(&["holder", "remove", "gone"]);
    assert_eq!(
        removed,
        "holder \"gone\" removed; its leases expire, which frees 9 slots\n"
    );
    let state = cluster.json(&["lease", "list", "--holder", "gone"])["leases"][0]["state"].clone();
    assert_eq!(state, "closing");
}

#[tokio::test]
async fn status_and_watch_show_the_budget() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    cluster.run(&["lease", "take", "ent", "a", "h", "--wanted", "500"]);
    let status = cluster.json(&["status"]);
    assert_eq!(status["budget"]["pools"][0]["regions"][0]["borrowed"], 100);
    assert_eq!(status["nodes"][0]["role"], "leader");
    assert!(status["nodes"][0]["disk_bytes"].as_u64().unwrap() > 0);
    let looks = cluster.run(&[
        "watch",
        "--interval-ms",
        "100",
        "--count",
        "3",
        "--output",
        "json",
    ]);
    assert_eq!(looks.lines().count(), 3);
    for look in looks.lines() {
        let look: serde_json::Value = serde_json::from_str(look).unwrap();
        assert_eq!(look["pools"][0]["held"], 500);
    }
    let line = cluster.run(&["watch", "--count", "1"]);
    assert!(
        line.contains("ent (open): held 500 of 1,000, wanted 500, short 0, queued 0"),
        "{line}"
    );
    until("stale reads catch up", async || {
        let read = cluster.json(&["pool", "show", "ent", "--stale"]);
        read["held"].as_u64() == Some(500)
    })
    .await;
}

#[test]
fn without_a_node_every_command_fails_with_a_hint() {
    // No node listens on port 1.
    let at = ["--nodes", "127.0.0.1:1", "--timeout-ms", "300"];
    let commands: [&[&str]; 14] = [
        &["init"],
        &["init", "--member", "1=127.0.0.1:1"],
        &["member", "list"],
        &["member", "add", "4=127.0.0.1:2"],
        &["member", "remove", "4"],
        &["leader", "transfer"],
        &["pool", "list"],
        &["pool", "set", "ent", "--capacity", "5"],
        &["region", "list"],
        &["apply", "-f", "-"],
        &["lease", "take", "ent", "a", "h", "--wanted", "1"],
        &["holder", "list"],
        &["status"],
        &["watch"],
    ];
    for args in commands {
        let err = preau_with(&[args, &at].concat(), FILE).failed(3);
        assert!(
            err.starts_with("error: no node answered: ") && err.contains("\nhint: Check that"),
            "{args:?}: {err}"
        );
    }
    let err = preau_with(&[&["init"], &at[..]].concat(), FILE).failed(3);
    assert!(err.contains("Check that 127.0.0.1:1 runs"), "{err}");
    assert_eq!(err.matches("hint:").count(), 1, "{err}");
    let usage: [(&[&str], &str); 4] = [
        (
            &["--nodes", "nowhere"],
            "--nodes: node address \"nowhere\": it has no port",
        ),
        (
            &["--nodes", "https://a:1"],
            "--nodes: node address \"https://a:1\": it needs certificates",
        ),
        (
            &["--nodes", "a:1", "--tls-ca", "/none.pem"],
            "--tls-cert and --tls-key: nothing given, expected PEM files, because --tls-ca is given",
        ),
        (
            &[
                "--tls-ca",
                "/none.pem",
                "--tls-cert",
                "/none.pem",
                "--tls-key",
                "/none.pem",
            ],
            "--tls-ca: /none.pem: No such file or directory",
        ),
    ];
    for (flags, expected) in usage {
        let err = preau_with(&[&["pool", "list"], flags].concat(), "").failed(2);
        assert!(err.contains(expected), "{err}");
    }
}

#[tokio::test]
async fn backup_is_restored_on_a_new_cluster_and_replaces_no_budget_by_mistake() {
    let lost = Cluster::start(1).await;
    lost.preau_with(&["apply", "-f", "-"], FILE).ok();
    lost.run(&["access", "grant", "marie", "viewer"]);
    lost.run(&["pool", "pause", "ent", "--region", "a", "--reason", "Later"]);
    let file = lost.file("ent.backup");
    let file = file.to_str().unwrap();
    let written = lost.run(&["backup", file]);
    let content = "1 pool, 2 regions and 1 role, as of ";
    assert!(written.contains(content), "{written}");
    let inspected = testkit::preau(&["backup", file, "--inspect"]).ok();
    assert!(inspected.contains(content), "{inspected}");
    assert!(inspected.ends_with(" slots, 2 regions\n"), "{inspected}");
    let (cut, bytes) = (lost.file("cut.backup"), std::fs::read(file).unwrap());
    std::fs::write(&cut, &bytes[..bytes.len() - 1]).unwrap();
    let refusal = || testkit::preau(&["backup", cut.to_str().unwrap(), "--inspect"]).failed(2);
    assert!(refusal().contains("take another copy"));
    std::fs::write(&cut, b"PREAUQ\x63").unwrap();
    assert!(refusal().contains("A later release has written it"));

    let new = Cluster::start(1).await;
    let restored = new.run(&["restore", file]);
    assert!(restored.contains(content), "{restored}");
    let terms = |cluster: &Cluster| {
        let terms = cluster.terms();
        terms.split_once(',').unwrap().1.to_owned()
    };
    assert_eq!(terms(&new), terms(&lost));
    let regions = new.run(&["region", "list"]);
    assert!(regions.contains("paused"), "{regions}");
    assert!(new.run(&["access", "list"]).contains("marie"));

    let twice = new.preau(&["restore", file]).failed(1);
    assert!(twice.contains("would lose it: pool \"ent\""), "{twice}");
    assert!(twice.contains("pass --replace"), "{twice}");
    new.run(&["restore", file, "--replace"]);
    let none = new.preau_with(&["restore", "/dev/stdin"], "no backup");
    let none = none.failed(2);
    assert!(none.contains("/dev/stdin: "), "{none}");
}

/// Hours that began an hour ago and end in an hour, on every day.
fn hours(action: &str, more: &str) -> String {
    let mut text = FILE.replace("ttl_ms", &format!("{more}\nttl_ms"));
    for (shift, action) in [(-1, action), (1, "'open'")] {
        let at = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(shift);
        text += &format!(
            "[[pool.calendar]]\nname = '{shift}'\ndays = 'mon-sun'\nzone = 'UTC'\n\
             time = '{}'\naction = {action}\n",
            at.strftime("%H:%M")
        );
    }
    text
}

#[tokio::test]
async fn the_diagnosis_names_forgotten_overrides_and_a_school_calendar_that_has_ended() {
    let cluster = Cluster::start(1).await;
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../fuzz/corpus/holidays/public.csv"
    );
    let ended = std::fs::read_to_string(file)
        .unwrap()
        .replace("2026", "2024");
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("off.csv"), ended).unwrap();
    let budget = hours("'open'\nschool_days = true", "school_calendar = 'off.csv'");
    let path = dir.path().join("budget.toml");
    std::fs::write(&path, budget).unwrap();
    cluster.run(&["apply", "-f", path.to_str().unwrap()]);
    cluster.run(&["pool", "open", "ent", "--region", "a", "--slots", "5"]);
    let found = cluster.preau(&["doctor"]).out;
    for words in [
        "pool \"ent\" ends with 2025-12-31",
        "preau pool reset ent --region a",
    ] {
        assert!(found.contains(words), "{found}");
    }
}
