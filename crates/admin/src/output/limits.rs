//! The lending limits, bookings and rates of regions. The field names are those of the JSON output.

use api::v1;
use jiff::Timestamp;
use serde::Serialize;

use super::time::zoned_text;
use super::{counted, table, thousands};

/// `RegionDetails` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct RegionLimits {
    pub pool: String,
    pub region: String,
    pub lending_limit: Option<u64>,
    pub new_users_per_minute: Option<u64>,
    /// Slots that its bookings claim now.
    pub booked: u64,
    pub guarantee: u64,
    pub unlent: u64,
    pub desired: u64,
    /// `preau booking list` shows them.
    #[serde(skip)]
    pub bookings: Vec<quota::Booking>,
    pub shortage: Option<Shortage>,
}

/// `Shortage` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct Shortage {
    pub reason: String,
    pub slots: u64,
    pub owed: u64,
    pub guaranteed: u64,
    pub owed_by: Option<String>,
    pub owed_until_unix_s: Option<i64>,
}

impl From<v1::Shortage> for Shortage {
    fn from(it: v1::Shortage) -> Self {
        let until_s = Timestamp::now()
            .as_second()
            .saturating_add_unsigned(it.owed_within_ms.div_ceil(1_000));
        Self {
            reason: it.reason,
            slots: it.slots,
            owed: it.owed,
            guaranteed: it.guaranteed,
            owed_by: (it.owed > 0).then_some(it.owed_by),
            owed_until_unix_s: (it.owed > 0).then_some(until_s),
        }
    }
}

impl Shortage {
    /// Says who owes the slots, and until when.
    pub fn debt_text(&self) -> Option<String> {
        let until = self
            .owed_until_unix_s
            .map(|it| format!(", by {} at the latest", zoned_text(it)));
        Some(format!(
            "is owed {}, which {} free as sessions end in {}{}",
            counted(self.owed, "slot"),
            if self.owed == 1 { "comes" } else { "come" },
            self.owed_by.as_ref()?,
            until.unwrap_or_default()
        ))
    }
}

impl From<v1::RegionDetails> for RegionLimits {
    fn from(it: v1::RegionDetails) -> Self {
        let settings = it.known_settings();
        Self {
            pool: it.pool,
            region: it.name,
            lending_limit: settings.lending_limit,
            new_users_per_minute: settings.new_users_per_minute,
            booked: settings.booked,
            guarantee: it.guarantee,
            unlent: it.unlent,
            desired: it.desired,
            bookings: settings.bookings,
            shortage: it.shortage.map(Into::into),
        }
    }
}

/// Returns a table of the regions that have such a limit, to follow other text.
pub fn limits_text(regions: &[RegionLimits]) -> String {
    let mut rows = table(&[
        "POOL",
        "REGION",
        ">LENDING LIMIT",
        ">BOOKED",
        ">UNLENT",
        ">NEW USERS/MIN",
    ]);
    let has_limit = |it: &&RegionLimits| {
        it.lending_limit.or(it.new_users_per_minute).is_some() || it.booked > 0
    };
    for it in regions.iter().filter(has_limit) {
        let figures = [
            it.lending_limit,
            Some(it.booked),
            Some(it.unlent),
            it.new_users_per_minute,
        ];
        let figures = figures.map(|it| it.map_or("-".into(), thousands));
        rows.add_row(
            [it.pool.clone(), it.region.clone()]
                .into_iter()
                .chain(figures),
        );
    }
    match regions.iter().find(has_limit) {
        Some(_) => format!("\n\n{}", rows.trim_fmt()),
        None => String::new(),
    }
}
