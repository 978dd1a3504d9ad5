//! Edits that name a layer of a pool's settings, and what the leader writes into the calendar's.

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_CALENDAR_ENTRIES, MAX_EFFECTS};
use crate::messages::check;
use crate::messages::refusal::Refusal;
use crate::messages::settings::class_booking::ClassSlots;
use crate::messages::settings::place::Place;
use crate::messages::settings::region::RegionSetting;
use crate::messages::settings::rules::Mode;
use crate::messages::settings::setting::{Scope, Setting};

/// A setting that an operator can override.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Overridable {
    /// The mode of a place.
    Mode(Place),
    /// The pool's capacity.
    Capacity,
    /// The ceiling of this region.
    Ceiling(String),
    /// The slots of this region's portal.
    PortalSlots(String),
    /// The limits of sessions, and how slots are reclaimed.
    Sessions,
    /// The new users per minute of this region.
    Rate(String),
    /// The capacity of this host, by [the name of its place](Place::host).
    HostCapacity(String),
}

impl Place {
    /// Returns the settings that a budget has for it.
    pub fn settings(&self) -> impl Iterator<Item = Setting> + use<> {
        let scope = self.scope();
        Setting::all().filter(move |it| it.scope() == Some(scope))
    }

    pub(crate) fn scope(&self) -> Scope {
        match (self.host_name(), &self.region) {
            (Some(_), _) => Scope::Host,
            (None, Some(_)) => Scope::Region,
            (None, None) => Scope::Pool,
        }
    }
}

impl Setting {
    /// Returns the stack that has its layers at a place, if it has any.
    pub(crate) fn key(self, place: &Place) -> Option<Overridable> {
        let region = || place.region.clone();
        Some(match self {
            Self::Mode => Overridable::Mode(place.clone()),
            Self::Capacity => Overridable::Capacity,
            Self::MaxS | Self::WhenWaitingS | Self::Reclaim => Overridable::Sessions,
            Self::HostCapacity => Overridable::HostCapacity(region()?),
            Self::Ceiling => Overridable::Ceiling(region()?),
            Self::PortalSlots => Overridable::PortalSlots(region()?),
            Self::NewUsersPerMinute => Overridable::Rate(region()?),
            _ => return None,
        })
    }
}

/// An edit of a pool that needs cluster version 6.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditPool {
    /// The pool's name.
    pub pool: String,
    /// The edit.
    pub edit: PoolEdit,
}

/// The effect of an [`EditPool`]. The position of a variant is its tag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolEdit {
    /// The request's later changes set the budget's own values, and no other layer.
    Own,
    /// The request may leave a capacity below the nominals and bookings.
    Lowered,
    /// Sets [`Scheduled::since_s`](crate::Scheduled::since_s) of the entries with these names.
    Since(Vec<(String, i64)>),
    /// Ends an override. For a mode, it also ends what a plain opening or closure has set.
    EndOverride(Overridable),
    /// The request's later changes remove only passes of this region, or those for all regions.
    PassesOf(Option<String>),
}

impl EditPool {
    /// Makes an edit.
    pub fn new(pool: &str, edit: PoolEdit) -> Self {
        let pool = pool.into();
        Self { pool, edit }
    }

    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::name(&field("pool"), &self.pool)?;
        match &self.edit {
            PoolEdit::Since(all) => {
                check::number(&field("since"), all.len(), &(0..=MAX_CALENDAR_ENTRIES))
            }
            _ => Ok(()),
        }
    }
}

/// The leader's request to bring the calendar's effect up to date. It makes no revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowCalendar {
    /// The pool's name.
    pub pool: String,
    /// The revision of the budget from which the effects follow. Another one refuses them.
    pub revision: u64,
    /// The leader's wall clock, in seconds since 1970 (UTC).
    pub now_s: i64,
    /// At most [`MAX_EFFECTS`].
    pub effects: Vec<Effect>,
}

/// A difference between what the calendar says and what the state has. Its position is its tag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// A place has this mode and reason, because of the entry with the last name.
    Mode(Place, Mode, String, String),
    /// The pool has this capacity because of this entry; its own if `None`.
    Capacity(Option<u64>, String),
    /// This region's bookings claim these slots.
    Booked(String, u64),
    /// The plain opening or closure of a place has ended at this time. This entry decides now.
    EndPlain(Place, i64, String),
    /// This entry has ended an operator's pause of a place.
    EndPause(Place, String),
    /// A pool of an earlier cluster version gets layers, and nothing in force changes. The calendar
    /// says this capacity, and other modes than the present ones for these places.
    Adopt(Option<u64>, Vec<Place>),
    /// The clock has gone back before the end of a place's plain opening or closure.
    RestorePlain(Place, String),
    /// In this region, this booking for a class claims these slots, or none any more.
    ClassSlots(String, String, Option<ClassSlots>),
    /// The host of this place has this capacity because of this entry; its own if `None`.
    HostCapacity(String, Option<u64>, String),
}

impl FollowCalendar {
    /// Makes a request.
    pub fn new(pool: &str, revision: u64, now_s: i64, effects: Vec<Effect>) -> Self {
        Self {
            pool: pool.into(),
            revision,
            now_s,
            effects,
        }
    }

    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check::name("pool", &self.pool)?;
        check::number("effects", self.effects.len(), &(0..=MAX_EFFECTS))?;
        self.effects.iter().try_for_each(|effect| match effect {
            Effect::Mode(.., entry)
            | Effect::Capacity(_, entry)
            | Effect::HostCapacity(.., entry)
            | Effect::EndPlain(.., entry)
            | Effect::RestorePlain(_, entry)
            | Effect::EndPause(_, entry) => check::name("entry", entry),
            Effect::Booked(_, slots) => check::slots("booked", *slots),
            Effect::ClassSlots(_, name, it) => {
                RegionSetting::ClassSlots(name.clone(), it.clone()).check(str::to_owned)
            }
            Effect::Adopt(..) => Ok(()),
        })
    }
}
