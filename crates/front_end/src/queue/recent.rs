//! Bounded lists of users, which forget the oldest ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;

/// Values by id, in two generations. The newer one takes `MOST` ids, for `LIFE_S` seconds.
#[derive(Debug)]
pub struct Recent<T, const MOST: usize, const LIFE_S: u32> {
    newer: BTreeMap<u64, T>,
    older: BTreeMap<u64, T>,
    /// Second in which `newer` began.
    since_s: u32,
}

impl<T, const MOST: usize, const LIFE_S: u32> Default for Recent<T, MOST, LIFE_S> {
    fn default() -> Self {
        Self {
            newer: BTreeMap::new(),
            older: BTreeMap::new(),
            since_s: 0,
        }
    }
}

impl<T, const MOST: usize, const LIFE_S: u32> Recent<T, MOST, LIFE_S> {
    pub fn insert(&mut self, id: u64, value: T, now_s: u32) {
        if self.newer.len() >= MOST || now_s.saturating_sub(self.since_s) >= LIFE_S {
            (self.older, self.since_s) = (std::mem::take(&mut self.newer), now_s);
        }
        self.newer.insert(id, value);
    }

    pub fn contains(&self, id: u64) -> bool {
        self.newer.contains_key(&id) || self.older.contains_key(&id)
    }

    pub fn get_mut(&mut self, id: u64) -> Option<&mut T> {
        self.newer.get_mut(&id).or_else(|| self.older.get_mut(&id))
    }

    pub fn range_mut(&mut self, ids: RangeInclusive<u64>) -> impl Iterator<Item = &mut T> {
        let newer = self.newer.range_mut(ids.clone());
        newer.chain(self.older.range_mut(ids)).map(|it| it.1)
    }

    /// Removes an id, and returns whether it was there.
    pub fn remove(&mut self, id: u64) -> bool {
        let (newer, older) = (self.newer.remove(&id), self.older.remove(&id));
        newer.or(older).is_some()
    }

    pub fn retain(&mut self, keeps: impl Fn(&T) -> bool) {
        for generation in [&mut self.newer, &mut self.older] {
            generation.retain(|_, value| keeps(value));
        }
    }
}

impl<const MOST: usize, const LIFE_S: u32> Recent<(), MOST, LIFE_S> {
    /// Adds an id to a list without values.
    pub fn note(&mut self, id: u64, now_s: u32) {
        self.insert(id, (), now_s);
    }
}

/// The users who left last.
#[derive(Debug, Default)]
pub struct Gone {
    ids: BTreeSet<u64>,
    /// The same, the oldest first.
    order: VecDeque<u64>,
}

impl Gone {
    pub fn note(&mut self, id: u64, most: usize) {
        if self.ids.insert(id) {
            self.order.push_back(id);
            if self.order.len() > most
                && let Some(oldest) = self.order.pop_front()
            {
                self.ids.remove(&oldest);
            }
        }
    }

    pub fn contains(&self, id: u64) -> bool {
        self.ids.contains(&id)
    }
}
