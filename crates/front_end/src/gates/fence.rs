//! Stops a gate that is cut off from everything, so that the cluster can declare it stopped.

use std::time::Duration;

use quota::limits::PROMISE_MS;
use quota::{Fence, ListedFence};

use super::Gate;
use super::messages::{Ask, Promise};
use super::promises::{IN_TOUCH, Terms};

/// A gate is unready for this long before its promises end, so that the balancer moves its users.
/// It gives out no copies either, so none is on its way when the cluster declares it stopped.
pub const WARNING: Duration = Duration::from_secs(5);

/// The reason why a load balancer should send no users to a gate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The gate hears neither the cluster nor enough witnesses, and lets no user through.
    Lapsed,
    /// The same, but its last promises have yet to run out.
    Lapsing,
    /// The gate takes no users before it has met the others. This is the address of one of them.
    Unmet(Option<String>),
    /// The same, and the gate at this address refuses this one's keys.
    OtherKeys(String),
    /// The gate has met the others, and the cluster has yet to confirm its witnesses.
    Unconfirmed,
}

impl Obstacle {
    /// Whether the gate turns away the users who come all the same.
    pub fn stops_users(&self) -> bool {
        !matches!(self, Self::Lapsing | Self::Unconfirmed)
    }
}

impl Gate {
    /// Makes this gate stop by itself when it is cut off from everything. Call this before it
    /// resumes a lease.
    pub fn use_fence(&mut self) {
        (self.is_fenced, self.joining) = (true, Some(Default::default()));
    }

    /// Returns the reason why the gate isn't ready for users, if there is one.
    pub fn obstacle(&self, now: Duration) -> Option<Obstacle> {
        if self.queue.is_lapsed(now) {
            Some(Obstacle::Lapsed)
        } else if self.joining.is_some() {
            Some(self.obstacle_to_joining())
        } else if self.is_lapsing(now) {
            Some(Obstacle::Lapsing)
        } else {
            self.promises
                .needs_cluster()
                .then_some(Obstacle::Unconfirmed)
        }
    }

    pub(super) fn is_lapsing(&self, now: Duration) -> bool {
        self.queue.lapse.start <= now + WARNING && now < self.queue.lapse.end
    }

    /// Whether a logout at `since` can outlast this gate; `None` until that shows. A gate that is
    /// cut off from everything may never tell of it, and the heir would continue the session.
    pub fn is_heard_since(&mut self, now: Duration, since: Duration) -> Option<bool> {
        if self.list_age.delays_logout(now, since) {
            return None;
        }
        let needs_no_promise = self.queue.lapse.start.max(now) >= self.queue.lapse.end;
        let has_told = self.peers.values().any(|peer| peer.pulled > Some(since));
        if needs_no_promise || has_told || self.listed_at > since {
            return Some(true);
        }
        self.is_lapsing(now).then_some(false)
    }

    /// Sets the time at which the last slots of this gate expire. From then on it has only its
    /// reserve, which no other gate inherits.
    pub fn set_lease_end(&mut self, end: Duration) {
        self.queue.lapse.end = end;
    }

    /// Whether the slots of this gate may be another one's, if the cluster refuses its lease.
    pub fn may_be_declared(&self, now: Duration) -> bool {
        self.promises.is_binding() && now < self.queue.lapse.end
    }

    pub(super) fn update_lapse(&mut self) {
        self.queue.lapse.start = self.promises.end();
    }

    /// Returns the fence of the next renewal, and keeps to it from now on.
    pub fn report_fence(&mut self, now: Duration) -> Option<Fence> {
        self.address.as_ref().filter(|_| self.is_fenced)?;
        // A gate that doesn't report can't accuse this one, and would keep it from being declared.
        let witnesses = self.peers().filter(|&(issuer, peer)| {
            peer.is_reporting && peer.fence.is_some() && self.promises.has_promised(issuer)
        });
        let witnesses = Vec::from_iter(witnesses.map(|(issuer, _)| issuer));
        let wanted = match self.joining {
            Some(_) => Terms::cluster_only(),
            None => Terms::among(witnesses),
        };
        let (terms, vouches) = self.promises.report(now, wanted);
        self.update_lapse();
        let mut fence = Fence::default();
        (fence.witnesses, fence.needed, fence.vouches) = (terms.witnesses, terms.needed, vouches);
        (fence.unreached, fence.is_joining) = (self.unreached(now), self.joining.is_some());
        (fence.stopped_epochs, fence.left) = self.earlier.report(now);
        Some(fence)
    }

    /// Takes the fences of an answer, after its directory. `cluster_ms` is the answer's time.
    /// Returns whether this gate has to [start again](Gate::start_anew).
    pub fn fences_listed(&mut self, now: Duration, cluster_ms: u64, all: &[ListedFence]) -> bool {
        for peer in self.peers.values_mut() {
            let listed = all.iter().find(|listed| listed.lease == peer.lease);
            peer.is_reporting = listed.is_some_and(is_reporting) && !peer.is_silent;
            peer.fence = listed.and_then(|listed| listed.fence.clone());
            if peer.reached.is_none() {
                peer.is_joining = peer.fence.as_ref().is_some_and(|it| it.is_joining);
            }
        }
        let sent = self.queue.reports.sent;
        let running = Vec::from_iter(self.peers().map(|(issuer, _)| issuer));
        let running = (!all.is_empty()).then_some(&running[..]);
        let until = self.promise_end(sent, now);
        self.promises.answered(sent, until, running);
        self.update_lapse();
        self.earlier.answered(now);
        let fences = all.iter().filter_map(|listed| listed.fence.as_ref());
        for &id in fences.flat_map(|fence| &fence.left) {
            self.hear_of_logout(now, id);
        }
        self.joining.take_if(|_| all.is_empty());
        self.try_to_join(now);
        self.queue.is_joining = self.joining.is_some();
        self.must_step_aside(cluster_ms, all)
    }

    /// Like a lease, a promise counts from the sending of the request, less the clock drift.
    fn promise_end(&self, sent: Duration, answered: Duration) -> Duration {
        let length_ms = match mutation::on("promise-without-drift") {
            true => PROMISE_MS,
            false => self.less_drift(PROMISE_MS),
        };
        let from = match mutation::on("promise-from-answer") {
            true => answered,
            false => sent,
        };
        from + Duration::from_millis(length_ms)
    }

    /// Returns the question for a promise that goes with the next pull.
    pub(super) fn ask_for_promise(&mut self, now: Duration) -> Option<Ask> {
        self.is_fenced.then_some(())?;
        let is_reachable = |issuer| self.peers.get(&issuer).is_some_and(|it| it.is_reachable());
        let ask = self.promises.ask(now, is_reachable);
        self.update_lapse();
        Some(ask)
    }

    /// Answers the question of a gate that is running.
    pub(super) fn give_promise(&mut self, now: Duration, to: u32, ask: Ask) -> Option<Promise> {
        let peer = self
            .peers
            .get(&to)
            .filter(|it| !it.has_stopped && self.is_fenced)?;
        let promise = self.promises.give(now, to, ask);
        self.is_urgent |= promise.is_none() && peer.fence.is_some();
        promise
    }

    /// Takes a witness's answer to the question that went out at `sent`.
    pub(super) fn hold_promise(
        &mut self,
        (sent, now): (Duration, Duration),
        witness: u32,
        (ask, promise): (Ask, Promise),
    ) {
        self.is_urgent |= !self.promises.has_promised(witness);
        let until = self.promise_end(sent, now);
        self.promises.hold(witness, ask, promise, until);
        self.update_lapse();
    }
}

/// Whether a gate's renewals arrive.
pub fn is_reporting(listed: &ListedFence) -> bool {
    Duration::from_millis(listed.quiet_ms) < IN_TOUCH
}
