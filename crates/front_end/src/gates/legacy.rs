//! The adapter for gates of releases 0.2.0 and 0.3.0, which tell of events instead of records.

use std::borrow::Cow;
use std::time::Duration;

use quota::Fence;
use quota::limits::MAX_FENCE_LOGOUTS;

use super::Gate;
use super::exchange::PULL_TIMEOUT;
use super::legacy_fields::{Events, Flags, TakenStep};
use super::messages::{Changes, MAX_ROWS, POLLS, Pull, RECORDS, Stage};
use super::promises::PROMISE;
use crate::queue::records::{End, Record};
use crate::queue::{ForeignToken, Hold, LOGOUT_PAGE_S, Step, ms};

impl Pull {
    pub(super) fn is_legacy(&self) -> bool {
        self.version.run == 0
    }
}

impl Gate {
    /// Returns the events that lead to records. A gate that reads records needs none.
    pub(super) fn events_of(&mut self, now: Duration, to: u32, records: &[Record]) -> Events {
        let mut events = Events::default();
        if self.peer_is(to, |it| it.is_reachable() && it.said.protocol >= RECORDS) {
            return events;
        }
        for record @ &Record { id, .. } in records {
            if record.is_logged_out() {
                events.left.push(id);
            }
            if record.end.is_none() && self.keeper_of(now, id) == Some(to) {
                let idle_s = self.second(now).saturating_sub(record.seen_s);
                if u64::from(idle_s) <= PROMISE.as_secs() {
                    events.active.push(id);
                }
                let steps =
                    self.steps_to(record)
                        .map(|(step, at_ms)| TakenStep { id, step, at_ms });
                events.steps.extend(steps);
            }
        }
        events
    }

    fn steps_to(&self, record: &Record) -> impl Iterator<Item = (Step, u64)> + use<> {
        let is_at_work = self.queue.limits.grace.has_open_work(record.stay());
        let hold = record.hold.map(|hold| match hold {
            Hold::Logout { until_s, .. } => (
                Step::Logout,
                u64::from(until_s.saturating_sub(LOGOUT_PAGE_S)) * 1_000,
            ),
            Hold::Work { at_ms, .. } if is_at_work => (Step::Work, at_ms),
            Hold::Work { at_ms, .. } => (Step::EndOfWork, at_ms),
        });
        record
            .is_on_page
            .then_some((Step::Page, 0))
            .into_iter()
            .chain(hold)
    }

    /// Writes the events of an earlier release's pull as records.
    pub(super) fn take_events(&mut self, now: Duration, pull: &Pull) {
        if !pull.is_legacy() {
            return;
        }
        let events = &pull.events;
        self.take_ends(now, pull.from, &events.left, End::LoggedOut);
        for &id in events.active.iter().take(MAX_ROWS) {
            self.write(now, Record::new(id, self.second(now)), Some(pull.from));
        }
        for &TakenStep { id, step, at_ms } in events.steps.iter().take(MAX_ROWS) {
            let stay = self
                .queue
                .limits
                .grace
                .after(self.record(id).stay(), step, at_ms);
            self.write(now, Record::new(id, 0).with_stay(stay), Some(pull.from));
        }
    }

    /// Writes tombstones for a list of ids, which has the newest first.
    pub(super) fn take_ends(&mut self, now: Duration, from: u32, ids: &[u64], end: End) {
        for &id in ids.iter().take(MAX_ROWS).rev() {
            self.write(now, Record::new(id, 0).with_end(end), Some(from));
        }
    }

    /// Completes the answer to an earlier release's pull.
    pub(super) fn add_flags(&self, pull: &Pull, changes: &mut Changes) {
        let has_run_out = |id: &u64| self.record(*id).end == Some(End::RanOut);
        changes.flags = pull.is_legacy().then(|| Flags {
            ran_out: match pull.applied {
                Some(_) => changes.ended.iter().copied().filter(has_run_out).collect(),
                None => self.queue.records.last(End::RanOut),
            },
            is_retiring: self.is_retiring,
            is_joining: self.joining.is_some(),
            is_stopping: self.stopping.is_some(),
            seeks_heir: self.seeks_heir(),
            takes_polls: true,
        });
    }

    /// Returns an answer as this release would have given it.
    pub(super) fn upgrade<'a>(
        &mut self,
        now: Duration,
        from: u32,
        old: &'a Changes,
    ) -> Cow<'a, Changes> {
        let Some(flags) = old.flags.as_ref().filter(|_| old.said.protocol < RECORDS) else {
            return Cow::Borrowed(old);
        };
        self.take_ends(now, from, &flags.ran_out, End::RanOut);
        let mut changes = old.clone();
        changes.said.protocol = if flags.takes_polls { POLLS } else { 0 };
        changes.said.stage = match flags {
            _ if flags.is_retiring => Stage::Retiring,
            _ if flags.is_joining => Stage::Joining,
            _ if flags.seeks_heir => Stage::SeekingHeir,
            _ if flags.is_stopping => Stage::Stopping,
            _ => Stage::Serving,
        };
        // A seat is valid until its idle end, which those gates renew eight times within the limit.
        let (now_s, idle_s) = (
            self.second(now),
            self.queue.limits.rules.idle_s.unwrap_or(0),
        );
        for row in changes.seats.iter_mut().chain(&mut changes.own) {
            let left_s = row.seat.valid_ms.unwrap_or(u32::MAX) / 990 + 2 + (idle_s / 8).min(60);
            row.record.seen_s = now_s.saturating_sub(idle_s.saturating_sub(left_s));
            row.record.is_known = true;
        }
        Cow::Owned(changes)
    }

    /// Adds the logouts of a gate that has stepped aside, for nodes and heirs without records.
    pub(super) fn add_left(&self, fence: &mut Fence, stranded: &[Record]) {
        let left = stranded
            .iter()
            .filter(|it| self.joining.is_some() && it.is_logged_out());
        fence.left = left.take(MAX_FENCE_LOGOUTS).map(|it| it.id).collect();
    }

    /// Stops taking users, and gives up those without a session. A program that was written for
    /// those releases passes them on by itself.
    pub fn retire(&mut self) -> Vec<ForeignToken> {
        self.is_retiring = true;
        self.queue.stop();
        let waiting = Vec::from_iter(self.unseated());
        for user in &waiting {
            self.queue.hand_over(user.id);
        }
        waiting
    }

    /// Whether the slot of an ended session is held back.
    pub fn holds(&self, id: u64) -> bool {
        self.queue.readers.holds(id)
    }

    /// Whether a question has yet to expire. 0.3.0 has no stamps, and dates only questions.
    pub(super) fn is_fresh(&self, now: Duration, sent_ms: u64) -> bool {
        ms(now).saturating_sub(sent_ms) < ms(PULL_TIMEOUT)
    }
}
