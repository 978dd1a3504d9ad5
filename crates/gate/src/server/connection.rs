//! Serves the requests of one connection, in HTTP/1 or HTTP/2.

use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use axum::BoxError;
use axum::body::{Body, HttpBody as _};
use axum::extract::connect_info::ConnectInfo;
use axum::http::header::{CONNECTION, COOKIE, HOST};
use axum::http::{HeaderValue, Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::activity::{ActiveRequest, Activity};
use super::corked::Corked;
use super::half_close::{CutShort, HalfClosable};
use super::late_failure::LateFailure;
use super::timeouts::with_stall_timeout;
use super::{Handler, HangUp, ObservedBody, ServerLimits, Urgent, protocols};

/// Interval at which a connection of HTTP/2 looks whether it has waited for too long.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A connection, in the clear or encrypted.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for S {}

/// One connection, with everything that is necessary to serve it.
pub struct Connection<H: Handler> {
    pub limits: Arc<ServerLimits>,
    pub handler: Arc<H>,
    pub peer: SocketAddr,
    pub activity: Arc<Activity>,
    pub state: H::State,
}

impl<H: Handler> Connection<H> {
    pub async fn serve(self: Arc<Self>, stream: impl Stream, tls: Option<TlsAcceptor>) {
        let Some(tls) = tls else {
            return Box::pin(self.speak(stream, false)).await;
        };
        let handshake = timeout(self.limits.header_timeout, Box::pin(tls.accept(stream)));
        if let Some(Ok(Ok(stream))) = self.activity.close.run_until_cancelled(handshake).await {
            let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
            if is_http2 && !H::SPEAKS_GRPC {
                return Box::pin(Corked::run(stream, |it| self.speak(it, true))).await;
            }
            Box::pin(self.speak(stream, is_http2)).await;
        }
    }

    async fn speak(self: Arc<Self>, stream: impl Stream, is_http2: bool) {
        let limits = &self.limits;
        let service = service_fn(|request| {
            let active = self.activity.begin_request();
            // hyper and Tokio would copy its large state a dozen times.
            Box::pin(Arc::clone(&self).answer(request, active))
        });
        if H::SPEAKS_GRPC {
            let http = protocols::grpc(limits);
            let served = http.serve_connection(TokioIo::new(stream), service);
            self.until_closed(served, |it| it.graceful_shutdown()).await;
        } else if is_http2 {
            let served = protocols::http2(limits).serve_connection(TokioIo::new(stream), service);
            tokio::select! {
                () = self.until_closed(served, |it| it.graceful_shutdown()) => {}
                () = self.until_stalled() => {}
            }
        } else {
            let stream =
                HalfClosable::new(stream, Arc::clone(&self.activity), limits.stall_timeout);
            let served = protocols::http1(limits)
                .serve_connection(TokioIo::new(stream), service)
                .with_upgrades();
            self.until_closed(served, |it| it.graceful_shutdown()).await;
        }
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        mut active: ActiveRequest,
    ) -> Result<Response<ObservedBody<LateFailure, ActiveRequest>>, BoxError> {
        let mut request = request.map(|body| {
            if body.is_end_stream() {
                return Body::empty();
            }
            let body = ObservedBody::new(body, CutShort(Arc::clone(&self.activity)));
            Body::new(with_stall_timeout(body, self.limits.stall_timeout))
        });
        normalize(&mut request);
        request.extensions_mut().insert(ConnectInfo(self.peer));
        let is_http2 = request.version() == Version::HTTP_2;
        let mut response = self.handler.answer(request, &self.state).await;
        // HTTP/2 says `Connection: close` with GOAWAY.
        if is_http2
            && response
                .headers_mut()
                .remove(CONNECTION)
                .is_some_and(|it| it == "close")
        {
            self.activity.close.cancel();
        }
        if response.extensions().get::<Urgent>().is_some() {
            self.activity.note_urgent();
        }
        match response.extensions().get::<HangUp>() {
            Some(HangUp::NeedsHttp1) => Err(h2::Error::from(h2::Reason::HTTP_1_1_REQUIRED).into()),
            Some(&hang_up) => Err(hang_up.into()),
            None => {
                active.answer(response.status() == StatusCode::SWITCHING_PROTOCOLS);
                Ok(response.map(|body| ObservedBody::new(LateFailure::new(body), active)))
            }
        }
    }

    /// Runs a connection. After `close`, it lets the requests in progress end.
    async fn until_closed<C: Future>(&self, served: C, shut_down: impl FnOnce(Pin<&mut C>)) {
        let mut served = pin!(served);
        // Errors of a connection don't matter to the gate.
        tokio::select! {
            biased;
            _ = served.as_mut() => return,
            () = self.activity.close.cancelled() => {}
        }
        // hyper would wait for the rest of a first request that has begun.
        if self.activity.has_served() {
            shut_down(served.as_mut());
            tokio::select! {
                biased;
                _ = served => {}
                () = self.until_evicted() => {}
            }
        }
    }

    /// HTTP/2 closes only once its client has answered a ping, which a sleeping one never does.
    async fn until_evicted(&self) {
        self.activity.evict.cancelled().await;
        if self.activity.idle_since_ns().is_none() {
            // A request has come in between.
            while self.activity.idle_since_ns().is_none() || self.activity.waits_for() < LOOK_EVERY
            {
                sleep(LOOK_EVERY).await;
            }
        }
    }

    /// Gives HTTP/2 the timeouts of HTTP/1, which hyper and the socket don't see there.
    async fn until_stalled(&self) {
        loop {
            sleep(LOOK_EVERY).await;
            let (waited, limits) = (self.activity.waits_for(), &self.limits);
            if !self.activity.is_answering() && waited >= limits.header_timeout {
                self.activity.close.cancel();
            } else if waited >= limits.stall_timeout {
                return;
            }
        }
    }
}

/// Gives a request one `Host` and one `Cookie`, so that rules and the portal read the same.
fn normalize(request: &mut Request<Body>) {
    // RFC 9112, section 3.2.2, and RFC 9113, section 8.3.1.
    let authority = request.uri().authority();
    let authority = authority.and_then(|it| it.as_str().rsplit('@').next());
    let authority = authority.and_then(|it| HeaderValue::from_str(it).ok());
    let is_http2 = request.version() == Version::HTTP_2;
    let headers = request.headers_mut();
    let mut hosts = headers.get_all(HOST).iter();
    let first_of_several = hosts.next().filter(|_| hosts.next().is_some()).cloned();
    if let Some(host) = authority.or(first_of_several) {
        headers.insert(HOST, host);
    }
    // RFC 9113, section 8.2.3.
    if is_http2 && headers.get_all(COOKIE).iter().nth(1).is_some() {
        let crumbs = Vec::from_iter(headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes));
        if let Ok(cookie) = HeaderValue::from_bytes(&crumbs.join(&b"; "[..])) {
            headers.insert(COOKIE, cookie);
        }
    }
}
