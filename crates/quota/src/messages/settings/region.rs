//! A region's lending limit, bookings and rate.

use std::mem::replace;

use serde::{Deserialize, Serialize};

use crate::limits::{BOOKING_S, MAX_SLOTS, NEW_USERS_PER_MINUTE};
use crate::messages::check;
use crate::messages::refusal::Refusal;
use crate::messages::settings::calendar::When;

/// A time in which a region's slots must be free for it, once or every week.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Booking {
    /// Unique in its region.
    pub name: String,
    /// When it begins.
    pub when: When,
    /// How long it lasts, in seconds.
    pub duration_s: u32,
    /// The slots; the region's nominal if `None`.
    pub slots: Option<u64>,
}

impl Booking {
    /// Makes a booking.
    pub fn new(name: String, when: When, duration_s: u32, slots: Option<u64>) -> Self {
        Self {
            name,
            when,
            duration_s,
            slots,
        }
    }
}

/// One of the [`RegionSettings`] with its value. The position of a variant is its tag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RegionSetting {
    /// [`RegionSettings::lending_limit`].
    LendingLimit(Option<u64>),
    /// [`RegionSettings::new_users_per_minute`].
    NewUsersPerMinute(Option<u64>),
    /// Adds a booking, or replaces the one of that name.
    Booking(Booking),
    /// Removes the booking of this name, if there is one.
    NoBooking(String),
    /// [`RegionSettings::booked`]. Only the cluster sets it.
    Booked(u64),
}

impl RegionSetting {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        match self {
            Self::LendingLimit(None) | Self::NewUsersPerMinute(None) => Ok(()),
            Self::LendingLimit(Some(slots)) => check::slots(&field("lending_limit"), *slots),
            Self::NewUsersPerMinute(Some(users)) => check::number(
                &field("new_users_per_minute"),
                *users,
                &NEW_USERS_PER_MINUTE,
            ),
            Self::Booking(it) => {
                let field = |name: &str| field(&format!("booking.{name}"));
                check::name(&field("name"), &it.name)?;
                check::number(&field("duration_s"), it.duration_s, &BOOKING_S)?;
                check::number(&field("slots"), it.slots.unwrap_or(1), &(1..=MAX_SLOTS))?;
                it.when.check(field)
            }
            Self::NoBooking(name) => check::name(&field("no_booking"), name),
            Self::Booked(slots) => check::slots(&field("booked"), *slots),
        }
    }
}

/// Sets one of a region's [`RegionSettings`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct EditRegion {
    /// The pool's name.
    pub pool: String,
    /// The region's name.
    pub region: String,
    /// The setting with its new value.
    pub setting: RegionSetting,
}

impl EditRegion {
    /// Makes an edit.
    pub fn new(pool: &str, region: &str, setting: RegionSetting) -> Self {
        Self {
            pool: pool.into(),
            region: region.into(),
            setting,
        }
    }

    /// Makes the edit that sets a region's new users per minute.
    pub fn rate(pool: &str, region: &str, users: Option<u64>) -> Self {
        Self::new(pool, region, RegionSetting::NewUsersPerMinute(users))
    }

    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::name(&field("pool"), &self.pool)?;
        check::name(&field("region"), &self.region)?;
        self.setting.check(|name| field(&format!("setting.{name}")))
    }
}

/// The settings of a region that need cluster version 5.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegionSettings {
    /// Most slots of its nominal that other regions may borrow; all if `None`.
    pub lending_limit: Option<u64>,
    /// Most users who enter in a minute, at all its front-ends together.
    pub new_users_per_minute: Option<u64>,
    /// By name.
    pub bookings: Vec<Booking>,
    /// Slots that the bookings claim now. The leader sets them by its wall clock.
    pub booked: u64,
}

impl RegionSettings {
    /// Changes a setting, and returns what would undo that.
    pub fn set(&mut self, setting: RegionSetting) -> RegionSetting {
        use RegionSetting as It;
        match setting {
            It::LendingLimit(to) => It::LendingLimit(replace(&mut self.lending_limit, to)),
            It::NewUsersPerMinute(to) => {
                It::NewUsersPerMinute(replace(&mut self.new_users_per_minute, to))
            }
            It::Booked(to) => It::Booked(replace(&mut self.booked, to)),
            It::Booking(to) => match self.find(&to.name) {
                Ok(at) => It::Booking(replace(&mut self.bookings[at], to)),
                Err(at) => {
                    let name = to.name.clone();
                    self.bookings.insert(at, to);
                    It::NoBooking(name)
                }
            },
            It::NoBooking(name) => match self.find(&name) {
                Ok(at) => It::Booking(self.bookings.remove(at)),
                Err(_) => It::NoBooking(name),
            },
        }
    }

    /// Returns the part of a nominal that is above the lending limit.
    pub fn never_lent(&self, nominal: u64) -> u64 {
        nominal.saturating_sub(self.lending_limit.unwrap_or(nominal))
    }

    fn find(&self, name: &str) -> Result<usize, usize> {
        self.bookings
            .binary_search_by(|it| it.name.as_str().cmp(name))
    }

    /// Returns what an operator has to set to turn `from` into these settings.
    pub fn changes(&self, from: &Self) -> Vec<RegionSetting> {
        let gone = from
            .bookings
            .iter()
            .filter(|it| self.find(&it.name).is_err());
        let mut all = Vec::from_iter(gone.map(|it| RegionSetting::NoBooking(it.name.clone())));
        all.push(RegionSetting::LendingLimit(self.lending_limit));
        all.push(RegionSetting::NewUsersPerMinute(self.new_users_per_minute));
        all.extend(self.bookings.iter().cloned().map(RegionSetting::Booking));
        let mut from = from.clone();
        all.retain(|it| from.set(it.clone()) != *it);
        all
    }

    /// Returns the settings that differ from their defaults.
    pub fn all(&self) -> Vec<RegionSetting> {
        let mut all = self.changes(&Self::default());
        all.extend((self.booked > 0).then_some(RegionSetting::Booked(self.booked)));
        all
    }
}
