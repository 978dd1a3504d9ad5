//! Timeouts for connections that don't make progress. A connection ends if the other end accepts none of an answer or
//! sends none of a body for too long. A connection on which neither end has anything to send may stay open.
//!
//! Libraries don't cover the stalls: tower-http's `TimeoutBody` hides a body's length and its end,
//! and tokio-io-timeout's stream has no place for the connection's permit.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};
use tower_http::timeout::DeadlineBody;

use super::activity::Activity;
use super::observed_body::{ObservedBody, Observer, Part};

/// A connection that fails if the other end accepts no data for too long. It keeps its permit for as long as it is
/// open, even if it changes to another protocol.
#[derive(Debug)]
pub struct TimedStream<S, P> {
    stream: S,
    stall: StallTimeout,
    activity: Option<Arc<Activity>>,
    _permit: P,
}

impl<S, P> TimedStream<S, P> {
    /// Fails writes for which the other end accepts no data within `timeout`.
    pub fn new(stream: S, timeout: Duration, permit: P) -> Self {
        Self {
            stream,
            stall: StallTimeout::new(timeout),
            activity: None,
            _permit: permit,
        }
    }

    /// Tells `activity` of each write. A slow client gets an answer long after its body's end.
    pub(super) fn reporting_to(mut self, activity: &Arc<Activity>) -> Self {
        self.activity = Some(Arc::clone(activity));
        self
    }

    fn check_write(
        &mut self,
        cx: &mut Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if let Some(activity) = &self.activity {
            activity.note_write(match written {
                Poll::Ready(Ok(bytes)) => Some(bytes),
                _ => None,
            });
        }
        self.stall.check(cx, written)
    }

    /// Returns the connection itself.
    pub const fn get_ref(&self) -> &S {
        &self.stream
    }
}

impl<S: AsyncRead + Unpin, P: Unpin> AsyncRead for TimedStream<S, P> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin, P: Unpin> AsyncWrite for TimedStream<S, P> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        let written = Pin::new(&mut this.stream).poll_write(cx, buf);
        this.check_write(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        let written = Pin::new(&mut this.stream).poll_write_vectored(cx, bufs);
        this.check_write(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        let flushed = Pin::new(&mut this.stream).poll_flush(cx);
        this.stall.check(cx, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        let shut = Pin::new(&mut this.stream).poll_shutdown(cx);
        this.stall.check(cx, shut)
    }
}

/// Returns a request's body that fails if its sender pauses for longer than `timeout`.
pub const fn with_stall_timeout<B>(body: B, timeout: Duration) -> ObservedBody<B, StallTimeout> {
    ObservedBody::new(body, StallTimeout::new(timeout))
}

/// Returns a request's body that fails if it isn't complete within `timeout`.
pub fn with_total_timeout(body: Body, timeout: Duration) -> Body {
    if body.is_end_stream() {
        return body;
    }
    Body::new(DeadlineBody::new(timeout, body))
}

/// Fails operations that are pending for too long. Most connections never have to wait, and so never get a timer.
#[derive(Debug)]
pub struct StallTimeout {
    timeout: Duration,
    timer: Option<Pin<Box<Sleep>>>,
    is_pending: bool,
}

impl StallTimeout {
    const fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            timer: None,
            is_pending: false,
        }
    }

    fn check<T>(
        &mut self,
        cx: &mut Context<'_>,
        outcome: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if outcome.is_ready() {
            self.is_pending = false;
            return outcome;
        }
        let timer = self
            .timer
            .get_or_insert_with(|| Box::pin(sleep(self.timeout)));
        if !self.is_pending {
            self.is_pending = true;
            timer.as_mut().reset(Instant::now() + self.timeout);
        }
        ready!(timer.as_mut().poll(cx));
        self.is_pending = false;
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl Observer for StallTimeout {
    fn on_poll(&mut self, cx: &mut Context<'_>, part: Part) -> Part {
        match ready!(self.check(cx, part.map(Ok))) {
            Ok(part) => Poll::Ready(part),
            Err(error) => Poll::Ready(Some(Err(error.into()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::slow_body::slow_body;
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    const TIMEOUT: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn writes_fail_if_the_other_end_accepts_nothing_but_not_if_it_is_slow() {
        let (mut near, far) = duplex(16);
        let mut far = TimedStream::new(far, TIMEOUT, ());
        let sent = tokio::spawn(async move { far.write_all(&[0; 64]).await });
        for _ in 0..3 {
            tokio::time::sleep(TIMEOUT * 9 / 10).await;
            assert_eq!(near.read_exact(&mut [0; 16]).await.unwrap(), 16);
        }
        assert!(sent.await.unwrap().is_ok());
        let (near, far) = duplex(16);
        let mut far = TimedStream::new(far, TIMEOUT, ());
        let began = Instant::now();
        let error = far.write_all(&[0; 64]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(began.elapsed().as_secs(), TIMEOUT.as_secs());
        drop(near);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_connections_stay_open_and_keep_their_permit() {
        let (mut near, far) = duplex(16);
        let permit = Arc::new(());
        let mut far = TimedStream::new(far, TIMEOUT, Arc::clone(&permit));
        let heard = tokio::spawn(async move { far.read_u8().await.map(|byte| (byte, far)) });
        tokio::time::sleep(TIMEOUT * 100).await;
        near.write_u8(7).await.unwrap();
        let (byte, far) = heard.await.unwrap().unwrap();
        assert_eq!((byte, Arc::strong_count(&permit)), (7, 2));
        drop(far);
        assert_eq!(Arc::strong_count(&permit), 1);
    }

    #[tokio::test]
    async fn timeouts_keep_the_length_of_a_body() {
        let stalled = with_stall_timeout(Body::from("form"), TIMEOUT);
        assert_eq!(stalled.size_hint().exact(), Some(4));
        let total = with_total_timeout(Body::from("form"), TIMEOUT);
        assert_eq!(total.size_hint().exact(), Some(4));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_body_fails_if_it_is_not_complete_in_time() {
        use http_body_util::BodyExt as _;
        let read = |parts| with_total_timeout(slow_body(parts, TIMEOUT / 10), TIMEOUT).collect();
        assert_eq!(read(9).await.unwrap().to_bytes().len(), 36);
        let began = Instant::now();
        assert!(read(1_000).await.is_err());
        assert_eq!(began.elapsed().as_secs(), TIMEOUT.as_secs());
    }
}
