//! Limits the requests in progress, and gives each a deadline.
//!
//! One name may use the whole limit. Names that use less than a quarter of it share an extra
//! quarter, so that one name can't lock them out.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::status::Reason;
use futures_util::TryFutureExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tonic::Status;
use tonic::metadata::MetadataMap;

use crate::config::Limits;

/// Retry delay for callers of a busy node.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// How long before the caller's own deadline this node answers, so that the caller learns what happened. At most a
/// tenth of the caller's time.
const HEAD_START: Duration = Duration::from_millis(20);
/// Batches and streams leave a quarter of the limit to single calls, such as those of operators.
const SINGLE_PART: u32 = 4;

/// The name of a caller; `None` without TLS.
type Name<'a> = Option<&'a Arc<str>>;

/// Returns how many requests a node can have in progress, with those beyond the limit.
pub(crate) fn most_requests(limits: &Limits) -> u64 {
    limits.requests + limits.requests / u64::from(SINGLE_PART)
}

/// Limits the requests in progress on this node.
#[derive(Debug)]
pub(crate) struct RequestLimiter {
    permits: Arc<Semaphore>,
    /// The permits beyond the limit.
    extra: Arc<Semaphore>,
    /// Requests in progress of each name.
    by_name: Mutex<BTreeMap<Arc<str>, Arc<AtomicU32>>>,
    max_requests: u32,
    max_time: Duration,
    closed: AtomicBool,
}

/// A request in progress. It counts against the limit until it is dropped.
#[derive(Debug)]
pub(crate) struct Call {
    pub deadline: Instant,
    /// Whether the caller's name has a quarter of the limit in progress.
    pub is_heavy: bool,
    permit: OwnedSemaphorePermit,
    of_name: Option<Arc<AtomicU32>>,
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(count) = &self.of_name {
            count.fetch_sub(self.permit.num_permits() as u32, Ordering::Relaxed);
        }
    }
}

impl RequestLimiter {
    pub fn new(limits: &Limits) -> Self {
        let max_requests = u32::try_from(limits.requests).unwrap_or(u32::MAX);
        Self {
            permits: Arc::new(Semaphore::new(max_requests as usize)),
            extra: Arc::new(Semaphore::new((max_requests / SINGLE_PART) as usize)),
            by_name: Mutex::default(),
            max_requests,
            max_time: Duration::from_millis(limits.request_ms),
            closed: AtomicBool::new(false),
        }
    }

    /// Starts a request.
    ///
    /// # Errors
    /// If too many are in progress, or the node is stopping.
    pub fn start(&self, metadata: &MetadataMap, name: Name<'_>) -> Result<Call, Status> {
        self.start_many(metadata, name, 1, 0)
    }

    /// Starts the requests of a batch or a stream.
    ///
    /// # Errors
    /// As for a single one, or if they would leave too little room for single calls.
    pub fn start_batch(
        &self,
        metadata: &MetadataMap,
        name: Name<'_>,
        requests: usize,
    ) -> Result<Call, Status> {
        let for_singles = self.max_requests / SINGLE_PART;
        self.start_many(metadata, name, requests.max(1) as u32, for_singles)
    }

    /// Returns how many requests of batches and streams can be in progress.
    pub fn largest_batch(&self) -> usize {
        (self.max_requests - self.max_requests / SINGLE_PART) as usize
    }

    /// Fails if the node is stopping.
    pub fn check_open(&self) -> Result<(), Status> {
        let what = "this node is stopping; send the request to another one";
        match self.is_closed() {
            true => Err(Reason::ShuttingDown.error(what).into()),
            false => Ok(()),
        }
    }

    fn start_many(
        &self,
        metadata: &MetadataMap,
        name: Name<'_>,
        requests: u32,
        leaves: u32,
    ) -> Result<Call, Status> {
        self.check_open()?;
        let of_name = name.map(|name| self.count_of(name));
        let own = of_name.as_ref().map(|count| count.load(Ordering::Relaxed));
        let is_heavy = own.is_some_and(|own| own >= self.max_requests / SINGLE_PART);
        let take = |from: &Arc<Semaphore>| Arc::clone(from).try_acquire_many_owned(requests).ok();
        let mut permit = None;
        if self.permits.available_permits() >= (requests + leaves) as usize {
            permit = take(&self.permits);
        }
        if permit.is_none() && name.is_some() && !is_heavy {
            permit = take(&self.extra);
        }
        let permit = permit.ok_or_else(|| self.too_busy())?;
        if let Some(count) = &of_name {
            count.fetch_add(requests, Ordering::Relaxed);
        }
        let time = grpc_timeout(metadata).unwrap_or(self.max_time);
        let time = time.min(self.max_time);
        Ok(Call {
            deadline: Instant::now() + time.saturating_sub(HEAD_START.min(time / 10)),
            is_heavy,
            permit,
            of_name,
        })
    }

    fn count_of(&self, name: &Arc<str>) -> Arc<AtomicU32> {
        let mut names = self.by_name.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = names.get(name) {
            return Arc::clone(count);
        }
        if names.len() >= 2 * quota::limits::MAX_ACCESS {
            names.retain(|_, count| Arc::strong_count(count) > 1);
        }
        Arc::clone(names.entry(Arc::clone(name)).or_default())
    }

    fn too_busy(&self) -> Status {
        Reason::TooBusy
            .error(format!(
                "too many requests in progress ({}, limits.requests); retry in {RETRY_AFTER:?}",
                self.max_requests
            ))
            .with("limit", "requests")
            .retry_after(RETRY_AFTER)
            .into()
    }

    /// Refuses all further requests.
    pub fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
    }

    pub fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    /// Waits until no request is in progress.
    pub async fn idle(&self) {
        // The semaphore is never closed.
        let _ = self.permits.acquire_many(self.max_requests).await;
        let _ = self
            .extra
            .acquire_many(self.max_requests / SINGLE_PART)
            .await;
    }
}

impl Call {
    /// Runs `work` until the deadline.
    ///
    /// # Errors
    /// Those of `work`, and `DEADLINE_EXCEEDED`.
    pub fn run<T, W>(&self, work: W) -> impl Future<Output = Result<T, Status>> + use<T, W>
    where
        W: Future<Output = Result<T, Status>>,
    {
        let what = "the deadline has passed, and the request may have been carried out; send the \
                    same request again";
        let late = move |_| Err(Reason::DeadlineExceeded.error(what).into());
        // An async block would hold `work` twice, and each call's state is copied several times.
        tokio::time::timeout_at(self.deadline, work).unwrap_or_else(late)
    }
}

/// Returns the caller's timeout: up to eight digits and a unit. Ignores a value that is malformed.
fn grpc_timeout(metadata: &MetadataMap) -> Option<Duration> {
    let text = metadata.get("grpc-timeout")?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_secs(count * 3_600),
        "M" => Duration::from_secs(count * 60),
        "S" => Duration::from_secs(count),
        "m" => Duration::from_millis(count),
        "u" => Duration::from_micros(count),
        "n" => Duration::from_nanos(count),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use tonic::Code;
    use tonic::metadata::MetadataValue;
    use tonic_types::StatusExt as _;

    use super::*;

    fn metadata(timeout: &str) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        if let Ok(value) = MetadataValue::try_from(timeout.as_bytes().to_vec()) {
            metadata.insert("grpc-timeout", value);
        }
        metadata
    }

    #[test]
    fn the_callers_timeout_is_read_unless_it_is_malformed() {
        let read = |text: &str| grpc_timeout(&metadata(text));
        assert_eq!(read("2S"), Some(Duration::from_secs(2)));
        assert_eq!(read("1500m"), Some(Duration::from_millis(1_500)));
        assert_eq!(
            read("99999999H"),
            Some(Duration::from_secs(99_999_999 * 3_600))
        );
        for bad in ["", "S", "5", "-1S", "123456789n", "1é"] {
            assert_eq!(read(bad), None, "{bad:?}");
        }
    }

    #[tokio::test]
    async fn a_request_over_the_limit_is_told_when_to_retry() {
        let limiter = RequestLimiter::new(&Limits {
            requests: 1,
            ..Limits::default()
        });
        let call = limiter.start(&MetadataMap::new(), None).expect("the first");
        let refused = limiter
            .start(&MetadataMap::new(), None)
            .expect_err("the second");
        assert_eq!(refused.code(), Code::ResourceExhausted);
        assert_eq!(
            refused.message(),
            "too many requests in progress (1, limits.requests); retry in 100ms"
        );
        let pause = refused
            .get_details_retry_info()
            .and_then(|info| info.retry_delay);
        assert_eq!(pause, Some(RETRY_AFTER));
        drop(call);
        limiter
            .start(&MetadataMap::new(), None)
            .expect("the first has ended");
    }

    #[tokio::test]
    async fn batches_leave_a_quarter_of_the_limit_to_single_calls() {
        let (limiter, metadata) = (RequestLimiter::new(&Limits::default()), MetadataMap::new());
        let batches = std::iter::from_fn(|| limiter.start_batch(&metadata, None, 1_024).ok());
        let batches = Vec::from_iter(batches);
        let singles = Vec::from_iter(std::iter::from_fn(|| limiter.start(&metadata, None).ok()));
        assert_eq!((batches.len(), singles.len()), (6, 2_048));
    }

    #[tokio::test]
    async fn a_name_that_takes_the_whole_limit_locks_no_other_out() {
        let (limiter, metadata) = (RequestLimiter::new(&Limits::default()), MetadataMap::new());
        let fill = |name: &str| {
            let start = || limiter.start(&metadata, Some(&name.into())).ok();
            Vec::from_iter(std::iter::from_fn(start))
        };
        let flood = fill("bretagne");
        let batch = limiter.start_batch(&metadata, Some(&"corse".into()), 1_024);
        assert!(batch.is_ok_and(|it| !it.is_heavy));
        assert_eq!((flood.len(), fill("corse").len()), (8_192, 2_048));
        drop(flood);
        let flood = fill("corse");
        assert_eq!((flood.len(), fill("bretagne").len()), (8_192, 2_048));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_ends_shortly_before_the_callers_deadline() {
        let limiter = RequestLimiter::new(&Limits::default());
        let call = limiter
            .start(&metadata("1S"), None)
            .expect("no other request");
        let began = Instant::now();
        let work = call.run(std::future::pending::<Result<(), Status>>());
        let status = work.await.expect_err("the work never ends");
        assert_eq!(status.code(), Code::DeadlineExceeded);
        assert_eq!(began.elapsed(), Duration::from_secs(1) - HEAD_START);
    }

    #[tokio::test]
    async fn a_closed_limiter_refuses_requests_and_is_idle_after_the_last() {
        let limiter = RequestLimiter::new(&Limits::default());
        let call = limiter.start(&MetadataMap::new(), None).expect("open");
        limiter.close();
        let refused = limiter
            .start(&MetadataMap::new(), None)
            .expect_err("closed");
        assert_eq!(refused.code(), Code::Unavailable);
        let reason = refused.get_details_error_info().map(|info| info.reason);
        assert_eq!(reason.as_deref(), Some("SHUTTING_DOWN"));
        let soon = Duration::from_millis(20);
        assert!(tokio::time::timeout(soon, limiter.idle()).await.is_err());
        drop(call);
        limiter.idle().await;
    }
}
