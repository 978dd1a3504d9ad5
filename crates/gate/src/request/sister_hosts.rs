//! Notices that browsers visit several hosts of one domain, which should share the gate's cookie.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, PoisonError};

/// Most browsers in the table of last hosts. A full table is emptied.
const MAX_DEVICES: usize = 4_096;
/// Most domains that the log suggests. Users choose the host.
const MAX_DOMAINS: usize = 16;
/// Longest value of `cookie.domain`, and room for a host below it.
const MAX_HOST_BYTES: usize = 128;

/// The hosts that browsers have opened.
#[derive(Debug, Default)]
pub struct SisterHosts(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    last_hosts: HashMap<u64, String>,
    suggested: BTreeSet<String>,
}

impl SisterHosts {
    /// Notes a page that a browser opens. Returns a domain to suggest, the first time.
    pub fn note(&self, device: u64, host: &str) -> Option<String> {
        let host = host.split(':').next()?.trim_end_matches('.');
        let is_name = host.len() <= MAX_HOST_BYTES
            && host
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-.".contains(c))
            && !host.ends_with(|c: char| c.is_ascii_digit());
        let host = is_name.then(|| host.to_ascii_lowercase())?;
        let seen = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if seen.last_hosts.len() >= MAX_DEVICES {
            seen.last_hosts.clear();
        }
        let last = seen.last_hosts.insert(device, host.clone());
        let domain = common_domain(&last.filter(|last| *last != host)?, &host)?;
        let is_new = seen.suggested.len() < MAX_DOMAINS && seen.suggested.insert(domain.clone());
        is_new.then_some(domain)
    }
}

/// Returns the domain above two hosts, unless it is a top-level one.
fn common_domain(one: &str, other: &str) -> Option<String> {
    let pairs = one.rsplit('.').zip(other.rsplit('.'));
    let mut labels = Vec::from_iter(pairs.map_while(|(one, other)| (one == other).then_some(one)));
    labels.reverse();
    (labels.len() >= 2).then(|| labels.join("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domain_is_suggested_once_when_one_browser_opens_two_of_its_hosts() {
        let hosts = SisterHosts::default();
        for (device, host, domain) in [
            (1, "portal.ent.example", None),
            (1, "PORTAL.ent.example.:8443", None),
            (2, "moodle.ent.example", None),
            (2, "other.example", None),
            (3, "10.0.0.1", None),
            (3, "11.0.0.1", None),
            (1, "a\u{1b}.ent.example", None),
            (1, "cas.ent.example", Some("ent.example")),
            (1, "ent.example", None),
        ] {
            assert_eq!(hosts.note(device, host).as_deref(), domain, "{host}");
        }
    }
}
