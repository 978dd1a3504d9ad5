//! Recognizes requests that a timer makes, by their steady intervals.

use std::time::Duration;

use super::Admission;
use super::hints::Hint;

const TICK: Duration = Duration::from_millis(10);
/// Requests that follow sooner are part of the same beat, in ticks.
const SHORTEST: u32 = 40;

/// The latest steady requests of one sender for one path.
#[derive(Debug, Clone, Copy)]
pub struct Rhythm {
    /// Both in ticks. The first wraps around.
    last: u32,
    interval: u16,
    /// Number of intervals in a row that were alike.
    pub beats: u16,
}

impl Rhythm {
    /// Returns for how long the requests have been steady.
    pub fn lasted(self) -> Duration {
        TICK * u32::from(self.interval) * self.beats.into()
    }

    fn after_request(self, last: u32) -> Self {
        let (interval, beats) = match u16::try_from(last.wrapping_sub(self.last)) {
            Ok(gap) if u32::from(gap) < SHORTEST => (self.interval, self.beats),
            Ok(gap) if gap.abs_diff(self.interval) <= gap / 4 => {
                (gap, self.beats.saturating_add(1))
            }
            Ok(gap) => (gap, 1),
            Err(_) => (0, 0),
        };
        Self {
            last,
            interval,
            beats,
        }
    }

    fn pack(self) -> u64 {
        u64::from(self.beats) << 48 | u64::from(self.interval) << 32 | u64::from(self.last)
    }

    fn unpack(bits: u64) -> Self {
        Self {
            last: bits as u32,
            interval: (bits >> 32) as u16,
            beats: (bits >> 48) as u16,
        }
    }
}

impl Admission {
    /// Notes a request, and returns the rhythm of its kind.
    pub fn rhythm(&self, sender: u64, path: &str) -> Rhythm {
        let hint = Hint::Rhythm { sender, path };
        let now = (self.started.elapsed().as_millis() / TICK.as_millis()) as u32;
        let rhythm = Rhythm::unpack(self.hints.get(hint).unwrap_or(now.into())).after_request(now);
        self.hints.set(hint, rhythm.pack());
        rhythm
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_like_intervals_add_up() {
        let beats = |times: &[u32]| {
            let next = |bits, &now| Rhythm::unpack(bits).after_request(now).pack();
            Rhythm::unpack(times.iter().fold(times[0].into(), next)).beats
        };
        assert_eq!(beats(&[0, 200, 410, 415, 600]), 3);
        assert_eq!(beats(&[u32::MAX - 200, u32::MAX, 200]), 2);
        assert_eq!(beats(&[0, 200, 400, 900]), 1);
        assert_eq!(beats(&[0, 10, 20, 30, 40, 50]), 0);
        assert_eq!(beats(&[0, 100_000, 200_000]), 0);
    }
}
