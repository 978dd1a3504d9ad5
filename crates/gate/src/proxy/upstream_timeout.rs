//! A timeout for the portal's answer. It counts only while the portal keeps the gate waiting, and not while the user
//! still sends the request's body, because an upload may take long.

use std::sync::{Arc, Mutex, PoisonError};
use std::task::Context;
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use tokio::time::{Instant, sleep_until};

use crate::server::{ObservedBody, Observer, Part};

/// Measures how long the portal keeps the gate waiting for one request.
#[derive(Debug, Clone)]
pub struct UpstreamTimer {
    /// Since when the gate has been waiting for the portal; `None` while it waits for the user.
    waiting_since: Arc<Mutex<Option<Instant>>>,
}

impl UpstreamTimer {
    /// Starts to wait for the portal, which has to accept the connection and the headers.
    pub fn start() -> Self {
        Self {
            waiting_since: Arc::new(Mutex::new(Some(Instant::now()))),
        }
    }

    /// Returns a request's body that stops this timer while the user has to send more.
    pub fn observe(&self, body: Body) -> Body {
        if body.is_end_stream() {
            return body;
        }
        Body::new(ObservedBody::new(body, RequestBody(self.clone())))
    }

    /// Waits until the portal has kept the gate waiting for `timeout` without a break.
    pub async fn expired(&self, timeout: Duration) {
        loop {
            let now = Instant::now();
            let expires = self.waiting_since().unwrap_or(now) + timeout;
            if expires <= now {
                return;
            }
            sleep_until(expires).await;
        }
    }

    /// Returns the portal's answer; `None` if the timer [expires](Self::expired) before it.
    pub async fn within<T>(&self, timeout: Duration, answer: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            answer = answer => Some(answer),
            () = self.expired(timeout) => None,
        }
    }

    fn waiting_since(&self) -> Option<Instant> {
        let since = self.waiting_since.lock();
        *since.unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, waiting_since: Option<Instant>) {
        let since = self.waiting_since.lock();
        *since.unwrap_or_else(PoisonError::into_inner) = waiting_since;
    }
}

#[derive(Debug)]
struct RequestBody(UpstreamTimer);

impl Observer for RequestBody {
    fn on_poll(&mut self, _: &mut Context<'_>, part: Part) -> Part {
        self.0.set(part.is_ready().then(Instant::now));
        part
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        // Nothing more is read from the user, so that only the portal can keep the gate waiting.
        if self.0.waiting_since().is_none() {
            self.0.set(Some(Instant::now()));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::task::Poll;

    use super::*;
    use axum::body::HttpBody;
    use bytes::Bytes;
    use http_body_util::BodyExt as _;
    use hyper::body::Frame;
    use tokio::sync::mpsc;

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// A body whose parts a test sends.
    struct Parts(mpsc::Receiver<Bytes>);

    impl HttpBody for Parts {
        type Data = Bytes;
        type Error = axum::Error;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
            let part = self.0.poll_recv(cx);
            part.map(|part| part.map(|part| Ok(Frame::data(part))))
        }
    }

    /// Seconds until the timer expires.
    async fn expires_after(timer: &UpstreamTimer) -> u64 {
        let began = Instant::now();
        timer.expired(TIMEOUT).await;
        began.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn time_in_which_the_user_sends_does_not_count() {
        let timer = UpstreamTimer::start();
        let (sender, parts) = mpsc::channel(1);
        let mut body = timer.observe(Body::new(Parts(parts)));
        tokio::spawn(async move {
            for _ in 0..10 {
                tokio::time::sleep(TIMEOUT * 9 / 10).await;
                sender.send("part".into()).await.unwrap();
            }
        });
        let taken = tokio::spawn(async move {
            while let Some(Ok(_)) = body.frame().await {}
            body
        });
        assert_eq!(expires_after(&timer).await, 54 * 10 + 60);
        drop(taken.await.unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn timer_expires_if_the_portal_reads_nothing_or_stops_reading() {
        let timer = UpstreamTimer::start();
        let untaken = timer.observe("a body".into());
        assert_eq!(expires_after(&timer).await, 60);
        drop(untaken);
        let timer = UpstreamTimer::start();
        let (_sender, parts) = mpsc::channel(1);
        let mut body = timer.observe(Body::new(Parts(parts)));
        let waited = tokio::time::timeout(2 * TIMEOUT, body.frame()).await;
        assert!(waited.is_err(), "nothing was sent");
        drop(body);
        assert_eq!(expires_after(&timer).await, 60);
    }
}
