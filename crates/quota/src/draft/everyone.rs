//! While everyone may enter, a change of the budget brings no limit or closure into force.

use crate::budget::overrides::{Key, Value as Stacked};
use crate::draft::{PoolDraft, drafted};
use crate::limits::MAX_SLOTS;
use crate::messages::settings::place::Place;
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::Setting;
use crate::messages::settings::value::Value;
use crate::state::State;

impl PoolDraft {
    /// Returns the overrides that [`everyone`](crate::LivePool::everyone) would have set too, had
    /// it come after this draft.
    pub(super) fn lacking_for_everyone(&self, state: &State, name: &str) -> Vec<Set> {
        let overridden = |key| self.stack(&key)?.overridden;
        let is_lifted = |it: &Stacked| it.limit() == Some(MAX_SLOTS);
        let capacity = overridden(Key::Capacity).filter(|it| is_lifted(&it.value));
        let Some((capacity, before)) = capacity
            .filter(|_| overridden(Key::Sessions).is_some())
            .and_then(|it| Some((it, drafted(state, name)?)))
        else {
            return Vec::new();
        };
        let layer = Layer::Override {
            until_s: capacity.until_s,
        };
        let mut all = Vec::new();
        for place in self
            .regions
            .keys()
            .chain(self.hosts.keys())
            .map(|it| Place::region(it))
        {
            for (setting, lifted) in [
                (Setting::Ceiling, None),
                (Setting::NewUsersPerMinute, None),
                (Setting::PortalSlots, Some(MAX_SLOTS)),
                (Setting::HostCapacity, Some(MAX_SLOTS)),
            ] {
                let stack = |pool: &Self| pool.stack(&setting.key(&place)?);
                let is_new = stack(self).is_some_and(|it| {
                    it.overridden.is_none()
                        && it.own.limit() != lifted
                        && stack(&before).is_none_or(|known| known.own != it.own)
                });
                all.extend(
                    is_new.then(|| Set::new(name, place.clone(), layer).with(setting, lifted)),
                );
            }
        }
        let places = |pool: &Self| {
            std::collections::BTreeSet::from_iter(pool.calendar.iter().map(|it| it.entry.place()))
        };
        for place in places(self).difference(&places(&before)) {
            let stack = self.stack(&Key::Mode(place.clone()));
            let set = Set::new(name, place.clone(), layer).with(Setting::Mode, Value::OPEN);
            all.extend(
                stack
                    .filter(|it| it.overridden.is_none() && it.plain.is_none())
                    .map(|_| set),
            );
        }
        all
    }
}
