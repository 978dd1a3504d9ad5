//! Keeps one connection for the pulls from each gate.
//!
//! A busy gate prefers a connection once it has carried a pull. A pool would open another one
//! whenever a pull follows the last answer at once, and that one would wait behind all users.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use api::resolve::Resolver;
use axum::BoxError;
use axum::body::Body;
use axum::http::header::HOST;
use axum::http::{Request, Response, Uri};
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::HttpConnector;
use tower::ServiceExt as _;

pub type Connector = HttpsConnector<HttpConnector<Resolver>>;

/// The connections that no pull is using. One whose pull is given up closes.
#[derive(Debug)]
pub struct PullConnections {
    connector: Connector,
    idle: Mutex<HashMap<Uri, SendRequest<Body>>>,
}

impl PullConnections {
    pub fn new(connector: Connector) -> Self {
        let idle = Mutex::default();
        Self { connector, idle }
    }

    pub async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>, BoxError> {
        let uri = request.uri().clone();
        let host = uri.authority().ok_or("its address has no host")?;
        request.headers_mut().insert(HOST, host.as_str().parse()?);
        *request.uri_mut() = uri.path().parse()?;
        let kept = self.lock().remove(&uri);
        // The other gate may have closed it. A pull that arrives twice counts once.
        if let Some(kept) = kept
            && let Ok(response) = self.send_on(kept, &uri, request.clone()).await
        {
            return Ok(response);
        }
        let stream = self.connector.clone().oneshot(uri.clone()).await?;
        let (sender, connection) = handshake(stream).await?;
        tokio::spawn(connection);
        Ok(self.send_on(sender, &uri, request).await?)
    }

    async fn send_on(
        &self,
        mut sender: SendRequest<Body>,
        uri: &Uri,
        request: Request<Bytes>,
    ) -> hyper::Result<Response<Incoming>> {
        sender.ready().await?;
        let response = sender.send_request(request.map(Body::from)).await?;
        let mut idle = self.lock();
        idle.retain(|_, it| !it.is_closed());
        idle.insert(uri.clone(), sender);
        Ok(response)
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Uri, SendRequest<Body>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
