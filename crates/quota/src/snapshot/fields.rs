//! Tagged fields that later versions have added to the state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::budget::overrides::{Key, Override};
use crate::budget::region::Turn;
use crate::codec::DecodeError;
use crate::draft::drafted;
use crate::index::{CallerId, LeaseId, PoolIndex, RegionIndex};
use crate::leases::lease::{LeaseGate, Phase};
use crate::limits::MAX_SLOTS;
use crate::messages::fence::Fence;
use crate::messages::settings::option::RegionOption;
use crate::snapshot::format::{damaged, ensure};
use crate::state::State;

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
}

impl State {
    /// Returns the fields that differ from their defaults.
    pub(super) fn fields(&self) -> Vec<Field> {
        let revoked = Some(self.access.revoked()).filter(|it| !it.is_empty());
        let mut fields = Vec::from_iter(revoked.cloned().map(Field::Revoked));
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
            }
        }
        fields
    }

    pub(super) fn restore_fields(&mut self, fields: &[Field]) -> Result<(), DecodeError> {
        for field in fields {
            let restored = self.restore_field(field);
            restored.ok_or_else(|| damaged(format!("{field:?} is not valid")))?;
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
                pool.count_overtaken(region);
            }
            Field::Overrides { pool, overrides } => {
                let (index, draft) = (self.pool_index(pool).ok()?, drafted(self, pool)?);
                for (key, it) in overrides {
                    draft.change_to(pool, key, &it.own)?;
                    draft.change_to(pool, key, &it.usual)?;
                }
                self.pools[index].overrides = overrides.iter().cloned().collect();
            }
            Field::Gate { lease, gate } => {
                let index = self.leases.find(*lease).ok()?;
                let lease = &mut self.leases[index];
                (gate.heir.is_none() || lease.phase == Phase::Closing).then_some(())?;
                lease.queue.as_mut()?.gate = Some(Box::new(gate.clone()));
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
                pool.regions[lease.region].turns.insert(index, *turn);
            }
        }
        Some(())
    }

    fn find_region(&self, pool: &str, region: &str) -> Option<(PoolIndex, RegionIndex)> {
        let pool = self.pool_index(pool).ok()?;
        Some((pool, *self.pools[pool].region_names.get(region)?))
    }
}
