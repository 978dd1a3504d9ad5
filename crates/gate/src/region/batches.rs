//! Passes polls on to other gates in batches. A call costs several times as much as a poll.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use client::FrontEnd;
use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::messages::{Message, Response};
use super::{Region, call_each};

/// Longest time for which polls gather while earlier batches are on their way.
const GATHER: Duration = Duration::from_millis(1);
/// Most polls in a message. Each has at most 10 KiB.
const MAX_POLLS: usize = 256;

/// A message to a gate, and the way back to its request.
type Poll = (u32, Message<'static>, oneshot::Sender<Response>);

/// The way to the task that sends batches; empty until it runs.
#[derive(Debug, Default)]
pub struct Batches(OnceLock<mpsc::UnboundedSender<Poll>>);

impl Region {
    /// Sends a message with the next batch. The recipient must not hold it, or it holds them all.
    pub(super) async fn call_in_batch(
        &self,
        front_end: &FrontEnd,
        to: u32,
        message: Message<'static>,
    ) -> Option<Response> {
        let (sender, response) = oneshot::channel();
        let poll = (to, message, sender);
        let refused = match self.batches.0.get() {
            Some(polls) => polls.send(poll).err().map(|error| error.0),
            None => Some(poll),
        };
        match refused {
            // The gate is about to stop.
            Some((_, message, _)) => self.call(front_end, to, &message).await,
            None => response.await.ok(),
        }
    }

    /// Like [`Region::call_all`], with the next batches.
    pub(super) async fn call_all_in_batch(
        &self,
        front_end: &FrontEnd,
        message: impl Fn() -> Message<'static>,
    ) -> Vec<(u32, Response)> {
        let call = |to| self.call_in_batch(front_end, to, message());
        call_each(front_end, call).await
    }

    /// Sends the batches, without end. Each request in progress has at most one message per gate.
    pub async fn pass_on_polls(self: Arc<Self>) {
        let (sender, mut polls) = mpsc::unbounded_channel();
        self.batches.0.get_or_init(|| sender);
        while let Some(first) = polls.recv().await {
            let others = std::iter::from_fn(|| polls.try_recv().ok());
            let mut by_gate = BTreeMap::<_, (Vec<_>, Vec<_>)>::new();
            for (to, message, sender) in std::iter::once(first).chain(others).take(MAX_POLLS) {
                by_gate.entry(to).or_default().extend([(message, sender)]);
            }
            let send = |(to, (messages, senders))| {
                tokio::spawn(Arc::clone(&self).send_batch(to, messages, senders))
            };
            let sent = join_all(Vec::from_iter(by_gate.into_iter().map(send)));
            if polls.len() < MAX_POLLS {
                let _ = timeout(GATHER, sent).await;
            }
        }
    }

    async fn send_batch(
        self: Arc<Self>,
        to: u32,
        messages: Vec<Message<'static>>,
        senders: Vec<oneshot::Sender<Response>>,
    ) {
        let Some(front_end) = self.admission.front_end() else {
            return;
        };
        let response = self.call(front_end, to, &Message::Batch(messages)).await;
        if let Some(Response::Batch(responses)) = response {
            for (sender, response) in senders.into_iter().zip(responses) {
                // The user may have closed the connection.
                let _ = sender.send(response);
            }
        }
    }
}
