//! Reads a snapshot. The checksum finds accidental damage, but can't tell whether the state is valid. Each part is
//! checked before it is added, because an impossible state could later stop every node.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use smol_str::SmolStr;

use crate::budget::host::HostTerms;
use crate::budget::passes;
use crate::budget::pool::Pool;
use crate::codec::DecodeError;
use crate::index::{LeaseIndex, MAX_LEASE_NUMBER, POOL_INDEX_END, PoolIndex};
use crate::leases::holders::HolderId;
use crate::leases::lease::{AnswerKind, Granted, Lease, Phase};
use crate::limits::{DRIFT_PPM, MAX_CLOSING_PER_HOLDER, MAX_REGIONS_PER_POOL, MAX_SLOTS, TTL_MS};
use crate::messages::check;
use crate::messages::settings::calendar::{CalendarEntry, check_entries};
use crate::messages::settings::place::Place;
use crate::messages::time::ClusterTime;
use crate::messages::version::{FIRST_VERSION, NEWEST_VERSION, Version};
use crate::snapshot::fields::Field;
use crate::snapshot::format::{
    AnswerV1, GrantV1, HolderV1, LeaseV1, MAGIC, POSITIONAL, PoolV1, SNAPSHOT, StateV1, TAGGED,
    damaged, ensure,
};
use crate::snapshot::read_region::{reserves_sum, restore_region};
use crate::state::State;
use crate::state::access::AccessList;
use crate::state::audit::AuditTrail;
use crate::state::requests::Requests;

/// Decodes a value that takes all of the bytes.
fn whole<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, DecodeError> {
    let (value, left) = crate::codec::take(bytes).map_err(damaged)?;
    ensure(left.is_empty(), || "bytes follow its end".into())?;
    Ok(value)
}

impl State {
    /// Reads what [`State::snapshot`] wrote.
    ///
    /// # Errors
    /// If the bytes are damaged, of a newer format, or no valid state.
    pub fn restore(bytes: &[u8]) -> Result<Self, DecodeError> {
        let Some(rest) = bytes.strip_prefix(MAGIC.as_bytes()) else {
            let found = &bytes[..bytes.len().min(MAGIC.len())];
            return Err(DecodeError::Magic {
                what: SNAPSHOT,
                expected: MAGIC,
                found: String::from_utf8_lossy(found).into_owned(),
            });
        };
        let Some((&format, rest)) = rest.split_first() else {
            return Err(damaged("it ends after its first bytes"));
        };
        match format {
            0 => return Err(damaged("its format is 0")),
            POSITIONAL | TAGGED => {}
            2 | 3 => {
                return Err(damaged(format!(
                    "its format is {format}, from before release 0.1.0; see `preau migrate --help`"
                )));
            }
            found => {
                return Err(DecodeError::Newer {
                    what: SNAPSHOT,
                    found,
                    newest: TAGGED,
                });
            }
        }
        let Some((body, checksum)) = rest.split_last_chunk::<4>() else {
            return Err(damaged("it has no checksum"));
        };
        let expected = u32::from_le_bytes(*checksum);
        let found = crc32c::crc32c(&bytes[..bytes.len() - 4]);
        if found != expected {
            return Err(DecodeError::Checksum {
                what: SNAPSHOT,
                expected,
                found,
            });
        }
        let (version, state, fields) = match (format, body) {
            (POSITIONAL, _) => (FIRST_VERSION, whole(body)?, Vec::new()),
            (_, &[found, ..]) if found > NEWEST_VERSION => {
                return Err(DecodeError::Newer {
                    what: "the snapshot's cluster",
                    found,
                    newest: NEWEST_VERSION,
                });
            }
            (_, &[0..=FIRST_VERSION, ..]) => return Err(damaged("its version is too low")),
            _ => whole::<(u8, StateV1<'_>, Vec<Field>)>(body)?,
        };
        let mut state = Self::from_v1(version, state, &fields)?;
        state.restore_fields(&fields)?;
        Ok(state)
    }

    fn from_v1(version: u8, from: StateV1<'_>, fields: &[Field]) -> Result<Self, DecodeError> {
        let signals = fields.iter().find_map(|it| match it {
            Field::Signals(numbers) => Some(&numbers[..]),
            _ => None,
        });
        let signals = signals.unwrap_or_default();
        let number = from.next_number;
        ensure((1..=MAX_LEASE_NUMBER + 1).contains(&number), || {
            format!("its next lease has number {number}")
        })?;
        let access = from.access.into_iter();
        let access = access.map(|(caller, entry)| (caller, entry.into_owned()));
        let mut audit = Vec::from_iter(from.audit.into_iter().map(Cow::into_owned));
        for it in &mut audit {
            it.is_signal = signals.binary_search(&it.record.number).is_ok();
        }
        let mut state = Self {
            version: Version(version),
            now: from.now,
            revision: from.revision,
            requests: Requests::restore(from.requests)
                .ok_or_else(|| damaged("it remembers a request twice, or too many"))?,
            access: AccessList::restore(from.next_caller, access.collect())
                .ok_or_else(|| damaged("its access list is not valid"))?,
            audit: AuditTrail::restore(from.last_audit, audit, from.now)
                .ok_or_else(|| damaged("its audit trail is not valid"))?,
            restore_parts: from.restore_parts.into_owned(),
            ..Self::default()
        };
        ensure(state.restore_parts.is_sound(from.now), || {
            "its parts of a backup are not valid".into()
        })?;
        state.leases.next_number = number;
        let mut hosts = BTreeMap::from_iter(fields.iter().filter_map(|it| match it {
            Field::Hosts { pool, hosts } => Some((&**pool, hosts.clone())),
            _ => None,
        }));
        for pool in from.pools {
            let hosts = hosts.remove(&*pool.name).unwrap_or_default();
            state.restore_pool(pool, hosts)?;
        }
        Ok(state)
    }

    fn restore_pool(
        &mut self,
        from: PoolV1<'_>,
        hosts: BTreeMap<String, HostTerms>,
    ) -> Result<(), DecodeError> {
        let name = from.name;
        let invalid = || format!("pool {name:?} is not valid");
        let nominals_and_reserves = from.regions.iter().try_fold(0, |sum: u64, region| {
            let sum = sum.checked_add(region.nominal)?;
            sum.checked_add(reserves_sum(&region.reserves)?)
        });
        let entries: Vec<CalendarEntry> = from.calendar.iter().map(|s| s.entry.clone()).collect();
        let unnamed = |_: &str| String::new();
        ensure(
            check::name("name", &name).is_ok()
                && from.capacity <= MAX_SLOTS
                && nominals_and_reserves.is_some_and(|sum| sum <= 2 * MAX_SLOTS)
                && TTL_MS.contains(&from.ttl_ms)
                && DRIFT_PPM.contains(&from.drift_ppm)
                && from.rebalanced_at <= self.now
                && from.rules_revision >= 1
                && from.rules.check(unnamed).is_ok()
                && from.modes.is_sound(&from.rules, self.now.second())
                && from.lifetimes.is_sound(self.now.second())
                && check_entries(&entries, unnamed).is_ok()
                && passes::are_sound(&from.passes)
                && hosts.iter().all(|(place, it)| {
                    Place::host_in(place).is_some_and(|it| check::name("", it).is_ok())
                        && it.capacity.max(it.unseen) <= MAX_SLOTS
                        && it.modes.is_sound(&from.rules, self.now.second())
                })
                && !self.pool_names.contains_key(&*name),
            invalid,
        )?;
        let mut pool = Pool::new(
            &name,
            from.capacity,
            from.ttl_ms,
            from.drift_ppm,
            self.hand_out(),
        );
        pool.rebalanced_at = from.rebalanced_at;
        pool.rules = from.rules.into_owned().into();
        pool.rules_revision = from.rules_revision;
        pool.modes = from.modes.into_owned();
        pool.calendar = from.calendar.into_owned();
        pool.passes = from.passes.into_owned();
        pool.lifetimes = from.lifetimes.into_owned();
        let mut classes = Vec::with_capacity(from.regions.len());
        for mut region in from.regions {
            let index = region.index;
            classes.push((index, std::mem::take(&mut region.classes)));
            let region = restore_region(region, &pool, self.now, self.access.next())?;
            pool.nominals += region.nominal;
            pool.promised += region.reserves.promised;
            pool.reserved += region.reserves.reserved();
            pool.region_names.insert(region.name.clone(), index);
            let restored = pool.regions.restore(index, region, MAX_REGIONS_PER_POOL);
            restored.ok_or_else(|| damaged(invalid()))?;
        }
        pool.recount();
        pool.set_hosts(hosts);
        pool.update_modes();
        let index = from.index;
        self.pool_names.insert(pool.name.clone(), index);
        let restored = self.pools.restore(index, pool, POOL_INDEX_END);
        restored.ok_or_else(|| damaged(invalid()))?;
        for holder in from.holders {
            self.restore_holder(index, holder)?;
        }
        let pool = &mut self.pools[index];
        for (region, classes) in classes {
            // This comes after the queues, because adding users changes the passes of classes.
            let queue = &mut pool.regions[region].queue;
            ensure(queue.restore_classes(classes, self.now), invalid)?;
            pool.count_queue(region);
        }
        pool.is_unbalanced = from.is_unbalanced;
        Ok(())
    }

    fn restore_holder(&mut self, pool: PoolIndex, from: HolderV1<'_>) -> Result<(), DecodeError> {
        let id = HolderId {
            name: SmolStr::from(&*from.name),
            owner: from.owner,
        };
        let invalid = || format!("holder {:?} is not valid", id.name);
        let epochs = 1..=from.epoch;
        ensure(
            check::name("name", &id.name).is_ok()
                && id.owner < self.access.next()
                && from.leases.len() <= MAX_CLOSING_PER_HOLDER
                && from
                    .leases
                    .iter()
                    .all(|lease| epochs.contains(&lease.epoch))
                && self.pools[pool].holders.get(&id).is_none(),
            invalid,
        )?;
        let mut older = Vec::with_capacity(from.leases.len());
        let newest = from.leases.len().saturating_sub(1);
        for (i, lease) in from.leases.into_iter().enumerate() {
            let is_live = lease.phase == Phase::Live;
            ensure(i == newest || !is_live, invalid)?;
            older.push(self.restore_lease(pool, &id, lease)?);
        }
        let newest = older.pop().ok_or_else(|| damaged(invalid()))?;
        let has_past = !older.is_empty() || self.leases[newest].epoch != from.epoch;
        let holders = &mut self.pools[pool].holders;
        holders.add_lease(id.clone(), newest, from.epoch);
        if has_past {
            holders.add_past(id, from.epoch, older);
        }
        Ok(())
    }

    fn restore_lease(
        &mut self,
        pool: PoolIndex,
        holder: &HolderId,
        from: LeaseV1<'_>,
    ) -> Result<LeaseIndex, DecodeError> {
        let (id, index) = (from.id, from.id.index());
        let invalid = || {
            damaged(format!(
                "lease {id} of holder {:?} is not valid",
                holder.name
            ))
        };
        let (answer, granted) = from.answer.restore().ok_or_else(invalid)?;
        let counts = from.phase != Phase::Ended;
        let is_over = from.until <= self.now;
        let is_sound = (1..self.leases.next_number).contains(&id.number())
            && self.leases.get(index).is_none()
            && (from.seq >= 1 || from.phase != Phase::Live && from.queue.is_none())
            && from.slots <= MAX_SLOTS
            && from.wanted <= MAX_SLOTS
            && (counts || from.slots == 0 && from.queue.is_none())
            && (from.phase == Phase::Live || from.wanted == 0)
            && (!counts || self.pools[pool].regions.get(from.region).is_some())
            && (!counts || answer != AnswerKind::QueueGrant || from.queue.is_some())
            && from
                .above_share_since
                .is_none_or(|since| from.phase == Phase::Live && since <= self.now)
            && is_over != (counts && self.now < ClusterTime::END);
        if !is_sound {
            return Err(invalid());
        }
        let mut lease = Lease {
            id,
            pool,
            region: from.region,
            holder: holder.clone(),
            epoch: from.epoch,
            seq: from.seq,
            answer,
            granted,
            phase: from.phase,
            is_permitted: false,
            slots: from.slots,
            wanted: from.wanted,
            patience: 0,
            until: from.until,
            above_share_since: from.above_share_since.unwrap_or(ClusterTime::END),
            queue: None,
        };
        lease.is_permitted = counts && self.permits_renewal(&lease);
        self.leases.put(index, lease);
        if let Some(queue) = from.queue {
            self.restore_queue(index, queue).ok_or_else(invalid)?;
        }
        if counts {
            self.count_new_lease(index);
        }
        Ok(index)
    }
}

impl AnswerV1 {
    fn restore(self) -> Option<(AnswerKind, Granted)> {
        let granted = |grant: GrantV1| {
            Some(Granted {
                slots: grant.slots,
                target: grant.target,
                ttl_ms: u32::try_from(grant.ttl_ms).ok()?,
                drift_ppm: grant.drift_ppm,
            })
        };
        Some(match self {
            Self::Grant(grant) => (AnswerKind::Grant, granted(grant)?),
            Self::QueueGrant(grant) => (AnswerKind::QueueGrant, granted(grant)?),
            Self::Returned { slots } => {
                let freed = Granted {
                    slots,
                    ..Granted::default()
                };
                (AnswerKind::Returned, freed)
            }
        })
    }
}
