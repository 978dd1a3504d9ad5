//! Hands out the free slots of a step, by the [allocator](crate::budget::allocator)'s lines.

use crate::budget::allocator::Standing;
use crate::budget::sharing::{Guarantees, Hosting, Part, RegionRequest, share_by_name};
use crate::budget::trickle::TRICKLE_ONE_IN;
use crate::forecast::region::RegionOutlook;
use crate::forecast::step::{PARTS, Step, parts};

/// The first of the [lines](Standing::lines) for slots above both the guarantee and the trickle.
const BORROWING: usize = 2;

/// Returns the slots that each region can in [`PARTS`], if they share the `usable` whole
/// ones of their pool and its `hosts`.
/// In a busy pool, the crowds of all bookings come, and borrow as much as they may.
pub(super) fn allocate(
    regions: &[RegionOutlook],
    (usable, hosts): (u64, &[u64]),
    step: Step,
    is_busy: bool,
) -> Vec<u64> {
    let in_parts = |slots: u64| slots.saturating_mul(PARTS);
    let owned = owned(regions, hosts);
    let (nominals, extras) = owned
        .iter()
        .fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
    let guarantees = Guarantees::new(usable, nominals, extras);
    let rooms = hosts.iter().map(|it| in_parts(*it)).collect();
    let mut hosting = Hosting::new(regions.iter().map(|it| it.host).collect(), rooms);
    let needs =
        Vec::from_iter(regions.iter().map(|it| {
            (parts(it.held) + it.wanted(step)).min(it.ceiling.map_or(u64::MAX, in_parts))
        }));
    let claims = Vec::from_iter(regions.iter().zip(&needs).zip(owned).map(
        |((it, &need), (nominal, extra))| {
            let guarantee = guarantees.of(nominal, extra);
            let need = match is_busy && it.ownership.booked > 0 {
                true => in_parts(it.ceiling.unwrap_or(usable)),
                false => need,
            };
            RegionRequest {
                name: &it.name,
                demand: need.max(in_parts(it.ownership.unlent(guarantee))),
                nominal: in_parts(guarantee),
                ceiling: None,
                weight: it.weight,
            }
        },
    ));
    let guaranteed = in_parts(guarantees.slots).into();
    let shares = share_by_name(
        (in_parts(usable), &mut hosting.clone()),
        guaranteed,
        claims.iter().copied(),
    );
    let standings = regions.iter().zip(claims).zip(shares);
    let lines = Vec::from_iter(standings.map(|((it, claim), share)| {
        let standing = Standing {
            own: parts(it.held),
            need: claim.demand,
            guarantee: claim.nominal,
            trickle: parts(it.freed) / TRICKLE_ONE_IN,
            target: share.slots,
        };
        standing.lines()
    }));
    let unheld = in_parts(usable).saturating_sub(regions.iter().map(|it| parts(it.held)).sum());
    hosting.take(regions.iter().map(|it| parts(it.held)));
    let all = regions
        .iter()
        .zip(needs)
        .zip(serve(regions, &lines, (unheld, hosting), is_busy));
    Vec::from_iter(all.map(|((it, need), got)| got.slots.min(need.saturating_sub(parts(it.held)))))
}

/// Returns each region's nominal and its booked slots above that, as far as its host carries them.
fn owned(regions: &[RegionOutlook], hosts: &[u64]) -> Vec<(u64, u64)> {
    let own = |it: &RegionOutlook| (it.ownership.nominal, it.ownership.extra());
    let mut sums = vec![(0, 0); hosts.len()];
    for (host, (nominal, extra)) in regions.iter().filter_map(|it| Some((it.host?, own(it)))) {
        sums[host] = (sums[host].0 + nominal, sums[host].1 + extra);
    }
    let within =
        |host: usize, owned| Guarantees::new(hosts[host], sums[host].0, sums[host].1).parts(owned);
    Vec::from_iter(
        regions
            .iter()
            .map(|it| it.host.map_or(own(it), |host| within(host, own(it)))),
    )
}

/// Serves one line after the other. Within a line, each front-end takes what is free as it reports.
/// Some may always report just before others, so in a busy pool each borrower counts as the last.
fn serve(
    regions: &[RegionOutlook],
    lines: &[[u64; 4]],
    (unheld, mut hosting): (u64, Hosting),
    is_busy: bool,
) -> Vec<Part> {
    let mut takers = Vec::from_iter(regions.iter().map(|it| Part {
        slots: 0,
        wants: 0,
        weight: it.front_ends,
    }));
    for line in 0..4 {
        let mut free = unheld;
        for (taker, lines) in takers.iter_mut().zip(lines) {
            taker.wants = lines[line].saturating_sub(taker.slots);
            free -= taker.slots;
        }
        let lacking = takers
            .iter()
            .map(|it| it.wants)
            .sum::<u64>()
            .saturating_sub(free);
        if is_busy && line >= BORROWING && lacking > 0 {
            for (taker, region) in takers.iter_mut().zip(regions) {
                let refilled = parts(region.freed).saturating_sub(taker.slots);
                taker.wants = (taker.wants.saturating_sub(lacking)).max(refilled.min(taker.wants));
            }
        }
        hosting.fill(free, &mut takers);
    }
    takers
}
