//! The report for a colleague: one JSON file, which any editor shows.
//!
//! It has no keys, because nothing here reads one, and no names or addresses of people.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use admin::budget_file::audit_event::Event;
use admin::cluster::Cluster;
use admin::diagnosis::Status;
use admin::failure::Failure;
use admin::output::private;
use admin::output::time::utc_text;
use admin::toml_file;
use api::v1;
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use super::Report;
use crate::serve::config;

/// How far back the changes go.
const CHANGES_OF: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Settings that may name a person.
const PERSONAL: &[&str] = &["first_admin"];

#[derive(Serialize)]
struct Bundle {
    /// In UTC.
    time: String,
    /// Version of this program. The nodes' are in `status`.
    version: &'static str,
    system: System,
    report: Report,
    status: Option<Status>,
    /// Settings in the node's file.
    settings: Option<Settings>,
    /// The last changes of the cluster, if the caller may see them. Newest first.
    changes: Vec<Change>,
}

#[derive(Serialize)]
struct System {
    name: String,
    kernel: String,
    cpus: usize,
    memory: String,
}

/// A change without who made it, from where and why.
#[derive(Serialize)]
pub struct Change {
    time: String,
    what: String,
}

type Settings = BTreeMap<&'static str, String>;

/// Returns the settings of a node's file.
pub fn settings(path: &str) -> Result<Settings, Failure> {
    let given = toml_file::load(Some(path), config::from_file)?;
    let given = given.into_iter().map(|(key, given)| (key, given.value));
    Ok(given.filter(|(key, _)| !PERSONAL.contains(key)).collect())
}

/// Returns the last changes, or none if the caller may not see them.
pub async fn recent_changes(cluster: &Cluster) -> Vec<Change> {
    let since = Timestamp::now().saturating_sub(CHANGES_OF);
    let since_ms = since.map_or(0, Timestamp::as_millisecond);
    let filter = v1::ListAuditRequest {
        since_unix_ms: u64::try_from(since_ms).unwrap_or(0),
        ..v1::ListAuditRequest::default()
    };
    let records = cluster.audit(filter).await.unwrap_or_default();
    let change = |record: v1::AuditRecord| {
        let event = Event::of_record(&record);
        Change {
            time: utc_text(record.unix_ms),
            what: match event.is_about_access {
                true => "a caller's role has changed".into(),
                false => event.what,
            },
        }
    };
    records.into_iter().map(change).collect()
}

/// Writes the file.
pub fn write(
    path: &Path,
    report: &Report,
    status: Option<Status>,
    settings: Option<Settings>,
    changes: Vec<Change>,
) -> Result<(), Failure> {
    let mut report = report.clone();
    for finding in &mut report.findings {
        if finding
            .problem
            .starts_with(admin::diagnosis::CALLER_CERTIFICATE)
        {
            finding.problem = "The certificate of a caller ends.".into();
            finding.action = "Run preau doctor for its name.".into();
        }
    }
    let bundle = Bundle {
        time: Timestamp::now().to_string(),
        version: env!("PREAU_VERSION"),
        system: System::read(),
        report,
        status,
        settings,
        changes,
    };
    let failed = |why: &dyn std::fmt::Display| {
        Failure::operation(format!("can't write {}: {why}", path.display()))
    };
    let text = serde_json::to_string_pretty(&bundle).map_err(|why| failed(&why))?;
    admin::output::stdout::make_way_for(path);
    private::write(path, text.as_bytes()).map_err(|why| failed(&why))?;
    eprintln!("wrote {}; read it before you send it", path.display());
    Ok(())
}

impl System {
    fn read() -> Self {
        /// Returns what follows `field` in a file of the system.
        fn value(path: &str, field: &str) -> String {
            let text = fs::read_to_string(path).unwrap_or_default();
            let value = text.lines().find_map(|line| line.strip_prefix(field));
            value.unwrap_or("unknown").trim().replace('"', "")
        }
        Self {
            name: value("/etc/os-release", "PRETTY_NAME="),
            kernel: value("/proc/sys/kernel/osrelease", ""),
            cpus: std::thread::available_parallelism().map_or(0, Into::into),
            memory: value("/proc/meminfo", "MemTotal:"),
        }
    }
}
