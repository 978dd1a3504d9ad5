//! Tests that the records say what the front-ends have answered. The time is always 0.

use check::history::Record;
use client::queue;
use client::tokens::{Scope, Token};

use super::*;

const TICKET: u64 = 7;
const SECOND: u32 = 1_000;
const EVERYONE: u8 = 0;
const GOES_LAST: u8 = 2;
const IN_QUEUE: queue::User = queue::User {
    id: TICKET,
    index: 0,
};

/// One user, and the front-ends 0 to 2 of one region.
struct Story {
    crowd: Crowd,
    user: User,
}

impl Story {
    /// Starts with all front-ends in touch, and the user waiting at front-end 0.
    fn new() -> Self {
        let crowd = Crowd::new(0, Trace::new(false), Keys::random().unwrap(), 0..3);
        for front_end in 0..3 {
            crowd.may_use(front_end, crowd.ttl_ms() * MS);
        }
        let user = User {
            front_end: 0,
            class: EVERYONE,
            away_until_ns: 0,
            ticket: None,
            next_poll_ns: 0,
            gives_up_ns: u64::MAX,
            silently: false,
            session_ns: 0,
            leaves_ns: None,
            refused: false,
        };
        let mut story = Self { crowd, user };
        story.answer(0, EVERYONE);
        story
    }

    /// Lets a front-end answer that the user waits there, in this class.
    fn answer(&mut self, front_end: u64, class: u8) {
        let inner = &mut *self.crowd.lock();
        let ticket = Token {
            issuer: 1,
            class,
            second: SECOND,
            issued_s: SECOND,
            id: TICKET,
            seat: None,
        };
        let ticket = Scope::new(POOL, region(front_end)).sign(&inner.keys, &ticket);
        self.user.front_end = front_end;
        inner.store_token(&mut self.user, ticket, SECOND);
        inner.waits(TICKET, front_end);
    }

    fn event(&self, front_end: u64, event: fn(queue::User) -> Event) {
        self.crowd.handle_event(front_end, event(IN_QUEUE), None);
    }

    /// Returns the class in which the user waits at a front-end, by the history.
    fn class_at(&self, front_end: u64) -> Option<String> {
        let inner = self.crowd.lock();
        let number = *inner.waits.get(&(TICKET, front_end))?;
        let (_, _, history, _) = inner.trace.finish();
        history.into_iter().find_map(|record| match record {
            Record::Waits(waits) if waits.user == number => Some(waits.class),
            _ => None,
        })
    }
}

#[test]
fn a_change_of_class_is_recorded_at_each_front_end_that_has_the_ticket() {
    let mut story = Story::new();
    story.answer(1, EVERYONE);
    story.answer(0, GOES_LAST);
    assert_eq!(story.class_at(0).unwrap(), LAST);
    assert_eq!(story.class_at(1).unwrap(), "everyone");
    story.answer(1, GOES_LAST);
    assert_eq!(story.class_at(1).unwrap(), LAST);
}

#[test]
fn a_claimed_ticket_is_recorded_in_the_class_of_the_claim() {
    let mut story = Story::new();
    story.user.front_end = 1;
    story.crowd.lock().note_claim(&story.user);
    story.answer(0, GOES_LAST);
    story.event(1, Event::Adopted);
    assert_eq!(story.class_at(1).unwrap(), "everyone");
}

/// Moves the user through front-end 1, which crashes before its event, to front-end 2. Returns the
/// failures after front-ends 0 and 2 have both called the user.
fn failures_after_a_crash(is_cut_off: bool) -> Vec<String> {
    let mut story = Story::new();
    if is_cut_off {
        story.crowd.may_use(1, 0);
    }
    story.answer(1, EVERYONE);
    story.crowd.front_end_died(1);
    story.event(2, Event::Adopted);
    story.event(0, Event::Called);
    story.event(2, Event::Called);
    let (.., failures) = story.crowd.lock().trace.finish();
    failures
}

#[test]
fn a_takeover_without_a_claim_is_recorded_although_its_event_is_lost() {
    assert_eq!(failures_after_a_crash(true), [""; 0]);
}

#[test]
fn a_takeover_by_a_front_end_in_touch_allows_no_second_seat() {
    let failure = "ticket 7 has seats at two front-ends, 2 and 0";
    assert_eq!(failures_after_a_crash(false), [failure]);
}
