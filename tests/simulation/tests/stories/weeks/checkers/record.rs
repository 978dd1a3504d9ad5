//! The audit trail and the report name the right person, and only values that were in force.

use serde_json::Value;

use super::Verdict;
use crate::weeks::journal::{Event, Journal, View, items, number};
use crate::weeks::steps::ADMIN;

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for event in &journal.events {
        check_audit(event, verdict);
        for actor in &event.actors {
            let mut operators = journal.events.iter().filter_map(|it| it.command.as_ref());
            // The admin has applied the first file.
            let is_operator = actor == ADMIN || operators.any(|it| it.0 == actor);
            let is_in_file = ["“pre-queue", "“school-day", "“day"]
                .iter()
                .any(|it| actor.contains(it));
            verdict.judge(is_operator || is_in_file, || {
                format!("the report credits a change to {actor}")
            });
        }
        for minute in event.report.iter().flat_map(|it| items(&it["minutes"])) {
            let end_s = minute["unix_s"].as_i64().unwrap();
            let overlaps = |it: &&Event| it.before.unix_s <= end_s && end_s - 60 <= it.after.unix_s;
            let mut views = journal
                .events
                .iter()
                .filter(overlaps)
                .flat_map(|it| [&it.before, &it.after]);
            verdict.judge(
                views.any(|it| it.pool["capacity"] == minute["capacity"]),
                || {
                    format!(
                        "the report has a capacity of {}, which was not in force in its minute",
                        minute["capacity"]
                    )
                },
            );
        }
    }
}

fn check_audit(event: &Event, verdict: &mut Verdict) {
    let Event {
        step,
        before,
        after,
        ..
    } = event;
    let newest = before.records.first().map_or(0, |it| number(&it["number"]));
    let records = Vec::from_iter(
        after
            .records
            .iter()
            .filter(|it| number(&it["number"]) > newest),
    );
    let who = event.command.as_ref().map(|it| it.0);
    for record in &records {
        let caller = record["caller"]
            .as_str()
            .filter(|it| !it.is_empty() && *it != "gate");
        verdict.judge(caller.is_none() || caller == who, || {
            format!(
                "after {step:?}, the audit trail names {caller:?} for {}",
                record["what"]
            )
        });
    }
    let Some(who) = who else {
        return;
    };
    for (region, field) in limits(before) {
        let (from, to) = (value(before, region, field), value(after, region, field));
        let of_place = records
            .iter()
            .filter(|it| it["pool"] == "ent" && it["region"].as_str() == region);
        let mut changes = of_place.flat_map(|record| {
            let fields = items(&record["fields"]).iter();
            fields
                .filter(|it| it["field"] == field)
                .map(move |it| (&record["caller"], &it["to"]))
        });
        let last = changes.next();
        let is_gone = region.is_some_and(|it| after.region(it).is_null());
        let is_true = match last {
            Some((caller, recorded)) => caller == who && recorded == to,
            None => from == to,
        };
        verdict.judge(is_gone || is_true, || {
            format!("{step:?} takes the {field} of {region:?} from {from} to {to}, and the audit trail has {last:?}")
        });
    }
}

/// Returns the places and names of the limits that commands change.
fn limits(view: &View) -> Vec<(Option<&str>, &'static str)> {
    let regions = items(&view.pool["regions"])
        .iter()
        .map(|it| it["name"].as_str());
    let of_regions = regions.flat_map(|it| [(it, "nominal"), (it, "ceiling")]);
    Vec::from_iter([(None, "capacity")].into_iter().chain(of_regions))
}

fn value<'a>(view: &'a View, region: Option<&str>, field: &str) -> &'a Value {
    &region.map_or(&view.pool, |it| view.region(it))[field]
}
