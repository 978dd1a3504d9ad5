//! Counts the users whom a holder has refused, and the spare slots that its arrivals justify.

use std::time::Duration;

use super::by_age::ByAge;

/// Slots for the users who arrive before the next renewal.
const SPARE: u64 = 16;
/// Bounds the memory in a flood.
const MAX_REFUSED: usize = 100_000;
const USUAL_STAY: Duration = Duration::from_secs(600);
const SHORTEST_STAY: Duration = Duration::from_secs(2);
const GONE_AFTER: Duration = Duration::from_secs(10);
const WINDOW: Duration = Duration::from_secs(1);

/// The cluster reclaims only what an owner asks for, so refused users count.
#[derive(Debug, Default)]
pub struct Demand {
    /// When each refused user last tried.
    refused: ByAge<Duration>,
    last_refusal: Duration,
    /// Arrivals in the current window, and in the last one.
    arrivals: (u64, u64),
    window_ends: Duration,
    mean_arrivals: f64,
}

impl Demand {
    pub fn refused(&self) -> u64 {
        self.refused.len() as u64
    }

    pub fn note(&mut self, user: &str, now: Duration, is_admitted: bool) {
        self.arrivals.0 += u64::from(self.refused.remove(user).is_none());
        if !is_admitted {
            self.refused.push(user, now);
            self.last_refusal = now;
            if self.refused.len() > MAX_REFUSED {
                self.refused.pop_oldest_if(|_| true);
            }
        }
    }

    /// A refused user counts for as long as they would have stayed, or until there is room.
    pub fn tick(&mut self, now: Duration, stay: Option<Duration>, has_room: bool) {
        let are_gone = has_room && now > self.last_refusal + GONE_AFTER;
        let stay = stay.unwrap_or(USUAL_STAY).max(SHORTEST_STAY);
        while self
            .refused
            .pop_oldest_if(|&it| are_gone || now >= it + stay)
        {}
        if now >= self.window_ends {
            self.mean_arrivals += (self.arrivals.0 as f64 - self.mean_arrivals) / 16.0;
            (self.arrivals, self.window_ends) = ((0, self.arrivals.0), now + WINDOW);
        }
    }

    /// A spare slot can cost another holder's user. Takes free ones, or two for a steady flow.
    pub fn spare(&self, idle: u64, free: u64) -> u64 {
        let steady = ((4.0 * self.mean_arrivals) as u64).min(2);
        let for_arrivals = (2 * self.arrivals.1).min(idle.saturating_add(free));
        steady.max(free.min(SPARE)).max(for_arrivals)
    }
}
