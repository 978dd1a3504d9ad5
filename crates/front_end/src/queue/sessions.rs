//! Starts and ends sessions by the pool's session rules.

use std::time::Duration;

use quota::QueueGrant;

use super::records::{End, Record};
use super::slab::{Entry, NONE, State};
use super::{EndReason, Event, Hold, Queue};
use crate::seats::IDLE_WARNING_S;

/// No answer of the same cluster makes its time advance by this much at once.
const JUMP: Duration = Duration::from_secs(10);

impl Queue {
    /// Seats a user who has a slot. If the session began at another front-end, it continues.
    pub(super) fn start_session(&mut self, at: u32, now_s: u32) {
        let entry = &mut self.users[at];
        entry.state = State::Seated;
        if entry.start == NONE {
            entry.start = now_s;
            if !entry.is_loan && entry.is_counted {
                self.reports.tally.count_admitted(entry.class);
            }
        }
        let start = entry.start;
        if let Some(hold) = self.resumed.take_work(entry.id) {
            self.limits.holds.entry(entry.id).or_insert(hold);
        }
        if self.readers.unhold(entry.id) {
            self.slots.seats.release();
        }
        self.users.add_session(at, start);
        if start < self.limits.noticed_until {
            self.apply_when_waiting(at, now_s);
        }
        self.set_session_deadline(at);
    }

    /// Handles a user whose deadline has come: ends the session, drops a user who no longer polls, or sets the next
    /// deadline.
    pub(super) fn check_deadline(&mut self, at: u32, now_s: u32) {
        let entry = self.users[at];
        if entry.state == State::Seated {
            if now_s < self.limits.session_end(&entry) {
                return self.set_session_deadline(at);
            }
            if self.limits.stay(&entry).is_logging_out() {
                self.bury(at, End::LoggedOut);
                self.count_leaving(at);
                return self.remove(at);
            }
            let why = match self.limits.ends(&entry) <= now_s {
                true => self.limits.reason(&entry),
                // The slot would be held back for that gate anyway.
                false if self.readers.may_have_seen(entry.id) => {
                    return self.users.set_deadline(at, now_s + 1);
                }
                false => EndReason::Idle,
            };
            return self.time_out(at, why, now_s);
        }
        if now_s < self.resumed.spared_until_s {
            return self.users.set_deadline(at, self.resumed.spared_until_s);
        }
        let timeout_s = self.settings.poll_timeout_s.unwrap_or(NONE);
        let is_there = entry.seen.saturating_add(timeout_s) > now_s;
        if entry.state == State::Called {
            // The page polls, but its user is away. They get one more chance, because they are first in line again.
            if is_there && !entry.has_missed {
                self.users[at].has_missed = true;
                self.slots.seats.release();
                return self.enqueue(at, entry.seen);
            }
        } else if is_there {
            return self.set_poll_deadline(at, entry.seen);
        }
        if !is_there {
            self.timed_out.note_ticket(&entry, now_s);
        }
        let user = self.users.user(at);
        self.count_leaving(at);
        self.remove(at);
        self.events.push(Event::Abandoned(user));
    }

    /// Takes over the session rules of a grant. They apply to open sessions too.
    pub(super) fn set_session_rules(&mut self, now: Duration, grant: &QueueGrant) {
        if self.limits.others_wait && !grant.others_wait {
            self.limits.noticed_until = 0;
        }
        self.limits.others_wait = grant.others_wait;
        if self.limits.rules == grant.session {
            return;
        }
        if grant.session.max_s.unwrap_or(NONE) < self.limits.rules.max_s.unwrap_or(NONE) {
            self.limits.lowered_s = self.clock.second(now).unwrap_or(0);
        }
        self.limits.rules = grant.session;
        self.limits.noticed_until = 0;
        let seated: Vec<u32> = self.users.sessions_within(..).collect();
        for at in seated {
            self.set_session_deadline(at);
        }
    }

    /// While others wait, gives notice to each user whose session is about to reach the shorter limit.
    pub(super) fn give_notice(&mut self, now_s: u32) {
        let Some(limit) = self
            .limits
            .rules
            .when_waiting_s
            .filter(|_| self.limits.others_wait)
        else {
            return;
        };
        let Some(last) = now_s
            .saturating_add(self.limits.rules.warning_s)
            .checked_sub(limit)
        else {
            return;
        };
        if last < self.limits.noticed_until {
            return;
        }
        let due: Vec<u32> = self
            .users
            .sessions_within(self.limits.noticed_until..=last)
            .collect();
        for at in due {
            self.apply_when_waiting(at, now_s);
        }
        self.limits.noticed_until = last.saturating_add(1);
    }

    /// Applies the shorter limit to the newest sessions, until it applies to `sessions` of them.
    pub(super) fn shorten(&mut self, now_s: u32, sessions: u64) {
        if self.limits.rules.when_waiting_s.is_none() || self.limits.shortened >= sessions {
            return;
        }
        let most = usize::try_from(sessions).unwrap_or(usize::MAX);
        let newest: Vec<u32> = self.users.newest_sessions().take(most).collect();
        for at in newest {
            if !self.users[at].shortened {
                self.users[at].shortened = true;
                self.limits.shortened += 1;
                self.apply_when_waiting(at, now_s);
            }
        }
    }

    pub(super) fn forget_shortened(&mut self, at: u32) {
        let entry = &self.users[at];
        if entry.shortened {
            self.limits.shortened -= 1;
        }
    }

    /// Learns cluster time from an answer. If the cluster has lost its data, its next time can be far ahead of the last one.
    /// Users have not been idle for that long, and their sessions have not lasted longer.
    pub(super) fn learn_time(&mut self, now: Duration, cluster_ms: u64) {
        let before = self.clock.time(now);
        self.clock.learn(self.reports.sent, now, cluster_ms);
        let after = self.clock.time(now).unwrap_or_default();
        let ahead = before.map_or(Duration::ZERO, |before| after.saturating_sub(before));
        if ahead < JUMP {
            return;
        }
        let ahead_s = u32::try_from(ahead.as_secs()).unwrap_or(u32::MAX);
        let later = |second: u32| match second {
            NONE => NONE,
            second => second.saturating_add(ahead_s).min(NONE - 1),
        };
        for at in self.users.indices().collect::<Vec<_>>() {
            let Entry {
                due, start, state, ..
            } = self.users[at];
            if state == State::Seated {
                self.users.remove_session(at, start);
            }
            let user = &mut self.users[at];
            (user.seen, user.start, user.ends) = (later(user.seen), later(start), later(user.ends));
            if state == State::Seated {
                self.users.add_session(at, later(start));
            }
            self.users.set_deadline(at, later(due));
        }
        self.limits.noticed_until = later(self.limits.noticed_until);
        self.limits.lowered_s = later(self.limits.lowered_s);
        let recorded = self.records.all.values_mut().filter_map(|record| {
            record.seen_s = later(record.seen_s);
            record.hold.as_mut()
        });
        for hold in self.limits.holds.values_mut().chain(recorded) {
            let (Hold::Work { until_s, .. } | Hold::Logout { until_s, .. }) = hold;
            *until_s = later(*until_s);
        }
    }

    /// Ends this many sessions that no lease covers: first those of called users who have not entered yet, then the
    /// newest. Users who are at work come last.
    pub(crate) fn end_newest(&mut self, sessions: u64) {
        let most = usize::try_from(sessions).unwrap_or(usize::MAX);
        if most == 0 {
            return;
        }
        let called = self
            .users
            .indices()
            .filter(|&at| self.users[at].state == State::Called);
        let now_s = self.waits.arrivals.second();
        let newest = |in_doubt: bool, at_work: bool| {
            let (users, limits, readers) = (&self.users, &self.limits, &self.readers);
            users.newest_sessions().filter(move |&at| {
                let is_at_work = now_s < limits.stay(&users[at]).until_s();
                is_at_work == at_work && readers.doubts(users[at].id) == in_doubt
            })
        };
        let work_last = |in_doubt| newest(in_doubt, false).chain(newest(in_doubt, true));
        // The end of a seat in doubt may not reach the gate that honours it, and so frees no slot.
        let (certain, in_doubt) = (work_last(false), work_last(true));
        let newest = Vec::from_iter(called.chain(certain).chain(in_doubt).take(most));
        for at in newest {
            self.readers.note_uncovered(self.users[at].id);
            self.end(at, EndReason::Uncovered);
        }
    }

    /// Ends sessions for `overdue` slots in use that no lease covers. The slot of an ended session
    /// counts until the other gates have heard of the end, and must not cost another session.
    pub(crate) fn end_overdue(&mut self, overdue: u64) {
        let ended = self.readers.count_uncovered();
        self.end_newest(overdue.saturating_sub(ended));
    }

    /// Makes a session end at `when_waiting_s`, but not before `min_s` and not without notice. An end that the user has
    /// already been told does not change.
    fn apply_when_waiting(&mut self, at: u32, now_s: u32) {
        let Some(limit) = self.limits.rules.when_waiting_s else {
            return;
        };
        let entry = &mut self.users[at];
        let ends = entry
            .start
            .saturating_add(limit.max(self.limits.rules.min_s))
            .max(now_s.saturating_add(self.limits.rules.warning_s));
        if entry.ends != NONE || ends >= self.limits.max_end(entry) {
            return;
        }
        entry.ends = ends;
        self.set_session_deadline(at);
        self.events.push(Event::Notice(self.users.user(at), ends));
    }

    pub(super) fn end(&mut self, at: u32, why: EndReason) {
        let user = self.users.user(at);
        self.count_leaving(at);
        self.remove(at);
        self.events.push(Event::Ended(user, why));
    }

    /// Returns the seconds until a session ends if its user stays idle, and whether to warn them.
    pub fn idle_left(&self, now: Duration, id: u64) -> Option<(u32, bool)> {
        let at = self.find_seated(id)?;
        let warning_s = self.limits.rules.warning_s.max(IDLE_WARNING_S);
        let warning_s = warning_s.min(self.limits.rules.idle_s? / 2);
        let left_s = self
            .limits
            .idle_end(&self.users[at])
            .saturating_sub(self.clock.second(now)?);
        Some((left_s, left_s <= warning_s))
    }

    /// Whether a user is in.
    pub fn is_seated(&self, id: u64) -> bool {
        self.find_seated(id).is_some()
    }

    /// Returns the index of a user who is in.
    pub(crate) fn find_seated(&self, id: u64) -> Option<u32> {
        let at = self.users.find(id);
        at.filter(|&at| self.users[at].state == State::Seated)
    }

    pub(super) fn set_session_deadline(&mut self, at: u32) {
        self.users
            .set_deadline(at, self.limits.session_end(&self.users[at]));
        self.readers.note_change(self.users[at].id);
        self.unsettled.note(self.users[at].id);
    }

    /// Notes a user's last request. Other gates hear of it now and then, if the user is in.
    pub(crate) fn set_seen(&mut self, at: u32, seen_s: u32) {
        let (user, limits) = (&mut self.users[at], &self.limits);
        let before_s = std::mem::replace(&mut user.seen, seen_s);
        if user.state == State::Seated && !user.is_loan && limits.round_up(before_s) < seen_s {
            self.readers.note_change(user.id);
            self.records.tell(user.id, |_| true);
        }
    }

    /// Writes a session's tombstone. A gate that has paused can't tell what its heir has seen.
    pub(super) fn bury(&mut self, at: u32, end: End) {
        let Entry {
            id, is_loan, seen, ..
        } = self.users[at];
        if self.claims.is_among_gates && !is_loan && !self.is_lapsed(self.readers.now) {
            self.records.merge(Record::new(id, seen).with_end(end));
            self.records.tell(id, |_| true);
        }
    }
}
