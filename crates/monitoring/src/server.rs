//! The HTTP server for `/metrics`, `/healthz` and `/readyz`.
//!
//! It must never harm the process: a client that is slow or asks too often has only itself to blame. A connection
//! serves one request and ends after ten seconds. If too many are open, the oldest one ends: a real request takes
//! milliseconds. Metrics are computed at most once a second.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use api::net::{Listener, Socket};
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use prometheus_client::encoding::prometheus_text;
use tokio::sync::Mutex;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::metrics::Metrics;

/// Most open connections.
const MAX_CONNECTIONS: usize = 32;
/// Time for a connection, from its beginning to the end of the answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long an answer to `/metrics` is used again.
const REUSE_METRICS: Duration = Duration::from_secs(1);
/// Most bytes of a request's headers.
const HEADER_BYTES: usize = 8 << 10;
/// Pause after a connection could not be accepted, for example because the process has too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

const TEXT: &str = "text/plain; charset=utf-8";

/// The process that the pages are about.
pub trait Process: Send + Sync + 'static {
    /// Returns the current metrics.
    fn metrics(&self) -> impl Future<Output = Metrics> + Send;

    /// Checks whether the process can do its work.
    ///
    /// # Errors
    /// If it can't. The error tells the operator why.
    fn ready(&self) -> impl Future<Output = Result<(), String>> + Send;
}

/// Serves until it is dropped.
pub async fn serve(mut listener: Listener, process: impl Process) {
    let pages = Arc::new(Pages {
        process,
        metrics: Arc::default(),
    });
    let mut connections = JoinSet::new();
    // The open connections, and some that have ended.
    let mut oldest: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection for metrics; retrying");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        while connections.try_join_next().is_some() {}
        oldest.retain(|connection| !connection.is_finished());
        if oldest.len() >= MAX_CONNECTIONS
            && let Some(connection) = oldest.pop_front()
        {
            connection.abort();
        }
        let answered = timeout(TIMEOUT, Arc::clone(&pages).answer(stream));
        oldest.push_back(connections.spawn(async { drop(answered.await) }));
    }
}

struct Pages<P> {
    process: P,
    metrics: Arc<Mutex<Option<Scrape>>>,
}

struct Scrape {
    at: Instant,
    text: Bytes,
}

impl<P: Process> Pages<P> {
    /// Answers the request of a connection.
    async fn answer(self: Arc<Self>, stream: Socket) {
        let service = service_fn(|request: Request<Incoming>| {
            let pages = Arc::clone(&self);
            async move { Ok::<_, Infallible>(pages.page(request.method(), request.uri().path()).await) }
        });
        let mut http = http1::Builder::new();
        http.keep_alive(false).max_buf_size(HEADER_BYTES);
        // Errors of a connection matter to its other end alone.
        let _ = http.serve_connection(TokioIo::new(stream), service).await;
    }

    async fn page(self: Arc<Self>, method: &Method, path: &str) -> Response<Full<Bytes>> {
        let (status, kind, text) = match path {
            _ if method != Method::GET && method != Method::HEAD => {
                let text = "this address is read-only: send GET\n".into();
                (StatusCode::METHOD_NOT_ALLOWED, TEXT, text)
            }
            "/metrics" => match self.metrics().await {
                Some(text) => (StatusCode::OK, prometheus_text::CONTENT_TYPE, text),
                None => {
                    let text = "the metrics can't be read; the log says why\n".into();
                    (StatusCode::INTERNAL_SERVER_ERROR, TEXT, text)
                }
            },
            "/healthz" => (StatusCode::OK, TEXT, "ok\n".into()),
            "/readyz" => match self.process.ready().await {
                Ok(()) => (StatusCode::OK, TEXT, "ready\n".into()),
                Err(why) => (
                    StatusCode::SERVICE_UNAVAILABLE,
                    TEXT,
                    format!("{why}\n").into(),
                ),
            },
            _ => {
                let text = "there are /metrics, /healthz and /readyz\n".into();
                (StatusCode::NOT_FOUND, TEXT, text)
            }
        };
        let mut response = Response::new(Full::new(text));
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        response
    }

    /// Returns the metrics as text, or `None` after a panic.
    async fn metrics(self: Arc<Self>) -> Option<Bytes> {
        let mut last = Arc::clone(&self.metrics).lock_owned().await;
        if let Some(scrape) = &*last
            && scrape.at.elapsed() < REUSE_METRICS
        {
            return Some(scrape.text.clone());
        }
        // In a task of its own, which keeps the lock: if the disk hangs, scrapes that have timed out must not pile up.
        let scrape = tokio::spawn(async move {
            let text = Bytes::from(self.process.metrics().await.text());
            *last = Some(Scrape {
                at: Instant::now(),
                text: text.clone(),
            });
            text
        });
        scrape.await.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::sync::atomic::{AtomicU64, Ordering};

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;

    /// Counts how often its metrics are read.
    struct Counter(Arc<AtomicU64>);

    impl Process for Counter {
        async fn metrics(&self) -> Metrics {
            self.0.fetch_add(1, Ordering::Relaxed);
            Metrics::new("test")
        }

        async fn ready(&self) -> Result<(), String> {
            Err("it rains".into())
        }
    }

    async fn start() -> (SocketAddr, Arc<AtomicU64>) {
        let (listener, address) = Listener::bind(([127, 0, 0, 1], 0).into()).unwrap();
        let reads = Arc::default();
        tokio::spawn(serve(listener, Counter(Arc::clone(&reads))));
        (address, reads)
    }

    async fn ask(address: SocketAddr, request: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = format!("{request} HTTP/1.1\r\nHost: test\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn silent_connections_do_not_keep_health_checks_out() {
        let (address, _) = start().await;
        let mut silent = Vec::new();
        for _ in 0..3 * MAX_CONNECTIONS {
            silent.push(TcpStream::connect(address).await.unwrap());
            assert!(ask(address, "GET /healthz").await.ends_with("ok\n"));
        }
    }

    #[tokio::test]
    async fn many_scrapes_read_the_metrics_once() {
        let (address, reads) = start().await;
        let began = Instant::now();
        let scrapes =
            (0..20).map(|_| tokio::spawn(async move { ask(address, "GET /metrics").await }));
        for scrape in scrapes.collect::<Vec<_>>() {
            assert!(scrape.await.unwrap().starts_with("HTTP/1.1 200 OK"));
        }
        // One more for each second that a slow machine takes.
        let seconds = began.elapsed().as_secs();
        assert!(reads.load(Ordering::Relaxed) <= 1 + seconds);
    }

    #[tokio::test]
    async fn other_requests_are_refused_in_words() {
        let (address, _) = start().await;
        for (request, status, text) in [
            ("GET /readyz", "503", "it rains"),
            ("GET /", "404", "there are /metrics"),
            ("POST /metrics", "405", "read-only"),
        ] {
            let answer = ask(address, request).await;
            let answered = answer.contains(status) && answer.contains(text);
            assert!(answered, "{request}: {answer}");
        }
    }
}
