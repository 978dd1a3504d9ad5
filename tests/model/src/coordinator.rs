//! The coordinator: the replicated state machine with one pool and one region.
//!
//! A lease stores its remaining time instead of its expiry. States that differ only in the current time are
//! then the same state.

use crate::messages::{LeaseName, Reply, Request, RequestKind};
use crate::{Bounds, Bug, FAST};

/// Phase of a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    /// It can be renewed.
    Live,
    /// It can't be renewed, but its slots count until it expires.
    Closing,
    /// Its slots were reclaimed from the live lease of the same name. They count until they expire.
    Reclaimed,
    /// Its slots no longer count.
    Ended,
}

/// A lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lease {
    /// Its name.
    pub name: LeaseName,
    /// Sequence number of the last request that was carried out. 0 for reclaimed slots.
    pub seq: u8,
    /// The answer to that request.
    pub answer: Reply,
    /// Its phase.
    pub phase: Phase,
    /// Slots that count against the capacity.
    pub slots: u8,
    /// Slots wanted.
    pub wanted: u8,
    /// Cluster time until it expires.
    pub time_left: u8,
    /// Cluster time until the slots above its share are reclaimed. `None` if it had no others at the last renewal.
    pub reclaim_in: Option<u8>,
}

/// The coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Coordinator {
    /// Slots of the pool.
    pub capacity: u8,
    /// Leases of each holder, oldest first. The last one is current.
    pub leases: Vec<Vec<Lease>>,
    /// Holders by the age of their current lease, oldest first. If slots don't divide evenly, the newest of the
    /// holders with the highest demand gets the remainder.
    pub by_lease_age: Vec<u8>,
    /// Cluster time until the slots above a lowered capacity are overdue. `None` if there are none.
    overdue_in: Option<u8>,
    /// Limits while they are overdue: a deadline, and the slots that may be extended to it.
    allowances: Vec<(u8, u8)>,
}

impl Coordinator {
    /// Returns a coordinator without leases.
    pub fn new(holders: usize, capacity: u8) -> Self {
        Self {
            capacity,
            leases: vec![Vec::new(); holders],
            by_lease_age: Vec::new(),
            overdue_in: None,
            allowances: Vec::new(),
        }
    }

    /// Lowers the capacity. The reclaim time of the slots above it begins for the region as a whole.
    pub fn lower(&mut self, bounds: &Bounds) {
        self.capacity = bounds.lowered;
        self.overdue_in = bounds.reclaim_ticks.map(|ticks| ticks * FAST);
        self.forget_paid_debt();
    }

    /// Slots above the capacity that are not reclaimed yet.
    fn debt(&self) -> u8 {
        let leases = self.leases.iter().flatten();
        let own = leases.filter(|lease| lease.phase != Phase::Reclaimed);
        own.map(|lease| lease.slots)
            .sum::<u8>()
            .saturating_sub(self.capacity)
    }

    fn forget_paid_debt(&mut self) {
        if self.debt() == 0 {
            (self.overdue_in, self.allowances) = (None, Vec::new());
        }
    }

    /// Slots that count for one holder.
    pub fn counted_for(&self, holder: usize) -> u8 {
        self.leases[holder].iter().map(|lease| lease.slots).sum()
    }

    /// Slots of closing leases.
    pub fn closing(&self) -> u8 {
        self.leases.iter().flatten().map(Lease::closing).sum()
    }

    /// Slots that count for all holders.
    pub fn counted(&self) -> u8 {
        (0..self.leases.len())
            .map(|holder| self.counted_for(holder))
            .sum()
    }

    /// Advances cluster time and expires leases.
    pub fn advance(&mut self, by: u8) {
        for lease in self.leases.iter_mut().flatten() {
            lease.time_left = lease.time_left.saturating_sub(by);
            lease.reclaim_in = lease.reclaim_in.map(|time| time.saturating_sub(by));
            if lease.time_left == 0 {
                lease.end();
            }
        }
        for leases in &mut self.leases {
            leases.retain(|lease| lease.seq > 0 || lease.phase != Phase::Ended);
        }
        self.overdue_in = self.overdue_in.map(|time| time.saturating_sub(by));
        self.allowances.retain_mut(|(deadline, _)| {
            *deadline = deadline.saturating_sub(by);
            *deadline > 0
        });
        self.forget_paid_debt();
    }

    /// Carries out a request.
    pub fn apply(&mut self, holder: usize, request: Request, bounds: &Bounds) -> Reply {
        let Request { epoch, seq, kind } = request;
        match kind {
            RequestKind::Take { wanted } => self.take(holder, (epoch, seq), wanted, bounds),
            RequestKind::Renew {
                lease,
                kept,
                wanted,
            } => {
                let Some(at) = self.find(holder, lease) else {
                    return Reply::Ended;
                };
                let lease = self.leases[holder][at];
                match lease.dedup(seq, bounds) {
                    Some(reply) => return reply,
                    None if lease.phase == Phase::Ended => return Reply::Ended,
                    None if lease.phase == Phase::Closing => return Reply::Closing,
                    None if kept > lease.slots + self.reclaimed(holder, lease.name) => {
                        return Reply::TooMuchKept;
                    }
                    None => {}
                }
                // The answer that reclaimed the others may have got lost.
                self.keep(holder, seq, kept.min(lease.slots), wanted, bounds)
            }
            RequestKind::Return { lease } => {
                let Some(at) = self.find(holder, lease) else {
                    return Reply::Ended;
                };
                let lease = &mut self.leases[holder][at];
                match lease.dedup(seq, bounds) {
                    Some(reply) => return reply,
                    None if lease.phase == Phase::Ended => return Reply::Ended,
                    None => {}
                }
                let slots = lease.slots;
                lease.end();
                (lease.seq, lease.answer) = (seq, Reply::Returned { slots });
                lease.answer
            }
        }
    }

    fn find(&self, holder: usize, name: LeaseName) -> Option<usize> {
        self.leases[holder]
            .iter()
            .position(|lease| lease.name == name && lease.phase != Phase::Reclaimed)
    }

    /// Slots that were reclaimed from a lease and still count.
    fn reclaimed(&self, holder: usize, name: LeaseName) -> u8 {
        let leases = self.leases[holder].iter();
        let reclaimed =
            leases.filter(|lease| lease.name == name && lease.phase == Phase::Reclaimed);
        reclaimed.map(|lease| lease.slots).sum()
    }

    fn take(
        &mut self,
        holder: usize,
        (epoch, seq): (u8, u8),
        wanted: u8,
        bounds: &Bounds,
    ) -> Reply {
        if let Some(current) = self.leases[holder].last_mut() {
            if epoch < current.name.epoch {
                return Reply::StaleEpoch;
            }
            if epoch == current.name.epoch {
                if let Some(reply) = current.dedup(seq, bounds) {
                    return reply;
                }
                if current.phase == Phase::Live {
                    let kept = current.slots;
                    return self.keep(holder, seq, kept, wanted, bounds);
                }
            }
            if current.phase == Phase::Live {
                current.supersede(bounds);
            }
        }
        let name = LeaseName { epoch, seq };
        self.leases[holder].push(Lease {
            name,
            seq,
            answer: Reply::Ended,
            phase: Phase::Live,
            slots: 0,
            wanted: 0,
            time_left: bounds.ttl(),
            reclaim_in: None,
        });
        self.by_lease_age
            .retain(|&other| usize::from(other) != holder);
        self.by_lease_age.push(holder as u8);
        self.keep(holder, seq, 0, wanted, bounds)
    }

    /// Sets the slots that the holder keeps, and grows the lease towards its target if slots are free.
    fn keep(&mut self, holder: usize, seq: u8, kept: u8, wanted: u8, bounds: &Bounds) -> Reply {
        let Some(lease) = self.leases[holder].last_mut() else {
            return Reply::Ended;
        };
        let time_left = std::mem::replace(&mut lease.time_left, bounds.ttl());
        (lease.slots, lease.wanted) = (kept, wanted);
        let share = self.target(holder);
        let target = share.min(wanted);
        let demands: u8 = self.leases.iter().flatten().map(Lease::demand).sum();
        let room = demands.min(self.capacity).saturating_sub(self.counted());
        let room = room.min(self.room_in_host(holder, bounds));
        let room = if bounds.bug == Some(Bug::GrowUnconfirmed) {
            u8::MAX
        } else {
            room
        };
        let slots = kept + target.saturating_sub(kept).min(room);
        self.forget_paid_debt();
        let left = self.reclaim(holder, slots, share, time_left, bounds);
        let target = left
            .filter(|&left| left < slots)
            .map_or(target, |left| target.min(left));
        let (slots, rest) = left.map_or((slots, Some(time_left)), |left| (left, None));
        let Some(lease) = self.leases[holder].last_mut() else {
            return Reply::Ended;
        };
        lease.slots = match bounds.bug {
            Some(Bug::CountLowered) => slots.min(target),
            _ => slots,
        };
        (lease.seq, lease.time_left) = (seq, rest.unwrap_or(lease.time_left));
        lease.answer = Reply::Granted {
            lease: lease.name,
            slots,
            target,
            rest,
        };
        lease.answer
    }

    /// Returns the slots by which a holder's host lets it grow.
    fn room_in_host(&self, holder: usize, bounds: &Bounds) -> u8 {
        let hosted = self.leases.len() - 1;
        let counts =
            |it: &&Lease| bounds.bug != Some(Bug::HostForgetsClosing) || it.phase == Phase::Live;
        let held = self.leases[..hosted]
            .iter()
            .flatten()
            .filter(counts)
            .map(|it| it.slots)
            .sum();
        bounds
            .host
            .filter(|_| holder < hosted)
            .map_or(u8::MAX, |most| most.saturating_sub(held))
    }

    /// Returns how many of its slots a holder's lease keeps, or `None` if the lease can't be extended. Slots are
    /// reclaimed if the holder or the region has kept them for too long. They count for `time_left`, because an earlier
    /// answer has granted them for that time.
    fn reclaim(
        &mut self,
        holder: usize,
        slots: u8,
        share: u8,
        time_left: u8,
        bounds: &Bounds,
    ) -> Option<u8> {
        let (debt, closing, is_overdue) = (self.debt(), self.closing(), self.overdue_in == Some(0));
        let leases = &mut self.leases[holder];
        let (Some(reclaim_ticks), Some(lease)) = (bounds.reclaim_ticks, leases.last_mut()) else {
            return Some(slots);
        };
        let reclaim_time = reclaim_ticks * FAST;
        lease.reclaim_in = (slots > share).then(|| lease.reclaim_in.unwrap_or(reclaim_time));
        if is_overdue && closing > self.capacity {
            return None;
        }
        let mut left = match lease.reclaim_in {
            Some(0) => share,
            Some(_) if is_overdue => slots.saturating_sub(debt).max(share),
            _ => slots,
        };
        let passed = self.allowances.iter_mut().filter(|it| it.0 > time_left);
        let passed = Vec::from_iter(passed.map(|(_, allowed)| allowed));
        left = passed
            .iter()
            .fold(left, |left, allowed| left.min(**allowed));
        passed.into_iter().for_each(|allowed| *allowed -= left);
        let last = self.allowances.last();
        if is_overdue && last.is_none_or(|it| it.0 + reclaim_time <= bounds.ttl()) {
            self.allowances
                .push((bounds.ttl(), self.capacity.saturating_sub(left)));
        }
        if left == slots {
            return Some(slots);
        }
        lease.reclaim_in = lease.reclaim_in.filter(|_| left > share);
        let reclaimed = Lease {
            seq: 0,
            answer: Reply::Ended,
            phase: Phase::Reclaimed,
            slots: slots - left,
            wanted: 0,
            reclaim_in: None,
            time_left,
            ..*lease
        };
        if bounds.bug != Some(Bug::ReclaimEarly) {
            leases.insert(leases.len() - 1, reclaimed);
        }
        Some(left)
    }

    /// The holder's even share of the capacity. A holder that wants less than an even share gets what it wants,
    /// and the others share the rest.
    fn target(&self, holder: usize) -> u8 {
        let closing = self.closing();
        let demand = |of: usize| {
            let live = self.leases[of]
                .last()
                .filter(|lease| lease.phase == Phase::Live);
            live.map(Lease::demand)
        };
        let mut claims: Vec<(u8, usize, usize)> = (0..self.leases.len())
            .filter_map(|of| {
                let age = self
                    .by_lease_age
                    .iter()
                    .position(|&other| usize::from(other) == of)?;
                Some((demand(of)?, age, of))
            })
            .collect();
        claims.sort_unstable();
        let demands: u8 = claims.iter().map(|(demand, ..)| demand).sum();
        let mut amount = (demands + closing)
            .min(self.capacity)
            .saturating_sub(closing);
        let mut sharers = claims.len() as u8;
        for (demand, _, of) in claims {
            // Holders later in the order get the remainder.
            let part = demand.min(amount / sharers);
            if of == holder {
                return part;
            }
            amount -= part;
            sharers -= 1;
        }
        0
    }
}

impl Lease {
    /// Returns the stored answer to a repeated request, `StaleSeq` to an older one, and `None` to a new one.
    fn dedup(&self, seq: u8, bounds: &Bounds) -> Option<Reply> {
        if bounds.bug == Some(Bug::SkipDedup) {
            return None;
        }
        if seq < self.seq {
            return Some(Reply::StaleSeq);
        }
        let granted = matches!(self.answer, Reply::Granted { .. });
        let over = self.phase == Phase::Ended && granted;
        (seq == self.seq).then_some(if over { Reply::Ended } else { self.answer })
    }

    fn supersede(&mut self, bounds: &Bounds) {
        if self.slots == 0 || bounds.bug == Some(Bug::ForgetClosing) {
            self.end();
        } else {
            (self.phase, self.wanted, self.reclaim_in) = (Phase::Closing, 0, None);
        }
    }

    fn end(&mut self) {
        (self.phase, self.slots, self.wanted, self.time_left) = (Phase::Ended, 0, 0, 0);
        self.reclaim_in = None;
    }

    fn demand(&self) -> u8 {
        match self.phase {
            Phase::Live => self.slots.max(self.wanted),
            Phase::Reclaimed => 0,
            _ => self.slots,
        }
    }

    fn closing(&self) -> u8 {
        if self.phase == Phase::Closing {
            self.slots
        } else {
            0
        }
    }
}
