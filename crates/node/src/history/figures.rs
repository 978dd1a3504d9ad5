//! Reads a minute's figures from the state.

use api::v1;
use quota::limits::MAX_REGIONS_PER_POOL;
use quota::{PoolView, QueueView, RegionDetails, RegionView, State};

use super::day_file::Minute;
use crate::forecasts::Forecasts;
use crate::raft::Replica;

/// Most regions in one minute, by their pools' names: as many as the largest pool can have.
const MAX_REGIONS: usize = MAX_REGIONS_PER_POOL;

/// Returns the figures of every pool. Reads one pool at a time, because no entry is applied meanwhile.
pub(super) fn pools(replica: &Replica, unix_s: i64) -> Vec<Minute> {
    let (names, unrecorded) = replica.with_state(split_pools);
    if !unrecorded.is_empty() {
        tracing::warn!(
            limit = MAX_REGIONS,
            "the budget has too many regions for the history; the last pools are left out"
        );
    }
    let minutes = names.iter().filter_map(|name| {
        let (mut pool, sharing) =
            replica.with_state(|state| pool(state, replica.forecasts(), name, unix_s))?;
        pool.applied_index = replica.applied_index();
        Some((pool, sharing))
    });
    minutes.collect()
}

/// Returns the names of the pools for which a minute has no room.
pub(crate) fn unrecorded_pools(state: &State) -> Vec<String> {
    split_pools(state).1
}

/// Returns the names of the pools that a minute has, and those of the others.
fn split_pools(state: &State) -> (Vec<String>, Vec<String>) {
    let mut regions = 0;
    state.pools().map(|pool| pool.name).partition(|name| {
        regions += state.region_count(name);
        regions <= MAX_REGIONS
    })
}

fn pool(state: &State, forecasts: &Forecasts, name: &str, unix_s: i64) -> Option<Minute> {
    let pool = state.pool(name)?;
    let now_s = u32::try_from(state.now_ms() / 1_000).unwrap_or(u32::MAX);
    // All lists have the same regions, by name.
    let regions = state.regions(name);
    let shares = regions.iter().zip(state.region_details(name));
    let sharing = v1::SharingMinute {
        regions: shares.map(share).collect(),
        ..Default::default()
    };
    let regions = regions
        .into_iter()
        .zip(state.queues(name, &forecasts.of(name)));
    let regions = regions.map(|(figures, queue)| region(&pool, figures, &queue, now_s));
    let figures = v1::PoolMinute {
        unix_s,
        regions: regions.collect(),
        capacity: pool.capacity,
        held: pool.held,
        mode: v1::Mode::from(pool.mode).into(),
        pool: pool.name,
        applied_index: 0,
        other_regions: 0,
    };
    Some((figures, sharing))
}

fn share((region, details): (&RegionView, RegionDetails)) -> v1::RegionShare {
    let mut it = v1::RegionShare::default();
    (it.demand, it.guarantee, it.lent) = (details.demand, details.guarantee, region.lent);
    if let Some(short) = details.shortage {
        (it.short, it.below_guarantee) = (short.slots, short.guaranteed);
        (it.reason, it.owed_by) = (short.reason.name().into(), short.owed_by);
    }
    it
}

fn region(pool: &PoolView, region: RegionView, queue: &QueueView, now_s: u32) -> v1::RegionMinute {
    let classes = (0_u8..).zip(&pool.rules.classes).zip(&queue.totals);
    let classes = classes.map(|((index, class), totals)| {
        let mut waiting = queue.classes.iter();
        let waiting = waiting.find(|waiting| waiting.class == index && !waiting.is_shut);
        let wait = waiting.and_then(|waiting| waiting.wait);
        v1::ClassMinute {
            class: class.name.clone(),
            waiting: waiting.map_or(0, |waiting| waiting.waiting),
            longest_wait_s: waiting
                .map_or(0, |waiting| now_s.saturating_sub(waiting.oldest_s).into()),
            wait_p50_s: wait.map(|wait| wait.p50_s.into()),
            wait_p90_s: wait.map(|wait| wait.p90_s.into()),
            admitted: totals.admitted,
            abandoned: totals.abandoned,
        }
    });
    v1::RegionMinute {
        classes: classes.collect(),
        nominal: region.nominal,
        held: region.held,
        in_use: queue.in_use,
        // A minute has no hosts, so a host's mode counts as that of its regions.
        mode: v1::Mode::from(match pool.mode {
            quota::Mode::Open => queue.mode,
            _ => region.mode,
        })
        .into(),
        portal_limit: region.portal.limit,
        name: region.name,
    }
}
