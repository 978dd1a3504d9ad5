//! A `Hold` stream. The requests that have arrived together are carried out as one batch.
//!
//! A request keeps its place in the stream's window until the caller has room for its answer. A
//! caller that doesn't read therefore holds up only itself.

use std::sync::Arc;
use std::time::Duration;

use api::v1::hold_request::Request;
use api::v1::hold_response::Response;
use api::v1::{HoldRequest, HoldResponse};
use futures_util::stream::{self, FuturesUnordered};
use futures_util::{FutureExt as _, StreamExt as _};
use prost::Message as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{MissedTickBehavior, interval_at};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::codegen::BoxStream;
use tonic::metadata::MetadataMap;
use tonic::{Status, Streaming};

use super::context::Context;
use super::notices::Notices;
use crate::access::Caller;

/// Most requests and notices of a stream that are in progress, or wait to be sent.
const WINDOW: usize = 256;
/// Size at which a batch is complete. With one more request, it can still be forwarded.
const BATCH_BYTES: usize = 32 << 10;
/// Interval at which a stream checks its caller's role, and the targets of its leases.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// Messages with their places in the window.
type Placed<T> = (Vec<T>, OwnedSemaphorePermit);

struct Hold {
    context: Context,
    caller: Caller,
    window: Arc<Semaphore>,
    answers: mpsc::UnboundedSender<Placed<HoldResponse>>,
}

/// Begins to serve a stream, and returns its answers.
pub(super) async fn open(
    context: Context,
    caller: Caller,
    requests: Streaming<HoldRequest>,
) -> Result<BoxStream<HoldResponse>, Status> {
    let (answers, ready) = mpsc::unbounded_channel();
    // A stream that filled all the room for batches would be refused beside any single call.
    let room = context.limiter.largest_batch().div_ceil(2);
    let window = Arc::new(Semaphore::new(WINDOW.min(room)));
    let hold = Hold {
        context,
        caller,
        window,
        answers,
    };
    hold.check().await?;
    let counted = hold.context.streams.open(&hold.caller)?;
    let task = tokio::spawn(hold.run(requests));
    let end = stream::once(task).filter_map(move |end| {
        // Unsent answers take memory, so the stream counts for as long as they are there.
        let _ = &counted;
        std::future::ready(end.ok().and_then(Result::err).map(Err))
    });
    let answers = UnboundedReceiverStream::new(ready).flat_map(|(it, _)| stream::iter(it));
    Ok(Box::pin(answers.map(Ok).chain(end)))
}

impl Hold {
    /// Serves until the caller has sent its last request, or may send no more. Requests in progress
    /// still get their answers.
    async fn run(self, mut requests: Streaming<HoldRequest>) -> Result<(), Status> {
        let (mut batches, mut notices) = (FuturesUnordered::new(), Notices::default());
        // All streams of the node wake up together.
        let mut tick = interval_at(self.context.started, CHECK_EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Skip);
        // The voters' addresses that the caller has, and whether a tick has passed since.
        let (mut nodes, mut may_differ) = (Vec::new(), true);
        let mut end = None;
        while end.is_none() || !batches.is_empty() {
            tokio::select! {
                biased;
                () = self.answers.closed() => break,
                Some((seqs, answers)) = batches.next() => {
                    let mut answers: Placed<_> = answers;
                    if std::mem::take(&mut may_differ) {
                        self.add_nodes(&mut nodes, &mut answers.0);
                    }
                    notices.note(seqs, &answers.0);
                    let _ = self.answers.send(answers);
                }
                _ = tick.tick(), if end.is_none() => match self.check().await {
                    Ok(()) => {
                        may_differ = true;
                        self.notify(&mut notices);
                    }
                    Err(status) => end = Some(Err(status)),
                },
                (batch, ended) = self.read(&mut requests), if end.is_none() => {
                    batches.extend(batch.map(|it| self.carry_out(it)));
                    end = ended;
                }
            }
        }
        end.unwrap_or(Ok(()))
    }

    /// Fails if the node is stopping, or the caller is no front-end.
    async fn check(&self) -> Result<(), Status> {
        self.context.limiter.check_open()?;
        if self.context.require_front_end(&self.caller).is_err() {
            // This node may lag behind, so the leader decides.
            Box::pin(self.batch(Vec::new())).await?;
        }
        Ok(())
    }

    /// Waits for a request, and takes all requests that are ready. Also returns the stream's end,
    /// if any. Nothing is awaited after the first request, so a cancelled call loses none.
    async fn read(
        &self,
        requests: &mut Streaming<HoldRequest>,
    ) -> (Option<Placed<HoldRequest>>, Option<Result<(), Status>>) {
        drop(self.window.acquire().await);
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let mut next = Some(requests.message().await);
        let room = self.window.available_permits();
        while let Some(Ok(Some(request))) = next {
            bytes += request.encoded_len();
            batch.push(request);
            next = match batch.len() < room && bytes < BATCH_BYTES {
                true => requests.message().now_or_never(),
                false => None,
            };
        }
        (self.place(batch), next.map(|end| end.map(drop)))
    }

    /// Reserves room in the window. No other task does, so the room can't shrink after a check.
    fn place<T>(&self, messages: Vec<T>) -> Option<Placed<T>> {
        let count = u32::try_from(messages.len()).ok().filter(|&it| it > 0)?;
        let places = Arc::clone(&self.window).try_acquire_many_owned(count);
        Some((messages, places.ok()?))
    }

    /// Returns the requests' sequence numbers, and their answers.
    async fn carry_out(
        &self,
        (requests, places): Placed<HoldRequest>,
    ) -> (Vec<u64>, Placed<HoldResponse>) {
        let (tags, seqs): (Vec<_>, _) = requests.iter().map(|it| (it.tag, seq(it))).unzip();
        let answers = self.batch(requests).await.unwrap_or_else(|status| {
            let failure = Response::Failure((&status).into());
            Vec::from_iter(
                tags.iter()
                    .map(|&tag| HoldResponse::new(tag, failure.clone())),
            )
        });
        self.context.calls.count_each(&answers);
        (seqs, (answers, places))
    }

    async fn batch(&self, requests: Vec<HoldRequest>) -> Result<Vec<HoldResponse>, Status> {
        // The stream's timeout is not one for its requests.
        let metadata = MetadataMap::new();
        self.context
            .batch(self.caller.clone(), &metadata, requests)
            .await
    }

    fn add_nodes(&self, known: &mut Vec<String>, answers: &mut [HoldResponse]) {
        let nodes = self.context.replica.members().voter_addresses();
        if let Some(first) = answers.first_mut().filter(|_| nodes != *known) {
            known.clone_from(&nodes);
            first.nodes = nodes;
        }
    }

    fn notify(&self, notices: &mut Notices) {
        let room = self.window.available_permits();
        let due = self
            .context
            .replica
            .with_state(|state| notices.due(room, |lease| state.lease_target(lease)));
        if let Some(due) = self.place(due) {
            let _ = self.answers.send(due);
        }
    }
}

fn seq(request: &HoldRequest) -> u64 {
    match &request.request {
        Some(Request::Lease(lease)) => lease.seq,
        Some(Request::Renew(renew)) => renew.seq,
        _ => 0,
    }
}
