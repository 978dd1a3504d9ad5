//! Renews a lease: the holder keeps some of its slots for another time to live, and asks for more.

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
        // A `Take` doesn't report the queue. Such a lease gets no more slots until its next report.
        self.mark_queue_stale(index);
        let granted = self.hand_out().to_block(self, index, kept, wanted);
        self.answer(index, seq, AnswerKind::Grant, granted);
        if let Some(at) = self.leases[index].stale_at() {
            self.stale_queues.add(index, at);
        }
        self.last_answer(index)
    }
}
