//! The gate's metrics.

use std::sync::OnceLock;
use std::time::{SystemTime, UNIX_EPOCH};

use monitoring::{Description, Metrics};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use crate::admission::{CachedStatus, Observed};
use crate::user_status::State;

/// How a request reached the gate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EntryPoint {
    /// The gate is the portal's proxy.
    Proxy,
    /// A proxy asks whether to let a request through, and reads only the status of the answer.
    Auth,
    /// The same proxy asks what to answer a user who isn't in.
    Wait,
    /// A proxy asks whether to let a request through, and otherwise passes the gate's answer on.
    Forward,
    /// Envoy asks whether to let a request through.
    Envoy,
    /// A browser shows the waiting page, or polls from it.
    Page,
    /// An app uses the API.
    Api,
    /// A portal uses the session API.
    Portal,
}

impl EntryPoint {
    /// Name in metrics and in the log.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Proxy => "proxy",
            Self::Auth => "auth",
            Self::Wait => "wait",
            Self::Forward => "forward",
            Self::Envoy => "envoy",
            Self::Page => "page",
            Self::Api => "api",
            Self::Portal => "portal",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    entry_point: &'static str,
    state: &'static str,
}

/// Answers to users since the gate started, by entry point and state. Clones share the counts.
#[derive(Debug, Clone, Default)]
pub struct AnswerCounts {
    all: Family<Labels, Counter>,
    /// The counters of seated users, by entry point. The family has a lock that all threads share.
    seated: [OnceLock<Counter>; EntryPoint::Portal as usize + 1],
}

impl AnswerCounts {
    /// Counts an answer to a user.
    pub fn count(&self, entry: EntryPoint, state: &'static str) {
        let entry_point = entry.name();
        let counter = || self.all.get_or_create(&Labels { entry_point, state });
        match self
            .seated
            .get(entry as usize)
            .filter(|_| state == State::Seated.name())
        {
            Some(seated) => seated.get_or_init(|| counter().clone()).inc(),
            None => counter().inc(),
        };
    }
}

/// Describes all metrics, for the book.
pub fn descriptions() -> Vec<Description> {
    let metrics = metrics(["", ""], &AnswerCounts::default(), None, None, &[], None);
    metrics.descriptions().to_vec()
}

/// Returns the current metrics of the gate of a pool and region.
pub fn metrics(
    [pool, region]: [&str; 2],
    answers: &AnswerCounts,
    status: Option<&CachedStatus>,
    certificate_expires: Option<SystemTime>,
    ignored_tokens: &[(&'static str, u64)],
    observed: Option<&Observed>,
) -> Metrics {
    let mut to = Metrics::new("preau_gate");
    let info = [env!("CARGO_PKG_VERSION"), pool, region].map(Into::into);
    to.gauges(
        "info",
        ["version", "pool", "region"],
        "Version, pool and region of the gate; the value is always 1",
        [(info, 1.0)],
    );
    let queue = status.map(|status| &status.queue);
    to.gauge(
        "coordinator_connected",
        "1 if the coordinator answered the last report, else 0",
        // An observer holds no lease, and must not raise the alert for gates that are cut off.
        observed
            .is_none()
            .then(|| f64::from(queue.is_some_and(|queue| queue.lease.connected))),
    );
    let mut gauge = |name, help, figure: Option<u64>| {
        to.gauge(name, help, figure.unwrap_or(0) as f64);
    };
    gauge(
        "queue_users",
        "Users in this gate's queue",
        queue.map(|queue| queue.waiting),
    );
    gauge(
        "slots",
        "Slots that the gate may use now",
        queue.map(|queue| queue.lease.slots),
    );
    gauge(
        "in_use_slots",
        "Slots of users who are in or whose turn has come, plus preau_gate_held_slots",
        queue.map(|queue| queue.lease.in_use),
    );
    gauge(
        "reserve_slots",
        "Slots that the gate may use while it is cut off from the cluster",
        queue.map(|queue| queue.reserve),
    );
    gauge(
        "held_slots",
        "Slots in use without a user, because other gates may still honour their seats",
        status.map(|status| status.held),
    );
    gauge(
        "reachable_peers",
        "Other gates of the region that answer this one",
        status.map(|status| status.peers.0),
    );
    gauge(
        "unreachable_peers",
        "Other gates of the region that have a lease and don't answer this one",
        status.map(|status| status.peers.1),
    );
    to.add(
        "answers",
        &["entry_point", "state"],
        "Answers to users, by entry point and state",
        answers.all.clone(),
    );
    let expires = certificate_expires.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
    to.gauge(
        "certificate_expiry_timestamp_seconds",
        "When the first of the gate's certificates and authorities expires, as a Unix time",
        expires.map(|at| at.as_secs_f64()),
    );
    to.counters(
        "ignored_identity_tokens",
        ["reason"],
        "Identity tokens that gave no identity or no class, by reason: signature, algorithm, \
         unknown-key, expired, not-yet-valid, issuer, audience, missing-claim, malformed, \
         too-long, rate-limit or no-class-claim",
        ignored_tokens
            .iter()
            .map(|&(reason, count)| ([reason.into()], count as f64)),
    );
    to.dropped_log_lines();
    add_observed(&mut to, observed);
    to
}

fn add_observed(to: &mut Metrics, observed: Option<&Observed>) {
    to.gauge(
        "observed_sessions",
        "Sessions now, at a gate that observes",
        observed.map(|seen| seen.sessions as f64),
    );
    to.gauge(
        "observed_peak_sessions",
        "Most sessions at a time since the gate began to observe",
        observed.map(|seen| seen.peak as f64),
    );
    to.counters(
        "observed_waiting_users",
        [],
        "Users who would have waited",
        observed.map(|seen| ([], seen.would_wait as f64)),
    );
    let requests = observed.into_iter().flat_map(|seen| &seen.requests);
    to.counters(
        "observed_requests",
        ["kind", "outcome"],
        "Requests at a gate that observes, by kind and by what it would have done",
        requests.map(|(labels, count)| (labels.map(Into::into), *count as f64)),
    );
}
