use api::v1;
use api::v1::change::Change;

use super::events::events;
use super::figures::{Figures, Users};
use super::page;
use crate::words::Language;

/// One region with one class. Each minute has the users who were admitted and who gave up so far, those who wait, the longest
/// wait and the wait that new users are told.
fn minutes(figures: &[(u64, u64, u64, u64, u64)]) -> Vec<v1::PoolMinute> {
    let minutes = (0..).zip(figures);
    let minutes = minutes.map(
        |(minute, &(admitted, abandoned, waiting, longest_wait_s, told_s))| v1::PoolMinute {
            unix_s: 60 * minute,
            pool: "ent".into(),
            capacity: 100,
            regions: vec![v1::RegionMinute {
                name: "normandie".into(),
                in_use: 90,
                classes: vec![v1::ClassMinute {
                    class: "pupils".into(),
                    waiting,
                    longest_wait_s,
                    wait_p50_s: (waiting > 0).then_some(told_s),
                    admitted,
                    abandoned,
                    ..v1::ClassMinute::default()
                }],
                ..v1::RegionMinute::default()
            }],
            ..v1::PoolMinute::default()
        },
    );
    minutes.collect()
}

#[test]
fn waits_that_came_stand_beside_those_that_users_were_told() {
    // 30 users arrive in the first minute, and the last of them gets in two minutes later.
    let recorded = minutes(&[
        (1_000, 5, 0, 0, 0),
        (1_010, 5, 20, 50, 60),
        (1_020, 6, 9, 110, 60),
        (1_029, 6, 0, 0, 0),
    ]);
    let figures = Figures::new("ent", (0, 240), &recorded);
    let all = Users {
        name: String::new(),
        admitted: 29,
        abandoned: 1,
        most_waiting: 20,
        longest_wait_s: 110,
    };
    assert_eq!(figures.total, all);
    let named = |name: &str| Users {
        name: name.into(),
        ..all.clone()
    };
    assert_eq!(figures.regions, [named("normandie")]);
    assert_eq!(figures.classes, [named("pupils")]);
    assert_eq!(figures.missing_minutes, 0);
    assert_eq!(figures.used_while_waiting_percent, Some(90.0));
    let arrived = &figures.minutes[1];
    assert_eq!(
        (arrived.told_s, arrived.waited_s),
        (Some(60.0), Some(120.0))
    );
}

#[test]
fn users_who_still_wait_at_the_end_have_no_real_wait_yet() {
    let recorded = minutes(&[(0, 0, 0, 0, 0), (10, 0, 20, 50, 60), (20, 0, 10, 110, 60)]);
    let figures = Figures::new("ent", (0, 180), &recorded);
    assert_eq!(figures.minutes[1].told_s, Some(60.0));
    assert_eq!(figures.minutes[1].waited_s, None);
}

#[test]
fn a_region_that_was_created_again_counts_from_zero() {
    let recorded = minutes(&[(1_000, 0, 0, 0, 0), (1_010, 0, 0, 0, 0), (7, 0, 0, 0, 0)]);
    let figures = Figures::new("ent", (0, 600), &recorded);
    assert_eq!(figures.total.admitted, 17);
    assert_eq!(figures.missing_minutes, 7);
}

#[test]
fn the_page_escapes_what_people_wrote_and_speaks_both_languages() {
    let recorded = minutes(&[(0, 0, 0, 0, 0), (10, 0, 20, 50, 60)]);
    let figures = Figures::new("ent", (0, 120), &recorded);
    let paused = v1::SetMode {
        pool: "ent".into(),
        region: "normandie".into(),
        class: String::new(),
        mode: v1::Mode::Paused.into(),
        reason: "<b>panne</b>".into(),
    };
    let trail = [v1::AuditRecord {
        unix_ms: 60_000,
        caller: "marie".into(),
        comment: "\"<script>\"".into(),
        event: Some(v1::audit_record::Event::SettingChanged(
            v1::SettingChanged {
                before: Vec::new(),
                after: Some(v1::Change {
                    change: Some(v1::change::Change::SetMode(paused)),
                }),
            },
        )),
        ..v1::AuditRecord::default()
    }];
    for (language, expected) in [
        (Language::Fr, "Normandie\u{a0}: mise en pause"),
        (Language::En, "Normandie: paused"),
    ] {
        let of_others = events(&trail, ("exam", false), language);
        assert_eq!(of_others, []);
        let events = events(&trail, ("ent", false), language);
        let html = page::html(&figures, (&[], &[]), Some(&events), language).expect("a page");
        assert!(html.contains(expected), "{html}");
        assert!(!html.contains("normandie"), "{html}");
        assert!(
            !html.contains("<script>") && !html.contains("<b>panne"),
            "{html}"
        );
        assert!(page::html(&figures, (&[], &[]), None, language).is_ok());
    }
}

#[test]
fn a_change_without_a_caller_is_not_called_automatic() {
    let capacity = v1::change::Change::SetCapacity(v1::SetCapacity {
        pool: "ent".into(),
        capacity: 5,
    });
    let changed = v1::SettingChanged {
        before: Vec::new(),
        after: Some(v1::Change {
            change: Some(capacity),
        }),
    };
    let mut trail = [v1::AuditRecord {
        address: "127.0.0.1".into(),
        event: Some(v1::audit_record::Event::SettingChanged(changed)),
        ..v1::AuditRecord::default()
    }];
    assert_eq!(
        events(&trail, ("ent", false), Language::En)[0].who,
        "an operator"
    );
    trail[0].address.clear();
    assert_eq!(
        events(&trail, ("ent", false), Language::En)[0].who,
        "planned end"
    );
}

#[test]
fn the_time_axis_has_round_times() {
    // From 08:07 to 11:58 UTC, in a zone that is 5 h 30 min ahead.
    let ticks = super::charts::ticks(29_220, 43_080, 19_800, 4);
    assert_eq!(ticks, [30_600, 34_200, 37_800, 41_400]);
}

fn record(unix_s: u64, before: Option<Change>, after: Change) -> v1::AuditRecord {
    let wrapped = |change| v1::Change {
        change: Some(change),
    };
    let changed = v1::SettingChanged {
        before: before.map(wrapped).into_iter().collect(),
        after: Some(wrapped(after)),
    };
    v1::AuditRecord {
        unix_ms: unix_s * 1_000,
        address: "127.0.0.1".into(),
        event: Some(v1::audit_record::Event::SettingChanged(changed)),
        ..Default::default()
    }
}

fn pool(capacity: u64) -> Change {
    Change::SetPool(v1::SetPool {
        name: "ent".into(),
        capacity,
        ..Default::default()
    })
}

fn region(name: &str, nominal: u64) -> Change {
    Change::SetRegion(v1::SetRegion {
        pool: "ent".into(),
        name: name.into(),
        nominal,
        ..Default::default()
    })
}

fn pause(region: &str, reason: &str) -> Change {
    Change::SetMode(v1::SetMode {
        pool: "ent".into(),
        region: region.into(),
        mode: v1::Mode::Paused.into(),
        reason: reason.into(),
        ..Default::default()
    })
}

/// The page without events, with plain spaces.
fn page_of(recorded: &[v1::PoolMinute], language: Language) -> String {
    let html = page::html(
        &Figures::new("ent", (0, 180), recorded),
        (&[], &[]),
        Some(&[]),
        language,
    );
    html.unwrap().replace(['\n', '\u{a0}'], " ")
}

#[tokio::test]
async fn the_first_minute_counts_but_no_earlier_user_does() {
    const FROM_S: i64 = 200_010;
    const FIRST_S: i64 = 200_040;
    let at = |unix_s, admitted| v1::PoolMinute {
        unix_s,
        ..minutes(&[(admitted, 0, 5, 10, 60)]).remove(0)
    };
    let starts = |created_unix_s, elected_unix_s| v1::DescribeHistoryResponse {
        created_unix_s,
        elected_unix_s,
        ..Default::default()
    };
    let (created, started) = (starts(Some(200_020), None), starts(None, Some(200_020)));
    let (none, later) = (starts(None, None), starts(Some(200_050), Some(200_050)));
    for (case, earlier_s, trail, from_s, admitted) in [
        ("a new pool", None, &created, FROM_S, 100),
        ("within a minute", Some(FIRST_S - 60), &none, FROM_S, 30),
        ("after a weekend off", Some(600), &started, FROM_S, 30),
        ("after lost records", Some(600), &later, FROM_S, 0),
        ("on the minute", Some(FIRST_S - 60), &none, FIRST_S, 0),
        ("older records deleted", None, &started, FROM_S, 0),
    ] {
        let history = async |since_s, until_s| {
            let found = earlier_s.filter(|time| (since_s..=until_s).contains(time));
            Ok::<_, ()>(Vec::from_iter(found.map(|time| at(time, 70))))
        };
        let first = at(FIRST_S, 100);
        let before = super::baseline(&first, from_s, trail, history).await;
        let recorded: Vec<_> = before.unwrap().into_iter().chain([first]).collect();
        let figures = Figures::new("ent", (from_s, FIRST_S), &recorded);
        assert_eq!(figures.total.admitted, admitted, "{case}");
        assert_eq!(figures.minutes.len(), 1, "{case}");
        assert_eq!(figures.minutes[0].told_s.is_some(), admitted > 0, "{case}");
    }
}

#[test]
fn a_wait_that_ends_in_a_gap_is_unknown() {
    let mut recorded = minutes(&[(0, 0, 0, 0, 0), (10, 0, 20, 50, 60), (30, 0, 0, 0, 0)]);
    let waited_s = |recorded: &[_]| Figures::new("ent", (0, 900), recorded).minutes[1].waited_s;
    assert_eq!(waited_s(&recorded), Some(60.0));
    recorded[2].unix_s = 900;
    assert_eq!(waited_s(&recorded), None);
}

#[test]
fn a_chart_needs_something_to_show() {
    let charts = |recorded: &[_]| {
        page_of(recorded, Language::En)
            .matches("<svg class=\"for-wide")
            .count()
    };
    let busy = minutes(&[(0, 0, 0, 0, 0), (10, 0, 20, 50, 60), (30, 0, 0, 0, 0)]);
    assert_eq!(charts(&busy), 3);
    assert_eq!(charts(&busy[1..2]), 0, "a single minute");
    let mut calm = minutes(&[(0, 0, 0, 0, 0); 3]);
    assert_eq!(charts(&calm), 1);
    assert!(page_of(&calm, Language::En).contains("No queue was recorded."));
    calm.iter_mut().for_each(|it| it.regions[0].in_use = 0);
    assert_eq!(charts(&calm), 0, "a capacity alone");
}

#[test]
fn nouns_agree_with_their_numbers() {
    for (count, language, phrases) in [
        (
            1,
            Language::Fr,
            "personne est|abandon dans|1 session était|1 minute n’a",
        ),
        (
            2,
            Language::Fr,
            "personnes sont|abandons dans|2 sessions étaient|2 minutes n’ont",
        ),
        (1, Language::En, "person got|1 session was|1 minute has"),
        (2, Language::En, "people got|2 sessions were|2 minutes have"),
    ] {
        let mut recorded = minutes(&[(0, 0, 0, 0, 0), (count, count, 0, 0, 0)]);
        recorded[1].unix_s += 60 * i64::try_from(count).unwrap();
        recorded
            .iter_mut()
            .for_each(|it| it.regions[0].in_use = count);
        let html = page_of(&recorded, language).replace("Une personne est", "");
        for phrase in phrases.split('|') {
            assert!(html.contains(phrase), "{phrase}: {html}");
        }
    }
}

#[test]
fn a_table_needs_two_rows_and_names_classes_in_french() {
    let mut recorded = minutes(&[(0, 0, 0, 0, 0)]);
    assert!(!page_of(&recorded, Language::Fr).contains("<table"));
    let classes = ["everyone", "teachers", "exams"].map(|name| v1::ClassMinute {
        class: name.into(),
        ..Default::default()
    });
    recorded[0].regions[0].classes.extend(classes);
    let html = page_of(&recorded, Language::Fr);
    let rows = html.split("<th scope=\"row\">").skip(1);
    let names: Vec<_> = rows.filter_map(|row| row.split(" <").next()).collect();
    assert_eq!(
        names,
        [
            "Candidats aux examens",
            "Élèves",
            "Enseignants",
            "Autres publics"
        ]
    );
}

#[test]
fn a_command_on_the_whole_country_is_one_event() {
    let france = admin::budget_file::parse(include_str!("../../../../deploy/france.toml"));
    let edits = france.unwrap().edits(&quota::Budget::default(), 0);
    let mut state = quota::State::newest();
    state.apply_entry(&quota::LogEntry::of(
        0,
        [quota::EditBudget::new("x".into(), edits).into()],
    ));
    let like = record(0, None, pause("", ""));
    let mut trail = Vec::from_iter(state.audit_after(0).map(|it| v1::AuditRecord {
        event: Some(it.event.clone().into()),
        ..like.clone()
    }));
    let names = || crate::words::region_names().keys();
    trail.extend(names().map(|name| record(1, None, pause(name, ""))));
    for (name, slots) in names().zip(1..) {
        trail.push(record(60, Some(region(name, 0)), region(name, slots)));
    }
    trail.push(record(120, Some(region("corse", 2)), region("corse", 1)));
    trail.reverse();
    let events = events(&trail, ("ent", false), Language::En);
    assert_eq!(
        Vec::from_iter(events.iter().map(|event| &event.what)),
        [
            "Put into service",
            "18 regions: paused",
            "18 regions: limits changed",
            "Corse, guaranteed share: 1\u{a0}slot (was 2\u{a0}slots)"
        ]
    );
}

#[test]
fn the_events_of_a_school_name_no_region() {
    let trail = [
        record(120, None, pause("", "")),
        record(60, None, pause("ecole", "")),
        record(0, Some(region("ecole", 2)), region("ecole", 1)),
        record(0, Some(pool(2)), pool(1)),
    ];
    let events = events(&trail, ("ent", true), Language::Fr);
    assert_eq!(
        Vec::from_iter(events.iter().map(|event| event.what.replace('\u{a0}', " "))),
        [
            "Capacité : 1 place (avant : 2 places)",
            "Mise en pause",
            "Mise en pause"
        ]
    );
}

#[test]
fn no_comment_changes_the_direction_of_the_text() {
    let marks = ('\u{202a}'..='\u{202e}').chain('\u{2066}'..='\u{2069}');
    let marks: String = marks.chain(['\u{200e}', '\u{200f}', '\u{61c}']).collect();
    let trail = [v1::AuditRecord {
        caller: format!("ma{marks}rie"),
        comment: format!("ur{marks}gent"),
        ..record(0, None, pause("", &format!("pan{marks}ne")))
    }];
    let events = events(&trail, ("ent", false), Language::Fr);
    let html = page::html(&Figures::default(), (&[], &[]), Some(&events), Language::Fr).unwrap();
    for word in ["marie", "urgent", "panne"] {
        assert!(html.contains(word), "{word}: {html}");
    }
}

#[test]
fn the_title_names_the_first_and_the_last_day() {
    let figures = Figures::new("ent", (15 * 86_400, 45 * 86_400), &[]);
    let html = page::html(&figures, (&[], &[]), None, Language::En).unwrap();
    let title = html.lines().find(|line| line.starts_with("<h1>")).unwrap();
    assert!(
        title.contains("January") && title.contains("February"),
        "{title}"
    );
}
