//! Records a run: a hash of everything that happened, counts of events, and the history for the checkers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use check::history::{Fault, Record};

use crate::system_calls;

/// The record of a run. Cheap to clone.
#[derive(Clone)]
pub struct Trace(Arc<Mutex<Inner>>);

struct Inner {
    hash: u64,
    counts: BTreeMap<&'static str, u64>,
    history: Vec<Record>,
    failures: Vec<String>,
    verbose: bool,
}

impl Trace {
    /// Creates an empty trace. If `verbose`, it prints everything as it happens.
    pub fn new(verbose: bool) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            hash: 0xcbf2_9ce4_8422_2325,
            counts: BTreeMap::new(),
            history: Vec::new(),
            failures: Vec::new(),
            verbose,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds numbers and the current time to the hash.
    pub fn note(&self, numbers: &[u64]) {
        let mut inner = self.lock();
        inner.mix(system_calls::now_ns());
        for number in numbers {
            inner.mix(*number);
        }
    }

    /// Adds bytes to the hash.
    pub fn bytes(&self, bytes: &[u8]) {
        let hash = hash(bytes);
        self.lock().mix(hash);
    }

    /// Counts an event.
    pub fn count(&self, what: &'static str) {
        *self.lock().counts.entry(what).or_default() += 1;
    }

    /// Prints an event, if the run is verbose.
    pub fn tell(&self, what: std::fmt::Arguments<'_>) {
        if self.lock().verbose {
            eprintln!("{:>10.3} {what}", system_calls::now_ns() as f64 / 1e9);
        }
    }

    /// Counts a fault and adds it to the history.
    pub fn fault(&self, kind: &'static str, what: impl Into<String>) {
        self.count(kind);
        self.record(Record::Fault(Fault {
            at_ns: system_calls::now_ns(),
            kind: kind.into(),
            what: what.into(),
            begins: true,
        }));
    }

    /// Adds a record to the history.
    pub fn record(&self, record: Record) {
        let mut inner = self.lock();
        let text = format!("{record:?}");
        let hash = hash(text.as_bytes());
        inner.mix(hash);
        if inner.verbose && !matches!(record, Record::Applied(_) | Record::Stored(_)) {
            eprintln!("{:>10.3} {text}", system_calls::now_ns() as f64 / 1e9);
        }
        inner.history.push(record);
    }

    /// Records a failure that the checkers don't look for.
    pub fn failed(&self, what: impl Into<String>) {
        let what = what.into();
        let mut inner = self.lock();
        if inner.verbose {
            eprintln!(
                "{:>10.3} FAILED {what}",
                system_calls::now_ns() as f64 / 1e9
            );
        }
        inner.failures.push(what);
    }

    /// Returns the hash, the counts, the history and the failures.
    pub fn finish(&self) -> (u64, BTreeMap<&'static str, u64>, Vec<Record>, Vec<String>) {
        let inner = self.lock();
        (
            inner.hash,
            inner.counts.clone(),
            inner.history.clone(),
            inner.failures.clone(),
        )
    }
}

impl Inner {
    fn mix(&mut self, number: u64) {
        self.hash = (self.hash ^ number)
            .wrapping_mul(0x0000_0100_0000_01b3)
            .rotate_left(23);
    }
}

/// Computes a hash like FNV-1a, but of eight bytes at a time. A run hashes hundreds of snapshots.
pub fn hash(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    let all = words.chain(rest.iter().map(|&byte| byte.into()));
    all.fold(0xcbf2_9ce4_8422_2325, |hash: u64, word| {
        (hash ^ word)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15)
            .rotate_left(23)
    })
}
