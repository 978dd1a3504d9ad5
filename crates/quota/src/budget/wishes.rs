//! The slots that block holders have asked for, and that don't count as demand: the holder has
//! fallen silent, or all of its region's classes are shut.
//!
//! A script that renews by hand reads its last wish back. It also gives slots back for another
//! script, whose wish may have lapsed meanwhile.

use std::collections::BTreeMap;

use crate::index::LeaseIndex;

/// The lapsed parts of the wishes in a pool. Always empty before version 6.
#[derive(Debug, Default)]
pub(crate) struct LapsedWishes {
    by_lease: BTreeMap<LeaseIndex, u64>,
    sum: u64,
}

impl LapsedWishes {
    pub fn of(&self, lease: LeaseIndex) -> u64 {
        self.by_lease.get(&lease).copied().unwrap_or(0)
    }

    pub fn sum(&self) -> u64 {
        self.sum
    }

    pub fn iter(&self) -> impl Iterator<Item = (LeaseIndex, u64)> {
        self.by_lease.iter().map(|(&lease, &slots)| (lease, slots))
    }

    pub fn set(&mut self, lease: LeaseIndex, slots: u64) {
        let before = match slots {
            0 => self.by_lease.remove(&lease),
            _ => self.by_lease.insert(lease, slots),
        };
        self.sum = self.sum - before.unwrap_or(0) + slots;
    }
}
