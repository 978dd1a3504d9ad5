//! Learns from an observed portal's answers how many sessions it can carry.

use api::v1::Observation;

/// Answers are judged together for this time, in seconds.
const WINDOW_S: u64 = 10;
/// A window is slow if this many answers are, and at least a fifth of them.
const MIN_SLOW: u64 = 3;

/// How fast the portal has answered, and with how many sessions.
#[derive(Debug, Default)]
pub struct ObservedSpeed {
    current: Window,
    previous: Window,
    /// Most sessions in a fast window, and in a slow one.
    fast_with: u64,
    slow_with: u64,
    /// Most answers in a slow window. Sessions outlast a rush, so a far quieter one proves nothing.
    slow_answers: u64,
}

#[derive(Debug, Default, Clone, Copy)]
struct Window {
    number: u64,
    sessions: u64,
    answers: u64,
    slow: u64,
}

impl ObservedSpeed {
    /// Counts an answer.
    pub fn count(&mut self, now_s: u64, sessions: u64, is_slow: bool) {
        self.advance(now_s);
        self.current.sessions = self.current.sessions.max(sessions);
        self.current.answers += 1;
        self.current.slow += u64::from(is_slow);
    }

    /// Adds the answers and a capacity to counts that have their time and peak.
    pub fn complete(&mut self, counts: &mut Observation) {
        self.advance(counts.observed_s);
        counts.answers = self.current.answers + self.previous.answers;
        counts.slow = self.current.slow + self.previous.slow;
        counts.was_slow = self.slow_with > self.fast_with;
        counts.suggested_capacity = match counts.was_slow {
            true => self.fast_with,
            false => counts.peak + counts.peak.div_ceil(5),
        };
    }

    fn advance(&mut self, now_s: u64) {
        let (ended, number) = (self.current, now_s / WINDOW_S);
        if ended.number >= number {
            return;
        }
        if ended.slow >= MIN_SLOW && ended.slow * 5 >= ended.answers {
            self.slow_with = self.slow_with.max(ended.sessions);
            self.slow_answers = self.slow_answers.max(ended.answers);
        } else if ended.slow * 5 < ended.answers && ended.answers * 2 >= self.slow_answers {
            self.fast_with = self.fast_with.max(ended.sessions);
        }
        self.previous = if ended.number + 1 == number {
            ended
        } else {
            Window::default()
        };
        self.current = Window {
            number,
            ..Window::default()
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each window has its sessions, its answers, and the slow ones among them.
    fn suggested(windows: &[(u64, u64, u64)]) -> u64 {
        let (mut speed, mut counts) = (ObservedSpeed::default(), Observation::default());
        for &(sessions, answers, slow) in windows {
            (0..answers).for_each(|nth| speed.count(counts.observed_s, sessions, nth < slow));
            counts.observed_s += WINDOW_S;
            counts.peak = counts.peak.max(sessions);
        }
        speed.complete(&mut counts);
        counts.suggested_capacity
    }

    #[test]
    fn capacity_is_what_the_portal_carried_or_a_fifth_above_the_peak() {
        assert_eq!(suggested(&[]), 0);
        assert_eq!(suggested(&[(40, 20, 0), (100, 50, 2)]), 120);
        assert_eq!(suggested(&[(40, 20, 0), (100, 50, 30)]), 40);
        assert_eq!(suggested(&[(5, 9, 9), (100, 50, 0)]), 120, "down at night");
        assert_eq!(
            suggested(&[(40, 20, 0), (100, 50, 30), (100, 4, 0)]),
            40,
            "most users gave up"
        );
    }
}
