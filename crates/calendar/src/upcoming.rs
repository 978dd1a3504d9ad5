//! When the entries in a state take effect, for forecasts and for lists.

use quota::{Action, CalendarEntry, Change, EntryView, State};

use crate::effect::{counts, rank};
use crate::recurrence::{DEFAULT_ZONE, Rule};

/// Returns the capacities that a pool's calendar will set next, each with the seconds until then,
/// in the order of the times. The leader may be about to set the first one.
pub fn next_capacities(state: &State, pool: &str, now_s: i64) -> Vec<(u32, u64)> {
    let mut overrides = state.overrides(pool).into_iter();
    if overrides.any(|it| matches!(it.usual, Change::SetCapacity { .. })) {
        return Vec::new();
    }
    upcoming(state, pool, now_s, |entry| match entry.action {
        Action::SetCapacity(capacity) => Some(capacity),
        _ => None,
    })
}

/// Returns what `pick` takes from a pool's entries, for each due or next occurrence, with the
/// seconds until then.
fn upcoming<T: Clone>(
    state: &State,
    pool: &str,
    now_s: i64,
    pick: impl Fn(&CalendarEntry) -> Option<T>,
) -> Vec<(u32, T)> {
    let (mut next, has_layers) = (Vec::new(), state.has_layers(pool));
    for view in state.calendar(pool) {
        if let Some(picked) = pick(&view.scheduled.entry)
            && let Some(rule) = rule(&view)
        {
            let due = rule
                .due(Some(view.scheduled.after_s()), now_s)
                .filter(|_| !has_layers);
            let times = due.into_iter().chain(rule.next(now_s));
            next.extend(times.map(|at_s| (at_s, &view.scheduled.entry, picked.clone())));
        }
    }
    next.sort_by_key(|&(at_s, entry, _)| (at_s, has_layers.then(|| rank(entry))));
    let in_s = |at_s: i64| u32::try_from(at_s.max(now_s) - now_s).ok();
    next.into_iter()
        .filter_map(|(at_s, _, picked)| Some((in_s(at_s)?, picked)))
        .collect()
}

/// Returns an entry's next occurrence.
pub fn next_time(entry: &EntryView<'_>, now_s: i64) -> Option<i64> {
    rule(entry)?.next(entry.scheduled.after_s().max(now_s))
}

/// Returns the openings, closures and pauses that a pool's calendar will apply next, each with the
/// seconds until then, in the order of the times. The leader may be about to apply the first ones.
pub fn next_modes(state: &State, pool: &str, now_s: i64) -> Vec<(u32, CalendarEntry)> {
    let overrides = state.overrides(pool);
    upcoming(state, pool, now_s, |entry| {
        let is_overridden = overrides.iter().any(|it| {
            matches!(&it.usual, Change::SetMode { region, class, .. }
                if (region, class) == (&entry.region, &entry.class))
        });
        let is_mode = !matches!(entry.action, Action::SetCapacity(_));
        (is_mode && !is_overridden).then(|| entry.clone())
    })
}

/// Returns the name of the entry's time zone: its own, its region's, or the default.
pub fn zone_name<'a>(entry: &EntryView<'a>) -> &'a str {
    let own = entry.scheduled.entry.when.zone();
    own.or(entry.zone).unwrap_or(DEFAULT_ZONE)
}

pub(crate) fn rule(entry: &EntryView<'_>) -> Option<Rule> {
    Rule::of(&entry.scheduled.entry.when, entry.zone)
}

/// Returns the last occurrence that took effect of an entry in a pool with layers.
pub fn last_time(entry: &EntryView<'_>, now_s: i64) -> Option<i64> {
    rule(entry)
        .filter(|it| counts(entry.scheduled, it))?
        .last(now_s)
}
