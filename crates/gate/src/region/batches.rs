//! Passes polls on to other gates in batches. A call costs several times as much as a poll.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_util::task::TaskTracker;

use super::Region;
use super::messages::{Message, Response};

/// Longest time for which polls gather: for each batch that is on its way, and in all. Each batch
/// takes a connection, so at a fixed pace a slow gate would get ever more of those.
const GATHER: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(25));
/// Most polls in a message. Each has at most 10 KiB.
const MAX_POLLS: usize = 256;

/// The responses to a message, each with its gate.
type Responses = Vec<(u32, Response)>;
/// A message, and the way back to its request.
type Poll = (Message<'static>, oneshot::Sender<Responses>);

/// The way to the task that sends batches; empty until it runs.
pub type Batches = OnceLock<mpsc::UnboundedSender<(Option<u32>, Poll)>>;

impl Region {
    /// Sends a message to one gate or to all, with the next batch. The recipient must not hold it,
    /// or it holds them all.
    pub(super) async fn call_in_batch(&self, to: Option<u32>, ask: Message<'static>) -> Responses {
        let (sender, responses) = oneshot::channel();
        let refused = match self.batches.get() {
            _ if to.is_none() && self.is_only_gate() => return Vec::new(),
            Some(polls) => polls.send((to, (ask, sender))).err().map(|error| error.0),
            None => Some((to, (ask, sender))),
        };
        // The gate is about to stop.
        if let Some((_, poll)) = refused {
            Box::pin(self.send_batch(to, vec![poll])).await;
        }
        responses.await.unwrap_or_default()
    }

    /// Sends the batches, without end. Each request in progress has at most one message.
    pub async fn pass_on_polls(self: Arc<Self>) {
        let (sender, polls) = mpsc::unbounded_channel();
        self.batches.get_or_init(|| sender);
        let send = |to, polls| {
            let this = Arc::clone(&self);
            async move { this.send_batch(to, polls).await }
        };
        gather(polls, send).await;
    }

    async fn send_batch(&self, to: Option<u32>, polls: Vec<Poll>) {
        let (messages, senders): (_, Vec<_>) = polls.into_iter().unzip();
        let Some(front_end) = self.admission.front_end() else {
            return;
        };
        let batch = Message::Batch(messages);
        let answers = match to {
            Some(to) => match self.call(front_end, to, batch).await {
                Some(response) => vec![(to, response)],
                None => return,
            },
            None => self.call_all(front_end, &batch).await,
        };
        let mut batches = Vec::new();
        for (gate, response) in answers {
            if let Response::Batch(responses) = response {
                batches.push((gate, responses.into_iter()));
            }
        }
        for sender in senders {
            let responses = batches
                .iter_mut()
                .filter_map(|(gate, batch)| Some((*gate, batch.next()?)));
            // The user may have closed the connection.
            let _ = sender.send(responses.collect());
        }
    }
}

/// Calls `send` with batches of the polls for each recipient.
async fn gather<P, F: Future<Output = ()> + Send + 'static>(
    mut polls: mpsc::UnboundedReceiver<(Option<u32>, P)>,
    send: impl Fn(Option<u32>, Vec<P>) -> F,
) {
    let on_their_way = TaskTracker::new();
    while let Some(first) = polls.recv().await {
        let others = std::iter::from_fn(|| polls.try_recv().ok());
        let mut by_gate = BTreeMap::<_, Vec<_>>::new();
        for (to, poll) in std::iter::once(first).chain(others).take(MAX_POLLS) {
            by_gate.entry(to).or_default().push(poll);
        }
        let pause = GATHER.0 * on_their_way.len().max(1) as u32;
        let send = |(to, polls)| on_their_way.spawn(send(to, polls));
        let sent = join_all(Vec::from_iter(by_gate.into_iter().map(send)));
        if polls.len() < MAX_POLLS {
            let _ = timeout(pause.min(GATHER.1), sent).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn slow_gate_gets_few_batches_and_a_quick_one_each_poll_at_once() {
        for (answer_ms, most_batches, longest_ms) in [(0, 1_000, 0), (20, 260, 7), (2_000, 60, 25)]
        {
            let ((sender, polls), batches) = (mpsc::unbounded_channel(), RefCell::new(Vec::new()));
            let poll = async move {
                for _ in 0..1_000 {
                    sender.send((None, Instant::now())).unwrap();
                    sleep(Duration::from_millis(1)).await;
                }
            };
            let send = |_, polls: Vec<Instant>| {
                let waited = polls[0].elapsed();
                assert!(waited.as_millis() <= longest_ms, "{answer_ms}: {waited:?}");
                batches.borrow_mut().push(polls.len());
                sleep(Duration::from_millis(answer_ms))
            };
            tokio::join!(poll, gather(polls, send));
            let batches = batches.into_inner();
            assert_eq!(batches.iter().sum::<usize>(), 1_000);
            assert!(batches.len() <= most_batches, "{answer_ms}: {batches:?}");
        }
    }
}
