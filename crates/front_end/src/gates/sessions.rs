//! Writes the records of sessions: for this gate's requests, and for what other gates tell.

use std::time::Duration;

use super::Gate;
use crate::queue::records::{End, Record};
use crate::queue::slab::{Entry, NONE};
use crate::queue::{Hold, Phase, Stay, Step, UserKey, ms};

impl Gate {
    /// Returns a session's record. For this gate's own sessions, the queue has the newest values.
    pub fn record(&self, id: u64) -> Record {
        let (queue, stored) = (&self.queue, self.queue.records.get(id));
        queue.find_seated(id).map_or(stored, |at| {
            let user = &queue.users[at];
            let own = Record::new(id, user.seen).with_stay(queue.limits.stay(user));
            let is_known = !self.new_seats.contains_key(&id);
            stored.merge(Record { is_known, ..own })
        })
    }

    /// Merges a record, acts on what it changes, and passes that on. `from` has it already.
    pub(super) fn write(&mut self, now: Duration, record: Record, from: Option<u32>) {
        let (id, before) = (record.id, self.record(record.id));
        let after = before.merge(record);
        if after == before {
            return;
        }
        // A flood of strangers leaves no records. But another gate may have taken a loan over.
        let is_plain = after.person.is_none() && after.hold.is_none();
        if self.address.is_some() && !(is_plain && self.queue.is_loan(id)) {
            // The exact second of a request matters only where the session's slot is.
            let (is_news, keeper) = (self.is_news(before, after), self.keeper_of(now, id));
            let is_for = |gate| Some(gate) != from && (is_news || Some(gate) == keeper);
            self.queue.records.merge(after);
            self.queue.records.tell(id, is_for);
        }
        if after.gist() != before.gist() {
            self.queue.unsettled.note(id);
        }
        // A user who still waits for a new slot here takes the hold along into the seat.
        if let Some(at) = self.queue.users.find(id) {
            self.queue.set_stay(at, after.stay());
        }
        if after.is_logged_out() {
            self.copies.remove(id);
            self.queue.leave(now, id);
        } else if let Some(at) = self.queue.find_seated(id) {
            self.queue.set_seen(at, after.seen_s.min(self.second(now)));
        } else if after.end.is_some() {
            self.queue.hand_over(id);
        } else if after.seen_s > before.seen_s.max(self.second(now).saturating_sub(2)) {
            self.seek_slot(now, id);
        }
        if after.person != before.person || id == UserKey::of(id).number() {
            self.end_twins(now, id);
        }
    }

    /// Whether every gate should hear of a change, because any of them may become the heir.
    pub(super) fn is_news(&self, before: Record, after: Record) -> bool {
        after.gist() != before.gist() || self.queue.limits.round_up(before.seen_s) < after.seen_s
    }

    /// Ends a session or a place that this gate has or honours. Returns whether there was one.
    pub fn leave(&mut self, now: Duration, id: u64) -> bool {
        // Only other gates could take a place over.
        let may_return = |it: &Entry| it.start != NONE || !self.peers.is_empty();
        if self.queue.users.get(id).is_some_and(may_return) || self.is_let_in(now, id) {
            self.log_out(now, id);
            return true;
        }
        self.queue.leave(now, id)
    }

    /// Ends a session or a place, whichever gate has it.
    pub fn log_out(&mut self, now: Duration, id: u64) {
        self.list_age.last_logout = Some(now);
        let tombstone = Record::new(id, self.second(now)).with_end(End::LoggedOut);
        self.write(now, tombstone, None);
    }

    /// Logs out if records reach every front-end, and returns whether it has. Others know claims.
    pub fn bury(&mut self, now: Duration, id: u64) -> bool {
        let has_met = self.peers().any(|it| it.1.pulled.is_some());
        let is_shared = has_met && self.queue.claims.is_among_gates;
        if is_shared {
            self.log_out(now, id);
        }
        is_shared
    }

    /// Notes whose place or session this is. Their other devices find a session at any gate.
    pub fn note_person(&mut self, now: Duration, id: u64, person: u64) {
        let mut record = self.record(id);
        let is_new = record.person.replace(person).is_none() && self.address.is_some();
        if is_new && self.is_let_in(now, id) {
            self.write(now, record, None);
        } else if is_new && self.queue.users.find(id).is_some() {
            self.queue.records.merge(record);
            self.end_twins(now, id);
        }
    }

    /// Returns how a session that this gate has or honours stands to its time limit.
    pub fn phase(&self, now: Duration, id: u64) -> Option<Phase> {
        let (limit_s, stay) = self.limit_and_stay(now, id)?;
        let grace = self.queue.limits.grace;
        Some(grace.phase(limit_s, stay, self.second(now)))
    }

    /// Notes a step of a user who is in, and returns the session's phase after it.
    pub fn take_step(&mut self, now: Duration, id: u64, step: Step) -> Option<Phase> {
        let (_, mut stay) = self.limit_and_stay(now, id)?;
        let mut at_ms = ms(self.queue.cluster_time(now)?);
        match stay.hold {
            // The gate of the last step may be ahead of this one.
            Some(Hold::Work { at_ms: last, .. }) => at_ms = at_ms.max(last.saturating_add(1)),
            // The start of the work may still be on its way here.
            None if step == Step::EndOfWork && !self.queue.is_seated(id) => {
                stay.hold = Some(Hold::Work { at_ms, until_s: 0 });
            }
            _ => {}
        }
        if step == Step::Logout {
            self.list_age.last_logout = Some(now);
        }
        let stay = self.queue.limits.grace.after(stay, step, at_ms);
        self.write(now, Record::new(id, 0).with_stay(stay), None);
        self.phase(now, id)
    }

    pub(super) fn limit_and_stay(&self, now: Duration, id: u64) -> Option<(u32, Stay)> {
        let limit_s = match self.queue.find_seated(id) {
            Some(at) => self.queue.limits.limit(&self.queue.users[at]),
            None => self.copies.honoured(now, id)?.1.ends_s.unwrap_or(NONE),
        };
        Some((limit_s, self.record(id).stay()))
    }
}
