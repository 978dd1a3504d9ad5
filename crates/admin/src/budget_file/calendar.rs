//! A pool's calendar in a budget file.

use std::collections::BTreeSet;

use crate::toml_file::TomlTable;
use api::v1;
use quota::Place;

use prost::Message as _;
use quota::limits::{MAX_CALENDAR, MAX_CALENDAR_ENTRIES, MAX_REASON_BYTES, MAX_SLOTS};
use quota::{Action, CalendarEntry, PoolBudget, RegionBudget, When};

use super::dates::Limits;
use super::ends;

use super::region::Regions;
use super::school::Schools;

use super::time_zones;
use super::times::Times;
pub use super::times::parse_minute;

const ACTIONS: [&str; 5] = ["open", "close", "pause", "resume", "capacity"];
/// Size of the largest calendar. A request has 2 MiB, and also carries the regions.
const MAX_BYTES: usize = 2_000_000;

/// The entries that one table makes, and its dates.
type Group = (Vec<CalendarEntry>, Option<Limits>);

/// Takes the calendar of a pool. An entry `for_each_region` becomes one entry for each.
pub(super) fn take(
    table: &mut TomlTable<'_>,
    pool: &PoolBudget,
    schools: &Schools,
) -> Result<Vec<CalendarEntry>, String> {
    let (mut groups, mut names, regions) =
        (Vec::new(), BTreeSet::new(), Regions::new(&pool.regions));
    // An export of release 0.6.0 marks the closures that last.
    let mut lasting = BTreeSet::new();
    for mut table in table.tables("calendar", MAX_CALENDAR_ENTRIES)? {
        let (entries, limits) = take_entry(&mut table, &regions, pool, schools)?;
        if table.former_flag("late")? {
            lasting.extend(entries.iter().map(|it| it.name.clone()));
        }
        if let Some(twice) = entries.iter().find(|it| !names.insert(it.name.clone())) {
            return Err(table.duplicate(&twice.name, "entry of a calendar"));
        }
        if names.len() > MAX_CALENDAR_ENTRIES {
            let given = format!("{} entries", names.len());
            let most = MAX_CALENDAR_ENTRIES;
            let expected = format!("at most {most} in a calendar, counting one for each region");
            return Err(table.invalid("name", &given, &expected));
        }
        table.finish()?;
        groups.push((entries, limits));
    }
    let school = groups
        .iter()
        .filter(|it| it.1.as_ref().is_some_and(|it| it.school_days));
    let school = BTreeSet::from_iter(school.flat_map(|it| &it.0).map(|it| it.name.clone()));
    let all = groups.iter_mut().flat_map(|it| &mut it.0);
    let unclear = |why| format!("{}: {why}", table.path("calendar"));
    ends::end_school_days(all, &school).map_err(unclear)?;
    if names.len() > MAX_CALENDAR {
        fit(table, &mut groups)?;
    }
    let mut entries = Vec::from_iter(groups.into_iter().flat_map(|(entries, _)| entries));
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    ends::check(&entries, &pool.regions, |it| lasting.contains(it)).map_err(unclear)?;
    if let Some(close) = never_opened(&entries) {
        let name = &close.name;
        table.note(
            "calendar",
            &format!("no entry opens every day what {name:?} closes"),
        );
    }
    Ok(entries)
}

/// Makes a long calendar fit into one request. Each entry has a copy of its holidays, and the
/// published files span decades.
fn fit(table: &TomlTable<'_>, groups: &mut [Group]) -> Result<(), String> {
    let mut bytes = 0;
    for (entries, limits) in groups {
        for entry in entries {
            if let (Some(limits), When::Dated { dates, .. } | When::WeeklyPeriod { dates, .. }) =
                (&limits, &mut entry.when)
            {
                limits.drop_distant_holidays(dates);
            }
            bytes += v1::CalendarEntry::from(entry.clone()).encoded_len();
        }
    }
    if bytes > MAX_BYTES {
        let expected = format!("at most {MAX_BYTES}: use fewer entries or shorter reasons");
        return Err(table.invalid("calendar", &format!("{bytes} bytes"), &expected));
    }
    Ok(())
}

/// Finds an entry that closes every week, while no entry of its place opens as often.
fn never_opened(all: &[CalendarEntry]) -> Option<&CalendarEntry> {
    let is_dated = |it: &CalendarEntry| matches!(it.when, When::Dated { .. });
    let openings = all.iter().filter(|it| it.action == Action::Open);
    let openings = BTreeSet::from_iter(openings.map(|it| (&it.region, &it.class, is_dated(it))));
    all.iter().find(|close| {
        let opens = |is_dated| openings.contains(&(&close.region, &close.class, is_dated));
        matches!(close.action, Action::Close { .. })
            && matches!(close.when, When::Weekly { .. } | When::Dated { .. })
            && !opens(false)
            && !opens(is_dated(close))
    })
}

fn take_entry(
    table: &mut TomlTable<'_>,
    regions: &Regions<'_>,
    PoolBudget { rules, hosts, .. }: &PoolBudget,
    schools: &Schools,
) -> Result<Group, String> {
    let name = table.required_name()?;
    let (region, regions) = (regions.take(table)?, regions.all);
    let names = Vec::from_iter(hosts.iter().map(|it| &*it.name));
    let host = table
        .one_of("host", "a host of this pool in the file", &names)?
        .map(|at| &hosts[at]);
    let names: Vec<&str> = rules.classes.iter().map(|it| it.name.as_str()).collect();
    let class = table.one_of("class", "a class of this pool in the file", &names)?;
    let class = class.map(|at| &rules.classes[at]);
    let for_each = table.flag("for_each_region")?;
    if for_each && region.is_some() {
        return Err(table.invalid("for_each_region", "true", "either this or region, not both"));
    }
    if let Some(host) = host.filter(|_| for_each || region.is_some()) {
        return Err(table.invalid(
            "host",
            &format!("{:?}", host.name),
            "either a host or regions, not both",
        ));
    }
    let hosted = host.map(|host| {
        Vec::from_iter(
            regions
                .iter()
                .filter(|it| host.regions.contains(&it.name))
                .cloned(),
        )
    });
    let regions = hosted.as_deref().unwrap_or(regions);
    let is_for_pool = !for_each && region.is_none() && class.is_none();
    let action = take_action(table, is_for_pool)?;
    let times = Times::take(table)?;
    let ends = table.text("ends", 64)?;
    if let (Some(ends), Action::Resume) = (&ends, &action) {
        let expected = "none for a resumption: give it to the pause";
        return Err(table.invalid("ends", &format!("{ends:?}"), expected));
    }
    let is_hours = ends.is_some() && times.is_weekly() && action == Action::Open;
    let closed = match is_hours {
        true => table
            .text("reason", MAX_REASON_BYTES)?
            .filter(|it| !it.is_empty()),
        false => None,
    };
    let sets_capacity = matches!(action, Action::SetCapacity(_));
    if times.zone.is_empty()
        && !sets_capacity
        && !for_each
        && region.is_none()
        && let Some(warning) = time_zones::ignored(&name, regions)
    {
        table.note_on_file(warning);
    }
    let targets: Vec<(String, Option<&RegionBudget>)> = if for_each {
        let regions = regions.iter();
        regions
            .map(|region| (format!("{name}/{}", region.name), Some(region)))
            .collect()
    } else {
        vec![(name, region)]
    };
    let entry = |(name, region): (String, Option<&RegionBudget>)| {
        let within = region.map_or(regions, std::slice::from_ref);
        let starts = times.when(table, region, (schools, within), sets_capacity)?;
        let when = match &ends {
            Some(ends) => times.period(table, region, starts, ends)?,
            None => starts,
        };
        Ok(CalendarEntry {
            name,
            region: region
                .map(|it| it.name.clone())
                .or(host.map(|it| Place::of_host(&it.name))),
            class: class.map(|class| class.name.clone()),
            when,
            action: action.clone(),
        })
    };
    let entries: Result<Vec<_>, String> = targets.into_iter().map(entry).collect();
    let mut entries = entries?;
    if let Some(reason) = closed {
        let closings = entries.iter().filter_map(|it| ends::closing(it, &reason));
        entries.extend(Vec::from_iter(closings));
    }
    Ok((entries, times.limits))
}

fn take_action(table: &mut TomlTable<'_>, is_for_pool: bool) -> Result<Action, String> {
    let expected = format!("one of {}", ACTIONS.join(", "));
    let action = table.one_of("action", &expected, &ACTIONS)?;
    let action = action.ok_or_else(|| table.missing("action", &expected))?;
    let mut reason = || {
        let reason = table.text("reason", MAX_REASON_BYTES)?;
        reason
            .filter(|reason| !reason.is_empty())
            .ok_or_else(|| table.missing("reason", "a message that tells users why"))
    };
    Ok(match ACTIONS[action] {
        "close" => Action::Close { reason: reason()? },
        "pause" => Action::Pause { reason: reason()? },
        "resume" => Action::Resume,
        "capacity" if !is_for_pool => {
            let expected =
                "another action: only the pool and hosts have a capacity, not a region or class";
            return Err(table.invalid("action", "\"capacity\"", expected));
        }
        "capacity" => Action::SetCapacity(table.required_number("capacity", 0..=MAX_SLOTS)?),
        _ => Action::Open,
    })
}
