//! The table of all leases.

use std::collections::BTreeSet;
use std::ops::{Index, IndexMut};

use crate::index::{INDEX_BITS, LeaseId, LeaseIndex, MAX_LEASE_NUMBER};
use crate::leases::deadlines::Deadlines;
use crate::leases::holders::Holder;
use crate::leases::lease::{Lease, Phase};
use crate::limits::MAX_LEASES;
use crate::messages::refusal::Refusal;
use crate::messages::time::ClusterTime;

/// Number of indices. Leases beyond [`MAX_LEASES`] are for regions with few leases.
pub(crate) const TABLE_SIZE: usize = 1 << INDEX_BITS;

/// Leases of a block. Few enough that little memory lies idle, and enough that there are few blocks.
const BLOCK: usize = 256;

/// Most numbers to skip. Ids stay below 2^53, so that every JSON reader gets them right.
const SKIPPED: u64 = 1 << 32;

/// Leases by index, in blocks that never move: adding a lease copies none of the others.
#[derive(Debug, Default)]
struct Blocks {
    blocks: Vec<Box<[Option<Lease>]>>,
    /// One past the last index that has a lease.
    len: usize,
}

impl Blocks {
    fn len(&self) -> u32 {
        self.len as u32
    }

    fn get(&self, index: LeaseIndex) -> Option<&Lease> {
        let at = index.0 as usize;
        self.blocks.get(at / BLOCK)?[at % BLOCK].as_ref()
    }

    fn get_mut(&mut self, index: LeaseIndex) -> Option<&mut Lease> {
        let at = index.0 as usize;
        self.blocks.get_mut(at / BLOCK)?[at % BLOCK].as_mut()
    }

    fn put(&mut self, index: LeaseIndex, lease: Lease) {
        let at = index.0 as usize;
        while self.blocks.len() <= at / BLOCK {
            self.blocks.push((0..BLOCK).map(|_| None).collect());
        }
        self.blocks[at / BLOCK][at % BLOCK] = Some(lease);
        self.len = self.len.max(at + 1);
    }

    fn take(&mut self, index: LeaseIndex) -> Option<Lease> {
        let at = index.0 as usize;
        let lease = self.blocks.get_mut(at / BLOCK)?[at % BLOCK].take()?;
        while self.len > 0 && self.get(LeaseIndex(self.len() - 1)).is_none() {
            self.len -= 1;
        }
        self.blocks.truncate(self.len.div_ceil(BLOCK));
        Some(lease)
    }
}

/// All leases, and the order in which they end and are forgotten.
#[derive(Debug)]
pub(crate) struct LeaseTable {
    leases: Blocks,
    /// Free indices below the last lease. The lowest one is used first.
    free: BTreeSet<u32>,
    /// The number in the next lease's id.
    pub next_number: u64,
    /// When the leases that count expire.
    expiry: Deadlines,
    /// Leases that have ended, oldest first.
    ended: BTreeSet<(ClusterTime, LeaseIndex)>,
}

impl Default for LeaseTable {
    fn default() -> Self {
        Self {
            leases: Blocks::default(),
            free: BTreeSet::new(),
            next_number: 1,
            expiry: Deadlines::default(),
            ended: BTreeSet::new(),
        }
    }
}

impl Index<LeaseIndex> for LeaseTable {
    type Output = Lease;

    #[expect(
        clippy::expect_used,
        reason = "going on with a wrong budget would be worse than to stop"
    )]
    fn index(&self, index: LeaseIndex) -> &Lease {
        self.get(index).expect("a lease that was not forgotten")
    }
}

impl IndexMut<LeaseIndex> for LeaseTable {
    #[expect(
        clippy::expect_used,
        reason = "going on with a wrong budget would be worse than to stop"
    )]
    fn index_mut(&mut self, index: LeaseIndex) -> &mut Lease {
        self.leases
            .get_mut(index)
            .expect("a lease that was not forgotten")
    }
}

impl LeaseTable {
    /// Skips numbers by the time. A front-end whose cluster has lost its data then names no lease of the next cluster by
    /// chance.
    pub fn skip_numbers(&mut self, now: ClusterTime) {
        self.next_number = self.next_number.max(now.0 % SKIPPED);
    }

    /// Returns the index of a lease that a request names.
    pub fn find(&self, id: LeaseId) -> Result<LeaseIndex, Refusal> {
        let index = id.index();
        match self.get(index) {
            Some(lease) if lease.id == id => Ok(index),
            _ => Err(Refusal::NoSuchLease { lease: id }),
        }
    }

    pub fn get(&self, index: LeaseIndex) -> Option<&Lease> {
        self.leases.get(index)
    }

    /// All leases, by index.
    pub fn iter(&self) -> impl Iterator<Item = &Lease> {
        self.leases.blocks.iter().flatten().flatten()
    }

    /// The highest epoch seen of a holder.
    pub fn epoch_of(&self, holder: Holder<'_>) -> u64 {
        holder.epoch(self[holder.newest].epoch)
    }

    /// The index of the next lease, or `None` if there can be no other. If the table is full, it is the index of the
    /// lease that has to be forgotten first.
    pub fn next(&self, most: usize) -> Option<LeaseIndex> {
        let has_room = !self.is_used_up() && self.counting() < most;
        has_room.then(|| self.to_forget().unwrap_or_else(|| self.lowest_free()))
    }

    fn lowest_free(&self) -> LeaseIndex {
        let free = self.free.first().copied();
        LeaseIndex(free.unwrap_or(self.leases.len()))
    }

    /// Whether every number that a lease can have was used.
    pub fn is_used_up(&self) -> bool {
        self.next_number > MAX_LEASE_NUMBER
    }

    /// Number of leases that have not ended.
    pub fn counting(&self) -> usize {
        self.leases.len - self.free.len() - self.ended.len()
    }

    /// The ended lease that makes room for the next one, if the table is full.
    pub fn to_forget(&self) -> Option<LeaseIndex> {
        let is_full = self.free.is_empty() && self.leases.len >= MAX_LEASES;
        Some(is_full.then(|| self.oldest_ended())??.1)
    }

    /// The remembered lease that ended first, and when it did.
    pub fn oldest_ended(&self) -> Option<(ClusterTime, LeaseIndex)> {
        self.ended.first().copied()
    }

    /// When the next lease expires, if that is no later than `by`.
    pub fn next_expiry(&self, by: ClusterTime) -> Option<ClusterTime> {
        self.expiry
            .first(by, |index| expires_at(&self.leases, index))
    }

    /// The leases that have expired, in order.
    pub fn expired(&mut self, now: ClusterTime) -> Vec<LeaseIndex> {
        self.expiry
            .due(now, |index| expires_at(&self.leases, index))
    }

    /// Adds a lease. `new` makes it from its id. The caller has made room for it.
    pub fn add(&mut self, new: impl FnOnce(LeaseId) -> Lease) -> LeaseIndex {
        let index = self.lowest_free();
        let id = LeaseId::new(self.next_number, index);
        self.next_number += 1;
        self.put(index, new(id));
        index
    }

    /// Puts a lease at its index, which is free.
    pub fn put(&mut self, index: LeaseIndex, lease: Lease) {
        if lease.phase == Phase::Ended {
            self.ended.insert((lease.until, index));
        } else {
            self.expiry.add(index, lease.until);
        }
        self.free.extend(self.leases.len()..index.0);
        self.free.remove(&index.0);
        self.leases.put(index, lease);
    }

    /// Remembers when a lease ended. The caller has changed its phase and slots.
    pub fn end(&mut self, index: LeaseIndex, now: ClusterTime) {
        self[index].until = now;
        self.ended.insert((now, index));
    }

    /// Forgets a lease, and frees its index.
    #[expect(
        clippy::expect_used,
        reason = "going on with a wrong budget would be worse than to stop"
    )]
    pub fn forget(&mut self, index: LeaseIndex) -> Lease {
        let lease = self
            .leases
            .take(index)
            .expect("a lease that was not forgotten");
        self.ended.remove(&(lease.until, index));
        self.free.insert(index.0);
        // Free indices at the end are dropped, so that the table depends on its leases alone and not on its history.
        let len = self.leases.len();
        while self.free.last().is_some_and(|&last| last >= len) {
            self.free.pop_last();
        }
        lease
    }
}

/// When the lease at an index expires, if there is one that counts.
fn expires_at(leases: &Blocks, index: LeaseIndex) -> Option<ClusterTime> {
    let lease = leases.get(index)?;
    (lease.phase != Phase::Ended).then_some(lease.until)
}
