//! `preau doctor`: finds what is wrong with this machine and the cluster, and says what to do.
//!
//! - `machine`: this machine's clock, and its node: settings, certificates, disk and open files
//! - `nodes`: every node of the cluster, as this machine sees it
//! - `predecessor`: the slots of a lost cluster that this account has used
//! - `trial`: a user's whole way through the real proxy
//! - `bundle`: the report for a colleague

mod bundle;
mod machine;
mod nodes;
mod predecessor;
#[cfg(test)]
mod tests;
mod trial;

use std::path::PathBuf;

use admin::cluster;
use admin::cluster::Identity;
use admin::diagnosis::{Finding, Severity};
use admin::failure::Failure;
use admin::output::limits::RegionLimits;
use admin::output::{Output, private};
use admin::toml_file;
use axum::http::Uri;
use serde::Serialize;

use crate::serve::config;
use crate::service;

/// Check this machine and the cluster, and say what to repair first.
///
/// It first checks that users get in and stay in. Then it looks for causes: the problems that gates
/// report, a cluster that doesn't commit, nodes that lag, slots in dead leases, and pauses.
///
/// With --config, it also checks the node on this
/// machine: its settings and certificates, its limit of open files, and how long its disk takes to
/// sync. It changes no setting.
///
/// With --url, it makes a trial visit through your balancer and proxy: it waits although there is
/// room, polls, enters and leaves, until it has met every gate. Only an operator may do so.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
The exit code is 1 if something is wrong, and otherwise 0, also after advice on a doubtful setting.

Examples:
  preau doctor
  sudo preau doctor --config /etc/preau/node.toml
  preau doctor --url https://ent.example
  preau doctor --url https://ent.example --link
  preau doctor --bundle report.json")]
pub struct Args {
    /// Configuration file of the node on this machine. Without --nodes, the command asks only this node.
    #[arg(short, long, value_name = "FILE")]
    config: Option<String>,
    /// Address of the portal, as users open it.
    #[arg(long, value_name = "URL", value_parser = trial::parse_url)]
    url: Option<Uri>,
    /// Also print a link that makes your own browser wait, for the next 15 minutes.
    #[arg(long, requires = "url")]
    link: bool,
    /// Also write a report for a colleague who helps you. It has the status, the settings and the last changes, but no keys and
    /// no names of people.
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Clone, Default, Serialize)]
struct Report {
    /// Worst first.
    findings: Vec<Finding>,
    /// Settings that are mistakes at most portals, and meant at some. They don't fail the command.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    advice: Vec<Finding>,
    /// Completed checks, with their figures.
    checked: Vec<String>,
    /// Checks that were not possible, and why.
    not_checked: Vec<String>,
    /// Why users wait in regions that work as they should.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waiting: Vec<String>,
    /// The same for programs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    limits: Vec<RegionLimits>,
    /// The link to a trial visit.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    /// Whether the report lacks proof that the cluster commits and that gates report.
    #[serde(skip)]
    is_incomplete: bool,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    if args.link {
        private::stdout()?;
    }
    let mut report = Report::default();
    let mut flags = args.cluster.clone();
    machine::check_clock(&mut report);
    if let Some(path) = &args.config {
        match toml_file::load(Some(path), |text| config::read(text, &Default::default())) {
            Ok(settings) => {
                machine::check_node(&settings.node, &mut report);
                if let Err(why) = service::NODE.check(Some(path)) {
                    report.failed(&why, "Let the service read its files.");
                }
                let node = settings.node;
                let address = node.advertise.unwrap_or_else(|| node.listen.to_string());
                let identity = |it: node::Tls| Identity::new(it.ca, it.cert, it.key, it.peer_name);
                flags = flags.beside(address, node.tls.map(identity));
            }
            Err(why) => report.failed(&why, "Correct the file."),
        }
    }
    let own = flags.options().ok().and_then(|it| it.connector.tls);
    if let Some(why) = own.and_then(|it| it.credentials().problem()) {
        report.error(why, "Make a new certificate: preau cert new --help");
    }
    let cluster = match flags.cluster() {
        Ok(cluster) => Some(cluster),
        Err(why) => {
            report.failed(&why, "Correct the flag, or its environment variable.");
            None
        }
    };
    let status = match &cluster {
        Some(cluster) => nodes::check(cluster, &mut report).await,
        None => None,
    };
    if let Some((cluster, status)) = cluster.as_ref().zip(status.as_ref()) {
        predecessor::check(&flags, cluster, status, &mut report).await;
    }
    let mut link = None;
    if let Some((cluster, url)) = cluster.as_ref().zip(args.url.as_ref()) {
        link = trial::check(cluster, url, &mut report)
            .await
            .filter(|_| args.link);
    }
    report.findings.sort_by_key(|finding| finding.severity);
    if let Some(path) = &args.bundle {
        let changes = match &cluster {
            Some(cluster) if status.is_some() => bundle::recent_changes(cluster).await,
            _ => Vec::new(),
        };
        let settings = args.config.as_deref().map(bundle::settings).transpose();
        bundle::write(path, &report, status, settings.unwrap_or(None), changes)?;
    }
    // After the bundle, which has no secrets.
    report.link = link;
    output.show(&report, Report::text)?;
    match report.findings.len() {
        0 => Ok(()),
        1 => Err(Failure::operation("1 problem found")),
        count => Err(Failure::operation(format!("{count} problems found"))),
    }
}

impl Report {
    fn error(&mut self, problem: impl Into<String>, action: impl Into<String>) {
        self.add(Severity::Error, problem.into(), action.into());
    }

    fn warning(&mut self, problem: impl Into<String>, action: impl Into<String>) {
        self.add(Severity::Warning, problem.into(), action.into());
    }

    /// Adds an error with its own hint, or with `action` if it has none.
    fn failed(&mut self, why: &Failure, action: &str) {
        let (problem, hint) = why.problem_and_hint();
        self.error(problem, hint.unwrap_or(action));
    }

    /// Notes a missing check without which no one can say that all is well.
    fn skipped(&mut self, what: &str) {
        self.not_checked.push(what.into());
        self.is_incomplete = true;
    }

    fn add(&mut self, severity: Severity, problem: String, action: String) {
        self.findings.push(Finding {
            severity,
            problem,
            action,
        });
    }

    fn text(&self) -> String {
        let link = self
            .link
            .iter()
            .map(|it| format!("To see it yourself, open: {it}"));
        let notes = self.waiting.iter().cloned().chain(link);
        self.verdict() + &String::from_iter(notes.map(|it| format!("\n{it}")))
    }

    fn verdict(&self) -> String {
        let all = self.findings.iter().chain(&self.advice);
        let mut text = Vec::from_iter(all.map(|it| it.text() + "\n")).join("\n");
        if self.findings.is_empty() {
            let verdict = match (self.advice.is_empty(), self.is_incomplete) {
                (false, _) => "\nNo step failed, but read the warnings above",
                (true, true) => "No problem found",
                (true, false) => "All is well",
            };
            let mut line = format!("{text}{verdict}. Checked: {}.", self.checked.join(", "));
            if !self.not_checked.is_empty() {
                line += &format!(" Not checked: {}.", self.not_checked.join(", "));
            }
            return line;
        }
        for what in &self.not_checked {
            text += &format!("\nNot checked: {what}");
        }
        text
    }
}
