//! Renews the lease of a front-end that reports its queue. The answer says which of its users to admit.
//!
//! Free slots go to the users of the region who have waited longest, whichever front-end they wait at. If the next
//! user waits at another front-end, a slot is kept until that front-end reports.

use crate::admission::queue::users_who_count;
use crate::budget::passes;
use crate::index::LeaseIndex;
use crate::leases::lease::{AnswerKind, QueueAnswer};
use crate::limits::{MAX_SLOTS, STALE_MS};
use crate::messages::command::Renew;
use crate::messages::queue_report::QueueReport;
use crate::messages::reply::Outcome;
use crate::messages::settings::rules::{Mode, Reclaim};
use crate::state::State;

impl State {
    pub(crate) fn renew_with_queue(
        &mut self,
        index: LeaseIndex,
        renew: &Renew,
        queue: &QueueReport,
    ) -> Outcome {
        let lease = &self.leases[index];
        let pool = &self.pools[lease.pool];
        queue.check(renew.kept, renew.wanted, pool.rules.classes.len())?;
        let reserves = &pool.regions[lease.region].reserves;
        reserves.check(&lease.holder, lease.epoch, queue.reserve)?;

        let held = lease.slots;
        self.record_queue(index, renew, queue);
        self.answer_queue(index, renew, queue, held);
        Ok(self.last_answer(index))
    }

    /// Records what a front-end reports.
    fn record_queue(&mut self, index: LeaseIndex, renew: &Renew, queue: &QueueReport) {
        let (now, version) = (self.now, self.version());
        self.add_queue(index);
        let (lease, pool) = self.lease_and_pool(index);
        let region = &mut pool.regions[lease.region];
        if passes::count_users(&mut pool.passes, &queue.passes, &region.name) {
            pool.rules_revision += 1;
        }
        let (slots, in_use) = (region.leases.held, region.leases.in_use);
        region
            .queue
            .begin_window(now.second(), slots, in_use, &mut pool.lifetimes);
        region.queue.count_users(now.second(), &queue.counts);
        let known = lease.expect_queue_mut();
        let complete_before_s = Some(queue.complete_before_s);
        region.queue.replace(&known.waiting, &queue.waiting);
        region
            .queue
            .set_complete_before(known.complete_before_s, complete_before_s);
        if version >= 3 {
            region.queue.take_back_future_turns(now);
        }
        let was_stale = known.complete_before_s.is_none();
        known.waiting.clone_from(&queue.waiting);
        known.complete_before_s = complete_before_s;
        (known.reported_at, known.fence) = (now, None);
        let is_alone = region.leases.with_queue <= 1;
        pool.count_overtaken(lease.region);
        let terms = pool.regions[lease.region].queue.terms();
        let waiting = users_who_count(&queue.waiting, terms);
        if was_stale {
            self.stale_queues.add(index, now.plus_ms(STALE_MS));
        }
        self.change_lease(index, |lease| {
            let spare = renew.wanted - queue.needed();
            // One lot of spare slots is lent to the front-end. The second lot lasts for as long as it takes all
            // front-ends of the region to switch to queueing.
            let lots = if is_alone { 1 } else { 2 };
            let wanted = queue.in_use + waiting + lots * spare;
            (lease.slots, lease.wanted) = (renew.kept, wanted.min(MAX_SLOTS));
            let known = lease.expect_queue_mut();
            (known.in_use, known.spare) = (queue.in_use, spare);
        });
        // This report has just given back the slots of ended sessions, and its answer takes them
        // again. Version 1 mistakes that for a pool that has too few slots.
        let counts_free = version >= 2;
        let (lease, pool) = self.lease_and_pool(index);
        let free = pool.usable().saturating_sub(pool.held);
        let free = if counts_free { free } else { 0 };
        pool.count_answers(lease.region, lease.id, queue.portal, free, now);
    }

    /// Decides the answer to a report, and counts the slots that it grants. `held` is what the lease had before.
    fn answer_queue(&mut self, index: LeaseIndex, renew: &Renew, queue: &QueueReport, held: u64) {
        let (pool_index, region_index) = {
            let lease = &self.leases[index];
            (lease.pool, lease.region)
        };
        self.pools[pool_index].rebalance_if_due(self.now);
        let decision = self.admit_users(index, renew.kept, queue, held);
        let slots = decision.slots.max(renew.kept);
        self.change_lease(index, |lease| lease.slots = slots);
        let claims = self.claim_tokens(index, queue);
        if self.version() >= 2 {
            // A reserve that the front-end has given up is promised again only if there is room.
            // After a recovery there is none, because the reserve has moved into the lease.
            let (lease, pool) = self.lease_and_pool(index);
            pool.change_reserves(region_index, |reserves| {
                if reserves.promised_to(&lease.holder, lease.epoch) > queue.reserve {
                    reserves.set_promise(&lease.holder, lease.epoch, queue.reserve);
                }
            });
        }

        let lease = &self.leases[index];
        let pool = &mut self.pools[pool_index];
        let region = &pool.regions[region_index];
        let excess = region.excess(pool.parts(region).with_queue);
        let own_excess = part_of(excess, slots, region.leases.queue_held);
        let target = match pool.status_in(region).mode {
            Mode::Draining => 0,
            _ => slots - own_excess.min(slots),
        };
        let shorten = match pool.rules.reclaim {
            Reclaim::Shorten => {
                let excess = region.excess(pool.lasting_parts(region).with_queue);
                part_of(excess, slots, region.leases.queue_held).min(queue.in_use)
            }
            Reclaim::Wait => 0,
        };
        let granted = pool.grant(slots, target);
        let sharers = region.leases.with_queue;
        let room = pool.capacity.saturating_sub(pool.held + pool.promised);
        let reserve = pool.change_reserves(region_index, |reserves| {
            reserves.promise(&lease.holder, lease.epoch, queue.reserve, sharers, room)
        });
        let granted = match lease.may_hoard(&granted) {
            true => self.reclaim(index, granted),
            false => granted,
        };
        self.answer(index, renew.seq, AnswerKind::QueueGrant, granted);
        self.leases[index].expect_queue_mut().answer = QueueAnswer {
            admissions: decision.admissions.into(),
            shorten,
            reserve,
            claims: claims.into(),
        };
    }
}

/// The part of a region's excess that a front-end has to give back, by its slots and rounded up.
fn part_of(excess: u64, slots: u64, held: u64) -> u64 {
    if excess == 0 {
        return 0;
    }
    let part = (u128::from(excess) * u128::from(slots)).div_ceil(u128::from(held));
    u64::try_from(part).unwrap_or(u64::MAX)
}
