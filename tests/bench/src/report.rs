//! Report of a benchmark: tables for the terminal, JSON for programs, and an HTML page.

use std::path::Path;

use preau::test_support::{Failure, print_line, table, thousands};
use serde::Serialize;

use crate::figures::{Rows, Spread};
use crate::machine::Machine;
use crate::page;
use crate::plots::Picture;

/// Everything that a benchmark reports.
#[derive(Debug, Serialize)]
pub struct Report {
    /// Name of the files, without extension.
    #[serde(skip)]
    name: &'static str,
    pub title: &'static str,
    /// Command line of the benchmark.
    pub command: String,
    /// Start time, in UTC.
    pub began: String,
    pub machine: Machine,
    /// Processor load of other programs before each run, in percent of all processors.
    pub busy_before_percent: Vec<f64>,
    /// Figures by target, operation and number of clients, if the benchmark compares these.
    #[serde(skip_serializing_if = "Rows::is_empty")]
    pub rows: Rows,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub goals: Vec<Goal>,
    /// Parts that add up to the latency of one client's grant.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub layers: Vec<Layer>,
    /// Other results, for programs.
    #[serde(skip_serializing_if = "serde_json::Value::is_null")]
    pub measured: serde_json::Value,
    /// Other results, as tables.
    #[serde(skip)]
    pub tables: Vec<Table>,
    /// Other results, as plots.
    #[serde(skip)]
    pub pictures: Vec<Picture>,
    /// Conclusions, one sentence each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<String>,
    pub notes: Vec<String>,
}

#[derive(Debug, Clone)]
pub struct Table {
    pub title: String,
    /// Names of the columns. A column whose name begins with `>` is aligned to the right.
    pub columns: Vec<&'static str>,
    /// Cells of each row, one for each column.
    pub rows: Vec<Vec<String>>,
}

impl Table {
    /// Makes a table of times in seconds, with their spread over the runs.
    pub fn of_seconds<'a>(times: impl IntoIterator<Item = (&'a str, Option<Spread>)>) -> Self {
        let row = |(what, spread): (&str, Option<Spread>)| {
            let cells = spread.map(|it| [it.median, it.lowest, it.highest]);
            let cells = cells.unwrap_or_default().map(|it| format!("{it:.3}"));
            Vec::from_iter([what.to_owned()].into_iter().chain(cells))
        };
        Self {
            title: "Seconds".into(),
            columns: vec!["what", ">median", ">lowest", ">highest"],
            rows: times.into_iter().map(row).collect(),
        }
    }
}

/// Part of a latency.
#[derive(Debug, Clone, Serialize)]
pub struct Layer {
    pub what: String,
    /// In microseconds.
    pub us: f64,
}

/// Goal for a ratio, and the ratio that was measured.
#[derive(Debug, Clone, Serialize)]
pub struct Goal {
    /// Description of the ratio.
    pub what: String,
    /// Bound, in words.
    pub wanted: String,
    pub reached: Spread,
    /// Whether the median reaches the goal.
    pub met: bool,
    /// Whether every run reaches the goal.
    pub met_in_every_run: bool,
}

impl Goal {
    /// Sets a minimum for a ratio. Returns `None` if the ratio was not measured.
    pub fn at_least(bound: f64, what: String, reached: Option<Spread>) -> Option<Self> {
        reached.map(|reached| Self {
            what,
            wanted: format!("at least {bound}"),
            reached,
            met: reached.median >= bound,
            met_in_every_run: reached.lowest >= bound,
        })
    }

    /// Sets a maximum for a ratio. Returns `None` if the ratio was not measured.
    pub fn at_most(bound: f64, what: String, reached: Option<Spread>) -> Option<Self> {
        reached.map(|reached| Self {
            what,
            wanted: format!("at most {bound}"),
            reached,
            met: reached.median <= bound,
            met_in_every_run: reached.highest <= bound,
        })
    }
}

impl Report {
    /// Creates an empty report that starts now.
    pub fn new(name: &'static str, title: &'static str, machine: &Machine) -> Self {
        let words = std::env::args().skip(1);
        let words: Vec<String> = std::iter::once("preau-bench".into()).chain(words).collect();
        Self {
            name,
            title,
            command: words.join(" "),
            began: jiff::Timestamp::now().strftime("%F %R UTC").to_string(),
            machine: machine.clone(),
            busy_before_percent: Vec::new(),
            rows: Rows::default(),
            goals: Vec::new(),
            layers: Vec::new(),
            measured: serde_json::Value::Null,
            tables: Vec::new(),
            pictures: Vec::new(),
            findings: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// Stores other results for the JSON file.
    pub fn keep(&mut self, measured: &impl Serialize) -> Result<(), Failure> {
        self.measured = serde_json::to_value(measured)
            .map_err(|e| Failure::operation(format!("can't write JSON: {e}")))?;
        Ok(())
    }

    /// Prints the tables, and writes the JSON and HTML files to `out`.
    pub fn finish(&self, out: &Path) -> Result<(), Failure> {
        let json = serde_json::to_string_pretty(self)
            .map_err(|e| Failure::operation(format!("can't write JSON: {e}")))?;
        let page = page::html(self)
            .map_err(|e| Failure::operation(format!("can't draw the page: {e}")))?;
        print_line(&self.text())?;
        for (kind, text) in [("json", json), ("html", page)] {
            let path = out.join(self.name).with_extension(kind);
            std::fs::write(&path, text)
                .map_err(|e| Failure::operation(format!("{}: {e}", path.display())))?;
            print_line(&format!("written: {}", path.display()))?;
        }
        Ok(())
    }

    fn text(&self) -> String {
        let mut text = format!("{}, {}\n", self.title, self.began);
        for (name, value) in self.facts() {
            text += &format!("{name}: {value}\n");
        }
        for Table {
            title,
            columns,
            rows,
        } in self.tables()
        {
            let mut table = table(&columns);
            for row in rows {
                table.add_row(row);
            }
            text += &format!("\n{title}\n{}\n", table.trim_fmt());
        }
        text += "\n";
        for goal in &self.goals {
            text += &format!("{}\n", goal.line());
        }
        for layer in &self.layers {
            text += &format!("{:>7.0} µs  {}\n", layer.us, layer.what);
        }
        for finding in &self.findings {
            text += &format!("{finding}\n");
        }
        text
    }

    /// Returns the conditions of the benchmark, as names and values.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let busy = self.busy_before_percent.iter();
        let busy: Vec<String> = busy.map(|percent| format!("{percent:.0} %")).collect();
        vec![
            ("command", self.command.clone()),
            ("machine", self.machine.line()),
            ("versions", self.machine.versions.join("; ")),
            (
                "processor load of other programs before each run",
                busy.join(", "),
            ),
        ]
    }

    /// Returns all tables, including the one with all rows.
    pub fn tables(&self) -> Vec<Table> {
        let mut tables = self.tables.clone();
        if !self.rows.is_empty() {
            tables.insert(0, compared(&self.rows));
        }
        tables
    }
}

/// Creates the table with all rows.
fn compared(rows: &Rows) -> Table {
    let whole = |value: f64| thousands(value.round() as u64);
    let cells = rows.0.iter().map(|row| {
        let per_second = row.per_second();
        vec![
            row.target.clone(),
            row.what.clone(),
            thousands(row.clients as u64),
            whole(per_second.median),
            format!(
                "{} to {}",
                whole(per_second.lowest),
                whole(per_second.highest)
            ),
            whole(row.spread(|run| run.p50_us as f64).median),
            whole(row.spread(|run| run.p99_us as f64).median),
            thousands(row.failed()),
        ]
    });
    Table {
        title: "All figures".into(),
        columns: vec![
            "target",
            "what",
            ">clients",
            ">per second",
            ">range of all runs",
            ">p50 µs",
            ">p99 µs",
            ">failed",
        ],
        rows: cells.collect(),
    }
}

impl Goal {
    /// Returns a one-line summary.
    pub fn line(&self) -> String {
        format!(
            "{}: {:.2} ({:.2} to {:.2}), wanted {}: {}",
            self.what,
            self.reached.median,
            self.reached.lowest,
            self.reached.highest,
            self.wanted,
            self.said()
        )
    }

    /// Returns the verdict in words.
    pub const fn said(&self) -> &'static str {
        match (self.met, self.met_in_every_run) {
            (true, true) => "reached",
            (true, false) => "reached by the median, not in every run",
            (false, _) => "MISSED",
        }
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::figures::tests::figures;

    /// Report with two runs of three targets. One target lacks figures for one number of clients.
    pub fn report() -> Report {
        let machine = Machine {
            cpu: "a <fast> one".into(),
            cores: 2,
            memory: 24 << 30,
            kernel: "6.1".into(),
            filesystem: "ext4".into(),
            versions: vec!["etcd 3".into(), "preau 0".into()],
        };
        let mut report = Report::new("compare-etcd", "Préau compared with etcd", &machine);
        report.busy_before_percent = vec![1.4, 2.6];
        for run in 1..=2 {
            for clients in [1, 64] {
                let count = 100 * run * clients as u32;
                for what in ["grants", "revokes"] {
                    let rows = &mut report.rows;
                    rows.add("etcd", what, clients, figures(count, 1.0));
                    rows.add("Préau", what, clients, figures(6 * count, 1.0));
                }
            }
            let rows = &mut report.rows;
            rows.add("Redis, always", "grants", 64, figures(90_000, 1.0));
        }
        let reached = Spread::of([5.5, 6.5]);
        report.goals = Goal::at_least(5.0, "grants".into(), reached)
            .into_iter()
            .collect();
        report
            .goals
            .extend(Goal::at_most(1.5, "p50".into(), reached));
        report
    }

    #[test]
    fn table_shows_the_median_and_range_of_all_runs() {
        let text = report().text();
        let line = text.lines().find(|line| line.starts_with("etcd "));
        let words: Vec<&str> = line.unwrap().split_whitespace().collect();
        assert_eq!(
            words[..7],
            ["etcd", "grants", "1", "150", "100", "to", "200"]
        );
        assert!(text.contains("2 cores (a <fast> one), 24 GiB of memory, Linux 6.1, data on ext4"));
        assert!(text.contains("before each run: 1 %, 3 %"), "{text}");
        assert!(text.contains("grants: 6.00 (5.50 to 6.50), wanted at least 5: reached"));
        assert!(text.contains("p50: 6.00 (5.50 to 6.50), wanted at most 1.5: MISSED"));
    }

    #[test]
    fn verdict_mentions_runs_that_miss_the_goal() {
        let at_least = |bound, runs: &[f64]| {
            Goal::at_least(bound, "a".into(), Spread::of(runs.iter().copied())).unwrap()
        };
        let at_most = |bound, runs: &[f64]| {
            Goal::at_most(bound, "a".into(), Spread::of(runs.iter().copied())).unwrap()
        };
        let not_in_every_run = "reached by the median, not in every run";
        for (goal, said) in [
            (at_least(2.0, &[2.0, 2.5, 3.0]), "reached"),
            (at_least(2.0, &[1.9, 2.5, 3.0]), not_in_every_run),
            (at_least(2.0, &[1.0, 1.9, 3.0]), "MISSED"),
            (at_most(2.0, &[1.0, 1.5, 2.0]), "reached"),
            (at_most(2.0, &[1.0, 1.5, 2.1]), not_in_every_run),
            (at_most(2.0, &[1.0, 2.1, 2.2]), "MISSED"),
        ] {
            assert_eq!(goal.said(), said, "{goal:?}");
            assert!(goal.line().ends_with(said), "{}", goal.line());
        }
    }

    #[test]
    fn json_contains_every_run() {
        let json = serde_json::to_value(report()).unwrap();
        let row = &json["rows"][0];
        assert_eq!(
            (&row["target"], &row["clients"]),
            (&"etcd".into(), &1.into())
        );
        assert_eq!(row["runs"].as_array().unwrap().len(), 2);
        assert_eq!(row["runs"][1]["calls"], 200);
        assert_eq!(json["machine"]["cores"], 2);
        assert_eq!(json["goals"][0]["met"], true);
    }
}
