//! Hands out the free slots of a step, in the order of the [allocator](crate::budget::allocator).

use crate::budget::lending::TRICKLE_ONE_IN;
use crate::budget::sharing::{Guarantees, Part, RegionRequest, fill, share_by_name};
use crate::forecast::region::RegionOutlook;
use crate::forecast::step::{PARTS, Step, parts};

/// Returns the slots that each region can fill, in [`PARTS`], if they share `usable` whole ones.
/// In a busy pool, the crowds of all bookings come, and borrow too.
pub(super) fn allocate(
    regions: &[RegionOutlook],
    usable: u64,
    step: Step,
    is_busy: bool,
) -> Vec<u64> {
    let in_parts = |slots: u64| slots.saturating_mul(PARTS);
    let extra = |it: &RegionOutlook| it.booked.saturating_sub(it.nominal);
    let nominals = regions.iter().map(|it| it.nominal).sum();
    let guarantees = Guarantees::new(usable, nominals, regions.iter().map(extra).sum());
    let needs =
        Vec::from_iter(regions.iter().map(|it| {
            (parts(it.held) + it.wanted(step)).min(it.ceiling.map_or(u64::MAX, in_parts))
        }));
    let claims = Vec::from_iter(regions.iter().zip(&needs).map(|(it, &need)| {
        let guarantee = guarantees.of(it.nominal, extra(it));
        let need = match is_busy && it.is_awaited {
            true => in_parts(it.ceiling.unwrap_or(usable)),
            false => need,
        };
        RegionRequest {
            name: &it.name,
            demand: need.max(in_parts(it.unlent.max(it.booked).min(guarantee))),
            nominal: in_parts(guarantee),
            ceiling: None,
            weight: it.weight,
        }
    }));
    let shares = share_by_name(
        in_parts(usable),
        in_parts(guarantees.slots).into(),
        claims.iter().copied(),
    );
    // Within a line, each front-end takes what is free when it reports.
    let mut takers = Vec::from_iter(regions.iter().map(|it| Part {
        slots: parts(it.held),
        wants: 0,
        weight: it.front_ends,
    }));
    let mut serve = |up_to: &dyn Fn(usize) -> u64| {
        let mut free = in_parts(usable);
        for (at, taker) in takers.iter_mut().enumerate() {
            taker.wants = up_to(at).saturating_sub(taker.slots);
            free = free.saturating_sub(taker.slots);
        }
        fill(free, &mut takers);
    };
    serve(&|at| claims[at].demand.min(claims[at].nominal));
    serve(&|at| needs[at].min(parts(regions[at].held) + parts(regions[at].freed) / TRICKLE_ONE_IN));
    serve(&|at| shares[at].slots);
    let all = regions.iter().zip(takers).zip(needs);
    all.map(|((it, taker), need)| taker.slots.min(need).saturating_sub(parts(it.held)))
        .collect()
}
