//! The edits behind the emergency commands.
//!
//! A command on the whole pool leaves alone what a region has set for itself: its portal may still
//! be down when the country's emergency is over.

use std::collections::BTreeSet;

use crate::limits::MAX_SLOTS;
use crate::messages::settings::calendar::Action;
use crate::messages::settings::edit::Edit;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::{Mode, Reclaim};
use crate::messages::settings::set::Layer;
use crate::messages::settings::setting::Setting;
use crate::messages::settings::value::{Stored as _, Value};
use crate::plan::live::LivePool;

/// Returns the setting that limits a host or region in an emergency. An operator of one region alone
/// may set its portal, but not its ceiling.
fn emergency_limit(place: &Place) -> Setting {
    place
        .host_name()
        .map_or(Setting::PortalSlots, |_| Setting::HostCapacity)
}

impl LivePool {
    /// Returns the edits that set a mode, for good or until a time. There are none if the place has
    /// that mode, and keeps it as long.
    pub fn set_mode(&self, place: &Place, mode: Value, until_s: Option<i64>) -> Vec<Edit> {
        let mut entries = self.budget.calendar.iter();
        let may_be_calendars = mode.mode() == Mode::Paused
            && entries.any(|it| matches!(it.action, Action::Pause { .. }) && it.place() == *place);
        let lasts = self
            .overridden(Setting::Mode, place)
            .map_or(!may_be_calendars, |it| it.until_s.is_none());
        let layer = match (mode.mode(), until_s) {
            (_, None) if lasts && self.has(place) && self.value(Setting::Mode, place) == mode => {
                return Vec::new();
            }
            (Mode::Open | Mode::Closed, None) => Layer::ByHand,
            _ => Layer::Override { until_s },
        };
        vec![self.change(place, layer).with(Setting::Mode, mode).into()]
    }

    /// Whether the place's region or host, and its class, exist.
    pub fn has(&self, place: &Place) -> bool {
        let has_region = place
            .settings()
            .any(|it| self.value(it, place) != Value::Unset);
        (place.region.is_none() || has_region)
            && place.class.iter().all(|it| self.budget.rules.has_class(it))
    }

    /// Returns the edits that let users back into a pool or region: up to a number of `slots`, and
    /// at a `rate` of new users per minute.
    pub fn step(
        &self,
        place: &Place,
        (slots, rate): (Option<u64>, Option<u64>),
        until_s: Option<i64>,
    ) -> Vec<Edit> {
        // When the limit ends, the pause before it must not come back.
        let opening = match self.is_stopped(place) {
            true => self.change(place, Layer::OVERRIDE).without(Setting::Mode),
            // Nor must a place stay open without its limit, outside its hours.
            false if until_s.is_some() && self.mode(place) == Mode::Closed => {
                let set = self.change(place, Layer::Override { until_s });
                set.with(Setting::Mode, Value::OPEN)
            }
            false => self
                .change(place, Layer::ByHand)
                .with(Setting::Mode, Value::OPEN),
        };
        let mut limits = self.change(place, Layer::Override { until_s });
        if let Some(slots) = slots {
            limits = match place.region {
                Some(_) => limits.with(emergency_limit(place), Some(slots)),
                None if slots < MAX_SLOTS => limits.with(Setting::Capacity, Some(slots)),
                // The cluster would take this as it is, even above the usual capacity.
                None => limits.with(Setting::Capacity, Some(slots.min(self.usual_capacity()))),
            };
        }
        if rate.is_some() {
            limits = limits.with(Setting::NewUsersPerMinute, rate);
        }
        vec![opening.into(), limits.into()]
    }

    /// Returns the mode after a [step](Self::step): users come back only as far as the hours let
    /// them.
    pub fn mode_after_step(&self, place: &Place) -> Mode {
        match self.is_stopped(place) {
            true => self.usual(Setting::Mode, place).mode(),
            false => Mode::Open,
        }
    }

    /// Whether an operator has paused, drained or frozen a place.
    fn is_stopped(&self, place: &Place) -> bool {
        !matches!(self.mode(place), Mode::Open | Mode::Closed)
            && self.overridden(Setting::Mode, place).is_some()
    }

    /// Returns the edits that keep a region or host below a number of slots until a reset. They open
    /// nothing, and leave a lower emergency limit as it is.
    pub fn limit(&self, place: &Place, slots: u64) -> Vec<Edit> {
        let setting = emergency_limit(place);
        let now = self.value(setting, place).number();
        let lower = self
            .overridden(setting, place)
            .filter(|it| now.is_some_and(|now| now <= slots && it.usual != Value::Number(now)));
        let set = |slots, until_s| {
            let set = self.change(place, Layer::Override { until_s });
            set.with(setting, slots).into()
        };
        match lower.map(|it| it.until_s) {
            None => vec![set(Some(slots), None)],
            Some(None) => Vec::new(),
            Some(_) if now == Some(slots) => vec![set(now, None)],
            Some(until_s) => vec![set(Some(slots), None), set(now, until_s)],
        }
    }

    /// Returns the edits that lift all limits, apart from [the regions' own](Self::of_regions).
    pub fn everyone(&self, until_s: Option<i64>) -> Vec<Edit> {
        let (layer, whole) = (Layer::Override { until_s }, Place::default());
        // The idle time stays: it frees the memory of gates, and who comes back walks in.
        let pool = self
            .change(&whole, layer)
            .with(Setting::Capacity, Some(MAX_SLOTS))
            .with(Setting::MaxS, None)
            .with(Setting::WhenWaitingS, None)
            .with(Setting::Reclaim, Reclaim::Wait.value());
        let mut all = vec![pool];
        for region in &self.in_force.regions {
            let place = Place::region(&region.name);
            let mut set = self.change(&place, layer);
            for setting in [Setting::Ceiling, Setting::NewUsersPerMinute] {
                // A limit that an earlier command has lifted gets this one's end.
                let is_limited = self.value(setting, &place) != Value::Unset
                    || self.overridden(setting, &place).is_some();
                set.values
                    .extend(is_limited.then_some((setting, Some(Value::Unset))));
            }
            set = set.with(Setting::PortalSlots, Some(MAX_SLOTS));
            set.values.retain(|it| !self.is_of_region(it.0, &place));
            all.push(set);
        }
        for host in self.in_force.hosts.iter().map(|it| Place::host(&it.name)) {
            let set = self
                .change(&host, layer)
                .with(Setting::HostCapacity, Some(MAX_SLOTS));
            all.extend((!self.is_of_region(Setting::HostCapacity, &host)).then_some(set));
        }
        // Places that the calendar could close later stay open too.
        let mut places = BTreeSet::from_iter(self.budget.calendar.iter().map(|it| it.place()));
        let shut = self.modes.iter().filter(|it| it.1.mode() != Mode::Open);
        let lifted = self.overrides.keys().filter(|it| it.0 == Setting::Mode);
        let known = shut.map(|it| it.0).chain(lifted.map(|it| &it.1));
        places.extend(known.cloned().chain([whole]));
        places.retain(|it| !self.is_of_region(Setting::Mode, it));
        let open = |it| self.change(it, layer).with(Setting::Mode, Value::OPEN);
        all.extend(places.iter().map(open));
        all.retain(|it| !it.values.is_empty());
        all.into_iter().map(Into::into).collect()
    }

    /// Returns the edits that end the overrides of a region, or else those of the whole pool. With
    /// `all`, they also end the regions' own, and what was set by hand.
    pub fn reset(&self, region: Option<&str>, all: bool) -> Vec<Edit> {
        let is_here = |place: &Place| region.is_none() || place.region.as_deref() == region;
        let mut edits = self.end_overrides(|setting, place| match region {
            // Only `everyone` lifts a ceiling, and the region's operator may not set one.
            Some(_) => is_here(place) && setting != Setting::Ceiling,
            None => all || !self.is_of_region(setting, place),
        });
        let by_hand = self.by_hand.keys().filter(|it| all && is_here(it));
        let end = |it| self.change(it, Layer::ByHand).without(Setting::Mode).into();
        edits.extend(by_hand.map(end));
        if all && region.is_none() && self.capacity_by_hand().is_some() {
            let set = self.change(&Place::default(), Layer::ByHand);
            edits.push(set.without(Setting::Capacity).into());
        }
        edits
    }

    /// Returns the edits that end some overrides. Modes come first.
    pub fn end_overrides(&self, ends: impl Fn(Setting, &Place) -> bool) -> Vec<Edit> {
        let ended = self.overrides.keys().filter(|it| ends(it.0, &it.1));
        let end = |it: &(_, _)| self.change(&it.1, Layer::OVERRIDE).without(it.0).into();
        ended.map(end).collect()
    }

    /// Returns the overrides that were set for one region, and so outlast commands on the pool.
    pub fn of_regions(&self) -> impl Iterator<Item = &(Setting, Place)> {
        let all = self.overrides.keys();
        all.filter(|it| self.is_of_region(it.0, &it.1))
    }

    /// The cluster doesn't keep who set an override. One comes from [`Self::everyone`] if it lifts
    /// a limit, and ends at the same time as the override of the sessions.
    pub(super) fn is_of_region(&self, setting: Setting, place: &Place) -> bool {
        let Some(it) = self.overridden(setting, place) else {
            return false;
        };
        let sessions = self.overridden(Setting::MaxS, &Place::default());
        let is_of_everyone = sessions.is_some_and(|other| other.until_s == it.until_s);
        let value = self.value(setting, place);
        match setting {
            _ if place.region.is_none() => false,
            // A plain `open` sets no override.
            Setting::Mode => value.mode() != Mode::Open || !is_of_everyone && it.until_s.is_some(),
            Setting::PortalSlots | Setting::HostCapacity => {
                !is_of_everyone || value != Value::Number(MAX_SLOTS)
            }
            Setting::NewUsersPerMinute => value != Value::Unset,
            _ => false,
        }
    }
}
