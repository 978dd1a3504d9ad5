//! No lesson, booking, override or role disappears without a command that named it, and nothing that
//! was accepted stops fitting.

use serde_json::Value;

use super::Verdict;
use crate::weeks::journal::{Event, Journal, View, items, number};
use crate::weeks::steps::{Place, Step};

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for event in &journal.events {
        let Event {
            step,
            before,
            after,
            ..
        } = event;
        let mut judge = |is_fine: bool, what: String| {
            verdict.judge(is_fine, || format!("{step:?} has removed {what}"));
        };
        for booking in before.bookings.iter().filter(|it| !is_over(it, after)) {
            let stays = after.bookings.iter().any(|it| {
                // No step moves a lesson.
                let is_on_time = booking["lesson"] != true || period(it) == period(booking);
                is_on_time && is_same(it, booking, ["region", "name"])
            });
            let kind = if booking["lesson"] == true {
                "lesson"
            } else {
                "booking"
            };
            let what = format!("the {kind} {} of {}", booking["name"], booking["region"]);
            judge(stays || names_booking(*step, booking), what);
        }
        for it in items(&before.pool["overrides"]) {
            let stays = items(&after.pool["overrides"])
                .iter()
                .any(|other| is_same(other, it, ["setting", "region"]));
            let what = format!("the override of the {} of {}", it["setting"], it["region"]);
            judge(stays || names_place(*step, &it["region"]), what);
        }
        for role in &before.roles {
            judge(
                after.roles.contains(role),
                format!("the role of {}", role["name"]),
            );
        }
        for lesson in after
            .bookings
            .iter()
            .filter(|it| it["lesson"] == true && !is_over(it, after))
        {
            let did_fit = !before.bookings.contains(lesson) || fits(lesson, before);
            verdict.judge(!did_fit || fits(lesson, after), || {
                format!(
                    "{step:?} leaves the lesson {} of {} without its seats",
                    lesson["name"], lesson["region"]
                )
            });
        }
    }
}

fn is_same(a: &Value, b: &Value, fields: [&str; 2]) -> bool {
    fields.iter().all(|&it| a[it] == b[it])
}

/// Returns when a booking begins and ends.
fn period(booking: &Value) -> (u64, u64) {
    let begins_s = number(&booking["begins_unix_s"]);
    (begins_s, begins_s + number(&booking["duration_s"]))
}

fn is_over(booking: &Value, view: &View) -> bool {
    booking["lesson"] == true && period(booking).1 <= view.unix_s as u64
}

fn names_booking(step: Step, booking: &Value) -> bool {
    match step {
        // The booking "day" comes from the file, so the file may remove it.
        Step::Apply(_) | Step::ApplyReviewed(_) | Step::RemoveRegion => booking["name"] == "day",
        // Bookings are a part of the budget, and lessons aren't.
        Step::Undo => booking["lesson"] != true,
        _ => false,
    }
}

fn names_place(step: Step, region: &Value) -> bool {
    let place = match step {
        Step::Open(_, place) | Step::Reset(_, place) => place,
        Step::OpenInConsole(region) => Place::Region(region),
        Step::Close(_) => Place::Pool,
        Step::ResetAll(_) => return true,
        _ => return false,
    };
    match place {
        Place::Pool => region.is_null(),
        Place::Region(name) => region == name,
        Place::Host => region.as_str().is_some_and(|it| it.starts_with("host:")),
    }
}

/// Whether the region's guarantee has room for a lesson, and for the others at its beginning.
fn fits(lesson: &Value, view: &View) -> bool {
    let begins_s = period(lesson).0;
    let at_once = view.bookings.iter().filter(|it| {
        let (from_s, until_s) = period(it);
        it["region"] == lesson["region"] && (from_s..until_s).contains(&begins_s)
    });
    let (lessons, bookings): (Vec<_>, Vec<_>) = at_once.partition(|it| it["lesson"] == true);
    let nominal = number(&view.region(lesson["region"].as_str().unwrap())["nominal"]);
    let guarantee = bookings
        .iter()
        .map(|it| number(&it["slots"]))
        .fold(nominal, u64::max);
    lessons.iter().map(|it| number(&it["slots"])).sum::<u64>() <= guarantee
}
