//! A portal that knows nothing of the gate. It records which users reach it.

use std::collections::{BTreeSet, HashMap};
use std::future::pending;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use api::net::Listener;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONNECTION, COOKIE, SET_COOKIE, UPGRADE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{any, get, post};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use client::keys::KeyFile;
use client::tokens::{Scope, Token};
use futures_util::stream;
use tokio::runtime::{Builder, Runtime};
use tokio::time::sleep;

use crate::ports::free_port;
use crate::site::{COOKIE_NAME, POOL, REGION};

/// Path that a rule of the gate lets through. The portal doesn't record requests for it.
pub const UNGATED: &str = "/saml/acs";
/// Header by which the portal knows its users without the gate's tokens.
pub const USER_HEADER: &str = "x-portal-user";
/// Header with a number by which the portal counts the requests of one visit.
pub const VISIT_HEADER: &str = "x-portal-visit";
/// Beginnings of the headers that a proxy has to change or may add: they describe one hop.
const OF_ONE_HOP: &str = "connection content-length transfer-encoding expect accept-encoding via \
    forwarded x-forwarded- x-real-ip x-request-id x-envoy-";

/// Parts of a download.
pub const PIECES: usize = 25;
/// Their size in bytes.
pub const PIECE: usize = 64 << 10;
/// Pause between two parts of a download.
const PAUSE: Duration = Duration::from_millis(100);
/// Time that the last server of a slow portal works for each request. It answers one after the other.
const WORK: Duration = Duration::from_millis(80);

type Part = std::io::Result<Bytes>;

/// A portal in the test's own process. It ends with its last clone.
#[derive(Clone)]
pub struct Portal {
    /// Its port on loopback.
    pub port: u16,
    recorder: Arc<Recorder>,
    /// Its own, or it would be slow whenever the test's crowd is busy, and gates would limit it.
    _runtime: Option<Arc<OwnRuntime>>,
}

/// A runtime that an async test may drop.
struct OwnRuntime(Option<Runtime>);

/// Requests that reached the portal.
#[derive(Debug, Clone, Default)]
pub struct Requests {
    /// Sessions, by the ids of their seats.
    pub sessions: HashMap<u64, Session>,
    /// Requests with a ticket whose turn has come. The gate adds the seat to the answer.
    pub with_ticket: u64,
    /// Times of the requests without a valid token. Each has borrowed a slot.
    pub without_token: Vec<Instant>,
    /// Number of all requests.
    pub total: u64,
    /// Pauses in sessions that are longer than [`Portal::count_as_out_after`] allows.
    pub absences: Vec<(Instant, Instant)>,
    out_after: Option<Duration>,
}

/// A session, as the portal sees it.
#[derive(Debug, Clone, Copy)]
pub struct Session {
    /// Second of cluster time in which the user arrived.
    pub arrival_s: u32,
    /// Second of cluster time in which the session began.
    pub start_s: u32,
    /// Time of the first request.
    pub first: Instant,
    /// Time of the last one.
    pub last: Instant,
}

/// Records requests, by the signed tokens in them.
struct Recorder {
    scope: Scope,
    keys: KeyFile,
    requests: Mutex<Requests>,
    received: Mutex<HashMap<String, BTreeSet<String>>>,
    visits: Mutex<HashMap<HeaderValue, (Instant, Instant)>>,
    is_slow: AtomicBool,
    /// When the last server will have answered all requests so far.
    busy_until: Mutex<Instant>,
}

impl Portal {
    /// Starts a portal on a free port. It reads the gates' tokens with their keys.
    pub fn start(keys: &Path) -> Self {
        let mut builder = Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().unwrap();
        let (mut this, router) = Self::new(keys, free_port());
        let entered = runtime.enter();
        runtime.spawn(serve(this.port, router));
        drop(entered);
        this._runtime = Some(Arc::new(OwnRuntime(Some(runtime))));
        this
    }

    /// Returns a portal, and its pages for [`serve`].
    pub fn new(keys: &Path, port: u16) -> (Self, Router) {
        let recorder = Arc::new(Recorder {
            scope: Scope::new(POOL, REGION),
            keys: KeyFile::open(keys).unwrap(),
            requests: Mutex::default(),
            received: Mutex::default(),
            visits: Mutex::default(),
            is_slow: AtomicBool::new(false),
            busy_until: Mutex::new(Instant::now()),
        });
        let router = Router::new()
            .route("/socket", any(socket))
            .route("/headers", get(headers))
            .route(UNGATED, get(headers).post(upload))
            .route("/download", get(download))
            .route("/never", any(pending::<()>))
            .route(
                "/events",
                get(async || Body::from_stream(stream::pending::<Part>())),
            )
            .route(
                "/upload",
                post(upload).layer(axum::extract::DefaultBodyLimit::disable()),
            )
            .route("/status/{code}", any(status))
            .fallback(page)
            .layer(from_fn_with_state(Arc::clone(&recorder), record));
        let this = Self {
            port,
            recorder,
            _runtime: None,
        };
        (this, router)
    }

    /// Returns the requests so far.
    pub fn requests(&self) -> Requests {
        self.recorder.lock().clone()
    }

    /// Removes and returns the last request of each user who sent [`USER_HEADER`], as lines.
    pub fn take_received(&self) -> HashMap<String, BTreeSet<String>> {
        std::mem::take(&mut self.recorder.received.lock().unwrap())
    }

    /// Returns the times of the first and the last request of each [`VISIT_HEADER`].
    pub fn visits(&self) -> Vec<(Instant, Instant)> {
        Vec::from_iter(self.recorder.visits.lock().unwrap().values().copied())
    }

    /// Counts a user as out during a longer pause. Use it only for users who never pause that long
    /// by themselves.
    pub fn count_as_out_after(&self, pause: Duration) {
        self.recorder.lock().out_after = Some(pause);
    }

    /// Leaves the portal with one server, or gives it all the others back.
    pub fn set_slow(&self, is_slow: bool) {
        self.recorder.is_slow.store(is_slow, Ordering::Relaxed);
    }
}

impl Drop for OwnRuntime {
    fn drop(&mut self) {
        self.0.take().unwrap().shutdown_background();
    }
}

/// Listens on a port of loopback at once. The future serves the pages there.
pub fn serve(port: u16, pages: Router) -> impl Future<Output = ()> {
    let (listener, _) = Listener::bind(([127, 0, 0, 1], port).into()).unwrap();
    async { axum::serve(listener, pages).await.unwrap() }
}

impl Requests {
    /// Maximum number of sessions at the same time, each from its first request to its last.
    /// A request without a token counts as one more.
    pub fn max_concurrent(&self) -> usize {
        let mut moments: Vec<_> = self
            .sessions
            .values()
            .flat_map(|session| [(session.first, 1_i32), (session.last, -1)])
            .chain(self.absences.iter().flat_map(|it| [(it.0, -1), (it.1, 1)]))
            .chain(
                self.without_token
                    .iter()
                    .flat_map(|&at| [(at, 1), (at + Duration::from_nanos(1), -1)]),
            )
            .collect();
        // If one session ends at the moment in which another begins, they don't overlap.
        moments.sort_by_key(|&(at, change)| (at, change));
        let (mut now, mut most) = (0, 0);
        for (_, change) in moments {
            now += change;
            most = most.max(now);
        }
        usize::try_from(most).unwrap()
    }

    /// Longest time by which a user was admitted before one who had arrived in an earlier second, in seconds.
    pub fn longest_overtaking_s(&self) -> u32 {
        let mut sessions: Vec<_> = self.sessions.values().collect();
        sessions.sort_by_key(|session| std::cmp::Reverse(session.arrival_s));
        let (mut worst, mut before) = (0, u32::MAX);
        for same_second in sessions.chunk_by(|a, b| a.arrival_s == b.arrival_s) {
            let (mut first, mut last) = (u32::MAX, 0);
            for session in same_second {
                (first, last) = (first.min(session.start_s), last.max(session.start_s));
            }
            worst = worst.max(last.saturating_sub(before));
            before = before.min(first);
        }
        worst
    }
}

impl Recorder {
    fn lock(&self) -> std::sync::MutexGuard<'_, Requests> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the token in a request's cookie.
    fn token(&self, headers: &HeaderMap) -> Option<Token> {
        let mut pairs = headers
            .get_all(COOKIE)
            .iter()
            .filter_map(|value| value.to_str().ok())
            .flat_map(|value| value.split(';'))
            .filter_map(|pair| pair.trim().split_once('='));
        let (_, text) = pairs.find(|(name, _)| *name == COOKIE_NAME)?;
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        // The portal doesn't know the cluster time. It uses the second in which the token was issued.
        let issued_s = u32::from_be_bytes(bytes.get(19..23)?.try_into().ok()?);
        self.scope.read(self.keys.keys(), text, issued_s).ok()
    }
}

/// Id of the place or session that a token stands for.
pub fn id(token: &str) -> u64 {
    let bytes = URL_SAFE_NO_PAD.decode(token).unwrap();
    u64::from_be_bytes(bytes[23..31].try_into().unwrap())
}

/// Describes the method, the URL, the headers and the body of a request.
async fn describe(request: Request) -> BTreeSet<String> {
    let (parts, body) = request.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
    let hash = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, &body);
    let mut lines = BTreeSet::from([
        format!("{} {}", parts.method, parts.uri),
        format!("{hash:?}"),
    ]);
    for name in parts.headers.keys() {
        if !OF_ONE_HOP
            .split(' ')
            .any(|start| name.as_str().starts_with(start))
        {
            let values = parts.headers.get_all(name).iter();
            let values: Vec<_> = values
                .map(|value| value.as_bytes().escape_ascii().to_string())
                .collect();
            lines.insert(format!("{name}: {}", values.join(", ")));
        }
    }
    lines
}

async fn record(State(recorder): State<Arc<Recorder>>, request: Request, next: Next) -> Response {
    if request.uri().path() == UNGATED {
        return next.run(request).await;
    }
    if let Some(user) = request.headers().get(USER_HEADER) {
        let user = user.to_str().unwrap().to_owned();
        let lines = describe(request).await;
        recorder.received.lock().unwrap().insert(user, lines);
        return StatusCode::OK.into_response();
    }
    if let Some(visit) = request.headers().get(VISIT_HEADER) {
        let (mut visits, now) = (recorder.visits.lock().unwrap(), Instant::now());
        visits.entry(visit.clone()).or_insert((now, now)).1 = now;
    }
    let token = recorder.token(request.headers());
    {
        let (mut requests, now) = (recorder.lock(), Instant::now());
        requests.total += 1;
        match token.map(|token| (token, token.seat)) {
            Some((token, Some(term))) => {
                let session = requests.sessions.entry(token.id).or_insert(Session {
                    arrival_s: token.second,
                    start_s: term.start_s,
                    first: now,
                    last: now,
                });
                let before = std::mem::replace(&mut session.last, now);
                if requests.out_after.is_some_and(|it| now - before > it) {
                    requests.absences.push((before, now));
                }
            }
            Some((_, None)) => requests.with_ticket += 1,
            None => requests.without_token.push(now),
        }
    }
    if recorder.is_slow.load(Ordering::Relaxed) {
        // Each request books its time in advance. A busy machine wakes tasks late, which must not lower the capacity.
        let done = {
            let mut busy_until = recorder.busy_until.lock().unwrap();
            *busy_until = Instant::now().max(*busy_until) + WORK;
            *busy_until
        };
        sleep(done.saturating_duration_since(Instant::now())).await;
    }
    next.run(request).await
}

async fn page() -> Response {
    let headers = [
        (SET_COOKIE, "portal=1; Path=/"),
        (CACHE_CONTROL, "public, max-age=60"),
    ];
    let shared = [
        ("cdn-cache-control", "max-age=77"),
        ("surrogate-control", "max-age=77"),
        ("x-accel-expires", "77"),
    ];
    (headers, shared, "the portal").into_response()
}

async fn status(axum::extract::Path(code): axum::extract::Path<u16>) -> StatusCode {
    StatusCode::from_u16(code).unwrap()
}

async fn upload(body: Bytes) -> String {
    body.len().to_string()
}

async fn download() -> Response {
    let pieces = futures_util::stream::unfold(0, |sent| async move {
        if sent == PIECES {
            return None;
        }
        sleep(PAUSE).await;
        Some((
            Ok::<_, std::io::Error>(Bytes::from(vec![b'.'; PIECE])),
            sent + 1,
        ))
    });
    Body::from_stream(pieces).into_response()
}

/// Answers with the headers of the request. If the request asks for it, the connection switches to HTTP/2.
async fn headers(headers: HeaderMap) -> Response {
    let upgrades = format!("{:?}", headers.get_all(UPGRADE).iter().collect::<Vec<_>>());
    if upgrades.contains("h2c") {
        let switch = [(UPGRADE, "h2c"), (CONNECTION, "upgrade")];
        return (StatusCode::SWITCHING_PROTOCOLS, switch).into_response();
    }
    format!("{headers:?}").into_response()
}

async fn socket(upgrade: WebSocketUpgrade) -> Response {
    upgrade.on_upgrade(|mut socket| async move {
        while let Some(Ok(message)) = socket.recv().await {
            if socket.send(message).await.is_err() {
                return;
            }
        }
    })
}
