//! Measures how many users arrive in one second, so that the queue can keep enough slots ready for the next one.

/// Arrivals of a second are a surge if they exceed twice the recent mean by this many.
const SURGE: u64 = 10;
/// The recent mean is that of about this many seconds.
const MEAN_S: u64 = 8;

/// Arrivals per second, and their recent peak.
#[derive(Debug, Default)]
pub struct ArrivalRate {
    /// Arrivals in the current second.
    pub current: u64,
    second: u32,
    /// The recent peak, up to the last second. It falls by a quarter each second.
    peak: u64,
    /// Arrivals of the last [`MEAN_S`] seconds, as a sum that fades.
    recent: u64,
    /// The last second before the current one that had a surge.
    surged_s: Option<u32>,
}

impl ArrivalRate {
    /// Advances to this second of cluster time.
    pub fn advance(&mut self, now_s: u32) {
        let passed = now_s.saturating_sub(self.second);
        if passed == 0 {
            return;
        }
        self.surged_s = self.surged_s();
        // After 64 seconds without arrivals, any peak has fallen to 0.
        for _ in 0..passed.min(64) {
            self.peak = self.current.max(self.peak - self.peak.div_ceil(4));
            self.recent = self.recent - self.recent.div_ceil(MEAN_S) + self.current;
            self.current = 0;
        }
        self.second = now_s;
    }

    /// The second of the last call of [`ArrivalRate::advance`].
    pub fn second(&self) -> u32 {
        self.second
    }

    /// The last second in which far more users arrived than in the seconds before.
    pub fn surged_s(&self) -> Option<u32> {
        let surges = self.current > 2 * self.recent / MEAN_S + SURGE;
        surges.then_some(self.second).or(self.surged_s)
    }

    /// Recent peak of arrivals in one second, including the current second.
    pub fn peak(&self) -> u64 {
        self.peak.max(self.current)
    }
}
