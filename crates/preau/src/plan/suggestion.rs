//! Suggests nominals and bookings from recorded demands, as lines for a budget file.

use std::collections::BTreeMap;

use admin::output::calendar::days_text;
use jiff::Timestamp;
use quota::{PoolBudget, RegionBudget, RegionRequest, share};
use serde_json::json;

/// Bookings begin and end on a quarter of an hour.
const QUARTER_S: i64 = 15 * 60;
/// A school week.
const ENOUGH_QUARTERS: usize = 5 * 24 * 4;
const WEEKDAYS: u8 = 0b1_1111;

/// A region's highest demand in each quarter of an hour, by its start.
#[derive(Debug, Default)]
pub struct Demand(BTreeMap<i64, u64>);

impl Demand {
    /// Adds the minute that ends at this time.
    pub fn add(&mut self, unix_s: i64, demand: u64) {
        let most = self
            .0
            .entry((unix_s - 1).div_euclid(QUARTER_S) * QUARTER_S)
            .or_default();
        *most = demand.max(*most);
    }

    pub fn most(&self) -> u64 {
        self.0.values().copied().max().unwrap_or(0)
    }

    /// Returns the days of the week, and the minutes of the day, in which the demand climbs to the
    /// nominal. Once a region has its slots, it keeps them without a booking.
    fn climb(&self, region: &RegionBudget, nominal: u64) -> Option<(u8, i32, i32)> {
        let zone =
            calendar::zone(&region.zone).or_else(|| calendar::zone(calendar::DEFAULT_ZONE))?;
        let mut days = BTreeMap::<_, Vec<_>>::new();
        for (&at_s, &demand) in &self.0 {
            let at = zone.to_datetime(Timestamp::from_second(at_s).ok()?);
            let minute = i32::from(at.hour()) * 60 + i32::from(at.minute());
            days.entry(at.date())
                .or_default()
                .push((minute, demand.min(nominal)));
        }
        let climbs = days.into_iter().filter_map(|(date, day)| {
            let peak = day
                .iter()
                .map(|it| it.1)
                .max()
                .filter(|&it| it * 2 > nominal)?;
            let top = day.iter().position(|it| it.1 * 10 >= peak * 9)?;
            let foot = day[..=top]
                .iter()
                .rev()
                .take_while(|it| it.1 * 4 >= peak)
                .last()?;
            let weekday = 1 << date.weekday().to_monday_zero_offset();
            let days = if weekday & WEEKDAYS > 0 {
                WEEKDAYS
            } else {
                weekday
            };
            Some((days, foot.0, (day[top].0 + 30).min(24 * 60)))
        });
        climbs.reduce(|a, b| (a.0 | b.0, a.1.min(b.1), a.2.max(b.2)))
    }
}

/// Shares out the nominals that the regions have, or the pool if they have none. A region gives up
/// only slots beyond its peak and a fifth, so a borrower gains nothing from a region that waited.
fn suggested_nominals(pool: &PoolBudget, seen: &[(&RegionBudget, &Demand)]) -> Vec<u64> {
    let slots = match seen.iter().map(|it| it.0.nominal).sum() {
        0 => pool.capacity.saturating_sub(pool.promised()),
        owned => owned,
    };
    let mut requests = Vec::from_iter(seen.iter().map(|(region, demand)| {
        RegionRequest {
            name: &region.name,
            demand: demand
                .most()
                .saturating_add(demand.most().div_ceil(5))
                .min(slots),
            nominal: region.nominal,
            ceiling: region.ceiling,
            weight: region.weight,
        }
    }));
    // Slots that no region needs stay with their owners.
    for (needed, it) in share(slots, &requests).into_iter().zip(&mut requests) {
        (it.demand, it.nominal) = (it.nominal.max(needed), needed);
    }
    share(slots, &requests)
}

/// Returns the lines for a pool of the file.
pub fn text(pool: &PoolBudget, demands: &BTreeMap<String, Demand>) -> String {
    let seen = pool
        .regions
        .iter()
        .filter_map(|it| Some((it, demands.get(&it.name)?)));
    let seen = Vec::from_iter(seen.filter(|it| it.1.most() > 0));
    if seen.is_empty() || pool.regions.len() == 1 {
        return "# Nothing to suggest: no regions have shared slots.\n".into();
    }
    let mut nominals = String::from(
        "# Suggested nominals: each region keeps what its peak needs, and the rest goes to those\n\
         # that needed more. Put each into the table that its region has already.\n",
    );
    if seen.iter().all(|it| it.1.0.len() < ENOUGH_QUARTERS) {
        nominals += "# Take care: fewer than five days are recorded.\n";
    }
    let mut bookings = String::new();
    for ((region, demand), nominal) in seen.iter().zip(suggested_nominals(pool, &seen)) {
        let name = json!(region.name);
        nominals += &format!("[[pool.region]]\nname = {name}\nnominal = {nominal}\n\n");
        if let Some((days, from, until)) = demand.climb(region, nominal) {
            let [from, until] =
                [from, until].map(|it| format!("{:02}:{:02}", it / 60 % 24, it % 60));
            bookings += &format!(
                "[[pool.booking]]\nname = \"rush\"\nregion = {name}\ndays = \"{}\"\n\
                 time = \"{from}\"\nends = \"{until}\"\n\n",
                days_text(days)
            );
        }
    }
    if !bookings.is_empty() {
        nominals +=
            "# Suggested bookings: the hours in which each demand climbed, in local time.\n";
    }
    format!("{}\n", (nominals + &bookings).trim_end())
}
