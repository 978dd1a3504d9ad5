//! Lets the head of an answer go out before its body fails.
//!
//! hyper drops its buffer with a failed body. A browser that has got no byte repeats its form.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use tokio::time::{Sleep, sleep};

/// The connection runs on the same thread, so it writes during any pause.
const PAUSE: Duration = Duration::from_millis(50);

/// A body that pauses before it fails.
pub struct LateFailure {
    body: Body,
    failure: Option<(Pin<Box<Sleep>>, axum::Error)>,
}

impl LateFailure {
    pub fn new(body: Body) -> Self {
        let failure = None;
        Self { body, failure }
    }
}

impl HttpBody for LateFailure {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        loop {
            if let Some((pause, _)) = &mut self.failure {
                ready!(pause.as_mut().poll(cx));
                return Poll::Ready(self.failure.take().map(|(_, error)| Err(error)));
            }
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Err(error)) => self.failure = Some((Box::pin(sleep(PAUSE)), error)),
                part => return Poll::Ready(part),
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.failure.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
