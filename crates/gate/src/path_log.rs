//! Names the paths of refused programs in the log, so that the operator can write their rules.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::address::is_near;

/// Time before the log names the same path again.
const REPEAT_AFTER: Duration = Duration::from_secs(600);
/// Most paths in that time. A scanner can so hide others for a while, but not fill the log.
const MAX_PATHS: usize = 100;
const MAX_PATH_CHARS: usize = 200;
/// A word of this length with a digit, or of twice the length, may be a token.
const SECRET_CHARS: usize = 16;

/// Parts of the paths that servers call for a login or a logout.
const LOGIN_WORDS: &str = "validate /token userinfo introspect jwks openid metadata backchannel";
/// Scripts behind which an application has all of its pages, without their extension.
const FRONT_SCRIPTS: [&str; 4] = ["index", "default", "doku", "app"];

/// The paths that the log has named lately.
#[derive(Debug, Default)]
pub struct PathLog(Mutex<BTreeMap<String, Duration>>);

impl PathLog {
    /// Returns a path as the log may show it, if it is time to.
    pub fn due(&self, path: &str, now: Duration) -> Option<String> {
        let path = without_secrets(path);
        let mut named = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        named.retain(|_, at| now < *at + REPEAT_AFTER);
        let is_due = named.len() < MAX_PATHS && !named.contains_key(&path);
        is_due.then(|| {
            named.insert(path.clone(), now);
            path
        })
    }
}

/// Returns a path as operators may read it, if the portal's own server has probably called it. A
/// full portal also refuses scanners and monitors, and should. `sender` is set for a submission:
/// monitors only read.
pub fn path_of_server(path: &str, sender: Option<IpAddr>) -> Option<String> {
    let path = path.split(['?', ';']).next().unwrap_or_default();
    let lower = path.to_ascii_lowercase();
    let is_login = LOGIN_WORDS.split(' ').any(|word| lower.contains(word));
    (is_login || sender.is_some_and(is_near) && path != "/").then(|| without_secrets(path))
}

/// Says how a server that calls a path can reach a full portal. A rule includes the paths below its
/// own, so one for a folder or for `index.php` would let every user past the queue.
pub fn cure_for_server(path: &str) -> &'static str {
    let last = path.rsplit('/').next().unwrap_or_default();
    let stem = last.split('.').next().unwrap_or_default();
    match stem.is_empty() || FRONT_SCRIPTS.iter().any(|it| it.eq_ignore_ascii_case(stem)) {
        true => "let it call the portal's own address, because users' pages are there too",
        false => "give it a bypass rule, with the server's `networks` if users open the path too",
    }
}

/// Drops the query and path parameters, and masks the segments that look like tokens.
pub fn without_secrets(path: &str) -> String {
    let is_secret = |word: &str| {
        let has_digit = word.contains(|c: char| c.is_ascii_digit());
        word.len()
            >= if has_digit {
                SECRET_CHARS
            } else {
                2 * SECRET_CHARS
            }
    };
    let path = path.split(['?', ';']).next().unwrap_or_default();
    let segments = path.split('/').map(|segment| {
        let mut words = segment.split('.');
        if words.any(is_secret) { "…" } else { segment }
    });
    let path = Vec::from_iter(segments).join("/");
    path.chars().take(MAX_PATH_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_has_the_whole_path_but_no_secret() {
        let saml = "/simplesaml/module.php/saml/sp/saml2-logout.php/default-sp";
        for (path, shown) in [
            (
                "/cas/p3/serviceValidate?ticket=ST-1",
                "/cas/p3/serviceValidate",
            ),
            (saml, saml),
            ("/cas/login;jsessionid=A1", "/cas/login"),
            ("/file.php/0f3a9c01d2b44e7a8/a.pdf", "/file.php/…/a.pdf"),
            ("/ical/123e4567-e89b-12d3-a456-426614174000.ics", "/ical/…"),
        ] {
            assert_eq!(without_secrets(path), shown);
        }
    }

    #[test]
    fn calls_for_a_login_or_from_nearby_are_the_portals_own() {
        let is_own = |path, from: &str| path_of_server(path, from.parse().ok()).is_some();
        assert!(is_own("/cas/serviceValidate", "192.0.2.1") && is_own("/cron.php", "10.0.0.1"));
        assert!(!is_own("/wp-admin?token", "192.0.2.1") && !is_own("/?a", "10.0.0.1"));
    }

    #[test]
    fn no_rule_is_advised_for_a_path_with_the_users_pages() {
        let has_rule = |path| cure_for_server(&without_secrets(path)).contains("rule");
        for path in [
            "/",
            "/?_task=mail",
            "/;a=1",
            "/.//",
            "/mail/",
            "/Index.php?a",
            "/doku.php",
        ] {
            assert!(!has_rule(path), "{path}");
        }
        for path in ["/cas/serviceValidate", "/cron.php", "/index.php/api/token"] {
            assert!(has_rule(path), "{path}");
        }
    }

    #[test]
    fn log_names_a_path_once_in_ten_minutes_and_a_scan_in_part() {
        let (log, at) = (PathLog::default(), Duration::from_secs);
        assert_eq!(log.due("/token?a", at(0)), Some("/token".into()));
        assert_eq!(log.due("/token?b", at(599)), None);
        let named = (0..1_000).filter_map(|nth| log.due(&format!("/{nth}"), at(599)));
        assert_eq!(named.count(), MAX_PATHS - 1);
        assert!(log.due("/token", at(600)).is_some());
    }
}
