//! The console's pages and its HTTP interface.

use std::net::SocketAddr;
use std::sync::Arc;

use admin::failure::Failure;
use api::accounts::Admins;
use api::status::Reason;
use axum::extract::{ConnectInfo, DefaultBodyLimit, Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router, middleware};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::access::{Access, guard};
use super::change::{Forecast, Order};
use super::feed::Feed;
use super::lessons::{Coming, Filter};
use super::timeline::Lines;
use super::typed::{OutOfRange, Typed};

/// Largest request, in bytes. A change is far smaller.
const MAX_REQUEST_BYTES: usize = 4 << 10;

/// The files of the page, by path.
const FILES: &[(&str, &str, &str)] = &[
    ("", "text/html", include_str!("page/index.html")),
    ("style.css", "text/css", include_str!("page/style.css")),
    ("icon.svg", "image/svg+xml", include_str!("page/icon.svg")),
    ("main.js", JS, include_str!("page/main.js")),
    ("server.js", JS, include_str!("page/server.js")),
    ("dom.js", JS, include_str!("page/dom.js")),
    ("headline.js", JS, include_str!("page/headline.js")),
    ("age.js", JS, include_str!("page/age.js")),
    ("map.js", JS, include_str!("page/map.js")),
    ("lines.js", JS, include_str!("page/lines.js")),
    ("portal.js", JS, include_str!("page/portal.js")),
    ("hosts.js", JS, include_str!("page/hosts.js")),
    ("lessons.js", JS, include_str!("page/lessons.js")),
    ("week.js", JS, include_str!("page/week.js")),
    ("scale.js", JS, include_str!("page/scale.js")),
    ("change.js", JS, include_str!("page/change.js")),
    ("texts/index.js", JS, include_str!("page/texts/index.js")),
    ("texts/portal.js", JS, include_str!("page/texts/portal.js")),
    ("texts/fr.js", JS, include_str!("page/texts/fr.js")),
    ("texts/en.js", JS, include_str!("page/texts/en.js")),
];
const JS: &str = "text/javascript";

/// An error as the page gets it.
#[derive(Serialize)]
struct Refused {
    /// Details in English.
    error: String,
    /// Key of the page's own words for the error.
    cause: &'static str,
    range: Option<OutOfRange>,
}

/// Whose lines to show.
#[derive(Deserialize)]
struct Shown {
    pool: String,
    region: Option<String>,
}

/// The accounts that may make changes, and the address to which they connect.
type Restriction = Option<(Admins, SocketAddr)>;

pub fn router(access: Access, feed: Arc<Feed>, restriction: Restriction) -> Router {
    Router::new()
        .route("/", get(async || file("")))
        .route(
            "/{*name}",
            get(async |Path(name): Path<String>| file(&name)),
        )
        .route("/api/picture", get(picture))
        .route("/api/lines", get(lines))
        .route("/api/lessons", get(lessons))
        .route("/api/forecast", post(forecast))
        .route("/api/account", get(account))
        .route("/api/change", post(change))
        .layer(Extension(restriction))
        .layer(DefaultBodyLimit::max(MAX_REQUEST_BYTES))
        .layer(middleware::from_fn_with_state(access, guard))
        .with_state(feed)
}

fn file(name: &str) -> Response {
    match FILES.iter().find(|(path, ..)| *path == name) {
        Some((_, kind, text)) => {
            let kind = format!("{kind}; charset=utf-8");
            ([(header::CONTENT_TYPE, kind)], *text).into_response()
        }
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

async fn picture(State(feed): State<Arc<Feed>>) -> Result<Response, Failed> {
    let (picture, age) = feed.picture().await?;
    let headers = [
        (header::CONTENT_TYPE, "application/json".into()),
        (header::AGE, age.as_secs().to_string()),
    ];
    Ok((headers, picture.to_string()).into_response())
}

async fn lines(State(feed): State<Arc<Feed>>, Query(shown): Query<Shown>) -> Json<Lines> {
    Json(feed.lines(&shown.pool, shown.region.as_deref()).await)
}

async fn lessons(
    State(feed): State<Arc<Feed>>,
    Query(filter): Query<Filter>,
) -> Result<Json<Coming>, Failed> {
    Ok(Json(filter.read(&feed.cluster).await?))
}

async fn forecast(
    State(feed): State<Arc<Feed>>,
    Json(order): Json<Order<Typed>>,
) -> Result<Json<Forecast>, Failed> {
    Ok(Json(order.parse()?.forecast(&feed.cluster).await?))
}

/// Returns the name of the browser's account if accounts count, and refuses one that may only look.
async fn admin(restriction: Restriction, browser: SocketAddr) -> Result<Option<String>, Failed> {
    let Some((admins, server)) = restriction else {
        return Ok(None);
    };
    let error = format!("only these accounts may make changes: {admins}");
    match spawn_blocking(move || admins.identify(browser, server)).await {
        Ok(Ok(account)) if account.is_admin => Ok(Some(account.name)),
        _ => Err(Failed::new(StatusCode::FORBIDDEN, "not_admin", error)),
    }
}

async fn account(
    Extension(restriction): Extension<Restriction>,
    ConnectInfo(browser): ConnectInfo<SocketAddr>,
) -> Json<Value> {
    Json(json!({ "is_admin": admin(restriction, browser).await.is_ok() }))
}

async fn change(
    State(feed): State<Arc<Feed>>,
    Extension(restriction): Extension<Restriction>,
    ConnectInfo(browser): ConnectInfo<SocketAddr>,
    Json(order): Json<Order<Typed>>,
) -> Result<Response, Failed> {
    let cluster = match admin(restriction, browser).await? {
        Some(name) => feed.cluster.clone().with_account(&name)?,
        None => feed.cluster.clone(),
    };
    let changed = order.parse()?.carry_out(&cluster).await?;
    feed.expire();
    Ok(Json(changed).into_response())
}

/// A failure, as the page gets it.
struct Failed(StatusCode, Refused);

impl Failed {
    fn new(status: StatusCode, cause: &'static str, error: String) -> Self {
        let range = None;
        Self(
            status,
            Refused {
                error,
                cause,
                range,
            },
        )
    }
}

impl From<OutOfRange> for Failed {
    fn from(range: OutOfRange) -> Self {
        let mut it = Self::new(StatusCode::BAD_REQUEST, "invalid", range.to_string());
        it.1.range = Some(range);
        it
    }
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        let status = if failure.is(Reason::RevisionMismatch) {
            StatusCode::CONFLICT
        } else if failure.is_usage() {
            StatusCode::BAD_REQUEST
        } else {
            StatusCode::BAD_GATEWAY
        };
        let cause = if failure.is(Reason::NotAllowed) || failure.is(Reason::NoAccess) {
            "not_allowed"
        } else if failure.is(Reason::NominalsOverCapacity)
            || failure.is(Reason::ReservesOverCapacity)
        {
            "over_capacity"
        } else if failure.is_usage() {
            "invalid"
        } else {
            "failed"
        };
        Self::new(status, cause, failure.to_string())
    }
}

impl IntoResponse for Failed {
    fn into_response(self) -> Response {
        (self.0, Json(self.1)).into_response()
    }
}
