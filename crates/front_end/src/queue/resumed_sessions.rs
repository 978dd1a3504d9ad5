//! Sessions that continue after a restart of the front-end.
//!
//! A restarted front-end resumes its lease, whose slots still carry sessions, but it knows no users. It keeps those slots
//! for a while. A user who shows a token from before the restart is claimed from the cluster first, because they may
//! have gone to another front-end meanwhile. Then they get one of the kept slots.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quota::SessionRules;
use serde::{Deserialize, Serialize};

use super::recent::Gone;
use super::slab::{NONE, State};
use super::{Hold, MAX_USERS, Modes, Queue, ms};
use crate::tokens::{AHEAD_S, TOKEN_LIFE_S};

/// Longest time for which slots are kept for users who have yet to come back, in seconds. A shorter idle limit applies
/// first. Users who have gone to another front-end wait there until these slots are free.
pub const BACK_WITHIN_S: u32 = 120;
/// Maximum number of departed users to remember: those whose token may be from before the restart, and all others.
const MAX_GONE: (usize, usize) = (1 << 18, 1 << 16);
/// Most users at work that the lease file lists. It is written twice a second.
const MAX_AT_WORK: usize = 20_000;

/// Users who are at work, by id, with the second until which their limits wait.
pub(crate) type AtWork = BTreeMap<u64, u32>;

/// Sessions from before a restart.
#[derive(Debug, Default)]
pub struct ResumedSessions {
    /// Whether the front-end has resumed a lease.
    resumed: bool,
    /// Second in which this process began to serve. The earlier process's clock may have been ahead of it.
    since_s: Option<u32>,
    /// Slots of sessions whose users have not come back yet.
    awaited: u64,
    until_s: u32,
    /// Users whose slots are kept beyond `until_s`: a pupil in a quiz may long be silent.
    at_work: AtWork,
    /// Users who have come back with a seat since the last grant.
    returned: Vec<u64>,
    /// Users whose place came from the lease file and who have yet to show, and whether each had a slot.
    pub(super) listed: BTreeMap<u64, bool>,
    /// When this process last ticked, and the second before which no waiting user times out.
    pub(super) awake: Option<Duration>,
    pub(super) spared_until_s: u32,
    /// Users who have left since the restart. Their tokens are used up.
    gone: [Gone; 2],
}

/// The part of a queue that the next process takes over.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedQueue {
    /// Slots of the lease; 0 if it has expired.
    pub slots: u64,
    /// They are usable before this time.
    pub deadline: Duration,
    /// Slots with an open session.
    pub in_use: u64,
    /// Slots usable without a lease.
    pub reserve: u64,
    /// Which users may enter.
    pub modes: Modes,
    /// How long sessions may last.
    pub session: SessionRules,
}

impl ResumedSessions {
    /// Slots kept for users who have not come back yet.
    pub fn awaited(&self) -> u64 {
        self.awaited
    }

    /// Whether an unknown user may be from before the restart.
    pub fn may_include(&self, id: u64) -> bool {
        self.resumed && !self.gone.iter().any(|gone| gone.contains(id))
    }

    /// Whether a token or an arrival of this second may be from before the restart.
    fn covers(&self, second: u32) -> bool {
        let last = |since: u32| since.saturating_add(AHEAD_S);
        self.since_s.is_none_or(|since| second <= last(since))
    }

    /// Remembers that a user has left, who arrived in this second.
    pub fn note_left(&mut self, id: u64, second: u32) {
        if !self.resumed {
            return;
        }
        self.at_work.remove(&id);
        let covered = self.covers(second);
        let [before, since] = &mut self.gone;
        match covered {
            true => before.note(id, MAX_GONE.0),
            false => since.note(id, MAX_GONE.1),
        }
    }

    /// Notes that a user has come back with a seat. The next grant seats them.
    pub fn note_returned(&mut self, id: u64) {
        if self.awaited > 0 && self.returned.len() < MAX_USERS as usize {
            self.returned.push(id);
        }
    }

    /// Stops keeping a slot for a user's work, and returns the hold that their session had.
    pub(super) fn take_work(&mut self, id: u64) -> Option<Hold> {
        let until_s = self.at_work.remove(&id)?;
        Some(Hold::Work { at_ms: 0, until_s })
    }

    /// Takes one of the kept slots, and returns whether there was one.
    pub fn take_slot(&mut self) -> bool {
        let is_left = self.awaited > 0;
        self.awaited -= u64::from(is_left);
        is_left
    }

    /// Gives up the kept slots, because the lease has ended.
    pub fn lose_slots(&mut self) {
        self.awaited = 0;
        self.returned.clear();
    }
}

impl Queue {
    /// Takes over the arrival time of another front-end, while this one has no users. After an
    /// outage the others are ahead of cluster time, and their users would wait for this one.
    pub(crate) fn catch_up(&mut self, now: Duration, arrivals: Duration) {
        if self.users.len() == 0
            && let Some(skipped_s) = self.clock.catch_up(now, arrivals)
        {
            let resumed = &mut self.resumed;
            resumed.since_s = resumed.since_s.map(|it| it.saturating_add(skipped_s));
            resumed.until_s = resumed.until_s.saturating_add(skipped_s);
        }
    }

    /// Goes on where an earlier process has stopped. The queue keeps the slots in use for a while, for users who show a
    /// seat from before the restart. `cluster` is the cluster time now.
    pub fn resume(&mut self, now: Duration, cluster: Duration, saved: SavedQueue) {
        self.clock.learn(now, now, ms(cluster));
        (self.slots.leased, self.slots.deadline) = (saved.slots, saved.deadline);
        (self.slots.reserve, self.slots.reserve_granted) = (saved.reserve, saved.reserve);
        self.modes = saved.modes;
        self.limits.rules = saved.session;
        self.resumed = ResumedSessions {
            resumed: true,
            awaited: saved.in_use,
            until_s: NONE,
            ..ResumedSessions::default()
        };
    }

    /// Returns the part that the next process takes over.
    pub fn saved(&self) -> SavedQueue {
        SavedQueue {
            slots: self.slots.leased,
            deadline: self.slots.deadline,
            in_use: self.slots.seats.usage().in_use + self.resumed.awaited,
            reserve: self.slots.reserve,
            modes: self.modes.clone(),
            session: self.limits.rules,
        }
    }

    /// Returns the users at work, for the next process.
    pub(crate) fn saved_work(&self) -> AtWork {
        let seated = self
            .limits
            .holds
            .iter()
            .filter_map(|(&id, hold)| match *hold {
                Hold::Work { until_s, .. } => Some((id, until_s)),
                Hold::Logout { .. } => None,
            });
        let awaited = self
            .resumed
            .at_work
            .iter()
            .map(|(&id, &until_s)| (id, until_s));
        let now_s = self.waits.arrivals.second();
        let current = seated
            .chain(awaited)
            .filter(|&(_, until_s)| now_s < until_s);
        current.take(MAX_AT_WORK).collect()
    }

    /// Takes over the users who were at work. Call this after [`Queue::resume`].
    pub(crate) fn resume_work(&mut self, at_work: AtWork) {
        self.resumed.at_work = at_work;
    }

    /// Whether a slot is kept for this user, who was at work before the restart.
    pub fn awaits_work(&self, id: u64) -> bool {
        let until_s = self.resumed.at_work.get(&id);
        until_s.is_some_and(|&until_s| self.waits.arrivals.second() < until_s)
    }

    /// Whether a token that this front-end issued belongs to a user from before a restart, who has to be claimed first.
    pub(crate) fn may_be_resumed(&self, id: u64, issued_s: u32) -> bool {
        self.resumed.covers(issued_s)
            && self.resumed.may_include(id)
            && self.users.find(id).is_none()
    }

    /// Starts to serve after a restart, because the cluster has answered or no node does. This sets how long slots are
    /// kept.
    pub(super) fn start_resumed(&mut self, now_s: u32) {
        let resumed = &mut self.resumed;
        if resumed.resumed && resumed.since_s.is_none() {
            resumed.since_s = Some(now_s);
            let idle = self.limits.rules.idle_s.unwrap_or(NONE);
            resumed.until_s = now_s.saturating_add(idle.min(BACK_WITHIN_S));
        }
    }

    /// Keeps inherited slots for users who show a seat, if this process has resumed a lease.
    /// Returns whether it has.
    pub(crate) fn await_seats(&mut self, now: Duration, slots: u64) -> bool {
        let Some(now_s) = self.clock.second(now).filter(|_| self.resumed.resumed) else {
            return false;
        };
        let idle = self.limits.rules.idle_s.unwrap_or(NONE);
        self.resumed.until_s = now_s.saturating_add(idle.min(BACK_WITHIN_S));
        self.resumed.awaited = self.resumed.awaited.saturating_add(slots);
        true
    }

    /// Updates the number of kept slots after a grant.
    pub(super) fn update_awaited(&mut self, now_s: u32) {
        self.start_resumed(now_s);
        let resumed = &mut self.resumed;
        let rest = self
            .slots
            .leased
            .saturating_sub(self.slots.seats.usage().in_use);
        resumed.awaited = resumed.awaited.min(rest);
    }

    /// Releases one kept slot for each user who has come back, and returns those users.
    pub(super) fn take_returned(&mut self) -> Vec<u32> {
        // A seat that no copy lists may have ended, and its slot may be another user's.
        if self.readers.in_doubt() {
            return Vec::new();
        }
        let mut ids = std::mem::take(&mut self.resumed.returned);
        // A user who has moved to another gate and back is listed twice.
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(*id));
        if self.waits.arrivals.second() >= self.resumed.until_s && !self.resumed.at_work.is_empty()
        {
            ids.retain(|id| self.resumed.at_work.contains_key(id));
        }
        let mut returned = Vec::new();
        for id in ids {
            let at = self.users.find(id);
            let at = at.filter(|&at| self.users[at].state == State::Waiting);
            if let Some(at) = at.filter(|_| self.resumed.awaited > 0) {
                self.resumed.awaited -= 1;
                returned.push(at);
            }
        }
        returned
    }

    /// Seats the users who have come back, on the slots that were kept for them.
    pub(super) fn seat_returned(&mut self, now: Duration, now_s: u32, returned: Vec<u32>) {
        for at in returned {
            if !self.slots.seats.admit(|| now) {
                return;
            }
            self.seat_on_counted_slot(at, now_s);
        }
    }

    /// Seats the users who have come back, without waiting for the next grant.
    pub(crate) fn seat_returned_now(&mut self, now: Duration) {
        let is_due = !self.resumed.returned.is_empty() && now < self.slots.deadline;
        let Some(now_s) = self.clock.second(now).filter(|_| is_due) else {
            return;
        };
        for at in self.take_returned() {
            self.slots.seats.add(1);
            self.seat_on_counted_slot(at, now_s);
        }
        self.slots.open_if_cut_off(self.resumed.awaited());
    }

    /// Seats a waiting user on a slot that is counted as in use already.
    pub(crate) fn seat_on_counted_slot(&mut self, at: u32, now_s: u32) {
        self.users.dequeue(at);
        self.users.clear_deadline(at);
        self.start_session(at, now_s);
    }

    /// Frees the kept slots once their time is over. Forgets the restart once all earlier tokens have expired.
    pub(super) fn expire_resumed(&mut self, now_s: u32) {
        if now_s >= self.resumed.until_s && self.resumed.awaited > 0 && !self.readers.in_doubt() {
            let resumed = &mut self.resumed;
            resumed.at_work.retain(|_, until_s| now_s < *until_s);
            resumed.awaited = resumed.awaited.min(resumed.at_work.len() as u64);
            self.slots.open_if_cut_off(self.resumed.awaited());
        }
        let over = |since: u32| since.saturating_add(AHEAD_S).saturating_add(TOKEN_LIFE_S);
        if self
            .resumed
            .since_s
            .is_some_and(|since| now_s >= over(since))
        {
            self.resumed = ResumedSessions::default();
        }
    }

    /// Slots kept for users who have not come back yet, once a grant has confirmed that the lease continues.
    pub(crate) fn awaited_slots(&self) -> u64 {
        self.resumed.since_s.map_or(0, |_| self.resumed.awaited)
    }
}
