//! Lets the replay and the fuzzer run queues as gates, without a lease client or a network.

use std::time::Duration;

use quota::{Directory, GateReport, QueueGrant};

use super::{Changes, Pull, add_inherited};
use crate::queue::{ForeignToken, Queue};

/// A queue in its role as a gate. This is no stable interface.
#[derive(Debug)]
pub struct ReplayGate<'a>(pub &'a mut Queue);

impl ReplayGate<'_> {
    /// Makes the queue a gate.
    pub fn start(self, address: String) {
        self.0.become_gate(address);
    }

    /// Returns what the next renewal adds; `None` if the queue is no gate.
    pub fn report(self) -> Option<GateReport> {
        self.0.gates.report()
    }

    /// Takes the directory of an answer, and adds the inherited slots to its grant.
    pub fn listed(
        self,
        (now, deadline): (Duration, Duration),
        granted: &mut QueueGrant,
        directory: Directory,
    ) {
        add_inherited(&mut granted.grant, &directory);
        self.0.listed(now, &granted.grant, Some(directory));
        self.0.gates.set_cover(granted.grant.slots, deadline);
    }

    /// Lets a user of another gate make a request, and returns whether a copy lets them in.
    pub fn honours(self, now: Duration, id: u64) -> bool {
        self.0.honour(now, id, true).is_some()
    }

    /// Returns the gate that takes a user over; `None` for this one.
    pub fn home(self, id: u64) -> Option<u32> {
        self.0.gates.home(id)
    }

    /// Answers the pull of another gate.
    pub fn answer(self, now: Duration, pull: &Pull) -> Option<Changes> {
        self.0.answer_pull(now, pull)
    }

    /// Pulls from a gate, and takes these changes for its answer.
    pub fn apply(self, now: Duration, issuer: u32, changes: &Changes) {
        if let Some(pull) = self.0.pull(now, issuer) {
            self.0.pulled((now, now), issuer, &pull, Some(changes));
        }
    }

    /// Takes over a waiting user of a gate that retires.
    pub fn take_over(self, now: Duration, user: ForeignToken) {
        self.0.take_over(now, user);
    }

    /// Lets each of the running gates of a region pull once from every gate that it knows.
    pub fn exchange(now: Duration, running: &mut [&mut Queue]) {
        for from in 0..running.len() {
            let peers = Vec::from_iter(running[from].gates.peers().map(|(issuer, _)| issuer));
            for issuer in peers {
                let Some(pull) = running[from].pull(now, issuer) else {
                    continue;
                };
                let to = running.iter_mut().find(|it| it.gates.issuer == issuer);
                let changes = to.and_then(|to| to.answer_pull(now, &pull));
                running[from].pulled((now, now), issuer, &pull, changes.as_ref());
            }
        }
    }
}
