//! Rules for the queue, modes, reserves, the calendar and tokens, on a real node.

use client::keys::Keys;
use client::tokens::{Scope, SeatTerm, Token};
use jiff::Timestamp;
use serde_json::json;
use testkit::{Cluster, preau, until};

const FILE: &str = r#"
[[pool]]
name = "ent"
capacity = 1000
ttl_ms = 3600000
priority_after_s = 300
reclaim = "shorten"
reclaim_after_s = 1800
proof_of_work = true
[pool.session]
max_s = 3600
when_waiting_s = 1200
min_s = 600
[[pool.class]]
name = "teachers"
priority = "first"
[[pool.class]]
name = "everyone"
weight = 4
[[pool.calendar]]
name = "morning"
for_each_region = true
days = "mon-fri"
time = "08:45"
action = "open"
[[pool.calendar]]
name = "repairs"
at = "2099-07-01 22:00"
ends = "never"
action = "pause"
reason = "repairs"
[[pool.region]]
name = "a"
nominal = 400
zone = "Indian/Reunion"
reserve = 20
[[pool.region.holder]]
name = "portal-1"
reserve = 5
[[pool.region]]
name = "b"
nominal = 300
"#;

#[tokio::test]
async fn apply_sets_rules_reserves_and_the_calendar() {
    let cluster = Cluster::start(1).await;
    let added = "\
+ pool \"ent\":
    capacity 1,000
    ttl_ms 3,600,000
    priority_after_s 300
    reclaim shorten
    reclaim_after_s 1,800
    proof_of_work on
    session.max_s 3,600
    session.when_waiting_s 1,200
    class \"teachers\" (number 1, weight 1, goes first)
    class \"everyone\" (number 2, weight 4)
    calendar \"morning/a\" mon-fri 08:45 local: open (region \"a\")
    calendar \"morning/b\" mon-fri 08:45 local: open (region \"b\")
    calendar \"repairs\" Wed 2099-07-01 22:00:00 Europe/Paris, for good: pause, \"repairs\"
+ region \"a\" of pool \"ent\": nominal 400, zone Indian/Reunion, reserve 20, reserve of \"portal-1\" 5
+ region \"b\" of pool \"ent\": nominal 300
";
    let dry = cluster
        .preau_with(&["apply", "-f", "-", "--dry-run"], FILE)
        .ok();
    assert_eq!(
        dry,
        format!("{added}dry run, nothing was changed; the budget is at revision 0\n")
    );
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    let again = cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    assert_eq!(again, "nothing to change; the budget is at revision 1\n");

    let pool = cluster.json(&["pool", "show", "ent"]);
    assert_eq!(pool["reserved"], 25);
    assert_eq!(
        pool["rules"],
        json!({
            "priority_after_s": 300, "reclaim": "shorten", "reclaim_after_s": 1800, "max_s": 3600, "idle_s": 1200, "when_waiting_s": 1200,
            "warning_s": 120, "min_s": 0, "proof_of_work": true, "classes": [
                {"name": "teachers", "weight": 1, "priority": "first"},
                {"name": "everyone", "weight": 4, "priority": "normal"},
            ],
        })
    );
    assert_eq!(
        pool["regions"][0]["reserves"],
        json!([
            {"holder": null, "slots": 20, "promised": 0},
            {"holder": "portal-1", "slots": 5, "promised": 0},
        ])
    );
    let calendar = &pool["calendar"];
    assert_eq!(
        (calendar[0]["zone"].as_str(), calendar[1]["zone"].as_str()),
        (Some("Indian/Reunion"), Some("Europe/Paris"))
    );
    let next = calendar[0]["next"].as_str().unwrap();
    assert!(next.ends_with("08:45:00 Indian/Reunion"), "{next}");
    assert_eq!(calendar[2]["next"], "Wed 2099-07-01 22:00:00 Europe/Paris");
    let shown = cluster.run(&["pool", "show", "ent"]);
    for part in [
        "teachers",
        "portal-1",
        "morning/a",
        "sessions: at most 3,600 s, 1,200 s when idle, 1,200 s while others wait, warning 120 s before the end",
        "reclaim: shorten, at the latest after 1,800 s",
    ] {
        assert!(shown.contains(part), "{part}: {shown}");
    }

    // Fields that the file no longer sets go back to their defaults.
    let less = FILE.replace(
        "reserve = 20\n[[pool.region.holder]]\nname = \"portal-1\"\nreserve = 5\n",
        "",
    );
    let less = less
        .replace("priority_after_s = 300\n", "")
        .replace("weight = 4", "weight = 2");
    let less = less.replace("22:00", "23:00");
    let changes = "\
~ pool \"ent\":
    priority_after_s 300 -> 600
    class \"everyone\" (number 2, weight 4) -> (number 2, weight 2)
    calendar \"repairs\" Wed 2099-07-01 22:00:00 Europe/Paris, for good: pause, \"repairs\" -> \
Wed 2099-07-01 23:00:00 Europe/Paris, for good: pause, \"repairs\"
~ region \"a\" of pool \"ent\": reserve 20 -> 0, reserve of \"portal-1\" 5 -> none
";
    let made = cluster.preau_with(&["apply", "-f", "-"], &less).ok();
    assert_eq!(
        made,
        format!("{changes}applied; the budget is at revision 2\n")
    );
    assert_eq!(cluster.json(&["pool", "show", "ent"])["reserved"], 0);
    // Removing a region removes its calendar entries too.
    let (one, _) = less.rsplit_once("[[pool.region]]").unwrap();
    let pruned = cluster
        .preau_with(&["apply", "-f", "-", "--prune"], one)
        .ok();
    assert!(
        pruned.contains("- region \"b\" of pool \"ent\""),
        "{pruned}"
    );
}

#[tokio::test]
async fn a_class_has_a_mode_of_its_own() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    let close = ["pool", "close", "ent", "--class", "everyone"];
    let closed = cluster.preau(&[&close[..], &["--reason", "from 17:30"]].concat());
    let closed = closed.ok();
    assert!(
        closed.starts_with("class \"everyone\" of pool \"ent\" is closed;"),
        "{closed}"
    );
    for shown in [&["pool", "show", "ent"][..], &["status"]] {
        let shown = cluster.run(shown);
        assert!(
            shown.contains("class \"everyone\" is closed: from 17:30"),
            "{shown}"
        );
    }
    let pool = cluster.json(&["pool", "show", "ent"]);
    assert_eq!(pool["mode"], "open");
    let own = json!([{"class": "everyone", "mode": "closed", "reason": "from 17:30"}]);
    assert_eq!(pool["class_modes"], own);
    let audit = cluster.run(&["audit"]);
    assert!(audit.contains("class \"everyone\" closed"), "{audit}");

    let opened = cluster.run(&["pool", "open", "ent", "--region", "a"]);
    let hint = "class \"everyone\" of pool \"ent\" is closed, by hand; to lift that: preau pool open ent --class everyone\n";
    assert!(opened.ends_with(hint), "{opened}");
    let opened = cluster.preau(&["pool", "open", "ent", "--class", "everyone"]);
    let opened = opened.ok();
    assert!(
        opened.starts_with("class \"everyone\" of pool \"ent\" is open;"),
        "{opened}"
    );
    let drain = ["pool", "drain", "ent", "--class", "everyone"];
    let refused = cluster.preau(&[&drain[..], &["--reason", "x"]].concat());
    let refused = refused.failed(1);
    assert!(refused.contains("open, paused or closed"), "{refused}");
}

#[tokio::test]
async fn modes_apply_to_a_pool_or_a_region() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    let set = cluster.run(&["pool", "pause", "ent", "--reason", "repairs until 9"]);
    assert_eq!(set, "pool \"ent\" is paused; the budget is at revision 2\n");
    let same = cluster.run(&["pool", "pause", "ent", "--reason", "repairs until 9"]);
    assert_eq!(same, "nothing to change; the budget is at revision 2\n");
    let modes = [
        ("freeze", "frozen"),
        ("drain", "draining"),
        ("close", "closed"),
    ];
    for (verb, mode) in modes {
        let args = ["pool", verb, "ent", "--region", "a", "--reason", "why"];
        let set = cluster.run(&args);
        assert!(
            set.starts_with(&format!("region \"a\" of pool \"ent\" is {mode};")),
            "{set}"
        );
    }
    let pool = cluster.json(&["pool", "show", "ent"]);
    assert_eq!(
        (pool["mode"].as_str(), pool["reason"].as_str()),
        (Some("paused"), Some("repairs until 9"))
    );
    let region = &pool["regions"][0];
    assert_eq!(
        (region["mode"].as_str(), region["reason"].as_str()),
        (Some("closed"), Some("why"))
    );
    let shown = cluster.run(&["pool", "show", "ent"]);
    assert!(
        shown.contains("pool \"ent\" is paused: repairs until 9\nregion \"a\" is closed: why"),
        "{shown}"
    );
    let watched = cluster.run(&["watch", "--count", "1"]);
    assert!(watched.contains("ent (paused): held 0"), "{watched}");
    let opened = cluster.run(&["pool", "open", "ent"]);
    assert!(
        opened.ends_with(
            "region \"a\" of pool \"ent\" is closed, by hand; to lift that: preau pool open ent --region a\n"
        ),
        "{opened}"
    );
    assert_eq!(cluster.json(&["pool", "show", "ent"])["mode"], "open");

    let cut = cluster.run(&["pool", "capacity", "ent", "350"]);
    assert!(
        cut.starts_with("pool \"ent\" has a capacity of 350 slots (before: "),
        "{cut}"
    );
    assert_eq!(cluster.json(&["pool", "show", "ent"])["capacity"], 350);
    let capacity = |slots, region: &[&str]| {
        let args = ["pool", "capacity", "ent", slots];
        cluster.run(&[&args, region].concat())
    };
    let cut = capacity("470", &["--region", "a"]);
    assert!(
        cut.starts_with(
            "region \"a\" of pool \"ent\" has a capacity of 470 slots (before: no limit);"
        ),
        "{cut}"
    );
    let region = cluster.json(&["region", "show", "ent", "a"]);
    assert_eq!(
        (&region["ceiling"], &region["nominal"]),
        (&470.into(), &400.into())
    );
    let lifted = capacity("no-limit", &["--region", "a"]);
    assert!(
        lifted.contains("has no limit (before: a capacity of 470 slots);"),
        "{lifted}"
    );
    let lifted = capacity("no-limit", &[]);
    assert!(
        lifted.contains("has no limit (before: a capacity of 350 slots);"),
        "{lifted}"
    );
    capacity("800", &[]);

    let revision = cluster.json(&["pool", "list"])["revision"].clone();
    let refused: [(&[&str], i32, &str); 14] = [
        (
            &["pool", "pause", "ent"],
            2,
            "--reason: nothing given, expected a message that tells users why",
        ),
        (
            &["pool", "close", "ent", "--region", "a"],
            2,
            "--reason: nothing given",
        ),
        (
            &["pool", "drain", "ent", "--reason", &"x".repeat(257)],
            2,
            "--reason: 257 bytes given, expected at most 256",
        ),
        (
            &["pool", "pause", "none", "--reason", "x"],
            1,
            "pool \"none\" does not exist",
        ),
        (
            &["pool", "open", "ent", "--region", "z"],
            1,
            "region \"z\" does not exist in pool \"ent\"",
        ),
        (
            &["pool", "capacity", "none", "5"],
            1,
            "pool \"none\" does not exist",
        ),
        (&["pool", "capacity", "ent", "-1"], 2, "unexpected argument"),
        (
            &["pool", "set", "ent", "--class", "x,weight=0"],
            2,
            "\"weight=0\": expected \"weight=N\"",
        ),
        (
            &["pool", "set", "ent", "--class", "x", "--class", "x"],
            1,
            "class[1].name",
        ),
        (
            &["pool", "set", "ent", "--session-idle-s", "3601"],
            2,
            "--session-idle-s: 3601 given, expected at most the max_s of 3600",
        ),
        (
            &["pool", "set", "ent", "--session-when-waiting-s", "0"],
            2,
            "--reclaim: shorten given, expected wait",
        ),
        (
            &["region", "set", "ent", "a", "--zone", "Paris"],
            1,
            "set.zone: \"Paris\" given, expected a time zone",
        ),
        (
            &["region", "set", "ent", "a", "--reserve", "400"],
            1,
            "[RESERVES_OVER_CAPACITY]",
        ),
        (
            &["region", "set", "ent", "a", "--holder-reserve", "h"],
            2,
            "expected HOLDER=SLOTS",
        ),
    ];
    for (args, code, expected) in refused {
        let err = cluster.preau(args).failed(code);
        assert!(err.contains(expected), "{args:?}: {err}");
    }
    assert_eq!(cluster.json(&["pool", "list"])["revision"], revision);

    cluster.run(&["pool", "capacity", "ent", "1000"]);
    cluster.run(&[
        "pool",
        "set",
        "ent",
        "--class",
        "exams,weight=3,priority=first",
        "--session-idle-s",
        "60",
        "--reclaim",
        "wait",
    ]);
    cluster.run(&[
        "region",
        "set",
        "ent",
        "b",
        "--zone",
        "Indian/Mayotte",
        "--holder-reserve",
        "p=3",
    ]);
    let pool = cluster.json(&["pool", "show", "ent"]);
    assert_eq!(
        pool["rules"]["classes"],
        json!([{"name": "exams", "weight": 3, "priority": "first"}])
    );
    assert_eq!(
        (
            pool["rules"]["idle_s"].as_u64(),
            pool["rules"]["max_s"].as_u64()
        ),
        (Some(60), Some(3_600))
    );
    assert_eq!(pool["regions"][1]["zone"], "Indian/Mayotte");
    assert_eq!(pool["regions"][1]["reserved"], 3);
}

#[tokio::test]
async fn calendar_entries_take_effect_without_a_revision() {
    let cluster = Cluster::start(1).await;
    let now = Timestamp::now().as_second();
    let soon = Timestamp::from_second(now + 2).unwrap();
    let past = Timestamp::from_second(now - 60).unwrap();
    let file = format!(
        "[[pool]]\nname = \"ent\"\ncapacity = 1000\n\
         [[pool.calendar]]\nname = \"cut\"\nat = \"{soon}\"\naction = \"capacity\"\ncapacity = 600\n\
         [[pool.calendar]]\nname = \"old\"\nat = \"{past}\"\nends = \"{soon}\"\naction = \"pause\"\nreason = \"over\"\n"
    );
    cluster.preau_with(&["apply", "-f", "-"], &file).ok();
    until("the capacity is cut", async || {
        cluster.json(&["pool", "show", "ent"])["capacity"] == 600
    })
    .await;
    let pool = cluster.json(&["pool", "show", "ent"]);
    assert_eq!(pool["calendar"][0]["last_unix_s"], now + 2);
    assert_eq!(pool["calendar"][0]["next"], serde_json::Value::Null);
    assert_eq!(pool["calendar"][1]["last_unix_s"], now + 2);
    assert_eq!(pool["mode"], "open");
    assert_eq!(cluster.json(&["pool", "list"])["revision"], 1);
}

#[tokio::test]
async fn a_token_is_shown_only_if_it_is_valid() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("keys");
    let line = preau(&["key", "new", "--id", "7"]).ok();
    assert!(line.starts_with("7 = "), "{line}");
    assert_ne!(line, preau(&["key", "new", "--id", "7"]).ok());
    testkit::write_secret(&file, &line);
    let keys = Keys::parse(&line).unwrap();
    let seat = Token {
        issuer: 0xabcd,
        class: 1,
        second: 90,
        issued_s: 100,
        id: 0x1234,
        seat: Some(SeatTerm {
            start_s: 95,
            max_s: Some(50),
        }),
    };
    let text = Scope::new("ent", "a").sign(&keys, &seat);
    let file = file.to_str().unwrap();
    let show = |region: &str, now: &str, output: &str| {
        preau(&[
            "ticket", "show", &text, "--keys", file, "--pool", "ent", "--region", region, "--now",
            now, "--output", output,
        ])
    };
    assert_eq!(
        show("a", "120", "table").ok(),
        "\
valid seat, expires in 25 s
  pool      \"ent\"
  region    \"a\"
  class     number 2
  arrived   30 s ago (second 90 of cluster time)
  admitted  25 s ago (second 95 of cluster time), for at most 50 s
  issued    20 s ago (second 100 of cluster time) by 0000abcd
  id        0000000000001234
"
    );
    assert_eq!(show("a", "120", "json").json()["expires_s"], 145);
    for (region, now, expected) in [("b", "120", "another region"), ("a", "145", "expired")] {
        let err = show(region, now, "table").failed(1);
        assert!(err.contains(expected), "{err}");
    }
    let err = preau(&[
        "ticket", "show", &text, "--keys", "/nowhere", "--pool", "ent", "--region", "a", "--now",
        "1",
    ])
    .failed(2);
    assert!(err.contains("/nowhere"), "{err}");

    // Without --now, the cluster tells the time and the names of the classes.
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], FILE).ok();
    let pools = cluster.json(&["pool", "list"]);
    let now_s = u32::try_from(pools["cluster_time_ms"].as_u64().unwrap() / 1_000).unwrap();
    let fresh = Token {
        issued_s: now_s,
        second: now_s,
        seat: None,
        ..seat
    };
    let text = Scope::new("ent", "a").sign(&keys, &fresh);
    let shown = cluster.json(&[
        "ticket", "show", &text, "--keys", file, "--pool", "ent", "--region", "a",
    ]);
    assert_eq!(shown["class_name"], "everyone");
    assert_eq!(shown["kind"], "ticket");
}
