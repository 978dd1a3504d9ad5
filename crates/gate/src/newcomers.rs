//! Counts where the browsers end that the gate sends to the queue.
//!
//! One gate may send a browser, and another one give it its place. The leader therefore compares
//! the two counts for a whole region.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard, PoisonError};

use api::v1;
use tokio::time::Instant;

/// Time for which a browser counts, and for which it may still be on its way, in seconds.
const COUNTED_S: u64 = 30;
const ON_ITS_WAY_S: u64 = 5;
/// Most devices to tell apart in one second. Further requests count as devices of their own.
const MAX_DEVICES: usize = 256;

/// The counts of the last seconds.
#[derive(Debug)]
pub struct Newcomers {
    started: Instant,
    seconds: Mutex<VecDeque<Second>>,
    /// Whether a browser with a place has polled since the last report. Polls take no lock.
    has_polls: AtomicBool,
}

#[derive(Debug, Default)]
struct Second {
    number: u64,
    requests: u64,
    devices: BTreeSet<u64>,
    further_devices: u64,
    placed: u64,
    has_polls: bool,
    dead_ends: BTreeMap<&'static str, u64>,
}

impl Default for Newcomers {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            seconds: Mutex::default(),
            has_polls: AtomicBool::new(false),
        }
    }
}

impl Newcomers {
    /// Counts a browser that has asked for a page, and has neither a place nor a seat.
    pub fn count_turned_away(&self, device: u64) {
        self.change(|it| {
            it.requests += 1;
            match it.devices.len() < MAX_DEVICES {
                true => _ = it.devices.insert(device),
                false => it.further_devices += 1,
            }
        });
    }

    pub fn count_placed(&self) {
        self.change(|it| it.placed += 1);
    }

    /// Counts an answer that leads a browser no further.
    pub fn count_dead_end(&self, answer: &'static str) {
        self.change(|it| *it.dead_ends.entry(answer).or_default() += 1);
    }

    pub fn count_poll(&self) {
        if !self.has_polls.load(Relaxed) {
            self.has_polls.store(true, Relaxed);
        }
    }

    pub fn report(&self) -> v1::Newcomers {
        self.change(|it| it.has_polls |= self.has_polls.swap(false, Relaxed));
        let (now_s, mut report) = (self.started.elapsed().as_secs(), v1::Newcomers::default());
        let mut devices = BTreeSet::<u64>::new();
        for second in self.lock().iter() {
            report.placed += second.placed;
            report.has_polls |= second.has_polls;
            if second.number + ON_ITS_WAY_S < now_s {
                report.requests += second.requests;
                report.devices += second.further_devices;
                devices.extend(&second.devices);
                for (answer, count) in &second.dead_ends {
                    *report
                        .dead_ends
                        .entry(answer.replace('-', "_"))
                        .or_default() += count;
                }
            }
        }
        report.devices += devices.len() as u64;
        report
    }

    fn change(&self, change: impl FnOnce(&mut Second)) {
        let (number, mut seconds) = (self.started.elapsed().as_secs(), self.lock());
        if seconds.back().is_none_or(|it| it.number < number) {
            seconds.retain(|it| number < it.number + COUNTED_S + ON_ITS_WAY_S);
            seconds.push_back(Second {
                number,
                ..Second::default()
            });
        }
        seconds.back_mut().map(change);
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Second>> {
        self.seconds.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn browser_counts_once_it_could_have_its_place_and_then_for_30_seconds() {
        let newcomers = Newcomers::default();
        [1, 1, 2]
            .into_iter()
            .for_each(|it| newcomers.count_turned_away(it));
        newcomers.count_placed();
        newcomers.count_dead_end("no-cookies");
        newcomers.count_poll();
        for (pause_s, wanted) in [
            (5, (0, 0, 1)),
            (1, (3, 2, 1)),
            (28, (3, 2, 1)),
            (7, (0, 0, 0)),
        ] {
            tokio::time::advance(Duration::from_secs(pause_s)).await;
            let it = newcomers.report();
            assert_eq!((it.requests, it.devices, it.placed), wanted);
            assert_eq!(it.has_polls, wanted.2 > 0);
            assert_eq!(it.dead_ends.get("no_cookies"), (wanted.0 > 0).then_some(&1));
        }
    }
}
