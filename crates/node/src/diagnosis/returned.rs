//! Counts the users who came back to their place, until the history records them.
//!
//! A gate reports a user who stops polling as one who gave up, because the forecast must know at
//! once. A report takes that back if their telephone was only locked.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use api::v1::{ReportHealthRequest, ReturnedUsers};

/// By pool, region and class.
#[derive(Debug, Default)]
pub(crate) struct Returned(Mutex<BTreeMap<(String, String, u32), u64>>);

impl Returned {
    /// Adds the difference between two reports of one process.
    pub fn count(&self, last: &ReportHealthRequest, now: &ReportHealthRequest) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for (class, (before, users)) in (0..).zip(last.returned.iter().zip(&now.returned)) {
            if users > before {
                let sum = all
                    .entry((now.pool.clone(), now.region.clone(), class))
                    .or_default();
                *sum = sum.saturating_add(users - before);
            }
        }
    }

    /// Returns the counts by pool, and resets them.
    pub fn take(&self) -> BTreeMap<String, Vec<ReturnedUsers>> {
        let all = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        let mut by_pool = BTreeMap::<_, Vec<_>>::new();
        for ((pool, region, class), users) in all {
            let mut it = ReturnedUsers::default();
            (it.region, it.class, it.users) = (region, class, users);
            by_pool.entry(pool).or_default().push(it);
        }
        by_pool
    }
}
