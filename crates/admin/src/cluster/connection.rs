//! A connection to a cluster.

use std::future::Future;
use std::time::{Duration, Instant};

use api::connect::Connection;
use api::resolve::UNANSWERED;
use api::unary::{self, Unary};
use bytes::Bytes;
use client::{AddressError, Nodes, Options};
use futures_util::future::BoxFuture;
use tonic::{Request, Response, Status};

use crate::failure::Failure;

/// Time for the first look-up of a name, beyond a call's timeout.
const LOOK_UP_WITHIN: Duration = Duration::from_secs(60);

/// The nodes of a cluster, and how to call them.
#[derive(Debug, Clone)]
pub struct Cluster {
    nodes: Nodes,
    options: Options,
    timeout: Duration,
    /// Time up to which a call waits for an answer over a slow link.
    longest: Duration,
    /// Whether the operator has chosen that time, so that each node gets all of it.
    pub(crate) is_time_chosen: bool,
}

impl Cluster {
    /// Returns the cluster that these nodes belong to. A call gives up after `timeout`, retries included.
    pub fn new(
        addresses: impl IntoIterator<Item = impl AsRef<str>>,
        options: Options,
        timeout: Duration,
    ) -> Result<Self, AddressError> {
        Ok(Self {
            nodes: Nodes::with(addresses, options.clone())?,
            options,
            timeout,
            longest: timeout,
            is_time_chosen: false,
        })
    }

    /// Returns a connection to other nodes, with the same options and timeout.
    pub fn with_nodes(
        &self,
        addresses: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Self, Failure> {
        let nodes = Nodes::with(addresses, self.options.clone());
        let nodes = nodes.map_err(|e| Failure::operation(e.to_string()))?;
        Ok(Self {
            nodes,
            ..self.clone()
        })
    }

    /// Returns a connection that gives this reason for its changes. The audit trail keeps it.
    pub fn with_comment(&self, comment: &str) -> Result<Self, Failure> {
        let mut this = self.clone();
        this.options.connector.statement.comment = Some(comment.to_owned());
        this.with_nodes(self.addresses())
    }

    /// Returns a connection that acts for this account, unless a certificate names the caller.
    pub fn with_account(&self, name: &str) -> Result<Self, Failure> {
        let mut this = self.clone();
        if this.options.connector.tls.is_some() {
            return Ok(this);
        }
        this.options.connector.statement.name = Some(name.to_owned());
        this.with_nodes(self.addresses())
    }

    /// Returns the same connection with a timeout of at most `timeout`.
    pub fn with_timeout(self, timeout: Duration) -> Self {
        let longest = timeout.min(self.longest);
        Self {
            longest,
            ..self.with_usual_timeout(timeout)
        }
    }

    /// Like [`Cluster::with_timeout`], but a call over a slow link still gets all its time.
    pub fn with_usual_timeout(self, timeout: Duration) -> Self {
        let timeout = timeout.min(self.timeout);
        Self { timeout, ..self }
    }

    /// Returns the same connection for a call that takes long on any link.
    pub(crate) fn with_longest_timeout(self) -> Self {
        Self {
            timeout: self.longest,
            ..self
        }
    }

    /// Makes a call on a node that can answer it. `f` makes one attempt, and may run several times.
    pub(crate) async fn call<T, F, Fut>(&self, f: F) -> Result<T, Failure>
    where
        F: Fn(Connection) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        despite_look_ups(|| self.nodes.call_patiently(self.timeout, self.longest, &f)).await
    }

    /// Sends a request to a node that can answer it.
    pub async fn ask<M: Unary>(&self, request: &M) -> Result<M::Answer, Failure> {
        let answer = self.ask_encoded(M::PATH, request.to_bytes()).await?;
        Ok(M::answer(answer)?)
    }

    /// Neither generic nor `async`, so that the retries are compiled once for all calls.
    fn ask_encoded(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        let send = move |channel| unary::send(channel, path, Request::new(request.clone()));
        Box::pin(self.call(send))
    }

    /// Returns how many certificates the list beside the caller's authority revokes.
    pub(crate) fn revoked(&self) -> api::v1::Revocations {
        let tls = self.options.connector.tls.as_ref();
        tls.map(|it| it.credentials().revoked().count())
            .unwrap_or_default()
    }

    /// Returns the nodes' addresses, with those learnt from other nodes.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.addresses()
    }
}

/// Repeats a call that has waited for a look-up: this command's, or a node's for a new member.
pub(super) async fn despite_look_ups<T, Fut>(call: impl Fn() -> Fut) -> Result<T, Failure>
where
    Fut: Future<Output = Result<Response<T>, Status>>,
{
    let end = Instant::now() + LOOK_UP_WITHIN;
    loop {
        match call().await {
            Err(why) if why.message().contains(UNANSWERED) && Instant::now() < end => {}
            answer => return Ok(answer?.into_inner()),
        }
    }
}

/// Removes the scheme from an address, as member lists have none.
pub fn host_port(address: &str) -> &str {
    let address = address.split_once("://").map_or(address, |(_, rest)| rest);
    address.trim_end_matches('/')
}
