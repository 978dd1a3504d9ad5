//! Keeps one connection for the pulls from each gate.
//!
//! A busy gate prefers a connection once it has carried a pull. A pool would open another one
//! whenever a pull follows the last answer at once, and that one would wait behind all users.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::net::Dialler;
use axum::BoxError;
use axum::body::{Body, to_bytes};
use axum::http::header::HOST;
use axum::http::{Request, Uri};
use axum::response::Response;
use bytes::Bytes;
use front_end::gates::PULL_TIMEOUT;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_rustls::HttpsConnector;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

pub type Connector = HttpsConnector<Dialler>;

/// How long a connection may take to get past the users of a busy gate.
const LATE_WITHIN: Duration = Duration::from_secs(30);

/// How a connection has served its last pull, from worst to best.
#[derive(Debug, PartialEq, PartialOrd)]
enum Answered {
    Never,
    /// A gate that has no free connection closes this one next.
    Late,
    InTime,
}

/// The connections that no pull is using.
#[derive(Debug)]
pub struct PullConnections {
    connector: Connector,
    max_answer_bytes: usize,
    idle: Mutex<HashMap<Uri, (Answered, SendRequest<Body>)>>,
}

impl PullConnections {
    pub fn new(connector: Connector, max_answer_bytes: usize) -> Arc<Self> {
        Arc::new(Self {
            connector,
            max_answer_bytes,
            idle: Mutex::default(),
        })
    }

    /// Sends a pull. If the caller gives up, a connection that succeeds late serves the next pull.
    /// Otherwise no connection would ever get past the users of a gate that is already busy.
    pub async fn send(self: Arc<Self>, request: Request<Bytes>) -> Result<Response, BoxError> {
        let given_up = CancellationToken::new();
        let _on_drop = given_up.clone().drop_guard();
        let exchange = async move { self.exchange(request, &given_up).await };
        tokio::spawn(timeout(LATE_WITHIN, exchange)).await??
    }

    async fn exchange(
        &self,
        mut request: Request<Bytes>,
        given_up: &CancellationToken,
    ) -> Result<Response, BoxError> {
        let uri = request.uri().clone();
        let host = uri.authority().ok_or("its address has no host")?;
        request.headers_mut().insert(HOST, host.as_str().parse()?);
        *request.uri_mut() = uri.path().parse()?;
        let kept = self.lock().remove(&uri);
        // The other gate may have closed it.
        if let Some((_, kept)) = kept
            && let Ok(response) = self.send_on(kept, &uri, request.clone(), given_up).await
        {
            return Ok(response);
        }
        let stream = self.connector.clone().oneshot(uri.clone()).await?;
        let (sender, connection) = handshake(stream).await?;
        tokio::spawn(connection);
        if given_up.is_cancelled() {
            self.keep(&uri, Answered::Never, sender);
            return Err("the pull was given up".into());
        }
        self.send_on(sender, &uri, request, given_up).await
    }

    async fn send_on(
        &self,
        mut sender: SendRequest<Body>,
        uri: &Uri,
        request: Request<Bytes>,
        given_up: &CancellationToken,
    ) -> Result<Response, BoxError> {
        sender.ready().await?;
        let response = sender.send_request(request.map(Body::from)).await?;
        let (head, body) = response.into_parts();
        let body = to_bytes(Body::new(body), self.max_answer_bytes);
        // On a narrow link, late answers would otherwise pile up and slow the next one down.
        let body = timeout(PULL_TIMEOUT, body).await??;
        let answered = match given_up.is_cancelled() {
            true => Answered::Late,
            false => Answered::InTime,
        };
        self.keep(uri, answered, sender);
        Ok(Response::from_parts(head, body.into()))
    }

    fn keep(&self, uri: &Uri, answered: Answered, sender: SendRequest<Body>) {
        let mut idle = self.lock();
        if idle.get(uri).is_none_or(|(best, _)| *best < answered) {
            idle.insert(uri.clone(), (answered, sender));
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Uri, (Answered, SendRequest<Body>)>> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(|_, (_, it)| !it.is_closed());
        idle
    }
}
