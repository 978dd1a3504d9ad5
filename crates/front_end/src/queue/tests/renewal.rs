//! Tests of reports to the cluster, and of predicted waits.

use quota::{ClassCount, ClassForecast, ExpectedEntry};

use super::*;

#[test]
fn until_the_answer_no_more_slots_are_used_than_the_report_kept() {
    let settings = Settings {
        spare: 2,
        ..quiet()
    };
    let mut queue = queue(settings, &open(10, 10));
    let seated: Vec<_> = (0..3)
        .map(|_| expect_seated(queue.arrive(at(10), 0)))
        .collect();
    let report = queue.report(at(11));
    assert_eq!(
        (report.kept, report.queue.in_use, spare(&report)),
        (7, 3, 4),
        "one and a half times the peak of arrivals"
    );
    for _ in 0..4 {
        expect_seated(queue.arrive(at(11), 0));
    }
    expect_waiting(queue.arrive(at(11), 0));
    queue.leave(at(11), seated[0].id);
    assert_eq!(queue.in_use(), 7);
}

#[test]
fn the_newest_sessions_are_shortened_when_the_cluster_reclaims_their_slots() {
    let session = SessionRules {
        when_waiting_s: Some(60),
        ..SessionRules::default()
    };
    let of = |t, slots| QueueGrant {
        session,
        ..open(t, slots)
    };
    let mut queue = queue(quiet(), &of(10, 4));
    let users: Vec<_> = (10..14)
        .map(|t| expect_seated(queue.arrive(at(t), 0)).id)
        .collect();
    queue.report(at(20));
    queue.granted(at(20), LATE, &of(20, 1));
    let ends = |queue: &mut Queue, id| match queue.peek(at(20), id) {
        UserState::Seated(session) => session.ends_s,
        other => panic!("{other:?}"),
    };
    let ends: Vec<_> = users.iter().map(|&id| ends(&mut queue, id)).collect();
    assert_eq!(ends, [None, Some(71), Some(72), Some(73)]);
    let report = queue.report(at(21));
    assert_eq!((report.kept, report.queue.in_use), (1, 1));
}

#[test]
fn a_waiting_user_takes_less_than_64_bytes() {
    assert_eq!(size_of::<Entry>(), 56);
    let mut queue = queue(Settings::default(), &grant(0, 0, &[]));
    queue.set_classes([ClassPriority::Normal; 3]);
    for n in 0..200_000_u64 {
        expect_waiting(queue.arrive(at(n / 100), (n % 3) as u8));
    }
    let bytes = queue.users.bytes();
    let each = bytes as f64 / 200_000.0;
    assert!(each < 64.0, "{each} bytes");
}

#[test]
fn a_report_has_a_maximum_size_and_is_exact_for_the_oldest_users() {
    let mut queue = queue(quiet(), &grant(0, 0, &[]));
    queue.set_classes([ClassPriority::Normal; 16]);
    for n in 0..40_000_u64 {
        expect_waiting(queue.arrive(at(n / 20), (n % 16) as u8));
    }
    let report = queue.report(at(2_000));
    assert!(
        report.queue.waiting.len() <= MAX_BUCKETS,
        "{}",
        report.queue.waiting.len()
    );
    assert!(
        report
            .queue
            .waiting
            .is_sorted_by_key(|b| (b.class, b.second))
    );
    let users: u64 = report
        .queue
        .waiting
        .iter()
        .map(|b| u64::from(b.users))
        .sum();
    assert_eq!(users, 40_000, "the report counts every user");
    assert_eq!(
        report.queue.complete_before_s, 2_001,
        "users may still arrive in second 2,001"
    );
    for class in 0..16 {
        // 96 exact buckets make 6 for each of 16 classes.
        let of_class = report.queue.waiting.iter().filter(|b| b.class == class);
        let oldest: Vec<_> = of_class.take(6).map(|b| (b.second, b.users)).collect();
        let there = queue.users.waiting[usize::from(class)].seconds().take(6);
        assert_eq!(oldest, there.collect::<Vec<_>>(), "class {class}");
    }
    let one = {
        let mut queue = self::queue(quiet(), &grant(0, 0, &[]));
        for t in 0..50 {
            expect_waiting(queue.arrive(at(t), 0));
        }
        queue.report(at(60))
    };
    assert_eq!(
        (one.queue.complete_before_s, one.queue.waiting.len()),
        (61, 50),
        "a short queue is reported exactly"
    );
}

#[test]
fn a_class_that_has_just_arrived_is_reported_exactly_beside_one_that_waits_for_long() {
    let mut queue = queue(quiet(), &grant(0, 0, &[]));
    queue.set_classes([ClassPriority::First, ClassPriority::Normal]);
    for t in 0..500 {
        expect_waiting(queue.arrive(at(t), 1));
    }
    for t in 490..500 {
        expect_waiting(queue.arrive(at(t), 0));
    }
    let report = queue.report(at(500));
    let first: Vec<u32> = report
        .queue
        .waiting
        .iter()
        .filter(|b| b.class == 0)
        .map(|b| b.second)
        .collect();
    assert_eq!(first, (490..500).collect::<Vec<_>>());
    assert_eq!(report.queue.complete_before_s, 501);
    let other = report.queue.waiting.iter().filter(|b| b.class == 1);
    assert!(
        other
            .clone()
            .take(86)
            .map(|b| (b.second, b.users))
            .eq((0..86).map(|t| (t, 1)))
    );
}

#[test]
fn sessions_are_reported_by_their_age_when_they_end() {
    let mut queue = queue(quiet(), &open(0, 10));
    let users: Vec<_> = (0..3)
        .map(|_| expect_seated(queue.arrive(at(5), 0)))
        .collect();
    queue.leave(at(8), users[0].id);
    queue.leave(at(65), users[1].id);
    let counts = queue.report(at(70)).queue.counts;
    let expected = ClassCount {
        class: 0,
        arrived: 3,
        admitted: 3,
        abandoned: 0,
        // One lasted 3 s and one 60 s.
        ended: vec![1, 0, 0, 0, 0, 0, 1],
    };
    assert_eq!(counts, [expected]);
}

#[test]
fn a_user_is_told_the_wait_that_the_forecast_has_for_their_arrival_second() {
    let mut queue = queue(quiet(), &grant(0, 0, &[]));
    let Arrival::Waiting(_, Place { wait: None, .. }) = queue.arrive(at(0), 0) else {
        panic!("no forecast was made yet");
    };
    queue.report(at(1));
    let entry = |arrived_s, p50_s, p90_s| ExpectedEntry {
        arrived_s,
        p50_s,
        p90_s,
    };
    let forecast = RegionForecast {
        made_s: 1,
        classes: vec![ClassForecast {
            class: 0,
            entries: vec![entry(0, 10, 20), entry(10, 30, 40)],
        }],
    };
    let granted = QueueGrant {
        forecast: Some(forecast.into()),
        ..grant(1, 0, &[])
    };
    queue.granted(at(1), LATE, &granted);
    assert_eq!(queue.forecast_s(), 1);
    let Arrival::Waiting(user, place) = queue.arrive(at(7), 0) else {
        panic!("seated");
    };
    let told = |wait: Option<quota::Wait>| wait.map(|wait| (wait.p50_s, wait.p90_s));
    assert_eq!((place.ahead, told(place.wait)), (1, Some((18, 28))));
    queue.report(at(17));
    // An answer without a forecast leaves the last one in force, and the wait counts down.
    queue.granted(at(17), LATE, &grant(17, 0, &[]));
    let UserState::Waiting(place) = queue.poll(at(17), user.id) else {
        panic!("seated");
    };
    assert_eq!(told(place.wait), Some((8, 18)));
    queue.report(at(29));
    queue.granted(at(29), LATE, &grant(29, 2, &[(0, 2, 29)]));
    assert!(called(&mut queue).contains(&user.id));
    let accuracy = *queue.accuracy();
    assert_eq!(
        (accuracy.predicted, accuracy.within_p50, accuracy.within_p90),
        (1, 0, 1)
    );
    assert_eq!(accuracy.quarters[22 * 4 / 18], 1);
}

#[test]
fn users_of_a_surge_get_no_figure_until_a_forecast_knows_of_it() {
    let mut queue = queue(quiet(), &grant(0, 0, &[]));
    let forecast = |queue: &mut Queue, made_s: u32| {
        let entries = vec![ExpectedEntry {
            arrived_s: made_s,
            p50_s: made_s + 60,
            p90_s: made_s + 90,
        }];
        let classes = vec![ClassForecast { class: 0, entries }];
        let granted = QueueGrant {
            forecast: Some(RegionForecast { made_s, classes }.into()),
            ..grant(made_s.into(), 0, &[])
        };
        queue.report(at(made_s.into()));
        queue.granted(at(made_s.into()), LATE, &granted);
    };
    forecast(&mut queue, 1);
    let arrive = |_| match queue.arrive(at(3), 0) {
        Arrival::Waiting(user, place) => (user, place.wait),
        other => panic!("{other:?}"),
    };
    let users: Vec<_> = (0..100).map(arrive).collect();
    assert!(users[0].1.is_some() && users[99].1.is_none());
    forecast(&mut queue, 6);
    let UserState::Waiting(place) = queue.poll(at(6), users[99].0.id) else {
        panic!("seated");
    };
    assert!(place.wait.is_some());
}
