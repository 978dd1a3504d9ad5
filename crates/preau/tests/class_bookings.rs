//! Bookings for classes and their passes, as an admin and the operators of two regions set them.

use jiff::civil::Weekday;
use testkit::{Cluster, Ran, preau_with, until};

const BUDGET: &str = r#"
[[pool]]
name = "ent"
capacity = 120
class = [{ name = "everyone" }, { name = "lessons" }]
session = { max_s = 7_200, when_waiting_s = 2_400 }
region = [
  { name = "bretagne", nominal = 50, zone = "Europe/Paris" },
  { name = "corse", nominal = 50, zone = "Indian/Reunion" },
]
[[pool.booking]]
name = "day"
for_each_region = true
days = "mon-fri"
time = "8:00"
ends = "17:00"
"#;
const TEACHERS: &str = r#"
[[pool.booking]]
name = "teachers"
for_each_region = true
class = "lessons"
on_top = true
percent = 20
days = "sat"
time = "8:00"
ends = "9:00"
"#;

/// Runs a command. An underscore stands for a space within a word.
pub fn run(cluster: &Cluster, caller: &str, line: &str) -> Ran {
    let words = Vec::from_iter(line.split(' ').map(|it| it.replace('_', " ")));
    let words = Vec::from_iter(words.iter().map(String::as_str));
    match caller {
        "admin" => cluster.preau(&words),
        _ => cluster.preau_as(caller, &words),
    }
}

/// Each region has an operator of its name.
pub async fn with_operators() -> Cluster {
    let cluster = Cluster::start_secure(1).await;
    for name in ["bretagne", "corse"] {
        cluster.new_cert(&[name]);
        let grant = ["access", "grant", name, "operator", "--region", name];
        cluster.run_eventually(&grant).await;
    }
    cluster.preau_with(&["apply", "-f", "-"], BUDGET).ok();
    cluster
}

#[tokio::test]
async fn operator_books_for_a_class_within_the_guarantee_of_her_own_region() {
    let cluster = with_operators().await;
    // On the day itself, a time that has passed would mean the next week, and a later one today.
    let today = jiff::Timestamp::now()
        .in_tz("Indian/Reunion")
        .unwrap()
        .weekday();
    let (day, shown, since_thursday) = match today {
        Weekday::Tuesday => ("mercredi", "Wed", 6),
        _ => ("mardi", "Tue", 5),
    };
    let book = |caller, what: &str| {
        let what = what.replace("mardi", day);
        run(
            &cluster,
            caller,
            &format!("booking set ent corse {what} --class Lessons"),
        )
    };
    let said = book("corse", "latin --slots 30 --at mardi_8h --ends 15m").ok();
    assert!(
        said.contains(&format!(r#"30 slots for class "lessons", {shown} "#)),
        "{said}"
    );
    assert!(
        said.contains("08:00:00 Indian/Reunion") && said.contains("08:15:00"),
        "{said}"
    );
    // The sessions of 40 minutes must have ended for the next lesson.
    let refusal = book("corse", "greek --slots 21 --at mardi_8h50 --ends 9h").failed(1);
    assert!(
        refusal.contains("expected at most 20: the region is guaranteed 50"),
        "{refusal}"
    );
    book("corse", "greek --slots 50 --at mardi_9h --ends mardi_9h10").ok();
    for (caller, what) in [
        ("bretagne", "latin --slots 1"),
        ("corse", "latin --slots 1 --on-top"),
        ("corse", "day --slots 1"),
    ] {
        let refusal = book(caller, &format!("{what} --at tomorrow_8:00 --ends 8h15")).failed(1);
        assert!(refusal.contains("may not"), "{what}: {refusal}");
    }
    let refusal = book("admin", "bac --slots 21 --on-top --at jeudi_8h --ends 9h").failed(1);
    assert!(refusal.contains("expected at most 20"), "{refusal}");
    let refusal = book("corse", "latin --slots 3 --days sat --time 8h --ends 9h").failed(1);
    assert!(refusal.contains("exists already: 30 slots"), "{refusal}");
    let said = book("corse", "greek --slots 9 --at mardi_9h --ends 9h10").err;
    assert!(said.contains(r#"replaces booking "greek": 50"#), "{said}");
    let pass = &format!("pass add latin --class lessons --until {day}_8h15 --most 30");
    let refusal = run(&cluster, "corse", pass).failed(1);
    assert!(refusal.contains("adds --region"), "{refusal}");
    let pass = run(
        &cluster,
        "corse",
        &format!("{pass} --region corse --output json"),
    )
    .json();
    // 8:15 in La Réunion, whatever this machine's zone.
    let of_week_s = pass["until_unix_s"].as_i64().unwrap() % (7 * 86_400);
    assert_eq!(of_week_s, since_thursday * 86_400 + 4 * 3_600 + 15 * 60);
    book("admin", "bac --slots 20 --on-top --at jeudi_8h --ends 9h").ok();
    for (name, code) in [("bac", 1), ("day", 1), ("greek", 0)] {
        assert_eq!(
            run(
                &cluster,
                "corse",
                &format!("booking remove ent corse {name}")
            )
            .code,
            code
        );
    }
    let trail = run(&cluster, "corse", "audit").ok();
    assert!(
        trail.contains(r#"booking "latin" none → 30 slots for class "lessons""#),
        "{trail}"
    );

    let export = cluster.run(&["export"]);
    assert!(
        !export.contains("lessons\"\non_top") && !export.contains("latin"),
        "{export}"
    );
    let said = cluster.preau_with(&["apply", "-f", "-"], &export).ok();
    assert!(said.contains("nothing to change"), "{said}");
    let refusal = run(&cluster, "admin", "pool set ent --class everyone").failed(1);
    assert!(
        refusal.contains(r#"class of booking "bac" in region "corse""#),
        "{refusal}"
    );
}

#[tokio::test]
async fn file_keeps_the_bookings_of_operators() {
    let cluster = with_operators().await;
    let apply = |flags: &str, file: &str| {
        let words = Vec::from_iter("apply -f -".split(' ').chain(flags.split_whitespace()));
        cluster.preau_with(&words, file)
    };
    for (caller, what) in [
        ("corse", "latin --slots 30 --at tomorrow_8:00 --ends 15m"),
        ("corse", "greek --slots 5 --days sat --time 14h --ends 15h"),
        (
            "admin",
            "bac --slots 9 --on-top --at tomorrow_11:00 --ends 15m",
        ),
    ] {
        let line = format!("booking set ent corse {what} --class lessons");
        run(&cluster, caller, &line).ok();
    }
    // An export has no bookings of operators.
    let booked = || {
        let mut all = cluster.json(&["booking", "list"])["bookings"].take();
        let all = all.as_array_mut().unwrap().iter_mut();
        Vec::from_iter(all.map(|it| format!("{} {}", it["name"].take(), it["slots"].take())))
            .join(", ")
    };
    let (export, first) = (cluster.run(&["export"]), booked());
    for flags in ["", "--keep-overrides=false", "--prune"] {
        let said = apply(flags, BUDGET);
        let note = r#"bookings of operators stay: "bac" of region "corse", "greek""#;
        assert!(said.err.contains(note), "{flags}: {}", said.err);
        assert!(said.ok().contains("nothing to change"), "{flags}");
    }
    let without_class = BUDGET.replace(r#", { name = "lessons" }"#, "");
    for flags in ["--dry-run", ""] {
        let ran = apply(flags, &without_class);
        let says = |it| ran.err.contains(it);
        assert!(
            ran.code == 1 && says("preau booking remove") && says("class of booking"),
            "{ran}"
        );
    }
    let smaller = BUDGET.replace(r#""corse", nominal = 50"#, r#""corse", nominal = 20"#);
    let said = apply("--dry-run", &smaller).err;
    assert!(
        said.contains(r#"all its slots: pool "ent": booking "latin""#),
        "{said}"
    );
    assert_eq!(booked(), first);

    let said = apply("--prune --keep-overrides=false", BUDGET).err;
    assert!(
        said.contains("removes or changes bookings of operators"),
        "{said}"
    );
    assert!(!booked().contains("latin"));
    cluster.run(&["budget", "undo"]);
    assert_eq!(booked(), first);

    // The file's own bookings follow the file, and only the file.
    let before = cluster.json(&["budget", "history"])["revision"].to_string();
    let own = [BUDGET, &TEACHERS.replace("on_top = true\n", "")].concat();
    apply("", &own).ok();
    for line in [
        "booking remove ent corse teachers",
        "booking set ent corse teachers --class lessons --slots 1 --days sat --time 8h --ends 9h",
    ] {
        let refusal = run(&cluster, "corse", line).failed(1);
        assert!(refusal.contains("booking of the budget file"), "{refusal}");
    }
    apply("", &own.replace("teachers", "profs")).ok();
    let listed = cluster.run(&["booking", "list"]);
    assert!(listed.contains("profs") && !listed.contains("teachers"));
    let later =
        "booking set ent corse later --class lessons --slots 1 --at tomorrow_15:00 --ends 15m";
    run(&cluster, "corse", later).ok();
    let said = apply("--dry-run", &own.replace("teachers", "later")).err;
    assert!(said.contains(r#"uses their names: "later""#), "{said}");
    let greek = "booking set ent corse greek --class lessons --days sat --time 14h --ends 15h";
    run(&cluster, "corse", &format!("{greek} --slots 6")).ok();
    cluster.run(&["budget", "undo", "--to-revision", &before]);
    assert!(apply("", &export).ok().contains("nothing to change"));
    assert!(booked().contains(r#""greek" 6"#));
    run(&cluster, "corse", &format!("{greek} --slots 5")).ok();
    run(&cluster, "corse", "booking remove ent corse later").ok();
    assert_eq!(booked(), first);

    let brief = "booking set ent corse brief --class lessons --slots 1 --at now --ends 2s";
    run(&cluster, "corse", brief).ok();
    until("the end of the booking", async || {
        cluster
            .run(&["booking", "list", "--output=json"])
            .contains("\"over\"")
    })
    .await;
    assert!(apply("", BUDGET).ok().contains("nothing to change"));
    run(&cluster, "corse", "booking remove ent corse brief").ok();
    run(&cluster, "corse", &brief.replace("2s", "15m")).ok();
    cluster.run(&["budget", "undo"]);
    assert_eq!(booked(), first);
}

#[tokio::test]
async fn leader_sets_the_slots_aside_and_frees_them_at_the_end() {
    let cluster = with_operators().await;
    let set_aside = || {
        let mut region = cluster.json(&["region", "show", "ent", "corse"]);
        (
            region["held"].take(),
            region["limits"]["for_classes"].take(),
        )
    };
    let line = "booking set ent corse latin --class lessons --slots 30 --at now --ends 4s";
    run(&cluster, "corse", line).ok();
    assert_eq!(set_aside(), (0.into(), 30.into()));
    let lease = "lease take ent corse portal --wanted 500 --output json";
    cluster.new_cert(&["portal"]);
    cluster.run(&["access", "grant", "portal", "front-end"]);
    until("its end", async || set_aside().1 == 0).await;
    assert!(run(&cluster, "portal", lease).json()["slots"].as_u64() >= Some(70));
    let trail = cluster.run(&["audit"]);
    assert!(
        trail.contains(r#"0 of 30 used by class "lessons" → none"#),
        "{trail}"
    );
}

#[tokio::test]
async fn each_region_can_have_a_pass_of_one_name() {
    let cluster = with_operators().await;
    let add = |caller, name: &str, region: &str| {
        let pass = format!("pass add {name} --class lessons --until mardi_12h --most 30{region}");
        run(&cluster, caller, &pass)
    };
    let regions = || {
        let passes = cluster.json(&["pass", "list"])["passes"].take();
        Vec::from_iter(
            passes
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it["region"].to_string()),
        )
        .join(" ")
    };
    add("bretagne", "bac", " --region bretagne").ok();
    add("corse", "bac", " --region corse").ok();
    let refusal = add("corse", "bac", " --region corse").failed(1);
    assert!(
        refusal.contains("preau pass remove bac --region corse"),
        "{refusal}"
    );
    let refusal = run(&cluster, "admin", "pass remove bac").failed(1);
    assert!(refusal.contains("its region too"), "{refusal}");
    run(&cluster, "corse", "pass remove bac --region bretagne").failed(1);
    run(&cluster, "corse", "pass remove bac").ok();
    run(&cluster, "corse", "pass remove bac").failed(1);
    assert_eq!(regions(), r#""bretagne""#);
    add("corse", "bac", " --region corse").ok();
    run(&cluster, "admin", "pass remove bac --region bretagne").ok();
    assert_eq!(regions(), r#""corse""#);

    add("admin", "brevet", "").ok();
    let refusal = add("corse", "brevet", " --region corse").failed(1);
    assert!(
        refusal.contains("choose another name") && !refusal.contains("remove"),
        "{refusal}"
    );
}

#[tokio::test]
async fn operator_ends_only_her_own_overrides_and_is_told_whom_to_ask_for_the_others() {
    let cluster = with_operators().await;
    let lower = "pool open ent --region corse --new-users-per-minute 60";
    run(&cluster, "corse", lower).ok();
    let advice = |caller| {
        let findings = run(&cluster, caller, "status --output json").json()["findings"].take();
        let mut all = findings
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["action"].to_string());
        all.find(|it| it.contains("preau pool reset")).unwrap()
    };
    assert!(!advice("corse").contains("Ask") && !advice("admin").contains("Ask"));
    assert!(advice("bretagne").contains("Ask an admin or an operator of region"));
    run(&cluster, "bretagne", "pool reset ent --region corse").failed(1);
    run(&cluster, "corse", "pool reset ent --region corse").ok();
    run(&cluster, "admin", "pool open ent --everyone").ok();
    assert!(advice("corse").contains("Ask an admin or an operator of all regions"));
    run(&cluster, "corse", "pool reset ent").failed(1);
}

#[tokio::test]
async fn operator_can_follow_the_advice_that_ends_her_closure() {
    let cluster = with_operators().await;
    let close = |region| format!("pool close ent --region {region} --reason works");
    for region in ["bretagne", "corse"] {
        run(&cluster, region, &close(region)).ok();
    }
    let said = run(&cluster, "corse", "pool reset ent --region corse").ok();
    let (_, advice) = said.trim().split_once("to end that: preau ").expect(&said);
    run(&cluster, "corse", advice).ok();
    let mode = |region| {
        let line = format!("region show ent {region} --output json");
        run(&cluster, "admin", &line).json()["mode"].take()
    };
    assert_eq!([mode("bretagne"), mode("corse")], ["closed", "open"]);
}

#[test]
fn plan_shows_the_hours_of_the_guarantee_and_names_a_wrong_booking() {
    let file = [BUDGET, TEACHERS].concat();
    let plan =
        |flags: &[&str], file: &str| preau_with(&[&["plan", "-f", "-"], flags].concat(), file);
    let week = plan(&["--week"], &file).ok();
    assert!(
        week.contains("08:00 booking lessons, 09:00 booking ends lessons"),
        "{week}"
    );
    assert_eq!(week.matches(" 08:00-17:00").count(), 2, "{week}");
    assert_eq!(week.matches("Sat 08:00-09:00").count(), 2, "{week}");
    let never_lends = file.replace("nominal = 50,", "nominal = 50, lending_limit = 0,");
    assert!(
        plan(&["--week"], &never_lends)
            .ok()
            .contains("guarantee at once: always")
    );
    assert!(
        plan(&[], &file)
            .ok()
            .contains(r#"10 slots on top for class "lessons""#)
    );
    for (from, to, said) in [
        (
            "percent = 20",
            "percent = 24",
            "slots: 12 given, expected at most 8",
        ),
        ("percent = 20", "", "slots: nothing given"),
        (
            "percent = 20",
            "percent = 20\nslots = 3",
            "either this or slots",
        ),
        ("class = \"lessons\"\n", "", "a class, to go with on_top"),
        (
            "class = \"lessons\"\n",
            "class = \"lesson\"\n",
            "a class of this pool",
        ),
        (
            "on_top = true\npercent = 20",
            "percent = 102",
            "the region is guaranteed 50",
        ),
    ] {
        let refusal = plan(&[], &file.replace(from, to)).failed(2);
        assert!(refusal.contains(said), "{refusal}");
    }
}
