//! Hosts, from the file and the flags to a node.

use jiff::{Timestamp, ToSpan as _};
use serde_json::Value;
use testkit::{Cluster, preau_with};

const BUDGET: &str = "[[pool]]\nname = 'ent'\ncapacity = 100\nregion = [
    { name = 'bretagne', nominal = 10 }, { name = 'corse', nominal = 20 }, { name = 'normandie', nominal = 10 }]
    [[pool.host]]\nname = 'ouest'\nregions = ['Bretagne', 'normandie']\ncapacity = 30\n";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

async fn with_budget() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&words("apply -f -"), BUDGET).ok();
    cluster
}

fn host(cluster: &Cluster) -> Value {
    cluster.json(&words("host list"))["hosts"][0].take()
}

#[test]
fn plan_gives_a_host_to_either_region_and_never_more_to_both() {
    for (demand, expected) in [
        ("bretagne=90,corse=0,normandie=0", [30, 0, 0]),
        ("bretagne=0,corse=0,normandie=90", [0, 0, 30]),
        ("bretagne=90,corse=90,normandie=90", [15, 70, 15]),
    ] {
        let line = format!("plan -f - --demand {demand} --output json");
        let plan = preau_with(&words(&line), BUDGET).json();
        let granted = [0, 1, 2].map(|at| plan["regions"][at]["granted"].as_u64().unwrap());
        assert_eq!(granted, expected, "{plan}");
    }
}

#[tokio::test]
async fn emergency_of_a_host_outlasts_routine_work_until_its_reset() {
    let cluster = with_budget().await;
    let export = cluster.run(&["export"]);
    for (line, capacity, mode) in [
        ("pool pause ent --host Ouest --reason panne", 30, "paused"),
        ("apply -f -", 30, "paused"),
        ("pool open ent --host ouest --slots 8", 8, "open"),
        ("apply -f -", 8, "open"),
        ("host set ent ouest --capacity 40", 8, "open"),
        ("pool reset ent", 8, "open"),
        ("pool reset ent --host ouest", 40, "open"),
        ("budget undo", 30, "open"),
        ("pool capacity ent 12 --host ouest", 12, "open"),
        ("pool reset ent --all", 30, "open"),
    ] {
        cluster.preau_with(&words(line), BUDGET).ok();
        let now = host(&cluster);
        assert_eq!(
            (&now["capacity"], &now["mode"]),
            (&capacity.into(), &mode.into()),
            "{line}"
        );
    }
    assert_eq!(cluster.run(&["export"]), export);
}

#[tokio::test]
async fn export_has_hosts_and_their_calendar_and_fills_a_new_cluster() {
    let (cluster, other) = (with_budget().await, Cluster::start(1).await);
    let at = (Timestamp::now() - 1.hour()).strftime("%FT%TZ");
    let works = format!(
        "{BUDGET}[[pool.calendar]]\nname = 'works'\nhost = 'ouest'\nat = '{at}'\naction = 'capacity'\ncapacity = 14"
    );
    cluster.preau_with(&words("apply -f -"), &works).ok();
    let export = cluster.run(&["export"]);
    other.preau_with(&words("apply -f -"), &export).ok();
    assert_eq!(host(&other)["capacity"], 14);
    assert_eq!(host(&other), host(&cluster));
    assert_eq!(other.run(&["export"]), export);

    other.preau_with(&words("apply -f - --prune"), BUDGET).ok();
    other.run(&words("host remove ent ouest"));
    assert!(!other.run(&["export"]).contains("host"));
    other.run(&words("budget undo"));
    assert_eq!(host(&other)["regions"][1], "normandie");
}

#[tokio::test]
async fn guarantees_and_bookings_must_fit_their_host() {
    let cluster = with_budget().await;
    let booking = "booking set ent bretagne bac --days mon-sun --time 8:00 --ends 12:00 --slots";
    for (line, expected) in [
        ("region set ent bretagne --nominal 21", "at least 31"),
        ("host set ent ouest --capacity 19", "at least 20"),
        (
            "host set ent ouest --regions bretagne,normandie,corse",
            "at least 40",
        ),
        (
            "host set ent sud --regions corse,bretagne --capacity 50",
            "\"ouest\" has it",
        ),
        ("host set ent sud --regions corze --capacity 50", "corze"),
        ("pool pause ent --host est --reason panne", "est"),
        (&format!("{booking} 21"), "ouest"),
    ] {
        let ran = cluster.preau(&words(line));
        assert!(ran.code != 0 && ran.err.contains(expected), "{line}: {ran}");
    }
    cluster.run(&words(&format!("{booking} 20")));
    let ran = cluster.preau(&words("host set ent ouest --capacity 29"));
    assert!(ran.code != 0, "{ran}");
}
