//! Reports and plans from recorded days.

use jiff::Timestamp;
use serde_json::json;
use testkit::{Cluster, Ran};

use crate::recorded_days::{self, DAY_S};

const POOL: &str = "[[pool]]\nname = 'ent'\ncapacity = 200\n";
const REGIONS: &str =
    "region = [{ name = 'r000', nominal = 100 }, { name = 'r001', nominal = 100 }]";

/// Each of two nodes has one of the last two days. Returns a function that runs a command on them.
async fn two_days() -> (Cluster, impl Fn(&Cluster, &str, &str) -> Ran) {
    let (cluster, today) = (
        Cluster::start(3).await,
        Timestamp::now().as_second() / DAY_S,
    );
    cluster
        .preau_with(&["apply", "-f", "-"], &[POOL, REGIONS].concat())
        .ok();
    recorded_days::write(&cluster.data(1), today - 2..today - 1, 2);
    recorded_days::write(&cluster.data(2), today - 1..today, 2);
    let end = Timestamp::from_second(today * DAY_S - 1).unwrap();
    (
        cluster,
        move |cluster: &Cluster, line: &str, input: &str| {
            let line = format!("{line} --from 4d --to {end}");
            cluster.preau_with(&Vec::from_iter(line.split(' ')), input)
        },
    )
}

#[tokio::test]
async fn report_says_when_a_region_was_short_and_why() {
    let (cluster, run) = two_days().await;
    let report = run(&cluster, "report --output json", "").json();
    let (early, late) = (&report["sharing"][0], &report["sharing"][1]);
    assert_eq!([&early["most_borrowed"], &early["minutes_short"]], [60, 0]);
    assert_eq!(
        [&late["most_lent"], &late["minutes_below_guarantee"]],
        [60, 60]
    );
    assert_eq!(late["minutes_by_reason"], json!({ "owed": 60 }));
    assert_eq!(
        late["shortages"][1]["from_unix_s"].as_i64().unwrap() % DAY_S,
        8 * 3_600
    );
    assert!(
        run(&cluster, "report", "")
            .ok()
            .contains("slots owed by a borrower (r000)")
    );

    cluster.run(&[
        "region",
        "set",
        "ent",
        "r001",
        "--new-users-per-minute",
        "90",
    ]);
    cluster.run(&[
        "report",
        "--from",
        "2d",
        "-o",
        cluster.file("all").to_str().unwrap(),
    ]);
    let page = std::fs::read_to_string(cluster.file("all")).unwrap();
    assert!(page.contains("1 région a manqué de places"));
    assert!(page.contains("r001, entrées par minute\u{a0}: 90"));

    let [page, csv] = ["page", "csv"].map(|it| cluster.file(it).display().to_string());
    run(
        &cluster,
        &format!("report --region R001 -o {page} --csv {csv}"),
        "",
    )
    .ok();
    let [page, csv] = [page, csv].map(|it| std::fs::read_to_string(it).unwrap());
    assert!(page.contains("<h3>r001") && !page.contains("<h3>r000"));
    assert!(page.contains("garantie, demande, places utilisées"));
    assert!(page.contains("pour une garantie de 100") && !page.contains("capacité"));
    assert!(csv.starts_with("\u{feff}heure;région;"));
    assert!(csv.contains(";dues par;fuseau horaire;heure UTC\r\n"));
    assert_eq!(csv.matches("T08:00:00Z\r\n").count(), 2);
    assert_eq!(csv.lines().count(), 1 + 2 * 1_440);
    assert_eq!(
        csv.matches(";r001;200;40;100;0;60;160;160;owed;r000;")
            .count(),
        60
    );
    assert!(
        run(&cluster, "report --region corse", "")
            .err
            .contains("error: --region")
    );
}

#[tokio::test]
async fn every_role_counts_the_users_of_a_new_pools_first_minute() {
    let cluster = Cluster::start_secure(1).await;
    let roles = "access = [{ name = 'admin', role = 'admin' }, { name = 'paul', role = 'viewer' }, \
                 { name = 'lucie', role = 'operator', regions = ['r001'] }]\n";
    // A record of the future is the pool's first, without a wait for the end of the minute.
    let day = Timestamp::now().as_second() / DAY_S + 2;
    recorded_days::write(&cluster.data(1), day..day + 1, 2);
    cluster
        .preau_with(&["apply", "-f", "-"], &[roles, POOL, REGIONS].concat())
        .ok();
    let end = Timestamp::from_second(day * DAY_S).unwrap();
    let line = format!("report --from 1h --to {end} --region r001 --output json");
    for name in ["admin", "lucie", "paul"] {
        if name != "admin" {
            cluster.new_cert(&[name]);
        }
        let report = cluster.preau_as(name, &Vec::from_iter(line.split(' ')));
        // Each minute since 1970 has added 4, 5 and 6 users to the region's classes.
        assert_eq!(
            report.json()["total"]["admitted"],
            day * 1_440 * 15,
            "{name}"
        );
    }
}

#[tokio::test]
async fn suggested_lines_make_a_budget_that_protects_the_late_region() {
    let (cluster, run) = two_days().await;
    let plan = |rest: &str| run(&cluster, "plan -f - --output json", &[POOL, rest].concat()).json();
    let unchanged = plan(REGIONS);
    let late = plan(unchanged["suggestion"].as_str().unwrap())["regions"][1].take();
    let served = |nominal: u64, unprotected: u64| {
        json!({
            "nominal": nominal, "minutes_short": 60, "minutes_unprotected": unprotected,
        })
    };
    assert_eq!(late["present"], unchanged["regions"][1]["file"]);
    for (budget, expected) in [("present", served(100, 60)), ("file", served(100, 0))] {
        testkit::golden::assert_kept(&expected.to_string(), &late[budget].to_string());
    }
    let uneven =
        "[[pool]]\nname = 'ent'\ncapacity = 600\n".to_owned() + &REGIONS.replacen("100", "500", 1);
    let text = run(&cluster, "plan -f -", &uneven).ok();
    for part in ["100 -> 500", "nominal = 360", "nominal = 240"] {
        assert!(text.contains(part), "{text}");
    }
}

#[tokio::test]
#[ignore = "release: writes a million rows"]
async fn csv_that_outgrows_a_spreadsheet_gets_a_warning_and_a_step_that_fits() {
    let (cluster, today) = (
        Cluster::start(1).await,
        Timestamp::now().as_second() / DAY_S,
    );
    cluster
        .preau_with(&["apply", "-f", "-"], &[POOL, REGIONS].concat())
        .ok();
    recorded_days::write(&cluster.data(1), today - 1..today, 729);
    let (csv, end) = (
        cluster.file("csv"),
        Timestamp::from_second(today * DAY_S - 1).unwrap(),
    );
    let report = |more: &str| {
        let line = format!("report --from 3d --to {end} --csv {}{more}", csv.display());
        let ran = cluster.preau(&Vec::from_iter(line.split(' ')));
        assert_eq!(ran.code, 0, "{ran}");
        (
            std::fs::read_to_string(&csv).unwrap().lines().count(),
            ran.err,
        )
    };
    let (rows, said) = report("");
    assert_eq!(rows, 1 + 729 * 1_440);
    assert!(
        said.contains("has 1,049,761 rows") && said.contains("use --step 5m,"),
        "{said}"
    );
    let (rows, said) = report(" --step 5m");
    assert_eq!(rows, 1 + 729 * 288);
    assert!(!said.contains("spreadsheet"), "{said}");
}
