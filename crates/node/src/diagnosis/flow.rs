//! Tells a queue that is stuck from one before a portal that is simply full.

use std::collections::VecDeque;
use std::time::Duration;

use api::health::{IDLE_SLOTS, NO_ADMISSION};
use tokio::time::Instant;

/// Time for which a symptom must last. A region gets over a dead gate sooner.
const LASTS: Duration = Duration::from_secs(20);
/// A slot goes from one user to the next within this time.
const TRANSIT: Duration = Duration::from_secs(5);

/// The figures of a region in which users wait.
#[derive(Debug, Clone, Copy)]
pub struct Sample {
    pub waiting: u64,
    /// Users who have been admitted so far.
    pub admitted: u64,
    /// Slots that the region holds, or could take at once.
    pub slots: u64,
    /// Slots that have a user.
    pub used: u64,
    /// Used slots whose user is silent.
    pub silent: u64,
}

impl Sample {
    fn idle(&self) -> u64 {
        self.slots.saturating_sub(self.used)
    }
}

/// A region's admissions, since users began to wait.
#[derive(Debug)]
pub struct Flow {
    /// The samples of the last [`TRANSIT`], the newest last.
    recent: VecDeque<(Instant, Sample)>,
    admitted_at: Instant,
    /// The last time at which all idle slots may have been on their way to a user.
    full_at: Instant,
    /// The last time at which most slots had an active user.
    active_at: Instant,
}

impl Flow {
    pub fn new(now: Instant) -> Self {
        Self {
            recent: VecDeque::new(),
            admitted_at: now,
            full_at: now,
            active_at: now,
        }
    }

    pub fn add(&mut self, now: Instant, sample: Sample) {
        while self.recent.get(1).is_some_and(|it| it.0 + TRANSIT <= now) {
            self.recent.pop_front();
        }
        let admitted_since = |then: Option<&(Instant, Sample)>| {
            then.map_or(0, |it| sample.admitted.saturating_sub(it.1.admitted))
        };
        if admitted_since(self.recent.back()) > 0 {
            self.admitted_at = now;
        }
        // By Little's law, as many slots are on their way as users are admitted in that time.
        if sample.idle().min(sample.waiting) <= admitted_since(self.recent.front()) {
            self.full_at = now;
        }
        if sample.silent * 2 < sample.used {
            self.active_at = now;
        }
        self.recent.push_back((now, sample));
    }

    /// Returns the code and the figures of each symptom.
    pub fn symptoms(&self) -> Vec<(&'static str, String)> {
        let Some(&(now, it)) = self.recent.back() else {
            return Vec::new();
        };
        let (waiting, slots, idle, silent) = (it.waiting, it.slots, it.idle(), it.silent);
        let is_idle = now >= self.full_at + LASTS;
        // After a long session, the next user is silent until their page polls.
        let is_stalled =
            now >= self.admitted_at + LASTS && (is_idle || now >= self.active_at + TRANSIT);
        let found = [
            (is_stalled, NO_ADMISSION, self.admitted_at),
            (is_idle, IDLE_SLOTS, self.full_at),
        ];
        let found = found.into_iter().filter(|it| it.0).map(|(_, code, since)| {
            let seconds = (now - since).as_secs();
            let slots =
                format!("slots: {slots}, without a user: {idle}, with a silent one: {silent}");
            (
                code,
                format!("for {seconds} s; waiting: {waiting}; {slots}"),
            )
        });
        found.collect()
    }
}
