//! Routine work beside an emergency, and what the audit trail says of both.

use jiff::{Timestamp, ToSpan as _};
use serde_json::Value;
use testkit::Cluster;

const FRANCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/france.toml");
const BUDGET: &str = "[[pool]]\nname = 'ent'\ncapacity = 120
    [[pool.region]]\nname = 'corse'\nnominal = 30\nnew_users_per_minute = 900\n";

async fn with_budget() -> Cluster {
    let cluster = Cluster::start(1).await;
    run(&cluster, "apply -f -", BUDGET);
    cluster
}

#[track_caller]
fn run(cluster: &Cluster, line: &str, input: &str) -> String {
    let ran = cluster.preau_with(&Vec::from_iter(line.split(' ')), input);
    let said = ran.to_string();
    ran.ok();
    said
}

fn capacity(cluster: &Cluster) -> Value {
    cluster.json(&["pool", "show", "ent"])["capacity"].take()
}

fn corse(cluster: &Cluster) -> Value {
    cluster.json(&["region", "show", "ent", "corse"])
}

#[tokio::test]
async fn lower_of_the_emergency_limit_and_the_usual_capacity_counts() {
    let cluster = with_budget().await;
    run(&cluster, "pool open ent --slots 60", "");
    let night = "[[pool.calendar]]\nname = 'night'\ndays = 'mon-sun'\ntime = '1:00'
        action = 'capacity'\ncapacity = 40";
    for (line, input, expected) in [
        ("apply -f -", BUDGET, 60),
        ("pool set ent --capacity 90", "", 60),
        ("pool capacity ent 50", "", 50),
        ("budget undo", "", 60),
        ("apply -f - --prune", &[BUDGET, night].concat(), 40),
        ("pool capacity ent 100", "", 60),
        ("pool open ent --slots 110", "", 100),
        ("apply -f -", BUDGET, 110),
        ("apply -f - --keep-overrides=false", BUDGET, 120),
    ] {
        run(&cluster, line, input);
        assert_eq!(capacity(&cluster), expected, "{line}");
    }
    run(
        &cluster,
        "pool open ent --region corse --new-users-per-minute 6000",
        "",
    );
    assert_eq!(corse(&cluster)["limits"]["new_users_per_minute"], 900);
    for (usual, expected) in [(30, 30), (9_000, 6_000)] {
        run(
            &cluster,
            &format!("region set ent corse --new-users-per-minute {usual}"),
            "",
        );
        assert_eq!(corse(&cluster)["limits"]["new_users_per_minute"], expected);
    }
    assert!(!cluster.run(&["export"]).contains("keep_overrides"));
}

#[tokio::test]
async fn limit_of_a_region_leaves_its_guarantee_and_is_named_after_a_reset() {
    let cluster = with_budget().await;
    let export = cluster.run(&["export"]);
    let said = run(&cluster, "pool capacity ent 12 --region corse", "");
    assert!(
        said.contains("preau pool reset ent --region corse"),
        "{said}"
    );
    run(&cluster, "pool capacity ent 20 --region corse", "");
    assert_eq!(corse(&cluster)["portal"]["slots"], 12);
    assert_eq!(cluster.run(&["export"]), export);

    run(&cluster, "region set ent corse --portal-slots 7", "");
    assert_eq!(corse(&cluster)["portal"]["slots"], 7);
    let said = run(&cluster, "pool reset ent --all", "");
    let (_, cure) = said
        .split_once("at most 7 slots, by a signal; to lift that: preau ")
        .unwrap();
    run(&cluster, cure.lines().next().unwrap(), "");
    assert_eq!(corse(&cluster)["portal"]["slots"], Value::Null);

    let typo = cluster.preau(&["region", "set", "ent", "corze", "--portal-slots", "5"]);
    assert!(typo.code == 2 && typo.err.contains("--nominal"), "{typo}");
    assert_eq!(cluster.run(&["export"]), export);
}

#[tokio::test]
async fn audit_has_short_lines_and_the_end_of_a_pause() {
    let cluster = Cluster::start(1).await;
    cluster.run(&["apply", "-f", FRANCE]);
    for until in ["2099-01-05T08:30Z", "2099-01-05T09:45Z"] {
        run(
            &cluster,
            &format!("pool pause ent --reason Panne --until {until}"),
            "",
        );
    }
    let trail = cluster.run(&["audit"]);
    assert!(trail.lines().all(|it| it.len() < 400), "{trail}");
    for end in ["09:30", "10:45"] {
        let line = format!("paused until Mon 2099-01-05 {end}:00 Europe/Paris");
        assert!(trail.contains(&line), "{trail}");
    }
}

#[tokio::test]
async fn file_removes_no_lesson_that_is_over() {
    let cluster = with_budget().await;
    let at = |hours: i32| {
        (Timestamp::now() - hours.hours())
            .strftime("%FT%TZ")
            .to_string()
    };
    let lesson = format!(
        "[[pool.booking]]\nname = 'latin'\nregion = 'corse'\nclass = 'everyone'\nstays = true
         slots = 9\nat = '{}'\nends = '{}'",
        at(2),
        at(1)
    );
    run(&cluster, "apply -f -", &[BUDGET, &lesson].concat());
    let trail = cluster.run(&["audit"]);
    let said = run(&cluster, "apply -f -", BUDGET);
    assert!(
        said.contains("nothing to change") && !said.contains("latin"),
        "{said}"
    );
    assert_eq!(cluster.run(&["audit"]), trail);
}

#[tokio::test]
async fn tools_name_the_lowest_limit_and_its_command_lifts_it() {
    let cluster = Cluster::start(1).await;
    run(&cluster, "pool set ent --capacity 100", "");
    for line in [
        "region set ent bretagne --nominal 30",
        "region set ent corse --nominal 30 --ceiling 50",
        "region set ent corse --portal-slots 40",
        "pool open ent --slots 20",
        "pool open ent --region corse --slots 10",
        "pool pause ent --reason x",
    ] {
        run(&cluster, line, "");
    }
    let limit = || cluster.json(&["region", "show", "ent", "corse"])["limits"]["binding"].take();
    let lift = |setting: &str, layer: &str| {
        let limit = limit();
        assert_eq!([&limit["setting"], &limit["layer"]], [setting, layer]);
        let command = limit["lift"].as_str().unwrap();
        assert!(run(&cluster, "region show ent corse", "").contains(command));
        run(
            &cluster,
            &command.replace("SLOTS", "200")["preau ".len()..],
            "",
        );
    };
    // The pool's reset ends its pause and its limit together.
    lift("mode", "override");
    lift("portal_slots", "override");
    lift("portal_slots", "signal");
    lift("ceiling", "budget");
    lift("capacity", "budget");
    assert_eq!(limit()["most"], 200);

    run(&cluster, "pool capacity ent 45", "");
    run(&cluster, "lease take ent corse portal --wanted 90", "");
    for tool in ["status", "doctor"] {
        let said = cluster.preau(&[tool]).to_string();
        assert!(
            said.contains(
                "has a capacity of 45, by hand; to lift that: preau pool capacity ent SLOTS"
            ),
            "{said}"
        );
    }
}

/// Waits until the leader has ended an override, and a field of Corse has this value.
async fn until_corse_has(cluster: &Cluster, pointer: &str, expected: impl Into<Value>) {
    let expected = expected.into();
    let has_it = async || corse(cluster).pointer(pointer) == Some(&expected);
    testkit::until(pointer, has_it).await;
}

#[tokio::test]
async fn emergency_outlasts_a_closure_and_a_stricter_limit_with_an_end() {
    let cluster = with_budget().await;
    let of_corse = |line: &str| run(&cluster, &format!("pool {line} --region corse"), "");
    of_corse("pause ent --reason incident");
    assert!(of_corse("close ent --reason lunch --until 3s").contains("this outlasts the closure"));
    until_corse_has(&cluster, "/mode", "paused").await;
    of_corse("close ent --reason night");
    assert_eq!(corse(&cluster)["mode"], "closed");
    assert!(run(&cluster, "pool reset ent", "").contains("pool reset ent --region corse"));

    of_corse("open ent --slots 20");
    assert!(of_corse("capacity ent 25").contains("the lower limit of 20 stays"));
    of_corse("open ent --slots 5 --until 3s");
    of_corse("capacity ent 10");
    until_corse_has(&cluster, "/limits/binding/most", 10).await;
    of_corse("reset ent");
    assert_eq!(corse(&cluster)["limits"]["binding"]["most"], 120);

    of_corse("close ent --reason night");
    of_corse("open ent --slots 5 --until 2s");
    until_corse_has(&cluster, "/mode", "closed").await;
}

#[tokio::test]
async fn capacity_by_hand_leaves_the_budget_and_outlasts_an_entry_for_another_day() {
    let cluster = with_budget().await;
    let period = |from_h: i64| {
        let at = |hours: i64| (Timestamp::now() + hours.hours()).strftime("%FT%TZ");
        format!(
            "[[pool.calendar]]\nname = 'exam{from_h}'\nat = '{}'\nends = '{}'
            action = 'capacity'\ncapacity = 150\n",
            at(from_h),
            at(from_h + 2)
        )
    };
    let file = [BUDGET, &period(-1)].concat();
    run(&cluster, "apply -f -", &file);
    run(&cluster, "pool capacity ent 70", "");
    run(&cluster, "apply -f -", &(file + &period(900)));
    assert_eq!(capacity(&cluster), 70);
    assert!(run(&cluster, "export", "").contains("capacity = 120"));
}
