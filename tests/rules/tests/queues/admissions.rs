//! Checks which users a report may admit.

use std::collections::BTreeMap;

use quota::limits::STALE_MS;
use quota::{Forecast, Mode, QueueGrant};

use super::events::*;
use super::front_ends::*;
use crate::common::is_open;

impl FrontEnds {
    /// Checks that a slot is left for each earlier user of the region who was not admitted.
    pub(super) fn check_order(&self, at: usize, reported: &QueueGrant) {
        let admissions = &reported.admissions;
        assert!(
            admissions.iter().all(|a| !self.is_shut(at, a.class)),
            "users of a class that is shut: {reported:?}"
        );
        if reported.mode != Mode::Open {
            return assert!(reported.mode == Mode::Frozen || admissions.is_empty());
        }
        let region = self
            .state
            .regions("ent")
            .into_iter()
            .find(|r| r.name == region_of(at))
            .unwrap();
        let pool = self.state.pool("ent").unwrap();
        // With a holder without a queue, the figures of the region don't tell what is left for the others.
        if region.name == REGIONS[0] && self.without_queue.until_ms > self.now_ms {
            return;
        }
        let room = pool.capacity.saturating_sub(pool.reserved + pool.held);
        // Others can still get the free slots and the idle slots of the region's front-ends.
        let mine = (0..FRONT_ENDS).filter(|&front_end| region_of(front_end) == region_of(at));
        let idle: u64 = mine.map(|front_end| self.idle(front_end)).sum();
        // Reclaimed slots don't belong to the region's share. No request was about them.
        let leases = self
            .state
            .leases("ent", Some(&region.name), None, None, usize::MAX);
        let reclaimed = leases.iter().filter(|lease| lease.seq == 0);
        let held = region.held - reclaimed.map(|lease| lease.slots).sum::<u64>();
        let free = region.target.saturating_sub(held).min(room) + idle;
        // The time before an opening doesn't count as waiting.
        let since = |class: u8, second: u32| {
            let opened_s = self.opened_s(at).max(self.class_opened_s(at, class));
            second.max(opened_s)
        };
        let overdue = |class: u8, second: u32| {
            class != PARENTS && since(class, second) + PRIORITY_AFTER_S <= self.now_s()
        };
        let others =
            (0..FRONT_ENDS).filter(|&other| other != at && region_of(other) == region_of(at));
        let mut overtaken = 0;
        for other in others {
            let other = &self.front_ends[other];
            let is_fresh = self.is_fresh(other);
            if let Some((report, _)) = other
                .last
                .as_ref()
                .filter(|_| is_fresh && !is_open(reported))
            {
                // Some users who arrived then or later may not be reported yet.
                let complete = report.complete_before_s;
                assert!(
                    admissions.iter().all(|a| a.step.before_s <= complete),
                    "{reported:?} past {complete}"
                );
            }
            let known = other.known.iter().filter(|_| is_fresh);
            let open = known.filter(|((class, _), _)| !self.is_shut(at, *class));
            for (&(class, second), &users) in open {
                let jumped = |a: &quota::Admission| {
                    let last_s = a.step.before_s - 1;
                    if a.class == class {
                        second < last_s
                    } else {
                        let is_earlier = since(class, second) < since(a.class, last_s);
                        a.class == PARENTS && class != PARENTS
                            || overdue(class, second) && is_earlier && !self.was_overtaken(at, a)
                    }
                };
                if is_open(reported) || admissions.iter().any(jumped) {
                    overtaken += u64::from(users);
                }
            }
        }
        assert!(
            overtaken <= free,
            "{overtaken} users were overtaken, and {free} slots are left: {reported:?}"
        );
    }

    pub(super) fn note_admitted(&mut self, at: usize, reported: &QueueGrant) {
        if is_open(reported) || reported.mode != Mode::Open {
            return;
        }
        for admission in &reported.admissions {
            let key = (region_of(at), admission.class);
            let latest_s = self.admitted_s.entry(key).or_default();
            *latest_s = (admission.step.before_s - 1).max(*latest_s);
        }
        let (region, walk_in) = (region_of(at), &reported.walk_in);
        let opens =
            walk_in.last_before_s() > 0 && self.openings.insert((region, walk_in.last_ms()));
        if opens || reported.admissions.iter().any(|it| it.class == PARENTS) {
            self.note_all_overtaken(at, reported);
        }
    }

    /// Arrivals who will walk in overtake all reported users, and so does a user who goes last.
    fn note_all_overtaken(&mut self, at: usize, reported: &QueueGrant) {
        let region = region_of(at);
        let mine = (0..FRONT_ENDS).filter(|&it| region_of(it) == region);
        let mine = mine.map(|it| &self.front_ends[it]);
        let known = mine.filter(|it| self.is_fresh(it)).flat_map(|it| &it.known);
        let mut turns = Vec::from_iter(known.map(|(&(class, second), _)| (class, second + 1)));
        // If this answer is lost, its users are reported again.
        turns.extend((reported.admissions.iter()).map(|it| (it.class, it.step.before_s)));
        turns.retain(|&(class, _)| class != PARENTS && !self.is_shut(at, class));
        for (class, next_s) in turns {
            let latest_s = self.admitted_s.entry((region, class)).or_default();
            *latest_s = next_s.max(*latest_s);
        }
    }

    /// Whether the state still counts the users of a front-end's last report.
    fn is_fresh(&self, front_end: &FrontEnd) -> bool {
        let report = front_end.lease.and_then(|it| self.state.queue_report(it));
        report.is_some_and(|it| it.reported_ms + STALE_MS > self.now_ms)
    }

    /// Users who were overtaken go before the long waits of other classes.
    fn was_overtaken(&self, at: usize, admission: &quota::Admission) -> bool {
        let latest_s = self.admitted_s.get(&(region_of(at), admission.class));
        latest_s.is_some_and(|&latest_s| admission.step.before_s <= latest_s)
    }

    /// Slots of a front-end that neither a session nor an admitted user has, as far as the state knows.
    fn idle(&self, at: usize) -> u64 {
        let Some((report, reported)) = &self.front_ends[at].last else {
            return 0;
        };
        let counted = self
            .state
            .lease(reported.grant.lease)
            .map_or(0, |lease| lease.slots);
        let admitted: u64 = reported.admissions.iter().map(|a| u64::from(a.users)).sum();
        counted.saturating_sub(report.in_use + admitted)
    }

    fn opened_s(&self, at: usize) -> u32 {
        let queues = self.state.queues("ent", &Forecast::default());
        let mine = queues.iter().find(|queue| queue.region == region_of(at));
        mine.and_then(|queue| queue.opened_s).unwrap_or(0)
    }
}

/// Checks that an admission is for the oldest users of its class.
pub fn check_oldest(queue: &BTreeMap<(u8, u32), u32>, admission: &quota::Admission) {
    let mine = queue
        .iter()
        .filter(|((class, _), _)| *class == admission.class);
    let (mut before, mut within) = (0, 0);
    for (&(_, second), &users) in mine {
        before += if second + 1 < admission.step.before_s {
            users
        } else {
            0
        };
        within += if second < admission.step.before_s {
            users
        } else {
            0
        };
    }
    assert!(
        (before..=within).contains(&admission.users),
        "{admission:?} of {queue:?}"
    );
}

/// Removes admitted users from a queue, and returns their number.
pub fn admit(queue: &mut BTreeMap<(u8, u32), u32>, admission: &quota::Admission) -> u64 {
    let mut left = admission.users;
    for ((class, second), users) in queue.iter_mut() {
        if *class == admission.class && *second < admission.step.before_s {
            let admitted = left.min(*users);
            *users -= admitted;
            left -= admitted;
        }
    }
    queue.retain(|_, users| *users > 0);
    u64::from(admission.users - left)
}
