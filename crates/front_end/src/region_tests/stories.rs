//! Scenarios with several front-ends in one region.

use super::*;

#[test]
fn an_open_region_seats_users_until_it_is_full() {
    let mut region = Region::new(10, 2);
    region.arrivals(10, 400);
    region.run(3_000);
    assert_eq!(region.waiting.len(), 0, "there is a slot for each user");
    let last = region.arrive(1, 0).unwrap();
    region.run(3_000);
    assert_eq!(region.waiting.keys().collect::<Vec<_>>(), [&last.id]);
}

#[test]
fn users_enter_by_arrival_second_whichever_front_end_they_use() {
    let mut region = Region::new(10, 3);
    let seated = region.fill(10);
    // Two thirds of the users arrive at the first front-end.
    for n in 0..45 {
        region.arrive([0, 0, 1, 0, 2, 0][n % 6], 0);
        region.run(350);
    }
    assert_eq!(region.waiting.len(), 45);
    let mut leaving: Vec<_> = seated.iter().map(|user| user.id).collect();
    while !region.waiting.is_empty() {
        let id = leaving.remove(0);
        let at = (0..3).find(|&at| region.front_ends[at].gate.queue.arrival(id).is_some());
        region.leave(at.unwrap(), id);
        let before = region.called.len();
        region.run(3_500);
        assert!(
            region.called.len() > before || region.waiting.is_empty(),
            "the free slot is used"
        );
        leaving.extend(region.called[before..].iter().map(|called| called.1));
    }
    let seconds: Vec<_> = region.called.iter().map(|called| called.2).collect();
    assert!(seconds.is_sorted(), "{seconds:?}");
    for at in 0..3 {
        assert!(region.called.iter().any(|called| called.0 == at));
    }
}

#[test]
fn users_of_a_dead_front_end_keep_their_place_at_another() {
    let mut region = Region::new(6, 2);
    let seated = region.fill(6);
    let waiting = region.arrivals(40, 500);
    assert_eq!((region.waiting_at(0), region.waiting_at(1)), (20, 20));
    region.front_ends[0].runs = false;
    // Its users poll the other front-end in reverse order of arrival.
    let lost: Vec<_> = waiting.iter().step_by(2).rev().copied().collect();
    for _ in 0..20 {
        for &ticket in &lost {
            let now = region.now();
            region.front_ends[1].gate.queue.claim(now, ticket);
        }
        region.run(1_000);
    }
    assert_eq!(region.waiting_at(1) as usize, 40 - region.called.len());
    // The dead front-end's slots are free by now. Sessions at the other one end one by one.
    let mut at_one: Vec<_> = seated
        .iter()
        .skip(1)
        .step_by(2)
        .map(|user| user.id)
        .collect();
    while !region.waiting.is_empty() {
        let before = region.called.len();
        region.run(1_500);
        at_one.extend(region.called[before..].iter().map(|called| called.1));
        if !at_one.is_empty() {
            let id = at_one.remove(0);
            region.leave(1, id);
        }
    }
    let order: Vec<_> = region.called.iter().map(|called| called.1).collect();
    let mut seconds: Vec<_> = region.called.iter().map(|called| called.2).collect();
    assert_eq!(order.len(), 40, "every user is called");
    assert!(seconds.is_sorted(), "{seconds:?}");
    seconds.dedup();
    assert!(seconds.len() > 15, "the arrivals cover many seconds");
}

#[test]
fn a_ticket_shown_at_two_front_ends_gives_one_seat() {
    let mut region = Region::new(4, 3);
    let seated = region.fill(4);
    let ticket = region.arrive(0, 0).unwrap();
    region.run(1_200);
    for round in 0..12 {
        for at in 1..3 {
            let now = region.now();
            region.front_ends[at].gate.queue.claim(now, ticket);
        }
        region.run(500);
        let places = (0..3).filter(|&at| {
            region.front_ends[at]
                .gate
                .queue
                .arrival(ticket.id)
                .is_some()
        });
        assert!(places.count() <= 1, "round {round}");
    }
    let now = region.now();
    let at = (0..3).find(|&at| {
        region.front_ends[at]
            .gate
            .queue
            .arrival(ticket.id)
            .is_some()
    });
    // While both front-ends claim the ticket, it may move between them. It stays once only one of them does.
    let at = at.unwrap_or(1);
    region.front_ends[at].gate.queue.claim(now, ticket);
    region.run(4_000);
    region.leave(1, seated[1].id);
    for _ in 0..10 {
        let now = region.now();
        region.front_ends[at].gate.queue.claim(now, ticket);
        region.run(500);
    }
    assert_eq!(region.called.len(), 1);
    // Once the session has ended, every front-end refuses the ticket.
    let now = region.now();
    let at = region.called[0].0;
    assert!(matches!(
        region.front_ends[at].gate.queue.poll(now, ticket.id),
        UserState::Seated(_)
    ));
    region.leave(at, ticket.id);
    let other = (at + 1) % 3;
    for _ in 0..10 {
        let now = region.now();
        region.front_ends[other].gate.queue.claim(now, ticket);
        region.run(500);
    }
    let now = region.now();
    assert_eq!(
        region.front_ends[other].gate.queue.claim(now, ticket),
        UserState::Gone
    );
    assert_eq!(region.called.len(), 1);
}

#[test]
fn a_session_continues_at_another_front_end() {
    let mut region = Region::new(4, 2);
    let seats = region.fill(4);
    let waits = region.arrive(1, 0).unwrap();
    region.run(2_000);
    let now = region.now();
    let UserState::Seated(session) = region.front_ends[0].gate.queue.poll(now, seats[0].id) else {
        panic!("in");
    };
    let seat = ForeignToken {
        start_s: Some(session.start_s),
        ..seats[0]
    };
    region.waiting.insert(seat.id, (0, seat.second));
    for _ in 0..12 {
        let now = region.now();
        region.front_ends[1].gate.queue.claim(now, seat);
        region.run(500);
    }
    let now = region.now();
    let state = region.front_ends[1].gate.queue.claim(now, seat);
    assert!(
        matches!(state, UserState::Seated(Session { start_s, .. }) if Some(start_s) == seat.start_s),
        "{state:?}"
    );
    assert!(
        region.waiting.contains_key(&waits.id),
        "the session takes no slot from waiting users"
    );
    let now = region.now();
    assert_eq!(
        region.front_ends[0].gate.queue.poll(now, seat.id),
        UserState::Gone
    );
}

#[test]
fn classes_served_first_enter_first_and_weights_share_the_rest() {
    let class = |name: &str, weight, priority| Class::new(name, weight, priority);
    let classes = vec![
        class("pupils", 3, ClassPriority::Normal),
        class("others", 1, ClassPriority::Normal),
        class("teachers", 1, ClassPriority::First),
    ];
    let rules = Rules {
        classes,
        ..Rules::default()
    };
    let mut region = Region::with(8, 2, rules);
    region.any_order = true;
    let mut seated: Vec<_> = region.fill(8).iter().map(|user| user.id).collect();
    for n in 0..60 {
        region.arrive(n % 2, (n % 3) as u8);
        region.run(200);
    }
    let classes: BTreeMap<u64, u8> = region
        .waiting
        .iter()
        .map(|(&id, &(class, _))| (id, class))
        .collect();
    while region.called.len() < 44 {
        let id = seated.remove(0);
        let at = (0..2).find(|&at| region.front_ends[at].gate.queue.arrival(id).is_some());
        region.leave(at.unwrap(), id);
        let before = region.called.len();
        region.run(1_500);
        seated.extend(region.called[before..].iter().map(|called| called.1));
    }
    let order: Vec<_> = region
        .called
        .iter()
        .map(|called| classes[&called.1])
        .collect();
    assert!(order[..20].iter().all(|&class| class == 2), "{order:?}");
    let pupils = order[20..44].iter().filter(|&&class| class == 0).count();
    assert!(
        (17..=19).contains(&pupils),
        "{pupils} of 24 by weight 3 to 1"
    );
}

#[test]
fn front_end_that_closes_keeps_its_sessions_until_they_end() {
    let mut region = Region::new(4, 1);
    let users = region.fill(2);
    let front = &mut region.front_ends[0];
    front.keeper.close(&mut front.gate);
    region.run(5_000);
    assert_eq!(
        (region.ended.len(), region.state.pool("ent").unwrap().held),
        (0, 2)
    );
    for user in users {
        region.leave(0, user.id);
    }
    region.run(1_000);
    assert!(region.front_ends[0].keeper.is_done());
    assert_eq!(region.state.pool("ent").unwrap().held, 0);
}
