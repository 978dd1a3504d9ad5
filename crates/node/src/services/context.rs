//! State and helpers that the services share.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use api::connect::Connector;
use api::status::{self, Reason};
use api::unary::{self, Unary};
use api::v1;
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::future::Either::{Left, Right};
use quota::{Command, OLDEST_SERVED_VERSION, Proposal, Refusal, Reply, State};
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::call_counts::CallCounts;
use super::forward::{self, Forwarder};
use super::lost_cluster::LostCluster;
use super::relay::Relay;
use super::standing::Permissions;
use crate::access::{Call, Caller, RequestLimiter, StreamLimiter, Turns};
use crate::calendar::Keeper;
use crate::config::Config;
use crate::diagnosis::Diagnosis;
use crate::forecasts::Forecasts;
use crate::history::History;
use crate::raft::{Gossip, Leader, Replica, RequestError, Role};

/// State that all services share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Context(Arc<Shared>);

pub(crate) struct Shared {
    pub replica: Replica,
    pub gossip: Gossip,
    pub limiter: RequestLimiter,
    /// The requests of each name, wherever they have come in.
    pub turns: Turns,
    pub streams: StreamLimiter,
    pub permissions: Permissions,
    pub calls: CallCounts,
    pub relay: Relay,
    pub lost_cluster: LostCluster,
    pub calendars: Keeper,
    pub lessons: crate::calendar::Planner,
    pub lesson_changes: Mutex<()>,
    pub diagnosis: Arc<Diagnosis>,
    /// `None`: this node does not use TLS.
    pub tls: Option<api::tls::Client>,
    forwarder: Forwarder,
    /// For [heavy](Call::is_heavy) callers, whose calls would hold up those of others.
    heavy_forwarder: Forwarder,
    pub started: Instant,
    has_todays_rules: AtomicBool,
    /// Held by the one call that raises the cluster version.
    upgrading: Mutex<()>,
    pub history: Arc<History>,
}

impl std::ops::Deref for Context {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.0
    }
}

impl Context {
    pub fn new(
        replica: Replica,
        gossip: Gossip,
        connector: Connector,
        config: &Config,
        history: Arc<History>,
    ) -> Self {
        let credentials = connector.tls.as_ref().map(api::tls::Client::credentials);
        let revoked = credentials.map(|it| it.revoked().clone());
        Self(Arc::new(Shared {
            replica,
            gossip,
            limiter: RequestLimiter::new(&config.limits),
            turns: Turns::new(&config.limits),
            streams: StreamLimiter::default(),
            permissions: Permissions::new(config.first_admin.clone(), revoked),
            calls: CallCounts::default(),
            diagnosis: Arc::default(),
            relay: Relay::default(),
            lost_cluster: LostCluster::default(),
            calendars: Keeper::default(),
            lessons: Default::default(),
            lesson_changes: Mutex::default(),
            tls: connector.tls.clone(),
            forwarder: Forwarder::new(connector.clone()),
            heavy_forwarder: Forwarder::new(connector),
            started: Instant::now(),
            has_todays_rules: AtomicBool::new(false),
            upgrading: Mutex::default(),
            history,
        }))
    }

    /// Counts a request that this node answers itself.
    pub fn start_call<M>(&self, request: &Request<M>) -> Result<Call, Status> {
        let name = Caller::of(request).ok().and_then(|it| it.name);
        self.limiter.start(request.metadata(), name.as_ref())
    }

    /// Carries out a call by `here` if this node leads. Otherwise forwards it to the leader.
    pub fn at_leader<M: Unary, H>(
        &self,
        request: Request<M>,
        here: impl FnOnce(Self, Caller, M) -> H,
    ) -> impl Future<Output = Result<Response<M::Answer>, Status>>
    where
        H: Future<Output = Result<M::Answer, Status>>,
    {
        let caller = self.caller(&request);
        let name = caller.as_ref().ok().and_then(|it| it.name.as_ref());
        let call = self.limiter.start(request.metadata(), name);
        let here = |context: Self, caller: Caller, message| async move {
            let _turn = context.turns.take(caller.name.as_deref(), 1).await;
            here(context, caller, message).await
        };
        // The metadata is freed here, and not after the commit.
        match call.and_then(|call| Ok((call, caller?))) {
            Ok(call) => Left(
                self.carry_out(call, request.into_inner(), here, std::future::pending())
                    .map_ok(Response::new),
            ),
            Err(status) => Right(std::future::ready(Err(status))),
        }
    }

    /// Like [`Context::at_leader`], for a call that has started. A forwarded call fails as soon as
    /// `give_up` has a status for it.
    pub async fn carry_out<M: Unary, H>(
        &self,
        (call, caller): (Call, Caller),
        message: M,
        here: impl FnOnce(Self, Caller, M) -> H,
        give_up: impl Future<Output = Status> + Send,
    ) -> Result<M::Answer, Status>
    where
        H: Future<Output = Result<M::Answer, Status>>,
    {
        match self.replica.leader() {
            Some(leader) if leader.is_me => {
                if !self.has_todays_rules.load(Ordering::Relaxed) {
                    Box::pin(call.run(self.reach_todays_rules())).await?;
                }
                call.run(here(self.clone(), caller, message)).await
            }
            Some(leader) if caller.is_forwarded => Err(not_leader(&leader)),
            Some(leader) => {
                let request = forward::onward(&call, &caller, message.to_bytes());
                drop(message);
                let answer = self.forward(call, leader, (M::PATH, request), Box::pin(give_up));
                // Boxed, because its state would otherwise be part of every call, forwarded or not.
                M::answer(Box::pin(answer).await?)
            }
            None => Err(self.no_leader()),
        }
    }

    /// Returns the leader's answer without its metadata, which is not for the caller.
    async fn forward(
        &self,
        call: Call,
        leader: Leader,
        (path, request): (&'static str, Request<Bytes>),
        give_up: BoxFuture<'_, Status>,
    ) -> Result<Bytes, Status> {
        let channel = match call.is_heavy {
            true => self.heavy_forwarder.channel(&leader)?,
            false => self.forwarder.channel(&leader)?,
        };
        let answer = async {
            let answer = tokio::select! {
                biased;
                answer = unary::send(channel, path, request) => answer,
                status = give_up => Err(status),
            };
            answer.map_err(|status| forward::failed(&leader, status))
        };
        Ok(call.run(answer).await?.into_inner())
    }

    /// Answers a read from the leader's state, or from this node's if the caller accepts a `stale`
    /// answer.
    pub async fn answer_read<M: Unary>(
        &self,
        request: Request<M>,
        stale: bool,
        answer: impl FnOnce(&Self, &State, &Caller, &M) -> Result<M::Answer, Refusal> + Send,
    ) -> Result<Response<M::Answer>, Status> {
        if stale {
            let _call = self.start_call(&request)?;
            let caller = self.caller(&request)?;
            let message = request.get_ref();
            let answered = self.read(&caller, |state| answer(self, state, &caller, message));
            return answered.map(Response::new);
        }
        let here = |context: Self, caller: Caller, message: M| async move {
            context.barrier().await?;
            context.read(&caller, |state| answer(&context, state, &caller, &message))
        };
        self.at_leader(request, here).await
    }

    /// Checks a command of a caller, proposes it, and returns the reply.
    pub async fn propose(
        &self,
        caller: &Caller,
        command: impl Into<Command>,
    ) -> Result<Reply, Status> {
        let proposal = self.prepare(caller, command.into()).await?;
        self.submit(caller, proposal).await
    }

    /// Carries out a [prepared](Context::prepare) command.
    pub async fn submit(&self, caller: &Caller, proposal: Proposal) -> Result<Reply, Status> {
        match self.replica.propose(proposal).await {
            Ok(outcome) => outcome.map_err(|refusal| self.refused(caller, &refusal)),
            Err(error) => Err(self.request_failed(error)),
        }
    }

    /// Checks a command's fields, its caller's role and the cluster version.
    pub async fn prepare(&self, caller: &Caller, command: Command) -> Result<Proposal, Status> {
        command
            .check()
            .map_err(|refusal| status::refused(&refusal))?;
        let call = self.authorize(caller, command).await?;
        if call.command.version() > OLDEST_SERVED_VERSION {
            // Some member could not read it.
            let known = self.replica.with_state(|it| it.knows(&call.command));
            known.map_err(|refusal| status::refused(&refusal))?;
        }
        if let Command::Take(take) | Command::TakeOver(take) = &call.command {
            self.recover_before(take).await?;
        }
        Ok(call)
    }

    /// Brings a new cluster, or the data of an earlier release, to today's rules. A leader answers
    /// no call before that.
    async fn reach_todays_rules(&self) -> Result<(), Status> {
        let is_reached = |it: &State| {
            it.version() >= OLDEST_SERVED_VERSION
                && it.pools().all(|pool| it.has_layers(&pool.name))
        };
        if !self.replica.with_state(is_reached) {
            let _only_call = self.upgrading.lock().await;
            self.catch_up().await?;
            if self.replica.with_state(State::version) < OLDEST_SERVED_VERSION {
                self.gossip.exchange_with_all().await;
            }
            self.calendars.look(&self.replica).await;
            if !self.replica.with_state(is_reached) {
                return Err(self.no_leader());
            }
        }
        self.has_todays_rules.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Waits until this node has applied every command that was acknowledged before the call.
    pub async fn barrier(&self) -> Result<(), Status> {
        let passed = self.replica.read_barrier().await;
        passed.map_err(|error| self.request_failed(error))
    }

    /// Lets a new leader apply the entries of earlier ones.
    pub async fn catch_up(&self) -> Result<(), Status> {
        match self.replica.is_up_to_date() {
            true => Ok(()),
            false => Box::pin(self.barrier()).await,
        }
    }

    pub fn request_failed(&self, error: RequestError) -> Status {
        match error {
            RequestError::NotLeader {
                leader: Some((node_id, address)),
            } => not_leader(&Leader {
                node_id,
                address,
                is_me: false,
            }),
            RequestError::NotLeader { leader: None } => self.no_leader(),
            RequestError::Busy { retry_after } => too_busy(retry_after),
            RequestError::Unknown(why) => Reason::OutcomeUnknown.error(why).into(),
            RequestError::Stopped(why) => Reason::NodeStopped.error(why).into(),
        }
    }

    fn no_leader(&self) -> Status {
        let error = if self.replica.status().role == Role::Uninitialized {
            let what = "this node belongs to no cluster yet; found one with `preau init`, or add the node to one with \
                        `preau member add`";
            Reason::NoCluster.error(what)
        } else {
            let what = "no node leads: an election is in progress, or a majority of the nodes can't be reached; send \
                        the request again";
            Reason::NoLeader.error(what)
        };
        error.into()
    }
}

fn not_leader(leader: &Leader) -> Status {
    let Leader {
        node_id, address, ..
    } = leader;
    Reason::NotLeader
        .error(format!(
            "node {node_id} at {address} leads; send the request there"
        ))
        .with("leader_id", node_id)
        .with("leader_address", address)
        .into()
}

fn too_busy(retry_after: Duration) -> Status {
    Reason::TooBusy
        .error(format!(
            "too many requests wait for the log; retry in {retry_after:?}"
        ))
        .with("limit", "requests")
        .retry_after(retry_after)
        .into()
}

/// Returns the status for a field with a value that is not allowed.
pub(super) fn refuse(
    field: &str,
    value: impl std::fmt::Display,
    expected: impl Into<String>,
) -> Status {
    status::refused(&status::invalid(field, value, expected))
}

/// Returns a pool's regions with their queues.
pub(super) fn regions(state: &State, forecasts: &Forecasts, pool: &str) -> Vec<v1::RegionStatus> {
    let rules = state.pool(pool).map(|pool| pool.rules).unwrap_or_default();
    // Both lists have the same regions, by name.
    let queues = state
        .queues(pool, &forecasts.of(pool))
        .into_iter()
        .map(Some);
    let queues = queues.chain(std::iter::repeat(None));
    let regions = state.regions(pool).into_iter().zip(queues);
    regions
        .map(|(region, queue)| {
            let options = state.options(pool, &region.name).iter();
            v1::RegionStatus {
                options: options.map(|&option| option.into()).collect(),
                short: state.short(pool, &region.name),
                ..api::region(region, queue, &rules)
            }
        })
        .collect()
}
