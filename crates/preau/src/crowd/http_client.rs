//! HTTP requests as a browser sends them, on connections that all simulated users share.

use std::time::Duration;

use api::net::Dialler;
use bytes::Bytes;
use http::header::ACCEPT;
use http::{Method, Request, Response, Uri};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

const TIMEOUT: Duration = Duration::from_secs(15);
/// Time for which an idle connection is kept. Some servers close theirs after 5 s, and lose a request that arrives at
/// that moment.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);
const MAX_BODY: usize = 4 << 20;
const MAX_CONCURRENT_REQUESTS: usize = 256;

#[derive(Debug)]
pub(crate) struct HttpClient {
    client: Client<Dialler, Full<Bytes>>,
    slots: Semaphore,
}

impl HttpClient {
    pub fn new() -> Self {
        Self {
            client: Client::builder(TokioExecutor::new())
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(IDLE_TIMEOUT)
                .build(Dialler::default()),
            slots: Semaphore::new(MAX_CONCURRENT_REQUESTS),
        }
    }

    /// Sends a request. Returns the whole answer and the time that it took, without the wait for a free slot.
    pub async fn send(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<(Response<Bytes>, Duration), String> {
        let _slot = self.slots.acquire().await.map_err(|e| e.to_string())?;
        let began = Instant::now();
        let answer = async {
            let answer = self.client.request(request).await.map_err(root_cause)?;
            let (head, body) = answer.into_parts();
            let body = Limited::new(body, MAX_BODY).collect().await;
            let body = body.map_err(|e| e.to_string())?.to_bytes();
            Ok(Response::from_parts(head, body))
        };
        match timeout(TIMEOUT, answer).await {
            Ok(answer) => answer.map(|answer| (answer, began.elapsed())),
            Err(_) => Err(format!("no answer within {TIMEOUT:?}")),
        }
    }
}

/// Text of the innermost error. It has no addresses or ports, so that equal errors count together.
fn root_cause(error: impl std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(next) = source {
        text = next.to_string();
        source = next.source();
    }
    text
}

/// Kind of a request, which browsers tell the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fetch {
    /// A page for the user.
    Page,
    /// Something that a page loads, such as an image or data for its script.
    Asset,
}

/// Builds a browser's request, without cookies.
pub(crate) fn request(
    portal: &Uri,
    method: &Method,
    path: &str,
    fetch: Fetch,
) -> Result<Request<Full<Bytes>>, http::Error> {
    let uri = Uri::builder()
        .scheme("http")
        .authority(portal.authority().map_or("", http::uri::Authority::as_str))
        .path_and_query(path)
        .build()?;
    let (accept, mode) = match fetch {
        Fetch::Page => ("text/html,application/xhtml+xml,*/*;q=0.8", "navigate"),
        Fetch::Asset => ("*/*", "no-cors"),
    };
    Request::builder()
        .method(method)
        .uri(uri)
        .header(ACCEPT, accept)
        .header("Sec-Fetch-Mode", mode)
        .header("Accept-Language", "fr")
        .body(Full::default())
}
