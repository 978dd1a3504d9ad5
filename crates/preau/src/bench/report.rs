//! Output of `preau bench`: a progress line during the run, and a report at the end.

use std::io::{IsTerminal as _, Write as _};

use admin::output::{table, thousands};
use serde::Serialize;

use super::stats::Figures;
use super::worker::Run;
use crate::local::leader::Leaders;

/// Results of a run.
#[derive(Debug, Serialize)]
pub struct Report {
    pub nodes: Vec<String>,
    pub own_cluster: bool,
    pub holders: u32,
    pub connections: usize,
    /// Value of `--report`; null if renewals carried no queue report.
    pub report: Option<u32>,
    /// Value of `--group-commands`; null for the node's default.
    pub group_commands: Option<u32>,
    #[serde(flatten)]
    pub figures: Figures,
    pub leader: u64,
    pub leader_changes: u64,
    /// Log entries that the load caused.
    pub entries: u64,
    /// Leases given back at the end.
    pub returned: u64,
    /// Leases that remain because of `--keep`.
    pub kept: u64,
    /// Leases that could not be given back.
    pub left: u64,
}

impl Report {
    /// Returns the report as a table for the terminal.
    pub fn table(&self) -> String {
        let figures = &self.figures;
        let whole = |value: f64| thousands(value.round() as u64);
        let errors: Vec<String> = figures
            .errors
            .iter()
            .map(|(code, count)| format!("{code} {}", thousands(*count)))
            .collect();
        let mut table = table(&["figure", ">value"]);
        table.add_rows([
            ["holders", &thousands(self.holders.into())],
            ["seconds", &format!("{:.1}", figures.seconds)],
            ["operations/s", &whole(figures.operations_per_second)],
            ["slots/s", &whole(figures.slots_per_second)],
            ["p50 µs", &thousands(figures.p50_us)],
            ["p99 µs", &thousands(figures.p99_us)],
            ["p99.9 µs", &thousands(figures.p99_9_us)],
            ["longest µs", &thousands(figures.max_us)],
            ["longest gap ms", &format!("{:.1}", figures.gap_ms)],
            ["leader changes", &thousands(self.leader_changes)],
            ["log entries", &thousands(self.entries)],
            [
                "errors",
                &if errors.is_empty() {
                    "none".into()
                } else {
                    errors.join(", ")
                },
            ],
        ]);
        table.trim_fmt()
    }
}

/// Progress line on stderr, shown only on a terminal.
#[derive(Debug, Default)]
pub struct Progress {
    operations: u64,
    shown: bool,
}

impl Progress {
    /// Updates the line.
    pub fn show(&mut self, run: &Run, leaders: &Leaders) {
        let operations = run.stats.operations();
        let new = operations - self.operations;
        self.operations = operations;
        if std::io::stderr().is_terminal() {
            self.shown = true;
            let leader = leaders.seen().map_or(0, |leader| leader.node_id);
            // If stderr can't be written, there is no place to report that.
            let _ = write!(
                std::io::stderr(),
                "\r\x1b[K{:4.0} s  {:>9} operations/s  leader {leader}",
                run.stats.now().as_secs_f64(),
                thousands(new),
            );
        }
    }

    /// Removes the line.
    pub fn clear(&self) {
        if self.shown {
            let _ = write!(std::io::stderr(), "\r\x1b[K");
        }
    }
}
