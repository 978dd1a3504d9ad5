//! Estimates cluster time between the cluster's answers.

use std::time::Duration;

/// Number of recent answers that the estimate uses.
const ANSWERS: usize = 8;
/// Resolution of the cluster time in an answer, in microseconds.
const TICK_US: i64 = 1_000;

/// Estimates cluster time from recent answers and the front-end's own clock. The answer with the shortest delay counts.
///
/// Cluster time stands still while there is no leader. An answer then shows less than earlier answers predicted for the
/// moment of its request, and the earlier ones are discarded.
///
/// Arrival seconds never go back, so that later users never get an earlier second. If the estimate was ahead, they
/// advance at half speed until cluster time has caught up.
#[derive(Debug, Clone, Copy, Default)]
pub struct ClusterClock {
    known: Option<Known>,
    /// By how many microseconds cluster time was ahead of the own clock at least, by each recent answer.
    ahead_us: [i64; ANSWERS],
    answers: usize,
}

#[derive(Debug, Clone, Copy)]
struct Known {
    /// Time of the last answer, on the own clock.
    at: Duration,
    /// Estimated cluster time at that moment.
    cluster: Duration,
    /// Time that arrivals got at that moment.
    arrivals: Duration,
}

impl ClusterClock {
    /// Learns from an answer that arrived at `now`. The request was sent at `asked`.
    pub fn learn(&mut self, asked: Duration, now: Duration, cluster_ms: u64) {
        let us = |time: Duration| i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
        let said_us = i64::try_from(cluster_ms)
            .unwrap_or(i64::MAX)
            .saturating_mul(1_000);
        let (at_least, at_most) = (
            said_us.saturating_sub(us(now)),
            said_us.saturating_sub(us(asked)).saturating_add(TICK_US),
        );
        let seen = &self.ahead_us[..self.answers.min(ANSWERS)];
        let before = seen.iter().max().copied();
        if before.is_some_and(|before| before > at_most) {
            self.answers = 0;
        }
        self.ahead_us[self.answers % ANSWERS] = at_least;
        self.answers += 1;
        let seen = &self.ahead_us[..self.answers.min(ANSWERS)];
        let ahead_us = seen.iter().max().copied().unwrap_or(0);
        let cluster_us = us(now).saturating_add(ahead_us).max(0);
        let cluster = Duration::from_micros(cluster_us.unsigned_abs());
        let arrivals = self.arrivals(now).unwrap_or(cluster).max(cluster);
        self.known = Some(Known {
            at: now,
            cluster,
            arrivals,
        });
    }

    /// Returns the arrival second of users who arrive at `now`; `None` before the first answer.
    pub fn second(&self, now: Duration) -> Option<u32> {
        let seconds = self.arrivals(now)?.as_secs();
        // `u32::MAX` means "no second".
        Some(u32::try_from(seconds).unwrap_or(u32::MAX).min(u32::MAX - 1))
    }

    /// Goes on from the arrival time of another front-end, if that is over a second ahead. Returns
    /// the seconds that this skips.
    pub fn catch_up(&mut self, now: Duration, arrivals: Duration) -> Option<u32> {
        let (before_s, cluster) = (self.second(now)?, self.time(now)?);
        (arrivals.checked_sub(self.arrivals(now)?)? > Duration::from_secs(1)).then_some(())?;
        self.known = Some(Known {
            at: now,
            cluster,
            arrivals,
        });
        Some(self.second(now)? - before_s)
    }

    /// Returns the time that users get who arrive at `now`; `None` before the first answer.
    pub fn arrivals(&self, now: Duration) -> Option<Duration> {
        let known = self.known?;
        let passed = now.saturating_sub(known.at);
        Some((known.cluster + passed).max(known.arrivals + passed / 2))
    }

    /// Returns cluster time at `now`; `None` before the first answer.
    pub fn time(&self, now: Duration) -> Option<Duration> {
        let known = self.known?;
        Some(known.cluster + now.saturating_sub(known.at))
    }

    /// Converts a cluster time to the own clock.
    pub fn when(&self, cluster: Duration) -> Option<Duration> {
        let known = self.known?;
        Some(known.at + cluster.saturating_sub(known.cluster))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// An answer that took half a second.
    fn learn(clock: &mut ClusterClock, asked: u64, cluster_ms: u64) {
        clock.learn(s(asked), s(asked) + HALF, cluster_ms);
    }

    const HALF: Duration = Duration::from_millis(500);

    #[test]
    fn time_advances_between_answers() {
        let mut clock = ClusterClock::default();
        assert_eq!(clock.second(s(5)), None);
        clock.learn(s(5), s(5), 100_000);
        assert_eq!(clock.second(s(5)), Some(100));
        assert_eq!(clock.second(s(9)), Some(104));
        clock.learn(s(10), s(10), 200_900);
        assert_eq!(clock.second(s(10)), Some(200));
    }

    #[test]
    fn the_answer_with_the_shortest_delay_counts() {
        let mut clock = ClusterClock::default();
        for (at, late_ms) in [(1, 20), (2, 5), (3, 90), (4, 30)] {
            clock.learn(s(at), s(at) + ms(late_ms), 100_000 + at * 1_000);
        }
        let lag = s(110) - clock.time(s(10)).unwrap();
        assert_eq!(lag, ms(5));
        assert_eq!(clock.when(s(111)), Some(s(11) + lag));
    }

    #[test]
    fn answers_from_before_cluster_time_stood_still_are_discarded() {
        let mut clock = ClusterClock::default();
        (0..4).for_each(|at| learn(&mut clock, at, at * 1_000));
        // This fits if cluster time stood still only while the answer was on its way.
        learn(&mut clock, 4, 3_600);
        assert_eq!(clock.time(s(5)), Some(ms(4_500)));
        learn(&mut clock, 5, 2_000);
        assert_eq!(clock.time(s(5) + HALF), Some(s(2)));
        learn(&mut clock, 6, 3_000);
        assert_eq!(clock.time(s(7)), Some(ms(3_500)));
        assert_eq!(clock.when(ms(3_500)), Some(s(7)));
    }

    #[test]
    fn arrival_seconds_slow_down_but_never_go_back() {
        let mut clock = ClusterClock::default();
        clock.learn(s(0), s(0), 0);
        clock.learn(s(100), s(100), 60_000);
        let seconds: Vec<_> = (100..200).map(|t| clock.second(s(t)).unwrap()).collect();
        assert!(seconds.is_sorted());
        assert_eq!(
            (seconds[0], seconds[40], seconds[80], seconds[99]),
            (100, 120, 140, 159)
        );
        assert_eq!(
            clock.time(s(120)),
            Some(s(80)),
            "admissions follow cluster time"
        );
    }
}
