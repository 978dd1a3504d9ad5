//! The users of a holder without a queue, and when the pool's limits end their sessions.

use std::collections::BTreeMap;
use std::time::Duration;

use quota::Terms;

use super::Seat;
use super::by_age::ByAge;
use super::demand::Demand;

const NEVER: Duration = Duration::MAX;
/// Least time before an idle end at which users are warned, in seconds.
pub const IDLE_WARNING_S: u32 = 60;
/// After this time without a grant, users are warned of the lease's end.
const SILENT: Duration = Duration::from_secs(5);

/// The slots that cover a holder's seats.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Cover {
    /// The lease's slots, and when they expire.
    pub lease: (u64, Duration),
    /// Slots that can't be renewed, and when they expire.
    pub reclaimed: (u64, Duration),
    /// The lease's target.
    pub target: u64,
    /// When the last grant came.
    pub granted: Duration,
}

impl Cover {
    fn slots(&self, now: Duration) -> u64 {
        let usable = |(slots, until)| if now < until { slots } else { 0 };
        usable(self.lease) + usable(self.reclaimed)
    }
}

/// The cluster's terms, as of the moment at which they were read.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReadTerms {
    /// The terms.
    pub terms: Terms,
    /// The lease's slots at that moment.
    pub slots: u64,
}

#[derive(Debug)]
struct Session {
    seat: Seat,
    began: Duration,
    seen: Duration,
    /// Set once the pool's limit is near.
    ends: Duration,
    /// Set while its slot is a reclaimed one.
    loses_slot: Duration,
}

/// Sessions by the names of their users.
#[derive(Debug, Default)]
pub struct Sessions {
    open: ByAge<Session>,
    /// These users keep their slots until the portal has logged them out.
    ending: BTreeMap<String, Seat>,
    demand: Demand,
    /// Mean length of a session.
    stay: Option<Duration>,
    read: ReadTerms,
    cover: Cover,
}

impl Sessions {
    /// Notes a request, and returns whether its user is in. A new user needs a `seat`.
    pub fn enter(
        &mut self,
        user: &str,
        now: Duration,
        seat: impl FnOnce() -> Option<Seat>,
    ) -> bool {
        if let Some(session) = self.open.get_mut(user) {
            session.seen = now;
            return true;
        }
        if self.is_ending(user) {
            return false;
        }
        let seat = seat();
        self.demand.note(user, now, seat.is_some());
        let session = seat.map(|seat| Session {
            seat,
            began: now,
            seen: now,
            ends: NEVER,
            loses_slot: NEVER,
        });
        session.map(|it| self.open.push(user, it)).is_some()
    }

    /// Frees a user's slot.
    pub fn leave(&mut self, user: &str, now: Duration) {
        self.ending.remove(user);
        self.close(user, now);
    }

    /// Whether the portal still has to log a user out.
    pub fn is_ending(&self, user: &str) -> bool {
        self.ending.contains_key(user)
    }

    /// Frees the slot of a user whom the portal has logged out.
    pub fn ended(&mut self, user: &str) {
        self.ending.remove(user);
    }

    /// Returns a session's time left once its user should be warned, and zero without a session.
    pub fn ends_in(&mut self, user: &str, now: Duration) -> Option<Duration> {
        let Some(session) = self.open.get_mut(user) else {
            return Some(Duration::ZERO);
        };
        let rules = self.read.terms.session;
        let (warning, idle) = (limit(Some(rules.warning_s)), limit(rules.idle_s));
        let near = |end: Duration, notice| Some(end).filter(|it| it.saturating_sub(now) <= notice);
        let idles = session.seen.saturating_add(idle);
        let notice = limit(Some(rules.warning_s.max(IDLE_WARNING_S)));
        let idles = near(idles, notice.min(idle / 2));
        let expires = near(self.cover.lease.1, warning);
        let expires = expires.filter(|_| now > self.cover.granted + SILENT);
        let ends = session.ends.min(session.loses_slot);
        let ends = idles.into_iter().chain(expires).fold(ends, Duration::min);
        (ends < NEVER).then(|| ends.saturating_sub(now))
    }

    /// Ends the sessions that have lost their time or slot. Returns the slots to ask for, with at
    /// most `burst` spare ones.
    pub fn tick(&mut self, now: Duration, cover: Cover, read: ReadTerms, burst: u64) -> u64 {
        (self.cover, self.read) = (cover, read);
        let has_room = self.in_use() < cover.lease.0.min(cover.target) && now < cover.lease.1;
        self.demand.tick(now, self.stay, has_room);
        for user in self.over(now) {
            if let Some(seat) = self.close(&user, now) {
                self.ending.insert(user, seat);
            }
        }
        let users = self.in_use() + self.demand.refused();
        let idle = cover.lease.0.saturating_sub(users);
        users + self.demand.spare(idle, read.terms.spare).min(burst)
    }

    /// Returns the users whom the portal has to log out.
    pub fn ending(&self) -> Vec<String> {
        self.ending.keys().cloned().collect()
    }

    /// Users who have a slot.
    pub fn in_use(&self) -> u64 {
        (self.open.len() + self.ending.len()) as u64
    }

    fn close(&mut self, user: &str, now: Duration) -> Option<Seat> {
        let session = self.open.remove(user)?;
        let length = now.saturating_sub(session.began);
        self.stay = Some(self.stay.map_or(length, |it| (15 * it + length) / 16));
        Some(session.seat)
    }

    fn over(&mut self, now: Duration) -> Vec<String> {
        let (cover, terms) = (self.cover, self.read.terms);
        let (rules, covered) = (terms.session, cover.slots(now));
        let (warning, longest) = (limit(Some(rules.warning_s)), limit(rules.max_s));
        // Each refused user ends one old session, unless only the rate keeps them out.
        let waiting = match cover.target.saturating_sub(self.in_use()) {
            1.. if terms.pace.is_some() => 0,
            room => self.demand.refused().saturating_sub(room),
        };
        let waiting = waiting.saturating_sub(self.ending.len() as u64);
        let unshortened = match terms.shorten {
            0 => u64::MAX,
            debt => self.read.slots.saturating_sub(debt),
        };
        let mut over = Vec::new();
        for (older, (user, session)) in (0..).zip(self.open.iter_mut()) {
            let is_reclaimed = older >= cover.lease.0;
            session.loses_slot = if is_reclaimed {
                cover.reclaimed.1
            } else {
                NEVER
            };
            let length = match older < waiting || older >= unshortened || terms.others_wait {
                true => limit(rules.when_waiting_s).min(longest),
                false => longest,
            };
            if now + warning >= session.began.saturating_add(length) {
                session.ends = session.ends.min(now + warning.min(length));
            }
            let idles = session.seen.saturating_add(limit(rules.idle_s));
            if now >= session.ends.min(idles) || older >= covered {
                over.push(user.to_owned());
            }
        }
        over
    }
}

fn limit(seconds: Option<u32>) -> Duration {
    seconds.map_or(NEVER, |it| Duration::from_secs(it.into()))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::seats::SeatCounter;

    struct Portal {
        sessions: Sessions,
        counter: Arc<SeatCounter>,
        cover: Cover,
        read: ReadTerms,
    }

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    impl Portal {
        /// Users a, b and c have the three slots since the seconds 0, 1 and 2.
        fn full(set: impl FnOnce(&mut Terms)) -> Self {
            let (sessions, counter, mut cover, mut read): (_, Arc<SeatCounter>, Cover, ReadTerms) =
                Default::default();
            (cover.lease, cover.target, read.slots) = ((3, at(1_000)), 3, 3);
            read.terms.session.warning_s = 10;
            set(&mut read.terms);
            counter.open(3, at(1_000));
            let mut portal = Self {
                sessions,
                counter,
                cover,
                read,
            };
            assert!(
                (0..)
                    .zip(["a", "b", "c"])
                    .all(|it| portal.enter(it.1, it.0))
            );
            portal
        }

        fn enter(&mut self, user: &str, at_s: u64) -> bool {
            let seat = || Seat::take(&self.counter, || at(at_s));
            self.sessions.enter(user, at(at_s), seat)
        }

        /// Returns the slots to ask for, and the users to log out.
        fn tick(&mut self, at_s: u64) -> (u64, String) {
            let wanted = self
                .sessions
                .tick(at(at_s), self.cover, self.read, u64::MAX);
            (wanted, self.sessions.ending().concat())
        }

        fn ends_in(&mut self, at_s: u64) -> [Option<u64>; 3] {
            ["a", "b", "c"].map(|it| Some(self.sessions.ends_in(it, at(at_s))?.as_secs()))
        }
    }

    #[test]
    fn each_refused_user_ends_one_old_session_after_a_warning() {
        let mut portal = Portal::full(|it| it.session.when_waiting_s = Some(20));
        assert_eq!(portal.tick(100), (3, "".into()));
        assert!(!portal.enter("d", 100) && !portal.enter("d", 100));
        assert_eq!(portal.tick(100), (4, "".into()));
        assert_eq!(portal.ends_in(104), [Some(6), None, None]);
        assert_eq!(portal.tick(110).1, "a");
        assert!(!portal.enter("d", 110) && !portal.enter("a", 110));
        portal.tick(111);
        assert_eq!(portal.ends_in(111), [Some(0), None, None], "a slow logout");
        portal.sessions.ended("a");
        assert!(portal.enter("d", 111));
        assert_eq!(portal.tick(130).1, "");
    }

    #[test]
    fn debt_shortens_the_newest_and_a_reclaimed_slot_ends_with_its_grant() {
        let mut portal = Portal::full(|it| (it.session.when_waiting_s, it.shorten) = (Some(20), 1));
        portal.tick(100);
        assert_eq!(portal.ends_in(100), [None, None, Some(10)]);
        (portal.cover.lease.0, portal.cover.reclaimed) = (1, (2, at(150)));
        assert_eq!(portal.tick(110).1, "c");
        assert_eq!(portal.ends_in(110), [None, Some(40), Some(0)]);
        assert_eq!(portal.tick(150).1, "bc");
        assert_eq!(portal.ends_in(995)[0], Some(5));
        assert_eq!(portal.tick(1_000).1, "abc");
    }

    #[test]
    fn requests_keep_a_session_from_idling_but_not_beyond_its_maximum() {
        let limits = |it: &mut Terms| (it.session.idle_s, it.session.max_s) = (Some(40), Some(60));
        let mut portal = Portal::full(limits);
        assert!(portal.enter("a", 30));
        portal.tick(30);
        assert_eq!(portal.ends_in(30), [None, Some(11), Some(12)]);
        assert_eq!(portal.tick(50).1, "bc");
        assert_eq!(portal.tick(60).1, "abc");
    }

    #[test]
    fn quiet_holder_asks_only_for_free_spare_slots() {
        let mut portal = Portal::full(|_| {});
        let wanted = [(10, 0), (20, 0), (30, 5), (40, 500)].map(|(at_s, free)| {
            portal.read.terms.spare = free;
            portal.tick(at_s).0
        });
        assert_eq!(wanted, [3, 3, 8, 19]);
    }
}
