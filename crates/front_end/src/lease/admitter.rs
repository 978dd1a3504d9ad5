//! Passes the keeper's decisions to whatever uses the slots: plain seats, or a queue.

use std::time::Duration;

use crate::gates::Gate;
use crate::seats::SeatCounter;

/// Admits users on the slots of a lease.
#[derive(Debug)]
pub enum Admitter<'a> {
    /// Seats alone.
    Seats(&'a SeatCounter),
    /// A queue, which may be a gate.
    Queue(&'a mut Gate),
}

impl<'a> From<&'a SeatCounter> for Admitter<'a> {
    fn from(seats: &'a SeatCounter) -> Self {
        Self::Seats(seats)
    }
}

impl<'a> From<&'a mut Gate> for Admitter<'a> {
    fn from(gate: &'a mut Gate) -> Self {
        Self::Queue(gate)
    }
}

impl Admitter<'_> {
    /// Counter of the open seats.
    pub(crate) fn seats(&self) -> &SeatCounter {
        match self {
            Self::Seats(seats) => seats,
            Self::Queue(gate) => &gate.queue.slots.seats,
        }
    }

    /// Whether no user has a slot. The cluster passes on those held back for other gates.
    pub(crate) fn is_empty(&self) -> bool {
        let in_use = self.seats().usage().in_use;
        match self {
            Self::Seats(_) => in_use == 0,
            Self::Queue(gate) => in_use == gate.held(),
        }
    }

    /// Admits no users until the next grant.
    pub(crate) fn suspend(&mut self) {
        match self {
            Self::Seats(seats) => seats.shut(),
            Self::Queue(gate) => gate.queue.suspend(),
        }
    }

    /// Stops admitting users for good.
    pub(crate) fn stop(&mut self) {
        match self {
            Self::Seats(seats) => seats.shut(),
            Self::Queue(gate) => gate.queue.stop(),
        }
    }

    /// Stops admitting users and ends a queue's sessions, because no keeper renews the lease any more.
    pub fn end(&mut self) {
        self.stop();
        if let Self::Queue(gate) = self {
            gate.leave_region();
            gate.queue.end_newest(u64::MAX);
        }
    }

    /// Reacts to the end of the lease. The keeper takes another one.
    pub(crate) fn lease_ended(&mut self) {
        match self {
            Self::Seats(seats) => seats.shut(),
            Self::Queue(gate) => gate.queue.lease_ended(),
        }
    }

    /// Drops all users of a queue. The keeper starts a new epoch, which has no claim to the old one's tokens.
    pub(crate) fn drop_users(&mut self) {
        match self {
            Self::Seats(seats) => seats.shut(),
            Self::Queue(gate) => gate.queue.drop_users(),
        }
    }

    /// When the queue next has to call users.
    pub fn next_call_at(&self, now: Duration) -> Option<Duration> {
        match self {
            Self::Seats(_) => None,
            Self::Queue(gate) => gate.queue.next_call_at(now),
        }
    }

    /// Advances time for a queue.
    pub fn tick(&mut self, now: Duration) {
        if let Self::Queue(gate) = self {
            gate.queue.note_awake(now);
            gate.queue.tick(now);
        }
    }

    /// Slots that remain usable without a lease.
    pub(crate) fn reserve(&self) -> u64 {
        match self {
            Self::Seats(_) => 0,
            Self::Queue(gate) => gate.queue.reserve(),
        }
    }

    /// Gives up the reserve. An operator may have declared this holder stopped, and the cluster may have given its
    /// reserve to others.
    pub(crate) fn drop_reserve(&mut self) {
        if let Self::Queue(gate) = self {
            gate.queue.drop_reserve();
        }
    }

    /// Reacts to the loss of all nodes. Seats alone need none of them while the lease lives.
    pub(crate) fn cut_off(&mut self, now: Duration) {
        if let Self::Queue(gate) = self {
            gate.queue.cut_off(now);
        }
    }

    /// Stops using the slots of an expired lease. Returns whether they were in use until now.
    pub(crate) fn lease_expired(&mut self, now: Duration, unreachable: bool) -> bool {
        match self {
            Self::Seats(seats) => {
                seats.usage().limit > 0 && {
                    seats.shut();
                    true
                }
            }
            Self::Queue(gate) => {
                let changes =
                    gate.queue.uses_lease() || unreachable && gate.queue.can_start_reserve();
                if changes {
                    gate.queue.lease_expired(now, unreachable);
                }
                changes
            }
        }
    }
}
