//! The answers to front-ends. A lease keeps its last answer, so a retry gets the same one.

use crate::budget::mode::last_closed;
use crate::index::LeaseIndex;
use crate::leases::lease::{AnswerKind, Granted, Lease};
use crate::messages::reply::{QueueGrant, Reply, Returned};
use crate::state::State;

impl State {
    /// Remembers the answer to a request, and extends the lease for as long as the answer grants it.
    pub(crate) fn answer(
        &mut self,
        index: LeaseIndex,
        seq: u64,
        answer: AnswerKind,
        granted: Granted,
    ) {
        let lease = &mut self.leases[index];
        if answer != AnswerKind::Returned {
            let ttl_ms = u64::from(granted.ttl_ms);
            // An earlier answer may have granted the lease for longer. It never expires before that.
            lease.until = lease.until.max(self.now.plus_ms(ttl_ms));
        }
        (lease.seq, lease.answer, lease.granted) = (seq, answer, granted);
    }

    /// Returns the answer to the last request of a lease.
    pub(crate) fn last_answer(&self, index: LeaseIndex) -> Reply {
        let lease = &self.leases[index];
        match lease.answer {
            AnswerKind::Grant => Reply::Grant(lease.grant()),
            AnswerKind::QueueGrant => Reply::QueueGrant(Box::new(self.queue_grant(lease))),
            AnswerKind::Returned => Reply::Returned(Returned {
                slots: lease.granted.slots,
            }),
        }
    }

    /// Combines what the last report was answered with the current state of the region.
    fn queue_grant(&self, lease: &Lease) -> QueueGrant {
        let queue = lease.expect_queue();
        let pool = &self.pools[lease.pool];
        let region = &pool.regions[lease.region];
        let status = pool.status_in(region);
        QueueGrant {
            grant: lease.grant(),
            admissions: queue.answer.admissions.to_vec(),
            shorten: queue.answer.shorten,
            reserve: queue.answer.reserve,
            claims: queue.answer.claims.to_vec(),
            walk_in: region.walk_in.schedule.clone(),
            mode: status.mode,
            reason: status.reason.clone(),
            class_modes: pool.class_modes_in(region),
            others_wait: pool.accounts.others_wait(pool, region),
            session: pool.rules.session,
            now_ms: self.now.0,
            closed_s: last_closed(pool.modes_in(region)).closed_s,
            rules_revision: pool.rules_revision,
            forecast: None,
            claimed: region.claims.asked_of(lease.id),
            slow_ms: region.portal.slow_ms,
        }
    }
}
