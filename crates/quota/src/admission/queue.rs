//! The queue of a region: how many users wait, by class and arrival second. It is the sum of the queues that its
//! front-ends report, and takes the same memory however many users wait.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::{Deserialize, Serialize};

use crate::admission::arrivals::RecentArrivals;
use crate::admission::sessions::{Lifetimes, OpenSessions, WINDOW_S};
use crate::limits::MAX_CLASSES;
use crate::messages::queue_report::{Bucket, ClassCount};
use crate::messages::schedule::Schedule;
use crate::messages::settings::rules::ClassPriority;
use crate::messages::time::ClusterTime;

/// Highest [`ClassQueue::pass`] of a snapshot. No class can reach it, and adding to it never overflows.
const MAX_PASS: u128 = 1 << 100;
/// Front-ends notice after this many seconds that a user has left without a word.
pub(crate) const NOTICED_S: u32 = 60;

/// What the rules and the modes say about the users of a class.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ClassTerms {
    pub priority: ClassPriority,
    pub weight: u32,
    /// Whether the class has a mode of its own that keeps its users out. They can queue, but they count neither as waiting
    /// nor as demand.
    pub is_shut: bool,
    /// The second in which its users could last enter again after a closure. The time before doesn't count as waiting.
    pub opened_s: u32,
}

impl ClassTerms {
    /// Whether its users only get slots that no other user of their region needs.
    pub fn goes_last(&self) -> bool {
        self.priority == ClassPriority::Last
    }

    /// Whether its users may enter, and don't go last. Slots are kept only for such users.
    pub fn goes_before_last(&self) -> bool {
        !self.is_shut && !self.goes_last()
    }
}

/// The terms of each class, by its position in the rules.
pub(crate) type TermsByClass = [ClassTerms; MAX_CLASSES];

/// Counts the users of these buckets whose class is not shut.
pub(crate) fn users_who_count(buckets: &[Bucket], terms: &TermsByClass) -> u64 {
    let counts = |bucket: &&Bucket| !terms[usize::from(bucket.class)].is_shut;
    let open = buckets.iter().filter(counts);
    open.map(|bucket| u64::from(bucket.users)).sum()
}

/// The users who wait in a region.
#[derive(Debug, Default)]
pub(crate) struct RegionQueue {
    /// Follows from the rules and modes, so snapshots leave it out.
    terms: TermsByClass,
    /// By class. Classes after the last one that had a user are left out.
    pub classes: Vec<ClassQueue>,
    /// All users in the queue, including those of classes that are shut.
    pub users: u64,
    /// The last window of [`WINDOW_S`] in which a front-end has reported.
    pub window: u32,
    /// The `complete_before_s` of the front-ends, and how many report each.
    complete_before: BTreeMap<u32, u32>,
}

/// The users of one class who wait in a region.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClassQueue {
    /// Users by arrival second.
    pub seconds: BTreeMap<u32, u64>,
    pub users: u64,
    /// Grows with each user admitted by weight. The class with the lowest pass is
    /// next ([`crate::admission::priority`]).
    pub pass: u128,
    pub arrived: RecentArrivals,
    pub sessions: OpenSessions,
    /// Users who gave up in the current window.
    pub gave_up: u64,
    /// When the admitted users of each arrival second enter.
    pub schedule: Schedule,
    /// Overtaken users for whom the last decision found a slot. They get it with the next report
    /// of their front-end, whatever else has happened by then. Always 0 in version 1.
    pub assured: u64,
    pub totals: UserTotals,
}

/// Part of a class that a snapshot keeps. The waiting users are in the leases of their front-ends.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct SavedClass {
    pub pass: u128,
    pub arrived: RecentArrivals,
    pub sessions: OpenSessions,
    pub gave_up: u64,
    pub schedule: Schedule,
    pub totals: UserTotals,
}

/// Counts of a class's users since the region was created.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserTotals {
    /// Users whose session began.
    pub admitted: u64,
    /// Users who left the queue before their turn.
    pub abandoned: u64,
}

impl ClassQueue {
    /// Returns what a snapshot keeps of the class.
    pub fn saved(&self) -> SavedClass {
        SavedClass {
            pass: self.pass,
            arrived: self.arrived.clone(),
            sessions: self.sessions.clone(),
            gave_up: self.gave_up,
            schedule: self.schedule.clone(),
            totals: self.totals,
        }
    }

    /// Replaces the `before` users of a second by `now` users.
    fn change(&mut self, second: u32, before: u32, now: u32) {
        let (before, now) = (u64::from(before), u64::from(now));
        let users = self.seconds.entry(second).or_insert(0);
        *users = *users - before + now;
        if *users == 0 {
            self.seconds.remove(&second);
        }
        self.users = self.users - before + now;
    }

    /// Users who arrived before this second and still wait were overtaken by an admitted user.
    pub fn priority_before_s(&self) -> u32 {
        self.schedule.last_before_s().saturating_sub(1)
    }

    /// The arrival second of the oldest user.
    pub fn oldest(&self) -> Option<u32> {
        self.seconds.first_key_value().map(|(&second, _)| second)
    }
}

impl RegionQueue {
    pub fn terms(&self) -> &TermsByClass {
        &self.terms
    }

    /// Changes the terms, after a change of the rules or modes. Returns the previous ones.
    pub fn set_terms(&mut self, terms: TermsByClass) -> TermsByClass {
        let competed = self.competing();
        let before = std::mem::replace(&mut self.terms, terms);
        self.start_passes(competed);
        before
    }

    /// Whether a class has a mode of its own that keeps its users out.
    pub fn is_shut(&self, class: u8) -> bool {
        self.terms[usize::from(class)].is_shut
    }

    /// Waiting users whose class is not shut.
    pub fn users_who_count(&self) -> u64 {
        let classes = self.classes.iter().zip(&self.terms);
        classes
            .filter(|(_, terms)| !terms.is_shut)
            .map(|(class, _)| class.users)
            .sum()
    }

    /// Whether any user waits for whom others have to make room. Those who go last have to wait until others are done.
    pub fn others_wait(&self) -> bool {
        self.oldest_s().is_some()
    }

    /// The arrival second of the oldest user for whom others have to make room.
    pub fn oldest_s(&self) -> Option<u32> {
        let classes = self.classes.iter().zip(&self.terms);
        let ahead = classes.filter(|(_, terms)| terms.goes_before_last());
        ahead.filter_map(|(class, _)| class.oldest()).min()
    }

    /// Replaces the buckets of a front-end by new ones. Both are sorted by class and second, and only seconds that
    /// differ are touched.
    pub fn replace(&mut self, before: &[Bucket], now: &[Bucket]) {
        let competed = self.competing();
        let (mut old, mut new) = (before.iter().peekable(), now.iter().peekable());
        let key = |bucket: &Bucket| (bucket.class, bucket.second);
        loop {
            let (was, is) = match (old.peek(), new.peek()) {
                (None, None) => break,
                (Some(a), Some(b)) if key(a) == key(b) => (old.next(), new.next()),
                (Some(a), Some(b)) if key(b) < key(a) => (None, new.next()),
                (Some(_), _) => (old.next(), None),
                (None, Some(_)) => (None, new.next()),
            };
            let (was_users, is_users) = (was.map_or(0, |b| b.users), is.map_or(0, |b| b.users));
            if let Some(bucket) = was.or(is)
                && was_users != is_users
            {
                let class = self.class_mut(bucket.class);
                class.change(bucket.second, was_users, is_users);
                self.users = self.users - u64::from(was_users) + u64::from(is_users);
            }
        }
        self.start_passes(competed);
    }

    fn class_mut(&mut self, class: u8) -> &mut ClassQueue {
        let class = usize::from(class);
        if self.classes.len() <= class {
            self.classes.resize_with(class + 1, ClassQueue::default);
        }
        &mut self.classes[class]
    }

    /// Which classes compete by weight: those of normal priority that have users and are not shut.
    fn competing(&self) -> [bool; MAX_CLASSES] {
        let mut competing = [false; MAX_CLASSES];
        let classes = self.classes.iter().zip(&self.terms);
        for (competes, (class, terms)) in competing.iter_mut().zip(classes) {
            *competes =
                class.users > 0 && !terms.is_shut && terms.priority == ClassPriority::Normal;
        }
        competing
    }

    /// Raises the pass of each class that did not compete before to the lowest pass of those that did. A class saves up
    /// nothing while it is empty or shut.
    fn start_passes(&mut self, competed: [bool; MAX_CLASSES]) {
        let competes = self.competing();
        if !competes
            .iter()
            .zip(competed)
            .any(|(now, before)| *now && !before)
        {
            return;
        }
        let both = competes.into_iter().zip(competed);
        let passes = self.classes.iter().map(|class| class.pass);
        let others = passes.zip(both.clone());
        let lowest = others.filter(|(_, (now, before))| *now && *before);
        let Some(lowest) = lowest.map(|(pass, _)| pass).min() else {
            return;
        };
        for (class, (now, before)) in self.classes.iter_mut().zip(both) {
            if now && !before {
                class.pass = class.pass.max(lowest);
            }
        }
    }

    /// Counts the passes from that of the next class, or from 0 if no class competes. Otherwise the
    /// first class to wait again would take all slots until it has caught up with the others.
    pub fn rebase_passes(&mut self) {
        let classes = self.classes.iter().zip(self.competing());
        let passes = classes.filter_map(|(class, competes)| competes.then_some(class.pass));
        let lowest = passes.min().unwrap_or(u128::MAX);
        for class in &mut self.classes {
            class.pass = class.pass.saturating_sub(lowest);
        }
    }

    /// Adds what a front-end's users have done since its last report.
    pub fn count_users(&mut self, now_s: u32, counts: &[ClassCount]) {
        for count in counts {
            let class = self.class_mut(count.class);
            class.arrived.add(now_s, count.arrived.into());
            class.sessions.count(count.admitted.into(), &count.ended);
            class.gave_up = class.gave_up.saturating_add(count.abandoned.into());
            let totals = &mut class.totals;
            totals.admitted = totals.admitted.saturating_add(count.admitted.into());
            totals.abandoned = totals.abandoned.saturating_add(count.abandoned.into());
        }
    }

    /// Users of open classes who arrived in the window of the last report, or in the window before
    /// if they are more.
    pub fn recent_arrivals(&self) -> u64 {
        let classes = self.classes.iter().zip(&self.terms);
        let open = classes.filter(|(_, terms)| !terms.is_shut);
        let users = open.map(|(class, _)| class.arrived.busiest(self.window * WINDOW_S));
        users.fold(0, u64::saturating_add)
    }

    /// When a new window begins, returns what the last one has taught. The region has `slots`, and
    /// `in_use` of them have a session.
    pub fn begin_window(&mut self, now_s: u32, slots: u64, in_use: u64) -> Option<Lifetimes> {
        let window = now_s / WINDOW_S;
        if window <= self.window {
            return None;
        }
        let passed = (window - self.window) as usize;
        self.window = window;
        let mut lifetimes = Lifetimes::default();
        lifetimes.begin_window(window, self.classes.len());
        for (class, lifetimes) in self.classes.iter_mut().zip(&mut lifetimes.classes) {
            class.sessions.end_window(passed - 1, slots, lifetimes);
            let gave_up = std::mem::take(&mut class.gave_up);
            let older = class.seconds.range(..now_s.saturating_sub(NOTICED_S));
            let older = older.fold(0, |sum: u64, (_, &users)| sum.saturating_add(users));
            // While most users have just come, their departures say little.
            if older >= class.users / 2 {
                lifetimes.waits.add(older.saturating_add(gave_up), gave_up);
            }
        }
        let open = |class: &ClassQueue| class.sessions.sum();
        let all = self.classes.iter().map(open).fold(0, u64::saturating_add);
        for class in &mut self.classes {
            let surplus = u128::from(all.saturating_sub(in_use)) * u128::from(open(class));
            let surplus = surplus / u128::from(all.max(1));
            class
                .sessions
                .forget(u64::try_from(surplus).unwrap_or(u64::MAX));
        }
        Some(lifetimes)
    }

    /// Counts the users who still wait although a later user of their class was admitted, and those
    /// of them who are assured of a slot. Classes that are shut or go last don't count, because no
    /// slot is kept for them.
    pub fn count_overtaken(&mut self) -> (u64, u64) {
        let (mut overtaken, mut assured) = (0, 0);
        for (class, terms) in self.classes.iter_mut().zip(&self.terms) {
            let counts = terms.goes_before_last();
            let before_s = if counts { class.priority_before_s() } else { 0 };
            let users = class
                .seconds
                .range(..before_s)
                .map(|(_, users)| users)
                .sum();
            class.assured = class.assured.min(users);
            overtaken += users;
            assured += class.assured;
        }
        (overtaken, assured)
    }

    /// Gives all waiting users their turn, so that their slots are kept until their front-ends
    /// report. Places by lot that are still to come are left out.
    pub fn schedule_all(&mut self, now: ClusterTime) {
        let newest_s = self.newest_complete_s();
        for (class, terms) in self.classes.iter_mut().zip(&self.terms) {
            let seconds = class.seconds.range(..newest_s).map(|(&second, _)| second);
            if let Some(last) = seconds
                .clone()
                .next_back()
                .filter(|_| terms.goes_before_last())
            {
                // One second more makes them all overtaken.
                class
                    .schedule
                    .extend(seconds.chain([last + 1]), now.0, true);
            }
        }
    }

    /// Takes back the turns of seconds in which users have yet to arrive, because a front-end is
    /// behind the others. Its arrivals would enter at once, and in no order.
    pub fn take_back_future_turns(&mut self, now: ClusterTime) {
        let complete_s = self.complete_before_s().unwrap_or(u32::MAX);
        let limit_s = complete_s.max(now.second().saturating_add(1));
        for class in &mut self.classes {
            class.schedule.lower(limit_s, now.0);
        }
    }

    /// When the last admitted user enters.
    pub fn last_entry_ms(&self) -> u64 {
        let last = self.classes.iter().map(|class| class.schedule.last_ms());
        last.max().unwrap_or(0)
    }

    /// Sets what a snapshot has of each class. Returns `false` if it can't be.
    pub fn restore_classes(&mut self, classes: Vec<SavedClass>, now: ClusterTime) -> bool {
        let sound = |class: &SavedClass| {
            class.pass <= MAX_PASS
                && class.arrived.is_sound(now.second())
                && class.sessions.is_sound()
                && class.schedule.is_sound(now.0)
        };
        if classes.len() > MAX_CLASSES || !classes.iter().all(sound) {
            return false;
        }
        if self.classes.len() < classes.len() {
            self.classes.resize_with(classes.len(), ClassQueue::default);
        }
        for (class, restored) in self.classes.iter_mut().zip(classes) {
            class.pass = restored.pass;
            class.arrived = restored.arrived;
            class.sessions = restored.sessions;
            class.gave_up = restored.gave_up;
            class.schedule = restored.schedule;
            class.totals = restored.totals;
        }
        true
    }

    /// Replaces the `complete_before_s` of a front-end.
    pub fn set_complete_before(&mut self, before: Option<u32>, now: Option<u32>) {
        if before == now {
            return;
        }
        if let Some(second) = before
            && let Entry::Occupied(mut front_ends) = self.complete_before.entry(second)
        {
            *front_ends.get_mut() -= 1;
            if *front_ends.get() == 0 {
                front_ends.remove();
            }
        }
        if let Some(second) = now {
            *self.complete_before.entry(second).or_default() += 1;
        }
    }

    /// Front-ends whose last report still counts.
    pub fn reporting(&self) -> u64 {
        self.complete_before.values().map(|&it| u64::from(it)).sum()
    }

    /// The latest second before which some front-end has reported every user; 0 if none has.
    pub fn newest_complete_s(&self) -> u32 {
        let newest = self.complete_before.range(..u32::MAX).next_back();
        newest.map_or(0, |(&second, _)| second)
    }

    /// The front-ends have reported every user who arrived before this second. `None` if no front-end reports.
    pub fn complete_before_s(&self) -> Option<u32> {
        self.complete_before
            .first_key_value()
            .map(|(&second, _)| second)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn buckets() -> impl Strategy<Value = Vec<Bucket>> {
        prop::collection::btree_map((0u8..3, 0u32..12), 1u32..9, 0..12).prop_map(|buckets| {
            let bucket = |((class, second), users)| Bucket {
                class,
                second,
                users,
            };
            buckets.into_iter().map(bucket).collect()
        })
    }

    proptest! {
        #[test]
        fn queue_is_the_sum_of_the_last_reports(reports in prop::collection::vec((0usize..3, buckets()), 1..20)) {
            let mut queue = RegionQueue::default();
            let mut reported: [Vec<Bucket>; 3] = Default::default();
            for (front_end, now) in reports {
                queue.replace(&reported[front_end], &now);
                reported[front_end] = now;
                let mut expected: BTreeMap<(u8, u32), u64> = BTreeMap::new();
                for bucket in reported.iter().flatten() {
                    *expected.entry((bucket.class, bucket.second)).or_default() += u64::from(bucket.users);
                }
                let classes = (0u8..).zip(&queue.classes);
                let found: BTreeMap<(u8, u32), u64> = classes
                    .flat_map(|(class, queue)| queue.seconds.iter().map(move |(&s, &users)| ((class, s), users)))
                    .collect();
                prop_assert_eq!(&found, &expected);
                prop_assert_eq!(queue.users, expected.values().sum::<u64>());
                for (class, queue) in (0u8..).zip(&queue.classes) {
                    let of_class = expected.iter().filter(|((c, _), _)| *c == class);
                    prop_assert_eq!(queue.users, of_class.map(|(_, users)| users).sum::<u64>());
                }
            }
        }
    }
}
