//! Dry runs, the console's forecasts and the promises of commands come true.

use serde_json::Value;
use testkit::Ran;

use super::Verdict;
use crate::weeks::journal::{Event, Journal, items};
use crate::weeks::steps::Step;

pub fn check(journal: &Journal, verdict: &mut Verdict) {
    for (at, event) in journal.events.iter().enumerate() {
        let Some((_, ran)) = &event.command else {
            continue;
        };
        if let (Step::BookExamSoon(_), Some(dry_run)) = (event.step, &event.dry_run) {
            let warns = |it: &Ran| (it.code, it.err.contains("warning"));
            verdict.judge(warns(dry_run) == warns(ran), || {
                format!("a file's booking gets {dry_run}, and the command's {ran}")
            });
        } else if let Some(dry_run) = &event.dry_run {
            verdict.judge(outcome(dry_run) == outcome(ran), || {
                format!(
                    "the dry run of {:?} says {}, and then comes {}",
                    event.step,
                    outcome(dry_run),
                    outcome(ran)
                )
            });
        }
        if let (Step::OpenInConsole(region), Some(room)) = (event.step, event.room) {
            let hosts = items(&event.after.pool["hosts"]).iter();
            for host in hosts.filter(|it| it["mode"] != "open" && ran.code == 0) {
                verdict.judge(ran.out.contains(host["name"].as_str().unwrap()), || {
                    format!("the console has opened {region}, without a word of its stopped host")
                });
            }
            let period = event.before.at_s..event.after.at_s;
            let visits = journal.visits.iter().filter(|it| it.region == region);
            // A user who gives up has had a slot called for them.
            let was_waiting = visits.filter(|it| {
                it.arrived_s < period.start && it.entered_s().is_none_or(|it| it > period.start)
            });
            let served = was_waiting.filter(|it| {
                it.entered_s().is_some_and(|it| period.contains(&it))
                    || it.last_wait_s() < Some(period.end - 30.0)
            });
            let served = served.count() as u64;
            verdict.judge(served >= room, || {
                format!(
                    "the console says that {region} has room for {room} people, and {served} enter"
                )
            });
        }
        // The command's help says "until the next opening".
        if matches!(event.step, Step::Close(_)) && ran.code == 0 {
            check_reopening(&journal.events[at + 1..], verdict);
        }
    }
}

/// Returns whether a file was accepted, and its changes.
fn outcome(ran: &Ran) -> Value {
    let mut printed: Value = serde_json::from_str(&ran.out).unwrap_or_default();
    serde_json::json!([ran.code == 0, printed["changes"].take()])
}

fn check_reopening(later: &[Event], verdict: &mut Verdict) {
    let is_mode = |it: &&Event| matches!(it.step, Step::Pause(..) | Step::Close(_) | Step::NextDay);
    // 9:00 on Saturday comes after no opening.
    let is_school_day = |it: &Event| (it.after.unix_s / 86_400 + 3) % 7 < 5;
    if let Some(next) = later
        .iter()
        .find(is_mode)
        .filter(|it| it.step == Step::NextDay && is_school_day(it))
    {
        verdict.judge(next.after.pool["mode"] != "closed", || {
            "the pool was closed until the next opening, and is still closed after it".into()
        });
    }
}
