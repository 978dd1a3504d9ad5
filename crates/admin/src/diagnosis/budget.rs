//! Problems of gates, leases and regions.

use std::collections::{BTreeMap, BTreeSet};

use super::problem::{Problem, SlowPortal, Waiting};
use super::status::Status;
use crate::output::overrides::Override;
use crate::output::pools::{Pool, Region};
use calendar::days::{WARNING_DAYS, day_text, today};

/// Slots reach a region within this time, in seconds. Until then, users who wait don't mean that it
/// is full; the console's `map.js` says the same.
pub(super) const SHORT_WAIT_S: u64 = 2;

fn pools(status: &Status) -> impl Iterator<Item = &Pool> {
    status.budget.iter().flat_map(|budget| &budget.pools)
}

/// Returns the gates that don't report, and the slots in dead leases.
pub fn gates(status: &Status) -> Vec<Problem> {
    let silent = || status.gates.iter().filter(|gate| gate.silent);
    let mut found = Vec::from_iter(silent().map(|gate| Problem::GateSilent {
        pool: gate.pool.clone(),
        region: gate.region.clone(),
        gate: gate.holder.clone(),
        silent_s: gate.reported_ago_ms / 1_000,
        slots: gate.slots,
    }));
    for lack in &status.missing_gates {
        let named = silent().filter(|gate| gate.pool == lack.pool && gate.region == lack.region);
        if named.count() < lack.expected.saturating_sub(lack.reporting) as usize {
            found.push(Problem::GatesMissing {
                pool: lack.pool.clone(),
                region: lack.region.clone(),
                reporting: lack.reporting,
                expected: lack.expected,
            });
        }
    }
    let mut holders = BTreeMap::new();
    for lease in &status.stuck_leases {
        let key = (&lease.pool, &lease.holder, lease.restarted);
        let (slots, free_in_ms): &mut (u64, u64) = holders.entry(key).or_default();
        *slots = slots.saturating_add(lease.slots);
        *free_in_ms = lease.free_in_ms.max(*free_in_ms);
    }
    for ((pool, holder, restarted), (slots, free_in_ms)) in holders {
        found.push(Problem::SlotsStuck {
            pool: pool.clone(),
            holder: holder.clone(),
            slots,
            free_in_s: free_in_ms.div_ceil(1_000),
            restarted,
        });
    }
    found
}

/// Returns why users wait in open regions.
pub fn queues(status: &Status) -> Vec<Problem> {
    let found = pools(status).flat_map(|pool| [slow_portals(pool), full(pool)]);
    found.flatten().collect()
}

/// Returns what operators and calendars have stopped or lowered.
pub fn modes(status: &Status) -> Vec<Problem> {
    let mut found = Vec::new();
    for pool in pools(status) {
        found.extend(stopped(pool));
        let regions = pool
            .regions
            .iter()
            .map(|own| (Some(&own.name), &own.class_modes));
        let places = Vec::from_iter(pool.hosts.iter().map(|it| quota::Place::of_host(&it.name)));
        let hosts = places
            .iter()
            .map(Some)
            .zip(pool.hosts.iter().map(|it| &it.class_modes));
        for (region, classes) in [(None, &pool.class_modes)]
            .into_iter()
            .chain(hosts)
            .chain(regions)
        {
            let paused = classes.iter().filter(|class| class.mode == "paused");
            found.extend(paused.map(|class| Problem::ClassPaused {
                pool: pool.name.clone(),
                region: region.cloned(),
                class: class.class.clone(),
            }));
        }
        found.extend(overridden(pool));
        found.extend(school_calendar_ends(pool));
        if pool.over_by > 0 {
            found.push(Problem::OverCapacity {
                pool: pool.name.clone(),
                over_by: pool.over_by,
            });
        }
    }
    found
}

/// Overrides that don't end by themselves are easily forgotten. A pause is a problem of its own.
fn overridden(pool: &Pool) -> Option<Problem> {
    let lasting = pool
        .overrides
        .iter()
        .filter(|it| it.setting != "mode" && it.until_unix_s.is_none());
    let is_open = |it: &&Override| it.region.is_none() && it.class.is_none() && pool.mode == "open";
    // `pool open --everyone` holds the pool open, even once its limits are back.
    let held_open = pool
        .overrides
        .iter()
        .filter(|it| it.setting == "mode" && it.until_unix_s.is_none());
    let regions: BTreeSet<_> = lasting
        .chain(held_open.filter(is_open))
        .map(|it| it.region.clone())
        .collect();
    (!regions.is_empty()).then(|| Problem::Overridden {
        pool: pool.name.clone(),
        regions: regions
            .into_iter()
            .collect::<Option<_>>()
            .unwrap_or_default(),
    })
}

fn school_calendar_ends(pool: &Pool) -> Option<Problem> {
    let running = pool.calendar.iter().filter(|it| it.next_unix_s.is_some());
    let last_day = running
        .filter_map(|it| it.holidays_known_until.clone())
        .min()?;
    let soon = day_text(today() + WARNING_DAYS);
    (last_day < soon).then(|| Problem::SchoolCalendarEnds {
        pool: pool.name.clone(),
        last_day,
    })
}

fn slow_portals(pool: &Pool) -> Option<Problem> {
    let slow = pool.regions.iter().filter_map(|region| {
        let usable = region.portal.limit?;
        (usable < region.nominal).then(|| SlowPortal {
            region: region.name.clone(),
            usable_percent: usable.saturating_mul(100) / region.nominal,
        })
    });
    let mut regions: Vec<SlowPortal> = slow.collect();
    regions.sort_by_key(|region| region.usable_percent);
    (!regions.is_empty()).then(|| Problem::SlowPortals {
        pool: pool.name.clone(),
        regions,
    })
}

fn full(pool: &Pool) -> Option<Problem> {
    let is_full = |region: &&Region| {
        pool.mode_in(region) == "open" && region.longest_wait_s() >= SHORT_WAIT_S
    };
    let mut regions: Vec<Waiting> = pool
        .regions
        .iter()
        .filter(is_full)
        .map(|region| Waiting {
            region: region.name.clone(),
            waiting: region.queued(),
            longest_wait_s: region.longest_wait_s(),
        })
        .collect();
    regions.sort_by_key(|region| std::cmp::Reverse(region.waiting));
    (!regions.is_empty()).then(|| Problem::Full {
        pool: pool.name.clone(),
        regions,
    })
}

/// One problem for the pool if it is not open, and one for all of its regions with the same mode
/// and reason.
fn stopped(pool: &Pool) -> Vec<Problem> {
    let problem = |mode, reason: &str, regions, waiting| Problem::Stopped {
        pool: pool.name.clone(),
        mode,
        regions,
        waiting,
        reason: reason.to_owned(),
    };
    let mut found: Vec<Problem> = Vec::new();
    if pool.mode != "open" {
        found.push(problem(pool.mode, &pool.reason, Vec::new(), pool.queued()));
    }
    // A pool that is closed for the night must not hide a pause that outlasts it.
    let is_shown = |mode: &str| match mode {
        "open" => false,
        "closed" => pool.mode == "open",
        _ => matches!(pool.mode, "open" | "closed"),
    };
    for host in pool.hosts.iter().filter(|it| is_shown(it.mode)) {
        let place = vec![quota::Place::of_host(&host.name)];
        found.push(problem(
            host.mode,
            &host.reason,
            place,
            pool.queued_in(host),
        ));
    }
    let hosts = found.len();
    for region in pool.regions.iter().filter(|it| is_shown(it.mode)) {
        let same = found
            .iter_mut()
            .skip(hosts)
            .find_map(|problem| match problem {
                Problem::Stopped {
                    mode,
                    reason,
                    regions,
                    waiting,
                    ..
                } if *mode == region.mode && *reason == region.reason => Some((regions, waiting)),
                _ => None,
            });
        match same {
            Some((regions, waiting)) => {
                regions.push(region.name.clone());
                *waiting += region.queued();
            }
            None => {
                let names = vec![region.name.clone()];
                found.push(problem(region.mode, &region.reason, names, region.queued()));
            }
        }
    }
    found
}
