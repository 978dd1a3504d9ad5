//! Changes the budget and the access list. A request first changes a [draft](Draft). The result is then checked as a
//! whole.

mod members;
mod revisions;

use std::collections::{BTreeMap, BTreeSet};

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::draft::request::Drafted;
use crate::draft::{Draft, PoolDraft, RegionDraft};
use crate::index::{CallerId, LeaseIndex, PoolIndex, RegionIndex};
use crate::leases::lease::Phase;
use crate::limits::{MAX_POOLS, MAX_REGIONS_PER_POOL};
use crate::messages::audit::AuditEvent;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Configured, Outcome, OverCapacity, Reply};
use crate::messages::settings::change::{Change, Term};
use crate::messages::settings::edit::Edit;
use crate::messages::settings::edit::EditBudget;
use crate::messages::settings::region::EditRegion;
use crate::messages::settings::rules::Rules;
use crate::messages::settings::rules::check_classes;
use crate::messages::settings::seated::twin_of;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    /// Makes all changes, or none.
    pub(crate) fn edit_budget(
        &mut self,
        author: Author<'_>,
        edit: &EditBudget,
        checksum: u32,
    ) -> Outcome {
        let request_id = &edit.request_id;
        if let Some(reply) = self.requests.answered(request_id, checksum)? {
            return Ok(reply);
        }
        let now_ms = author.origin.map_or(self.now.0, |it| it.unix_ms);
        let drafted = self.draft_request(edit, author.by, (now_ms / 1_000).cast_signed())?;
        let Draft { pools, access, .. } = drafted.draft;
        let last_record = self.audit.last();
        let (mut revised, signals) = (Vec::new(), self.replaced_signals(&pools));
        self.earlier.forget_signals(&signals);
        if drafted.is_revised {
            revised = self.keep_revision(author, &edit.changes, &pools, signals);
            self.revision += 1;
        }
        for (event, is_signal) in drafted.events {
            self.record_as(author, event, is_signal);
        }
        for (before, edit) in drafted.edited {
            self.record_edit(author, before, &edit);
        }
        if self.audit.last() == last_record {
            // Other layers hide all new values, but the trail must say who has set them.
            revised.retain(|it| self.has_layers(it));
            for pool in revised {
                let after = Change::SetTerm {
                    pool,
                    term: Term::Usual,
                };
                self.record(
                    author,
                    AuditEvent::Changed {
                        before: vec![after.clone()],
                        after,
                    },
                );
            }
        }
        if self.version() >= 7 {
            self.note_owners(author.by, &edit.changes);
        }
        if !access.is_empty() {
            let owners = self.lasting_owners();
            access.commit(&mut self.access, &owners);
            self.update_permits();
        }
        let over_capacity = pools
            .into_iter()
            .filter_map(|(name, to)| self.commit(name, to))
            .collect();

        let answer = Configured {
            revision: self.revision,
            over_capacity,
        };
        self.requests
            .add_configured(request_id, checksum, answer.clone());
        Ok(Reply::Configured(answer))
    }

    fn draft_request(
        &self,
        request: &EditBudget,
        by: CallerId,
        now_s: i64,
    ) -> Result<Drafted, Refusal> {
        let drafted = Drafted::of(self, request, by, now_s)?;
        self.check(&drafted.draft.pools)?;
        for (name, to) in &drafted.draft.pools {
            to.iter()
                .try_for_each(|to| self.check_lessons(name, to, now_s))?;
        }
        drafted.draft.access.check(&self.access)?;
        Ok(drafted)
    }

    /// Returns a state with only the settings of a request's pools, as the request would leave them
    /// at a time, in seconds since 1970. A node can judge that without holding up this state.
    ///
    /// # Errors
    /// If the request would be refused. Its caller and its id play no part.
    pub fn trial(&self, request: &EditBudget, now_s: i64) -> Result<Self, Refusal> {
        let mut trial = Self {
            version: self.version,
            now: self.now,
            revision: self.revision,
            ..Self::default()
        };
        for (name, mut to) in self
            .draft_request(request, CallerId::CLUSTER, now_s)?
            .draft
            .pools
        {
            to.iter_mut().for_each(|it| it.recovers = false);
            trial.commit(name, to);
        }
        Ok(trial)
    }

    /// Refuses a draft that breaks a limit, or removes something that is in use.
    fn check(&self, draft: &BTreeMap<String, Option<PoolDraft>>) -> Result<(), Refusal> {
        let added = draft
            .iter()
            .filter(|(name, to)| to.is_some() && self.find_pool(name).is_none())
            .count();
        let removed = draft
            .iter()
            .filter(|(name, to)| to.is_none() && self.find_pool(name).is_some())
            .count();
        if added > 0 && self.pool_names.len() + added - removed > MAX_POOLS {
            return Err(Refusal::TooMany {
                what: "pools".into(),
                most: MAX_POOLS as u64,
            });
        }
        for (name, to) in draft {
            if let Some(to) = to {
                if to.regions.len() > MAX_REGIONS_PER_POOL {
                    return Err(Refusal::TooMany {
                        what: format!("regions of pool {name:?}"),
                        most: MAX_REGIONS_PER_POOL as u64,
                    });
                }
                to.check_sums(self, name)?;
                self.check_classes(name, to)?;
                to.check_booked_classes()?;
                if !to.hosts.is_empty() {
                    to.own(name).check_hosts()?;
                }
            }
            self.check_unused(name, to.as_ref())?;
        }
        Ok(())
    }

    /// Refuses to move a class while front-ends report by its position.
    fn check_classes(&self, name: &str, to: &PoolDraft) -> Result<(), Refusal> {
        let pool = self.find_pool(name).filter(|pool| pool.with_queue > 0);
        match pool
            .filter(|pool| !to.is_new && !to.rules.keeps_classes_of(&pool.rules.without_twins()))
        {
            None => Ok(()),
            Some(pool) => {
                let names = |rules: &Rules| format!("{:?}", rules.class_names());
                let expected = format!(
                    "the classes {} first, others behind them: front-ends report by them. Stop and \
                     remove the gates first, or restart `preau run` with --budget",
                    names(&pool.rules.without_twins())
                );
                Err(invalid("rules.classes", names(&to.rules), expected))
            }
        }
    }

    /// Refuses classes that leave no room for the twins, or lack that of a coming lesson.
    fn check_lessons(&self, name: &str, to: &PoolDraft, now_s: i64) -> Result<(), Refusal> {
        if self.version() >= 7 && to.rules.has_lessons() {
            let expected = "no name that ends as the class of a lesson's users does";
            return Err(invalid(
                "classes",
                format!("{:?}", to.rules.class_names()),
                expected,
            ));
        }
        let Some(pool) = self
            .find_pool(name)
            .filter(|it| !to.is_new && it.rules.has_lessons())
        else {
            return Ok(());
        };
        let rules = to.rules.clone().with_twins_of(&pool.rules);
        check_classes(
            "classes, of which each with lessons counts twice",
            &rules.classes,
        )?;
        if pool
            .rules
            .classes
            .iter()
            .all(|it| rules.has_class(&it.name))
        {
            return Ok(());
        }
        for region in pool
            .regions_by_name()
            .filter(|it| to.regions.contains_key(&*it.name))
        {
            let mut coming = region.lessons.iter().filter(|it| !it.is_over(now_s));
            if let Some(it) = coming.find(|it| !rules.has_class(&it.class)) {
                return to.check_class(
                    &format!("class of lesson {:?} in region {:?}", it.name, region.name),
                    &it.class,
                );
            }
        }
        Ok(())
    }

    /// Notes which bookings a region's own operator must leave alone.
    fn note_owners(&mut self, by: CallerId, edits: &[Edit]) {
        let caller = self.access.get(by);
        for edit in edits {
            let Edit::Region(EditRegion {
                pool,
                region,
                setting,
            }) = edit
            else {
                continue;
            };
            let is_national = caller.is_none_or(|it| it.has(pool, None));
            if let Some((pool, region)) = self.find_region(pool, region) {
                let it = &mut self.pools[pool].regions[region];
                it.takeovers.note(&it.settings, setting, is_national);
            }
        }
    }

    /// Refuses to remove a pool or region while front-ends have slots of it.
    fn check_unused(&self, name: &str, to: Option<&PoolDraft>) -> Result<(), Refusal> {
        let Some(pool) = self.find_pool(name) else {
            return Ok(());
        };
        let check = |what: &str, slots: u64, lower: &str| {
            if slots == 0 {
                return Ok(());
            }
            let (what, lower) = (what.to_owned(), lower.to_owned());
            Err(Refusal::InUse { what, slots, lower })
        };
        let Some(to) = to.filter(|to| !to.is_new) else {
            let what = format!("pool {name:?}");
            check(&what, pool.leased(), "capacity and nominals")?;
            return check(&what, pool.promised, "reserves");
        };
        for region in pool.regions_by_name() {
            if !to.regions.contains_key(region.name.as_str()) {
                let what = format!("region {:?} of pool {name:?}", region.name);
                check(&what, region.leases.leased(), "nominal and ceiling")?;
                check(&what, region.reserves.promised, "reserves")?;
            }
        }
        Ok(())
    }

    /// Makes a pool as drafted. Returns how far it is over its capacity, if it is.
    pub(crate) fn commit(&mut self, name: String, to: Option<PoolDraft>) -> Option<OverCapacity> {
        if to.as_ref().is_none_or(|to| to.is_new) {
            self.remove_pool(&name);
        }
        let to = to?;
        let index = match self.pool_names.get(name.as_str()) {
            Some(&index) => index,
            None => {
                let pool = Pool::new(&name, to.capacity, to.ttl_ms, to.drift_ppm, self.hand_out());
                let name = pool.name.clone();
                let index = self.pools.insert(pool);
                self.pool_names.insert(name, index);
                index
            }
        };
        let regions = self.pools[index].region_names.iter();
        let removed: BTreeSet<RegionIndex> = regions
            .filter(|(region, _)| !to.regions.contains_key(region.as_str()))
            .map(|(_, &region)| region)
            .collect();
        self.remove_regions(index, &removed);
        let pool = &mut self.pools[index];
        (pool.capacity, pool.ttl_ms, pool.drift_ppm) = (to.capacity, to.ttl_ms, to.drift_ppm);
        (pool.modes, pool.calendar, pool.overrides) = (to.modes, to.calendar, to.overrides);
        pool.layers = to.layers;
        let rules = to.rules.with_twins_of(&pool.rules);
        if *pool.rules != rules || pool.passes != to.passes {
            (pool.rules, pool.passes) = (rules.into(), to.passes);
            pool.rules_revision += 1;
        }
        for (region, mut terms) in to.regions {
            let slots = &mut terms.settings.class_slots;
            slots.retain(|_, it| twin_of(&it.class).is_none() || pool.rules.has_class(&it.class));
            let known = pool.region_names.get(region.as_str()).copied();
            let rate = terms.settings.new_users_per_minute;
            let faster = known.filter(|&it| rate > pool.regions[it].settings.new_users_per_minute);
            pool.set_region(&region, terms);
            if let Some(index) = faster.filter(|_| self.version.0 >= 7) {
                pool.regions[index].speed_up(self.now);
            }
        }
        pool.set_hosts(to.hosts);
        self.update_modes(index);
        if to.recovers {
            self.add_lost_leases(index);
        }
        let pool = &mut self.pools[index];
        pool.rebalance(self.now);
        let over_by = (pool.leased() + pool.promised).saturating_sub(pool.capacity);
        (over_by > 0).then_some(OverCapacity {
            pool: name,
            over_by,
        })
    }

    fn remove_pool(&mut self, name: &str) {
        if let Some(index) = self.pool_names.remove(name) {
            // Its leases have no slots.
            for lease in self.leases_of(index) {
                self.forget_lease(lease);
            }
            self.pools.remove(index);
        }
    }

    fn remove_regions(&mut self, pool: PoolIndex, removed: &BTreeSet<RegionIndex>) {
        if removed.is_empty() {
            return;
        }
        // Their leases have no slots. They are remembered, so that a retry has no second effect.
        for index in self.leases_of(pool) {
            let lease = &self.leases[index];
            if lease.phase != Phase::Ended && removed.contains(&lease.region) {
                self.end_lease(index);
            }
        }
        let pool = &mut self.pools[pool];
        for &index in removed {
            pool.set_class_slots(index, 0);
            if let Some(region) = pool.regions.remove(index) {
                pool.region_names.remove(&region.name);
                // `sum_hosts` adds up the hosts afterwards.
                if region.host.is_none() {
                    pool.demand = pool.demand_beside(&region);
                }
                pool.nominals -= region.nominal;
                pool.extras -= region.extra();
                pool.reserved -= region.reserves.reserved();
                pool.promised -= region.reserves.promised;
            }
        }
    }

    /// Returns the callers whose leases outlast the removal of their names.
    fn lasting_owners(&self) -> BTreeSet<CallerId> {
        let pools = self.pools_by_name().filter(|_| self.version() >= 4);
        let holders = pools.flat_map(|pool| pool.holders.iter());
        holders.map(|holder| holder.id.owner).collect()
    }

    /// Updates which leases can be renewed, after a change of the access list.
    fn update_permits(&mut self) {
        let pools = self.pool_names.values();
        let leases: Vec<LeaseIndex> = pools.flat_map(|&pool| self.leases_of(pool)).collect();
        for index in leases {
            let lease = &self.leases[index];
            if lease.phase != Phase::Ended {
                let is_permitted = self.permits_renewal(lease);
                self.leases[index].is_permitted = is_permitted;
            }
        }
    }

    pub(crate) fn leases_of(&self, pool: PoolIndex) -> Vec<LeaseIndex> {
        let holders = self.pools[pool].holders.iter();
        holders.flat_map(|holder| holder.leases()).collect()
    }
}

impl Pool {
    /// Adds or changes a region.
    fn set_region(&mut self, name: &str, terms: RegionDraft) {
        let index = match self.region_names.get(name) {
            Some(&index) => index,
            None => {
                let region = Region::new(name, 0, None, 1);
                let name = region.name.clone();
                let index = self.regions.insert(region);
                self.region_names.insert(name, index);
                index
            }
        };
        self.nominals = self.nominals - self.regions[index].nominal + terms.nominal;
        self.extras -= self.regions[index].extra();
        self.change_region(index, |region| {
            (region.nominal, region.ceiling, region.weight) =
                (terms.nominal, terms.ceiling, terms.weight);
            (region.modes, region.zone, region.portal) = (terms.modes, terms.zone, terms.portal);
            (region.options, region.settings) = (terms.options, terms.settings);
        });
        self.extras += self.regions[index].extra();
        self.change_reserves(index, |reserves| {
            reserves.shared = terms.reserves.shared;
            reserves.by_holder = terms.reserves.by_holder;
        });
    }
}
