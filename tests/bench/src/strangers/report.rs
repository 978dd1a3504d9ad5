//! Tables, findings and notes of `strangers`.

use preau::test_support::thousands;

use super::attack::{EVERY, Kind};
use super::{Args, Run};
use crate::figures::{Rows, Spread, ratio};
use crate::front_ends::RENEWED_WITHIN;
use crate::report::{Report, Table};

const BEFORE: &str = "before the attack";
const DURING: &str = "during the attack";
const RENEWALS: &str = "renewals";

pub fn fill(report: &mut Report, runs: &[Run], args: &Args) {
    let front_ends = args.front_ends as usize;
    for run in runs {
        let rows = &mut report.rows;
        rows.add(BEFORE, RENEWALS, front_ends, run.before.clone());
        rows.add(DURING, RENEWALS, front_ends, run.during.clone());
    }
    report.tables = vec![attacks(runs, args)];
    report.findings = findings(&report.rows, runs, args);
    report.notes = notes(args);
}

/// Creates a table of what the strangers did.
fn attacks(runs: &[Run], args: &Args) -> Table {
    let row = |kind: Kind| {
        let succeeded = |run: &Run| run.attack.succeeded.get(kind.name()).copied();
        let succeeded = runs.iter().filter_map(succeeded).sum::<u64>();
        let failed = runs
            .iter()
            .filter_map(|run| run.attack.failed.get(kind.name()));
        let failed: Vec<(&String, &u64)> = failed.flatten().collect();
        let most = failed.iter().max_by_key(|(_, times)| **times);
        let seconds = f64::from(args.seconds) * runs.len() as f64;
        vec![
            kind.name().to_owned(),
            thousands((succeeded as f64 / seconds).round() as u64),
            thousands(failed.iter().map(|(_, times)| **times).sum()),
            most.map_or(String::new(), |(error, _)| (*error).clone()),
        ]
    };
    Table {
        title: "Attacks on all nodes together".into(),
        columns: vec!["what", ">per second", ">failed", "most frequent error"],
        rows: Kind::ALL.map(row).into(),
    }
}

fn findings(rows: &Rows, runs: &[Run], args: &Args) -> Vec<String> {
    let mut findings = Vec::new();
    let find = |target| rows.find(target, RENEWALS, args.front_ends as usize);
    if let (Some(before), Some(during)) = (find(BEFORE), find(DURING)) {
        let p50 = ratio(during, before, |run| run.p50_us as f64);
        let p99 = ratio(during, before, |run| run.p99_us as f64);
        for (name, ratio) in [("p50", p50), ("p99", p99)] {
            findings.extend(ratio.map(|ratio| {
                format!(
                    "{name} of renewals, during the attack to before: {:.2} ({:.2} to {:.2})",
                    ratio.median, ratio.lowest, ratio.highest
                )
            }));
        }
        findings.push(format!(
            "Failed renewals: {} before the attack, {} during it",
            thousands(before.failed()),
            thousands(during.failed())
        ));
    }
    findings.push(format!(
        "Lost leases: {}. Leader changes: {}.",
        thousands(runs.iter().map(|run| run.lost_leases).sum()),
        thousands(runs.iter().map(|run| run.leader_changes).sum())
    ));
    let failed_nodes = runs.iter().flat_map(|run| &run.failed_nodes);
    let failed_nodes: Vec<&str> = failed_nodes.map(String::as_str).collect();
    findings.push(match failed_nodes.is_empty() {
        true => "After each run, all three nodes still ran and answered.".into(),
        false => format!("FAILED NODES: {}", failed_nodes.join("; ")),
    });
    let idle = Spread::of(runs.iter().map(|run| run.attack.most_idle as f64));
    let idle = idle.map_or(0, |idle| idle.lowest as u64);
    if idle < args.idle.into() {
        findings.push(format!(
            "Only {} of {} strangers had an idle connection at the same time. The table has the error.",
            thousands(idle),
            thousands(args.idle.into())
        ));
    }
    findings
}

fn notes(args: &Args) -> Vec<String> {
    vec![
        format!(
            "Three nodes with TLS and defaults. Each of the {} front-ends renews its lease once a \
             second, over one of {} connections to all nodes. A renewal fails if its answer takes \
             longer than {RENEWED_WITHIN:?}. In each of the {} runs, that is measured for {} s, and \
             then for as long while strangers attack. The second measurement includes the beginning \
             of the attack.",
            args.front_ends, args.connections, args.runs, args.seconds,
        ),
        format!(
            "{} strangers do nothing. Each opens a new connection every {} s, and keeps the old one \
             until then. {} more do so every {} s. A third of them begin a TLS handshake and then say no \
             more, a third send random bytes, and a third show a valid certificate without a role and \
             send an HTTP/2 frame of 16 MiB. All are spread over the nodes, which cut off callers \
             without a certificate after 3 s, or earlier if there are too many.",
            thousands(args.idle.into()),
            args.idle_s,
            thousands((3 * args.active).into()),
            EVERY.as_secs(),
        ),
        "Strangers have processors of their own in real life. Here their processes have the lowest \
         priority, so that they slow the nodes and the front-ends only by what they send."
            .into(),
    ]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use clap::Parser as _;

    use super::super::attack::Attack;
    use super::*;
    use crate::figures::tests::figures;

    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn findings_name_lost_leases_failed_nodes_and_missing_connections() {
        let Line { args } = Line::parse_from(["strangers", "--idle", "100"]);
        let mut run = Run {
            before: figures(100, 1.0),
            during: figures(200, 1.0),
            lost_leases: 0,
            failed_nodes: Vec::new(),
            leader_changes: 0,
            attack: Attack {
                most_idle: 100,
                ..Attack::default()
            },
        };
        let find = |run: &Run| {
            let mut rows = Rows::default();
            rows.add(BEFORE, RENEWALS, 300, run.before.clone());
            rows.add(DURING, RENEWALS, 300, run.during.clone());
            findings(&rows, std::slice::from_ref(run), &args)
        };
        let found = find(&run);
        assert!(found[1].ends_with("2.00 (2.00 to 2.00)"), "{found:?}");
        assert_eq!(found.len(), 5, "{found:?}");
        assert!(found[4].contains("still ran"), "{found:?}");

        run.lost_leases = 3;
        run.failed_nodes = vec!["node 2 does not answer".into()];
        run.attack.most_idle = 60;
        run.during.errors = BTreeMap::from([("no".into(), 4)]);
        let found = find(&run);
        assert!(found[2].contains("4 during it"), "{found:?}");
        assert!(found[3].starts_with("Lost leases: 3."), "{found:?}");
        assert!(found[4].ends_with("node 2 does not answer"), "{found:?}");
        assert!(found[5].starts_with("Only 60 of 100"), "{found:?}");
    }
}
