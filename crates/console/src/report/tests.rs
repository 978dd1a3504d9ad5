use api::v1;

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
        let of_others = events(&trail, "exam", language);
        assert_eq!(of_others, []);
        let events = events(&trail, "ent", language);
        let html = page::html(&figures, Some(&events), language).expect("a page");
        assert!(html.contains(expected), "{html}");
        assert!(!html.contains("normandie"), "{html}");
        assert!(
            !html.contains("<script>") && !html.contains("<b>panne"),
            "{html}"
        );
        assert!(page::html(&figures, None, language).is_ok());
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
    let trail = [v1::AuditRecord {
        event: Some(v1::audit_record::Event::SettingChanged(changed)),
        ..v1::AuditRecord::default()
    }];
    assert_eq!(
        events(&trail, "ent", Language::En)[0].who,
        "unnamed operator"
    );
}

#[test]
fn the_time_axis_has_round_times() {
    // From 08:07 to 11:58 UTC, in a zone that is 5 h 30 min ahead.
    let ticks = super::charts::ticks(29_220, 43_080, 19_800, 4);
    assert_eq!(ticks, [30_600, 34_200, 37_800, 41_400]);
}
