//! Describes what a budget says in vain.

use calendar::{Calendar, plan};
use quota::{Booking, Budget, PoolBudget, RegionBudget, When};

use crate::terminal::calendar::local_time;
use crate::zone::now_s;

/// Entries for each region can have the same clash thousands of times.
const MAX_CLASHES: usize = 4;

/// Returns the warnings about bookings that are over, and about entries that others undo.
pub fn of(budget: &Budget) -> Vec<String> {
    let past = budget.pools.iter().filter_map(|pool| {
        let over = bookings(pool, |region, it| !it.stays() && is_over(region, it))?;
        Some(past(&pool.name, &over))
    });
    past.chain(budget.pools.iter().flat_map(clashes)).collect()
}

/// Returns the warning about bookings that are over.
pub fn past(pool: &str, bookings: &str) -> String {
    format!(
        "pool {pool:?}: booking {bookings}: its time is over, so it books nothing; correct its \
         date, or remove it"
    )
}

/// Whether a booking's last occurrence has ended.
pub fn is_over(region: &RegionBudget, booking: &Booking) -> bool {
    plan::begins(region, booking, now_s()).is_none()
}

/// Names the first few of some bookings of a pool, or returns `None` if there is none.
pub fn bookings(
    pool: &PoolBudget,
    is_meant: impl Fn(&RegionBudget, &Booking) -> bool,
) -> Option<String> {
    const MOST: usize = 4;
    let all = pool.regions.iter();
    let all = all.flat_map(|region| region.settings.bookings.iter().map(move |it| (region, it)));
    let meant = all.filter(|it| is_meant(it.0, it.1));
    let mut names = meant.map(|(region, it)| format!("{:?} of region {:?}", it.name, region.name));
    let first = Vec::from_iter(names.by_ref().take(MOST)).join(", ");
    match names.count() {
        _ if first.is_empty() => None,
        0 => Some(first),
        more => Some(format!("{first} and {more} more")),
    }
}

/// Describes the entries for one date that other entries keep from doing what they say.
fn clashes(pool: &PoolBudget) -> Vec<String> {
    let mut times = pool.calendar.iter().map(|it| &it.when);
    let coming = times.find(|it| matches!(it, When::At { unix_s } if *unix_s > now_s()));
    let Some(timetable) = coming.and_then(|_| plan::timetable(pool)) else {
        return Vec::new();
    };
    let clashes = Calendar::of(&timetable).clashes(now_s()).into_iter();
    Vec::from_iter(clashes.take(MAX_CLASHES).map(|(at_s, [winner, loser])| {
        let (at, by, name) = (local_time(at_s, ""), &winner.name, &loser.name);
        let what = match loser.when == (When::At { unix_s: at_s }) {
            true => "has the same time as, and wins against,",
            false => "soon replaces",
        };
        format!(
            "pool {:?}: on {at}, entry {by:?} {what} entry {name:?}. Give {name:?} its `ends`, \
             and it goes before weekly entries",
            pool.name
        )
    }))
}
