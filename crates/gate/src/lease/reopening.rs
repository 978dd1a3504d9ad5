//! Looks up in the pool's calendar when a closed or paused region or class opens, so that waiting users can be told.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::v1;
use api::v1::calendar_entry::Action;
use client::Nodes;
use client::queue::Modes;
use quota::Mode;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::admission::Openings;
use crate::config::Config;
use crate::waiting_room::WaitingRoom;

/// Interval at which the gate looks whether the mode has changed.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Interval at which the gate reads the calendar again while users can't enter: if some wait, and
/// if none does. An operator may move the end of a pause, which changes no mode.
const READ_EVERY: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(30));
/// Timeout for reading the calendar.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Keeps the times at which users can enter again up to date until `stop`.
pub async fn watch(config: Config, nodes: Nodes, room: Arc<WaitingRoom>, stop: CancellationToken) {
    let cache = &room.status_cache;
    let mut latest: Option<(Modes, Instant)> = None;
    while stop.run_until_cancelled(sleep(CHECK_EVERY)).await.is_some() {
        let every = match cache.get().is_some_and(|it| it.queue.waiting > 0) {
            true => READ_EVERY.0,
            false => READ_EVERY.1,
        };
        let modes = cache.get().map(|status| status.queue.modes.clone());
        let Some(modes) = modes.filter(can_open) else {
            latest = None;
            cache.set_openings(Openings::default());
            continue;
        };
        let is_same = latest.as_ref().is_some_and(|(of, _)| *of == modes);
        if is_same && latest.as_ref().is_some_and(|(_, at)| at.elapsed() < every) {
            continue;
        }
        if !is_same {
            cache.set_openings(Openings::default());
        }
        // If no node answers, the times from before are still the best ones.
        if let Some(pool) = read_pool(&nodes, &config.pool).await {
            cache.set_openings(openings(&pool, &config.region, &modes));
            latest = Some((modes, Instant::now()));
        }
    }
}

/// Whether a calendar entry can let users in who can't enter now.
fn can_open(modes: &Modes) -> bool {
    matches!(modes.mode, Mode::Closed | Mode::Paused) || !modes.classes.is_empty()
}

pub(super) async fn read_pool(nodes: &Nodes, pool: &str) -> Option<v1::Pool> {
    let request = v1::ListPoolsRequest {
        pool: pool.to_owned(),
        stale: true,
        ..v1::ListPoolsRequest::default()
    };
    let answer = nodes.ask((READ_TIMEOUT, 3 * READ_TIMEOUT), &request);
    answer.await.ok()?.pools.into_iter().next()
}

/// Returns when users can enter a region that has these modes.
fn openings(pool: &v1::Pool, region: &str, modes: &Modes) -> Openings {
    let rules = pool
        .status
        .as_ref()
        .and_then(|status| status.rules.as_ref());
    let name = |class: u8| {
        let class = rules?.classes.get(usize::from(class))?;
        Some(quota::twin_of(&class.name).unwrap_or(&class.name))
    };
    let classes = modes.classes.iter().map(|own| own.class);
    Openings {
        all: opens_unix_s(pool, region, ""),
        classes: classes
            .map(|class| {
                let opens = name(class).and_then(|name| opens_unix_s(pool, region, name));
                (class, opens)
            })
            .collect(),
    }
}

/// Returns when the users of a class can enter a region, in seconds since 1970; of any class if `class` is empty. Every mode
/// that applies to them must let them in. Returns `None` if the calendar doesn't open what is closed.
fn opens_unix_s(pool: &v1::Pool, region: &str, class: &str) -> Option<i64> {
    let status = pool.regions.iter().find(|status| status.name == region);

    let of_class = |modes: &[v1::ClassMode]| {
        let own = modes.iter().find(|own| own.class == class);
        own.map(v1::ClassMode::mode)
    };
    let host = pool
        .hosts
        .iter()
        .find(|it| it.regions.iter().any(|it| it == region));
    let host_place = host
        .map(|it| quota::Place::of_host(&it.name))
        .unwrap_or_default();
    // Calendar entries of the pool itself have an empty region, and those for all users an empty class.
    let places = [
        pool.status
            .as_ref()
            .map(|it| ("", it.mode(), &it.class_modes)),
        host.map(|it| (&*host_place, it.mode(), &it.class_modes)),
        status.map(|it| (region, it.mode(), &it.class_modes)),
    ];
    let modes = places
        .into_iter()
        .flatten()
        .flat_map(|(place, mode, classes)| {
            [
                ((place, ""), mode),
                ((place, class), of_class(classes).unwrap_or_default()),
            ]
        });
    latest_opening(pool, modes)
}

/// A region and a class. Either can be empty.
type Place<'a> = (&'a str, &'a str);

fn latest_opening<'a>(
    pool: &v1::Pool,
    modes: impl IntoIterator<Item = (Place<'a>, v1::Mode)>,
) -> Option<i64> {
    let closed = modes.into_iter().filter(|(_, mode)| !is_open(*mode));
    let openings = closed.map(|(place, mode)| opening(pool, place, mode));
    openings.collect::<Option<Vec<i64>>>()?.into_iter().max()
}

fn is_open(mode: v1::Mode) -> bool {
    matches!(
        mode,
        v1::Mode::Unspecified | v1::Mode::Open | v1::Mode::Frozen
    )
}

/// Returns when one mode ends.
fn opening(pool: &v1::Pool, place: Place<'_>, mode: v1::Mode) -> Option<i64> {
    let entries = pool.calendar.iter().filter_map(|status| {
        let entry = status.entry.as_ref()?;
        let is_there = (entry.region.as_str(), entry.class.as_str()) == place;
        Some((
            entry.action.as_ref().filter(|_| is_there)?,
            status.next_unix_s,
            status.opens_unix_s,
        ))
    });
    let by_calendar = |mode| {
        let ending = entries.clone().filter(|it| ends(mode, it.0));
        // Of two entries for one time, the one that admits fewer users wins.
        let loses = |at_s: &i64| {
            let mut others = entries.clone().filter(|it| it.1 == Some(*at_s));
            others.any(|it| matches!(it.0, Action::Close(_) | Action::Pause(_)))
        };
        let periods = entries.clone().filter(|it| {
            matches!(
                (mode, it.0),
                (v1::Mode::Closed, Action::Close(_)) | (v1::Mode::Paused, Action::Pause(_))
            )
        });
        let openings = ending.filter_map(|it| it.1).filter(|it| !loses(it));
        openings.chain(periods.filter_map(|it| it.2)).min()
    };
    let has_own_pauses = entries.clone().any(|it| matches!(it.0, Action::Pause(_)));
    let overridden = pool.usual_mode(place.0, place.1);
    match overridden.map(|(usual, until_s)| (usual.mode(), until_s)) {
        Some((usual, Some(until_s))) if is_open(usual) => Some(until_s),
        Some((usual, Some(until_s))) => Some(by_calendar(usual)?.max(until_s)),
        // The calendar only ends its own pause, and not the operator's.
        Some((_, None)) if mode == v1::Mode::Paused && has_own_pauses => None,
        _ => by_calendar(mode),
    }
}

/// Whether a calendar entry ends a mode.
fn ends(mode: v1::Mode, action: &Action) -> bool {
    match mode {
        v1::Mode::Closed => matches!(action, Action::Open(_)),
        v1::Mode::Paused => matches!(action, Action::Resume(_)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(place: Place<'_>, action: Action, next_unix_s: Option<i64>) -> v1::CalendarStatus {
        v1::CalendarStatus {
            entry: Some(v1::CalendarEntry {
                region: place.0.into(),
                class: place.1.into(),
                action: Some(action),
                ..v1::CalendarEntry::default()
            }),
            next_unix_s,
            ..v1::CalendarStatus::default()
        }
    }

    #[test]
    fn users_enter_when_both_the_pool_and_the_region_are_open() {
        use v1::Mode::{Closed, Draining, Frozen, Open, Paused};
        let open = || Action::Open(v1::OpenAction {});
        let resume = || Action::Resume(v1::ResumeAction {});
        let calendar = vec![
            entry(("normandie", ""), open(), Some(300)),
            entry(("normandie", ""), open(), Some(500)),
            entry(("", ""), open(), Some(150)),
            entry(
                ("", ""),
                Action::Close(v1::CloseAction::default()),
                Some(150),
            ),
            entry(("", ""), open(), Some(200)),
            entry(("bretagne", ""), open(), Some(100)),
            entry(("normandie", ""), resume(), Some(50)),
            entry(("", ""), open(), None),
        ];
        let ent = v1::Pool {
            calendar,
            ..v1::Pool::default()
        };
        let opens =
            |pool, region| latest_opening(&ent, [(("", ""), pool), (("normandie", ""), region)]);
        assert_eq!(opens(Closed, Open), Some(200));
        assert_eq!(opens(Open, Closed), Some(300));
        assert_eq!(opens(Closed, Closed), Some(300));
        assert_eq!(opens(Closed, Paused), Some(200));
        assert_eq!(opens(Open, Paused), Some(50));
        // No calendar entry ends one of the two modes.
        assert_eq!(opens(Paused, Closed), None);
        assert_eq!(opens(Closed, Draining), None);
        assert_eq!(opens(Closed, Frozen), Some(200));
        assert_eq!(opens(Open, Open), None);
        assert_eq!(
            latest_opening(&v1::Pool::default(), [(("", ""), Closed)]),
            None
        );
    }

    #[test]
    fn users_enter_when_works_end() {
        let works = v1::CalendarStatus {
            opens_unix_s: Some(140),
            ..entry(("", ""), Action::Close(v1::CloseAction::default()), None)
        };
        let morning = entry(("", ""), Action::Open(v1::OpenAction {}), Some(200));
        let pool = v1::Pool {
            calendar: vec![works, morning],
            ..v1::Pool::default()
        };
        let opens = |mode| latest_opening(&pool, [(("", ""), mode)]);
        assert_eq!(
            [v1::Mode::Closed, v1::Mode::Paused].map(opens),
            [Some(140), None]
        );
    }

    #[test]
    fn an_operators_pause_ends_at_its_own_time_and_not_with_the_calendars() {
        use v1::Mode::{Closed, Open, Paused};
        let opens = |usual: v1::Mode, until_unix_s| {
            let usual = v1::SetMode {
                mode: usual.into(),
                ..v1::SetMode::default()
            };
            let usual = Some(v1::change::Change::SetMode(usual).into());
            let pool = v1::Pool {
                calendar: vec![
                    entry(
                        ("", ""),
                        Action::Pause(v1::PauseAction::default()),
                        Some(40),
                    ),
                    entry(("", ""), Action::Resume(v1::ResumeAction {}), Some(50)),
                    entry(("", ""), Action::Open(v1::OpenAction {}), Some(200)),
                ],
                overrides: vec![v1::Override {
                    usual,
                    until_unix_s,
                }],
                ..v1::Pool::default()
            };
            latest_opening(&pool, [(("", ""), Paused)])
        };
        assert_eq!(opens(Open, None), None);
        assert_eq!(opens(Open, Some(120)), Some(120));
        assert_eq!(opens(Closed, Some(120)), Some(200));
    }
}
