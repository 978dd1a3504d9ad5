//! Writes a snapshot.

use std::borrow::Cow;

use crate::admission::queue::ClassQueue;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::reserves::Reserves;
use crate::codec;
use crate::index::{PoolIndex, RegionIndex};
use crate::leases::holders::Holder;
use crate::leases::lease::{AnswerKind, Granted, Lease};
use crate::messages::time::ClusterTime;
use crate::messages::version::FIRST_VERSION;
use crate::snapshot::fields::Field;
use crate::snapshot::format::{
    AnswerV1, GrantV1, HolderV1, LeaseV1, MAGIC, POSITIONAL, PoolV1, PromiseV1, QueueV1, RegionV1,
    ReservesV1, StateV1, TAGGED,
};
use crate::state::State;

impl State {
    /// Returns the whole state as bytes. They are equal on all nodes that have applied the same batches.
    pub fn snapshot(&self) -> Vec<u8> {
        self.encode(&self.v1(), &self.fields())
    }

    /// Returns what another cluster needs to take over from this one: a [snapshot](State::snapshot)
    /// without leases and remembered requests. [`Restore`](crate::Restore) brings it back.
    pub fn backup(&self) -> Vec<u8> {
        let mut state = self.v1();
        if self.version() < 5 {
            (state.last_audit, state.audit) = (0, Vec::new());
        }
        state.requests = Vec::new();
        state.restore_parts = Cow::default();
        for pool in &mut state.pools {
            pool.holders = Vec::new();
        }
        let mut fields = self.fields();
        // All other fields are about leases, their waiting users, or earlier budgets.
        fields.retain(|field| {
            matches!(
                field,
                Field::RegionOption { .. }
                    | Field::Overrides { .. }
                    | Field::Layers { .. }
                    | Field::Beneath { .. }
                    | Field::Hosts { .. }
                    | Field::Lessons { .. }
                    | Field::Signals(_)
                    | Field::Setting(_)
                    | Field::Values { .. }
                    | Field::AuditValues(..)
                    | Field::RevokedCertificates(_)
            )
        });
        self.encode(&state, &fields)
    }

    fn encode(&self, state: &StateV1<'_>, fields: &[Field]) -> Vec<u8> {
        let magic = MAGIC.as_bytes().to_vec();
        let mut bytes = match self.version() {
            FIRST_VERSION => codec::append(magic, &(POSITIONAL, state)),
            version => codec::append(magic, &(TAGGED, version, state, fields)),
        };
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&checksum.to_le_bytes());
        bytes
    }

    fn v1(&self) -> StateV1<'_> {
        StateV1 {
            now: self.now,
            revision: self.revision,
            next_number: self.leases.next_number,
            next_caller: self.access.next(),
            access: self
                .access
                .by_number()
                .map(|(caller, entry)| (caller, Cow::Borrowed(entry)))
                .collect(),
            last_audit: self.audit.last(),
            audit: self
                .audit
                .records()
                .into_iter()
                .map(Cow::Borrowed)
                .collect(),
            requests: self.requests.iter().collect(),
            restore_parts: Cow::Borrowed(&self.restore_parts),
            pools: self
                .pools
                .iter()
                .map(|(index, pool)| self.pool_v1(index, pool))
                .collect(),
        }
    }

    fn pool_v1<'a>(&'a self, index: PoolIndex, pool: &'a Pool) -> PoolV1<'a> {
        let regions = pool.regions.iter();
        let holders = pool.holders.iter().map(|holder| HolderV1 {
            name: Cow::from(holder.id.name.as_str()),
            owner: holder.id.owner,
            epoch: self.leases.epoch_of(holder),
            leases: self.leases_v1(holder),
        });
        PoolV1 {
            index,
            name: Cow::from(&*pool.name),
            capacity: pool.capacity,
            ttl_ms: pool.ttl_ms,
            drift_ppm: pool.drift_ppm,
            is_unbalanced: pool.is_unbalanced,
            rebalanced_at: pool.rebalanced_at,
            rules: Cow::Borrowed(&*pool.rules),
            rules_revision: pool.rules_revision,
            modes: Cow::Borrowed(&pool.modes),
            calendar: Cow::from(&pool.calendar),
            passes: Cow::from(&pool.passes),
            lifetimes: Cow::Borrowed(&pool.lifetimes),
            regions: regions
                .map(|(index, region)| region_v1(index, region))
                .collect(),
            holders: holders.collect(),
        }
    }

    fn leases_v1(&self, holder: Holder<'_>) -> Vec<LeaseV1<'_>> {
        let leases = holder.leases();
        leases.map(|index| lease_v1(&self.leases[index])).collect()
    }
}

fn region_v1(index: RegionIndex, region: &Region) -> RegionV1<'_> {
    let (tokens, classes) = (region.claims.tokens(), region.queue.classes.iter());
    RegionV1 {
        index,
        name: Cow::from(&*region.name),
        nominal: region.nominal,
        ceiling: region.ceiling,
        weight: region.weight,
        share: region.share,
        walk_in: region.walk_in.clone(),
        portal: region.portal,
        health: Cow::Borrowed(&region.health),
        modes: Cow::Borrowed(&region.modes),
        zone: Cow::from(&region.zone),
        reserves: reserves_v1(&region.reserves),
        window: region.queue.window,
        classes: classes.map(ClassQueue::saved).collect(),
        tokens: tokens.map(|(id, token)| (id, token.clone())).collect(),
    }
}

fn reserves_v1(reserves: &Reserves) -> ReservesV1<'_> {
    let by_holder = reserves.by_holder.iter();
    let promises = reserves.promises.iter();
    ReservesV1 {
        shared: reserves.shared,
        by_holder: by_holder
            .map(|(name, &slots)| (Cow::from(&**name), slots))
            .collect(),
        promises: promises
            .map(|((holder, epoch), &slots)| PromiseV1 {
                holder: Cow::from(&*holder.name),
                owner: holder.owner,
                epoch: *epoch,
                slots,
            })
            .collect(),
    }
}

fn lease_v1(lease: &Lease) -> LeaseV1<'_> {
    let queue = lease.queue.as_ref().map(|queue| QueueV1 {
        in_use: queue.in_use,
        spare: queue.spare,
        waiting: Cow::from(&queue.waiting),
        complete_before_s: queue.complete_before_s,
        reported_at: queue.reported_at,
        answer: Cow::Borrowed(&queue.answer),
    });
    LeaseV1 {
        id: lease.id,
        region: lease.region,
        epoch: lease.epoch,
        seq: lease.seq,
        answer: answer_v1(lease.answer, lease.granted),
        phase: lease.phase,
        slots: lease.slots,
        wanted: lease.wanted,
        until: lease.until,
        above_share_since: Some(lease.above_share_since).filter(|&since| since < ClusterTime::END),
        queue,
    }
}

fn answer_v1(answer: AnswerKind, granted: Granted) -> AnswerV1 {
    let slots = granted.slots;
    let grant = GrantV1 {
        slots,
        target: granted.target,
        ttl_ms: granted.ttl_ms.into(),
        drift_ppm: granted.drift_ppm,
    };
    match answer {
        AnswerKind::Grant => AnswerV1::Grant(grant),
        AnswerKind::Returned => AnswerV1::Returned { slots },
        AnswerKind::QueueGrant => AnswerV1::QueueGrant(grant),
    }
}
