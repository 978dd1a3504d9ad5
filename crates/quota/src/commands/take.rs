//! Takes a lease: a new one for a new holder or a higher epoch, and otherwise the one that the holder has.

use crate::index::{CallerId, LeaseIndex, MAX_LEASE_NUMBER, PoolIndex, RegionIndex};
use crate::leases::holders::HolderId;
use crate::leases::lease::{AnswerKind, Granted, Lease, Phase};
use crate::limits::MAX_CLOSING_PER_HOLDER;
use crate::messages::check::invalid;
use crate::messages::command::Take;
use crate::messages::refusal::Refusal;
use crate::messages::reply::Outcome;
use crate::messages::time::ClusterTime;
use crate::state::State;
use crate::state::room::too_many;

/// A holder's word on its runs with lower epochs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EarlierRuns {
    MayGoOn,
    HaveStopped,
}

impl State {
    pub(crate) fn take(&mut self, by: CallerId, take: &Take, earlier: EarlierRuns) -> Outcome {
        take.check()?;
        let holder = HolderId {
            name: take.holder.clone(),
            owner: by,
        };
        let pool_index = self.pool_index(&take.pool)?;
        let pool = &self.pools[pool_index];
        let region = pool.region_index(&take.region)?;
        let ttl_ms = pool.ttl_ms;
        let is_overdue = pool.is_overdue(&pool.regions[region], self.now);
        let most = self.most_leases(pool_index, region);
        let next = self.leases.next(most);
        let known = self.get_or_add_holder(pool_index, &holder, next);
        if let Some((_, current)) = known.filter(|&(_, current)| take.epoch < current) {
            let given = take.epoch;
            return Err(Refusal::StaleEpoch { given, current });
        }
        let newest = known.map(|(newest, _)| newest);

        if let Some(index) = newest
            && self.leases[index].epoch == take.epoch
        {
            let lease = &self.leases[index];
            if lease.is_retry(take.seq)? {
                return Ok(self.last_answer(index));
            }
            if lease.phase == Phase::Live {
                if lease.region != region {
                    let expected = "the region of the holder's lease, or a higher epoch";
                    let given = format!("{:?}", take.region);
                    return Err(invalid("region", given, expected));
                }
                let kept = lease.slots;
                return Ok(self.keep_and_grow(index, take.seq, kept, take.wanted));
            }
        }

        if self.leases.is_used_up() {
            return Err(too_many("leases ever made", MAX_LEASE_NUMBER));
        }
        let counting = self.leases.counting();
        // If this ends a lease, there is room for the new one, and nothing below refuses it.
        let taken_over = match earlier {
            EarlierRuns::HaveStopped if newest.is_some() => {
                self.end_earlier_runs((pool_index, region), &holder, take.epoch)
            }
            EarlierRuns::HaveStopped | EarlierRuns::MayGoOn => 0,
        };
        if newest.is_some() {
            self.make_room_for_holder(pool_index, &holder, MAX_CLOSING_PER_HOLDER)?;
        }
        self.make_room(most.max(counting))?;
        // If the old lease had ended, making room may have forgotten it.
        if let Some(index) = newest.filter(|&index| self.leases.get(index).is_some()) {
            self.supersede(index);
        }
        let until = self.now.plus_ms(ttl_ms);
        let index = self.leases.add(|id| Lease {
            id,
            pool: pool_index,
            region,
            holder: holder.clone(),
            epoch: take.epoch,
            seq: take.seq,
            answer: AnswerKind::Grant,
            granted: Granted::default(),
            phase: Phase::Live,
            is_permitted: true,
            slots: 0,
            wanted: take.wanted,
            patience: 0,
            until,
            above_share_since: ClusterTime::END,
            queue: None,
        });
        debug_assert!(newest.is_some() || next == Some(index));
        if newest.is_some() {
            let holders = &mut self.pools[pool_index].holders;
            holders.add_lease(holder, index, take.epoch);
        }
        self.count_new_lease(index);
        let kept = self.recover_slots(pool_index, region, take.kept);
        // A new lease would keep overdue slots for another time to live.
        let taken_over = if is_overdue { 0 } else { taken_over };
        let kept = kept.max(taken_over.min(take.wanted));
        Ok(self.keep_and_grow(index, take.seq, kept, take.wanted))
    }

    /// Ends a holder's leases from before an epoch, and returns the slots that it may keep.
    fn end_earlier_runs(
        &mut self,
        (pool, region): (PoolIndex, RegionIndex),
        holder: &HolderId,
        epoch: u64,
    ) -> u64 {
        let holder = self.pools[pool].holders.get(holder);
        let mut earlier: Vec<LeaseIndex> = holder.iter().flat_map(|it| it.leases()).collect();
        earlier.retain(|&index| {
            let lease = &self.leases[index];
            lease.epoch < epoch && lease.phase != Phase::Ended
        });
        // Other gates may honour a gate's seats after it has stopped.
        if earlier.iter().any(|&it| self.leases[it].gate().is_some()) {
            return 0;
        }
        let mut slots = 0;
        for index in earlier {
            let lease = &self.leases[index];
            if lease.region == region && !lease.is_reclaimed() {
                slots += lease.slots;
            }
            self.end_lease(index);
        }
        slots
    }

    /// Returns the newest lease and the highest epoch of a known holder. Adds a new holder, whose lease will be at
    /// `next`, unless there can be no other lease.
    fn get_or_add_holder(
        &mut self,
        pool: PoolIndex,
        id: &HolderId,
        next: Option<LeaseIndex>,
    ) -> Option<(LeaseIndex, u64)> {
        let holders = &mut self.pools[pool].holders;
        let holder = match next {
            Some(next) => holders.get_or_add(id, next)?,
            None => holders.get(id)?,
        };
        Some((holder.newest, self.leases.epoch_of(holder)))
    }

    /// The holder has restarted or was removed. The slots of its old lease count until this expires, because the old
    /// process may still use them.
    pub(crate) fn supersede(&mut self, index: LeaseIndex) {
        let lease = &self.leases[index];
        match (lease.phase, lease.slots) {
            // Even without slots, a gate may still honour the seats of others.
            (Phase::Live, 0) if lease.gate().is_none() => self.end_lease(index),
            (Phase::Live, slots) => self.set_lease(index, Phase::Closing, slots, 0),
            _ => {}
        }
    }
}
