//! Tables, plots, findings and notes of `gate`.

use preau::test_support::thousands;

use super::{Args, FLOOD, Measured, Run};
use crate::figures::{Figures, Spread};
use crate::plots::{Picture, Series};
use crate::report::{Goal, Report, Table};

/// Maximum factor by which a flood may raise the p99 of admitted users.
const WORSE: f64 = 2.0;

type Pick = fn(&Run) -> &Figures;

const KINDS: [(&str, Pick); 6] = [
    ("waiting users poll, as fast as answers arrive", |run| {
        &run.polls
    }),
    ("admitted users, gate alone", |run| &run.direct),
    ("the same under the flood", |run| &run.flood.flooded),
    ("admitted users, nginx accepts all", |run| &run.empty),
    ("admitted users, nginx asks the gate", |run| &run.gated),
    ("the flood", |run| &run.flood.flood),
];

pub fn fill(report: &mut Report, measured: &Measured, args: &Args) {
    report.tables = vec![table(&measured.runs)];
    report.pictures = vec![picture(&measured.runs)];
    let ratio = |above: Pick, below: Pick| {
        let ratio = |run: &Run| above(run).p99_us as f64 / below(run).p99_us.max(1) as f64;
        Spread::of(measured.runs.iter().map(ratio))
    };
    let worse = ratio(|run| &run.flood.flooded, |run| &run.direct);
    let what = "p99 of admitted users under the flood, to that without".to_owned();
    // Failed requests have no latency, so the ratio would flatter the gate.
    let is_sound = |run: &Run| run.direct.errors.is_empty() && run.flood.flooded.errors.is_empty();
    let worse = worse.filter(|_| measured.runs.iter().all(is_sound));
    report.goals.extend(Goal::at_most(WORSE, what, worse));
    report.findings = findings(measured);
    if let Some(ratio) = ratio(|run| &run.gated, |run| &run.empty) {
        report.findings.push(format!(
            "With nginx in front, the p99 is {:.2} times as high if the gate checks requests as \
             if nginx accepts all ({:.2} to {:.2}).",
            ratio.median, ratio.lowest, ratio.highest
        ));
    }
    report.notes = notes(args);
}

fn table(runs: &[Run]) -> Table {
    let row = |(name, of): &(&str, Pick)| {
        let spread =
            |figure: fn(&Figures) -> f64| Spread::of(runs.iter().map(|run| figure(of(run))));
        let failed = runs.iter().flat_map(|run| of(run).errors.values()).sum();
        vec![
            (*name).to_owned(),
            shown(spread(|f| f.per_second)),
            shown(spread(|f| f.p50_us as f64)),
            shown(spread(|f| f.p99_us as f64)),
            shown(spread(|f| f.p99_9_us as f64)),
            thousands(failed),
        ]
    };
    Table {
        title: "Medians of all runs, with the lowest and the highest".into(),
        columns: vec![
            "what",
            ">per second",
            ">p50 µs",
            ">p99 µs",
            ">p99.9 µs",
            ">failed",
        ],
        rows: KINDS.iter().map(row).collect(),
    }
}

fn shown(spread: Option<Spread>) -> String {
    let whole = |figure: f64| thousands(figure.round().max(0.0) as u64);
    spread.map_or(String::new(), |spread| {
        let (lowest, highest) = (whole(spread.lowest), whole(spread.highest));
        format!("{} ({lowest} to {highest})", whole(spread.median))
    })
}

fn picture(runs: &[Run]) -> Picture {
    let of = |(name, of): &(&str, Pick)| Series {
        name: (*name).to_owned(),
        points: (1..)
            .zip(runs)
            .map(|(at, run)| (f64::from(at), of(run).p99_us as f64 / 1e3))
            .collect(),
        line: true,
    };
    Picture {
        caption: "p99 of admitted users".into(),
        x: "run",
        y: "p99, in ms",
        log: false,
        series: KINDS[1..5].iter().map(of).collect(),
    }
}

fn findings(measured: &Measured) -> Vec<String> {
    let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
    let [before, with_all, end] = measured.memory;
    let spread = |figure: fn(&Run) -> f64| {
        Spread::of(measured.runs.iter().map(figure)).map_or(String::new(), |spread| {
            format!(
                "{:.1} ({:.1} to {:.1})",
                spread.median, spread.lowest, spread.highest
            )
        })
    };
    let mut findings = vec![
        format!(
            "{} users arrive at {} per second, with two requests each.",
            thousands(measured.users.into()),
            thousands(measured.arrivals_per_second as u64)
        ),
        format!(
            "The gate's memory is {:.1} MiB without waiting users, {:.1} MiB with all of them, \
             and {:.1} MiB at the end: {:.0} bytes per waiting user.",
            mib(before),
            mib(with_all),
            mib(end),
            measured.bytes_per_user
        ),
        format!(
            "A poll takes {} µs of the gate's processor time. A request of the flood takes {} µs, \
             and {} µs of the load's processor time. The whole machine is {} % busy then, \
             including the load and the cluster.",
            spread(|run| run.poll_cpu_us),
            spread(|run| run.flood.flood_cpu_us),
            spread(|run| run.flood.flood_load_cpu_us),
            spread(|run| run.flood.flood_busy_percent)
        ),
    ];
    for (error, times) in &measured.errors {
        findings.push(format!("{} requests failed: {error}.", thousands(*times)));
    }
    findings
}

fn notes(args: &Args) -> Vec<String> {
    vec![
        format!(
            "Three nodes, one gate, one nginx and the load share the machine. {} admitted users \
             make {} requests per second. {} users wait, and their pages poll {} times per second \
             while the latency of admitted users is measured. Each user has an address of their \
             own, which the load sends as a trusted proxy does.",
            args.seats,
            args.requests,
            thousands(args.users.into()),
            args.polls,
        ),
        "Users' requests come at random times, as those of many independent users do: a Poisson \
         process, precise to the microsecond. All measurements of a run have the same times, and \
         each run has different ones. A request goes out at its time on one of many connections. \
         If the previous answer is late, the latency of the next request counts from when it was \
         due."
            .into(),
        format!(
            "The flood has {FLOOD} times as many requests as all users together. They come from a \
             hundred addresses and from a separate thread. They ask for access, for a place in \
             the queue and for the state of a ticket, and some carry an admitted user's token \
             with an invalid signature. The latency of admitted users is measured for {} s \
             without the flood and for the same time under it. The two measurements are adjacent, \
             and their order alternates.",
            args.flood_seconds,
        ),
        "With nginx, an admitted user gets an empty picture. Before that, nginx asks the gate's \
         /preau/auth, or another of its own servers, which accepts everything with 204. All \
         connections stay open."
            .into(),
        "Memory per waiting user is the growth of the gate's resident memory until all users \
         wait, whatever caused it."
            .into(),
    ]
}
