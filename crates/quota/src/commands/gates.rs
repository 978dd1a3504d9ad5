//! Renews the leases of gates, and passes on the slots of a gate that has stopped.
//!
//! Other gates honour a gate's seats from their copy of them, until its lease would have expired.
//! Its slots must therefore not come free when it stops. Its lease closes instead, and names one
//! of those gates as its *heir*. The heir's next renewal takes the slots over, with the sessions.

use crate::index::LeaseIndex;
use crate::leases::lease::{LeaseGate, Phase};
use crate::limits::MAX_GATES;
use crate::messages::check;
use crate::messages::command::RenewGate;
use crate::messages::queue_report::issuer;
use crate::messages::refusal::Refusal;
use crate::messages::reply::Outcome;
use crate::state::State;

impl State {
    pub(crate) fn renew_gate(&mut self, command: &RenewGate) -> Outcome {
        let RenewGate { renew, gate } = command;
        let index = self.leases.find(renew.lease)?;
        gate.check()?;
        if renew.queue.is_none() {
            return Err(Refusal::QueueMissing { lease: renew.lease });
        }
        let lease = &self.leases[index];
        if lease.phase != Phase::Live || renew.seq <= lease.seq {
            return self.renew(renew);
        }
        let is_taken = |&from: &LeaseIndex| gate.inherit.contains(&self.leases[from].id);
        let (taken, left): (Vec<_>, Vec<_>) = self.left_to(index).into_iter().partition(is_taken);
        if !taken.is_empty() {
            self.check_heir(index, command, &taken)?;
        }
        for from in taken {
            self.inherit(index, from);
        }
        let reply = self.renew(renew)?;
        // The heir counts on these slots for as long as on its own.
        for from in left {
            self.outlast(from, index);
        }
        let is_gate = self.leases[index].gate().is_some();
        if is_gate || self.may_become_gate(index) {
            let gate = LeaseGate {
                address: gate.address.clone(),
                readers: gate.readers.clone(),
                heir: None,
            };
            self.set_gate(index, gate);
        }
        Ok(reply)
    }

    fn may_become_gate(&self, index: LeaseIndex) -> bool {
        let (pool, region) = (&self.pools[self.leases[index].pool], self.region_of(index));
        // Each new heir would keep overdue slots for another time to live.
        region.gates.len() < MAX_GATES && !pool.has_overdue_bequests(region, self.now)
    }

    /// Makes the renewal's checks ahead of it, because a refused command must move no slots.
    fn check_heir(
        &self,
        index: LeaseIndex,
        RenewGate { renew, .. }: &RenewGate,
        taken: &[LeaseIndex],
    ) -> Result<(), Refusal> {
        let lease = &self.leases[index];
        let inherited: u64 = taken.iter().map(|&from| self.leases[from].slots).sum();
        let most = lease.slots + inherited + self.reclaimed_from(index);
        check::slots("wanted", renew.wanted)?;
        check::number("kept", renew.kept, &(0..=most))?;
        let classes = self.pools[lease.pool].rules.classes.len();
        let reserves = &self.region_of(index).reserves;
        renew.queue.iter().try_for_each(|queue| {
            queue.check(renew.kept, renew.wanted, classes)?;
            reserves.check(&lease.holder, lease.epoch, queue.reserve)
        })
    }

    pub(super) fn inherit(&mut self, heir: LeaseIndex, from: LeaseIndex) {
        let slots = self.leases[from].slots;
        self.outlast(heir, from);
        self.end_lease(from);
        self.change_lease(heir, |lease| lease.slots += slots);
    }

    /// Leaves the slots of a gate that has stopped to one that may honour its seats. Returns
    /// `false` if there is none: the caller then ends the lease.
    pub(crate) fn bequeath(&mut self, index: LeaseIndex) -> bool {
        let Some(gate) = self.leases[index].gate() else {
            return false;
        };
        let heir = gate.heir.and_then(|heir| self.leases.find(heir).ok());
        if heir.is_some_and(|heir| self.leases[heir].phase != Phase::Ended) {
            return true;
        }
        let readers = gate.readers.clone();
        // This gate may have told its readers of seats that it had yet to inherit.
        for from in self.left_to(index) {
            let own = self.leases[from].gate().into_iter();
            let more = own.flat_map(|gate| &gate.readers);
            let more = more.filter(|reader| !readers.contains(reader));
            let all = readers.iter().chain(more).copied().collect();
            if !self.name_heir(from, all, index) {
                self.end_dead_lease(from);
            }
        }
        self.name_heir(index, readers, index)
    }

    fn name_heir(&mut self, index: LeaseIndex, readers: Vec<u32>, stopped: LeaseIndex) -> bool {
        let gates = self.gates_of(self.region_of(index)).into_iter();
        let running = gates.filter(|&(other, gate)| other != stopped && gate.heir.is_none());
        let ranked = running.filter_map(|(other, _)| {
            let lease = &self.leases[other];
            let issuer = issuer(&lease.holder.name, lease.epoch);
            let rank = readers.iter().position(|&reader| reader == issuer)?;
            Some((lease.is_silent(self.now), rank, lease.id, other))
        });
        let Some((_, _, id, heir)) = ranked.min() else {
            return false;
        };
        self.set_lease(index, Phase::Closing, self.leases[index].slots, 0);
        if !self.hand_out().to_heir(self, index, heir) {
            // The slots count until the lease expires, as those of any silent gate.
            return true;
        }
        self.outlast(index, heir);
        if let Some(gate) = self.leases[index].gate_mut() {
            (gate.readers, gate.heir) = (readers, Some(id));
        }
        true
    }

    /// Returns the leases whose heir this one is.
    fn left_to(&self, heir: LeaseIndex) -> Vec<LeaseIndex> {
        let id = Some(self.leases[heir].id);
        let gates = self.gates_of(self.region_of(heir)).into_iter();
        let left = gates.filter(|(_, gate)| gate.heir == id);
        left.map(|(index, _)| index).collect()
    }

    /// Makes a lease expire no sooner than another one.
    fn outlast(&mut self, index: LeaseIndex, other: LeaseIndex) {
        let until = self.leases[other].until;
        let lease = &mut self.leases[index];
        lease.until = lease.until.max(until);
    }
}
