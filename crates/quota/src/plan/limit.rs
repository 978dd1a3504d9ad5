//! The limit that binds a place, and the command that lifts it.

use crate::budget::shortage::LimitedBy;
use crate::limits::MAX_SLOTS;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;
use crate::messages::settings::set::Layer;
use crate::messages::settings::setting::Setting;
use crate::messages::settings::value::Value;
use crate::plan::live::LivePool;

/// A setting that keeps users out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limit {
    /// The setting.
    pub setting: Setting,
    /// Its place, which can be the pool around a region.
    pub place: Place,
    /// Its value in force.
    pub value: Value,
    /// The layer that has the value; `None` for the calendar.
    pub layer: Option<Layer>,
    /// Whether it is an override that is looser than the usual value, and so isn't in force.
    pub is_hidden: bool,
    /// The arguments of the `preau` command that lifts it. Capitals stand for a higher number.
    pub lift: Vec<String>,
}

impl LivePool {
    /// Returns the lowest of a place's limits, if it has any. If the allocator has said what the
    /// place's users wait for, returns that limit instead.
    pub fn binding(&self, place: &Place, by: Option<LimitedBy>) -> Option<Limit> {
        let (pool, region) = (Place::default(), Place::new(place.region.clone(), None));
        let class = Place::new(None, place.class.clone());
        let class_in_host = self.host_of(place).unwrap_or_default();
        let host = Place::new(class_in_host.region.clone(), None);
        // Of equal limits, the nearest one is named.
        let all = [
            (LimitedBy::Mode, Setting::Mode, place),
            (LimitedBy::Mode, Setting::Mode, &region),
            (LimitedBy::Mode, Setting::Mode, &class_in_host),
            (LimitedBy::Mode, Setting::Mode, &host),
            (LimitedBy::Mode, Setting::Mode, &class),
            (LimitedBy::Mode, Setting::Mode, &pool),
            (LimitedBy::Portal, Setting::PortalSlots, &region),
            (LimitedBy::Ceiling, Setting::Ceiling, &region),
            (LimitedBy::Host, Setting::HostCapacity, &host),
            (LimitedBy::Pool, Setting::Capacity, &pool),
            (LimitedBy::Rate, Setting::NewUsersPerMinute, &region),
        ];
        let meant = all
            .into_iter()
            .filter(|it| by.map_or(it.0 != LimitedBy::Rate, |by| by == it.0));
        let limits = meant.filter_map(|(_, setting, place)| {
            let most = match self.value(setting, place) {
                Value::Mode(Mode::Open, _) => None,
                // A frozen region keeps what it has, whatever number that is.
                Value::Mode(Mode::Frozen, _) => Some(MAX_SLOTS - 1),
                Value::Mode(..) => Some(0),
                value => value.number().filter(|it| *it < MAX_SLOTS),
            };
            Some((most?, setting, place))
        });
        let (_, setting, place) = limits.min_by_key(|it| it.0)?;
        Some(self.limit_of(setting, place))
    }

    /// Returns the layer that gives a setting its value in force, and the way to lift that.
    pub fn limit_of(&self, setting: Setting, place: &Place) -> Limit {
        let region = place.region.as_deref().unwrap_or_default();
        let is_usual = self.usual(setting, place) == self.value(setting, place);
        let layer = match setting {
            // An override above the usual value doesn't bind.
            _ if !is_usual => return self.override_of(setting, place),
            Setting::Mode => self.by_hand.get(place).map(|_| Layer::ByHand),
            Setting::Capacity if self.capacity_by_hand().is_some() => Some(Layer::ByHand),
            Setting::Capacity if self.calendar_capacity.is_some() => None,
            Setting::HostCapacity if self.is_by_calendar(place) => None,
            Setting::PortalSlots if self.signals.contains_key(region) => Some(Layer::Signal),
            _ => Some(Layer::Budget),
        };
        self.limit_in(layer, setting, place)
    }

    /// Whether a host's usual capacity isn't its own.
    fn is_by_calendar(&self, host: &Place) -> bool {
        let own = host.host_name().and_then(|it| self.budget.host(it));
        self.usual(Setting::HostCapacity, host) != own.map(|it| it.capacity).into()
    }

    /// Returns an overridden setting, and the way to end its override.
    pub fn override_of(&self, setting: Setting, place: &Place) -> Limit {
        let until_s = self.overridden(setting, place).and_then(|it| it.until_s);
        self.limit_in(Some(Layer::Override { until_s }), setting, place)
    }

    fn limit_in(&self, layer: Option<Layer>, setting: Setting, place: &Place) -> Limit {
        let (value, pool) = (self.value(setting, place), self.name());
        let (of, region) = match place.host_name() {
            Some(host) => ("--host", host),
            None => ("--region", place.region.as_deref().unwrap_or_default()),
        };
        let flag = format!("--{}", setting.name().replace('_', "-"));
        let mut lift = match (layer, setting) {
            (Some(Layer::Override { .. }), _) if self.is_of_region(setting, place) => {
                vec!["pool", "reset", pool, of, region]
            }
            (Some(Layer::Override { .. }), _) => vec!["pool", "reset", pool],
            (_, Setting::Mode) => vec!["pool", "open", pool],
            (_, Setting::Capacity) => vec!["pool", "capacity", pool, "SLOTS"],
            // Only the file can change the calendar.
            (None, Setting::HostCapacity) => vec!["apply", "-f", "FILE"],
            (_, Setting::HostCapacity) => vec!["host", "set", pool, region, "--capacity", "SLOTS"],
            (_, Setting::PortalSlots) => vec!["region", "set", pool, region, &flag, "auto"],
            (_, Setting::NewUsersPerMinute) => vec!["region", "set", pool, region, &flag, "N"],
            _ => vec!["region", "set", pool, region, &flag, "SLOTS"],
        };
        if lift[1] == "open" {
            let flags = [
                place.region.as_ref().map(|_| [of, region]),
                place.class.as_deref().map(|it| ["--class", it]),
            ];
            lift.extend(flags.into_iter().flatten().flatten());
        }
        Limit {
            setting,
            place: place.clone(),
            is_hidden: matches!(layer, Some(Layer::Override { .. }))
                && self.usual(setting, place) == value,
            value,
            layer,
            lift: lift.into_iter().map(Into::into).collect(),
        }
    }
}
