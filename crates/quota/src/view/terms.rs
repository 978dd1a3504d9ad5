//! The pool's terms for a block holder's sessions.

use std::time::Duration;

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::LeaseId;
use crate::leases::lease::Phase;
use crate::messages::refusal::Refusal;
use crate::messages::settings::rules::{Reclaim, SessionRules};
use crate::state::State;

/// The limits of a holder's sessions, and the slots that it has to give back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Terms {
    /// The pool's limits of sessions.
    pub session: SessionRules,
    /// Whether users wait in the region's queue, so that `when_waiting_s` applies.
    pub others_wait: bool,
    /// Number of the newest sessions to which `when_waiting_s` applies in any case. Idle slots and
    /// sessions that end from now on count towards it.
    pub shorten: u64,
    /// Slots that the cluster will reclaim, unless the holder gives them back.
    pub owed: u64,
    /// Time until it reclaims them, in milliseconds. `None` if the holder owes none.
    pub reclaim_in_ms: Option<u64>,
    /// Slots that the holder can ask for as spare ones without keeping a user out.
    pub spare: u64,
    /// The holder's part of its region's rate, as the time between two new users.
    pub pace: Option<Duration>,
}

impl State {
    /// Returns the time that a holder leaves between two new users while it reaches no node, if
    /// its region limits them.
    pub fn pace(&self, id: LeaseId) -> Option<Duration> {
        let index = self
            .leases
            .find(id)
            .ok()
            .filter(|&it| self.leases[it].phase == Phase::Live)?;
        self.region_of(index).pace()
    }

    /// Returns the terms of a live lease at a cluster time.
    ///
    /// # Errors
    /// If the lease can't be renewed.
    pub fn terms(&self, id: LeaseId, now_ms: u64) -> Result<Terms, Refusal> {
        let index = self.leases.find(id)?;
        let lease = &self.leases[index];
        match lease.phase {
            Phase::Ended => return Err(Refusal::LeaseEnded { lease: id }),
            Phase::Closing => return Err(Refusal::LeaseClosing { lease: id }),
            Phase::Live => {}
        }
        let (pool, region) = (&self.pools[lease.pool], self.region_of(index));
        let share = pool.accounts.lease_share(pool, index, lease);
        let owed = lease.slots.saturating_sub(share);
        let since = region.owes_since.unwrap_or(self.now);
        let due = since.min(lease.above_share_since);
        let due = due.plus_ms(pool.rules.reclaim_after_ms());
        Ok(Terms {
            session: pool.rules.session,
            others_wait: pool.accounts.others_wait(pool, region),
            shorten: match pool.rules.reclaim {
                Reclaim::Shorten => owed.min(pool.debt(region)),
                Reclaim::Wait => 0,
            },
            owed,
            reclaim_in_ms: (owed > 0).then(|| due.0.saturating_sub(now_ms)),
            spare: spare(pool, region),
            pace: region.pace(),
        })
    }
}

/// A lease's part of half the slots that no region needs. With the whole, holders that all take
/// their parts would swing between many spare slots and none.
fn spare(pool: &Pool, region: &Region) -> u64 {
    let free = pool.least(region, |it| {
        it.free()
            .saturating_sub(it.others.lacks.all + region.counted.lacks.all)
    });
    let room = region
        .usable()
        .unwrap_or(u64::MAX)
        .saturating_sub(region.counted.asked.need);
    (free / pool.leases.max(1)).min(room / region.leases.count.max(1)) / 2
}
