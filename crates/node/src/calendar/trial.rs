//! Judges a request by the state that it would lead to. The state machine can't: it knows no time
//! zones.

use std::collections::{BTreeMap, BTreeSet};

use api::status::invalid;
use calendar::bookings;
use quota::{
    Booking, Edit, EditBudget, EditRegion, Layer, PoolEdit, Refusal, RegionSetting, State,
    Timetable,
};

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

/// Returns the pools with bookings whose budget a request changes, as they are before it.
pub(crate) fn booked_pools(request: &EditBudget, state: &State) -> Vec<Timetable> {
    let names = BTreeSet::from_iter(request.changes.iter().filter_map(|it| match it {
        Edit::Set(it) if it.layer == Layer::Budget => Some(&it.pool),
        _ => None,
    }));
    let booked = names.into_iter().filter(|it| state.has_bookings(it));
    booked.filter_map(|it| state.timetable(it)).collect()
}

/// Refuses a request after which a new booking doesn't fit, or one of the pools `before` it.
pub(crate) fn check_fit(
    request: &EditBudget,
    (before, after): (Vec<Timetable>, &State),
    now_s: i64,
) -> Result<(), Refusal> {
    check_new(request, after, now_s)?;
    check_hours(request, after, now_s)?;
    for pool in before {
        let after = after.timetable(&pool.pool);
        // Release 0.6.0 may have stored one that doesn't fit.
        if let Some(it) = after.and_then(|it| bookings::unfit(it, now_s))
            && bookings::unfit(pool, now_s).is_none()
        {
            let field = format!("booking {:?} of region {:?}: slots", it.booking, it.region);
            let expected = format!("{}; make the booking smaller first", it.expected);
            return Err(invalid(&field, it.slots, expected));
        }
    }
    Ok(())
}

fn check_new(request: &EditBudget, after: &State, now_s: i64) -> Result<(), Refusal> {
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

/// Refuses an operator's booking for a class that the calendar keeps out at its time.
fn check_hours(request: &EditBudget, after: &State, now_s: i64) -> Result<(), Refusal> {
    // A request with more is an undo or an old export, which must not depend on today's hours.
    let [
        Edit::Region(EditRegion {
            pool,
            region,
            setting: RegionSetting::Booking(it),
        }),
    ] = &request.changes[..]
    else {
        return Ok(());
    };
    let (Some(class), Some(timetable)) = (
        it.class.as_ref().filter(|_| it.stays()),
        after.timetable(pool),
    ) else {
        return Ok(());
    };
    let mut regions = after.lessons(pool).into_iter().zip(&timetable.regions);
    let refusal = regions
        .find(|it| it.1.name == *region)
        .and_then(|(now, own)| {
            let calendar = calendar::Calendar::of(&timetable);
            let hours = calendar::lessons::Hours::new(
                (&timetable, &calendar),
                region,
                now.is_closed,
                now_s,
            );
            hours.refusal(
                (
                    &calendar::Rule::of(&it.when, own.zone.as_deref())?,
                    it.duration_s,
                ),
                &class.name,
                now_s,
            )
        });
    refusal.map_or(Ok(()), |why| {
        Err(invalid(
            &format!("booking {:?}", it.name),
            "closed hours",
            format!("open ones: {why}"),
        ))
    })
}

/// Describes the bookings that won't get their slots.
pub(crate) fn shortfalls(state: &State, now_s: i64) -> Vec<String> {
    let pools = state.pools().filter_map(|it| state.timetable(&it.name));
    Vec::from_iter(pools.flat_map(|pool| {
        let found = bookings::shortfalls(&pool, now_s).into_iter();
        found.map(move |it| it.text(&pool.pool))
    }))
}
