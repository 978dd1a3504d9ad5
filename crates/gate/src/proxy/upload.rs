//! The body of a request to the portal.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use tokio::runtime::Handle;

use crate::server::drain;

/// A body whose rest is read if the portal doesn't. A browser shows no answer before it has sent
/// everything, and loses it if the gate closes first.
pub struct Upload {
    body: Body,
    /// Whether the client sends the body, and hasn't finished. It may first wait to be asked.
    is_coming: bool,
}

impl Upload {
    /// `is_offered` is whether the request has `Expect: 100-continue`.
    pub fn new(body: Body, is_offered: bool) -> Self {
        let is_coming = !is_offered;
        Self { body, is_coming }
    }
}

impl HttpBody for Upload {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let part = Pin::new(&mut self.body).poll_frame(cx);
        self.is_coming = !matches!(part, Poll::Ready(None | Some(Err(_))));
        part
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if self.is_coming
            && !self.body.is_end_stream()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(drain(std::mem::take(&mut self.body)));
        }
    }
}
