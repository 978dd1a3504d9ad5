//! The head of the queue, which a lone gate leaves to its next process.
//!
//! Tickets bring everyone back. But without this list, whoever polls first after a restart would
//! get the next free slot.

use std::time::Duration;

use quota::KEPT_BY_CLAIMER;

use super::slab::{Entry, NONE, State};
use super::{ForeignToken, Queue};
use crate::tokens::Token;

/// Most waiting users of one class in the list, which is saved several times a second.
const MOST_WAITING: usize = 1_000;
/// Called users are in no list, so finding them takes a look at every user.
const MOST_SEARCHED: u32 = 20_000;

/// After a longer outage, most users have given up, and their turns would only hold slots.
const LONGEST_OUTAGE_S: u32 = 1_200;

/// A running process ticks several times a second.
const FROZEN_AFTER: Duration = Duration::from_secs(5);

/// Id, class, arrival second, and whether the user had a slot.
pub(crate) type SavedPlace = (u64, u8, u32, bool);

impl Queue {
    /// Returns the users who were called, and the first who wait.
    pub(crate) fn saved_places(&self) -> Vec<SavedPlace> {
        let has_slot = |it: &Entry| matches!(it.state, State::Admitted | State::Called);
        let all = (self.users.len() <= MOST_SEARCHED).then(|| self.users.indices());
        let all = all.into_iter().flatten().map(|at| &self.users[at]);
        let classes = (0..).zip(&self.users.waiting);
        let waiting =
            classes.flat_map(|(class, _)| self.users.waiting_in(class).take(MOST_WAITING));
        let users = all.filter(|it| has_slot(it)).chain(waiting);
        let users =
            users.filter(|it| it.start == NONE && it.is_counted && !it.is_loan && !it.is_on_trial);
        Vec::from_iter(users.map(|it| (it.id, it.class, it.second, has_slot(it))))
    }

    /// Puts the users back who were listed in the second `saved_s`. They could not poll since.
    pub(crate) fn resume_places(&mut self, now_s: u32, saved_s: u32, places: &[SavedPlace]) {
        if self.settings.poll_timeout_s.is_none()
            || now_s.saturating_sub(saved_s) > LONGEST_OUTAGE_S
        {
            return;
        }
        for &(id, class, second, had_slot) in places {
            if self.users.find(id).is_none() {
                let token = ForeignToken {
                    id,
                    issuer: KEPT_BY_CLAIMER,
                    class,
                    second,
                    start_s: None,
                };
                let at = self.enqueue_foreign(token, now_s, now_s);
                // If they have given up, their turn must not hold a slot beyond that deadline.
                self.users[at].has_missed = true;
                self.resumed.listed.insert(id, had_slot);
            }
        }
    }

    /// Notes that this process runs. Users could not poll while it was frozen, so they get that time.
    pub(crate) fn note_awake(&mut self, now: Duration) {
        let since = self.resumed.awake.replace(now).unwrap_or(now);
        let frozen = now.saturating_sub(since);
        if let Some((now_s, timeout_s)) = self.clock.second(now).zip(self.settings.poll_timeout_s)
            && frozen > FROZEN_AFTER
        {
            let frozen_s = u32::try_from(frozen.as_secs()).unwrap_or(timeout_s);
            self.resumed.spared_until_s = now_s.saturating_add(frozen_s.min(timeout_s));
        }
    }

    /// Gives a listed user the slot that is kept for them since a crash: they were called before it,
    /// or have entered after the last save.
    pub(crate) fn return_slot(&mut self, now: Duration, token: &Token) {
        let Some(had_slot) = self.resumed.listed.remove(&token.id) else {
            return;
        };
        let (Some(at), Some(now_s)) = (self.users.find(token.id), self.clock.second(now)) else {
            return;
        };
        let user = &mut self.users[at];
        user.has_missed = false;
        match token.seat {
            _ if user.state == State::Seated => return,
            Some(seat) => (user.start, user.is_on_page) = (seat.start_s.min(now_s), true),
            None if had_slot && self.modes.admit(user.class) => {}
            None => return,
        }
        if self.resumed.awaited() > 0 {
            // A slot that has come free meanwhile goes to the next user.
            self.requeue(at);
            self.resumed.note_returned(token.id);
            self.seat_returned_now(now);
        }
    }
}
