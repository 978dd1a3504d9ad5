//! Which of this gate's seats other gates may be honouring, and the slots held back for that.
//!
//! A reader's copy is a cache with a lease. The slot of an ended session is free once each reader
//! has acknowledged the end, or its copy of the seat has expired.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::ms;

/// A gate that is within reach pulls five times meanwhile. A wrong guess only makes others wait.
pub const OVERDUE: Duration = Duration::from_millis(500);

/// The gates that copy this one's seats.
#[derive(Debug, Default)]
pub struct Readers {
    pub all: BTreeMap<u32, Reader>,
    /// Ended sessions whose slot is held back, each with the time to check it again.
    held: BTreeMap<u64, u64>,
    /// The same, by that time.
    due: BTreeSet<(u64, u64)>,
    /// The sessions among them that ended because no lease covered them.
    uncovered: Vec<u64>,
    /// Inherited slots without a known session. They count as in use while readers are in doubt.
    pub unexplained: u64,
    /// The last time that the queue was given.
    pub now: Duration,
}

/// One gate that copies this one's seats. Times are milliseconds on this gate's clock.
#[derive(Debug, Default)]
pub struct Reader {
    /// Whether the cluster knows of the reader. Until then it gets no seats: a return would free
    /// their slots.
    pub is_registered: bool,
    /// The whole copy has expired by then.
    pub expires_ms: u64,
    /// Until then, it may honour seats that this gate has inherited and knows nothing of.
    pub in_doubt_until_ms: u64,
    /// Seats that it may have, each with the time by which it has expired.
    pub has: BTreeMap<u64, u64>,
    /// The seats that it has yet to acknowledge for the first time.
    pub unconfirmed: BTreeSet<u64>,
    /// Seats whose state it has yet to get.
    pub changed: BTreeSet<u64>,
    /// Whether the reader has every seat that is not in `changed`.
    pub is_tracked: bool,
    /// Whether it has emptied its copy since `has` began. It may have one from an earlier lease.
    pub is_reset: bool,
    /// Number of the last answer or 0, and its seats and ends until they are acknowledged.
    pub number: u64,
    pub sent: (Vec<u64>, Vec<u64>),
    /// Whether that answer completed its copy, and whether it has acknowledged such an answer.
    pub sent_all: bool,
    pub has_copy: bool,
    /// When it sent its last pull that left no record behind. A cut delivers old ones as it heals.
    pub heard_ms: u64,
    /// When it last got the queue.
    pub told_waiting_ms: u64,
}

impl Reader {
    /// Forgets an expired copy. Its slots may be in use again, so no later answer may extend it.
    pub fn expire(&mut self, now: Duration) {
        if self.expires_ms <= ms(now) && !self.has.is_empty() {
            (self.has, self.changed, self.sent, self.has_copy) = Default::default();
            (self.is_tracked, self.is_reset, self.number) = (false, false, 0);
            self.unconfirmed.clear();
        }
    }

    /// Whether it may still honour inherited seats that this gate knows nothing of.
    pub fn is_in_doubt(&self, now: Duration) -> bool {
        ms(now) < self.in_doubt_until_ms
    }

    pub fn has_confirmed(&self, id: u64) -> bool {
        self.has.contains_key(&id) && !self.unconfirmed.contains(&id)
    }

    /// Returns the seats whose current state it has yet to acknowledge.
    pub fn pending(&self) -> impl Iterator<Item = u64> {
        self.changed.iter().chain(&self.sent.0).copied()
    }

    /// Returns the time by which a seat has expired at the reader.
    fn until_ms(&self, id: u64) -> u64 {
        self.has.get(&id).map_or(0, |it| self.expires_ms.min(*it))
    }

    /// Notes that the reader may honour a seat until a time.
    pub fn lend(&mut self, id: u64, until_ms: u64) {
        if !self.has.contains_key(&id) {
            self.unconfirmed.insert(id);
        }
        let until = self.has.entry(id).or_default();
        *until = until_ms.max(*until);
    }
}

impl Readers {
    /// Notes that a session has begun or changed.
    pub fn note_change(&mut self, id: u64) {
        for reader in self.all.values_mut().filter(|reader| reader.is_tracked) {
            reader.changed.insert(id);
        }
    }

    pub fn all_have(&self, id: u64) -> bool {
        self.all.values().all(|it| it.has_confirmed(id))
    }

    /// Notes the end of a session. Returns whether its slot is held back.
    pub fn note_end(&mut self, id: u64) -> bool {
        for reader in self.all.values_mut() {
            match reader.has.contains_key(&id) {
                true => reader.changed.insert(id),
                false => reader.changed.remove(&id),
            };
        }
        self.hold(self.now, id)
    }

    fn hold(&mut self, now: Duration, id: u64) -> bool {
        let until = self.all.values().map(|it| it.until_ms(id)).max();
        let Some(until) = until.filter(|&until| until > ms(now)) else {
            return false;
        };
        self.held.insert(id, until);
        self.due.insert((until, id));
        true
    }

    /// Stops holding a slot back for a seat, and returns whether it was.
    pub fn unhold(&mut self, id: u64) -> bool {
        let until = self.held.remove(&id);
        until.is_some_and(|until| self.due.remove(&(until, id)))
    }

    /// Frees the slots of those of these seats that no reader has any more, and counts them.
    pub fn release(&mut self, now: Duration, ids: impl IntoIterator<Item = u64>) -> u64 {
        let free = |&id: &u64| self.unhold(id) && !self.hold(now, id);
        ids.into_iter().filter(free).count() as u64
    }

    /// Frees the slots that no copy needs any more, and counts them.
    pub fn advance(&mut self, now: Duration) -> u64 {
        self.now = now;
        if self.held() == 0 {
            return 0;
        }
        let due = self.due.range(..=(ms(now), u64::MAX));
        let ids: Vec<u64> = due.map(|&(_, id)| id).collect();
        let mut free = self.release(now, ids);
        if !self.in_doubt() {
            free += std::mem::take(&mut self.unexplained);
        }
        free
    }

    /// Forgets all copies, and counts the slots that come free.
    pub fn reset(&mut self) -> u64 {
        let old = std::mem::take(self);
        let fresh = old.all.keys().map(|&issuer| (issuer, Reader::default()));
        (self.all, self.now) = (fresh.collect(), old.now);
        old.held()
    }

    /// Forgets a reader that has stopped, and counts the slots that come free.
    pub fn remove(&mut self, now: Duration, issuer: u32) -> u64 {
        let reader = self.all.remove(&issuer);
        reader.map_or(0, |reader| self.release(now, reader.has.into_keys()))
    }

    /// Slots that count as in use without a user.
    pub fn held(&self) -> u64 {
        self.held.len() as u64 + self.unexplained
    }

    /// Whether the slot of an ended session is held back.
    pub fn holds(&self, id: u64) -> bool {
        self.held.contains_key(&id)
    }

    /// Notes that a session has ended because no lease covered it.
    pub fn note_uncovered(&mut self, id: u64) {
        self.uncovered.push(id);
    }

    /// Counts the slots that are still held back for such sessions.
    pub fn count_uncovered(&mut self) -> u64 {
        self.uncovered.retain(|id| self.held.contains_key(id));
        self.uncovered.len() as u64
    }

    /// Whether a reader may honour an inherited seat whatever this gate tells it.
    pub fn doubts(&self, id: u64) -> bool {
        let mut readers = self.all.values();
        readers.any(|it| it.is_in_doubt(self.now) && it.unconfirmed.contains(&id))
    }

    /// Whether an overdue reader may have let a seat's user through.
    pub fn may_have_seen(&self, id: u64) -> bool {
        let unheard = |it: &Reader| it.heard_ms + ms(OVERDUE)..it.until_ms(id);
        self.all
            .values()
            .any(|it| unheard(it).contains(&ms(self.now)))
    }

    /// Whether some reader may honour inherited seats that this gate knows nothing of.
    pub fn in_doubt(&self) -> bool {
        let mut readers = self.all.values();
        readers.any(|it| it.is_in_doubt(self.now))
    }
}
