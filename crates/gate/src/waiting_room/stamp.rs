//! Tells a trial visit which gate it has met, and what its request lacked on the way.

use std::net::SocketAddr;

use axum::http::{HeaderMap, HeaderValue};

use super::WaitingRoom;
use crate::admission::HOLD;
use crate::request::{TargetHeaders, host, is_from_balancer};
use crate::trials::{TRIAL, trial_proof};

impl WaitingRoom {
    /// Returns the header for the answer to a request of a trial. `question` names the headers that
    /// a proxy sends if it asks about the request.
    pub(crate) async fn stamp_trial(
        &self,
        peer: Option<SocketAddr>,
        headers: &HeaderMap,
        question: Option<&TargetHeaders>,
    ) -> Option<HeaderValue> {
        let secret = self.trials.of(headers)?;
        if self.trials.shown(headers).is_none() {
            return format!("proof={}", trial_proof(secret)).try_into().ok();
        }
        // The visit names the host that it has opened, and may ask for the longest hold.
        let visit = headers.get(TRIAL).and_then(|it| it.to_str().ok());
        let (opened, wish) = visit.and_then(|it| it.split_once(' ')).unwrap_or_default();
        if wish == "hold" {
            tokio::time::sleep(HOLD).await;
        }
        // The visit never sees the answer to a proxy's first question, so later ones tell of it.
        let fault = self
            .trials
            .keep_fault(secret, self.fault(peer, headers, question, opened));
        let sessions = self.status_cache.get().map(|it| it.queue.lease.in_use);
        let mut stamp = form_urlencoded::Serializer::new(String::new());
        stamp
            .append_pair(
                "gate",
                self.admission.front_end().map_or("", |it| it.name()),
            )
            .append_pair("pool", &self.pool)
            .append_pair("region", &self.region_name)
            .extend_pairs(sessions.map(|it| ("sessions", it.to_string())))
            .append_pair("nonce", &fastrand::u64(..).to_string())
            .extend_pairs(fault.map(|it| ("fault", it)))
            .extend_pairs(self.inspect(peer, headers, opened))
            .extend_keys_only::<_, &str>(is_from_balancer(headers).then_some("forwarded"))
            .extend_keys_only::<_, &str>(question.map(|_| "asked"));
        stamp.finish().try_into().ok()
    }

    /// Returns a fault that harms only some users, and so would let the visit pass.
    fn fault(
        &self,
        peer: Option<SocketAddr>,
        headers: &HeaderMap,
        question: Option<&TargetHeaders>,
        opened: &str,
    ) -> Option<String> {
        let is_proxied = question.is_some() || is_from_balancer(headers);
        if let Some(proxy) = self.untrusted(peer).filter(|_| is_proxied) {
            return Some(format!(
                "the gate doesn't trust the proxy at {proxy}; add it to `trusted_proxies`"
            ));
        }
        let needed = question
            .into_iter()
            .flat_map(|it| [it.uri.as_str(), it.method.as_str()]);
        let mut needed = needed.chain(question.map(|_| "x-forwarded-for"));
        if let Some(name) = needed.find(|it| !headers.contains_key(*it)) {
            return Some(format!(
                "the proxy asks the gate without {name}; set that header, as the shipped file does"
            ));
        }
        let name = |host: &str| {
            host.split(':')
                .next()
                .unwrap_or_default()
                .to_ascii_lowercase()
        };
        let named = question.and_then(|it| headers.get(&it.host)?.to_str().ok());
        let seen = named.unwrap_or_else(|| host(headers));
        let is_other = !opened.is_empty() && name(seen) != name(opened);
        (is_other && self.requests.load().tells_hosts_apart()).then(|| {
            format!("the gate's rules see the host {seen:?}; let the proxy pass the user's Host on")
        })
    }
}
