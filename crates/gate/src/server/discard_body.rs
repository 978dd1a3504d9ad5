//! Reads the bodies of requests that the gate answers without them.

use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::http::header::EXPECT;
use http_body_util::BodyExt as _;
use tokio::time::timeout;

/// Limits for reading a body. If it is larger or slower, its sender may lose the answer. They fit
/// an upload from a home, because the answer is the page that keeps it.
const MAX_BYTES: usize = 256 << 20;
const TIMEOUT: Duration = Duration::from_secs(600);

/// Reads a body and drops it. If the gate closed the connection while the other end still sends, TCP would reset it and
/// the answer would be lost: HAProxy and browsers would have nothing to show.
pub async fn discard_body(headers: &HeaderMap, body: Body) {
    // With `Expect: 100-continue`, the client sends the body only if the gate asks for it.
    if !headers.contains_key(EXPECT) {
        drain(body).await;
    }
}

/// Like [`discard_body`], for a body that its client is sending.
pub async fn drain(mut body: Body) {
    let read = async {
        let mut bytes = 0;
        while let Some(Ok(frame)) = body.frame().await {
            bytes += frame.data_ref().map_or(0, bytes::Bytes::len);
            if bytes > MAX_BYTES {
                return;
            }
        }
    };
    let _ = timeout(TIMEOUT, read).await;
}
