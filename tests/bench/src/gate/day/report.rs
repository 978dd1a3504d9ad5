//! Plots the day's samples, and compares its afternoon with its midday.

use std::ops::Range;

use preau::test_support::{Failure, thousands};

use super::Args;
use super::samples::{Sample, Used};
use super::tally::Totals;
use crate::figures::Spread;
use crate::plots::{Picture, Series};
use crate::report::{Goal, Report, Table};

const PROCESSES: [&str; 6] = ["node 1", "node 2", "node 3", "gate 1", "gate 2", "gate 3"];
/// Each has every kind of fault once. The hours before them fill the log and the caches.
const MIDDAY: Range<f64> = 10.0..14.0;
const AFTERNOON: Range<f64> = 14.0..18.1;
/// Most growth from one to the other. A steady rise from nothing would give 1.67.
const LEVEL: f64 = 1.15;

type Resource = (&'static str, fn(Used) -> Option<f64>);
const RESOURCES: [Resource; 3] = [
    ("memory in MiB", |it| Some(it.memory_mib)),
    ("disk in MiB", |it| it.disk_mib),
    ("open files", |it| Some(it.open_files)),
];

pub fn fill(
    report: &mut Report,
    samples: &[Sample],
    [renewals, visits]: &[Totals; 2],
    (args, slots): (&Args, u32),
) -> Result<(), Failure> {
    let measured = serde_json::json!({"renewals": renewals, "visits": visits, "samples": samples});
    report.keep(&measured)?;
    let mut rows = Vec::new();
    for (what, read) in RESOURCES {
        let series = series(samples, &PROCESSES, |it, nth| read(it.processes[nth]?));
        for kind in series.chunks(3) {
            let name = |figure| format!("{figure} {what} of a {}", &kind[0].name[..4]);
            rows.extend(compare(report, name("most"), kind, |it| it.highest));
            // A peak at midday would hide a slow leak from the comparison above.
            rows.extend(compare(report, name("median"), kind, |it| it.median));
        }
        report.pictures.push(picture(what, series));
    }
    let names = ["renewals", "requests of pupils who are in"];
    for one in series(samples, &names, |it, nth| Some(it.p99_ms[nth])) {
        let (name, one) = (format!("median p99 of {}, in ms", one.name), vec![one]);
        rows.extend(compare(report, name, &one, |it| it.median));
        report.pictures.push(picture("p99 in ms", one));
    }
    report.tables.push(Table {
        title: format!("Ten hours in {} minutes", args.minutes),
        columns: vec!["what", ">10:00 to 14:00", ">14:00 to 18:00"],
        rows,
    });
    report.findings.push(format!(
        "The day had {} renewals, {} whole visits on {} slots, and {} snapshots at node 1.",
        thousands(renewals.done),
        thousands(visits.done),
        thousands(slots.into()),
        samples.last().map_or(0, |it| it.snapshots),
    ));
    let cpu_s = |nth: usize| Some(samples.last()?.processes[nth]?.cpu_s);
    let [node, gate] = [0, 3].map(|nth| cpu_s(nth).unwrap_or(f64::NAN));
    report.findings.push(format!(
        "{} pupils queued, for at most {} s. Node 1 took {node:.0} s of processor time, and gate 1 \
         {gate:.0} s.",
        thousands(visits.queued),
        visits.longest_wait_s,
    ));
    let errors = renewals.errors.iter().chain(&visits.errors);
    let errors = errors.map(|(why, times)| format!("FAILED {times} times: {why}"));
    report.findings.extend(errors);
    report.notes.push(
        "From 9:00 on, each hour begins with a fault of 20 s. In turn, gate 3 is killed, the \
         leader freezes, gate 2 is stopped, and node 3 is killed."
            .into(),
    );
    Ok(())
}

fn series(
    samples: &[Sample],
    names: &[&str],
    read: impl Fn(&Sample, usize) -> Option<f64>,
) -> Vec<Series> {
    let all = names.iter().enumerate().map(|(nth, &name)| Series {
        name: name.into(),
        points: Vec::from_iter(
            samples
                .iter()
                .filter_map(|it| Some((it.clock, read(it, nth)?))),
        ),
        line: true,
    });
    all.filter(|it| !it.points.is_empty()).collect()
}

fn picture(what: &'static str, series: Vec<Series>) -> Picture {
    Picture {
        caption: format!("The day's {what}"),
        x: "time of the day",
        y: what,
        log: false,
        series,
    }
}

/// Adds the goal that a figure levels off, and returns its row of the table.
fn compare(
    report: &mut Report,
    name: String,
    series: &[Series],
    figure: fn(Spread) -> f64,
) -> Option<Vec<String>> {
    let [midday, afternoon] = [MIDDAY, AFTERNOON].map(|hours| {
        let points = series.iter().flat_map(|it| &it.points);
        Spread::of(points.filter(|it| hours.contains(&it.0)).map(|it| it.1)).map(figure)
    });
    let (midday, afternoon) = (midday?, afternoon?);
    let (what, growth) = (format!("growth of the {name}"), [afternoon / midday]);
    report
        .goals
        .extend(Goal::at_most(LEVEL, what, Spread::of(growth)));
    Some(vec![
        name,
        format!("{midday:.1}"),
        format!("{afternoon:.1}"),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_rise_misses_the_goal_and_a_sawtooth_meets_it() {
        let is_level = |value: fn(f64) -> f64| {
            let hours = (0..=120).map(|nth| f64::from(nth) / 12.0);
            let series = Series {
                name: "node 1".into(),
                points: hours.map(|it| (8.0 + it, value(it))).collect(),
                line: true,
            };
            let mut report = crate::report::tests::report();
            compare(&mut report, "disk".into(), &[series], |it| it.highest).unwrap();
            report.goals.last().unwrap().met
        };
        assert!(!is_level(|hours| 50.0 + 5.0 * hours));
        assert!(is_level(|hours| 50.0 + 100.0 * hours.fract()));
    }
}
