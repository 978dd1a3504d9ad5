//! Tests of users who are away when it is their turn.

use super::*;

fn enter_within_s(state: UserState) -> Option<u32> {
    match state {
        UserState::Waiting(place) => place.enter_within_s,
        other => panic!("{other:?}"),
    }
}

#[test]
fn user_who_is_away_has_a_limited_time_to_enter_and_one_more_chance() {
    let settings = Settings {
        poll_timeout_s: Some(100),
        ..quiet()
    };
    let mut queue = queue(settings, &open(0, 1));
    let seated = expect_seated(queue.arrive(at(0), 0));
    let away = expect_waiting(queue.arrive(at(1), 0));
    let next = expect_waiting(queue.arrive(at(2), 0));
    // The page keeps the place, but nobody looks at it.
    for t in (10..=150).step_by(10) {
        assert_eq!(enter_within_s(queue.peek(at(t), away.id)), None);
        queue.poll(at(t), next.id);
        queue.tick(at(t));
    }
    queue.leave(at(150), seated.id);
    assert_eq!(enter_within_s(queue.peek(at(160), away.id)), Some(90));
    let mut called = 0;
    for t in (170..=400).step_by(10) {
        queue.tick(at(t));
        queue.check();
        called += queue
            .events()
            .filter(|event| *event == Event::Called(away))
            .count();
        if queue.arrival(away.id).is_some() {
            queue.peek(at(t), away.id);
        }
        queue.poll(at(t), next.id);
    }
    assert_eq!(called, 2, "one more chance, and no third one");
    assert_eq!(queue.peek(at(400), away.id), UserState::Gone);
    assert!(matches!(queue.poll(at(400), next.id), UserState::Seated(_)));
}

#[test]
fn user_who_comes_back_in_time_enters() {
    let settings = Settings {
        poll_timeout_s: Some(100),
        ..quiet()
    };
    let mut queue = queue(settings, &open(0, 1));
    let seated = expect_seated(queue.arrive(at(0), 0));
    let away = expect_waiting(queue.arrive(at(1), 0));
    queue.leave(at(50), seated.id);
    assert_eq!(enter_within_s(queue.peek(at(140), away.id)), Some(10));
    assert!(matches!(queue.poll(at(149), away.id), UserState::Seated(_)));
}

#[test]
fn page_that_closes_during_its_turn_gets_no_whole_second_one() {
    let settings = Settings {
        poll_timeout_s: Some(100),
        ..quiet()
    };
    let mut queue = queue(settings, &open(0, 1));
    let seated = expect_seated(queue.arrive(at(0), 0));
    let away = expect_waiting(queue.arrive(at(1), 0));
    queue.leave(at(10), seated.id);
    queue.peek(at(20), away.id);
    let is_free = |&t: &_| {
        queue.tick(at(t));
        queue.in_use() == 0
    };
    assert_eq!((21..300).find(is_free), Some(120), "the slot frees late");
}

#[test]
fn users_of_classes_with_a_higher_priority_count_as_ahead() {
    let mut queue = queue(quiet(), &open(0, 0));
    queue.set_classes([
        ClassPriority::Normal,
        ClassPriority::Last,
        ClassPriority::First,
    ]);
    let pupils = Vec::from_iter((1..=12).map(|t| expect_waiting(queue.arrive(at(t), 0))));
    let [parent, teacher] = [1, 2].map(|class| expect_waiting(queue.arrive(at(13), class)));
    let ahead =
        [teacher, pupils[0], pupils[11], parent].map(|it| match queue.poll(at(14), it.id) {
            UserState::Waiting(place) => place.ahead,
            other => panic!("{other:?}"),
        });
    assert_eq!(ahead, [0, 1, 12, 13]);
}
