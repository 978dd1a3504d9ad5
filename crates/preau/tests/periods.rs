//! Closures, openings and capacities that last for a time, and the days that they belong to.

use jiff::{Timestamp, ToSpan as _};
use serde_json::{Value, json};
use testkit::{Cluster, Ran, preau_with};

const MORNING: &str = "{ name = 'morning', days = 'mon-fri', time = '07:00', action = 'open' }";
const HOURS: &str = "{ name = 'day', days = 'mon-fri', time = '08:00', ends = '18:00', \
                     action = 'open', reason = 'N' }";

fn budget(entries: &[&str], rest: &str) -> String {
    format!(
        "[[pool]]\nname = 'ent'\ncapacity = 200\n{rest}\ncalendar = [{}]
         region = [{{ name = 'corse', nominal = 50 }}, {{ name = 'normandie', nominal = 50 }}]",
        entries.join(", ")
    )
}

fn plan(file: &str, at: &str, flags: &[&str]) -> Ran {
    let words = ["plan", "-f", "-", "--at", at];
    preau_with(&[&words, flags].concat(), file)
}

fn plan_json(file: &str, at: &str) -> Value {
    plan(file, at, &["--output", "json"]).json()
}

#[track_caller]
fn assert_closed(file: &str, expected: &[(&str, bool)]) {
    for &(at, is_closed) in expected {
        let closed = plan_json(file, at)["regions"][1]["closed"].take();
        assert_eq!(closed != json!([]), is_closed, "at {at}");
    }
}

fn works(ends: &str) -> String {
    format!("{{ name = 'works', at = '2027-03-01 12:00', {ends} action = 'close', reason = 'W' }}")
}

#[test]
fn period_goes_before_the_weekly_entries() {
    let file = budget(&[MORNING, &works("ends = '2027-03-02 14:00',")], "");
    let expected = [
        ("2027-03-01 11:59", false),
        ("2027-03-02 08:00", true),
        ("2027-03-02 14:00", false),
    ];
    assert_closed(&file, &expected);
    let week = plan(&file, "2027-03-01 00:00", &["--week"]).ok();
    assert!(
        week.contains("Tue 2027-03-02  14:00 closure ends\n"),
        "{week}"
    );

    // Works that end at night leave the pool closed until the morning.
    let night = "{ name = 'n', days = 'mon-fri', time = '19:00', action = 'close', reason = 'N' }";
    let file = budget(&[MORNING, night, &works("ends = '02:00',")], "");
    assert_closed(
        &file,
        &[("2027-03-02 03:00", true), ("2027-03-02 07:00", false)],
    );
    let file = budget(&[MORNING, &works("ends = 'never',")], "");
    assert_closed(&file, &[("2027-04-01 12:00", true)]);

    let exam = "{ name = 'exam', at = '2027-03-01 18:00', ends = '22:00', action = 'open' }";
    let file = budget(&[MORNING, night, exam], "");
    assert_closed(
        &file,
        &[("2027-03-01 21:00", false), ("2027-03-01 22:00", true)],
    );

    let more = "{ name = 'm', at = '2027-03-01 05:00', ends = '12:00', action = 'capacity', \
                capacity = 300 }";
    let file = budget(&[more], "");
    let capacities = ["2027-03-01 11:59", "2027-03-01 12:00"];
    let capacities = capacities.map(|at| plan_json(&file, at)["capacity"].take());
    assert_eq!(capacities, [300, 200]);
}

#[test]
fn weekly_opening_closes_outside_its_hours_and_goes_after_works() {
    let file = budget(&[HOURS, &works("ends = '2027-03-02 14:00',")], "");
    let expected = [
        ("2027-03-01 07:59", true),
        ("2027-03-01 08:00", false),
        ("2027-03-02 08:00", true),
        ("2027-03-02 14:00", false),
        ("2027-03-02 18:00", true),
        ("2027-03-06 12:00", true),
    ];
    assert_closed(&file, &expected);
}

#[test]
fn weekly_period_belongs_to_the_day_on_which_it_begins_and_ends_by_the_clock() {
    let night = "{ name = 'n', days = 'sat', time = '22:00', ends = '06:00', action = 'close', \
                 reason = 'N', except = ['2027-10-17', '2027-10-23'] }";
    let expected = [
        ("2027-10-17 05:59", true),
        ("2027-10-17 06:00", false),
        ("2027-10-24 03:00", false),
        // The clocks go back in this night.
        ("2027-10-31 05:59", true),
        ("2027-10-31 06:00", false),
    ];
    let file = budget(&[night], "");
    assert_closed(&file, &expected);
    let week = plan(&file, "2027-10-30 12:00", &["--week"]).ok();
    assert!(
        week.contains("Sun 2027-10-31  06:00 closure ends\n"),
        "{week}"
    );
}

#[test]
fn booking_is_judged_by_the_capacity_of_a_weekly_period() {
    let more = "{ name = 'm', days = 'mon-fri', time = '06:00', ends = '12:00', \
                action = 'capacity', capacity = 300 }";
    let said = |ends: &str| {
        let booking = format!(
            "booking = [{{ name = 'b', region = 'corse', slots = 250, days = 'tue', \
             time = '09:00', ends = '{ends}' }}]"
        );
        let ran = plan(&budget(&[more], &booking), "2027-03-02 09:00", &[]);
        assert_eq!(ran.code, 0, "{ran}");
        ran.err
    };
    assert!(!said("12:00").contains("booking"), "{}", said("12:00"));
    assert!(said("12:01").contains("booking \"b\""));
}

#[tokio::test]
async fn command_sets_the_capacity_while_a_period_lasts() {
    let cluster = Cluster::start(1).await;
    let at = |hours: i32| Timestamp::now() + hours.hours();
    let (from, until) = (at(-1).strftime("%FT%TZ"), at(1).strftime("%FT%TZ"));
    let weekly = format!(
        "days = 'mon-sun', time = '{}', ends = '{}', zone = 'UTC'",
        at(-1).strftime("%R"),
        at(1).strftime("%R")
    );
    for when in [format!("at = '{from}', ends = '{until}'"), weekly] {
        let more = format!("{{ name = 'm', {when}, action = 'capacity', capacity = 300 }}");
        // The period hides this one for good, if it comes every day.
        let less = format!(
            "{{ name = 'l', days = 'mon-sun', time = '{}', zone = 'UTC', action = 'capacity', \
             capacity = 110 }}",
            (at(0) - 30.minutes()).strftime("%R")
        );
        let file = budget(&[HOURS, &more, &less], "");
        cluster.preau_with(&["apply", "-f", "-"], &file).ok();
        let capacity = || cluster.json(&["pool", "show", "ent"])["capacity"].take();
        assert_eq!(capacity(), 300, "{when}");
        cluster.run(&["pool", "capacity", "ent", "150"]);
        assert_eq!(capacity(), 150, "{when}");
        let again = cluster
            .preau_with(&["apply", "-f", "-"], &cluster.run(&["export"]))
            .ok();
        assert!(again.contains("nothing to change"), "{again}");
        cluster.run(&["budget", "undo"]);
        assert_eq!(capacity(), 300, "{when}");
    }
}

#[test]
fn closure_without_one_clear_end_is_refused() {
    let done = "{ name = 'done', at = '2027-03-02 14:00', action = 'open' }";
    let pause = "{ name = 'lunch', at = '2027-03-01 12:00', action = 'pause', reason = 'L' }";
    let early = done.replace("03-02", "03-01").replace("14:00", "11:00");
    for (entries, cure) in [
        (
            &[MORNING, &works(""), done][..],
            "ends = \"Tue 2027-03-02 14:00:00 Europe/Paris\"",
        ),
        (&[&works("")], "ends = \"never\""),
        (&[&works(""), &early], "ends = \"never\""),
        (&[MORNING, pause], "ends = \"never\""),
        (
            &[&works("ends = '2027-03-01 11:00',")],
            "a later date and time",
        ),
        (&[&works("ends = '2027-03-02',")], "a later date and time"),
        (
            &[&MORNING.replace("action", "ends = '9:00', action")],
            "give \"morning\" a reason",
        ),
        (&[HOURS, &works(""), done], "Give that one its end"),
        (&[&HOURS.replace("18:00", "never")], "a time of day"),
        (
            &[&works("ends = '2h',")],
            "02:00 for that time on the next day",
        ),
    ] {
        let error = plan(&budget(entries, ""), "2027-03-02 08:00", &[]).failed(2);
        assert!(error.contains(cure), "{entries:?}: {error}");
    }
    let cured = works("ends = 'Tue 2027-03-02 14:00:00 Europe/Paris',");
    for entries in [&[&works(""), done][..], &[MORNING, &cured, done]] {
        assert_closed(&budget(entries, ""), &[("2027-03-02 08:00", true)]);
    }
}

#[test]
fn closing_at_midnight_ends_the_last_school_day() {
    let dir = tempfile::tempdir().unwrap();
    let holidays = dir.path().join("holidays.ics");
    let winter = "BEGIN:VCALENDAR\nVERSION:2.0\nBEGIN:VEVENT\nUID:1\nSUMMARY:Vacances d'hiver\n\
        DTSTART;VALUE=DATE:20270220\nDTEND;VALUE=DATE:20270308\nEND:VEVENT\nEND:VCALENDAR\n";
    std::fs::write(&holidays, winter).unwrap();
    let file = |days: &str, closes: &str| {
        let school = format!("school_days = true, days = '{days}'");
        let opening = format!("{{ name = 'day', {school}, time = '7:30', action = 'open' }}");
        let closing = format!(
            "{{ name = 'night', {school}, time = '{closes}', action = 'close', reason = 'N' }}"
        );
        let files = format!("school_calendar = '{}'", holidays.display());
        budget(&[&opening, &closing], &files)
    };
    for (days, is_closed_on_saturday) in [("mon-sun", false), ("mon-fri", true)] {
        let expected = [
            ("2027-02-13 12:00", is_closed_on_saturday),
            ("2027-02-19 23:59", false),
            ("2027-02-20 00:00", true),
            ("2027-02-24 12:00", true),
            ("2027-03-08 07:30", false),
        ];
        assert_closed(&file(days, "00:00"), &expected);
    }
    let error = plan(&file("mon-fri", "01:00"), "2027-02-24 12:00", &[]).failed(2);
    assert!(
        error.contains("take school_days out of \"night\""),
        "{error}"
    );
}

#[test]
fn weekly_booking_ends_by_the_clock_when_the_clocks_go_back() {
    let booking =
        "booking = [{ name = 'b', region = 'corse', days = 'sun', time = '1:00', ends = '9:00' }]";
    let week = plan(&budget(&[], booking), "2027-10-30 12:00", &["--week"]).ok();
    assert!(
        week.contains("2027-10-31  01:00 booking, 09:00 booking ends"),
        "{week}"
    );
}

#[test]
fn lower_capacity_comes_in_time_for_a_booking() {
    let fewer = "{ name = 'f', at = '2027-03-01 08:55', action = 'capacity', capacity = 100 }";
    let exam =
        "name = 'exam', region = 'corse', slots = 30, at = '2027-03-01 09:00', ends = '10:00'";
    // Lent slots take an hour and a lease's 25 minutes to come back.
    let capacities = |own: &str| {
        let file = budget(&[fewer], &format!("booking = [{{ {exam}{own} }}]"));
        let times = ["2027-03-01 07:34", "2027-03-01 07:35", "2027-03-01 09:00"];
        times.map(|at| plan_json(&file, at)["capacity"].take())
    };
    assert_eq!(capacities(""), [200, 100, 100]);
    assert_eq!(
        capacities(", class = 'everyone', stays = true"),
        [200, 200, 100]
    );
}

#[tokio::test]
async fn works_count_whenever_they_are_applied_and_end_when_their_end_has_passed() {
    let cluster = Cluster::start(1).await;
    let at = |minutes: i32| {
        (Timestamp::now() + minutes.minutes())
            .strftime("%FT%TZ")
            .to_string()
    };
    let close = format!(
        "name = 'works', at = '{}', action = 'close', reason = 'W'",
        at(-5)
    );
    let period = |minutes| budget(&[&format!("{{ {close}, ends = '{}' }}", at(minutes))], "");
    let pair = |minutes| {
        let done = format!(
            "{{ name = 'done', at = '{}', action = 'open' }}",
            at(minutes)
        );
        budget(&[&format!("{{ {close} }}"), &done], "")
    };
    for (file, mode) in [
        (period(60), "closed"),
        (period(-1), "open"),
        (pair(60), "closed"),
        (pair(-1), "open"),
    ] {
        cluster.preau_with(&["apply", "-f", "-"], &file).ok();
        assert_eq!(
            cluster.json(&["pool", "show", "ent"])["mode"],
            mode,
            "{file}"
        );
        let export = cluster.run(&["export"]);
        assert!(!export.contains("late"), "{export}");
        let again = cluster.preau_with(&["apply", "-f", "-"], &export).ok();
        assert!(again.contains("nothing to change"), "{again}");
    }
}
