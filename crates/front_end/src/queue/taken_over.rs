//! Users who came from other gates.

use std::collections::BTreeSet;

use crate::tokens::TOKEN_LIFE_S;

/// Users in each of the two generations of [`TakenOver`].
const GENERATION: usize = 1 << 20;

/// Users who came from other gates. Their old tokens give no second place.
#[derive(Debug, Default)]
pub struct TakenOver {
    newer: BTreeSet<u64>,
    older: BTreeSet<u64>,
    since_s: u32,
}

impl TakenOver {
    pub fn note(&mut self, id: u64, now_s: u32) {
        if self.newer.len() >= GENERATION || now_s.saturating_sub(self.since_s) >= TOKEN_LIFE_S {
            (self.older, self.since_s) = (std::mem::take(&mut self.newer), now_s);
        }
        self.newer.insert(id);
    }

    pub fn contains(&self, id: u64) -> bool {
        self.newer.contains(&id) || self.older.contains(&id)
    }

    pub fn remove(&mut self, id: u64) {
        self.newer.remove(&id);
        self.older.remove(&id);
    }
}
