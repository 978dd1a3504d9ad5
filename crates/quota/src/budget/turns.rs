//! Lets the new demand of a holder without a queue take its turn among the region's waiting users.
//!
//! Such a holder reports no arrival seconds. Its demand counts as having arrived with the request
//! that first named it, and gets none of the region's slots until all earlier users are in.

use crate::budget::region::{Region, Turn};
use crate::index::LeaseIndex;

impl Region {
    /// Returns the part of `wanted` whose turn has come. No turn takes longer than `longest_s`, so
    /// that a front-end can't starve the others by reporting users who never leave.
    pub fn wanted_in_turn(
        &mut self,
        lease: LeaseIndex,
        (kept, wanted): (u64, u64),
        (now_s, longest_s): (u32, u64),
    ) -> u64 {
        let last = self.end_turn(lease);
        if wanted <= kept || self.leases.with_queue == 0 {
            return wanted;
        }
        let (since_s, slots) = match last.filter(|turn| kept < turn.slots) {
            Some(turn) => (turn.since_s, turn.slots.min(wanted)),
            None => (now_s, wanted),
        };
        let is_overdue = u64::from(now_s.saturating_sub(since_s)) >= longest_s;
        let due = match self.queue.oldest_s().filter(|&oldest_s| oldest_s < now_s) {
            None => wanted,
            Some(oldest_s) if since_s <= oldest_s || is_overdue => slots,
            Some(_) => kept,
        };
        let turn = Turn {
            since_s,
            slots,
            deferred: wanted - due,
        };
        self.add_turn(lease, turn);
        due
    }

    pub fn add_turn(&mut self, lease: LeaseIndex, turn: Turn) {
        let before = self.turns.insert(lease, turn);
        self.deferred = self.deferred - before.map_or(0, |it| it.deferred) + turn.deferred;
    }

    pub fn end_turn(&mut self, lease: LeaseIndex) -> Option<Turn> {
        let turn = self.turns.remove(&lease)?;
        self.deferred -= turn.deferred;
        Some(turn)
    }

    /// Slots that all holders want, whether their turn has come or not.
    pub fn wanted(&self) -> u64 {
        self.leases.wanted + self.deferred
    }
}
