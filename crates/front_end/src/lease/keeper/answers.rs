//! Handles the outcome of the keeper's requests.

use std::time::Duration;

use quota::{Grant, QueueGrant};

use super::{Keeper, Lease, Pending, Phase};
use crate::gates::{Gate, add_inherited};
use crate::lease::admitter::Admitter;
use crate::lease::requests::{Answer, Refused, Request, Tag};
use crate::seats::MAX_SEATS;

/// Pause before the next request if only time can resolve a refusal.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

impl Keeper {
    /// Handles the answer to a request that the cluster has carried out.
    pub fn answered<'a>(
        &mut self,
        now: Duration,
        tag: Tag,
        answer: Answer,
        admitter: impl Into<Admitter<'a>>,
    ) {
        let mut admitter = admitter.into();
        if let Admitter::Queue(gate) = &mut admitter {
            gate.queue.note_awake(now);
        }
        let Some(pending) = self.take_pending(tag) else {
            return;
        };
        match answer {
            Answer::Grant(grant) => self.granted(now, &pending, grant, None, &mut admitter),
            Answer::QueueGrant(queue) => {
                self.granted(now, &pending, queue.grant, Some(&*queue), &mut admitter);
            }
            Answer::GateGrant(mut granted, directory, fences) => {
                if let Some(directory) = &directory {
                    add_inherited(&mut granted.grant, directory);
                }
                if let Admitter::Queue(gate) = &mut admitter {
                    gate.take_relayed(now, &fences);
                    gate.listed(now, &granted.grant, directory);
                    if gate.fences_listed(now, granted.now_ms, &fences) {
                        return self.start_anew(now, gate);
                    }
                }
                self.granted(now, &pending, granted.grant, Some(&*granted), &mut admitter);
                self.cover(now, &mut admitter);
            }
            Answer::Returned => {
                self.lease = None;
                admitter.drop_reserve();
                admitter.stop();
                self.phase = Phase::Done;
            }
        }
    }

    /// Handles a refusal by the cluster. The request is not repeated.
    pub fn refused<'a>(
        &mut self,
        now: Duration,
        tag: Tag,
        refused: Refused,
        admitter: impl Into<Admitter<'a>>,
    ) {
        let mut admitter = admitter.into();
        let Some(pending) = self.take_pending(tag) else {
            return;
        };
        self.next_report = now;
        if let Admitter::Queue(gate) = &mut admitter
            && self.phase == Phase::Serving
            && gate.may_be_declared(now)
            // The cluster forgets an ended lease after a while. With a promise, the gate can't have
            // been declared, so the cluster has lost its data.
            && (matches!(refused, Refused::Closing | Refused::Ended)
                || refused == Refused::Unknown && gate.queue.is_lapsed(now))
        {
            return self.start_anew(now, gate);
        }
        let usable = self.lease.is_some_and(|lease| now < lease.deadline);
        match refused {
            Refused::Unknown if usable || admitter.reserve() > 0 => {
                if let Some(lease) = &mut self.lease {
                    lease.is_lost = true;
                }
            }
            Refused::Ended | Refused::Unknown => {
                self.lease = None;
                admitter.lease_ended();
            }
            Refused::Closing => {
                if let Some(lease) = self.lease.take() {
                    self.add_closing(now, lease.slots, lease.deadline);
                }
                admitter.lease_ended();
                admitter.drop_reserve();
            }
            Refused::StaleEpoch { current } => {
                let current = current.unwrap_or(self.epoch);
                if self.ever_granted && current > self.epoch {
                    self.phase = Phase::Superseded;
                    admitter.stop();
                } else {
                    // The wall clock, which the epoch comes from, was set back since the last start.
                    self.epoch = current.max(self.epoch).saturating_add(1);
                }
            }
            Refused::StaleSeq => {
                // Another process has changed the lease in this epoch. A new epoch supersedes whatever it did.
                self.epoch = self.epoch.saturating_add(1);
                self.lease = None;
                admitter.drop_users();
            }
            Refused::Invalid => {
                admitter.drop_reserve();
                self.next_report = now + REFUSED_PAUSE;
            }
            Refused::Other => self.next_report = now + REFUSED_PAUSE,
        }
        if self.phase == Phase::Draining && matches!(pending.request, Request::Return { .. }) {
            self.phase = Phase::Done;
        }
    }

    /// Handles a request without an answer: the cluster may have carried it out or not. The keeper repeats it after
    /// `pause`, unless it is out of date by then.
    pub fn failed(&mut self, now: Duration, tag: Tag, pause: Duration) {
        if let Some(pending) = self.pending.as_mut().filter(|pending| pending.tag == tag) {
            pending.sent = false;
            pending.retry_at = now + pause;
            self.unreachable = true;
        }
    }

    /// Lets a superseded gate take a lease again, in an epoch after the other run's.
    pub fn come_back(&mut self, now: Duration, other_epoch: u64, gate: &mut Gate) {
        (gate.is_gone, gate.queue.stopping) = (false, false);
        self.start_anew(now, gate);
        self.epoch = self.epoch.max(other_epoch.saturating_add(1));
        // The cluster lists no lease that has ended, so it may know a higher epoch still.
        (self.phase, self.ever_granted) = (Phase::Serving, false);
    }

    /// Leaves a gate's users and slots to its heir, and takes a lease in the next epoch.
    fn start_anew(&mut self, now: Duration, gate: &mut Gate) {
        gate.start_anew(now, self.epoch);
        self.epoch = self.epoch.saturating_add(1);
        (self.lease, self.closing, self.next_report) = (None, None, now);
    }

    /// Takes over a grant. `queue` is the rest of the answer if the request reported a queue.
    fn granted(
        &mut self,
        now: Duration,
        pending: &Pending,
        grant: Grant,
        queue: Option<&QueueGrant>,
        admitter: &mut Admitter<'_>,
    ) {
        let lease = Lease {
            id: grant.lease,
            slots: grant.slots.min(MAX_SEATS),
            target: grant.target.min(MAX_SEATS),
            ttl: Duration::from_millis(grant.ttl_ms.max(1)),
            deadline: pending.first_sent + usable(grant.ttl_ms, grant.drift_ppm),
            is_lost: false,
        };
        self.ever_granted = true;
        if let (Some(previous), Request::Renew { kept, .. }) = (self.lease, &pending.request) {
            let reclaimed = kept.saturating_sub(lease.slots);
            self.add_closing(now, reclaimed, previous.deadline);
        }
        let was_lost = self.lease.is_some_and(|lease| lease.is_lost);
        self.lease = Some(lease);
        self.next_report = self.last_sent + self.renew_every();
        let in_time = now < lease.deadline;
        if !in_time {
            // The answer took so long that the cluster may have granted the slots to another holder. Renew at once.
            admitter.suspend();
            self.next_report = now;
        }
        match (admitter, queue) {
            (Admitter::Queue(gate), Some(granted)) => {
                gate.queue.granted(now, lease.deadline, granted)
            }
            (Admitter::Queue(gate), None) => {
                gate.queue.lease_taken(lease.slots, lease.deadline);
                gate.confirm_lease(now, lease.id);
                if was_lost {
                    // Its slots are among those of the new lease.
                    gate.queue.drop_reserve();
                }
                self.next_report = now;
            }
            (Admitter::Seats(seats), _) if in_time && self.phase == Phase::Serving => {
                seats.open(lease.slots.min(lease.target), lease.deadline);
            }
            (Admitter::Seats(_), _) => {}
        }
    }

    /// Keeps slots that can no longer be renewed until their deadline. If there are others already, the earlier deadline
    /// counts for all.
    fn add_closing(&mut self, now: Duration, slots: u64, deadline: Duration) {
        if slots > 0 && now < deadline {
            let others = self.closing.filter(|(_, until)| now < *until);
            let (others, until) = others.unwrap_or((0, deadline));
            self.closing = Some((others + slots, until.min(deadline)));
        }
    }

    /// Returns the pending request if the answer belongs to it.
    fn take_pending(&mut self, tag: Tag) -> Option<Pending> {
        let pending = self.pending.take_if(|pending| pending.tag == tag)?;
        (self.unreachable, self.heard) = (false, pending.first_sent);
        Some(pending)
    }
}

/// How long the slots of a grant are usable, from just before its request was first sent: `ttl × (1 − drift)`, rounded
/// down to the nanosecond.
pub fn usable(ttl_ms: u64, drift_ppm: u32) -> Duration {
    const MILLION: u64 = 1_000_000;
    let kept_ppm = MILLION.saturating_sub(u64::from(drift_ppm));
    // A millisecond is a million nanoseconds, so milliseconds times millionths are nanoseconds.
    Duration::from_nanos(ttl_ms.saturating_mul(kept_ppm))
}
