//! Tells users when to poll again: seldom while their turn is far away, and never more of them per second than the gate
//! is configured for.
//!
//! Each answer books the poll that it asks for. If the next seconds are booked out, the pause is longer. A quarter of
//! all polls is reserved for users whose turn is near, because a slot stands idle until the user who was called for it
//! polls.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use quota::Wait;

/// Shortest pause between two polls of a waiting user, in seconds.
const MIN_PAUSE_S: u32 = 2;
/// Longest pause that the estimated wait alone can cause, in seconds. It is longer only if polls are booked out.
const MAX_PAUSE_S: u32 = 60;
/// Pause of a user who isn't at the front and whose wait can't be estimated, in seconds.
const UNKNOWN_WAIT_PAUSE_S: u32 = 10;
/// Longest pause of a user who waits for an opening, unless polls are booked out, in seconds.
const SHUT_PAUSE_S: u32 = 5;
/// Polls within the estimated wait.
const POLLS_PER_WAIT: u32 = 10;
/// Shares of the poll budget, in quarters: for all users, and reserved for those whose turn is near.
const QUARTERS_FOR_ALL: u64 = 3;
const QUARTERS_FOR_NEAR: u64 = 1;
/// A user's turn is near if their pause is shorter than this part of the time for which polls are booked out.
const NEAR: f64 = 0.5;
/// Random part of a pause, so that users who came together don't poll together: a sixth more or less.
const JITTER: f64 = 1.0 / 3.0;
/// Retry delay after rate limiting, in seconds: (shortest, longest).
const RATE_LIMITED_S: (u32, u32) = (5, 30);
/// A gate whose requests wait for the processor asks for this many polls within that wait.
/// Otherwise polls crowd out the requests of seated users.
const POLLS_PER_LAG: u64 = 25;
/// A shorter lag may be that of the timers. A longer one leaves 500 polls a second all the same.
const LAG_NS: (u64, u64) = (5_000_000, 50_000_000);

/// Decides when users poll again, and books their polls.
#[derive(Debug)]
pub struct PollSchedule {
    pub polls_per_s: AtomicU32,
    poll_timeout_s: u32,
    all: Bookings,
    near: Bookings,
    /// The recent mean of the time for which requests wait for the processor.
    lag_ns: AtomicU64,
}

/// Until when polls are booked out, in nanoseconds (generic cell rate algorithm, ahead of time).
#[derive(Debug, Default)]
struct Bookings(AtomicU64);

impl Bookings {
    /// Returns the time until the next poll that isn't booked.
    fn delay(&self, now_ns: u64) -> Duration {
        let until = self.0.load(Ordering::Relaxed);
        Duration::from_nanos(until.saturating_sub(now_ns))
    }

    /// Books the next poll, which takes up `interval_ns`. Polls are never booked out for longer than `max_ns`.
    fn book(&self, interval_ns: u64, max_ns: u64, now_ns: u64) {
        let next = |until: u64| {
            let next = until.max(now_ns).saturating_add(interval_ns);
            Some(next.min(now_ns.saturating_add(max_ns)))
        };
        // This can't fail, because `next` never returns `None`.
        let _ = self
            .0
            .try_update(Ordering::Relaxed, Ordering::Relaxed, next);
    }
}

/// Returns the longest pause between two polls, in seconds. It is half of the poll timeout, after which a user loses
/// their place.
pub const fn max_pause_s(poll_timeout_s: u32) -> u32 {
    let half = poll_timeout_s / 2;
    if half < MIN_PAUSE_S {
        MIN_PAUSE_S
    } else {
        half
    }
}

impl PollSchedule {
    /// Creates a schedule of at most `polls_per_s` polls per second, for users who lose their place after `poll_timeout_s`
    /// seconds without a poll.
    pub fn new(polls_per_s: u32, poll_timeout_s: u32) -> Self {
        Self {
            polls_per_s: polls_per_s.into(),
            poll_timeout_s,
            all: Bookings::default(),
            near: Bookings::default(),
            lag_ns: 0.into(),
        }
    }

    /// Returns the pause of a user in the queue, in seconds. If their turn is near, it is at most half of the estimated
    /// wait, as long as there are polls for such users. `random` is between 0 and 1.
    pub fn pause_in_queue_s(
        &self,
        ahead: u64,
        wait: Option<Wait>,
        now: Duration,
        random: f64,
    ) -> u32 {
        let usual_s = match wait {
            Some(wait) => wait.p50_s / POLLS_PER_WAIT,
            None if ahead == 0 => MIN_PAUSE_S,
            None => UNKNOWN_WAIT_PAUSE_S,
        };
        let pause = self.pause(usual_s.clamp(MIN_PAUSE_S, MAX_PAUSE_S), now, random);
        let half_wait = wait.map(|wait| f64::from((wait.p50_s / 2).max(MIN_PAUSE_S)));
        let Some(half_wait) = half_wait.filter(|half_wait| *half_wait < pause) else {
            return self.whole_s(pause);
        };
        let delay = self.near.delay(ns(now));
        self.whole_s(pause.min(half_wait.max(delay.as_secs_f64())))
    }

    /// Returns the pause of a user who waits for the region to open, in seconds. `left_s` is the time
    /// until then, which an operator may change at any moment.
    pub fn pause_before_opening_s(&self, left_s: Option<u32>, now: Duration, random: f64) -> u32 {
        let usual_s = left_s.map_or(SHUT_PAUSE_S, |left| left / POLLS_PER_WAIT);
        self.pause_s(usual_s.clamp(MIN_PAUSE_S, SHUT_PAUSE_S), now, random)
    }

    /// Returns the pause of a user whose turn the region's rate decides, in seconds. If the first
    /// users heard of their turn late, they would enter together with the next ones.
    pub fn pause_at_pace_s(&self, ahead: u64, pace: Duration, now: Duration, random: f64) -> u32 {
        let usual_s = (ahead as f64 * pace.as_secs_f64()) as u32 / POLLS_PER_WAIT;
        self.pause_s(
            usual_s.clamp(MIN_PAUSE_S, UNKNOWN_WAIT_PAUSE_S),
            now,
            random,
        )
    }

    /// Returns a pause of about `usual_s` seconds, or a longer one if polls are booked out.
    pub fn pause_s(&self, usual_s: u32, now: Duration, random: f64) -> u32 {
        self.whole_s(self.pause(usual_s, now, random))
    }

    /// Returns the pause of a user after a rate limit has refused them, in seconds. `wait` is the time until it would
    /// allow the next request.
    pub fn pause_after_rate_limit_s(&self, wait: Duration, random: f64) -> u32 {
        let (min, max) = (f64::from(RATE_LIMITED_S.0), f64::from(RATE_LIMITED_S.1));
        let spread = min + (max - min) * random.clamp(0.0, 1.0);
        self.whole_s(wait.as_secs_f64().ceil().clamp(spread, max))
    }

    /// Books the poll of a user who gets a pause of `pause_s` seconds.
    pub fn book(&self, pause_s: u32, now: Duration) {
        let now_ns = ns(now);
        let max_ns = u64::from(max_pause_s(self.poll_timeout_s)).saturating_mul(1_000_000_000);
        let is_near = f64::from(pause_s) < self.all.delay(now_ns).as_secs_f64() * NEAR;
        if is_near {
            self.near
                .book(self.interval_ns(QUARTERS_FOR_NEAR), max_ns, now_ns);
        }
        self.all
            .book(self.interval_ns(QUARTERS_FOR_ALL), max_ns, now_ns);
    }

    /// Takes a sample of the lag. Only one task may do so.
    pub fn note_lag(&self, lag: Duration) {
        let (mean, sample) = (self.lag_ns.load(Ordering::Relaxed), ns(lag).min(LAG_NS.1));
        self.lag_ns
            .store((3 * mean + sample) / 4, Ordering::Relaxed);
    }

    fn pause(&self, usual_s: u32, now: Duration, random: f64) -> f64 {
        let random = random.clamp(0.0, 1.0);
        let delay = self.all.delay(ns(now)).as_secs_f64();
        let pause = f64::from(usual_s) * (1.0 + (random - 0.5) * JITTER) + delay;
        let max = f64::from(max_pause_s(self.poll_timeout_s));
        match pause > max {
            // There are too many users, and the pause can't be longer. Jitter still spreads those who came together.
            true => max * (1.0 - random * JITTER),
            false => pause,
        }
    }

    fn whole_s(&self, pause: f64) -> u32 {
        // The cast saturates, so that any float is fine.
        (pause.round() as u32).clamp(1, max_pause_s(self.poll_timeout_s))
    }

    /// Returns the time that one poll takes up if this many quarters of the budget are there for it.
    fn interval_ns(&self, quarters: u64) -> u64 {
        let set = 4_000_000_000 / u64::from(self.polls_per_s.load(Ordering::Relaxed).max(1));
        let lag_ns = Some(self.lag_ns.load(Ordering::Relaxed)).filter(|&it| it >= LAG_NS.0);
        set.max(4 * lag_ns.unwrap_or(0) / POLLS_PER_LAG) / quarters
    }
}

fn ns(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    use super::*;
    use proptest::prelude::*;

    const NOW: Duration = Duration::from_secs(1_000);

    fn wait(p50_s: u32) -> Option<Wait> {
        let p90_s = p50_s.saturating_mul(2);
        Some(Wait { p50_s, p90_s })
    }

    fn schedule() -> PollSchedule {
        PollSchedule::new(1_000, 120)
    }

    #[test]
    fn pause_is_a_tenth_of_the_estimated_wait_with_jitter() {
        let polls = schedule();
        let pause_s = |ahead, wait, random| polls.pause_in_queue_s(ahead, wait, NOW, random);
        let pauses = [0, 20, 100, 300, 600, 100_000].map(|s| pause_s(9, wait(s), 0.5));
        assert_eq!(pauses, [2, 2, 10, 30, 60, 60]);
        assert_eq!([9, 0].map(|ahead| pause_s(ahead, None, 0.5)), [10, 2]);
        let spread = [0.0, 1.0].map(|random| pause_s(9, wait(300), random));
        assert_eq!(spread, [25, 35]);
    }

    #[test]
    fn pauses_grow_when_polls_are_booked_out_but_not_near_the_front() {
        let polls = schedule();
        let poll = || {
            let pause = polls.pause_s(1, NOW, 0.5);
            polls.book(pause, NOW);
            pause
        };
        assert_eq!(poll(), 1);
        let pauses: Vec<u32> = (0..30_000).map(|_| poll()).collect();
        // 750 polls per second are there for all users.
        assert_eq!((pauses[7_499], pauses[29_999]), (11, 41));
        assert_eq!(polls.pause_before_opening_s(Some(5), NOW, 0.5), 42);
        assert_eq!(polls.pause_in_queue_s(3, wait(8), NOW, 0.5), 4);
        let later = NOW + Duration::from_secs(41);
        assert_eq!(polls.pause_s(1, later, 0.5), 1);
    }

    #[test]
    fn gate_asks_for_fewer_polls_only_while_it_lags() {
        let (polls, mut now) = (PollSchedule::new(10_000, 120), NOW);
        let booked_s = [4, 10, 50, 9_000, 0].map(|lag_ms| {
            now += Duration::from_secs(60);
            (0..30).for_each(|_| polls.note_lag(Duration::from_millis(lag_ms)));
            (0..7_500).for_each(|_| polls.book(60, now));
            polls.pause_s(0, now, 0.5)
        });
        assert_eq!(booked_s, [1, 4, 20, 20, 1]);
    }

    #[test]
    fn rate_limited_users_come_back_spread_out_and_before_they_lose_their_place() {
        let (second, minute) = (Duration::from_secs(1), Duration::from_secs(60));
        let polls = schedule();
        let pauses = [0.0, 0.5, 1.0].map(|random| polls.pause_after_rate_limit_s(second, random));
        assert_eq!(pauses, [5, 18, 30]);
        assert_eq!(polls.pause_after_rate_limit_s(minute, 0.0), 30);
        let short_timeout = PollSchedule::new(1_000, 30);
        assert_eq!(short_timeout.pause_after_rate_limit_s(minute, 0.0), 15);
    }

    /// 100,000 users wait, and 20 of them are called per second.
    #[test]
    fn long_queue_keeps_to_the_poll_budget_and_called_users_come_soon() {
        const USERS: u32 = 100_000;
        const PER_S: u32 = 20;
        let (schedule, mut random) = (PollSchedule::new(1_000, 600), fastrand::Rng::with_seed(7));
        // All users arrive within 20 seconds.
        let mut due: BinaryHeap<_> = (0..USERS)
            .map(|nth| Reverse((u64::from(nth) * 20_000 / u64::from(USERS), nth)))
            .collect();
        let (mut polls, mut late) = (vec![0_u32; 900], Vec::new());
        while let Some(Reverse((at_ms, nth))) = due.pop().filter(|next| next.0.0 < 900_000) {
            let at_s = u32::try_from(at_ms / 1_000).unwrap();
            polls[at_s as usize] += 1;
            let ahead = nth.saturating_sub(at_s.saturating_sub(20) * PER_S);
            if ahead == 0 {
                late.push(at_s.saturating_sub(20).saturating_sub(nth / PER_S));
                continue;
            }
            let now = Duration::from_millis(at_ms);
            let wait = wait(ahead.div_ceil(PER_S));
            let pause = schedule.pause_in_queue_s(ahead.into(), wait, now, random.f64());
            schedule.book(pause, now);
            due.push(Reverse((at_ms + u64::from(pause) * 1_000, nth)));
        }
        let busiest = polls[25..]
            .chunks(10)
            .map(|ten| ten.iter().sum::<u32>() / 10)
            .max();
        assert!(busiest.is_some_and(|most| most <= 1_020), "{busiest:?}");
        late.sort_unstable();
        assert!(late.len() > 15_000, "{}", late.len());
        let (half, most) = (late[late.len() / 2], late[late.len() * 99 / 100]);
        assert!(half <= 2 && most <= 10, "half {half} s, most {most} s");
    }

    /// Twice as many users as the schedule can spread arrive within five seconds.
    #[test]
    fn too_many_users_for_the_poll_budget_still_spread_out_within_minutes() {
        const USERS: u64 = 90_000;
        let (schedule, mut random) = (schedule(), fastrand::Rng::with_seed(7));
        let mut due: BinaryHeap<_> = (0..USERS).map(|nth| Reverse(nth * 5_000 / USERS)).collect();
        let mut polls = vec![0_u64; 600];
        while let Some(Reverse(at_ms)) = due.pop().filter(|next| next.0 < 600_000) {
            polls[usize::try_from(at_ms / 1_000).unwrap()] += 1;
            let now = Duration::from_millis(at_ms);
            let pause = schedule.pause_in_queue_s(100_000, wait(100_000), now, random.f64());
            schedule.book(pause, now);
            due.push(Reverse(at_ms + u64::from(pause) * 1_000));
        }
        let late = &polls[300..];
        let mean = late.iter().sum::<u64>() / late.len() as u64;
        let most = late.iter().max().copied().unwrap_or_default();
        assert!(most < 2 * mean, "{most} in a second, {mean} on average");
    }

    proptest! {
        #[test]
        fn no_pause_is_longer_than_half_the_poll_timeout(
            ahead: u64, p50_s: u32, before in 0_usize..40, random: f64, polls_per_s in 1u32.., poll_timeout_s in 30u32..3_600,
        ) {
            let polls = PollSchedule::new(polls_per_s, poll_timeout_s);
            for _ in 0..before {
                let pause = polls.pause_s(1, NOW, random);
                polls.book(pause, NOW);
            }
            for pause in [
                polls.pause_in_queue_s(ahead, wait(p50_s), NOW, random),
                polls.pause_before_opening_s(Some(p50_s), NOW, random),
                polls.pause_s(30, NOW, random),
                polls.pause_after_rate_limit_s(Duration::from_secs(p50_s.into()), random),
            ] {
                prop_assert!((1..=poll_timeout_s / 2).contains(&pause));
            }
        }
    }
}
