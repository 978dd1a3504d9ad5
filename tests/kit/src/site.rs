//! Constants and helpers for the tests of gates, on real processes and in the simulation.

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use crate::http::get;
use crate::wait::eventually;

/// The pool of the site's budget.
pub const POOL: &str = "ent";
/// The region of its gates.
pub const REGION: &str = "normandie";
/// Name of the gate's cookie before a portal on plain HTTP.
pub const COOKIE_NAME: &str = "preau-ent";

/// Header by which the portal's login identifies people.
pub const IDENTITY_HEADER: &str = "x-preau-identity";
/// Secret that signs its tokens.
pub const IDENTITY_SECRET: &str = "a secret that the login and the gates share";

/// The secret with which the portal calls the session API.
pub const PORTAL_SECRET: &str = "portal-0123456789abcdef0123456789abcdef";
/// The origin to which gates send that portal's users back.
pub const PORTAL_URL: &str = "https://ent.example";

/// Settings of a gate whose users share an address, and poll more often than the page would.
pub const HIGH_RATES: &str = "[limits.rates]\nticket_per_s = 1_000\naddress_per_s = 1_000";

/// The shipped rules for CAS, SAML, OpenID Connect and Moodle.
pub const RULES: [&str; 4] = [
    include_str!("../../../deploy/rules/cas.toml"),
    include_str!("../../../deploy/rules/saml.toml"),
    include_str!("../../../deploy/rules/oidc.toml"),
    include_str!("../../../deploy/rules/moodle.toml"),
];
/// A page of a quiz in Moodle.
pub const QUIZ: &str = "/mod/quiz/attempt.php?attempt=1";
/// Moodle's logout.
pub const LOG_OUT: &str = "/login/logout.php?sesskey=1";
/// Time for which a session stays open after the last page of its logout.
pub const LOGOUT: Duration = Duration::from_secs(20);

/// Returns an identity token of the portal's login.
pub fn identity(person: &str, profile: &str) -> String {
    let exp = UNIX_EPOCH.elapsed().unwrap() + Duration::from_secs(600);
    let claims = serde_json::json!({ "sub": person, "exp": exp.as_secs(), "profile": profile });
    crate::jwt::by_secret(IDENTITY_SECRET, None, &claims)
}

/// Lets a stopped gate find that its machine has rebooted: its lease file gets another clock's id.
pub fn note_reboot(lease_file: &Path) {
    let file = std::fs::read_to_string(lease_file).unwrap();
    let (content, _checksum) = file.trim_end().rsplit_once('\n').unwrap();
    let (head, tail) = content.split_once(r#""clock":""#).unwrap();
    let content = format!(r#"{head}"clock":"earlier-{tail}"#);
    let checksum = crc32c::crc32c(content.as_bytes());
    std::fs::write(lease_file, format!("{content}\n{checksum}\n")).unwrap();
}

/// Returns a gate's metric, by its name without the prefix.
pub async fn metric(admin_port: u16, name: &str) -> Option<u64> {
    let answer = get(&format!("http://127.0.0.1:{admin_port}/metrics"), &[])
        .await
        .ok()?;
    let start = format!("preau_gate_{name} ");
    let value = answer
        .text()
        .lines()
        .find_map(|line| line.strip_prefix(&start))?;
    value.trim_end_matches(".0").parse().ok()
}

/// Waits until `/readyz` of a gate answers with a status.
pub async fn wait_for_readyz(admin_port: u16, wanted: u16) {
    let url = format!("http://127.0.0.1:{admin_port}/readyz");
    eventually("the status of /readyz", async || {
        let answer = get(&url, &[]).await?;
        let said = format!("{}: {}", answer.status, answer.text());
        (answer.status == wanted).then_some(()).ok_or(said)
    })
    .await;
}
