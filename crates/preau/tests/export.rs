//! `preau export`, and `preau apply` of what it writes.

use testkit::Cluster;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const EVERY_KEY: &str = r#"
[[pool]]
name = "l'école \"1\""
capacity = 100
ttl_ms = 60000
drift_ppm = 0
priority_after_s = 5
reclaim = "shorten"
reclaim_after_s = 50
proof_of_work = true
school_calendar = ["FILES/school.csv", "FILES/public.csv"]
session = { max_s = 90, idle_s = 30, when_waiting_s = 60, warning_s = 5, min_s = 10 }
class = [{ name = "élèves", weight = 3 }, { name = "parents", priority = "last" }]
calendar = [
  { name = "once", at = "2099-04-06 08:45:30", ends = "never", action = "pause", reason = "a \\ \u202eb" },
  { name = "daily", days = "mon-sun", time = "0:00", action = "capacity", capacity = 200 },
  { name = "school", for_each_region = true, school_days = true, time = "7:30", action = "open" },
]
booking = [
  { name = "bac", region = "corse", at = "2099-06-15 08:00", ends = "2099-06-16 12:00", slots = 7 },
  { name = "day", for_each_region = true, school_days = true, time = "8h", ends = "0:00" },
]
[[pool.region]]
name = "corse"
nominal = 50
ceiling = 70
lending_limit = 0
new_users_per_minute = 90
weight = 2
zone = "Europe/Paris"
reserve = 3
min_gates = 2
portal_slow_ms = 500
portal_slots = "all"
holder = [{ name = "gate-1", reserve = 2 }]
[[access]]
name = "admin"
role = "admin"
[[access]]
name = "gate.corse"
role = "front-end"
regions = ["corse"]
"#;

fn check_round_trip(cluster: &Cluster) -> String {
    let file = cluster.run(&["export"]);
    let said = cluster
        .preau_with(&["apply", "-f", "-", "--prune"], &file)
        .ok();
    assert!(said.starts_with("nothing to change"), "{said}\n{file}");
    file
}

#[tokio::test]
async fn every_budget_of_the_repository_comes_back_unchanged() {
    let (cluster, mut folders, mut count) = (
        Cluster::start(1).await,
        vec![format!("{ROOT}/deploy").into()],
        0,
    );
    while let Some(folder) = folders.pop() {
        for path in std::fs::read_dir::<std::path::PathBuf>(folder).unwrap() {
            let path = path.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|it| it == "toml")
                && text.lines().any(|it| it == "[[pool]]")
            {
                cluster.run(&["apply", "-f", path.to_str().unwrap(), "--prune"]);
                check_round_trip(&cluster);
                count += 1;
            }
        }
    }
    assert!(count > 0);
}

#[tokio::test]
async fn every_key_comes_back_also_in_an_emergency() {
    let (cluster, pool) = (Cluster::start(1).await, "l'école \"1\"");
    let budget = EVERY_KEY.replace("FILES", &format!("{ROOT}/fuzz/corpus/holidays"));
    cluster.preau_with(&["apply", "-f", "-"], &budget).ok();
    assert!(check_round_trip(&cluster).contains("\"2025-12-20..2026-01-04\","));
    for flags in [&["--slots", "7"][..], &["--slots", "90"], &["--everyone"]] {
        cluster.run(&[&["pool", "open", pool], flags].concat());
        check_round_trip(&cluster);
        assert!(cluster.preau(&["export"]).err.contains("has overrides"));
    }
}

#[tokio::test]
async fn a_capacity_below_the_nominals_is_no_part_of_the_file_and_outlasts_new_hours() {
    let cluster = Cluster::start(1).await;
    let apply = |file: &str| cluster.preau_with(&["apply", "-f", "-"], file);
    apply("[[pool]]\nname = 'ent'\ncapacity = 50\nregion = [{ name = 'a', nominal = 50 }, { name = 'b', nominal = 0 }]").ok();
    cluster.run(&["pool", "capacity", "ent", "30"]);
    let file = check_round_trip(&cluster)
        + "[[pool.calendar]]\nname = 'x'\ndays = 'mon-sun'\ntime = '1:00'\n"
        + "action = 'close'\nreason = 'x'";
    apply(&file).ok();
    let pool = cluster
        .preau(&["pool", "show", "ent", "--output", "json"])
        .json();
    assert!(pool["mode"] == "closed" && pool["capacity"] == 30, "{pool}");
    assert!(
        file.contains("capacity = 50") && !file.contains("lowered"),
        "{file}"
    );
    // Release 0.6.0 has exported such a pool.
    let old = file.replace("capacity = 50", "capacity = 20\nlowered = true");
    apply(&old).ok();
    assert_eq!(cluster.json(&["pool", "show", "ent"])["capacity"], 20);
    assert!(apply(&old).ok().contains("nothing to change"));

    cluster.run(&["pool", "open", "ent", "--everyone"]);
    let file = cluster.run(&["export"]);
    cluster.run(&["pool", "reset", "ent"]);
    assert!(apply(&file).ok().contains("nothing to change"));
    let unlimited = file.replace("capacity = 50", "capacity = 1000000000000");
    assert!(
        apply(&unlimited)
            .err
            .contains("has no limit with this file")
    );
}

#[tokio::test]
async fn an_export_that_lacks_roles_says_so_and_prunes_none() {
    let cluster = Cluster::start_secure(1).await;
    cluster.new_cert(&["marie"]);
    cluster.run(&["access", "grant", "marie", "operator"]);
    cluster.run(&["access", "grant", "jean", "viewer"]);
    cluster.run(&["pool", "set", "ent", "--capacity", "1"]);
    let own = cluster.preau_as("marie", &["export"]);
    let pruned = cluster.preau_with(&["apply", "-f", "-", "--prune"], &own.out);
    assert!(pruned.err.contains("LAST_ADMIN"), "{pruned}");
    assert!(own.out.starts_with("# Only an admin's") && !own.out.contains("jean"));
    let all = cluster.preau(&["export"]);
    assert!(all.err.is_empty() && all.out.contains("jean"), "{all}");
}

#[tokio::test]
async fn no_output_lets_a_reason_or_a_name_turn_the_text_around() {
    let (cluster, name) = (Cluster::start(1).await, "a\u{202e}b\u{200f}c");
    cluster.run(&["pool", "set", name, "--capacity", "1"]);
    let pause = ["pool", "pause", name, "--reason", name, "--comment", name];
    for command in [
        &pause[..],
        &["status"],
        &["pool", "show", name],
        &["audit"],
        &["export"],
    ] {
        for output in ["table", "json"] {
            let said = cluster.run(&[command, &["--output", output]].concat());
            assert!(!said.contains(['\u{202e}', '\u{200f}']), "{said}");
        }
    }
    let shown = cluster.preau(&["pool", "show", name, "--output", "json"]);
    assert_eq!(shown.json()["reason"], name);
}

#[tokio::test]
#[ignore = "release: the largest calendar"]
async fn hours_of_four_classes_with_wednesdays_and_decades_of_holidays_fit_180_regions() {
    let (cluster, files) = (Cluster::start(1).await, tempfile::tempdir().unwrap());
    let year = jiff::tz::TimeZone::UTC
        .to_datetime(jiff::Timestamp::now())
        .year();
    let mut school = "Date de début;Date de fin;Zones\n".to_owned();
    let mut public = "date,zone,nom_jour_ferie\n".to_owned();
    for (past, month) in (0..10).flat_map(|past| [2, 4, 7, 10, 12].map(|it| (past, it))) {
        school += &format!(
            "{0}-{month:02}-01;{0}-{month:02}-17;Zone B\n",
            year + 1 - past
        );
    }
    for (past, month) in (0..25).flat_map(|past| (1..=11).map(move |it| (past, it))) {
        public += &format!("{}-{month:02}-08,Métropole,férié\n", year + 5 - past);
    }
    let mut budget = "[[pool]]\nname = 'ent'\ncapacity = 1000\n".to_owned()
        + "school_calendar = ['school.csv', 'public.csv']\n";
    for nth in 0..180 {
        budget += &format!("[[pool.region]]\nname = 'departement-{nth}'\n");
        budget += "nominal = 1\nschool_zone = 'B'\n";
    }
    let close = "'close'\nreason = 'Le portail ouvre pour votre niveau à 8 h 30.'";
    for class in ["ecoles", "colleges", "lycees", "parents"] {
        budget += &format!("[[pool.class]]\nname = '{class}'\n");
        for days in ["mon,tue,thu,fri", "wed"] {
            for (time, action) in [("7h00", close), ("8h30", "'open'")] {
                budget += &format!(
                    "[[pool.calendar]]\nname = '{class}-{days}-{time}'\nclass = '{class}'\n\
                     for_each_region = true\nschool_days = true\nexcept = ['2099-05-07']\n\
                     days = '{days}'\ntime = '{time}'\naction = {action}\n"
                );
            }
        }
    }
    for (name, text) in [
        ("school.csv", school),
        ("public.csv", public),
        ("b.toml", budget),
    ] {
        std::fs::write(files.path().join(name), text).unwrap();
    }
    let path = files.path().join("b.toml");
    cluster.run(&["apply", "-f", path.to_str().unwrap()]);
    let file = check_round_trip(&cluster);
    for kept in ["2099-05-07".into(), format!("{}-05-08", year + 1)] {
        assert_eq!(file.matches(&kept).count(), 180 * 16, "{kept}");
    }
}

#[tokio::test]
async fn export_of_a_lone_region_has_the_capacity_that_a_command_has_lowered() {
    let cluster = Cluster::start(1).await;
    let file = "[[pool]]\nname = 'ent'\ncapacity = 50\nregion = [{ name = 'a', nominal = 50 }]";
    cluster.preau_with(&["apply", "-f", "-"], file).ok();
    let said = cluster.preau(&["pool", "capacity", "ent", "30"]).err;
    assert!(said.contains("only region is 30 slots"), "{said}");
    let export = check_round_trip(&cluster);
    assert!(export.contains("capacity = 30"), "{export}");
    cluster.preau_with(&["apply", "-f", "-"], file).ok();
    assert_eq!(cluster.json(&["pool", "show", "ent"])["capacity"], 50);
}
