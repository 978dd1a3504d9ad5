//! Tests of whole budget files, right and wrong.

use crate::terminal::calendar::{action_text, when_text};

use super::*;

const FRANCE: &str = include_str!("../../../../deploy/france.toml");
const REGIONS: &str = include_str!("../../../../deploy/data/regions.csv");
const GUARANTEED: u64 = 3_000_000;

#[test]
fn the_budget_for_france_follows_the_population_figures() {
    let budget = parse(FRANCE).unwrap();
    let [pool] = budget.pools.as_slice() else {
        panic!("one pool expected");
    };
    assert_eq!((pool.name.as_str(), pool.capacity), ("ent", 4_000_000));
    let rows: Vec<Vec<&str>> = REGIONS
        .lines()
        .skip(1)
        .map(|line| line.split(',').collect())
        .collect();
    assert_eq!((rows.len(), pool.regions.len()), (18, 18));
    let population = |row: &[&str]| row[3].parse::<u64>().unwrap();
    let all: u64 = rows.iter().map(|row| population(row)).sum();

    // By largest remainder, then by name.
    let mut due: Vec<(u64, u64, &str)> = rows
        .iter()
        .map(|row| {
            let due = GUARANTEED * population(row);
            (due / all, due % all, row[1])
        })
        .collect();
    let left = GUARANTEED - due.iter().map(|(whole, ..)| whole).sum::<u64>();
    due.sort_by(|a, b| b.1.cmp(&a.1).then(a.2.cmp(b.2)));
    for (whole, ..) in due.iter_mut().take(usize::try_from(left).unwrap()) {
        *whole += 1;
    }
    for (row, region) in rows.iter().zip(&pool.regions) {
        let (nominal, ..) = due.iter().find(|(_, _, name)| *name == row[1]).unwrap();
        let weight = u32::try_from((population(row) + 500) / 1_000).unwrap();
        assert_eq!(
            (&*region.name, region.nominal, region.ceiling, region.weight),
            (row[1], *nominal, Some(4 * nominal), weight)
        );
        assert_eq!(region.reserve, 0);
        let zone = match row[1] {
            "la-reunion" => "Indian/Reunion",
            "guadeloupe" => "America/Guadeloupe",
            "martinique" => "America/Martinique",
            "guyane" => "America/Cayenne",
            "mayotte" => "Indian/Mayotte",
            _ => "Europe/Paris",
        };
        assert_eq!(region.zone, zone);
    }
    let nominals: u64 = pool.regions.iter().map(|region| region.nominal).sum();
    assert_eq!(nominals, GUARANTEED);
    // Each region closes and opens in its own time zone.
    assert_eq!(pool.calendar.len(), 2 * 18);
    let entry = |name: &str| pool.calendar.iter().find(|entry| entry.name == name);
    let opening = entry("school-day/mayotte").unwrap();
    assert_eq!(
        (when_text(opening), action_text(opening)),
        (
            "mon-fri 08:45 local".into(),
            "open (region \"mayotte\")".into()
        )
    );
    let classes: Vec<_> = pool
        .rules
        .classes
        .iter()
        .map(|class| class.name.as_str())
        .collect();
    assert_eq!(classes, ["everyone", "teachers", "exams", "lessons"]);
}

#[test]
fn each_error_names_pool_region_and_field() {
    let pool = |more: &str| format!("[[pool]]\nname = \"p\"\ncapacity = 10\n{more}");
    let region = |more: &str| pool(&format!("[[pool.region]]\nname = \"a\"\n{more}"));
    let entry = |more: &str| pool(&format!("[[pool.calendar]]\nname = \"e\"\n{more}"));
    let cases = [
        (
            "pools = 1".to_owned(),
            "line 1: pools: unknown field; expected one of pool",
        ),
        (
            "[pool]".into(),
            "pool: a table given, expected [[pool]] tables",
        ),
        ("[[pool]]".into(), "pool 1: name: nothing given"),
        (
            "[[pool]]\nname = \"p\"".into(),
            "pool \"p\": capacity: nothing given",
        ),
        (
            pool("ttl_ms = 999"),
            "line 4: pool \"p\": ttl_ms: 999 given, expected a whole number, 1000 to 3600000",
        ),
        (
            pool("drift_ppm = 200001"),
            "pool \"p\": drift_ppm: 200001 given",
        ),
        (
            pool("nominal = 1"),
            "line 4: pool \"p\": nominal: unknown field",
        ),
        (
            pool("[[pool]]\nname = \"p\"\ncapacity = 1"),
            "pool \"p\": name: \"p\" given twice, expected a different name for each pool",
        ),
        (
            pool("[[pool.region]]\nnominal = 1"),
            "pool \"p\": region 1: name: nothing given",
        ),
        (
            region(""),
            "pool \"p\": region \"a\": nominal: nothing given",
        ),
        (
            region("nominal = -1"),
            "line 6: pool \"p\": region \"a\": nominal: -1 given",
        ),
        (
            region("nominal = 3\nceiling = 2"),
            "pool \"p\": region \"a\": ceiling: 2 given, expected at least the nominal of 3",
        ),
        (
            region("nominal = 3\nweight = 0"),
            "pool \"p\": region \"a\": weight: 0 given, expected a whole number, 1 to 1000000",
        ),
        (
            region("nominal = 3\nwait = 0"),
            "pool \"p\": region \"a\": wait: unknown field",
        ),
        (
            region("nominal = 11"),
            "pool \"p\": capacity: 10 given, expected at least 11, the sum of its regions' nominals",
        ),
        (
            pool("priority_after_s = 0"),
            "pool \"p\": priority_after_s: 0 given, expected a whole number, 1 to 86400",
        ),
        (
            pool("reclaim = \"cut\""),
            "pool \"p\": reclaim: \"cut\" given, expected \"wait\" or \"shorten\"",
        ),
        (
            pool("reclaim = \"shorten\""),
            "pool \"p\": reclaim: shorten given, expected wait, or a session.when_waiting_s to shorten to",
        ),
        (
            pool("reclaim_after_s = 0"),
            "pool \"p\": reclaim_after_s: 0 given, expected a whole number, 1 to 604800",
        ),
        (
            pool("session = 5"),
            "pool \"p\": session: 5 given, expected a [session] table",
        ),
        (
            pool("[pool.session]\nmax_s = 5\nidle_s = 6"),
            "pool \"p\": session: idle_s: 6 given, expected at most the max_s of 5",
        ),
        (
            pool("[pool.session]\nmax_s = 5\nwhen_waiting_s = 6"),
            "pool \"p\": session: when_waiting_s: 6 given, expected at most the max_s of 5",
        ),
        (
            pool("[pool.session]\nmax_s = 0"),
            "pool \"p\": session: max_s: 0 given, expected a whole number, 1 to 604800",
        ),
        (
            pool("[pool.session]\nlimit = 1"),
            "pool \"p\": session: limit: unknown field",
        ),
        (
            pool("[[pool.class]]\nname = \"x\"\n[[pool.class]]\nname = \"x\""),
            "pool \"p\": class 2: name: \"x\" given twice",
        ),
        (
            pool("[[pool.class]]\nname = \"x\"\nweight = 0"),
            "pool \"p\": class 1: weight: 0 given",
        ),
        (
            pool("[[pool.class]]\nname = \"x\"\npriority = \"high\""),
            "pool \"p\": class 1: priority: \"high\" given, expected \"first\", \"normal\" or \"last\"",
        ),
        (
            pool(&"[[pool.class]]\nname = \"x\"\n".repeat(17)),
            "pool \"p\": class: 17 given, expected [[class]] tables, at most 16",
        ),
        (
            region("nominal = 1\nzone = \"Paris\""),
            "region \"a\": zone: \"Paris\" given, expected an IANA time zone",
        ),
        (
            region("nominal = 4\nreserve = 7"),
            "pool \"p\": capacity: 10 given, expected at least 11, the sum of its regions' nominals (4) and reserves (7)",
        ),
        (
            region("nominal = 4\n[[pool.region.holder]]\nname = \"h\"\nreserve = 0"),
            "region \"a\": holder 1: reserve: 0 given, expected a whole number, 1 to",
        ),
        (
            region("nominal = 4\n[[pool.region.holder]]\nname = \"h\"\nreserve = 7"),
            "expected at least 11",
        ),
        (
            entry("days = \"mon\"\ntime = \"08:45\""),
            "pool \"p\": calendar 1: action: nothing given, expected one of open, close, pause, resume, capacity",
        ),
        (
            entry("action = \"open\""),
            "pool \"p\": calendar 1: at: nothing given, expected a date and time, such as \"2027-04-06 08:45\"; or days and time",
        ),
        (
            entry("action = \"open\"\ndays = \"mon\""),
            "calendar 1: time: nothing given",
        ),
        (
            entry("action = \"open\"\ntime = \"08:45\""),
            "calendar 1: days: nothing given",
        ),
        (
            entry("action = \"open\"\ntime = \"25:00\""),
            "calendar 1: time: \"25:00\" given, expected a time of day",
        ),
        (
            entry("action = \"open\"\ndays = \"today\""),
            "calendar 1: days: \"today\" given, expected days such as",
        ),
        (
            entry("action = \"open\"\nat = \"noon\""),
            "calendar 1: at: \"noon\" given, expected a date and time",
        ),
        (
            entry("action = \"open\"\nat = \"2027-04-06 08:45\"\ntime = \"08:45\""),
            "calendar 1: at: \"2027-04-06 08:45\" given, expected either at, or days and time, not both",
        ),
        (
            entry("action = \"close\"\nat = \"2027-04-06 08:45\""),
            "calendar 1: reason: nothing given, expected a message that tells users why",
        ),
        (
            entry("action = \"capacity\"\nat = \"2027-04-06 08:45\""),
            "calendar 1: capacity: nothing given",
        ),
        (
            entry(
                "action = \"capacity\"\ncapacity = 5\nfor_each_region = true\nat = \"2027-04-06 08:45\"",
            ),
            "calendar 1: action: \"capacity\" given, expected another action: only the pool and hosts have a capacity",
        ),
        (
            entry("action = \"open\"\nregion = \"b\"\nat = \"2027-04-06 08:45\""),
            "calendar 1: region: \"b\" given, expected a region of this pool in the file",
        ),
        (
            entry("action = \"open\"\nzone = \"x\"\nat = \"2027-04-06 08:45\""),
            "calendar 1: zone: \"x\" given, expected an IANA time zone",
        ),
        (
            entry("action = \"open\"\nat = \"2027-04-06 08:45\"\nreason = \"why\""),
            "calendar 1: reason: unknown field",
        ),
        (
            region("nominal = 1\n[[pool.region]]\nname = \"a\"\nnominal = 1"),
            "pool \"p\": region \"a\": name: \"a\" given twice, expected a different name for each region of a pool",
        ),
    ];
    for (text, expected) in cases {
        let why = parse(&text).unwrap_err();
        assert!(
            why.contains(expected),
            "{text}\n{why}\nexpected: {expected}"
        );
    }
}
