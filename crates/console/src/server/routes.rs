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
use tokio::task::spawn_blocking;

use super::access::{Access, guard};
use super::change::{Forecast, Order};
use super::feed::Feed;
use super::lessons::{Coming, Filter};
use super::timeline::Lines;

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
        .route("/api/change", post(change).layer(Extension(restriction)))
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
    let picture = feed.picture().await?.to_string();
    let kind = [(header::CONTENT_TYPE, "application/json")];
    Ok((kind, picture).into_response())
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
    Json(order): Json<Order>,
) -> Result<Json<Forecast>, Failed> {
    Ok(Json(order.forecast(&feed.cluster).await?))
}

async fn change(
    State(feed): State<Arc<Feed>>,
    Extension(restriction): Extension<Restriction>,
    ConnectInfo(browser): ConnectInfo<SocketAddr>,
    Json(order): Json<Order>,
) -> Result<Response, Failed> {
    let mut cluster = feed.cluster.clone();
    if let Some((admins, server)) = restriction {
        let error = format!("only these accounts may make changes: {admins}");
        match spawn_blocking(move || admins.identify(browser, server)).await {
            Ok(Ok(account)) if account.is_admin => cluster = cluster.with_account(&account.name)?,
            _ => {
                let cause = "not_admin";
                return Ok((StatusCode::FORBIDDEN, Json(Refused { error, cause })).into_response());
            }
        }
    }
    let changed = order.carry_out(&cluster).await?;
    feed.expire().await;
    Ok(Json(changed).into_response())
}

/// A failure, as the page gets it.
struct Failed(Failure);

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        Self(failure)
    }
}

impl IntoResponse for Failed {
    fn into_response(self) -> Response {
        let Self(failure) = self;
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
        let error = failure.to_string();
        (status, Json(Refused { error, cause })).into_response()
    }
}
