//! Renews a lease: the holder keeps some of its slots for another time to live, and asks for more.

use crate::budget::pool::LeaseTarget;
use crate::index::LeaseIndex;
use crate::leases::lease::{AnswerKind, Phase};
use crate::messages::check::{self, invalid};
use crate::messages::command::Renew;
use crate::messages::refusal::{Refusal, slots_text};
use crate::messages::reply::{Outcome, Reply};
use crate::state::State;

impl State {
    pub(crate) fn renew(&mut self, renew: &Renew) -> Outcome {
        let index = self.leases.find(renew.lease)?;
        check::positive("seq", renew.seq)?;
        check::slots("wanted", renew.wanted)?;
        let lease = &self.leases[index];
        if lease.is_retry(renew.seq)? {
            return Ok(self.last_answer(index));
        }
        match lease.phase {
            Phase::Ended => return Err(Refusal::LeaseEnded { lease: renew.lease }),
            Phase::Closing => return Err(Refusal::LeaseClosing { lease: renew.lease }),
            Phase::Live => {}
        }
        if renew.kept > lease.slots {
            // The answer that reclaimed the others may have got lost.
            let most = lease.slots + self.reclaimed_from(index);
            if renew.kept > most {
                let expected = format!("at most the {} of the lease", slots_text(most));
                return Err(invalid("kept", renew.kept, expected));
            }
            return self.renew(&renew.clone().keeping(lease.slots));
        }
        match &renew.queue {
            Some(queue) => self.renew_with_queue(index, renew, queue),
            None if lease.queue.is_some() => Err(Refusal::QueueMissing { lease: renew.lease }),
            None => Ok(self.keep_and_grow(index, renew.seq, renew.kept, renew.wanted)),
        }
    }

    /// Keeps `kept` slots of a live lease. The lease grows towards its target as far as there are free slots.
    pub(crate) fn keep_and_grow(
        &mut self,
        index: LeaseIndex,
        seq: u64,
        kept: u64,
        wanted: u64,
    ) -> Reply {
        let has_queue = self.leases[index].queue.is_some();
        if has_queue {
            // This is a `Take`, which doesn't report the queue. The lease gets no more slots until the next report.
            self.mark_queue_stale(index);
        }
        let wanted = match has_queue {
            true => 0,
            false => self.wanted_in_turn(index, kept, wanted),
        };
        self.set_lease(index, Phase::Live, kept, wanted);
        let (lease, version) = (&self.leases[index], self.version());
        let pool = &mut self.pools[lease.pool];
        pool.rebalance_if_due(self.now);
        let target = if has_queue {
            LeaseTarget {
                slots: kept,
                room: 0,
            }
        } else {
            pool.lease_target(index, lease, version)
        };
        let room = if mutation::on("grow-past-capacity") {
            wanted
        } else {
            target.room
        };
        let slots = kept + target.slots.saturating_sub(kept).min(room);
        let granted = pool.grant(slots, target.slots);
        let may_hoard = has_queue || lease.may_hoard(&granted);
        if mutation::on("lower-at-once") {
            self.set_lease(index, Phase::Live, slots.min(target.slots), wanted);
        }
        if slots > kept {
            self.set_lease(index, Phase::Live, slots, wanted);
        }
        let granted = match may_hoard {
            true => self.reclaim(index, granted),
            false => granted,
        };
        self.answer(index, seq, AnswerKind::Grant, granted);
        self.last_answer(index)
    }

    fn wanted_in_turn(&mut self, index: LeaseIndex, kept: u64, wanted: u64) -> u64 {
        if self.version() < 2 {
            return wanted;
        }
        let (now_s, version) = (self.now.second(), self.version());
        let (lease, pool) = self.lease_and_pool(index);
        let region = &pool.regions[lease.region];
        // Users of shut classes are no demand: other regions can use the slots.
        let wanted = match version >= 4 && region.admits && pool.is_stopped(region) {
            true => wanted.min(kept),
            false => wanted,
        };
        let longest_s = pool.rules.reclaim_after_ms() / 1_000;
        pool.regions[lease.region].wanted_in_turn(index, (kept, wanted), (now_s, longest_s))
    }
}
