//! Admits waiting users in order, and calls them at the time that the cluster has set.
//!
//! A user is *admitted* when they get a slot, and *called* when they may enter. With the next poll they take the seat.

use std::time::Duration;

use quota::{Admission, ClassPriority};

use super::slab::{BySecond, Entry, NONE, State};
use super::{Event, Queue};

impl Queue {
    /// Adds a user to the queue. `seen` is the second of their last poll.
    pub(super) fn enqueue(&mut self, at: u32, seen: u32) {
        let Entry { class, second, .. } = self.users[at];
        self.users[at].state = State::Waiting;
        self.waiting[usize::from(class)].push(&mut self.users, at, second);
        self.set_poll_deadline(at, seen);
    }

    /// Adds a new entry to the queue, calls it if there is room, and returns its index.
    pub(super) fn insert_waiting(&mut self, now: Duration, entry: Entry) -> u32 {
        let at = self.users.insert(entry);
        self.enqueue(at, entry.seen);
        self.expire_lease(now);
        self.update_open(now);
        self.call_waiting(now);
        at
    }

    /// Takes a user out of the queue. The caller sets the new state.
    pub(super) fn dequeue(&mut self, at: u32) {
        let Entry { class, second, .. } = self.users[at];
        self.waiting[usize::from(class)].remove(&mut self.users, at, second);
    }

    /// Moves a waiting user to another class of the pool. They keep their arrival second, unless only one of the two classes is
    /// or was closed: there, the second is drawn by lot and says nothing about the time of arrival.
    pub fn set_class(&mut self, now: Duration, id: u64, class: u8) {
        let (Some(at), Some(now_s)) = (self.find(id), self.clock.second(now)) else {
            return;
        };
        let before = self.users[at];
        let is_known = usize::from(class) < self.waiting.len();
        if is_known && before.state == State::Waiting && before.class != class {
            self.dequeue(at);
            self.users[at].class = class;
            let closed_together = self.modes.closed_s(before.class) == self.modes.closed_s(class)
                && !mutation::on("reset-place");
            self.users[at].second = match closed_together {
                true => before.second.max(self.modes.opened_s(before.class)),
                false => self.arrival_second(class, now_s),
            };
            self.enqueue(at, before.seen);
        }
    }

    /// Opens or closes the region if its scheduled time has come.
    pub(super) fn update_open(&mut self, now: Duration) {
        self.open = self.walk_in_before_s(now) > 0;
    }

    /// Users who arrived before this second may enter without being admitted.
    fn walk_in_before_s(&self, now: Duration) -> u32 {
        let time = self.clock.time(now);
        time.map_or(0, |time| self.walk_in.before_s(ms(time)))
    }

    /// Whether a user of this class who arrived in this second may enter without being admitted. While no node answers, the
    /// front-end lets its own queue in.
    pub(super) fn walks_in(&self, now: Duration, class: u8, second: u32) -> bool {
        self.modes.admit(class) && (self.cut_off || second < self.walk_in_before_s(now))
    }

    /// Calls waiting users to free slots, if the region is open or the front-end is cut off.
    pub(super) fn call_waiting(&mut self, now: Duration) {
        if !(self.open || self.cut_off) {
            return;
        }
        let Some(now_s) = self.clock.second(now) else {
            return;
        };
        while let Some(at) = self.next_waiting() {
            let Entry { class, second, .. } = self.users[at];
            if !self.walks_in(now, class, second) || !self.seats.admit(|| now) {
                return;
            }
            self.dequeue(at);
            self.call(at, now_s);
        }
    }

    /// Gives slots to the users of one of a grant's admissions. Each is called at the time of their
    /// own arrival second, even if an older ticket has come since the report and taken their slot.
    pub(super) fn admit(
        &mut self,
        now: Duration,
        now_s: u32,
        admission: &Admission,
        all: &[Admission],
    ) {
        let Some(time) = self.clock.time(now) else {
            return;
        };
        let class = usize::from(admission.class);
        for _ in 0..admission.users {
            let head = self.waiting.get(class).and_then(BySecond::first);
            let Some((second, at)) = head.filter(|&(second, _)| second < admission.step.before_s)
            else {
                return;
            };
            if !self.seats.admit(|| now) {
                return;
            }
            self.dequeue(at);
            let covers = |it: &&Admission| it.class == admission.class && second < it.step.before_s;
            let own = all.iter().find(covers).unwrap_or(admission);
            let call_at = Duration::from_millis(own.step.at_ms);
            if call_at <= time {
                self.call(at, now_s);
            } else {
                self.users[at].state = State::Admitted;
                let id = self.users[at].id;
                self.admitted.entry(call_at).or_default().push(id);
            }
        }
    }

    /// Calls the admitted users whose time has come.
    pub(super) fn call_admitted(&mut self, now: Duration, now_s: u32) {
        let Some(time) = self.clock.time(now) else {
            return;
        };
        while let Some(entry) = self.admitted.first_entry()
            && time >= *entry.key()
        {
            for id in entry.remove() {
                if let Some(at) = self.find_admitted(id) {
                    self.call(at, now_s);
                }
            }
        }
    }

    /// Finds a user who is still to be called. Others may have left since they were admitted.
    fn find_admitted(&self, id: u64) -> Option<u32> {
        self.find(id)
            .filter(|&at| self.users[at].state == State::Admitted)
    }

    /// Puts the admitted users back into the queue, because their slots are gone.
    pub(super) fn requeue_admitted(&mut self) {
        self.requeue_admitted_of(|_| true);
    }

    /// Puts the admitted users of some classes back into the queue.
    pub(super) fn requeue_admitted_of(&mut self, is_chosen: impl Fn(u8) -> bool) {
        for (call_at, ids) in std::mem::take(&mut self.admitted) {
            for id in ids {
                match self.find_admitted(id) {
                    Some(at) if is_chosen(self.users[at].class) => {
                        self.seats.release();
                        self.enqueue(at, self.users[at].seen);
                    }
                    Some(_) => self.admitted.entry(call_at).or_default().push(id),
                    None => {}
                }
            }
        }
    }

    /// Returns when [`Queue::tick`] next has to call users or open the region, on the own clock.
    pub fn next_call_at(&self, now: Duration) -> Option<Duration> {
        let time = self.clock.time(now)?;
        let admitted = self.admitted.keys().next().copied();
        let step = self.walk_in.next_ms(ms(time)).map(Duration::from_millis);
        self.clock.when(admitted.into_iter().chain(step).min()?)
    }

    /// Returns the waiting user who is next: by the priority of the classes, then by the earliest arrival second.
    pub(super) fn next_waiting(&self) -> Option<u32> {
        let heads = (0..).zip(&self.waiting);
        heads
            .filter(|&(class, _)| self.modes.admit(class))
            .filter_map(|(class, users)| {
                let (second, at) = users.first()?;
                Some((self.rank(class, second), class, at))
            })
            .min()
            .map(|(_, _, at)| at)
    }

    /// Orders users of different classes: the lowest rank enters first.
    pub(crate) fn rank(&self, class: u8, second: u32) -> (u8, u32) {
        match self.priorities.get(usize::from(class)) {
            Some(ClassPriority::First) => (0, class.into()),
            Some(ClassPriority::Normal) | None => (1, second),
            Some(ClassPriority::Last) => (2, class.into()),
        }
    }

    /// Tells a user who has a slot to enter.
    fn call(&mut self, at: u32, now_s: u32) {
        self.clear_deadline(at);
        self.accuracy.count(&self.users[at], now_s);
        self.users[at].state = State::Called;
        self.set_poll_deadline(at, now_s);
        self.events.push(Event::Called(self.user(at)));
    }

    /// Counts a user who is about to leave for good: the session ends, or they give up.
    pub(super) fn count_leaving(&mut self, at: u32) {
        let Entry {
            class,
            start,
            state,
            ..
        } = self.users[at];
        match state {
            _ if self.users[at].is_loan => {}
            State::Waiting | State::Admitted | State::Called => self.tally.count_abandoned(class),
            State::Seated => {
                let age_s = self.arrivals.second().saturating_sub(start);
                self.tally.count_ended(class, age_s);
            }
            State::Checking | State::Free => {}
        }
    }

    /// Removes a user, whatever their state, and frees their slot.
    pub(super) fn remove(&mut self, at: u32) {
        let Entry {
            id,
            start,
            second,
            state,
            ..
        } = self.users[at];
        self.clear_deadline(at);
        match state {
            State::Waiting => self.dequeue(at),
            State::Seated => self.sessions.remove(&mut self.users, at, start),
            State::Checking | State::Admitted | State::Called | State::Free => {}
        }
        if matches!(state, State::Admitted | State::Called | State::Seated) {
            if state != State::Seated || !self.gates.note_end(id) {
                self.seats.release();
            }
            self.loans.full_until_s = 0;
        }
        self.loans.count -= u64::from(self.users[at].is_loan);
        self.forget_shortened(at);
        self.claims.withdraw(id);
        self.claims.forget_index(id, at);
        self.resumed.note_left(id, second);
        self.users.remove(at);
    }

    /// Drops the user if they do not poll for too long after second `seen`.
    pub(super) fn set_poll_deadline(&mut self, at: u32, seen: u32) {
        if let Some(timeout_s) = self.settings.poll_timeout_s {
            self.set_deadline(at, seen.saturating_add(timeout_s));
        }
    }

    /// Replaces the second in which to check the user again.
    pub(super) fn set_deadline(&mut self, at: u32, due: u32) {
        self.clear_deadline(at);
        if due != NONE {
            self.users[at].due = due;
            self.deadlines.push(&mut self.users, at, due);
        }
    }

    pub(super) fn clear_deadline(&mut self, at: u32) {
        let due = std::mem::replace(&mut self.users[at].due, NONE);
        if due != NONE {
            self.deadlines.remove(&mut self.users, at, due);
        }
    }
}

/// Whole milliseconds, the unit of schedules.
pub(super) fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
