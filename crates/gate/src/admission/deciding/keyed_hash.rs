//! Hides the identifiers that the gate remembers.

use std::hash::{BuildHasher as _, RandomState};

/// SipHash with a random key, which never leaves this process.
#[derive(Debug, Default)]
pub struct KeyedHash(RandomState);

impl KeyedHash {
    pub fn of(&self, value: u128) -> u128 {
        let half = |nth: u8| u128::from(self.0.hash_one((nth, value)));
        half(0) << 64 | half(1)
    }
}
