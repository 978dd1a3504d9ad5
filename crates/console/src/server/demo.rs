//! The simulated morning of `preau dev`, as the page explains it.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use serde::{Serialize, Serializer};

/// How time and users of the demo relate to real ones.
#[derive(Debug, Clone, Serialize)]
pub struct Demo {
    /// Simulated seconds that pass in one second.
    pub speed: u64,
    /// Real users for each simulated one.
    pub scale: u64,
    /// Minute of the day in Paris when a simulated morning begins, and when it ends and begins again.
    pub from_min: i64,
    pub to_min: i64,
    /// When the first morning began.
    pub began: Began,
}

/// A time in milliseconds since 1970, which is set later. 0 until then.
#[derive(Debug, Clone, Default)]
pub struct Began(Arc<AtomicI64>);

impl Began {
    /// Sets the time to now.
    pub fn now(&self) {
        let now = jiff::Timestamp::now().as_millisecond();
        self.0.store(now, Ordering::Relaxed);
    }
}

impl Serialize for Began {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_i64(self.0.load(Ordering::Relaxed))
    }
}
