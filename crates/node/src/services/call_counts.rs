//! Counts the calls that this node answers, and their errors by reason.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};

use api::status::TABLE;
use api::v1::HoldResponse;
use api::v1::hold_response::Response;
use futures_util::future::BoxFuture;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http;
use tonic_types::StatusExt as _;

/// Reason of errors that are not in the table: a call that its caller has broken off, or an unknown method.
const OTHER: &str = "OTHER";

/// Calls since the node started. Clones share the counts.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallCounts(Arc<Counts>);

#[derive(Debug)]
struct Counts {
    all: AtomicU64,
    /// In the order of [`TABLE`], and then [`OTHER`].
    errors: Vec<AtomicU64>,
}

impl Default for Counts {
    fn default() -> Self {
        Self {
            all: AtomicU64::new(0),
            errors: (0..=TABLE.len()).map(|_| AtomicU64::new(0)).collect(),
        }
    }
}

impl CallCounts {
    /// Returns how many calls were answered.
    pub fn all(&self) -> u64 {
        self.0.all.load(Ordering::Relaxed)
    }

    /// Returns how many errors there were, by reason.
    pub fn errors(&self) -> impl Iterator<Item = ([Arc<str>; 1], f64)> {
        let names = TABLE.iter().map(|row| row.name).chain([OTHER]);
        names
            .zip(&self.0.errors)
            .map(|(name, count)| ([name.into()], count.load(Ordering::Relaxed) as f64))
    }

    /// Counts each answer of a batch or a stream as a call.
    pub fn count_each(&self, answers: &[HoldResponse]) {
        self.0
            .all
            .fetch_add(answers.len() as u64, Ordering::Relaxed);
        for answer in answers {
            if let Some(Response::Failure(failure)) = &answer.response {
                self.count_error(&failure.reason);
            }
        }
    }

    fn count_error(&self, reason: &str) {
        let row = TABLE.iter().position(|row| row.name == reason);
        self.0.errors[row.unwrap_or(TABLE.len())].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts an answer.
    fn count(&self, headers: &http::HeaderMap) {
        self.0.all.fetch_add(1, Ordering::Relaxed);
        // An answer without an error has its status after the message.
        let status = Status::from_header_map(headers);
        if let Some(status) = status.filter(|status| status.code() != tonic::Code::Ok) {
            let info = status.get_details_error_info();
            self.count_error(info.as_ref().map_or(OTHER, |info| &info.reason));
        }
    }
}

type Answer = Result<http::Response<Body>, Infallible>;

/// A call that is counted when it is answered.
pub(crate) struct CountedCall {
    pub call: BoxFuture<'static, Answer>,
    pub counts: CallCounts,
}

impl Future for CountedCall {
    type Output = Answer;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Answer> {
        let answer = ready!(self.call.as_mut().poll(cx));
        if let Ok(response) = &answer {
            self.counts.count(response.headers());
        }
        Poll::Ready(answer)
    }
}
