//! Makes a [`Set`]: writes the layer that it names, and puts the highest layer in force.

use crate::budget::layers::{Layers, Stack};
use crate::budget::overrides::{Key, Value as Stacked};
use crate::draft::{Draft, PoolDraft, RegionDraft};
use crate::messages::audit::AuditEvent;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::budget::{PoolBudget, RegionBudget};
use crate::messages::settings::calendar::SET_BY_HAND;
use crate::messages::settings::host::HostBudget;
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::{Setting, Settings};
use crate::messages::settings::value::Value;
use crate::state::State;

/// The values of a pool without its regions and hosts, or those of one of these.
#[derive(Clone)]
enum Values {
    Pool(PoolBudget),
    Host(HostBudget),
    Region(RegionBudget),
}

impl Draft {
    /// Makes a change, whose fields were checked. Returns its audit records.
    pub fn set(&mut self, state: &State, set: &Set) -> Result<Vec<AuditEvent>, Refusal> {
        let is_new = self.find_place(state, set)?;
        if set.removes_host() {
            return Ok(vec![self.pool(state, &set.pool)?.remove_host(set)]);
        }
        let (modes, others): (Vec<_>, Vec<_>) =
            (set.values.iter().cloned()).partition(|it| it.0 == Setting::Mode);
        let mut events = Vec::new();
        for (_, mode) in modes {
            events.extend(self.set_mode(state, set, mode)?);
        }
        let now_s = self.now_s;
        let pool = self.pool(state, &set.pool)?;
        let before = pool.seen_from(set.layer, &set.place);
        let ends = |pool: &PoolDraft| {
            let stacks = others.iter().map(|it| pool.stack(&it.0.key(&set.place)?));
            Vec::from_iter(stacks.map(|it| Some(it?.overridden?.until_s)))
        };
        let (ends_before, in_force) = (ends(pool), pool.values(&set.place));
        pool.write_values(set, &others, now_s)?;
        let (after, ends_after) = (pool.seen_from(set.layer, &set.place), ends(pool));

        let now = pool.values(&set.place);
        let is_hidden = set.layer == Layer::Budget
            && !is_new
            && others.iter().all(|it| now.get(it.0) == in_force.get(it.0));
        let mut record = Set::new(&set.pool, set.place.clone(), set.layer);
        let mut earlier = Vec::new();
        for (at, (setting, _)) in others.iter().enumerate() {
            let (from, to) = (before.get(*setting), after.get(*setting));
            if is_new || from != to || ends_before[at] != ends_after[at] {
                earlier.extend((!is_new).then_some((*setting, from)));
                record = record.with(*setting, to);
            }
        }
        events.extend((!record.values.is_empty()).then(|| AuditEvent::Set {
            before: earlier,
            after: record,
            is_cleared: set.layer != Layer::Budget && others.iter().all(|it| it.1.is_none()),
            is_hidden,
        }));
        Ok(events)
    }

    /// Refuses a place that doesn't exist, unless the change creates it. Returns whether it does.
    fn find_place(&mut self, state: &State, set: &Set) -> Result<bool, Refusal> {
        let (name, creates) = (&set.pool, set.creates());
        if set.place.region.is_none() && creates && self.pool(state, name).is_err() {
            let pool = PoolDraft {
                layers: Some(Layers::new()),
                has_caps: true,
                ..PoolDraft::new()
            };
            self.pools.insert(name.clone(), Some(pool));
            return Ok(true);
        }
        let pool = self.layered_pool(state, name)?;
        if let Some(class) = &set.place.class {
            pool.check_class("class", class)?;
        }
        match &set.place.region {
            Some(place) if pool.hosts.contains_key(place) => Ok(false),
            Some(place) if let Some(host) = Place::host_in(place) => {
                if !creates {
                    return Err(invalid(
                        "host",
                        format!("{host:?}"),
                        format!("a host of pool {name:?}"),
                    ));
                }
                pool.hosts.insert(place.clone(), Default::default());
                Ok(true)
            }
            Some(region) if creates && !pool.regions.contains_key(region) => {
                let mut new = RegionDraft::default();
                new.take(RegionBudget::default());
                pool.regions.insert(region.clone(), new);
                Ok(true)
            }
            Some(region) => pool.region(name, region).map(|_| false),
            None => Ok(false),
        }
    }

    fn set_mode(
        &mut self,
        state: &State,
        set: &Set,
        mode: Option<Value>,
    ) -> Result<Option<AuditEvent>, Refusal> {
        let (key, now_s) = (Key::Mode(set.place.clone()), self.now_s);
        let to = match mode {
            Some(Value::Mode(mode, reason)) => Some(Stacked::Mode(mode, reason)),
            _ => None,
        };
        let change = to.as_ref().and_then(|it| {
            let pool = self.pool(state, &set.pool).ok()?;
            pool.change_to(&set.pool, &key, it)
        });
        let event = self.restack(state, (&set.pool, &key), |stack| match (set.layer, to) {
            (Layer::Override { until_s }, Some(to)) => stack.add_override(to, now_s, until_s),
            (Layer::Override { .. }, None) => stack.overridden = None,
            (_, Some(to)) => stack.set_by_hand(to, now_s),
            (_, None) => (stack.plain, stack.ended) = (None, None),
        })?;
        Ok(match change.zip(set.layer.until_s()) {
            Some((change, until_s)) => super::layers::with_end(&set.pool, &change, event, until_s),
            None => event,
        })
    }
}

impl PoolDraft {
    /// Writes the values of a pool or region into a layer.
    fn write_values(
        &mut self,
        set: &Set,
        values: &[(Setting, Option<Value>)],
        now_s: i64,
    ) -> Result<(), Refusal> {
        let (place, before) = (&set.place, self.seen_from(Layer::Budget, &set.place));
        let mut to = self.seen_from(set.layer, place);
        for (setting, value) in values.iter().cloned() {
            if let Some(value) =
                value.or((set.layer == Layer::Budget).then(|| setting.default_value()))
            {
                to.set(setting, value);
            }
        }
        let mut own = match set.layer {
            Layer::Budget if !values.is_empty() => {
                to.check()?;
                self.has_new_sums |= to.needs_room(&before);
                self.has_own_sums = true;
                to.clone()
            }
            _ => before,
        };
        for (setting, key) in keys(place) {
            let Some(mut stack) = self.stack(&key) else {
                continue;
            };
            let named = values
                .iter()
                .rfind(|it| it.0.key(place).as_ref() == Some(&key));
            let value = to.stacked(setting);
            match (set.layer, named.map(|it| it.1.is_some())) {
                (Layer::Budget, _) => stack.set_own(own.stacked(setting)),
                (_, None) => {}
                (Layer::Signal, Some(true)) if value == *stack.usual() => {}
                (Layer::Signal, Some(is_set)) => stack.signal = is_set.then_some(value),
                (Layer::ByHand, Some(true)) => self.set_by_hand(&mut stack, value, now_s),
                (Layer::ByHand, Some(false)) => self.end_by_hand(&mut stack),
                (Layer::Override { until_s }, Some(true)) => {
                    stack.add_override(value.consistent(), now_s, until_s);
                }
                (Layer::Override { .. }, Some(false)) => self.end_override(&key, &mut stack, now_s),
            }
            if !stack.values().all(|it| self.can_have(&set.pool, &key, it)) {
                return Err(invalid(
                    setting.name(),
                    "this value",
                    "one that it can have",
                ));
            }
            own.put(setting, stack.in_force());
            self.put(key, stack);
        }
        match own {
            Values::Pool(it) => self.take(it),
            Values::Host(it) => {
                let host = self.hosts.entry(Place::of_host(&it.name)).or_default();
                (host.capacity, host.regions) = (it.capacity, it.regions);
            }
            Values::Region(it) => {
                let region = self.regions.get_mut(&it.name);
                region
                    .into_iter()
                    .for_each(|region| region.take(it.clone()));
            }
        }
        Ok(())
    }

    /// Removes a host with its layers, and returns the record of that.
    fn remove_host(&mut self, set: &Set) -> AuditEvent {
        let own = self.seen_from(Layer::Budget, &set.place);
        let place = set.place.region.as_deref().unwrap_or_default();
        self.hosts.remove(place);
        self.drop_layers_of(place);
        AuditEvent::Set {
            before: Setting::of_hosts().map(|it| (it, own.get(it))).collect(),
            after: Set::new(&set.pool, set.place.clone(), Layer::Budget)
                .without(Setting::HostCapacity),
            is_cleared: true,
            is_hidden: false,
        }
    }

    /// The leader finds the calendar's capacity again, if there is one.
    fn end_by_hand(&mut self, stack: &mut Stack) {
        self.calendar.retain(|it| it.entry.name != SET_BY_HAND);
        if self.capacities().next().is_none() {
            stack.calendar = None;
        }
    }

    fn end_override(&self, key: &Key, stack: &mut Stack, now_s: i64) {
        // See `LivePool::is_of_region`: an opening of all regions is known by this one's end.
        let until_s = stack.overridden.as_ref().and_then(|it| it.until_s);
        let mut others = self.layers.iter().flatten();
        let is_marker = *key == Key::Sessions
            && until_s.is_some()
            && others.any(|(key, it)| {
                matches!(key, Key::Mode(it) if it.region.is_some())
                    && it.overridden.iter().any(|it| {
                        it.until_s == until_s && matches!(it.value, Stacked::Mode(Mode::Open, _))
                    })
            });
        match &mut stack.overridden {
            Some(it) if is_marker => it.fields = 0,
            _ => stack.end_override(now_s),
        }
    }

    /// Returns a place's values in force.
    fn values(&self, place: &Place) -> Values {
        let region = place.region.as_ref();
        if let Some((host, name)) = region
            .and_then(|it| self.hosts.get(it))
            .zip(place.host_name())
        {
            return Values::Host(HostBudget {
                name: name.into(),
                capacity: host.capacity,
                regions: host.regions.clone(),
            });
        }
        let region = region.and_then(|name| Some(self.regions.get(name)?.in_force(name)));
        region.map_or_else(|| Values::Pool(self.in_force()), Values::Region)
    }

    /// Returns a place's values as a layer has them, or else as the layers below it do.
    fn seen_from(&self, layer: Layer, place: &Place) -> Values {
        let mut values = self.values(place);
        for (setting, key) in keys(place) {
            if let Some(stack) = self.stack(&key) {
                let value = match (layer, &stack.overridden) {
                    (Layer::Budget, _) => stack.own,
                    (Layer::Override { .. }, Some(_)) if key == Key::Sessions => stack.in_force(),
                    (Layer::Override { .. }, Some(it)) => it.value.clone(),
                    _ => stack.usual().clone(),
                };
                values.put(setting, value);
            }
        }
        values
    }

    /// Returns the budget's own values of a pool or region, for these settings.
    pub fn own_values(&self, pool: &str, place: Place, settings: &[Setting]) -> Set {
        let own = self.seen_from(Layer::Budget, &place);
        let set = Set::new(pool, place, Layer::Budget);
        settings
            .iter()
            .fold(set, |set, it| set.with(*it, own.get(*it)))
    }

    /// Returns the pool as a budget has it.
    pub fn own(&self, name: &str) -> PoolBudget {
        let mut own = match self.seen_from(Layer::Budget, &Place::default()) {
            Values::Pool(it) => it,
            _ => PoolBudget::default(),
        };
        own.name = name.into();
        for place in self.regions.keys().chain(self.hosts.keys()) {
            match self.seen_from(Layer::Budget, &Place::region(place)) {
                Values::Region(it) => own.regions.push(it),
                Values::Host(it) => own.hosts.push(it),
                Values::Pool(_) => {}
            }
        }
        own.set_entries(self.calendar.iter().map(|it| it.entry.clone()));
        let dated = self.calendar.iter().filter(|it| it.entry.can_be_late());
        own.since_s = dated
            .map(|it| (it.entry.name.clone(), it.since_s))
            .collect();
        own.tidy();
        own
    }

    fn in_force(&self) -> PoolBudget {
        PoolBudget {
            capacity: self.capacity,
            ttl_ms: self.ttl_ms,
            drift_ppm: self.drift_ppm,
            rules: self.rules.clone(),
            ..PoolBudget::default()
        }
    }

    fn take(&mut self, it: PoolBudget) {
        (self.capacity, self.ttl_ms, self.drift_ppm) = (it.capacity, it.ttl_ms, it.drift_ppm);
        self.set_rules(it.rules);
    }
}

impl RegionDraft {
    fn in_force(&self, name: &str) -> RegionBudget {
        let holders = self.reserves.by_holder.iter();
        RegionBudget {
            name: name.into(),
            nominal: self.nominal,
            ceiling: self.ceiling,
            weight: self.weight,
            zone: self.zone.clone(),
            portal: self.portal,
            min_gates: match self.options.get(RegionOption::MinGates(0)) {
                RegionOption::MinGates(count) => count,
                RegionOption::Setting => 0,
            },
            reserve: self.reserves.shared,
            holders: holders.map(|(name, it)| (name.to_string(), *it)).collect(),
            settings: self.settings.clone(),
        }
    }

    fn take(&mut self, it: RegionBudget) {
        // An override may be older than the nominal.
        self.ceiling = it.ceiling.map(|most| most.max(it.nominal));
        (self.nominal, self.weight, self.zone) = (it.nominal, it.weight, it.zone);
        (self.portal, self.reserves.shared, self.settings) = (it.portal, it.reserve, it.settings);
        self.options.set(RegionOption::MinGates(it.min_gates));
    }
}

/// Returns the stacks of a place's limits, each with one of its settings.
fn keys(place: &Place) -> Vec<(Setting, Key)> {
    let mut all = Vec::from_iter(place.settings().filter_map(|it| Some((it, it.key(place)?))));
    all.dedup_by(|a, b| a.1 == b.1);
    all
}

impl Values {
    fn get(&self, setting: Setting) -> Value {
        match self {
            Self::Pool(it) => it.get(setting),
            Self::Host(it) => it.get(setting),
            Self::Region(it) => it.get(setting),
        }
    }

    fn set(&mut self, setting: Setting, value: Value) {
        match self {
            Self::Pool(it) => {
                // It has no effect, and must not keep `when_waiting_s` from falling.
                it.rules.session.min_s = 0;
                it.set(setting, value);
            }
            Self::Host(it) => it.set(setting, value),
            Self::Region(it) => it.set(setting, value),
        }
    }

    fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Pool(it) => it.check_rules(),
            Self::Host(_) => Ok(()),
            Self::Region(it) => it.check(),
        }
    }

    /// Whether the sum of the nominals and reserves may no longer fit.
    fn needs_room(&self, before: &Self) -> bool {
        let rises = |it| self.get(it).number() > before.get(it).number();
        self.get(Setting::Capacity) != before.get(Setting::Capacity)
            || rises(Setting::Nominal)
            || rises(Setting::Reserve)
    }

    /// Returns a setting as its stack has it. The limits of sessions share one.
    fn stacked(&self, setting: Setting) -> Stacked {
        match (self, setting.key(&Place::default())) {
            (Self::Pool(it), Some(Key::Sessions)) => {
                Stacked::Sessions(it.rules.session, it.rules.reclaim)
            }
            _ => Stacked::Slots(self.get(setting).number()),
        }
    }

    fn put(&mut self, setting: Setting, value: Stacked) {
        match (self, value) {
            (Self::Pool(it), Stacked::Sessions(session, reclaim)) => {
                (it.rules.session, it.rules.reclaim) = (session, reclaim);
            }
            (Self::Pool(it), value) => it.set(setting, value.limit().into()),
            (Self::Host(it), value) => it.set(setting, value.limit().into()),
            (Self::Region(it), value) => it.set(setting, value.limit().into()),
        }
    }
}
