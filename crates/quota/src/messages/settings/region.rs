//! A region's lending limit, bookings and rate.

use std::collections::BTreeMap;
use std::fmt;
use std::mem::replace;

use serde::{Deserialize, Serialize};

use crate::limits::{BOOKING_S, MAX_BOOKINGS, MAX_SLOTS, NEW_USERS_PER_MINUTE};
use crate::messages::check::{self, invalid};
use crate::messages::refusal::Refusal;
use crate::messages::settings::calendar::When;
use crate::messages::settings::class_booking::{BookedClass, ClassSlots};

/// A time in which a region's slots must be free for it, once or every week.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Booking {
    /// Unique in its region.
    pub name: String,
    /// When it begins.
    pub when: When,
    /// How long it lasts, in seconds.
    pub duration_s: u32,
    /// The slots; the region's nominal if `None`.
    pub slots: Option<u64>,
    /// Set if only the users of one class get the slots. This needs cluster version 6.
    #[serde(skip)] // `Logged` has it
    pub class: Option<BookedClass>,
}

// The recorded logs of releases have this text, so it names a class only if there is one.
impl fmt::Debug for Booking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Booking");
        fields.field("name", &self.name).field("when", &self.when);
        fields
            .field("duration_s", &self.duration_s)
            .field("slots", &self.slots);
        if let Some(class) = &self.class {
            fields.field("class", class);
        }
        fields.finish()
    }
}

impl Booking {
    /// Makes a booking.
    pub fn new(name: String, when: When, duration_s: u32, slots: Option<u64>) -> Self {
        Self {
            name,
            when,
            duration_s,
            slots,
            class: None,
        }
    }

    /// Whether it only shares the region's own guarantee among its classes.
    pub fn is_within_guarantee(&self) -> bool {
        self.class.as_ref().is_some_and(|it| !it.is_on_top)
    }

    /// Whether it is of the kind that a region's own operator may make.
    pub fn is_regional(&self) -> bool {
        self.is_within_guarantee() && self.stays()
    }

    /// Whether it stays when an admin applies a budget file that lacks it.
    pub fn stays(&self) -> bool {
        self.class.as_ref().is_some_and(|it| !it.is_from_file)
    }
}

/// One of the [`RegionSettings`] with its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Logged", into = "Logged")]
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
    /// One of [`RegionSettings::class_slots`], or its end. Only the cluster sets it.
    ClassSlots(String, Option<ClassSlots>),
}

/// A [`RegionSetting`] in the log, where a released booking has no room for a class. The position
/// of a variant is its tag.
#[derive(Serialize, Deserialize)]
#[serde(rename = "RegionSetting", rename_all = "snake_case")]
enum Logged {
    LendingLimit(Option<u64>),
    NewUsersPerMinute(Option<u64>),
    Booking(Booking),
    NoBooking(String),
    Booked(u64),
    ClassBooking(Booking, BookedClass),
    ClassSlots(String, Option<ClassSlots>),
}

impl From<RegionSetting> for Logged {
    fn from(setting: RegionSetting) -> Self {
        match setting {
            RegionSetting::LendingLimit(it) => Self::LendingLimit(it),
            RegionSetting::NewUsersPerMinute(it) => Self::NewUsersPerMinute(it),
            RegionSetting::Booking(mut it) => match it.class.take() {
                None => Self::Booking(it),
                Some(class) => Self::ClassBooking(it, class),
            },
            RegionSetting::NoBooking(it) => Self::NoBooking(it),
            RegionSetting::Booked(it) => Self::Booked(it),
            RegionSetting::ClassSlots(name, it) => Self::ClassSlots(name, it),
        }
    }
}

impl From<Logged> for RegionSetting {
    fn from(logged: Logged) -> Self {
        match logged {
            Logged::LendingLimit(it) => Self::LendingLimit(it),
            Logged::NewUsersPerMinute(it) => Self::NewUsersPerMinute(it),
            Logged::Booking(it) => Self::Booking(it),
            Logged::ClassBooking(it, class) => Self::Booking(Booking {
                class: Some(class),
                ..it
            }),
            Logged::NoBooking(it) => Self::NoBooking(it),
            Logged::Booked(it) => Self::Booked(it),
            Logged::ClassSlots(name, it) => Self::ClassSlots(name, it),
        }
    }
}

impl RegionSetting {
    /// Whether the leader derives it from the bookings and its clock.
    pub(crate) fn is_derived(&self) -> bool {
        matches!(self, Self::Booked(_) | Self::ClassSlots(..))
    }

    /// Returns the first cluster version that knows it.
    pub(crate) fn version(&self) -> u8 {
        match self {
            Self::Booking(Booking { class: Some(_), .. }) | Self::ClassSlots(..) => 6,
            _ => 5,
        }
    }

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
                if let Some(class) = &it.class {
                    check::name(&field("class"), &class.name)?;
                    let missing = || invalid(&field("slots"), "nothing", "the users of the class");
                    it.slots.ok_or_else(missing)?;
                }
                if it.when.is_period() {
                    return Err(invalid(&field("when"), "a period", "a start"));
                }
                it.when.check(field)
            }
            Self::NoBooking(name) => check::name(&field("no_booking"), name),
            Self::Booked(slots) => check::slots(&field("booked"), *slots),
            Self::ClassSlots(name, it) => {
                let field = |name: &str| field(&format!("class_slots.{name}"));
                check::name(&field("booking"), name)?;
                it.iter().try_for_each(|it| it.check(field))
            }
        }
    }
}

/// Sets one of a region's [`RegionSettings`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

/// A region's bookings, and the settings that snapshots keep by their tags. A new one goes here.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegionSettings {
    /// Most slots of its nominal that other regions may borrow; all if `None`.
    pub lending_limit: Option<u64>,
    /// Most users who enter in a minute, at all its front-ends together.
    pub new_users_per_minute: Option<u64>,
    /// By name.
    pub bookings: Vec<Booking>,
    /// Slots that the bookings claim now. The leader sets them by its wall clock.
    pub booked: u64,
    /// The bookings for classes that claim slots now, by name. The leader sets them too.
    pub class_slots: BTreeMap<String, ClassSlots>,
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
            It::ClassSlots(name, to) => {
                let before = self.class_slots.remove(&name);
                if let Some(mut to) = to {
                    // The leader's count is behind by the users who have entered meanwhile.
                    let same = before.as_ref().filter(|it| it.is_same_as(&to));
                    to.used = same.map_or(to.used, |it| it.used);
                    self.class_slots.insert(name.clone(), to);
                }
                It::ClassSlots(name, before)
            }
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

    /// The leader may add the slots of a new booking before it ends those of a removed one.
    pub(crate) fn is_within_limits(&self) -> bool {
        self.bookings.len() <= MAX_BOOKINGS
            && self.class_slots.len() <= 2 * MAX_BOOKINGS + crate::limits::MAX_CLASSES
    }

    /// Returns the booking of this name.
    pub fn booking(&self, name: &str) -> Option<&Booking> {
        self.bookings.get(self.find(name).ok()?)
    }

    /// Returns the slots that are booked for classes, and still wait for a user.
    pub fn unused_class_slots(&self) -> u64 {
        self.class_slots.values().map(ClassSlots::unused).sum()
    }

    /// Returns the part of them that the users of a class can take now.
    pub(crate) fn begun_class_slots(&self, class: &str) -> u64 {
        let all = self.class_slots.values();
        let begun = all.filter(|it| it.has_begun && it.class == class);
        begun.map(ClassSlots::unused).sum()
    }

    /// Counts users of a class who enter. They use up the booking that ends first.
    pub(crate) fn use_class_slots(&mut self, class: &str, mut users: u64) {
        while users > 0
            && let Some(first) = (self.class_slots.values_mut())
                .filter(|it| it.has_begun && it.class == class && it.unused() > 0)
                .min_by_key(|it| it.ends_s)
        {
            let used = users.min(first.unused());
            first.used += used;
            users -= used;
        }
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
        let of_classes = self.class_slots.clone().into_iter();
        all.extend(of_classes.map(|(name, it)| RegionSetting::ClassSlots(name, Some(it))));
        all
    }
}
