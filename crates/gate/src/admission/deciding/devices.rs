//! The sessions of each address and browser. The computers of a classroom share both.

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Most pairs to keep. Beyond it, the gate knows only the last session of a further device.
const MAX_PAIRS: usize = 1 << 20;

/// Pairs of a device and a session's id.
#[derive(Debug, Default)]
pub struct Devices(Mutex<Pairs>);

#[derive(Debug, Default)]
struct Pairs {
    all: BTreeSet<(u64, u64)>,
    swept: (u64, u64),
}

impl Devices {
    /// Notes a session. Each new pair checks two others, so ended ones never pile up.
    pub fn note(&self, device: u64, id: u64, is_seated: impl Fn(u64) -> bool) {
        let pairs = &mut *self.lock();
        if pairs.all.len() < MAX_PAIRS && !pairs.all.insert((device, id)) {
            return;
        }
        for _ in 0..2 {
            let next = pairs.all.range((Excluded(pairs.swept), Unbounded)).next();
            pairs.swept = next.or(pairs.all.first()).copied().unwrap_or_default();
            if !is_seated(pairs.swept.1) {
                pairs.all.remove(&pairs.swept);
            }
        }
    }

    /// Returns an open session of a device.
    pub fn find(&self, device: u64, is_seated: impl Fn(u64) -> bool) -> Option<u64> {
        let all = &mut self.lock().all;
        loop {
            let &(_, id) = all.range((device, 0)..=(device, u64::MAX)).next()?;
            if is_seated(id) {
                return Some(id);
            }
            all.remove(&(device, id));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Pairs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_pupil_of_a_classroom_is_found_and_ended_sessions_are_forgotten() {
        let devices = Devices::default();
        for id in 0..10_000 {
            devices.note(id % 3, id, |it| it == 7 || it + 30 > id);
        }
        assert!(devices.lock().all.len() < 120);
        assert_eq!(
            [0, 1].map(|it| devices.find(it, |id| id == 7)),
            [None, Some(7)]
        );
    }
}
