//! Calendar entries on school days. The files have the ministry's form; the dates of Corse and
//! Guadeloupe are made up.

use jiff::ToSpan;
use jiff::civil::{Date, Weekday, date};
use jiff::tz::TimeZone;
use testkit::{Ran, preau_with};

use super::plan;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/corpus/holidays");

/// Name, further keys, time zone, and the days off besides those of all regions.
const REGIONS: [(&str, &str, &str, &str); 5] = [
    (
        "bourgogne",
        "school_zone = 'A'",
        PARIS,
        "0207-0222 0404-0419 0515 0704-0831",
    ),
    (
        "bretagne",
        "school_zone = 'Rennes'",
        PARIS,
        "0214-0301 0411-0426 0515 0704-0831",
    ),
    (
        "occitanie",
        "school_zone = 'Zone C'",
        PARIS,
        "0221-0308 0418-0503 0515 0704-0831",
    ),
    ("corse", "", PARIS, "0908 0214-0301 0411-0426 0704-0831"),
    (
        "guadeloupe",
        "",
        "America/Guadeloupe",
        "0209-0219 0402-0415 0527 0704-0831",
    ),
];
const PARIS: &str = "Europe/Paris";
const OFF_EVERYWHERE: &str = "1018-1102 1111 1220-1231 0101-0104 0406 0501 0508 0514 0525";

fn budget(limits: &str) -> String {
    let mut text = format!(
        "[[pool]]\nname = 'ent'\ncapacity = 100\n\
         school_calendar = ['{FILES}/school.csv', '{FILES}/public.csv']\n\
         class = [{{ name = 'pupils' }}, {{ name = 'parents' }}]\n"
    );
    for (name, keys, zone, _) in REGIONS {
        text +=
            &format!("[[pool.region]]\nname = '{name}'\nnominal = 1\nzone = '{zone}'\n{keys}\n");
    }
    for (time, action) in [("7h30", "'close'\nreason = 'classe'"), ("17h30", "'open'")] {
        text += &format!(
            "[[pool.calendar]]\nname = '{time}'\nclass = 'parents'\nfor_each_region = true\n\
             time = '{time}'\naction = {action}\n{limits}\n"
        );
    }
    text
}

fn has_school(day: Date, own: &str) -> bool {
    let today = day.strftime("%m%d").to_string();
    let mut off = own.split(' ').chain(OFF_EVERYWHERE.split(' '));
    let is_off = off.any(|it| (&it[..4]..=&it[it.len() - 4..]).contains(&today.as_str()));
    !is_off && ![Weekday::Saturday, Weekday::Sunday].contains(&day.weekday())
}

fn closed(budget: &str, at: &str) -> Vec<String> {
    let plan = plan(budget, &["--at", at, "--output", "json"]).json();
    let regions = plan["regions"].as_array().unwrap().iter();
    let closed = regions.filter(|it| it["closed"][0] == "parents");
    closed
        .map(|it| it["name"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
#[ignore = "long: plans a whole year"]
fn each_region_follows_its_holidays_and_its_clock_through_a_school_year() {
    let (budget, mut school_days) = (budget("school_days = true"), 0);
    for monday in date(2025, 9, 1).series(1.week()).take(52) {
        let at = format!("{monday}T12:00:00Z");
        let shown = plan(&budget, &["--week", "--at", &at, "--output", "json"]).json();
        for (name, _, zone, own) in REGIONS {
            let mut weeks = shown["weeks"].as_array().unwrap().iter();
            let week = weeks.find(|it| it["regions"].as_array().unwrap().contains(&name.into()));
            for (n, day) in monday.series(1.day()).take(7).enumerate() {
                let changes = week.unwrap()["days"][n]["changes"]
                    .as_array()
                    .unwrap()
                    .iter();
                let found: Vec<i64> = changes.map(|it| it["unix_s"].as_i64().unwrap()).collect();
                let clock = TimeZone::get(zone).unwrap();
                let at = |hour| {
                    clock
                        .to_ambiguous_timestamp(day.at(hour, 30, 0, 0))
                        .compatible()
                };
                let at = |hour| at(hour).unwrap().as_second();
                let expected = if has_school(day, own) {
                    vec![at(7), at(17)]
                } else {
                    vec![]
                };
                assert_eq!(found, expected, "{name} on {day}");
                school_days += found.len() / 2;
            }
        }
    }
    assert!((5 * 170..5 * 180).contains(&school_days), "{school_days}");
}

#[test]
fn parents_are_closed_only_where_pupils_are_in_class() {
    let budget = budget("school_days = true");
    assert_eq!(closed(&budget, "2025-12-25T13:00:00Z"), [""; 0]);
    assert_eq!(
        closed(&budget, "2026-02-10T13:00:00Z"),
        ["bretagne", "corse", "occitanie"]
    );
    assert_eq!(closed(&budget, "2026-03-31T19:00:00Z"), ["guadeloupe"]);
    // The last school day's closing lasts through the holidays.
    let at_night = budget.replace("'7h30'", "'19h00'");
    assert_eq!(closed(&at_night, "2026-08-15T13:00:00Z").len(), 5);
    assert_eq!(
        closed(&budget, "2026-09-10T13:00:00Z").len(),
        5,
        "after the files' end"
    );
}

#[test]
fn entries_have_periods_and_exceptions_of_their_own() {
    let budget = budget(
        "days = 'lun-dim'\nfrom = '02/03/2026'\nuntil = 2026-03-07\n\
         except = [2026-03-03, 'du 05/03/2026 au 6 mars 2026']",
    );
    let at = |day: i32| format!("2026-03-0{day}T13:00:00Z");
    let days = (1..9).filter(|day| !closed(&budget, &at(*day)).is_empty());
    assert_eq!(days.collect::<Vec<_>>(), [2, 4, 7]);
}

#[test]
fn what_is_left_out_or_missing_is_said() {
    let whole = budget("school_days = true");
    let run = |budget: &str| -> Ran { preau_with(&["plan", "-f", "-"], budget) };
    let notes = run(&whole).err;
    for note in [
        "rows for teachers only are left out",
        "holidays are known until 2026-08-31",
    ] {
        assert_eq!(notes.matches(note).count(), 1, "{notes}");
    }
    let pool_wide = budget("days = 'mon-fri'").replace("for_each_region = true", "");
    let notes = run(&pool_wide).err;
    assert!(
        notes.contains("(America/Guadeloupe); for local time add for_each_region"),
        "{notes}"
    );
    for (budget, expected) in [
        (
            whole.replace("'corse'", "'guyane'"),
            "no rows for \"guyane\"; set school_zone",
        ),
        (
            whole.replace("for_each_region = true", ""),
            "add for_each_region = true",
        ),
        (
            whole.replace("school_calendar", "#"),
            "no file has its holidays",
        ),
        (
            whole.replace("public.csv", "none.csv"),
            "none.csv: No such file",
        ),
        (
            budget("days = 'mon'\nexcept = ['2026-03-09..2026-03-02']"),
            "except: ",
        ),
    ] {
        let error = run(&budget).failed(2);
        assert!(error.contains(expected), "{error}");
    }
}
