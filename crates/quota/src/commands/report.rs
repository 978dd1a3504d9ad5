//! Renews the lease of a front-end that reports its queue. The answer says which of its users to admit.
//!
//! Free slots go to the users of the region who have waited longest, whichever front-end they wait at. If the next
//! user waits at another front-end, a slot is kept until that front-end reports.

use crate::budget::passes;
use crate::index::LeaseIndex;
use crate::leases::lease::{AnswerKind, QueueAnswer};
use crate::limits::STALE_MS;
use crate::messages::command::Renew;
use crate::messages::queue_report::QueueReport;
use crate::messages::reply::Outcome;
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

        self.record_queue(index, queue);
        let claims = self.claim_tokens(index, queue).into();
        let (granted, answer) = self.hand_out().to_queue(self, index, renew, queue);
        self.answer(index, renew.seq, AnswerKind::QueueGrant, granted);
        let answer = QueueAnswer { claims, ..answer };
        self.change_lease(index, |lease| lease.expect_queue_mut().answer = answer);
        Ok(self.last_answer(index))
    }

    /// Records the users that a front-end reports.
    fn record_queue(&mut self, index: LeaseIndex, queue: &QueueReport) {
        let now = self.now;
        self.add_queue(index);
        let (lease, pool) = self.lease_and_pool(index);
        let region = &mut pool.regions[lease.region];
        if passes::count_users(&mut pool.passes, &queue.passes, &region.name) {
            pool.rules_revision += 1;
        }
        let (slots, in_use) = (region.leases.held, region.leases.in_use);
        if let Some(taught) = region.queue.begin_window(now.second(), slots, in_use) {
            pool.lifetimes.learn(&taught);
            if pool.accounts.version() >= 6 {
                region.lifetimes.learn(&taught.without_floods());
            }
        }
        region.queue.count_users(now.second(), &queue.counts);
        region.count_walk_ins(&pool.rules, &queue.counts);
        let known = lease.expect_queue_mut();
        let complete_before_s = Some(queue.complete_before_s);
        region.queue.replace(&known.waiting, &queue.waiting);
        region
            .queue
            .set_complete_before(known.complete_before_s, complete_before_s);
        let was_stale = known.complete_before_s.is_none();
        known.waiting.clone_from(&queue.waiting);
        known.complete_before_s = complete_before_s;
        (known.reported_at, known.fence) = (now, None);
        if was_stale {
            self.stale_queues.add(index, now.plus_ms(STALE_MS));
        }
    }
}
