//! A load balancer that only asks the gates, with the checks, timeouts and retries of
//! `tests/gate/asking/haproxy.cfg`. Its users' WebSockets therefore survive a gate.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use axum::Router;
use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONNECTION, CONTENT_LENGTH, SET_COOKIE, UPGRADE};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use testkit::http::{Answer, Client, get};
use tokio::time::{sleep, timeout};

use super::world;
use crate::net::MachineId;

pub const PORT: u16 = 80;
const MACHINE: MachineId = 201;
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Failed checks after which a gate gets no requests.
const FALL: u32 = 2;
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

struct Balancer {
    /// Each gate's port, and its failed checks since the last good one.
    gates: Vec<(u16, AtomicU32)>,
    turn: AtomicUsize,
    client: Client,
}

/// Starts the balancer. It asks a gate about each request, and then serves the portal's page.
pub fn start(ports: Vec<u16>, pages: Router) {
    world::start(MACHINE, "balancer", async move {
        let balancer = Arc::new(Balancer {
            gates: ports.iter().map(|&port| (port, 0.into())).collect(),
            turn: 0.into(),
            client: Client::default(),
        });
        for nth in 0..ports.len() {
            tokio::spawn(Arc::clone(&balancer).check(nth));
        }
        testkit::portal::serve(PORT, pages.layer(from_fn_with_state(balancer, answer))).await;
    });
}

async fn answer(State(balancer): State<Arc<Balancer>>, request: Request, portal: Next) -> Response {
    let (method, target) = (request.method().to_string(), request.uri().to_string());
    let mut headers = request.headers().clone();
    for name in [CONNECTION, CONTENT_LENGTH, UPGRADE] {
        headers.remove(name);
    }
    let headers = headers
        .iter()
        .map(|(name, value)| (name.as_str(), value.to_str().unwrap()));
    let mut headers = Vec::from_iter(headers);
    headers.push(("x-forwarded-for", "127.0.0.1"));
    let forward = async |path: &str, headers: &[(&str, &str)], request: Request| {
        let body = to_bytes(request.into_body(), usize::MAX).await;
        let sent = balancer.send(&method, path, headers, body.unwrap_or_default());
        pass_on(sent.await)
    };
    if target.starts_with("/preau/") {
        return forward(&target, &headers, request).await;
    }
    headers.extend([
        ("x-original-uri", &*target),
        ("x-original-method", &*method),
    ]);
    let verdict = balancer.send("GET", "/preau/auth", &headers, Bytes::new());
    match verdict.await {
        Some(verdict) if verdict.status == StatusCode::NO_CONTENT => {
            let mut response = portal.run(request).await;
            for cookie in verdict.headers.get_all(SET_COOKIE) {
                response.headers_mut().append(SET_COOKIE, cookie.clone());
            }
            response
        }
        Some(verdict) if verdict.status == StatusCode::UNAUTHORIZED => {
            forward("/preau/wait", &headers, request).await
        }
        _ => pass_on(None),
    }
}

fn pass_on(answer: Option<Answer>) -> Response {
    match answer {
        Some(it) => (it.status, it.headers, it.body).into_response(),
        None => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}

impl Balancer {
    /// Checks a gate's readiness, without end.
    async fn check(self: Arc<Self>, nth: usize) {
        let (port, failures) = &self.gates[nth];
        let url = format!("http://127.0.0.1:{port}/preau/ready");
        loop {
            match timeout(CHECK_EVERY, get(&url, &[])).await {
                Ok(Ok(answer)) if answer.status.is_success() => failures.store(0, Relaxed),
                _ => _ = failures.fetch_add(1, Relaxed),
            }
            sleep(CHECK_EVERY).await;
        }
    }

    /// Tries each gate that is up, and returns the first answer.
    async fn send(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Option<Answer> {
        let first = self.turn.fetch_add(1, Relaxed) % self.gates.len();
        for (port, failures) in self.gates[first..].iter().chain(&self.gates[..first]) {
            if failures.load(Relaxed) < FALL {
                let url = format!("http://127.0.0.1:{port}{target}");
                let sent = self.client.send(method, &url, headers, body.clone());
                if let Ok(Ok(answer)) = timeout(ANSWER_WITHIN, sent).await {
                    return Some(answer);
                }
            }
        }
        None
    }
}
