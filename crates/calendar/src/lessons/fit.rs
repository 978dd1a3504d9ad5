//! Whether new lessons fit into their region's guarantee and hours.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quota::{Lesson, RegionTimetable, When};

use super::{EARLY_S, Hours};
use crate::bookings::begun;
use crate::recurrence::{DEFAULT_ZONE, Rule, zone};

/// Weekly lessons are compared this far ahead, in seconds: a year has both shifts of the clocks.
const AHEAD_S: i64 = 400 * 24 * 60 * 60;

/// The lessons with one time and one class: their seats, and the positions of the new ones.
type Groups<'a> = BTreeMap<(&'a When, u32, &'a str), (u64, Vec<usize>)>;

/// Says why new lessons can't be, by their positions. They come beside the `others`, and replace
/// the bookings of their names.
pub fn problems<'a>(
    (region, hours): (&'a RegionTimetable, &Hours<'_>),
    new: &[&'a Lesson],
    others: impl Iterator<Item = &'a Lesson>,
    now_s: i64,
) -> BTreeMap<usize, String> {
    let mut groups = Groups::new();
    let lessons = new.iter().enumerate().map(|(at, it)| (Some(at), *it));
    for (at, it) in lessons.chain(others.filter(|it| !it.is_over(now_s)).map(|it| (None, it))) {
        let group = groups
            .entry((&it.when, it.duration_s, &it.class))
            .or_default();
        group.0 += u64::from(it.seats);
        group.1.extend(at);
    }
    for it in region
        .settings
        .bookings
        .iter()
        .filter(|it| it.is_within_guarantee())
    {
        if new.iter().all(|own| own.name != it.name) {
            groups.entry((&it.when, it.duration_s, "")).or_default().0 += it.slots.unwrap_or(0);
        }
    }
    let groups = Vec::from_iter(groups.into_iter().filter_map(
        |((when, duration_s, class), (seats, new))| {
            Some(Group {
                rule: Rule::of(when, region.zone.as_deref())?,
                duration_s,
                class,
                seats,
                new,
            })
        },
    ));
    let closed = groups.iter().filter(|it| !it.new.is_empty());
    let closed = closed.filter_map(|it| {
        Some((
            it,
            hours.refusal((&it.rule, it.duration_s), it.class, now_s)?,
        ))
    });
    let all = crowded(region, &groups, now_s).into_iter().chain(closed);
    all.flat_map(|(it, why)| it.new.iter().map(move |at| (*at, why.clone())))
        .collect()
}

struct Group<'a> {
    rule: Rule,
    duration_s: u32,
    class: &'a str,
    seats: u64,
    new: Vec<usize>,
}

/// Returns the groups with new lessons that last while the region has too many seats.
fn crowded<'a>(
    region: &RegionTimetable,
    groups: &'a [Group<'a>],
    now_s: i64,
) -> Vec<(&'a Group<'a>, String)> {
    let span = |it: &Group<'_>| match it.rule {
        Rule::At(at_s) => (
            at_s.saturating_sub(EARLY_S),
            at_s.saturating_add(it.duration_s.into()),
        ),
        _ => (now_s, i64::MAX),
    };
    let spans = groups.iter().filter(|it| !it.new.is_empty()).map(span);
    let (from_s, until_s) = spans.fold((i64::MAX, now_s), |all, it| {
        (all.0.min(it.0), all.1.max(it.1))
    });
    // Ends sort before the starts of the same second, so one lesson can follow another.
    let mut events = Vec::new();
    for (nth, it) in groups.iter().enumerate() {
        let all = it.rule.periods(from_s.clamp(now_s, until_s), it.duration_s);
        let is_near = |at_s| matches!(it.rule, Rule::At(_)) || at_s < now_s + AHEAD_S;
        let all = all.take_while(|it| it.0 < until_s && is_near(it.0));
        events.extend(all.flat_map(|it| [(it.0, true, nth), (it.1, false, nth)]));
    }
    events.sort_unstable();
    let (mut seats, mut running, mut found) = (0, BTreeSet::new(), BTreeMap::new());
    for second in events.chunk_by(|a, b| a.0 == b.0) {
        for &(_, begins, nth) in second {
            if !begins {
                seats -= groups[nth].seats;
                running.remove(&nth);
                continue;
            }
            seats += groups[nth].seats;
            running
                .extend((!groups[nth].new.is_empty() && !found.contains_key(&nth)).then_some(nth));
        }
        let at_s = second[0].0.max(now_s);
        if seats > region.nominal && !running.is_empty() && seats > begun(region, at_s) {
            let why = too_many(region, seats, at_s);
            found.extend(
                std::mem::take(&mut running)
                    .into_iter()
                    .map(|it| (it, why.clone())),
            );
        }
    }
    found
        .into_iter()
        .map(|(nth, why)| (&groups[nth], why))
        .collect()
}

fn too_many(region: &RegionTimetable, seats: u64, at_s: i64) -> String {
    let zone = zone(region.zone.as_deref().unwrap_or(DEFAULT_ZONE));
    let local = zone
        .zip(Timestamp::from_second(at_s).ok())
        .map(|(zone, at)| zone.to_datetime(at));
    format!(
        "seats: {seats} given for {} with the other lessons and classes, expected at most {}, the \
         region's guarantee; move some, or ask an operator of all regions to book it more slots",
        local.unwrap_or_default().strftime("%F %H:%M"),
        region.nominal.max(begun(region, at_s))
    )
}
