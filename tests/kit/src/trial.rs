//! Reads the result of a trial visit from the JSON of `preau doctor --url`.

use serde_json::Value;

/// Returns what the visit has checked, or the problems that it has found.
pub fn outcome(report: &Value) -> Result<String, String> {
    let findings = report["findings"].as_array().unwrap().iter();
    let findings = findings.filter(|it| it["problem"].as_str().unwrap().contains("trial visit"));
    match String::from_iter(findings.map(ToString::to_string)) {
        none if none.is_empty() => Ok(format!("{} {}", report["checked"], report["not_checked"])),
        some => Err(some),
    }
}

/// Checks that an outcome is of the wanted kind, and has its words.
#[track_caller]
pub fn check(found: Result<String, String>, wanted: Result<&str, &str>) {
    match (&found, wanted) {
        (Ok(said), Ok(words)) | (Err(said), Err(words)) if said.contains(words) => {}
        _ => panic!("{found:?} instead of {wanted:?}"),
    }
}
