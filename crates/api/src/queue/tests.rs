//! Conversions of queue reports, rules and calendar entries.

use std::sync::Arc;

use quota::{
    Action, Admission, CalendarEntry, Class, ClassForecast, ClassPriority, Grant, Schedule, When,
};

use super::*;
use crate::calendar::entry;

fn rules() -> Rules {
    let class = |name: &str, priority| Class::new(name, 2, priority);
    Rules {
        classes: vec![
            class("teachers", ClassPriority::First),
            class("everyone", ClassPriority::Last),
        ],
        ..Rules::default()
    }
}

fn of(class: &str, buckets: &[(u32, u64)]) -> v1::WaitingClass {
    let bucket = |&(second, users): &(u32, u64)| v1::Bucket { second, users };
    v1::WaitingClass {
        class: class.into(),
        buckets: buckets.iter().map(bucket).collect(),
    }
}

fn with(queue: v1::QueueReport) -> v1::RenewRequest {
    v1::RenewRequest {
        lease_id: 7,
        queue: Some(queue),
        ..v1::RenewRequest::default()
    }
}

#[test]
fn reported_classes_are_sorted_by_their_position_in_the_rules() {
    let queue = v1::QueueReport {
        waiting: vec![of("everyone", &[(5, 2), (6, 1)]), of("teachers", &[(9, 3)])],
        ..v1::QueueReport::default()
    };
    let renew = renew(with(queue), &rules()).expect("a valid request");
    let buckets: Vec<_> = renew
        .queue
        .expect("a queue")
        .waiting
        .iter()
        .map(|b| (b.class, b.second, b.users))
        .collect();
    assert_eq!(buckets, [(0, 9, 3), (1, 5, 2), (1, 6, 1)]);
    assert_eq!(renew.lease, LeaseId(7));
}

#[test]
fn invalid_queue_is_refused_with_the_name_of_the_field() {
    let many: Vec<(u32, u64)> = (0..=MAX_BUCKETS as u32).map(|second| (second, 1)).collect();
    let waiting = |waiting| v1::QueueReport {
        waiting,
        ..v1::QueueReport::default()
    };
    let ids = |n: usize| v1::QueueReport {
        claims: vec![v1::Claim::default(); 200],
        released: vec![1; 50],
        refused: vec![2; n],
        ..v1::QueueReport::default()
    };
    let cases = [
        (
            waiting(vec![of("pupils", &[(1, 1)])]),
            "queue.waiting[0].class: \"pupils\" given, expected a class of the pool's rules: \
             [\"teachers\", \"everyone\"]",
        ),
        (
            waiting(vec![of("everyone", &[]), of("everyone", &[])]),
            "queue.waiting[1].class: \"everyone\" twice given, expected each class once",
        ),
        (
            waiting(vec![of("everyone", &[(1, 1), (2, 0)])]),
            "queue.waiting[0].buckets[1].users: 0 given, expected 1 to 4294967295",
        ),
        (
            waiting(vec![of("everyone", &[(1, 1 << 32)])]),
            "queue.waiting[0].buckets[0].users: 4294967296 given, expected 1 to 4294967295",
        ),
        (
            waiting(vec![of("everyone", &[(5, 1), (5, 1)])]),
            "queue.waiting[0].buckets[1].second: 5 given, expected above 5, which is before it",
        ),
        (
            waiting(vec![of("everyone", &many)]),
            "queue.waiting: 129 buckets given, expected at most 128 in all",
        ),
        (
            ids(7),
            "queue.claims: 257 with released and refused given, expected at most 256 together",
        ),
    ];
    for (given, expected) in cases {
        let refusal = renew(with(given), &rules()).expect_err(expected);
        assert_eq!(refusal.to_string(), expected);
    }
    assert!(renew(with(ids(6)), &rules()).is_ok());
    assert!(renew(with(waiting(vec![of("everyone", &many[1..])])), &rules()).is_ok());
}

#[test]
fn response_names_classes_and_has_the_rules_only_if_they_changed() {
    let step = Step {
        at_ms: 11_500,
        before_s: 10,
    };
    let entry = ExpectedEntry {
        arrived_s: 1,
        p50_s: 20,
        p90_s: 30,
    };
    let answer = || QueueGrant {
        grant: Grant {
            lease: LeaseId(7),
            slots: 5,
            target: 6,
            ttl_ms: 10_000,
            drift_ppm: 10_000,
        },
        admissions: vec![Admission {
            class: 1,
            users: 4,
            step,
        }],
        shorten: 1,
        reserve: 2,
        claims: vec![(11, ClaimState::Granted), (12, ClaimState::TooMany)],
        walk_in: Schedule::from_iter([step]),
        mode: Mode::Frozen,
        reason: "repairs".into(),
        class_modes: vec![ClassMode {
            class: 1,
            mode: Mode::Closed,
            reason: "exams".into(),
            closed_s: Some(2),
        }],
        others_wait: true,
        session: SessionRules::default(),
        now_ms: 1_234,
        closed_s: Some(3),
        rules_revision: 4,
        forecast: Some(Arc::new(RegionForecast {
            made_s: 1,
            classes: vec![ClassForecast {
                class: 0,
                entries: vec![entry],
            }],
        })),
        claimed: vec![13],
        slow_ms: 2_000,
    };
    let exam = PassStatus {
        pass: quota::Pass {
            name: "exam".into(),
            code_hash: 71,
            region: None,
            class: "teachers".into(),
            until_s: 1_798_113_600,
            max_users: 400,
        },
        users: 12,
    };
    let renewed = queue_grant(answer(), &rules(), 4, Some(std::slice::from_ref(&exam)));
    assert_eq!(renewed.grant.expect("a grant").slots, 5);
    let queue = renewed.queue.expect("a queue");
    let [admission] = queue.admissions.as_slice() else {
        panic!("expected one admission");
    };
    assert_eq!((admission.class.as_str(), admission.users), ("everyone", 4));
    assert_eq!(admission.step.map(Step::from), Some(step));
    assert_eq!(queue.walk_in, [v1::ScheduleStep::from(step)]);
    let forecast = queue.forecast.as_ref().expect("a forecast");
    assert_eq!(
        (forecast.made_s, forecast.classes[0].class.as_str()),
        (1, "teachers")
    );
    assert_eq!(
        forecast.classes[0].entries,
        [v1::ExpectedEntry::from(entry)]
    );
    assert_eq!(queue.mode(), v1::Mode::Frozen);
    let closed = v1::ClassMode {
        class: "everyone".into(),
        mode: v1::Mode::Closed.into(),
        reason: "exams".into(),
        closed_s: Some(2),
    };
    assert_eq!(queue.class_modes, [closed]);
    assert_eq!((queue.shorten, queue.reserve), (1, 2));
    let states: Vec<_> = queue.claims.iter().map(|c| (c.id, c.state())).collect();
    assert_eq!(
        states,
        [(11, v1::ClaimState::Granted), (12, v1::ClaimState::TooMany)]
    );
    let known = queue.rules.expect("the rules are new to the holder");
    assert_eq!(known.classes.len(), 2);
    let passes = queue.passes.into_iter().map(PassStatus::from);
    assert_eq!(passes.collect::<Vec<_>>(), [exam]);
    let same = queue_grant(answer(), &rules(), 4, None);
    assert_eq!(same.queue.expect("a queue").rules, None);
}

#[test]
fn rules_modes_and_calendar_entries_survive_a_round_trip() {
    let all = Rules {
        session: SessionRules {
            max_s: Some(7_200),
            idle_s: Some(600),
            when_waiting_s: Some(1_200),
            warning_s: 60,
            min_s: 300,
        },
        reclaim: Reclaim::Shorten,
        reclaim_after_s: Some(900),
        proof_of_work: true,
        priority_after_s: 30,
        ..rules()
    };
    assert_eq!(super::rules("rules", (&all).into()), Ok(all));
    let whens = [
        When::At { unix_s: -5 },
        When::Weekly {
            days: 31,
            minute: 525,
            zone: Some("Indian/Reunion".into()),
        },
    ];
    let reason = || "why".to_owned();
    let actions = [
        Action::SetCapacity(9),
        Action::Open,
        Action::Close { reason: reason() },
        Action::Pause { reason: reason() },
        Action::Resume,
    ];
    for when in whens {
        for action in &actions {
            let known = CalendarEntry {
                name: "e".into(),
                region: Some("r".into()),
                class: Some("c".into()),
                when: when.clone(),
                action: action.clone(),
            };
            assert_eq!(entry("entry", known.clone().into()), Ok(known));
        }
    }
    for mode in [
        Mode::Open,
        Mode::Paused,
        Mode::Draining,
        Mode::Frozen,
        Mode::Closed,
    ] {
        assert_eq!(super::mode("mode", v1::Mode::from(mode).into()), Ok(mode));
    }
    for (given, expected) in [
        (super::mode("mode", 0), "mode: 0 given, expected open (1)"),
        (super::mode("mode", 6), "mode: 6 given, expected open (1)"),
    ] {
        let refusal = given.expect_err("an invalid mode").to_string();
        assert!(refusal.starts_with(expected), "{refusal}");
    }
    let nothing =
        entry("entries[2]", v1::CalendarEntry::default()).expect_err("an entry without a time");
    assert!(
        nothing
            .to_string()
            .starts_with("entries[2].when: nothing given")
    );
    // A value that is out of range must stay out of range.
    let over = v1::CalendarEntry {
        when: Some(v1::calendar_entry::When::Weekly(v1::Weekly {
            days: 256 + 1,
            minute: 65_536,
            zone: String::new(),
        })),
        action: Some(v1::calendar_entry::Action::Resume(v1::ResumeAction {})),
        ..v1::CalendarEntry::default()
    };
    let When::Weekly { days, minute, .. } = entry("e", over)
        .expect("only the rules check the range")
        .when
    else {
        panic!("expected a weekly entry");
    };
    assert_eq!((days, minute), (u8::MAX, u16::MAX));
}
