//! Spreads requests over the gates, with the checks, timeouts and retries of `tests/gate/asking/haproxy.cfg`.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::Request;
use axum::response::Response;
use tokio::time::timeout;

use super::links::Links;
use super::plan::{OUTSIDE, Plan, machine_of};
use super::{lock, sleep_ms};

const CHECK_EVERY_MS: u64 = 1_000;
/// Failed checks after which a gate gets no requests.
const FALL: u32 = 2;
const CONNECT_MS: u64 = 1_000;
const ANSWER_MS: u64 = 5_000;

/// Cheap to clone.
#[derive(Clone)]
pub struct Balancer {
    links: Links,
    /// The failed checks of each gate since its last good one.
    failures: Arc<Mutex<Vec<u32>>>,
}

impl Balancer {
    pub fn new(plan: &Plan, links: &Links) -> Self {
        let failures = Arc::new(Mutex::new(vec![FALL; plan.gates.len()]));
        Self {
            links: links.clone(),
            failures,
        }
    }

    /// Checks a gate's readiness, without end.
    pub async fn check(self, at: usize) {
        loop {
            sleep_ms(CHECK_EVERY_MS).await;
            let request = Request::get("/preau/ready")
                .body(Vec::new())
                .expect("a valid request");
            let answer = self.ask(at, request, CHECK_EVERY_MS).await;
            let failures = &mut lock(&self.failures)[at];
            *failures = match answer {
                Some(answer) if answer.status().is_success() => 0,
                _ => *failures + 1,
            };
        }
    }

    /// Returns the first answer of a ready gate that `is_final` accepts, and that gate.
    pub async fn send(
        &self,
        request: &Request<Vec<u8>>,
        is_final: fn(&Response) -> bool,
    ) -> Option<(usize, Response)> {
        let count = lock(&self.failures).len();
        let first = fastrand::usize(..count);
        for at in (first..count).chain(0..first) {
            if lock(&self.failures)[at] < FALL
                && let Some(answer) = self
                    .ask(at, request.clone(), ANSWER_MS)
                    .await
                    .filter(is_final)
            {
                return Some((at, answer));
            }
        }
        None
    }

    /// Whether the requests that a gate lets through reach the portal.
    pub fn reaches_portal(&self, at: usize) -> bool {
        !self.links.is_cut(machine_of(at), OUTSIDE)
    }

    async fn ask(&self, at: usize, request: Request<Vec<u8>>, ms: u64) -> Option<Response> {
        let gate = machine_of(at);
        let ms = if self.links.is_cut(OUTSIDE, gate) {
            CONNECT_MS
        } else {
            ms
        };
        let answered = self.links.call((OUTSIDE, gate), request);
        timeout(Duration::from_millis(ms), answered)
            .await
            .ok()?
            .ok()
    }
}
