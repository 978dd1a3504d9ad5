//! Passes polls on to other gates in batches. A call costs several times as much as a poll.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::Region;
use super::messages::{Message, Response};

/// Longest time for which polls gather while earlier batches are on their way.
const GATHER: Duration = Duration::from_millis(1);
/// Most polls in a message. Each has at most 10 KiB.
const MAX_POLLS: usize = 256;

/// The responses to a message, each with its gate.
type Responses = Vec<(u32, Response)>;
/// A message to one gate or to all, and the way back to its request.
type Poll = (Option<u32>, Message<'static>, oneshot::Sender<Responses>);

/// The way to the task that sends batches; empty until it runs.
pub type Batches = OnceLock<mpsc::UnboundedSender<Poll>>;

impl Region {
    /// Sends a message to one gate or to all, with the next batch. The recipient must not hold it,
    /// or it holds them all.
    pub(super) async fn call_in_batch(&self, to: Option<u32>, ask: Message<'static>) -> Responses {
        let (sender, responses) = oneshot::channel();
        let refused = match self.batches.get() {
            _ if to.is_none() && self.is_only_gate() => return Vec::new(),
            Some(polls) => polls.send((to, ask, sender)).err().map(|error| error.0),
            None => Some((to, ask, sender)),
        };
        // The gate is about to stop.
        if let Some((_, ask, sender)) = refused {
            Box::pin(self.send_batch(to, vec![ask], vec![sender])).await;
        }
        responses.await.unwrap_or_default()
    }

    /// Sends the batches, without end. Each request in progress has at most one message.
    pub async fn pass_on_polls(self: Arc<Self>) {
        let (sender, mut polls) = mpsc::unbounded_channel();
        self.batches.get_or_init(|| sender);
        while let Some(first) = polls.recv().await {
            let others = std::iter::from_fn(|| polls.try_recv().ok());
            let mut by_gate = BTreeMap::<_, (Vec<_>, Vec<_>)>::new();
            for (to, message, sender) in std::iter::once(first).chain(others).take(MAX_POLLS) {
                by_gate.entry(to).or_default().extend([(message, sender)]);
            }
            let send = |(to, (messages, senders))| {
                let this = Arc::clone(&self);
                tokio::spawn(async move { this.send_batch(to, messages, senders).await })
            };
            let sent = join_all(Vec::from_iter(by_gate.into_iter().map(send)));
            if polls.len() < MAX_POLLS {
                let _ = timeout(GATHER, sent).await;
            }
        }
    }

    async fn send_batch(
        &self,
        to: Option<u32>,
        messages: Vec<Message<'static>>,
        senders: Vec<oneshot::Sender<Responses>>,
    ) {
        let (Some(front_end), batch) = (self.admission.front_end(), Message::Batch(messages))
        else {
            return;
        };
        let batches = match to {
            Some(to) => Vec::from_iter(Some(to).zip(self.call(front_end, to, &batch).await)),
            None => self.call_all(front_end, &batch).await,
        };
        let mut batches = Vec::from_iter(batches.into_iter().filter_map(|it| match it {
            (gate, Response::Batch(responses)) => Some((gate, responses.into_iter())),
            _ => None,
        }));
        for sender in senders {
            let responses = batches
                .iter_mut()
                .filter_map(|(gate, it)| Some((*gate, it.next()?)));
            // The user may have closed the connection.
            let _ = sender.send(responses.collect());
        }
    }
}
