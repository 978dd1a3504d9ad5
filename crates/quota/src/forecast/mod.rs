//! Forecasts how long users wait, by playing the next hours of a pool with the real rules.
//!
//! In each step, sessions end at the age at which sessions end, users arrive and others give up, the regions share what
//! is free, and the next users enter in their [order](crate::admission::priority). What comes out is when users of each
//! arrival second enter. This is a time and not a number of users ahead, so the wait that a user is told counts down.
//!
//! It starts from the most similar of the [last days](PastDays), for as long as today is like it.
//!
//! The forecast is no part of the state, so it may use floating point numbers. It gives advice, and tells
//! the leader when to set slots aside for lessons. Any node can make one from its own [`State`].

mod allocation;
mod chances;
mod life_table;
mod modes;
mod outlook;
mod past_days;
mod region;
mod similar_day;
mod step;
mod turnover;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use outlook::Outlook;
pub use past_days::PastDays;
pub use turnover::Turnover;

use crate::messages::forecast::{RegionForecast, Wait};
use crate::state::State;

/// When the waiting users of a pool can expect to enter.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Forecast {
    /// The second of cluster time in which the forecast was made.
    made_s: u32,
    /// By region.
    waits: BTreeMap<String, Arc<RegionForecast>>,
    /// Admissions in the next minute, by region and class, in thousandths of a user per second.
    rates: BTreeMap<String, Vec<u64>>,
    /// By region, if the pool has lessons.
    turnovers: BTreeMap<String, Turnover>,
}

impl Forecast {
    /// The second of cluster time in which the forecast was made.
    pub fn made_s(&self) -> u32 {
        self.made_s
    }

    /// The waits of a region.
    pub fn region(&self, name: &str) -> Option<&Arc<RegionForecast>> {
        self.waits.get(name)
    }

    /// How long a user who arrives in the region now can expect to wait.
    pub fn wait_now(&self, region: &str, class: u8, now_s: u32) -> Option<Wait> {
        self.region(region)?.wait(class, now_s, now_s)
    }

    /// How a region's sessions are expected to end, from a second of cluster time on.
    pub fn turnover(&self, region: &str, now_s: u32) -> Turnover {
        let age_s = now_s.saturating_sub(self.made_s);
        Turnover {
            age_s,
            ..self.turnovers.get(region).cloned().unwrap_or_default()
        }
    }

    /// How many users of a class are expected to enter in the next minute, in thousandths of a user per second.
    pub(crate) fn rate(&self, region: &str, class: u8) -> u64 {
        let rates = self.rates.get(region);
        let rate = rates.and_then(|rates| rates.get(usize::from(class)));
        rate.copied().unwrap_or(0)
    }
}

impl State {
    /// Forecasts the waits of a pool. To hold no lock meanwhile, take its [outlook](State::outlook) first.
    pub fn forecast(&self, pool: &str) -> Forecast {
        self.outlook(pool)
            .map(|outlook| outlook.forecast())
            .unwrap_or_default()
    }
}
