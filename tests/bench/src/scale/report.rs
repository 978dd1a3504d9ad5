//! Tables, plots, findings and notes of `scale`.

use preau::test_support::thousands;

use super::{Args, FRANCE, Minute, Point, Row, WARM_UP};
use crate::figures::{Spread, power};
use crate::plots::{Picture, Series};
use crate::report::{Report, Table};

/// Minimum number of holders for the second slope. With fewer holders, a node's background work
/// dominates.
const MANY: usize = 1_000;
const MIB: f64 = 1024.0 * 1024.0;

pub fn fill(report: &mut Report, rows: &[Row], args: &Args) {
    let by_holders: Vec<&Row> = rows.iter().filter(|row| is_france(row)).collect();
    let spread: Vec<&Row> = rows
        .iter()
        .filter(|row| row.shape.holders as u64 == args.spread_holders)
        .collect();
    report.tables = vec![
        table("By holders, in 18 regions of one pool", &by_holders),
        table("By pools and regions", &spread),
    ];
    report.findings = findings(&by_holders);
    report.findings.extend(rows.iter().filter_map(growth));
    report.findings.extend(rows.iter().filter_map(to_baseline));
    report.pictures = vec![
        cores(&by_holders),
        latencies(&by_holders),
        per_report(&spread),
    ];
    report.pictures.extend(by_the_minute(rows));
    report.notes = notes(args);
}

fn is_france(row: &Row) -> bool {
    (row.shape.pools, row.shape.regions) == FRANCE
}

fn table(title: &str, rows: &[&Row]) -> Table {
    let columns = vec![
        ">pools",
        ">regions per pool",
        ">holders",
        ">due/s",
        ">answered/s",
        ">late",
        ">failed",
        ">p50 µs",
        ">p99 µs",
        ">max µs",
        ">leader cores",
        ">range of all runs",
        ">follower cores",
        ">leader µs per report",
        ">rebalance µs",
        ">leader MiB",
        ">follower MiB",
        ">disk KiB/s",
        ">entries/s",
        ">leader changes",
    ];
    Table {
        title: title.into(),
        columns,
        rows: rows.iter().map(|row| cells(row)).collect(),
    }
}

fn cells(row: &Row) -> Vec<String> {
    let whole = |figure: fn(&Point) -> f64| thousands(row.spread(figure).median.round() as u64);
    let sum = |figure: fn(&Point) -> u64| thousands(row.runs.iter().map(figure).sum());
    let cores = row.spread(|run| run.leader_cores);
    vec![
        thousands(row.shape.pools as u64),
        thousands(row.shape.regions as u64),
        thousands(row.shape.holders as u64),
        whole(|run| run.due as f64 / run.reports.seconds),
        whole(|run| run.reports.per_second),
        sum(|run| run.late),
        sum(|run| run.reports.errors.values().sum()),
        whole(|run| run.reports.p50_us as f64),
        whole(|run| run.reports.p99_us as f64),
        whole(|run| run.reports.max_us as f64),
        format!("{:.3}", cores.median),
        format!("{:.3} to {:.3}", cores.lowest, cores.highest),
        format!("{:.3}", row.spread(|run| run.follower_cores).median),
        format!("{:.1}", row.spread(|run| run.leader_us_per_report).median),
        format!("{:.1}", row.rebalance_us),
        whole(|run| run.leader_resident as f64 / MIB),
        whole(|run| run.follower_resident as f64 / MIB),
        whole(|run| run.written as f64 / 1_024.0 / run.reports.seconds),
        whole(|run| run.entries as f64 / run.reports.seconds),
        sum(|run| run.leader_changes),
    ]
}

/// Returns the number of holders and the processors that the leader kept busy, for each row.
fn leader_cores(rows: &[&Row]) -> Vec<(f64, f64)> {
    let point = |row: &&Row| {
        let cores = row.spread(|run| run.leader_cores).median;
        (row.shape.holders as f64, cores)
    };
    rows.iter().map(point).collect()
}

fn findings(rows: &[&Row]) -> Vec<String> {
    let many: Vec<&Row> = rows
        .iter()
        .filter(|row| row.shape.holders >= MANY)
        .copied()
        .collect();
    let from = format!("from {} holders on", thousands(MANY as u64));
    let mut findings = Vec::new();
    for (which, rows) in [
        ("all numbers of holders", rows),
        (from.as_str(), many.as_slice()),
    ] {
        if let Some(power) = power(&leader_cores(rows)) {
            findings.push(format!(
                "The leader's processor time grows with the number of holders to the power of {:.2} ({which}; 1 is proportional)",
                power.slope
            ));
        }
    }
    for row in rows {
        let calm_us = row.spread(|run| run.calm_p99_us as f64).median;
        findings.extend((calm_us > 0.0).then(|| {
            format!(
                "Without the second after each checksum, the p99 of {} holders is {calm_us:.0} µs",
                thousands(row.shape.holders as u64)
            )
        }));
        let answered = row.spread(|run| run.reports.calls as f64 / run.due.max(1) as f64);
        if answered.median < 0.99 {
            findings.push(format!(
                "Of {} holders' reports {:.0} % were answered: this machine can't handle more",
                thousands(row.shape.holders as u64),
                100.0 * answered.median
            ));
        }
    }
    findings
}

fn to_baseline(row: &Row) -> Option<String> {
    let of = |figure: fn(&Point) -> f64| {
        let runs = row.runs.iter().zip(&row.baseline);
        let ratio = Spread::of(runs.map(|(new, old)| figure(new) / figure(old)))?;
        Some(format!(
            "{:.2} ({:.2} to {:.2})",
            ratio.median, ratio.lowest, ratio.highest
        ))
    };
    Some(format!(
        "With {} holders, as a part of the baseline's: processor time of the leader {}, and of a \
         follower {}; bytes written {}; log entries {}",
        thousands(row.shape.holders as u64),
        of(|run| run.leader_cores)?,
        of(|run| run.follower_cores)?,
        of(|run| run.written as f64)?,
        of(|run| run.entries as f64)?,
    ))
}

/// Returns the minutes of a row's last run, or `None` if there are fewer than two.
fn minutes(row: &Row) -> Option<&[Minute]> {
    let minutes = &row.runs.last()?.minutes;
    (minutes.len() >= 2).then_some(minutes)
}

/// Compares the leader's memory and disk use in the two halves of the measurement. In the first
/// half both still grow, because the node has more and more to remember.
fn growth(row: &Row) -> Option<String> {
    let minutes = minutes(row)?;
    let (earlier, later) = minutes.split_at(minutes.len() / 2);
    let lowest_to_highest = |minutes: &[Minute], figure: fn(&Minute) -> u64| {
        let mib = |bytes: u64| bytes as f64 / MIB;
        let all = || minutes.iter().map(figure);
        let (lowest, highest) = (all().min().unwrap_or(0), all().max().unwrap_or(0));
        format!("{:.1} to {:.1} MiB", mib(lowest), mib(highest))
    };
    let of = |figure| {
        let [earlier, later] = [earlier, later].map(|part| lowest_to_highest(part, figure));
        format!("{earlier} in the first half and {later} in the second")
    };
    Some(format!(
        "In {} minutes with {} holders, the leader's memory was {}, and its data directory {}",
        minutes.len(),
        thousands(row.shape.holders as u64),
        of(|minute| minute.resident),
        of(|minute| minute.disk),
    ))
}

fn by_the_minute(rows: &[Row]) -> Option<Picture> {
    let of = |row: &Row, name: &str, figure: fn(&Minute) -> u64| {
        let minutes = (1..).zip(minutes(row)?);
        let point = |(minute, at): (u32, &Minute)| (minute.into(), figure(at) as f64 / MIB);
        Some(Series {
            name: format!("{name}, {} holders", thousands(row.shape.holders as u64)),
            points: minutes.map(point).collect(),
            line: true,
        })
    };
    let series: Vec<Series> = rows
        .iter()
        .flat_map(|row| {
            let memory = of(row, "memory", |minute| minute.resident);
            let disk = of(row, "disk", |minute| minute.disk);
            memory.into_iter().chain(disk)
        })
        .collect();
    (!series.is_empty()).then(|| Picture {
        caption: "The leader's memory and data directory, by minute".into(),
        x: "minutes",
        y: "MiB",
        log: false,
        series,
    })
}

fn cores(rows: &[&Row]) -> Picture {
    let leader = leader_cores(rows);
    let follower = rows.iter().map(|row| {
        let cores = row.spread(|run| run.follower_cores).median;
        (row.shape.holders as f64, cores)
    });
    let mut series = vec![
        Series {
            name: "leader".into(),
            points: leader.clone(),
            line: false,
        },
        Series {
            name: "each follower".into(),
            points: follower.collect(),
            line: false,
        },
    ];
    if let Some(power) = power(&leader) {
        let ends = leader
            .iter()
            .map(|(holders, _)| (*holders, power.at(*holders)));
        series.push(Series {
            name: format!("leader, fitted with a slope of {:.2}", power.slope),
            points: ends.collect(),
            line: true,
        });
    }
    Picture {
        caption: "Busy processors, by number of holders that report once a second".into(),
        x: "holders",
        y: "cores",
        log: true,
        series,
    }
}

fn latencies(rows: &[&Row]) -> Picture {
    let of = |name: &str, figure: fn(&Point) -> u64| Series {
        name: name.into(),
        points: rows
            .iter()
            .map(|row| {
                let us = row.spread(|run| figure(run) as f64).median;
                (row.shape.holders as f64, us)
            })
            .collect(),
        line: true,
    };
    Picture {
        caption: "Time from when a report is due to its answer, by number of holders".into(),
        x: "holders",
        y: "µs",
        log: true,
        series: vec![
            of("p50", |run| run.reports.p50_us),
            of("p99", |run| run.reports.p99_us),
        ],
    }
}

fn per_report(rows: &[&Row]) -> Picture {
    let mut pools: Vec<usize> = rows.iter().map(|row| row.shape.pools).collect();
    pools.sort_unstable();
    pools.dedup();
    let series = pools.into_iter().map(|pools| {
        let of = rows.iter().filter(|row| row.shape.pools == pools);
        let mut points: Vec<(f64, f64)> = of
            .map(|row| {
                let us = row.spread(|run| run.leader_us_per_report).median;
                (row.shape.regions as f64, us)
            })
            .collect();
        points.sort_by(|a, b| a.0.total_cmp(&b.0));
        Series {
            name: format!("{pools} pools"),
            points,
            line: true,
        }
    });
    Picture {
        caption: "The leader's processor time per report, by number of regions per pool".into(),
        x: "regions",
        y: "µs",
        log: true,
        series: series.collect(),
    }
}

fn notes(args: &Args) -> Vec<String> {
    vec![
        format!(
            "Each holder reports once a second, {} in each call to the leader, and the calls \
             are spread evenly over the second. Holders keep their slots and have no waiting \
             users. With each report a session begins or ends, so that demand changes. One more \
             holder in each pool wants all slots. The pool is therefore rebalanced up to ten \
             times a second. A measurement takes {} s, after {WARM_UP} s of warm-up. There are {} \
             runs, each with new processes and empty disks.",
            args.batch, args.seconds, args.runs,
        ),
        "The tables count the reports that were due, answered, late and failed. A holder makes one \
         call at a time. If the answer is still missing when the next report is due, the holder \
         skips that report, which counts as late. Latencies count from when a report was due, so \
         that a late start is included."
            .into(),
        "Processor time is that of each node's process, as the kernel counts it. It includes \
         heartbeats, snapshots and the log. The load, three nodes and all syncs share this \
         machine, so its cores limit how many reports are answered."
            .into(),
        "The cost of a rebalance can't be measured from outside a node. This process therefore \
         measures one renewal and the rebalance after it, with the rules alone. The pool has the \
         same number of regions, with one holder in each."
            .into(),
        "Nodes run with defaults, apart from a higher limit of concurrent requests. The load has \
         one connection for every 64 holders, up to 16. Connections cost more if each holder has \
         its own, which is not measured here."
            .into(),
    ]
}

#[cfg(test)]
mod tests {
    use super::super::Shape;
    use super::*;
    use crate::figures::tests::figures;

    fn row(holders: usize, cores: f64) -> Row {
        let point = Point {
            due: 2 * holders as u64,
            late: 1,
            calm_p99_us: 0,
            reports: figures(holders as u32, 2.0),
            leader_cores: cores,
            follower_cores: cores / 2.0,
            leader_us_per_report: 10.0,
            leader_resident: 64 << 20,
            follower_resident: 32 << 20,
            minutes: Vec::new(),
            written: 4_096,
            entries: 200,
            leader_changes: 0,
        };
        Row {
            shape: Shape {
                pools: 1,
                regions: 18,
                holders,
            },
            rebalance_us: 3.25,
            baseline: Vec::new(),
            runs: vec![point.clone(), point],
        }
    }

    #[test]
    fn table_has_a_cell_for_each_column() {
        let row = row(1_000, 0.25);
        let table = table("x", &[&row]);
        assert_eq!(table.columns.len(), table.rows[0].len());
        let cell = |name: &str| {
            let at = table.columns.iter().position(|column| *column == name);
            table.rows[0][at.unwrap()].as_str()
        };
        assert_eq!(cell(">due/s"), "1,000");
        assert_eq!(cell(">answered/s"), "500");
        assert_eq!(cell(">late"), "2");
        assert_eq!(cell(">leader cores"), "0.250");
        assert_eq!(cell(">leader MiB"), "64");
        assert_eq!(cell(">disk KiB/s"), "2");
        assert_eq!(cell(">entries/s"), "100");
    }

    #[test]
    fn memory_growth_is_shown_only_for_several_minutes() {
        let mut row = row(1_000, 0.25);
        assert!(growth(&row).is_none() && by_the_minute(&[]).is_none());
        let minute = |mib: u64| Minute {
            resident: mib << 20,
            disk: 7 << 20,
        };
        row.runs[1].minutes = [60, 63, 64, 62].map(minute).to_vec();
        let finding = growth(&row).unwrap();
        let memory = "60.0 to 63.0 MiB in the first half and 62.0 to 64.0 MiB in the second";
        assert!(finding.contains(memory), "{finding}");
        let picture = by_the_minute(&[row]).unwrap();
        assert_eq!(picture.series.len(), 2);
        assert_eq!(picture.series[0].points[3], (4.0, 62.0));
    }

    #[test]
    fn findings_include_the_slope_and_unanswered_reports() {
        let rows = [row(100, 0.1), row(1_000, 0.1), row(10_000, 1.0)];
        let rows: Vec<&Row> = rows.iter().collect();
        let findings = findings(&rows);
        assert!(findings[0].contains("power of 0.50"), "{findings:?}");
        assert!(findings[1].contains("power of 1.00"), "{findings:?}");
        assert_eq!(findings.len(), 2 + 3);
        assert!(
            findings[4].contains("10,000 holders' reports 50 %"),
            "{findings:?}"
        );
        assert_eq!(cores(&rows).series.len(), 3);
    }
}
