//! The lending limits, bookings and rates of regions. The field names are those of the JSON output.

use std::collections::BTreeSet;

use api::v1;
use jiff::Timestamp;
use serde::Serialize;

use super::binding::Binding;
use super::time::zoned_text;
use super::{counted, table, thousands};

/// `RegionDetails` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Default, Serialize)]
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
    /// The bookings for classes that claim slots now.
    pub class_bookings: Vec<ClassBooking>,
    /// Slots that lessons need now.
    pub for_lessons: u64,
    /// Slots that are set aside for both.
    pub for_classes: u64,
    /// The limit that its users wait for, or else its lowest one.
    pub binding: Option<Binding>,
}

/// `ClassSlots` in `changes.proto` explains the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ClassBooking {
    pub booking: String,
    pub class: String,
    pub slots: u64,
    pub used: u64,
    pub begins_unix_s: i64,
    pub ends_unix_s: i64,
    pub has_begun: bool,
}

impl From<(String, quota::ClassSlots)> for ClassBooking {
    fn from((booking, it): (String, quota::ClassSlots)) -> Self {
        Self {
            booking,
            class: it.class,
            slots: it.slots,
            used: it.used,
            begins_unix_s: it.begins_s,
            ends_unix_s: it.ends_s,
            has_begun: it.has_begun,
        }
    }
}

impl RegionLimits {
    /// Says which slots its other users can't have, because classes have booked them.
    pub(crate) fn class_slots_text(&self) -> Option<String> {
        let lessons = (self.for_lessons > 0).then(|| {
            format!(
                "its lessons keep {} for their pupils",
                counted(self.for_lessons, "slot")
            )
        });
        self.bookings_text()
            .into_iter()
            .chain(lessons)
            .reduce(|all, it| format!("{all}; {it}"))
    }

    fn bookings_text(&self) -> Option<String> {
        let unused = self.class_bookings.iter().filter(|it| it.used < it.slots);
        let until = zoned_text(unused.clone().map(|it| it.ends_unix_s).max()?);
        let begins_s = unused.clone().map(|it| it.begins_unix_s).min()?;
        let from = match unused.clone().any(|it| it.has_begun) {
            true => String::new(),
            false => format!("from {} ", zoned_text(begins_s)),
        };
        let slots: u64 = unused.clone().map(|it| it.slots - it.used).sum();
        let classes = BTreeSet::from_iter(unused.map(|it| format!("{:?}", it.class)));
        let classes = Vec::from_iter(classes).join(" and ");
        let idle = match slots {
            _ if self.for_classes < slots => format!("{} free so far", thousands(self.for_classes)),
            1 => "it stays free for that class".into(),
            _ => "they stay free for its users".into(),
        };
        Some(format!(
            "class {classes} has {} left {from}until {until}, and {idle}",
            counted(slots, "booked slot")
        ))
    }
}

/// `Shortage` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Default, Serialize)]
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
    pub(crate) fn debt_text(&self) -> Option<String> {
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
            for_lessons: settings
                .class_slots
                .values()
                .filter(|it| quota::twin_of(&it.class).is_some())
                .map(|it| it.unused())
                .sum(),
            class_bookings: settings
                .class_slots
                .into_iter()
                .filter(|it| quota::twin_of(&it.0).is_none())
                .map(Into::into)
                .collect(),
            for_classes: it.for_classes,
            binding: None,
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
