//! Reads the regions of a snapshot, and the queues of their leases.

use smol_str::SmolStr;

use crate::admission::sessions::WINDOW_S;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::reserves::Reserves;
use crate::codec::DecodeError;
use crate::index::{CallerId, LeaseIndex};
use crate::leases::holders::HolderId;
use crate::leases::lease::{LeaseQueue, Phase};
use crate::limits::{
    MAX_BUCKETS, MAX_CLAIMS, MAX_CLAIMS_PER_REPORT, MAX_RESERVES, MAX_SLOTS, MAX_WEIGHT,
    MAX_ZONE_BYTES, STALE_MS,
};
use crate::messages::check;
use crate::messages::queue_report::{check_buckets, issuer};
use crate::messages::time::ClusterTime;
use crate::snapshot::format::{QueueV1, RegionV1, ReservesV1, damaged, ensure};
use crate::state::State;

/// The sum of all configured and promised reserves, or `None` if it overflows.
pub(crate) fn reserves_sum(from: &ReservesV1<'_>) -> Option<u64> {
    let by_holder = from.by_holder.iter().map(|(_, slots)| *slots);
    let promises = from.promises.iter().map(|promise| promise.slots);
    let mut all = by_holder.chain(promises).chain([from.shared]);
    all.try_fold(0, |sum: u64, slots| sum.checked_add(slots))
}

pub(crate) fn restore_region(
    from: RegionV1<'_>,
    pool: &Pool,
    now: ClusterTime,
    next_caller: CallerId,
) -> Result<Region, DecodeError> {
    let (name, now_s) = (SmolStr::from(&*from.name), now.second());
    let invalid = || format!("region {name:?} of pool {:?} is not valid", pool.name);
    let zone = from.zone.is_empty() || check::text("zone", &from.zone, MAX_ZONE_BYTES).is_ok();
    let ceilings = from.nominal..=MAX_SLOTS;
    ensure(
        check::name("name", &name).is_ok()
            && from.nominal <= MAX_SLOTS
            && from
                .ceiling
                .is_none_or(|ceiling| ceilings.contains(&ceiling))
            && (1..=MAX_WEIGHT).contains(&from.weight)
            && from.share <= pool.capacity
            && zone
            && from.modes.is_sound(&pool.rules, now_s)
            && from.window <= now_s / WINDOW_S
            && from.portal.check(0, str::to_owned).is_ok()
            && from.health.is_sound(now)
            && from.tokens.len() <= MAX_CLAIMS
            && from.tokens.iter().all(|(_, token)| token.is_sound(now_s))
            && from.tokens.windows(2).all(|two| two[0].0 < two[1].0)
            && !pool.region_names.contains_key(&name),
        invalid,
    )?;
    let mut region = Region::new(&name, from.nominal, from.ceiling, from.weight);
    region.share = from.share;
    region.queue.window = from.window;
    region.walk_in = from.walk_in;
    (region.portal, region.health) = (from.portal, from.health.into_owned());
    region.modes = from.modes.into_owned();
    region.zone = from.zone.into_owned();
    region.reserves =
        restore_reserves(from.reserves, next_caller).ok_or_else(|| damaged(invalid()))?;
    for (id, token) in from.tokens {
        region.claims.set_owner(id, token.since_s, token.owner);
    }
    Ok(region)
}

fn restore_reserves(from: ReservesV1<'_>, next_caller: CallerId) -> Option<Reserves> {
    let mut reserves = Reserves {
        shared: from.shared,
        ..Reserves::default()
    };
    let is_sound = |name: &str, slots: u64| {
        check::name("holder", name).is_ok() && (1..=MAX_SLOTS).contains(&slots)
    };
    for (name, slots) in &from.by_holder {
        let known = reserves.by_holder.insert(SmolStr::from(&**name), *slots);
        (is_sound(name, *slots) && known.is_none()).then_some(())?;
    }
    for promise in &from.promises {
        let holder = HolderId {
            name: SmolStr::from(&*promise.holder),
            owner: promise.owner,
        };
        let known = reserves.promised_to(&holder, promise.epoch);
        let is_sound = is_sound(&holder.name, promise.slots) && promise.owner < next_caller;
        (is_sound && known == 0).then_some(())?;
        reserves.set_promise(&holder, promise.epoch, promise.slots);
    }
    (reserves.by_holder.len() <= MAX_RESERVES).then_some(reserves)
}

impl State {
    /// Adds the queue of a lease that counts. The lease is added to the totals only after this.
    pub(crate) fn restore_queue(&mut self, index: LeaseIndex, from: QueueV1<'_>) -> Option<()> {
        let now = self.now;
        let (lease, pool) = self.lease_and_pool(index);
        let stale_at = from.reported_at.plus_ms(STALE_MS);
        let is_sound = from.in_use <= lease.slots
            && from.spare.max(from.answer.shorten) <= MAX_SLOTS
            && from.reported_at <= now
            && check_buckets("waiting", &from.waiting, pool.rules.classes.len()).is_ok()
            && from.answer.admissions.len() <= MAX_BUCKETS
            && from.answer.claims.len() <= MAX_CLAIMS_PER_REPORT
            && match from.complete_before_s {
                Some(_) => lease.phase == Phase::Live && now < stale_at,
                None => from.waiting.is_empty() && lease.wanted == 0,
            };
        is_sound.then_some(())?;
        let region = &mut pool.regions[lease.region];
        region.queue.replace(&[], &from.waiting);
        region
            .queue
            .set_complete_before(None, from.complete_before_s);
        let issuer = issuer(&lease.holder.name, lease.epoch);
        region.issuers.insert((issuer, index));
        let is_fresh = from.complete_before_s.is_some();
        lease.queue = Some(Box::new(LeaseQueue {
            in_use: from.in_use,
            spare: from.spare,
            stock: 0,
            waiting: from.waiting.into_owned(),
            complete_before_s: from.complete_before_s,
            reported_at: from.reported_at,
            answer: from.answer.into_owned(),
            gate: None,
            fence: None,
        }));
        if is_fresh {
            self.stale_queues.add(index, stale_at);
        }
        Some(())
    }
}
