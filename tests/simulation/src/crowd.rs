//! Users who wait. They arrive, ask for their turn now and then, stay for a while and leave. Some give up,
//! some just stop asking. A user who gets no answer takes the same ticket to another front-end of the region.
//!
//! Users run on no machine. Each front-end serves its own users whenever it runs, so a front-end that is down
//! or paused answers no one.

mod records;
#[cfg(test)]
mod tests;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use api::v1;
use check::admission_order::LAST;
use client::FrontEnd;
use client::keys::Keys;
use client::queue::Event;

use crate::distances::Distances;
use crate::system_calls;
use crate::trace::Trace;

/// The pool of the front-ends with a queue. No other front-end uses it.
pub const POOL: &str = "line";
/// The pool's capacity at [`scale`] 1, small enough that users must wait.
const CAPACITY: u64 = 15;
/// Slots of that capacity that a region's front-ends share as their reserve while they are cut off.
const RESERVE: u64 = 3;
/// If a front-end was answered less than this long ago, no other one takes over its users without asking.
const IN_TOUCH_NS: u64 = 9_000 * MS;
/// The classes.
const CLASSES: [&str; 3] = ["everyone", "parents", LAST];
/// The class that the operator closes and opens.
const PARENTS: u8 = 1;
/// The classes of five users in a row.
const CLASS_MIX: [u8; 5] = [PARENTS, 0, 2, 0, 0];
/// Seconds of silence after which a front-end drops a user. Longer than any pause of a front-end.
pub const POLL_TIMEOUT_S: u32 = 15;
/// How long users wait for an answer before they go to another front-end.
const ANSWER_NS: u64 = 1_500 * MS;
/// How soon after the end of all faults every waiting user must be admitted.
const ADMITTED_NS: u64 = 60_000 * MS;
/// How long users still arrive after the end of all faults. This tests the order of admission in a healthy
/// cluster.
const ARRIVALS_NS: u64 = 10_000 * MS;
/// When the portals are slow, in a third of the runs.
const SLOW_NS: Range<u64> = 10_000 * MS..20_000 * MS;
/// Answers of the portal that a front-end sees each time a user with a seat asks.
const ANSWERS: u32 = 4;
const MS: u64 = 1_000_000;

/// Time to live of the pool's leases in the run of a seed. The longer leases outlive most cuts.
pub fn ttl_ms(seed: u64) -> u64 {
    [5_000, 5_000, 20_000][seed as usize % 3]
}

/// Returns the factor for the slots and the users in the run of a seed. Large runs judge hundreds
/// of admissions. In small ones, a single slot decides who enters.
fn scale(seed: u64) -> u64 {
    [16, 24, 12, 20, 1][seed as usize % 5]
}

/// Returns the region of a front-end. Three front-ends share one region, the fourth has its own.
pub fn region(front_end: u64) -> &'static str {
    match front_end % 4 {
        3 => "south",
        _ => "north",
    }
}

/// The pool's rules: the classes, and sessions that end after [`POLL_TIMEOUT_S`] without a sign of the user.
pub fn rules() -> v1::SetRules {
    let classes = CLASSES.map(|name| v1::Class {
        name: name.into(),
        priority: match name {
            LAST => v1::ClassPriority::Last.into(),
            _ => v1::ClassPriority::Normal.into(),
        },
        ..v1::Class::default()
    });
    let session = v1::SessionRules {
        idle_s: Some(POLL_TIMEOUT_S),
        ..v1::SessionRules::default()
    };
    v1::SetRules {
        pool: POOL.into(),
        rules: Some(v1::Rules {
            classes: classes.into(),
            session: Some(session),
            ..v1::Rules::default()
        }),
    }
}

/// Sets the mode of the parents' class.
pub fn set_parents_mode(mode: v1::Mode) -> v1::SetMode {
    v1::SetMode {
        pool: POOL.into(),
        region: String::new(),
        class: CLASSES[usize::from(PARENTS)].into(),
        mode: mode.into(),
        reason: "after school".into(),
    }
}

/// All users. Cheap to clone.
#[derive(Clone)]
pub struct Crowd(Arc<Mutex<Inner>>);

struct Inner {
    random: fastrand::Rng,
    trace: Trace,
    keys: Keys,
    front_ends: BTreeMap<u64, FrontEndState>,
    users: BTreeMap<u64, User>,
    tickets: BTreeMap<u64, Ticket>,
    /// Waiting users: (ticket, front-end) and the user's number in the history.
    waits: BTreeMap<(u64, u64), u64>,
    /// The class in which a front-end has or claims a ticket, by (ticket, front-end). After an
    /// outage two front-ends can have one ticket, and a change of class reaches only one of them.
    classes: BTreeMap<(u64, u64), u8>,
    /// (ticket, front-end) for each front-end that has a user, waiting or seated.
    present: BTreeSet<(u64, u64)>,
    /// Those of `present` that had the user when a front-end that was cut off took the ticket at
    /// its word, including that front-end. The cluster may never hear that they have the user.
    unconfirmed: BTreeSet<(u64, u64)>,
    /// The front-end where each ticket has a seat.
    seats: BTreeMap<u64, u64>,
    arrived: u64,
    waited: u64,
    next_ns: u64,
    /// The average time between two arrivals at [`scale`] 1.
    gap_ms: u64,
    scale: u64,
    /// Factor for the time between two arrivals.
    slowness: u64,
    /// Time to live of a lease.
    ttl_ns: u64,
    healed_ns: Option<u64>,
    /// Whether the portals are slow for some time.
    has_slow_portals: bool,
    /// When the class of the parents was closed. `None` if it is open, and `u64::MAX` while the operator changes it.
    closed_ns: Option<u64>,
}

#[derive(Debug, Clone, Copy, Default)]
struct FrontEndState {
    /// When the front-end's right to use its slots ends.
    until_ns: u64,
    /// The second that it gives to new arrivals.
    second: u32,
}

#[derive(Debug, Clone, Copy)]
struct Ticket {
    /// The arrival second on the ticket.
    second: u32,
    /// The class on the ticket, as an index into [`CLASSES`].
    class: u8,
    /// Whether a front-end has reported that the user lost the place or the seat.
    dropped: bool,
    /// Whether the user has ever had a seat.
    admitted: bool,
}

struct User {
    front_end: u64,
    /// Index into [`CLASSES`]. The ticket has it after the next answer to a waiting user.
    class: u8,
    /// Until then, only the user's page asks. It keeps the place, but can't take a seat.
    away_until_ns: u64,
    /// The ticket's id and the current token, once the user has them.
    ticket: Option<(u64, String)>,
    /// When the user asks next.
    next_poll_ns: u64,
    /// When the user gives up waiting.
    gives_up_ns: u64,
    /// Whether the user then stops asking without telling the front-end.
    silently: bool,
    session_ns: u64,
    /// When the user leaves. `None` before admission.
    leaves_ns: Option<u64>,
    /// Whether the front-end refused the token at the last attempt.
    refused: bool,
}

impl Crowd {
    /// Creates a crowd for these front-ends. The first user has yet to arrive.
    pub fn new(seed: u64, trace: Trace, keys: Keys, front_ends: impl Iterator<Item = u64>) -> Self {
        let mut random = fastrand::Rng::with_seed(seed ^ 0xc0d);
        let ttl_ns = ttl_ms(seed) * MS;
        let gap_ms = [500, 800, 1_600][random.usize(0..3)];
        Self(Arc::new(Mutex::new(Inner {
            gap_ms,
            scale: scale(seed),
            // A slot takes two round trips to reach the next user. With sessions of a second or
            // two, a distant portal thus serves a third as many.
            slowness: if Distances::of(seed).are_long() { 3 } else { 1 },
            ttl_ns,
            // In a small run the limits rise by themselves, too slowly for many users.
            has_slow_portals: match scale(seed) {
                1 => gap_ms == 1_600,
                _ => random.u32(0..3) == 0,
            },
            random,
            trace,
            keys,
            front_ends: front_ends
                .map(|front_end| (front_end, FrontEndState::default()))
                .collect(),
            users: BTreeMap::new(),
            tickets: BTreeMap::new(),
            waits: BTreeMap::new(),
            classes: BTreeMap::new(),
            present: BTreeSet::new(),
            unconfirmed: BTreeSet::new(),
            seats: BTreeMap::new(),
            arrived: 0,
            waited: 0,
            next_ns: 0,
            healed_ns: None,
            closed_ns: None,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets until when a front-end may use its slots.
    pub fn may_use(&self, front_end: u64, until_ns: u64) {
        self.lock()
            .front_ends
            .entry(front_end)
            .or_default()
            .until_ns = until_ns;
    }

    /// The pool's capacity.
    pub fn capacity(&self) -> u64 {
        CAPACITY * self.lock().scale
    }

    /// Slots that a region's front-ends share as their reserve.
    pub fn reserve(&self) -> u64 {
        RESERVE * self.lock().scale
    }

    /// Whether the operator has to lift the limits of slow portals after the faults. They rise by
    /// at most 5 % in 5 s, so the users of a large run would wait for minutes.
    pub fn needs_limits_lifted(&self) -> bool {
        let inner = self.lock();
        inner.has_slow_portals && inner.scale > 1
    }

    /// Time to live of the pool's leases.
    pub fn ttl_ms(&self) -> u64 {
        self.lock().ttl_ns / MS
    }

    /// Sets when the class of the parents was closed. `None` if it is open, and `u64::MAX` while the operator changes it.
    ///
    /// Until it opens, the history has no waiting parents, because their order doesn't count.
    pub fn set_closed(&self, closed_ns: Option<u64>) {
        let inner = &mut *self.lock();
        inner.closed_ns = closed_ns;
        let waits: Vec<(u64, u64)> = inner.waits.keys().copied().collect();
        for (ticket, front_end) in waits {
            if inner.is_closed(ticket) {
                inner.waits_no_more(ticket, front_end, false);
            }
        }
    }

    /// Notes that all faults are over.
    pub fn healed(&self) {
        self.lock().healed_ns = Some(system_calls::now_ns());
    }

    /// Whether all faults are over.
    pub fn is_healed(&self) -> bool {
        self.lock().healed_ns.is_some()
    }

    /// Notes that a front-end has died. Its users lose their places and seats there.
    pub fn front_end_died(&self, front_end: u64) {
        let inner = &mut *self.lock();
        let here: Vec<u64> = inner
            .waits
            .keys()
            .filter(|key| key.1 == front_end)
            .map(|key| key.0)
            .collect();
        for ticket in here {
            inner.waits_no_more(ticket, front_end, false);
        }
        inner.seats.retain(|_, at| *at != front_end);
        inner.classes.retain(|(_, at), _| *at != front_end);
        inner.present.retain(|(_, at)| *at != front_end);
        inner.unconfirmed.retain(|(_, at)| *at != front_end);
        inner.front_ends.entry(front_end).or_default().until_ns = 0;
    }

    /// Handles an event of a front-end's queue, which gives `second` to new arrivals.
    pub fn handle_event(&self, front_end: u64, event: Event, second: Option<u32>) {
        let inner = &mut *self.lock();
        let state = inner.front_ends.entry(front_end).or_default();
        state.second = second.unwrap_or(state.second);
        let ticket = event.user().id;
        match event {
            Event::Called(_) => inner.record_seat(ticket, front_end),
            Event::Adopted(_) => {
                inner.trace.count("ticket taken over");
                inner.record_takeover(ticket, front_end);
                inner.waits(ticket, front_end);
            }
            Event::Moved(_) => inner.record_departure(ticket, front_end),
            Event::Ended(..) | Event::Abandoned(_) => {
                inner.record_departure(ticket, front_end);
                if let Some(ticket) = inner.tickets.get_mut(&ticket) {
                    ticket.dropped = true;
                }
            }
            Event::Notice(..) => {}
        }
    }

    /// Lets all users of a front-end act who are due. Returns whether no user can come to it any more.
    pub fn serve(&self, front_end: u64, queue: &FrontEnd) -> bool {
        let inner = &mut *self.lock();
        let now_ns = system_calls::now_ns();
        inner.front_ends.entry(front_end).or_default().second = queue.status().second;
        inner.add_arrivals(now_ns);
        let due = inner.users.iter().filter(|(_, user)| {
            let elsewhere =
                user.front_end != front_end && region(user.front_end) == region(front_end);
            let waits_ns = if elsewhere { ANSWER_NS } else { 0 };
            (user.front_end == front_end || elsewhere) && user.next_poll_ns + waits_ns <= now_ns
        });
        let due: Vec<u64> = due.map(|(&user, _)| user).collect();
        for number in due {
            if let Some(mut user) = inner.users.remove(&number) {
                if user.front_end != front_end && user.ticket.is_some() {
                    inner.trace.count("ticket taken to another front-end");
                }
                user.front_end = front_end;
                if inner.act(&mut user, queue, now_ns) {
                    inner.users.insert(number, user);
                }
            }
        }
        let comes = inner
            .healed_ns
            .is_none_or(|healed_ns| now_ns < healed_ns + ARRIVALS_NS);
        !comes
            && !inner
                .users
                .values()
                .any(|user| region(user.front_end) == region(front_end))
    }

    /// Reports a failure if some user was not admitted in time.
    pub fn check_admissions(&self) {
        let inner = &mut *self.lock();
        let now_ns = system_calls::now_ns();
        let Some(healed_ns) = inner.healed_ns else {
            return;
        };
        if now_ns < healed_ns + ADMITTED_NS
            || inner.users.values().all(|user| user.leaves_ns.is_some())
        {
            return;
        }
        let left = inner.users.values().filter(|user| user.leaves_ns.is_none());
        let left = left.map(|user| format!("{:?} at {}", user.ticket, user.front_end));
        let left = left.collect::<Vec<_>>().join(", ");
        inner
            .trace
            .failed(format!("users were not admitted in time: {left}"));
        inner.users.clear();
    }
}
