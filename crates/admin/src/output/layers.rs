//! The layers between a pool's budget and its overrides. The field names are those of the JSON.

use std::collections::BTreeMap;

use quota::{LivePool, Mode};
use serde::Serialize;

use super::modes::{mode_name, place_text};
use super::thousands;
use super::time::zoned_text;

/// The layers of a pool.
#[derive(Debug, Clone, Serialize)]
pub struct Layers {
    #[serde(skip)]
    pool: String,
    /// The capacity that the budget file has.
    pub own_capacity: Option<u64>,
    /// Null while no entry of the calendar decides it.
    pub calendar_capacity: Option<u64>,
    /// Null unless a command has set the capacity against the budget.
    pub capacity_by_hand: Option<u64>,
    pub by_hand: Vec<ByHand>,
    /// By region, the `portal_slots` that have replaced the budget's; null for `auto`.
    pub signals: BTreeMap<String, Option<u64>>,
}

/// A plain opening or closure.
#[derive(Debug, Clone, Serialize)]
pub struct ByHand {
    /// Null for the whole pool.
    pub region: Option<String>,
    /// Null for all users.
    pub class: Option<String>,
    pub mode: &'static str,
    /// When the place's next entry ends it; null if it has none.
    pub until_unix_s: Option<i64>,
}

impl From<&LivePool> for Layers {
    fn from(pool: &LivePool) -> Self {
        // Without hours, a place is open anyway.
        let by_hand = pool.by_hand.iter().filter(|it| *it.1 != (Mode::Open, None));
        let by_hand = by_hand.map(|(place, &(mode, until_unix_s))| ByHand {
            region: place.region.clone(),
            class: place.class.clone(),
            mode: mode_name(mode),
            until_unix_s,
        });
        Self {
            pool: pool.name().into(),
            own_capacity: Some(pool.budget.capacity),
            calendar_capacity: pool.calendar_capacity,
            capacity_by_hand: pool.capacity_by_hand(),
            by_hand: by_hand.collect(),
            signals: pool.signals.clone(),
        }
    }
}

impl Layers {
    /// Returns a line for each layer that hides what the budget says.
    pub fn lines(&self) -> Vec<String> {
        let by_hand = self.by_hand.iter().map(|it| it.text(&self.pool));
        self.capacity_text()
            .into_iter()
            .chain(by_hand)
            .chain(self.signals_text())
            .collect()
    }

    /// Says so if the budget's own capacity is hidden.
    pub fn capacity_text(&self) -> Option<String> {
        if let Some(slots) = self.capacity_by_hand {
            return Some(format!(
                "pool {0:?} has a capacity of {1} by hand. It lasts until the calendar's next \
                 capacity, a change of the capacity, or: preau pool reset {0} --all",
                self.pool,
                thousands(slots)
            ));
        }
        let (own, now) = self
            .own_capacity
            .zip(self.calendar_capacity)
            .filter(|it| it.0 != it.1)?;
        Some(format!(
            "the calendar of pool {:?} says a capacity of {} now, instead of the pool's own {}",
            self.pool,
            thousands(now),
            thousands(own)
        ))
    }

    /// Names the regions whose `portal_slots` are not the budget's.
    pub fn signals_text(&self) -> Option<String> {
        let first = self.signals.keys().next()?;
        let others = match self.signals.len() - 1 {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        Some(format!(
            "`portal_slots` of region {first:?}{others} of pool {:?} come from `preau region set` \
             or an autoscaler, and are no part of the budget",
            self.pool
        ))
    }
}

impl ByHand {
    /// Says how long it lasts.
    pub fn text(&self, pool: &str) -> String {
        let (region, class) = (self.region.as_deref(), self.class.as_deref());
        let place = place_text(pool, region.unwrap_or_default(), class.unwrap_or_default());
        let until = self
            .until_unix_s
            .map(|it| format!("its next entry, {}", zoned_text(it)));
        let until = until.unwrap_or("`preau pool open`".into());
        format!("{place} was set {} by hand, until {until}", self.mode)
    }
}
