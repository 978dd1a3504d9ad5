//! Returns a lease with all of its slots.

use crate::leases::lease::{AnswerKind, Granted, Phase};
use crate::messages::check;
use crate::messages::command::Return;
use crate::messages::refusal::Refusal;
use crate::messages::reply::Outcome;
use crate::state::State;

impl State {
    pub(crate) fn return_lease(&mut self, give: &Return) -> Outcome {
        let index = self.leases.find(give.lease)?;
        check::positive("seq", give.seq)?;
        let lease = &self.leases[index];
        if lease.is_retry(give.seq)? {
            return Ok(self.last_answer(index));
        }
        if lease.phase == Phase::Ended {
            return Err(Refusal::LeaseEnded { lease: give.lease });
        }
        let mut granted = Granted {
            slots: lease.slots,
            ..Granted::default()
        };
        let is_whole = !lease.is_reclaimed();
        let (pool, region) = (lease.pool, lease.region);
        let (holder, epoch) = (lease.holder.clone(), lease.epoch);
        match self.bequeath(index) {
            true => granted.slots = 0,
            false => self.end_lease(index),
        }
        if is_whole {
            self.pools[pool].change_reserves(region, |reserves| {
                reserves.set_promise(&holder, epoch, 0);
            });
        }
        self.answer(index, give.seq, AnswerKind::Returned, granted);
        Ok(self.last_answer(index))
    }
}
