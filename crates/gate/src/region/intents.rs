//! The keyed users to whom this gate is about to give a place.
//!
//! A gate notes its intent before it asks the others about a user. Of two gates that do so at once,
//! at least one sees the other, whatever each knows of the region's gates.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use client::UserKey;

/// The number of requests in progress, by key.
#[derive(Debug, Default)]
pub struct Intents(Mutex<HashMap<u64, usize>>);

/// One request's intent, until it is dropped.
#[derive(Debug)]
pub struct Intent<'a>(&'a Intents, UserKey);

impl Intents {
    pub fn note(&self, key: UserKey) -> Intent<'_> {
        *self.lock().entry(key.number()).or_default() += 1;
        Intent(self, key)
    }

    pub fn contains(&self, key: UserKey) -> bool {
        self.lock().contains_key(&key.number())
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Intent<'_> {
    fn drop(&mut self) {
        let (mut all, key) = (self.0.lock(), self.1.number());
        if let Some(requests @ 2..) = all.remove(&key) {
            all.insert(key, requests - 1);
        }
    }
}
