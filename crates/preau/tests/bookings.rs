//! Bookings, lending limits and rates, from the file and the flags to a node.

use jiff::{Timestamp, ToSpan as _};
use serde_json::Value;
use testkit::{Cluster, preau_with, until};

/// Lent slots are back within 3 s.
const BUDGET: &str = r#"
[[pool]]
name = "ent"
capacity = 100
ttl_ms = 1000
reclaim_after_s = 2
region = [{ name = "bretagne", nominal = 50 }, { name = "corse", nominal = 30, lending_limit = 25 }]
"#;
const EXAM: &str = r#"
[[pool.booking]]
name = "exam"
region = "corse"
days = "mon-sun"
time = "8:00"
ends = "12:00"
slots = 45
"#;

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn limits(cluster: &Cluster) -> Value {
    cluster
        .preau(&words("region show ent corse --output json"))
        .json()["limits"]
        .take()
}

#[tokio::test]
async fn leader_begins_and_ends_a_booking_and_the_audit_trail_has_the_values() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&words("apply -f -"), BUDGET).ok();
    assert_eq!(limits(&cluster)["unlent"], 5);
    let [at, ends] = [5, 9].map(|it| {
        (Timestamp::now() + it.seconds())
            .strftime("%FT%TZ")
            .to_string()
    });
    cluster.run(&words(&format!(
        "booking set ent Corse bac --at {at} --ends {ends} --slots 40"
    )));
    until("its end", async || {
        cluster.run(&["audit"]).contains("booked 40 → 0")
    })
    .await;
    assert!(
        cluster
            .run(&words("booking list"))
            .trim_end()
            .ends_with("over")
    );
    cluster.run(&words("booking remove ent corse Bac"));
    let trail = cluster.run(&words("audit --region corse"));
    for line in [
        "added, nominal 30, lending_limit 25",
        r#"booking "bac" none → 40 slots"#,
        "booked 0 → 40",
        "Paris → none",
    ] {
        assert!(trail.contains(line), "{line}: {trail}");
    }
}

#[tokio::test]
async fn booking_that_does_not_fit_is_refused_and_a_backup_keeps_the_others() {
    let mut cluster = Cluster::start(1).await;
    let file = [BUDGET, EXAM].concat();
    cluster.preau_with(&words("apply -f -"), &file).ok();
    let book = |time: &str| {
        cluster.preau(&words(&format!(
            "booking set ent bretagne own --days wed --slots 56 --time {time} --ends 14:00"
        )))
    };
    assert!(
        book("11:00")
            .to_string()
            .contains("56 given, expected at most 55")
    );
    assert!(book("15:00").failed(2).contains("expected a later time"));
    book("12:01").ok();
    // A command has the verdict of a file.
    let lower = cluster
        .preau(&words("region set ent corse --ceiling 40"))
        .failed(1);
    assert!(lower.contains("45 given, expected at most 40"), "{lower}");
    cluster.run(&words("pool capacity ent 60"));
    cluster.wait_for_finding("no longer fits").await;
    cluster.run(&words("pool capacity ent 100"));
    let rate = words("region set ent corse --new-users-per-minute 90 --lending-limit unlimited");
    cluster.run(&rate);
    assert!(cluster.run(&rate).starts_with("nothing to change"));

    let (before, backup) = (cluster.run(&["export"]), cluster.file("backup"));
    cluster.run(&["backup", backup.to_str().unwrap()]);
    cluster
        .lose_data_and_restore(backup.to_str().unwrap())
        .await;
    assert_eq!(cluster.run(&["export"]), before);
    let said = cluster
        .preau_with(&words("apply -f -"), &file.replace("corse", "Corse"))
        .ok();
    assert!(
        said.contains("new_users_per_minute 90 -> none") && said.contains("14:00 -> none"),
        "{said}"
    );
    assert_eq!(limits(&cluster)["lending_limit"], 25);
}

#[test]
fn plan_names_each_booking_that_the_capacity_of_its_hours_is_too_low_for() {
    let less = "[[pool.calendar]]\nname = 'less'\nat = 'DATE 00:00'
                action = 'capacity'\ncapacity = 60";
    let both = EXAM.replace(
        "days = \"mon-sun\"\ntime = \"8:00\"",
        "at = 'YEAR-06-15 08:00'",
    );
    let both = both.replace("45", "31") + &both.replace("corse", "bretagne");
    let year = (Timestamp::now() + 9_000.hours())
        .strftime("%Y")
        .to_string();
    let file = |date| {
        [BUDGET, &less.replace("DATE", date), &both]
            .concat()
            .replace("YEAR", &year)
    };
    let said = preau_with(&words("plan -f -"), &file("YEAR-01-01")).err;
    for room in [
        "31 given, expected at most 22",
        "45 given, expected at most 37",
    ] {
        assert!(said.contains(room), "{said}");
    }
    // The exam is over by then.
    assert_eq!(preau_with(&words("plan -f -"), &file("YEAR-06-16")).err, "");
}

#[test]
fn plan_says_how_long_a_region_could_wait_for_its_guarantee() {
    let file = [BUDGET, EXAM].concat();
    let plan = |at: &str| {
        let line = format!("plan -f - --demand corse=0 --output json --at 2026-04-06T{at}Z");
        let all = preau_with(&words(&line), &file).json()["regions"].take();
        [
            (0, "granted"),
            (1, "guarantee"),
            (1, "at_once"),
            (1, "longest_wait_s"),
        ]
        .map(|(at, key)| all[at][key].clone())
    };
    assert_eq!(plan("05:00"), [95, 30, 5, 3]);
    assert_eq!(plan("06:00"), [55, 45, 45, 0]);
    let week = preau_with(&words("plan -f - --week"), &file).ok();
    assert_eq!(
        week.matches("08:00 booking 45, 12:00 booking ends").count(),
        7,
        "{week}"
    );
    let refusal = preau_with(&words("plan -f -"), &file.replace("45", "51")).failed(2);
    assert!(
        refusal.contains(r#""exam" of region "corse": slots: 51 given, expected at most 50"#),
        "{refusal}"
    );
}

#[tokio::test]
async fn rate_of_an_incident_is_an_override() {
    let mut cluster = Cluster::start(1).await;
    let file = BUDGET.replace("lending_limit = 25", "new_users_per_minute = 900");
    cluster.preau_with(&words("apply -f -"), &file).ok();
    let rate_after = |cluster: &Cluster, line: &str| {
        cluster.run(&words(line));
        limits(cluster)["new_users_per_minute"].as_u64()
    };
    assert_eq!(rate_after(&cluster, "pool open ent --everyone"), None);
    assert_eq!(rate_after(&cluster, "pool reset ent"), Some(900));
    let lower = "pool open ent --region corse --new-users-per-minute 60";
    for line in [lower, "pool open ent --everyone", "pool reset ent"] {
        assert_eq!(rate_after(&cluster, line), Some(60), "{line}");
    }
    assert!(cluster.run(&["status"]).contains("overrides the limits"));

    let backup = cluster.file("backup");
    cluster.run(&["backup", backup.to_str().unwrap()]);
    cluster
        .lose_data_and_restore(backup.to_str().unwrap())
        .await;
    assert_eq!(
        cluster.json(&words("pool show ent"))["overrides"][0]["usual"],
        "900"
    );
    assert_eq!(
        rate_after(&cluster, "pool reset ent --region corse"),
        Some(900)
    );
    cluster.run(&words(&format!("{lower} --until 2s")));
    until("its end", async || {
        limits(&cluster)["new_users_per_minute"] == 900
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn file_beyond_the_size_of_a_request_is_refused_before_its_difference_is_printed() {
    let name = "x".repeat(50);
    let regions = (0..400).map(|it| format!("[[pool.region]]\nname = '{name}{it}'\nnominal = 0\n"));
    let bookings = (0..50).map(|it| {
        format!(
            "[[pool.booking]]\nname = '{name}{it}'\nfor_each_region = true\n\
             days = 'mon'\ntime = '08:00'\nends = '09:00'\n"
        )
    });
    let tables = String::from_iter(regions.chain(bookings));
    let file = format!("[[pool]]\nname = 'ent'\ncapacity = 1\n{tables}");
    let cluster = testkit::Cluster::start(1).await;
    let ran = cluster.preau_with(&["apply", "-f", "-"], &file);
    assert!(
        ran.out.is_empty() && ran.err.contains("apply it in parts"),
        "{}",
        ran.err
    );
}
