//! Decides which users of a front-end enter with the answer to its report, and when.
//!
//! While a region has all the slots it asks for, it is *open*: its front-ends let arrivals in at once. Otherwise it
//! *queues*: waiting users are admitted in the order of [`crate::admission::priority`]. All users of an arrival
//! second enter at the same time in the whole region, as its [`Schedule`](crate::Schedule) says.

use crate::admission::last_classes;
use crate::admission::priority::{self, Priority};
use crate::admission::queue::{ClassQueue, RegionQueue, users_who_count};
use crate::admission::walk_in::Supply;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::LeaseIndex;
use crate::messages::queue_report::{Bucket, QueueReport};
use crate::messages::reply::Admission;
use crate::messages::settings::rules::Mode;
use crate::messages::time::ClusterTime;
use crate::state::State;

/// Front-ends that report once a second have reported every user who arrived this many seconds ago.
const LATE_S: u32 = 5;

/// Which users a front-end admits, and how many slots it has from then on.
#[derive(Debug)]
pub(crate) struct Decision {
    pub admissions: Vec<Admission>,
    pub slots: u64,
}

impl State {
    /// Admits as many users of a front-end as there are slots for. `held` is what the lease had before its report.
    pub(crate) fn admit_users(
        &mut self,
        index: LeaseIndex,
        kept: u64,
        queue: &QueueReport,
        held: u64,
    ) -> Decision {
        let (now, version) = (self.now, self.version());
        let (lease, pool) = self.lease_and_pool(index);
        let region = &pool.regions[lease.region];
        let mode = pool.status_in(region).mode;
        let part = pool.parts(region).with_queue;
        // Other front-ends of the region have to hear of a decision before it takes effect.
        let settle = region.leases.with_queue > 1;
        let available = available(pool, region, part, version);
        let reachable = part.min(region.leases.queue_held + available);
        let supply = match supply(region, reachable, now.second()) {
            // An opening that some front-ends lack the slots for is called off.
            Supply::Short if version >= 3 => Supply::None,
            supply => supply,
        };
        let known = lease.expect_queue();
        let waiting = users_who_count(&known.waiting, region.queue.terms());
        let wanted = queue.in_use + waiting + known.spare;
        let free = match mode {
            // The front-end reuses its own slots, and no other one gets them.
            Mode::Frozen => held - queue.in_use,
            Mode::Open => free(pool, region, part, kept - queue.in_use, version),
            Mode::Paused | Mode::Draining | Mode::Closed => 0,
        };
        if version >= 3 && settle && region.walk_in.is_due_to_open(supply, now) {
            // Another region may ask for the slots before all front-ends have fetched theirs.
            pool.regions[lease.region].queue.schedule_all(now);
            pool.count_overtaken(lease.region);
        }
        let region = &mut pool.regions[lease.region];
        let (walk_in, last_entry_ms) = (&mut region.walk_in, region.queue.last_entry_ms());
        walk_in.decide(supply, now, settle, last_entry_ms);
        let (is_open, ends_open) = (walk_in.is_open(now), walk_in.ends_open());

        if is_open || ends_open {
            // Arrivals walk in now or soon, and the front-end lets its waiting users in by itself.
            let slots = wanted.min(kept + available);
            let admissions = if !is_open {
                self.admit_overtaken(index, slots.saturating_sub(queue.in_use))
            } else if slots >= wanted {
                self.admit_all(index)
            } else {
                Vec::new()
            };
            Decision { admissions, slots }
        } else if free > 0 && !queue.waiting.is_empty() {
            let admissions = self.admit_next(index, mode, free, settle);
            let users: u64 = admissions.iter().map(|a| u64::from(a.users)).sum();
            let slots = queue.in_use + users;
            Decision { admissions, slots }
        } else {
            Decision {
                admissions: Vec::new(),
                slots: queue.in_use,
            }
        }
    }

    /// Admits the front-end's users who are among the next of the region, as far as there are free slots.
    fn admit_next(
        &mut self,
        index: LeaseIndex,
        mode: Mode,
        free: u64,
        settle: bool,
    ) -> Vec<Admission> {
        let (now, version) = (self.now, self.version());
        let is_strict = version >= 2;
        self.admit_with(index, |priority, queue, buckets, rest| {
            let classes = &mut queue.classes;
            if mode == Mode::Frozen || mutation::on("seat-own-first") {
                return priority::admit_ignoring_others(classes, priority, free, buckets, rest);
            }
            let mut next = priority::next_users(classes, priority, free);
            if is_strict {
                last_classes::hold_back(queue, priority, (now, version), &mut next);
            }
            let classes = &mut queue.classes;
            let mut admissions = priority::admit(classes, priority, &next, buckets, rest);
            for Admission { class, step, .. } in &mut admissions {
                let class = &mut classes[usize::from(*class)];
                let second = step.before_s - 1;
                let from = class.schedule.last_before_s();
                if from <= second {
                    let seconds = class
                        .seconds
                        .range(from..=second)
                        .map(|(&second, _)| second);
                    class.schedule.extend(seconds, now.0, settle);
                }
                step.at_ms = entry_ms(class, second, now);
            }
            if is_strict {
                last_classes::enter_after_others(classes, priority, now, settle, &mut admissions);
                priority::assure(classes, &next, &admissions);
            }
            admissions
        })
    }

    /// Admits only the front-end's overtaken users.
    fn admit_overtaken(&mut self, index: LeaseIndex, mut free: u64) -> Vec<Admission> {
        let (now, version) = (self.now, self.version());
        self.admit_with(index, |priority, queue, buckets, rest| {
            let mut admissions = Vec::new();
            for bucket in buckets {
                let users = u64::from(bucket.users);
                let class = &queue.classes[usize::from(bucket.class)];
                // Another front-end may have earlier users that it has yet to report.
                let is_complete = version < 4 || bucket.second < priority.complete_before_s;
                let is_overtaken = is_complete && class.schedule.last_before_s() > bucket.second;
                if is_overtaken && !queue.is_shut(bucket.class) && users <= free {
                    free -= users;
                    let mut admission = priority::admission(bucket, bucket.users);
                    admission.step.at_ms = entry_ms(class, bucket.second, now);
                    admissions.push(admission);
                } else {
                    rest.push(*bucket);
                }
            }
            admissions
        })
    }

    /// Admits all users of a front-end at once.
    fn admit_all(&mut self, index: LeaseIndex) -> Vec<Admission> {
        let now_s = self.now.second();
        self.admit_with(index, |priority, _, buckets, rest| {
            priority::admit_all(priority, buckets, now_s, rest)
        })
    }

    /// Admits the users that `choose` returns. It gets the buckets of the front-end,
    /// and writes down what is left of them.
    fn admit_with(
        &mut self,
        index: LeaseIndex,
        choose: impl FnOnce(&Priority, &mut RegionQueue, &[Bucket], &mut Vec<Bucket>) -> Vec<Admission>,
    ) -> Vec<Admission> {
        let now_s = self.now.second();
        let (lease, pool) = self.lease_and_pool(index);
        let region = &mut pool.regions[lease.region];
        let priority = Priority {
            terms: *region.queue.terms(),
            complete_before_s: region.queue.complete_before_s().unwrap_or(u32::MAX),
            overdue_s: now_s.checked_sub(pool.rules.priority_after_s),
        };
        let known = lease.expect_queue_mut();
        let mut rest = Vec::new();
        let admissions = choose(&priority, &mut region.queue, &known.waiting, &mut rest);
        if !admissions.is_empty() {
            region.queue.replace(&known.waiting, &rest);
            known.waiting = rest;
        }
        pool.count_overtaken(lease.region);
        admissions
    }
}

/// When admitted users of an arrival second enter; 0 for at once.
fn entry_ms(class: &ClassQueue, second: u32, now: ClusterTime) -> u64 {
    let entry = class.schedule.entry_ms(second);
    entry.filter(|&at| at > now.0).unwrap_or(0)
}

/// Slots for the next users of a region that queues. The front-end's `idle` slots are among them. Slots for overtaken
/// users are kept even if the region's part has become smaller since.
fn free(pool: &Pool, region: &Region, part: u64, idle: u64, version: u8) -> u64 {
    let usable = region.usable().unwrap_or(u64::MAX);
    let overtaken = region
        .overtaken
        .min(usable.saturating_sub(region.leases.held - idle));
    let due = part
        .saturating_sub(region.leases.queue_held - idle)
        .max(overtaken);
    let unheld = pool.usable().saturating_sub(pool.held - idle);
    let for_others = pool.kept.without(region);
    let assured = region.assured_slots(region.leases.held - idle).min(unheld);
    let unclaimed = unheld.saturating_sub(for_others.slots(version));
    let free = due.min(unclaimed).max(assured);
    if version < 4 {
        return free;
    }
    // With too few slots for all overtaken users, regions would otherwise wait for each other.
    free.max(overtaken.min(unheld.saturating_sub(for_others.assured)))
}

/// Slots that an open region can still get.
fn available(pool: &Pool, region: &Region, part: u64, version: u8) -> u64 {
    let due = part.saturating_sub(region.leases.queue_held);
    let taken = pool.held + pool.kept.without(region).slots(version);
    due.min(pool.usable().saturating_sub(taken))
}

/// How much a region can have of what it asks for, if `reachable` is the most slots that it can get now.
fn supply(region: &Region, reachable: u64, now_s: u32) -> Supply {
    let demand = region.leases.queue_demand;
    let spare = region.leases.spare;
    let known_s = region.queue.complete_before_s().unwrap_or(now_s);
    if !region.admits {
        Supply::None
    } else if reachable >= demand && known_s.saturating_add(LATE_S) < now_s {
        // Some earlier users are still to be reported, and no arrival should walk in before them.
        Supply::Enough
    } else if reachable >= demand {
        Supply::Full
    } else if reachable + spare / 2 >= demand {
        Supply::Enough
    } else if reachable + spare >= demand {
        Supply::Tight
    } else {
        Supply::Short
    }
}
