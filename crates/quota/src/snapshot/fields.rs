//! Tagged fields that later versions have added to the state.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::admission::priority::{NO_USERS, UsersByClass};
use crate::admission::rate::{BlockTokens, Rate};
use crate::admission::recovery::Recovery;
use crate::admission::sessions::Lifetimes;
use crate::budget::allowances::Allowances;
use crate::budget::host::HostTerms;
use crate::budget::kept::Kept;
use crate::budget::layers::{MAX_BENEATH, Overridden, Stack};
use crate::budget::overrides::{Key, Override};
use crate::budget::pool::Pool;
use crate::budget::region::Turn;
use crate::budget::requests::Requests;
use crate::budget::trickle::Trickle;
use crate::codec::DecodeError;
use crate::draft::drafted;
use crate::index::{CallerId, LeaseId, PoolIndex, RegionIndex};
use crate::leases::lease::{LeaseGate, Phase};
use crate::lessons::register::Register;
use crate::lessons::table::{Lessons, Staged};
use crate::lessons::takeovers::Takeovers;
use crate::limits::MAX_SLOTS;
use crate::messages::fence::Fence;
use crate::messages::revocations::CertificateSet;
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::region::EditRegion;
use crate::messages::settings::setting::{Setting, Settings};
use crate::messages::settings::value::Value;
use crate::messages::time::ClusterTime;
use crate::snapshot::format::{damaged, ensure};
use crate::state::State;
use crate::state::audit::Values;
use crate::state::revisions::Revision;

/// One field. The position of a variant is its tag, so a new one goes to the end.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Field {
    RegionOption {
        pool: String,
        region: String,
        option: RegionOption,
    },
    Assured {
        pool: String,
        region: String,
        class: u8,
        users: u64,
    },
    Gate {
        lease: LeaseId,
        gate: LeaseGate,
    },
    Turn {
        lease: LeaseId,
        turn: Turn,
    },
    Overrides {
        pool: String,
        overrides: Vec<(Key, Override)>,
    },
    Fence {
        lease: LeaseId,
        fence: Fence,
    },
    Revoked(BTreeMap<String, CallerId>),
    Stock {
        lease: LeaseId,
        slots: u64,
    },
    /// It follows the other fields of its region, which bound the kept slots.
    Balance {
        pool: String,
        region: String,
        kept: Kept,
        requests: Requests,
        owes_since: Option<ClusterTime>,
    },
    Patience(Vec<(LeaseId, u8)>),
    /// These come first, because all guarantees of their pool depend on them.
    Setting(EditRegion),
    AuditValues(u64, Values),
    Pace {
        pool: String,
        region: String,
        pace: (Rate, Trickle, Recovery),
    },
    Revision(Revision),
    Allowances {
        pool: String,
        region: String,
        allowances: Allowances,
    },
    LapsedWishes(Vec<(LeaseId, u64)>),
    Layers {
        pool: String,
        layers: Vec<(Key, Stack)>,
    },
    /// The numbers of the audit records that are signals. The trail is restored with them.
    Signals(Vec<u64>),
    /// The slots that are set aside, and the admissions on them that are yet to be reported.
    ClassSlots {
        pool: String,
        region: String,
        slots: u64,
        admissions: UsersByClass,
    },
    BlockTokens {
        pool: String,
        region: String,
        tokens: BlockTokens,
    },
    Lifetimes {
        pool: String,
        region: String,
        lifetimes: Lifetimes,
    },
    /// A region's tagged settings, from cluster version 7 on. They come first too.
    Values {
        pool: String,
        region: String,
        values: Vec<(Setting, Value)>,
    },
    /// The overrides [beneath](Stack::beneath) that of a setting.
    Beneath {
        pool: String,
        key: Key,
        overrides: Vec<Overridden>,
    },
    /// By the names of their places. They are restored with their pool, whose queues need the modes.
    Hosts {
        pool: String,
        hosts: BTreeMap<String, HostTerms>,
    },
    Lessons {
        pool: String,
        region: String,
        lessons: Arc<Lessons>,
        takeovers: Takeovers,
    },
    Register {
        pool: String,
        region: String,
        register: Register,
    },
    StagedLessons {
        pool: String,
        staged: Staged,
    },
    RevokedCertificates(CertificateSet),
}

impl State {
    /// Returns the fields that differ from their defaults.
    pub(super) fn fields(&self) -> Vec<Field> {
        let revoked = Some(self.access.revoked()).filter(|it| !it.is_empty());
        let mut fields = Vec::new();
        for pool in self.pools_by_name() {
            for region in pool.regions_by_name() {
                let field = |it| Field::Setting(EditRegion::new(&pool.name, &region.name, it));
                let (mut all, values) = (region.settings.all(), region.settings.tagged_values());
                if self.version() >= 7 && !values.is_empty() {
                    all.retain(|it| it.as_value().is_none());
                    let (pool, region) = (pool.name.to_string(), region.name.to_string());
                    fields.push(Field::Values {
                        pool,
                        region,
                        values,
                    });
                }
                fields.extend(all.into_iter().map(field));
            }
        }
        let records = self.audit.records().into_iter();
        fields.extend(
            records.filter_map(|it| Some(Field::AuditValues(it.record.number, it.values.clone()?))),
        );
        fields.extend(revoked.cloned().map(Field::Revoked));
        for pool in self.pools_by_name() {
            if !pool.overrides.is_empty() {
                fields.push(Field::Overrides {
                    pool: pool.name.to_string(),
                    overrides: pool.overrides.clone().into_iter().collect(),
                });
            }
            for region in pool.regions_by_name() {
                fields.extend(
                    region
                        .options
                        .all()
                        .iter()
                        .map(|option| Field::RegionOption {
                            pool: pool.name.to_string(),
                            region: region.name.to_string(),
                            option: *option,
                        }),
                );
                let classes = (0..).zip(&region.queue.classes);
                let assured = classes.filter(|(_, queue)| queue.assured > 0);
                fields.extend(assured.map(|(class, queue)| Field::Assured {
                    pool: pool.name.to_string(),
                    region: region.name.to_string(),
                    class,
                    users: queue.assured,
                }));
                for (index, gate) in self.gates_of(region) {
                    let (lease, gate) = (self.leases[index].id, gate.clone());
                    fields.push(Field::Gate { lease, gate });
                    let fence = self.leases[index].fence().cloned();
                    fields.extend(fence.map(|fence| Field::Fence { lease, fence }));
                }
                fields.extend(region.turns.iter().map(|(&index, &turn)| Field::Turn {
                    lease: self.leases[index].id,
                    turn,
                }));
                fields.extend(region.issuers.iter().filter_map(|&(_, index)| {
                    let lease = &self.leases[index];
                    let (lease, slots) = (lease.id, lease.queue.as_ref()?.stock);
                    (slots > 0).then_some(Field::Stock { lease, slots })
                }));
                let (slots, admissions) = (region.leases.for_classes, region.booked_admissions);
                if slots > 0 || admissions != NO_USERS {
                    fields.push(Field::ClassSlots {
                        pool: pool.name.to_string(),
                        region: region.name.to_string(),
                        slots,
                        admissions,
                    });
                }
                if region.block_tokens != BlockTokens::default() {
                    fields.push(Field::BlockTokens {
                        pool: pool.name.to_string(),
                        region: region.name.to_string(),
                        tokens: region.block_tokens,
                    });
                }
                if region.lifetimes != Lifetimes::default() {
                    fields.push(Field::Lifetimes {
                        pool: pool.name.to_string(),
                        region: region.name.to_string(),
                        lifetimes: region.lifetimes.clone(),
                    });
                }
                let pace = (region.rate, region.trickle, region.recovery);
                if pace != Default::default() {
                    let (pool, region) = (pool.name.to_string(), region.name.to_string());
                    fields.push(Field::Pace { pool, region, pace });
                }
                if region.kept.slots() > 0
                    || region.owes_since.is_some()
                    || region.requests.oldest().is_some()
                {
                    fields.push(Field::Balance {
                        pool: pool.name.to_string(),
                        region: region.name.to_string(),
                        kept: region.kept,
                        requests: region.requests.clone(),
                        owes_since: region.owes_since,
                    });
                }
                if !region.allowances.is_empty() {
                    fields.push(Field::Allowances {
                        pool: pool.name.to_string(),
                        region: region.name.to_string(),
                        allowances: region.allowances.clone(),
                    });
                }
            }
        }
        fields.extend(self.revisions().cloned().map(Field::Revision));
        let wishing = self.leases.iter().filter(|lease| lease.patience > 0);
        let wishing = Vec::from_iter(wishing.map(|lease| (lease.id, lease.patience)));
        if !wishing.is_empty() {
            fields.push(Field::Patience(wishing));
        }
        let lapsed = self.pools_by_name().flat_map(|pool| pool.lapsed.iter());
        let lapsed = Vec::from_iter(lapsed.map(|(index, slots)| (self.leases[index].id, slots)));
        if !lapsed.is_empty() {
            fields.push(Field::LapsedWishes(lapsed));
        }
        for pool in self.pools_by_name() {
            fields.extend(pool.layers.clone().map(|layers| {
                Field::Layers {
                    pool: pool.name.to_string(),
                    layers: layers
                        .into_iter()
                        .map(|(key, it)| {
                            (
                                key,
                                Stack {
                                    beneath: Vec::new(),
                                    ..it
                                },
                            )
                        })
                        .collect(),
                }
            }));
            let hosts = BTreeMap::from_iter(
                pool.hosts
                    .all
                    .iter()
                    .map(|it| (it.place.clone(), it.terms.clone())),
            );
            fields.extend((!hosts.is_empty()).then(|| Field::Hosts {
                pool: pool.name.to_string(),
                hosts,
            }));
            let stacks = pool.layers.iter().flatten();
            fields.extend(
                stacks
                    .filter(|it| !it.1.beneath.is_empty())
                    .map(|(key, it)| Field::Beneath {
                        pool: pool.name.to_string(),
                        key: key.clone(),
                        overrides: it.beneath.clone(),
                    }),
            );
        }
        for pool in self.pools_by_name() {
            add_lessons(pool, &mut fields);
        }
        let signals = Some(self.audit.signals()).filter(|it| !it.is_empty());
        fields.extend(signals.map(Field::Signals));
        let certificates = self.revocations.certificates();
        if !certificates.is_empty() {
            fields.push(Field::RevokedCertificates(certificates.clone()));
        }
        fields
    }

    pub(super) fn restore_fields(&mut self, fields: &[Field]) -> Result<(), DecodeError> {
        let unbalanced = Vec::from_iter(self.pools.values_mut().map(|it| it.is_unbalanced));
        let settings = fields
            .iter()
            .take_while(|it| matches!(it, Field::Setting(_) | Field::Values { .. }))
            .count();
        for (nth, field) in (1..).zip(fields) {
            let restored = self.restore_field(field);
            restored.ok_or_else(|| damaged(format!("{field:?} is not valid")))?;
            if nth == settings {
                self.pools.values_mut().for_each(|pool| pool.recount());
            }
        }
        // Restoring a region's demand is no change of it.
        for (pool, is_unbalanced) in self.pools.values_mut().zip(unbalanced) {
            pool.is_unbalanced = is_unbalanced;
        }
        ensure(self.fields() == fields, || {
            "its fields are repeated or out of order".into()
        })
    }

    fn restore_field(&mut self, field: &Field) -> Option<()> {
        match field {
            Field::RegionOption {
                pool,
                region,
                option,
            } => {
                option.check(str::to_owned).ok()?;
                let (pool, region) = self.find_region(pool, region)?;
                self.pools[pool].regions[region].options.set(*option);
            }
            Field::Assured {
                pool,
                region,
                class,
                users,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                let pool = &mut self.pools[pool];
                let classes = &mut pool.regions[region].queue.classes;
                classes.get_mut(usize::from(*class))?.assured = *users;
                pool.count_queue(region);
            }
            Field::Overrides { pool, overrides } => {
                let (index, draft) = (self.pool_index(pool).ok()?, drafted(self, pool)?);
                for (key, it) in overrides {
                    let fits = |value| draft.can_have(pool, key, value);
                    (fits(&it.own) && fits(&it.usual)).then_some(())?;
                }
                self.pools[index].overrides = overrides.iter().cloned().collect();
            }
            Field::Gate { lease, gate } => {
                let index = self.leases.find(*lease).ok()?;
                let lease = &mut self.leases[index];
                (gate.heir.is_none() || lease.phase == Phase::Closing).then_some(())?;
                lease.queue.as_ref()?;
                self.set_gate(index, gate.clone());
            }
            Field::Fence { lease, fence } => {
                fence.check().ok().filter(|()| self.version() >= 3)?;
                let index = self.leases.find(*lease).ok()?;
                self.leases[index].queue.as_mut()?.fence = Some(Box::new(fence.clone()));
            }
            Field::Revoked(names) => {
                (self.version() >= 4).then_some(())?;
                self.access.restore_revoked(names)?;
            }
            Field::Turn { lease, turn } => {
                let (index, now_s) = (self.leases.find(*lease).ok()?, self.now.second());
                let (lease, pool) = self.lease_and_pool(index);
                let is_plain = lease.phase == Phase::Live && lease.queue.is_none();
                let most = turn.slots.max(lease.wanted.checked_add(turn.deferred)?);
                (is_plain && most <= MAX_SLOTS && turn.since_s <= now_s).then_some(())?;
                pool.change_region(lease.region, |region| region.add_turn(index, *turn));
            }
            _ if self.version() < 5 => return None,
            Field::Setting(edit) => {
                edit.check(str::to_owned).ok()?;
                (edit.setting.version() <= self.version()).then_some(())?;
                let (pool, region) = self.find_region(&edit.pool, &edit.region)?;
                let pool = &mut self.pools[pool];
                let region = &mut pool.regions[region];
                pool.extras -= region.extra();
                region.settings.set(edit.setting.clone());
                pool.extras += region.extra();
                region.settings.is_within_limits().then_some(())?;
            }
            Field::AuditValues(number, values) => {
                values
                    .iter()
                    .try_for_each(|it| it.check(str::to_owned))
                    .ok()?;
                self.audit.add_values(*number, values.clone());
            }
            Field::Pace { pool, region, pace } => {
                let (pool, region) = self.find_region(pool, region)?;
                self.pools[pool].change_region(region, |region| {
                    (region.rate, region.trickle, region.recovery) = *pace;
                });
            }
            Field::Revision(revision) => self.earlier.push(revision.clone()),
            Field::Stock { lease, slots } => {
                let index = self.leases.find(*lease).ok()?;
                self.leases[index].queue.as_ref()?.complete_before_s?;
                self.change_lease(index, |lease| lease.expect_queue_mut().stock = *slots);
            }
            Field::Balance {
                pool,
                region,
                kept,
                requests,
                owes_since,
            } => {
                (kept.is_sound(self.now) && *owes_since <= Some(self.now)).then_some(())?;
                let (pool, region) = self.find_region(pool, region)?;
                self.pools[pool].change_region(region, |region| {
                    (region.kept, region.owes_since) = (*kept, *owes_since);
                    region.requests.clone_from(requests);
                });
            }
            Field::Allowances {
                pool,
                region,
                allowances,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                let region = &mut self.pools[pool].regions[region];
                (region.owes_since.is_some() && allowances.is_sound()).then_some(())?;
                region.allowances.clone_from(allowances);
            }
            Field::Patience(leases) => {
                for &(lease, patience) in leases {
                    let index = self.leases.find(lease).ok()?;
                    let lease = &mut self.leases[index];
                    (lease.phase == Phase::Live && lease.queue.is_none()).then_some(())?;
                    lease.patience = patience;
                    self.stale_queues.add(index, lease.stale_at()?);
                }
            }
            Field::LapsedWishes(leases) => {
                for &(lease, slots) in leases {
                    let index = self.leases.find(lease).ok()?;
                    let (lease, pool) = self.lease_and_pool(index);
                    let is_plain = lease.phase == Phase::Live && lease.queue.is_none();
                    (is_plain && slots <= MAX_SLOTS).then_some(())?;
                    pool.set_lapsed(index, slots);
                }
            }
            _ if self.version() < 6 => return None,
            Field::Layers { pool, layers } => {
                let (index, draft) = (self.pool_index(pool).ok()?, drafted(self, pool)?);
                draft.overrides.is_empty().then_some(())?;
                for (key, stack) in layers {
                    let fits = stack.values().all(|it| draft.can_have(pool, key, it));
                    let change = |value| draft.change_to(pool, key, &value);
                    let in_force = draft.value(key)?;
                    let is_in_force = match key {
                        Key::Ceiling(_) => change(stack.in_force()) == change(in_force),
                        _ => stack.in_force() == in_force,
                    };
                    (fits && is_in_force && stack.is_needed()).then_some(())?;
                }
                self.pools[index].layers = Some(layers.iter().cloned().collect());
            }
            Field::Beneath {
                pool,
                key,
                overrides,
            } => {
                let (index, draft) = (self.pool_index(pool).ok()?, drafted(self, pool)?);
                let stack = self.pools[index].layers.as_mut()?.get_mut(key)?;
                stack.beneath.clone_from(overrides);
                let fits = stack.values().all(|it| draft.can_have(pool, key, it));
                (fits && stack.overridden.is_some() && overrides.len() <= MAX_BENEATH)
                    .then_some(())?;
            }
            Field::Hosts { pool, .. } => {
                drafted(self, pool)?
                    .own(pool)
                    .check_hosts()
                    .ok()
                    .filter(|()| self.version() >= 7)?;
            }
            Field::Signals(_) => {}
            Field::RevokedCertificates(certificates) => {
                (self.version() >= 8).then_some(())?;
                self.revocations = self.revocations.with(certificates).ok()?;
            }
            Field::Lessons { .. } | Field::Register { .. } | Field::StagedLessons { .. }
                if self.version() < 7 =>
            {
                return None;
            }
            Field::Lessons {
                pool,
                region,
                lessons,
                takeovers,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                let it = &mut self.pools[pool].regions[region];
                (it.lessons, it.takeovers) = (lessons.clone(), takeovers.clone());
            }
            Field::Register {
                pool,
                region,
                register,
            } => {
                let (pool, region) = self
                    .find_region(pool, region)
                    .filter(|_| register.is_sound())?;
                self.pools[pool].regions[region]
                    .register
                    .clone_from(register);
            }
            Field::StagedLessons { pool, staged } => {
                let pool = self.pool_index(pool).ok()?;
                self.pools[pool].staged = Some(staged.clone());
            }
            Field::Values {
                pool,
                region,
                values,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                for (setting, value) in values.iter().cloned() {
                    setting.check("", &value).ok()?;
                    Settings::set(
                        &mut self.pools[pool].regions[region].settings,
                        setting,
                        value,
                    );
                }
            }
            Field::BlockTokens {
                pool,
                region,
                tokens,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                tokens.is_sound(self.now).then_some(())?;
                self.pools[pool].regions[region].block_tokens = *tokens;
            }
            Field::Lifetimes {
                pool,
                region,
                lifetimes,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                lifetimes.is_sound(self.now.second()).then_some(())?;
                self.pools[pool].regions[region]
                    .lifetimes
                    .clone_from(lifetimes);
            }
            Field::ClassSlots {
                pool,
                region,
                slots,
                admissions,
            } => {
                let (pool, region) = self.find_region(pool, region)?;
                let pool = &mut self.pools[pool];
                (*slots <= MAX_SLOTS).then_some(())?;
                pool.regions[region].booked_admissions = *admissions;
                pool.set_class_slots(region, *slots);
            }
        }
        Some(())
    }

    pub(crate) fn find_region(&self, pool: &str, region: &str) -> Option<(PoolIndex, RegionIndex)> {
        let pool = self.pool_index(pool).ok()?;
        Some((pool, *self.pools[pool].region_names.get(region)?))
    }
}

fn add_lessons(pool: &Pool, fields: &mut Vec<Field>) {
    for it in pool.regions_by_name() {
        let names = || (pool.name.to_string(), it.name.to_string());
        if !(it.lessons.is_empty() && it.takeovers == Takeovers::default()) {
            let ((pool, region), lessons) = (names(), Arc::clone(&it.lessons));
            fields.push(Field::Lessons {
                pool,
                region,
                lessons,
                takeovers: it.takeovers.clone(),
            });
        }
        if it.register != Register::default() {
            let ((pool, region), register) = (names(), it.register.clone());
            fields.push(Field::Register {
                pool,
                region,
                register,
            });
        }
    }
    fields.extend(pool.staged.clone().map(|staged| Field::StagedLessons {
        pool: pool.name.to_string(),
        staged,
    }));
}
