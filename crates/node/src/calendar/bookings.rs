//! Begins and ends bookings, and refuses a booking that doesn't fit.

use std::collections::BTreeMap;

use api::status::invalid;
use calendar::bookings;
use quota::limits::MAX_CHANGES;
use quota::{Booking, Edit, EditBudget, EditRegion, Refusal, RegionSetting, State, Timetable};

/// Returns the request that is due, and when the next one may be.
pub(super) fn due_bookings(state: &State, now_s: i64) -> (Option<EditBudget>, Option<i64>) {
    let pools = state.pools().filter(|pool| state.has_bookings(&pool.name));
    let pools = Vec::from_iter(pools.filter_map(|pool| state.timetable(&pool.name)));
    let due = pools.iter().flat_map(|it| bookings::due(it, now_s));
    let due = Vec::from_iter(due.map(Edit::Region).take(MAX_CHANGES));
    let mut request = EditBudget::new(format!("bookings-{}-{now_s}", state.revision()), due);
    // An operator may remove a booking at this very moment.
    request.expected_revision = Some(state.revision());
    let next = pools
        .iter()
        .flat_map(|it| bookings::next(it, now_s))
        .map(|it| it.0)
        .min();
    (Some(request).filter(|it| !it.changes.is_empty()), next)
}

/// Returns the bookings of a request, each with its position.
pub(crate) fn new_bookings(
    request: &EditBudget,
) -> impl Iterator<Item = (usize, &EditRegion, &Booking)> {
    request
        .changes
        .iter()
        .enumerate()
        .filter_map(|(at, edit)| match edit {
            Edit::Region(
                edit @ EditRegion {
                    setting: RegionSetting::Booking(it),
                    ..
                },
            ) => Some((at, edit, it)),
            _ => None,
        })
}

/// Refuses a new booking that doesn't fit. The state machine can't: it knows no time zones.
pub(crate) fn check_fit(
    request: &EditBudget,
    after: &[Timetable],
    now_s: i64,
) -> Result<(), Refusal> {
    let new =
        new_bookings(request).map(|(at, edit, it)| ((&*edit.pool, &*edit.region, &*it.name), at));
    let new = BTreeMap::from_iter(new);
    for pool in after {
        let at = |region: &str, name: &str| new.get(&(&*pool.pool, region, name)).copied();
        if let Some(it) = bookings::misfit(pool, now_s, |region, name| at(region, name).is_some()) {
            let at = at(&it.region, &it.booking).unwrap_or(0);
            let field = format!("changes[{at}].region.setting.booking.slots");
            return Err(invalid(&field, it.slots, it.expected));
        }
    }
    Ok(())
}
