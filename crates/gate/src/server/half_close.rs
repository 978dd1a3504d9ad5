//! Lets a client that closes its sending half after a request still get the answer.
//!
//! TCP doesn't tell such a client from one that has left, and whose request should no longer load
//! the portal. But the first closes right after its request.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use super::activity::Activity;
use super::observed_body::{Observer, Part};

/// A client that closes later than this after its last bytes has left.
const RIGHT_AFTER: Duration = Duration::from_secs(1);

/// A connection that hides its end from the reader while an answer is being made.
pub struct HalfClosable<S> {
    stream: S,
    activity: Arc<Activity>,
    read_at: Instant,
    /// Longest time without a write for which the end stays hidden.
    timeout: Duration,
    timer: Option<Pin<Box<Sleep>>>,
}

impl<S> HalfClosable<S> {
    pub fn new(stream: S, activity: Arc<Activity>, timeout: Duration) -> Self {
        Self {
            stream,
            activity,
            read_at: Instant::now(),
            timeout,
            timer: None,
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for HalfClosable<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (this, before) = (&mut *self, buf.filled().len());
        if !this.activity.is_half_closed() {
            ready!(Pin::new(&mut this.stream).poll_read(cx, buf))?;
            if buf.filled().len() > before {
                this.read_at = Instant::now();
                return Poll::Ready(Ok(()));
            }
            if this.read_at.elapsed() > RIGHT_AFTER {
                return Poll::Ready(Ok(()));
            }
            this.activity.note_half_closed();
            // The reader of an incomplete body has to notice.
            cx.waker().wake_by_ref();
        }
        if this.activity.is_answering() {
            let timer = this
                .timer
                .get_or_insert_with(|| Box::pin(sleep(this.timeout)));
            ready!(timer.as_mut().poll(cx));
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HalfClosable<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(cx, buf));
        if self.timer.take().is_some() {
            // The reader sets the timer again, or sees the end if the answer is complete.
            cx.waker().wake_by_ref();
        }
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Fails a request's body of which the rest will never come.
pub struct CutShort(pub Arc<Activity>);

impl Observer for CutShort {
    fn on_poll(&mut self, _: &mut Context<'_>, part: Part) -> Part {
        match part {
            Poll::Pending if self.0.is_half_closed() => Poll::Ready(Some(Err(io::Error::from(
                io::ErrorKind::UnexpectedEof,
            )
            .into()))),
            part => part,
        }
    }
}
