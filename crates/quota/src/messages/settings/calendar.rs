//! Calendar entries: what happens to a pool, region or class at set times.

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_CALENDAR_ENTRIES, MAX_ZONE_BYTES};
use crate::messages::check;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::dates::Dates;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::{Mode, check_reason};

/// Name of the entry in which a cluster keeps a capacity [by hand](crate::PoolBudget::by_hand). Of
/// two entries for one second, it wins.
pub const SET_BY_HAND: &str = "set-by-hand";

/// The end of a period that lasts for good.
pub const NEVER: i64 = i64::MAX;

/// A change of capacity or mode at a set time, once or every week.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CalendarEntry {
    /// Unique in its calendar.
    pub name: String,
    /// The region or [host](Place::host) that it is for; the whole pool if `None`.
    pub region: Option<String>,
    /// The class it is for; all users if `None`.
    pub class: Option<String>,
    /// When it takes effect.
    pub when: When,
    /// The change.
    pub action: Action,
}

/// When a calendar entry takes effect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum When {
    /// Once.
    At {
        /// Seconds since 1970 (UTC).
        unix_s: i64,
    },
    /// On some days of each week.
    Weekly {
        /// A bit for each day, the lowest one for Monday: 1 to 127.
        days: u8,
        /// The minute of the local day, 0 to 1,439.
        minute: u16,
        /// IANA name of the time zone. If `None`, it is that of the region, or else Europe/Paris.
        zone: Option<String>,
    },
    /// Like `Weekly`, but only on some dates.
    Dated {
        /// The days of the week.
        days: u8,
        /// The minute of the local day.
        minute: u16,
        /// The time zone.
        zone: Option<String>,
        /// The dates, in that time zone.
        dates: Dates,
    },
    /// Once, and only for a time. While it lasts, it goes before all entries without an end.
    Period {
        /// Its start, in seconds since 1970 (UTC).
        from_s: i64,
        /// Its end, or [`NEVER`].
        until_s: i64,
    },
    /// Like `Dated`, but only for a time. It goes after a `Period`, and before the other entries.
    WeeklyPeriod {
        /// The days of the week on which it begins.
        days: u8,
        /// The minute of the local day at which it begins.
        minute: u16,
        /// The time zone.
        zone: Option<String>,
        /// The dates on which it begins.
        dates: Dates,
        /// Its length by the local clock, 1 to 1,440.
        minutes: u16,
    },
}

impl When {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        let weekly = |path: &str, days: u8, minute: u16| {
            let field = |name: &str| field(&format!("{path}.{name}"));
            check::number(&field("days"), days, &(1..=127))?;
            check::number(&field("minute"), minute, &(0..=1_439))?;
            let zone = self.zone();
            zone.map_or(Ok(()), |zone| {
                check::text(&field("zone"), zone, MAX_ZONE_BYTES)
            })
        };
        match self {
            Self::Period { from_s, until_s } if until_s <= from_s => {
                let expected = format!("a time after its start, {from_s}");
                return Err(invalid(&field("period.until_unix_s"), until_s, expected));
            }
            Self::At { .. } | Self::Period { .. } => {}
            Self::Weekly { days, minute, .. } => weekly("weekly", *days, *minute)?,
            Self::Dated {
                days,
                minute,
                dates,
                ..
            } => {
                weekly("dated.weekly", *days, *minute)?;
                dates.check(|name| field(&format!("dated.{name}")))?;
            }
            Self::WeeklyPeriod {
                days,
                minute,
                dates,
                minutes,
                ..
            } => {
                weekly("weekly_period.starts.weekly", *days, *minute)?;
                dates.check(|name| field(&format!("weekly_period.starts.{name}")))?;
                check::number(&field("weekly_period.minutes"), *minutes, &(1..=1_440))?;
            }
        }
        Ok(())
    }

    /// Whether it has an end.
    pub fn is_period(&self) -> bool {
        self.precedence() > 0
    }

    /// While an entry lasts, it goes before those with a lower number.
    pub fn precedence(&self) -> u8 {
        match self {
            Self::At { .. } | Self::Weekly { .. } | Self::Dated { .. } => 0,
            Self::WeeklyPeriod { .. } => 1,
            Self::Period { .. } => 2,
        }
    }

    /// Returns the days of the week and the minute of the day, unless it is for one date.
    pub fn weekly(&self) -> Option<(u8, u16)> {
        match *self {
            Self::At { .. } | Self::Period { .. } => None,
            Self::Weekly { days, minute, .. }
            | Self::Dated { days, minute, .. }
            | Self::WeeklyPeriod { days, minute, .. } => Some((days, minute)),
        }
    }

    /// Returns the dates to which it is limited.
    pub fn dates(&self) -> Option<&Dates> {
        match self {
            Self::Dated { dates, .. } | Self::WeeklyPeriod { dates, .. } => Some(dates),
            _ => None,
        }
    }

    /// Returns the name of the time zone, if the entry has one of its own.
    pub fn zone(&self) -> Option<&str> {
        match self {
            Self::At { .. } | Self::Period { .. } => None,
            Self::Weekly { zone, .. }
            | Self::Dated { zone, .. }
            | Self::WeeklyPeriod { zone, .. } => zone.as_deref(),
        }
    }
}

/// The change that a calendar entry makes. While an operator overrides the setting, it only
/// changes the usual value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// Sets the capacity of the pool or of a host; not for a region or class.
    SetCapacity(u64),
    /// Opens what is closed, and leaves other modes.
    Open,
    /// Closes until the next opening.
    Close {
        /// The reason, for users to read.
        reason: String,
    },
    /// Pauses.
    Pause {
        /// The reason, for users to read.
        reason: String,
    },
    /// Ends a pause.
    Resume,
}

impl CalendarEntry {
    /// Returns the entry for a capacity by hand.
    pub(crate) fn by_hand(slots: u64, unix_s: i64) -> Self {
        Self {
            name: SET_BY_HAND.into(),
            region: None,
            class: None,
            when: When::At { unix_s },
            action: Action::SetCapacity(slots),
        }
    }

    /// Returns the place that it is for.
    pub fn place(&self) -> Place {
        Place::new(self.region.clone(), self.class.clone())
    }

    /// Whether it has a last date, and has no effect if it is set after that.
    pub fn can_be_late(&self) -> bool {
        match &self.when {
            When::At { .. } => !matches!(self.action, Action::SetCapacity(_)),
            When::Weekly { .. } | When::Period { .. } | When::WeeklyPeriod { .. } => false,
            When::Dated { dates, .. } => dates.until.is_some(),
        }
    }

    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::name(&field("name"), &self.name)?;
        if let Some(region) = &self.region {
            check::name(&field("region"), region)?;
        }
        if let Some(class) = &self.class {
            check::name(&field("class"), class)?;
        }
        self.when.check(&field)?;
        match &self.action {
            Action::SetCapacity(slots) => {
                let region = self
                    .region
                    .as_ref()
                    .filter(|it| Place::host_in(it).is_none());
                for (name, place) in [("region", region), ("class", self.class.as_ref())] {
                    if let Some(place) = place {
                        let expected = "none: a capacity is the pool's, or a host's";
                        return Err(invalid(&field(name), format!("{place:?}"), expected));
                    }
                }
                check::slots(&field("set_capacity"), *slots)
            }
            Action::Close { reason } => check_reason(&field("close.reason"), Mode::Closed, reason),
            Action::Pause { reason } => check_reason(&field("pause.reason"), Mode::Paused, reason),
            Action::Resume if self.when.is_period() => Err(invalid(
                &field("period"),
                "a resumption",
                "an opening, a closure, a pause or a capacity",
            )),
            Action::Open | Action::Resume => Ok(()),
        }
    }
}

/// Refuses a calendar that is too long, or has an invalid entry or two entries of the same name.
pub(crate) fn check_entries(
    entries: &[CalendarEntry],
    field: impl Fn(&str) -> String,
) -> Result<(), Refusal> {
    if entries.len() > MAX_CALENDAR_ENTRIES {
        let given = format!("{} entries", entries.len());
        let expected = format!("at most {MAX_CALENDAR_ENTRIES}");
        return Err(invalid(&field("entries"), given, expected));
    }
    let mut names = std::collections::BTreeSet::new();
    for (i, entry) in entries.iter().enumerate() {
        let of = |name: &str| field(&format!("entries[{i}].{name}"));
        entry.check(of)?;
        if !names.insert(entry.name.as_str()) {
            let expected = "a name that no other entry has";
            return Err(invalid(&of("name"), format!("{:?}", entry.name), expected));
        }
    }
    Ok(())
}
