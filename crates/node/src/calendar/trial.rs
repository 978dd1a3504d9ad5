//! Judges a request by the state that it would lead to. The state machine can't: it knows no time
//! zones.

use std::collections::BTreeMap;

use api::status::invalid;
use calendar::bookings;
use quota::{Booking, Edit, EditBudget, EditRegion, PoolEdit, Refusal, RegionSetting, State};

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

/// Refuses a new booking that doesn't fit the state after its request.
pub(crate) fn check_fit(request: &EditBudget, after: &State, now_s: i64) -> Result<(), Refusal> {
    let new =
        new_bookings(request).map(|(at, edit, it)| ((&*edit.pool, &*edit.region, &*it.name), at));
    let new = BTreeMap::from_iter(new);
    let is_lowered = |pool: &str| {
        let mut edits = request.changes.iter();
        edits.any(
            |it| matches!(it, Edit::Pool(it) if it.pool == pool && it.edit == PoolEdit::Lowered),
        )
    };
    let pools = after
        .pools()
        .filter(|it| !new.is_empty() && !is_lowered(&it.name));
    for pool in pools.filter_map(|it| after.timetable(&it.name)) {
        let at = |region: &str, name: &str| new.get(&(&*pool.pool, region, name)).copied();
        let is_new = |region: &str, name: &str| at(region, name).is_some();
        if let Some(it) = bookings::misfit(&pool, now_s, is_new) {
            let at = at(&it.region, &it.booking).unwrap_or(0);
            let field = format!("changes[{at}].region.setting.booking.slots");
            let expected = format!(
                "{}, for booking {:?} of {:?}",
                it.expected, it.booking, it.region
            );
            return Err(invalid(&field, it.slots, expected));
        }
    }
    Ok(())
}

/// Describes the bookings that won't get their slots.
pub(crate) fn shortfalls(state: &State, now_s: i64) -> Vec<String> {
    let pools = state.pools().filter_map(|it| state.timetable(&it.name));
    Vec::from_iter(pools.flat_map(|pool| {
        let found = bookings::shortfalls(&pool, now_s).into_iter();
        found.map(move |it| it.text(&pool.pool))
    }))
}
