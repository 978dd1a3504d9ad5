//! The figures of a run and its verdict.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use check::history::{Answer, Record};
use check::{Limits, Rule, Subject, progress};
use serde::Serialize;

use crate::nemesis::Findings;

/// Nanoseconds in a second.
pub const SECOND: u64 = 1_000_000_000;

/// Facts about a run that its history doesn't have.
pub struct RunFacts {
    pub seed: u64,
    pub nodes: u64,
    /// Description of the network.
    pub network: &'static str,
    pub not_tested: Vec<String>,
    pub files: PathBuf,
    /// When the load paused. Later gaps in the service don't count.
    pub load_end_ns: u64,
    pub packets_dropped: u64,
    pub findings: Findings,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    Passed,
    /// No violation was found, but some checks were given up. This is not a success.
    Undecided,
    Failed,
}

impl Verdict {
    /// Exit status of the program: 0 only for a run that passed.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Undecided | Self::Failed => 1,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Passed => "passed",
            Self::Undecided => "undecided: no violation found, but some checks were given up",
            Self::Failed => "FAILED",
        })
    }
}

#[derive(Debug, Default, Serialize)]
pub struct Summary {
    pub seed: u64,
    pub nodes: u64,
    /// Duration of the run.
    pub seconds: u64,
    /// Number of requests by outcome.
    pub operations: BTreeMap<&'static str, u64>,
    /// Number of faults by kind.
    pub faults: BTreeMap<String, u64>,
    pub network: &'static str,
    /// Faults that this run could not make, with the reason.
    pub not_tested: Vec<String>,
    /// Packets that were blocked or lost. On loopback: chunks of TCP streams, counted at every attempt.
    pub packets_dropped: u64,
    /// Nodes with a damaged file that refused to start.
    pub damaged_refused: u64,
    /// Nodes with a damaged file that started.
    pub damaged_unharmed: u64,
    /// Terms in which a node led.
    pub leaders: u64,
    /// Longest time in which no request was carried out.
    pub longest_gap_ms: u64,
    /// Start of that gap.
    pub longest_gap_at_ms: u64,
    /// Time from the end of each round of faults to the next request carried out, in ascending order.
    pub recoveries_ms: Vec<u64>,
    /// How much the checkers of the order and of sharing had to compare.
    pub judged: BTreeMap<&'static str, u64>,
    /// Broken guarantees.
    pub violations: Vec<String>,
    /// Checks that were given up.
    pub undecided: Vec<String>,
    /// Directory with the history and the nodes' logs.
    pub files: PathBuf,
}

impl Summary {
    /// Computes the figures, and checks the history.
    pub fn new(facts: RunFacts, records: &[Record], limits: &Limits) -> Self {
        let mut summary = Self {
            seed: facts.seed,
            nodes: facts.nodes,
            network: facts.network,
            not_tested: facts.not_tested,
            packets_dropped: facts.packets_dropped,
            damaged_refused: facts.findings.damaged_refused,
            damaged_unharmed: facts.findings.damaged_unharmed,
            violations: facts.findings.violations,
            files: facts.files,
            ..Self::default()
        };
        let (mut served, mut end_ns) = (Vec::new(), 0);
        for record in records {
            match record {
                Record::Operation(operation) => {
                    let outcome = outcome(&operation.answer);
                    *summary.operations.entry(outcome).or_default() += 1;
                    end_ns = end_ns.max(operation.return_ns);
                    if operation.carried_out() && operation.return_ns <= facts.load_end_ns {
                        served.push(operation.return_ns);
                    }
                }
                Record::Fault(fault) if fault.begins => {
                    *summary.faults.entry(fault.kind.clone()).or_default() += 1;
                }
                Record::Leads(_) => summary.leaders += 1,
                _ => {}
            }
        }
        summary.seconds = end_ns / SECOND;
        served.sort_unstable();
        let gaps = served.windows(2).map(|two| (two[1] - two[0], two[0]));
        let (gap_ns, gap_at_ns) = gaps.max().unwrap_or((end_ns, 0));
        summary.longest_gap_ms = gap_ns / 1_000_000;
        summary.longest_gap_at_ms = gap_at_ns / 1_000_000;
        summary.recoveries_ms = progress::recoveries(records)
            .into_iter()
            .filter_map(|recovery| Some((recovery.served_ns? - recovery.healed_ns) / 1_000_000))
            .collect();
        summary.recoveries_ms.sort_unstable();
        let (violations, judged) = check::judge_and_count(records, limits);
        let of_users = |it: &&Subject| it.needs_census() || **it == Subject::Admissions;
        let subjects = Subject::ALL.iter().filter(of_users);
        summary.judged = subjects.map(|&it| (it.text(), judged.of(it))).collect();
        for violation in violations {
            let list = match violation.rule {
                Rule::Undecided => &mut summary.undecided,
                _ => &mut summary.violations,
            };
            list.push(violation.to_string());
        }
        summary
    }

    /// Rows of the table that people see.
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        let recovery = |percent: usize| {
            let last = self.recoveries_ms.len().saturating_sub(1);
            let at = (self.recoveries_ms.len() * percent / 100).min(last);
            self.recoveries_ms.get(at).copied().unwrap_or(0)
        };
        vec![
            ("seed", self.seed.to_string()),
            ("duration", format!("{} s", self.seconds)),
            ("requests", counts(&self.operations)),
            ("faults", counts(&self.faults)),
            ("nodes", self.nodes.to_string()),
            ("network", self.network.to_owned()),
            ("not tested here", self.not_tested.join("; ")),
            ("packets dropped", self.packets_dropped.to_string()),
            (
                "nodes with damaged files",
                format!(
                    "{} refused to start, {} started without loss",
                    self.damaged_refused, self.damaged_unharmed
                ),
            ),
            ("terms with a leader", self.leaders.to_string()),
            (
                "longest gap in service",
                format!(
                    "{} ms, from second {}",
                    self.longest_gap_ms,
                    self.longest_gap_at_ms / 1_000
                ),
            ),
            (
                "recovery after faults",
                format!(
                    "{} times: median {} ms, longest {} ms",
                    self.recoveries_ms.len(),
                    recovery(50),
                    recovery(100)
                ),
            ),
            ("files", self.files.display().to_string()),
        ]
    }

    pub fn verdict(&self) -> Verdict {
        match (self.violations.is_empty(), self.undecided.is_empty()) {
            (false, _) => Verdict::Failed,
            (true, false) => Verdict::Undecided,
            (true, true) => Verdict::Passed,
        }
    }

    /// Returns the verdict and all figures as JSON.
    pub fn json(&self) -> Result<String, String> {
        #[derive(Serialize)]
        struct Json<'a> {
            verdict: Verdict,
            #[serde(flatten)]
            figures: &'a Summary,
        }
        let json = Json {
            verdict: self.verdict(),
            figures: self,
        };
        serde_json::to_string_pretty(&json).map_err(|e| e.to_string())
    }

    /// Violations and undecided checks, each with the verdict that it leads to.
    pub fn complaints(&self) -> impl Iterator<Item = (Verdict, &String)> {
        let violations = self.violations.iter().map(|why| (Verdict::Failed, why));
        let undecided = self.undecided.iter();
        violations.chain(undecided.map(|why| (Verdict::Undecided, why)))
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, value) in self.rows() {
            if !value.is_empty() {
                writeln!(f, "{name:<30} {value}")?;
            }
        }
        for (subject, count) in &self.judged {
            writeln!(f, "{:<30} {count} {subject}", "judged")?;
        }
        writeln!(f, "{:<30} {}", "verdict", self.verdict())?;
        for (_, complaint) in self.complaints() {
            writeln!(f, "  {complaint}")?;
        }
        Ok(())
    }
}

fn counts<K: fmt::Display>(counts: &BTreeMap<K, u64>) -> String {
    let each = counts.iter().map(|(name, count)| format!("{name} {count}"));
    each.collect::<Vec<_>>().join(", ")
}

fn outcome(answer: &Answer) -> &'static str {
    match answer {
        Answer::Refused(_) => "refused",
        Answer::Failed(_) => "not carried out",
        Answer::Unknown(_) => "unknown",
        _ => "answered",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_run_without_violations_and_undecided_checks_passes() {
        let some = || vec!["a search was given up".to_owned()];
        let none = Vec::new;
        let cases = [
            (none(), none(), Verdict::Passed),
            (none(), some(), Verdict::Undecided),
            (some(), none(), Verdict::Failed),
            (some(), some(), Verdict::Failed),
        ];
        for (violations, undecided, verdict) in cases {
            let summary = Summary {
                violations,
                undecided,
                ..Summary::default()
            };
            assert_eq!(summary.verdict(), verdict);
            assert_eq!(verdict.exit_code() == 0, verdict == Verdict::Passed);
            let printed: serde_json::Value =
                serde_json::from_str(&summary.json().unwrap()).unwrap();
            assert_eq!(printed["verdict"], serde_json::to_value(verdict).unwrap());
        }
    }

    #[test]
    fn text_names_undecided_checks() {
        let summary = Summary {
            undecided: vec!["too many steps".to_owned()],
            ..Summary::default()
        };
        let text = summary.to_string();
        assert!(
            text.contains("verdict                        undecided"),
            "{text}"
        );
        assert!(text.contains("too many steps"), "{text}");
    }
}
