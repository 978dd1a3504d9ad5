//! Tokens that the gate keeps for clients that don't have them.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::keyed_hash::KeyedHash;

/// Tokens in each of the two generations. A token in use moves to the newer one, so a flood of
/// new keys pushes out only those that stay unused for this many others.
const GENERATION: usize = 1 << 18;
/// Longest time for which a generation takes new tokens.
const GENERATION_LIFE: Duration = Duration::from_secs(2 * 3_600);

/// A bounded map from keys to tokens, or to other small values.
#[derive(Debug, Default)]
pub struct TokenMap<V = String>(Mutex<Generations<V>>, KeyedHash);

#[derive(Debug, Default)]
struct Generations<V> {
    newer: HashMap<u128, V>,
    older: HashMap<u128, V>,
    since: Option<Instant>,
}

impl<V: Clone> TokenMap<V> {
    /// Returns the token of a key.
    pub fn get(&self, key: u128) -> Option<V> {
        self.update(key, |token| token.clone())
    }

    /// Changes the token of a key. No other request sees the map meanwhile.
    pub fn update<T>(&self, key: u128, change: impl FnOnce(&mut Option<V>) -> T) -> T {
        let key = self.1.of(key);
        let map = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut token = map.newer.remove(&key).or_else(|| map.older.remove(&key));
        let result = change(&mut token);
        let age = map.since.get_or_insert_with(Instant::now).elapsed();
        if map.newer.len() >= GENERATION || age >= GENERATION_LIFE {
            (map.older, map.since) = (std::mem::take(&mut map.newer), None);
        }
        map.newer.extend(token.map(|token| (key, token)));
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_of_keys_pushes_out_only_unused_tokens() {
        let map = TokenMap::default();
        for key in 0..=2 * GENERATION as u128 {
            map.update(key, |token| *token = Some(String::new()));
            assert!(key % 1_000 > 0 || map.get(0).is_some());
        }
        assert_eq!((map.get(0), map.get(1)), (Some(String::new()), None));
    }
}
