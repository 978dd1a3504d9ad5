//! Declares a gate stopped once its fence has certainly stopped it.
//!
//! A gate needs a promise from the cluster, or from some of its witnesses. A witness vouches for
//! a gate from before its first promise until its last one has run out. If the cluster's promise
//! has run out and too few witnesses vouch, the gate has no right to serve, and can't get one.

use crate::index::{CallerId, LeaseIndex};
use crate::leases::lease::{Lease, Phase};
use crate::limits::PROMISE_MS;
use crate::messages::audit::AuditEvent;
use crate::messages::command::RenewFenced;
use crate::messages::queue_report::issuer;
use crate::messages::reply::Outcome;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    pub(crate) fn renew_fenced(&mut self, sender: Author<'_>, command: &RenewFenced) -> Outcome {
        // The renewal only lends its time to what the cluster decides.
        let by = CallerId::CLUSTER;
        let author = Author { by, ..sender };
        let RenewFenced { renewal, fence } = command;
        let index = self.leases.find(renewal.renew.lease)?;
        fence.check()?;
        let is_retry = renewal.renew.seq <= self.leases[index].seq;
        let reply = self.renew_gate(renewal)?;
        if is_retry || self.leases[index].gate().is_none() {
            return Ok(reply);
        }
        self.leases[index].expect_queue_mut().fence = Some(Box::new(fence.clone()));
        for &epoch in &fence.stopped_epochs {
            self.end_own_epoch(author, index, epoch);
        }
        for stopped in self.fenced_gates(index) {
            self.declare_stopped(author, stopped, self.leases[stopped].epoch);
        }
        Ok(reply)
    }

    /// Ends an earlier epoch of a lease's holder, which knows that this epoch has stopped.
    fn end_own_epoch(&mut self, author: Author<'_>, index: LeaseIndex, epoch: u64) {
        if epoch < self.leases[index].epoch {
            self.declare_stopped(author, index, epoch);
            let (lease, pool) = self.lease_and_pool(index);
            pool.change_reserves(lease.region, |reserves| {
                reserves.set_promise(&lease.holder, epoch, 0);
            });
        }
    }

    /// Returns the gates in the region of a lease that have stopped by themselves.
    fn fenced_gates(&self, index: LeaseIndex) -> Vec<LeaseIndex> {
        let gates = self.gates_of(self.region_of(index));
        let newest = |wanted: u32| {
            let mut leases = gates.iter().rev().map(|&(index, _)| &self.leases[index]);
            leases.find(|lease| issuer_of(lease) == wanted)
        };
        // A witness that has stopped can't take back its last promises.
        let last_fence = |witness: u32| newest(witness).filter(|it| !self.is_replaced(it))?.fence();
        let may_promise = |witness: u32, to: u32| {
            last_fence(witness).is_none_or(|fence| fence.vouches.contains(&to))
        };
        let is_fenced = |lease: &Lease| {
            let is_quiet = lease.expect_queue().reported_at.plus_ms(PROMISE_MS) <= self.now;
            let Some(fence) = lease.fence().filter(|_| is_quiet) else {
                return false;
            };
            let own = issuer_of(lease);
            let vouching = fence.witnesses.iter().filter(|&&it| may_promise(it, own));
            vouching.count() < fence.needed as usize
                && newest(own).is_some_and(|newest| newest.id == lease.id)
        };
        let running = gates.iter().filter(|(_, gate)| gate.heir.is_none());
        let running = running.map(|&(index, _)| index);
        running.filter(|&it| is_fenced(&self.leases[it])).collect()
    }

    /// Whether the holder has taken another lease in the same epoch. The newer lease may have
    /// vouched for other gates, and may have ended while this one is still closing.
    fn is_replaced(&self, lease: &Lease) -> bool {
        let holder = self.pools[lease.pool].holders.get(&lease.holder);
        let leases = holder.iter().flat_map(|it| it.leases());
        leases
            .map(|index| &self.leases[index])
            .any(|it| it.epoch == lease.epoch && it.id > lease.id && !it.is_reclaimed())
    }

    /// Passes on the slots that the holder of a lease has in an epoch. Its reserve stays, because
    /// a fence doesn't stop the use of that.
    fn declare_stopped(&mut self, author: Author<'_>, of: LeaseIndex, epoch: u64) {
        let lease = &self.leases[of];
        let pool = &self.pools[lease.pool];
        let event = AuditEvent::HolderRemoved {
            holder: lease.holder.name.to_string(),
            pool: pool.name.to_string(),
            region: pool.regions[lease.region].name.to_string(),
            is_stopped: true,
        };
        let holder = pool.holders.get(&lease.holder);
        let leases = holder.iter().flat_map(|it| it.leases()).filter(|&index| {
            let it = &self.leases[index];
            let has_heir = it.gate().is_some_and(|gate| gate.heir.is_some());
            (it.epoch, it.region) == (epoch, lease.region) && it.phase != Phase::Ended && !has_heir
        });
        let (reclaimed, leases): (Vec<_>, Vec<_>) =
            leases.partition(|&index| self.leases[index].is_reclaimed());
        let Some(&shared) = leases.iter().rfind(|&&it| self.leases[it].gate().is_some()) else {
            return;
        };
        if self.hand_out().bequeaths_reclaimed() {
            for from in reclaimed {
                self.inherit(shared, from);
            }
        }
        for index in leases {
            if self.leases[index].phase != Phase::Ended && !self.bequeath(index) {
                self.end_dead_lease(index);
            }
        }
        // A gate that couldn't get its heir is declared again with the next renewal.
        if (self.leases[shared].gate()).is_none_or(|gate| gate.heir.is_some()) {
            self.record(author, event);
        }
    }
}

fn issuer_of(lease: &Lease) -> u32 {
    issuer(&lease.holder.name, lease.epoch)
}
