//! Tests of classes that have a mode of their own.

use quota::ClassMode;

use super::*;

const PUPILS: u8 = 0;
const PARENTS: u8 = 1;

/// A grant of an open region that is closed to parents since second 5.
fn closed_to_parents(t: u64, slots: u64) -> QueueGrant {
    let parents = ClassMode {
        class: PARENTS,
        mode: Mode::Closed,
        reason: "from 17:30".into(),
        closed_s: Some(5),
    };
    QueueGrant {
        class_modes: vec![parents],
        ..open(t, slots)
    }
}

fn portal() -> Queue {
    let mut queue = queue(quiet(), &closed_to_parents(100, 3));
    queue.set_classes([ClassPriority::Normal; 2]);
    queue
}

#[test]
fn users_of_a_closed_class_wait_for_the_opening_and_hold_up_no_one() {
    let mut queue = portal();
    let parent = expect_waiting(queue.arrive(at(100), PARENTS));
    expect_seated(queue.arrive(at(101), PUPILS));
    let report = queue.report(at(102));
    assert_eq!(spare(&report), 1, "the next pupil may come soon");
    assert_eq!(report.queue.waiting.len(), 1, "the cluster knows of them");
    queue.cut_off(at(102));
    assert!(
        called(&mut queue).is_empty(),
        "not even while no node answers"
    );

    queue.granted(at(103), LATE, &open(103, 3));
    assert_eq!(called(&mut queue), [parent.id]);
    queue.check();
}

#[test]
fn place_in_a_closed_class_does_not_count_in_another_class() {
    let mut queue = portal();
    let teacher = expect_waiting(queue.arrive(at(100), PARENTS));
    queue.set_class(at(110), teacher.id, PUPILS);
    assert_eq!(queue.arrival(teacher.id), Some((PUPILS, 110)));
    queue.set_class(at(111), teacher.id, PARENTS);
    let (_, second) = queue.arrival(teacher.id).unwrap();
    assert!((5..125).contains(&second), "{second}");
    queue.check();
}

#[test]
fn place_that_was_drawn_by_lot_counts_from_the_opening_in_another_class() {
    let mut queue = portal();
    let teacher = expect_waiting(queue.arrive(at(100), PARENTS));
    queue.granted(at(200), LATE, &open(200, 0));
    queue.set_class(at(210), teacher.id, PUPILS);
    assert_eq!(queue.arrival(teacher.id), Some((PUPILS, 200)));
    queue.check();
}

#[test]
fn lots_are_drawn_among_the_seconds_that_have_passed_since_the_closing() {
    for (now_s, last_s) in [(5, 5), (12, 12), (124, 124), (900, 124)] {
        let mut queue = queue(quiet(), &closed_to_parents(now_s, 3));
        queue.set_classes([ClassPriority::Normal; 2]);
        let draw = |_| {
            let parent = expect_waiting(queue.arrive(at(now_s), PARENTS));
            queue.arrival(parent.id).unwrap().1
        };
        let drawn = std::collections::BTreeSet::from_iter((0..2_000).map(draw));
        assert_eq!(Vec::from_iter(drawn), Vec::from_iter(5..=last_s));
    }
}

#[test]
fn users_of_a_closed_region_draw_only_once() {
    let closed = QueueGrant {
        mode: Mode::Closed,
        closed_s: Some(5),
        ..grant(100, 3, &[])
    };
    let mut queue = queue(quiet(), &closed);
    queue.set_classes([ClassPriority::Normal; 2]);
    let user = expect_waiting(queue.arrive(at(100), PARENTS));
    let (_, second) = queue.arrival(user.id).unwrap();
    for class in [PUPILS, PARENTS, PUPILS] {
        queue.set_class(at(110), user.id, class);
        assert_eq!(queue.arrival(user.id), Some((class, second)));
    }
}
