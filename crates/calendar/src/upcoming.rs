//! When the entries in a state take effect, for forecasts and for lists.

use std::collections::BTreeMap;

use quota::{Action, CalendarEntry, Change, EntryView, State};

use crate::effect::{Calendar, counts, hides, rank};
use crate::recurrence::{DEFAULT_ZONE, Rule};

/// The summer holidays fit into this time.
const ENDS_WITHIN_S: i64 = 70 * 24 * 60 * 60;
/// An entry that periods hide on this many days in a row has no next time.
const HIDDEN_DAYS: usize = 14;

/// Returns the capacities that a pool's calendar will set next, each with the seconds until then,
/// in the order of the times.
pub fn next_capacities(state: &State, pool: &str, now_s: i64) -> Vec<(u32, u64)> {
    let mut overrides = state.overrides(pool).into_iter();
    if overrides.any(|it| matches!(it.usual, Change::SetCapacity { .. })) {
        return Vec::new();
    }
    upcoming(state, pool, now_s, |entry| match entry.action {
        Action::SetCapacity(capacity) if entry.region.is_none() => Some(capacity),
        _ => None,
    })
}

/// Returns what `pick` takes from a pool's entries, for each next occurrence, with the
/// seconds until then.
fn upcoming<T: Clone>(
    state: &State,
    pool: &str,
    now_s: i64,
    pick: impl Fn(&CalendarEntry) -> Option<T>,
) -> Vec<(u32, T)> {
    let (views, mut next) = (state.calendar(pool), Vec::new());
    for (view, it) in views.iter().zip(coming(state, pool, now_s)) {
        let entry = &view.scheduled.entry;
        next.extend(it.next_s.map(|at_s| (at_s, entry.clone())));
        for (at_s, action) in it.end {
            let entry = entry.clone();
            next.push((at_s, CalendarEntry { action, ..entry }));
        }
    }
    next.sort_by(|a, b| (a.0, rank(&a.1)).cmp(&(b.0, rank(&b.1))));
    let in_s = |at_s: i64| u32::try_from(at_s - now_s).ok();
    next.into_iter()
        .filter_map(|(at_s, entry)| Some((in_s(at_s)?, pick(&entry)?)))
        .collect()
}

/// What an entry does next. Times are in seconds since 1970.
#[derive(Debug, Default)]
pub struct Coming {
    /// Its next occurrence that no period hides. For a period, its start.
    pub next_s: Option<i64>,
    /// For a period, the actions that do what its end does.
    end: Vec<(i64, Action)>,
}

impl Coming {
    /// Returns the end of a period, if its place is open from then on.
    pub fn opens_s(&self) -> Option<i64> {
        let (at_s, last) = self.end.last()?;
        matches!(last, Action::Open | Action::Resume).then_some(*at_s)
    }
}

/// Returns what each of a pool's entries does next, in their order.
pub fn coming(state: &State, pool: &str, now_s: i64) -> Vec<Coming> {
    let (views, mut periods) = (state.calendar(pool), BTreeMap::<_, Vec<_>>::new());
    for view in &views {
        let entry = &view.scheduled.entry;
        let rule = entry.when.is_period().then(|| rule(view)).flatten();
        if let Some(rule) = rule.filter(|it| it.period(now_s).is_some()) {
            periods
                .entry(entry.place())
                .or_default()
                .push((entry, rule));
        }
    }
    let timetable = periods.keys().next().and_then(|_| state.timetable(pool));
    let timetable = timetable.unwrap_or_default();
    let calendar = Calendar::of(&timetable);
    Vec::from_iter(views.iter().map(|view| {
        let entry = &view.scheduled.entry;
        let Some(rule) = rule(view) else {
            return Coming::default();
        };
        let own = periods.get(&entry.place()).map_or(&[][..], |it| it);
        // Each end takes a look at all entries of its place, so distant ones are left out.
        let end = rule.period(now_s).map(|it| it.end);
        let end = end.filter(|it| *it < now_s + ENDS_WITHIN_S);
        let actions = end.into_iter().flat_map(|at_s| {
            let actions = match entry.action {
                Action::SetCapacity(_) => {
                    let host = timetable
                        .hosts
                        .iter()
                        .find(|it| Some(&it.pool) == entry.region.as_ref());
                    let slots = match host {
                        Some(it) => Calendar::of(it)
                            .planned(at_s)
                            .map(|it| it.0)
                            .or(it.capacity),
                        None => calendar.planned(at_s).map(|it| it.0).or(timetable.capacity),
                    };
                    Vec::from_iter(slots.map(Action::SetCapacity))
                }
                _ => {
                    let then = calendar.deciding(&entry.place(), at_s);
                    let then = then.map(|it| it.action.clone());
                    Vec::from_iter([Action::Open, Action::Resume].into_iter().chain(then))
                }
            };
            actions.into_iter().map(move |it| (at_s, it))
        });
        Coming {
            next_s: next_time((view, &rule), own, now_s),
            end: actions.collect(),
        }
    }))
}

/// Returns an entry's next start that none of these periods hides.
fn next_time(
    (view, rule): (&EntryView<'_>, &Rule),
    periods: &[(&CalendarEntry, Rule)],
    now_s: i64,
) -> Option<i64> {
    let entry = &view.scheduled.entry;
    let mut at_s = rule.next_start(view.scheduled.after_s().max(now_s))?;
    // A weekly period can hide it for good.
    for _ in 0..periods.len() + HIDDEN_DAYS {
        match periods
            .iter()
            .find_map(|it| hides((it.0, &it.1), entry, at_s))
        {
            Some(end_s) => at_s = rule.next_start(end_s - 1)?,
            None => return Some(at_s),
        }
    }
    None
}

/// Returns the openings, closures, pauses and capacities of hosts that a pool's calendar will apply
/// next, each with the seconds until then, in the order of the times.
pub fn next_modes(state: &State, pool: &str, now_s: i64) -> Vec<(u32, CalendarEntry)> {
    let (overrides, hosts) = (state.overrides(pool), state.hosts(pool));
    upcoming(state, pool, now_s, |entry| {
        if let Action::SetCapacity(_) = entry.action {
            let host = hosts
                .iter()
                .find(|it| Some(&*it.name) == entry.place().host_name())?;
            return host.overridden.is_none().then(|| entry.clone());
        }
        let is_overridden = overrides.iter().any(|it| {
            matches!(&it.usual, Change::SetMode { region, class, .. }
                if (region, class) == (&entry.region, &entry.class))
        });
        (!is_overridden).then(|| entry.clone())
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

/// Returns the last occurrence that took effect of an entry.
pub fn last_time(entry: &EntryView<'_>, now_s: i64) -> Option<i64> {
    rule(entry)
        .filter(|it| counts(entry.scheduled, it))?
        .last(now_s)
}

#[cfg(test)]
mod tests {
    use quota::{Command, EditBudget, LogEntry, SetPool, SetRegion, When};

    use super::*;

    const NOW: i64 = 1_800_000_000; // Friday 15 January 2027, 08:00 in UTC

    fn entry(name: &str, region: Option<&str>, when: When, action: Action) -> CalendarEntry {
        CalendarEntry {
            name: name.into(),
            region: region.map(Into::into),
            class: None,
            when,
            action,
        }
    }

    fn at(unix_s: i64) -> When {
        When::At { unix_s }
    }

    fn weekly(hour: u16, zone: Option<&str>) -> When {
        When::Weekly {
            days: 127,
            minute: hour * 60,
            zone: zone.map(Into::into),
        }
    }

    fn state(entries: Vec<CalendarEntry>, since_s: i64) -> State {
        let pool = || "ent".to_owned();
        let changes = vec![
            Change::SetPool(SetPool {
                name: pool(),
                capacity: 100,
                ttl_ms: None,
                drift_ppm: None,
            }),
            Change::SetRegion(SetRegion {
                pool: pool(),
                name: "la-reunion".into(),
                nominal: 0,
                ceiling: None,
                weight: 1,
            }),
            Change::SetZone {
                pool: pool(),
                region: "la-reunion".into(),
                zone: "Indian/Reunion".into(),
            },
            Change::SetCalendar {
                pool: pool(),
                entries,
                since_s,
            },
        ];
        let mut state = State::default();
        propose(
            &mut state,
            Command::EditBudget(EditBudget {
                request_id: "r".into(),
                expected_revision: None,
                changes: changes.into_iter().map(Into::into).collect(),
            }),
        );
        state
    }

    fn propose(state: &mut State, command: Command) {
        let batch = LogEntry::of(1_000, vec![command]);
        let outcome = state.apply_entry(&batch).pop();
        assert!(matches!(outcome, Some(Ok(_))), "{outcome:?}");
    }

    #[test]
    fn coming_entries_are_expected_in_the_order_of_their_times() {
        let entries = vec![
            entry("a", None, at(NOW + 20), Action::SetCapacity(50)),
            entry("b", None, at(NOW + 10), Action::SetCapacity(60)),
            entry("c", None, at(NOW + 5), Action::Resume),
            entry("past", None, at(NOW - 5), Action::SetCapacity(70)),
        ];
        let state = state(entries, NOW - 50);
        assert_eq!(next_capacities(&state, "ent", NOW), [(10, 60), (20, 50)]);
        let modes = next_modes(&state, "ent", NOW).into_iter();
        assert_eq!(
            Vec::from_iter(modes.map(|it| (it.0, it.1.name))),
            [(5, "c".into())]
        );
    }

    #[test]
    fn no_opening_is_expected_during_works() {
        let (from_s, until_s, day) = (NOW - 60, NOW + 30 * 3_600, 86_400);
        let reason = "Travaux".into();
        let entries = vec![
            entry("morning", None, weekly(10, None), Action::Open),
            entry(
                "works",
                None,
                When::Period { from_s, until_s },
                Action::Close { reason },
            ),
        ];
        let state = state(entries, NOW);
        assert_eq!(coming(&state, "ent", NOW)[1].opens_s(), Some(until_s));
        let modes = next_modes(&state, "ent", NOW).into_iter();
        let openings = modes.filter(|it| it.1.action == Action::Open);
        let mut times = Vec::from_iter(openings.map(|it| it.0));
        times.dedup();
        assert_eq!(times, [30 * 3_600, 2 * day + 3_600]);
    }

    #[test]
    fn the_zone_is_the_entrys_own_or_its_regions_or_paris() {
        let entries = vec![
            entry(
                "own",
                Some("la-reunion"),
                weekly(9, Some("UTC")),
                Action::Open,
            ),
            entry("region", Some("la-reunion"), weekly(9, None), Action::Open),
            entry("pool", None, weekly(9, None), Action::Open),
            entry("gone", Some("gone"), weekly(9, None), Action::Open),
        ];
        let state = state(entries, 0);
        // At 08:00 in UTC it is 09:00 in Paris and 12:00 in La Réunion.
        let statuses: Vec<_> = state
            .calendar("ent")
            .iter()
            .map(|it| {
                (
                    zone_name(it).to_owned(),
                    rule(it)
                        .and_then(|rule| next_time((it, &rule), &[], NOW))
                        .map(|at| at - NOW),
                )
            })
            .collect();
        let day = 86_400;
        assert_eq!(
            statuses,
            [
                ("UTC".to_owned(), Some(3_600)),
                ("Indian/Reunion".to_owned(), Some(day - 3 * 3_600)),
                ("Europe/Paris".to_owned(), Some(day)),
                ("Europe/Paris".to_owned(), Some(day)),
            ]
        );
    }
}
