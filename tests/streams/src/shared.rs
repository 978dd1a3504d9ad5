//! A stream on which many callers wait for their own answers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Response, Status, Streaming};

/// The callers by tag, or else the reason why the stream has ended.
type Waiting<A> = Result<BTreeMap<u64, oneshot::Sender<A>>, String>;

/// A stream with requests `Q` and answers `A`. It ends when this is dropped.
pub struct Shared<Q, A> {
    requests: mpsc::UnboundedSender<Q>,
    waiting: Arc<Mutex<Waiting<A>>>,
}

impl<Q, A: Send + 'static> Shared<Q, A> {
    /// Begins the call that `start` makes. `tag` says to which request an answer belongs.
    pub fn open<F>(start: impl FnOnce(UnboundedReceiverStream<Q>) -> F, tag: fn(&A) -> u64) -> Self
    where
        F: Future<Output = Result<Response<Streaming<A>>, Status>> + Send + 'static,
    {
        let (requests, unsent) = mpsc::unbounded_channel();
        let (call, waiting) = (
            start(unsent.into()),
            Arc::new(Mutex::new(Ok(BTreeMap::new()))),
        );
        let this = Self {
            requests,
            waiting: Arc::clone(&waiting),
        };
        tokio::spawn(async move {
            let pass_on = async {
                let mut answers = call.await?.into_inner();
                while let Some(answer) = answers.message().await? {
                    let caller = lock(&waiting)
                        .as_mut()
                        .ok()
                        .and_then(|it| it.remove(&tag(&answer)));
                    // The caller may have given up.
                    let _ = caller.map(|it| it.send(answer));
                }
                Ok::<_, Status>(())
            };
            let why = pass_on.await.err().map(|it| it.message().to_owned());
            *lock(&waiting) = Err(why.unwrap_or_default());
        });
        this
    }

    /// Whether the stream takes no more requests.
    pub fn has_ended(&self) -> bool {
        lock(&self.waiting).is_err()
    }

    /// Sends a request, and waits for the answer with its tag.
    ///
    /// # Errors
    /// If the stream ends first. The request may have been carried out.
    pub async fn call(&self, tag: u64, request: Q) -> Result<A, Status> {
        let (caller, answer) = oneshot::channel();
        if lock(&self.waiting)
            .as_mut()
            .map(|it| it.insert(tag, caller))
            .is_ok()
        {
            let _ = self.requests.send(request);
        }
        answer.await.map_err(|_| {
            let why = lock(&self.waiting)
                .as_ref()
                .err()
                .cloned()
                .unwrap_or_default();
            Status::unavailable(format!("the stream has ended: {why}"))
        })
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
