//! Changes of the budget that must lose nothing, and the way back.

use jiff::{Timestamp, ToSpan as _};
use testkit::{Cluster, until};

const FRANCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/france.toml");
const BUDGET: &str = "
[[pool]]
name = 'ent'
capacity = 120
[[pool.region]]
name = 'corse'
nominal = 30
new_users_per_minute = 900
";

/// Returns a command's stdout and stderr.
#[track_caller]
fn run(cluster: &Cluster, line: &str, input: &str) -> String {
    let ran = cluster.preau_with(&Vec::from_iter(line.split(' ')), input);
    let said = ran.to_string();
    ran.ok();
    said
}

/// Returns the capacity, and Corse's limit of its portal and its rate.
fn limits(cluster: &Cluster) -> [Option<u64>; 3] {
    let (pool, corse) = (
        cluster.json(&["pool", "show", "ent"]),
        cluster.json(&["region", "show", "ent", "corse"]),
    );
    [
        &pool["capacity"],
        &corse["portal"]["slots"],
        &corse["limits"]["new_users_per_minute"],
    ]
    .map(|it| it.as_u64())
}

#[tokio::test]
async fn file_keeps_what_its_dated_entries_have_done() {
    let cluster = Cluster::start(1).await;
    let entry = |name: &str, rest: &str| format!("[[pool.calendar]]\nname = '{name}'\n{rest}\n");
    let at = (Timestamp::now() + 4.seconds()).strftime("at = '%FT%TZ'");
    let file = BUDGET.to_owned()
        + &entry(
            "more",
            &format!("{at}\naction = 'capacity'\ncapacity = 150"),
        )
        + &entry(
            "storm",
            &format!("{at}\nends = 'never'\naction = 'close'\nreason = 'Storm'"),
        );
    run(&cluster, "apply -f -", &file);
    let mode = || cluster.json(&["pool", "show", "ent"])["mode"].take();
    until("the entries", async || mode() == "closed").await;
    assert!(run(&cluster, "apply -f -", &file).contains("nothing to change"));
    let time = (Timestamp::now() - 2.hours()).strftime("time = '%H:%M'\nzone = 'UTC'");
    let hours = entry(
        "morning",
        &format!("days = 'mon-sun'\n{time}\naction = 'open'"),
    );
    assert!(!run(&cluster, "apply -f -", &(file.clone() + &hours)).contains("150 -> 120"));
    assert_eq!((limits(&cluster)[0], mode()), (Some(150), "closed".into()));
    run(&cluster, "pool set ent --capacity 170", "");
    run(&cluster, "apply -f -", &file);
    let trail = cluster.run(&["audit"]);
    assert!(
        trail.contains("170 → 150") && trail.contains("170 → 120, in the budget alone"),
        "{trail}"
    );
}

#[tokio::test]
async fn apply_names_the_overrides_that_it_ends_or_keeps_them() {
    let cluster = Cluster::start(1).await;
    run(&cluster, "apply -f -", BUDGET);
    run(&cluster, "pool open ent --slots 20", "");
    run(
        &cluster,
        "pool open ent --region corse --slots 9 --new-users-per-minute 60",
        "",
    );
    let said = run(
        &cluster,
        "apply -f - --dry-run --keep-overrides=false",
        BUDGET,
    );
    for setting in ["capacity", "portal_slots", "new_users_per_minute"] {
        assert!(
            said.contains(&format!("ends the override of `{setting}`")),
            "{said}"
        );
    }
    let keep = "apply -f - --keep-overrides";
    assert!(run(&cluster, keep, BUDGET).contains("nothing to change"));
    assert!(run(&cluster, keep, &cluster.run(&["export"])).contains("nothing to change"));
    let larger = BUDGET.replace("0\n", "00\n");
    for (line, input) in [(keep, &*larger), ("budget undo", ""), ("budget undo", "")] {
        run(&cluster, line, input);
        assert_eq!(limits(&cluster), [20, 9, 60].map(Some), "{line}");
    }
    assert!(!cluster.run(&["audit"]).contains("minute 60 →"));
    run(&cluster, "pool reset ent --all", "");
    assert_eq!(limits(&cluster), [Some(1_200), None, Some(9_000)]);
}

#[tokio::test]
async fn autoscaler_keeps_the_limits_of_an_emergency() {
    let cluster = Cluster::start(1).await;
    run(&cluster, "apply -f -", BUDGET);
    let emergency = "pool open ent --region corse --slots 9 --new-users-per-minute 60";
    run(&cluster, emergency, "");
    let scale = "region set ent corse --portal-slots 40";
    run(&cluster, &format!("{scale} --new-users-per-minute 700"), "");
    let said = run(&cluster, scale, "");
    assert!(said.contains("nothing to change"), "{said}");
    assert!(said.contains("stays in force"), "{said}");
    assert_eq!(limits(&cluster), [120, 9, 60].map(Some));
    run(&cluster, "pool reset ent --all", "");
    assert_eq!(limits(&cluster), [120, 40, 700].map(Some));

    run(&cluster, emergency, "");
    run(&cluster, "region set ent corse --portal-slots 50", "");
    assert_eq!(limits(&cluster), [120, 9, 60].map(Some));
    let said = run(
        &cluster,
        "region set ent corse --new-users-per-minute 800 --keep-overrides=false",
        "",
    );
    assert!(said.contains("ends the override of `new_users"), "{said}");
    assert_eq!(limits(&cluster), [120, 9, 800].map(Some));
    run(&cluster, "pool reset ent --region corse", "");
    assert_eq!(limits(&cluster), [120, 50, 800].map(Some));
}

#[tokio::test]
async fn autoscalers_in_two_pools_leave_the_history_and_hold_up_no_apply() {
    let cluster = Cluster::start(1).await;
    let both = BUDGET.to_owned() + &BUDGET.replace("'ent'", "'cned'");
    run(&cluster, "apply -f -", &both);
    run(&cluster, "pool capacity ent 130", "");
    let history = cluster.json(&["budget", "history"]);
    let scale = |slots| {
        for pool in ["ent", "cned"] {
            run(
                &cluster,
                &format!("region set {pool} corse --portal-slots {slots}"),
                "",
            );
        }
    };
    (0..12).for_each(scale);
    assert_eq!(cluster.json(&["budget", "history"]), history);
    std::thread::scope(|scope| {
        scope.spawn(|| (12..24).for_each(scale));
        for capacity in 140..150 {
            run(
                &cluster,
                "apply -f -",
                &both.replace("120", &capacity.to_string()),
            );
        }
    });
    run(&cluster, "budget undo", "");
    assert_eq!(limits(&cluster), [148, 23, 900].map(Some));
}

#[tokio::test]
async fn part_of_a_budget_leaves_the_hours_of_the_other_regions() {
    let cluster = Cluster::start(1).await;
    let part = |region: &str| {
        format!(
            "[[pool]]\nname = 'ent'\ncapacity = 120\nregion = [{{ name = '{region}', nominal = 9 }}]
             [[pool.calendar]]\nname = 'night'\nregion = '{region}'\ndays = 'mon-sun'
             time = '1:00'\naction = 'close'\nreason = '{region}'"
        )
    };
    for region in ["corse", "bretagne", "corse"] {
        run(&cluster, "apply -f -", &part(region));
    }
    let pool = cluster.json(&["pool", "show", "ent"]);
    assert_eq!(
        [0, 1].map(|at| &pool["regions"][at]["reason"]),
        ["bretagne", "corse"]
    );
    assert_eq!(pool["calendar"].as_array().unwrap().len(), 2);
    run(&cluster, "apply -f - --prune", &part("corse"));
    assert!(!cluster.run(&["export"]).contains("bretagne"));
}

#[tokio::test]
async fn hours_of_2_600_regions_are_in_force_when_apply_returns() {
    let cluster = Cluster::start(1).await;
    let regions = (0..2_600).map(|nth| format!("[[pool.region]]\nname = '{nth}'\nnominal = 1\n"));
    let file = "[[pool]]\nname = 'ent'\ncapacity = 9000\n".to_owned() + &String::from_iter(regions);
    run(&cluster, "apply -f -", &file);
    let hours = "[[pool.calendar]]\nname = 'night'\nfor_each_region = true\ndays = 'mon-sun'
                 time = '1:00'\naction = 'close'\nreason = 'Night'";
    let said = run(&cluster, "apply -f -", &(file + hours));
    assert_eq!(
        said.matches("open -> closed by the calendar").count(),
        2_600
    );
    let pool = cluster.pool_at(1, "ent").await.unwrap();
    assert!(
        pool.regions
            .iter()
            .all(|it| it.mode() == api::v1::Mode::Closed)
    );
}

#[tokio::test]
async fn apply_says_what_the_difference_alone_would_hide() {
    let cluster = Cluster::start(1).await;
    run(&cluster, "apply -f -", BUDGET);
    run(&cluster, "region set ent corse --portal-slots 0", "");
    let said = run(
        &cluster,
        "apply -f -",
        &(BUDGET.to_owned() + "portal_slots = 20"),
    );
    assert!(
        said.contains("portal_slots of region \"corse\" 0 -> ended"),
        "{said}"
    );
    run(&cluster, "budget undo", "");
    assert_eq!(limits(&cluster)[1], Some(0), "the signal comes back");

    run(&cluster, "pool open ent --slots 20", "");
    run(
        &cluster,
        "apply -f - --keep-overrides --comment ticket-42",
        &BUDGET.replace("120", "130"),
    );
    assert!(cluster.run(&["audit"]).contains("ticket-42"));

    let file = BUDGET.replace(
        "[[pool.region]]",
        "calendar = [
           { name = 'day', days = 'mon-sun', time = '6:00', action = 'capacity', capacity = 120 },
           { name = 'exam', at = '2099-06-15 06:00', action = 'capacity', capacity = 200 },
           { name = 'oral', at = '2099-06-16 05:00', action = 'capacity', capacity = 200 },
         ]
         [[pool.region]]",
    );
    let said = run(&cluster, "apply -f - --dry-run", &file);
    for clash in [
        "wins against, entry \"exam\"",
        "soon replaces entry \"oral\"",
    ] {
        assert!(said.contains(clash), "{said}");
    }
}

#[tokio::test]
async fn dry_run_has_the_verdict_of_the_cluster() {
    let cluster = Cluster::start(1).await;
    run(&cluster, "apply -f -", BUDGET);
    // On its own, this file has room for the booking.
    let other = BUDGET.replace("corse", "bretagne")
        + "[[pool.booking]]\nname = 'bac'\nregion = 'bretagne'\nslots = 100
           days = 'mon'\ntime = '8:00'\nends = '9:00'";
    for flags in [&["--dry-run"][..], &[]] {
        let ran = cluster.preau_with(&[&["apply", "-f", "-"], flags].concat(), &other);
        assert!(
            ran.code == 1 && ran.err.contains("100 given, expected at most 90"),
            "{ran}"
        );
    }
}

#[tokio::test]
async fn undo_brings_a_whole_budget_back_and_leaves_the_leases() {
    let cluster = Cluster::start(1).await;
    cluster.run(&["apply", "-f", FRANCE]);
    assert!(
        cluster
            .preau(&["budget", "undo"])
            .failed(1)
            .contains("no earlier budget")
    );
    run(
        &cluster,
        "region set ent mayotte --min-gates 2 --holder-reserve a=5",
        "",
    );
    run(&cluster, "pool set exam --capacity 7", "");
    assert!(run(&cluster, "budget undo --dry-run", "").contains("- pool \"exam\""));
    run(&cluster, "lease take ent corse portal --wanted 5", "");
    let (before, leases) = (cluster.run(&["export"]), cluster.leases("ent").await);
    run(&cluster, "apply -f - --prune", BUDGET);
    for slots in 1..25 {
        run(
            &cluster,
            &format!("region set ent corse --new-users-per-minute {slots}"),
            "",
        );
    }
    for expected in [23, 24] {
        run(&cluster, "budget undo", "");
        assert_eq!(limits(&cluster)[2], Some(expected));
    }
    let history = cluster.json(&["budget", "history"])["revisions"].take();
    assert_eq!(history.as_array().unwrap().len(), 20, "{history}");
    let undo = format!("budget undo --to-revision {}", history[2]["revision"]);
    assert!(run(&cluster, &format!("{undo} --dry-run"), "").contains("capacity 120 -> 4,000,000"));
    assert_eq!(limits(&cluster)[0], Some(120));
    run(&cluster, &undo, "");
    assert_eq!(cluster.run(&["export"]), before);
    let slots =
        |all: Vec<api::v1::Lease>| Vec::from_iter(all.iter().map(|it| (it.lease_id, it.slots)));
    assert_eq!(slots(cluster.leases("ent").await), slots(leases));
    assert!(
        cluster
            .preau(&["budget", "undo", "--to-revision", "999"])
            .failed(2)
            .contains("one of")
    );
}

#[tokio::test]
async fn backup_keeps_the_audit_trail_once_and_restore_points_to_undo() {
    // The cluster that takes over is older than the records.
    let (cluster, lost) = (Cluster::start(1).await, Cluster::start(1).await);
    run(&lost, "apply -f -", BUDGET);
    let backup = cluster.file("backup").display().to_string();
    lost.run(&["backup", &backup]);
    cluster.run_eventually(&["restore", &backup]).await;
    assert!(
        cluster
            .preau(&["restore", &backup])
            .failed(1)
            .contains("preau budget undo")
    );
    assert!(
        run(&cluster, &format!("restore {backup} --replace"), "").contains("preau budget undo")
    );
    let trail = cluster.run(&["audit"]);
    assert_eq!(
        trail.matches("new_users_per_minute 900").count(),
        1,
        "{trail}"
    );
    cluster.run(&["backup", &backup]);
}
