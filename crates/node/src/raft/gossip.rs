//! News that members exchange beside the log: the cluster versions that they support, checksums
//! of their states, how far each disk has been, and revocations that the log lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::tls::Credentials;
use api::v1;
use api::v1::gossip_service_server::GossipService;
use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver as _;
use quota::{CertificateSet, Command, NEWEST_VERSION, OLDEST_SERVED_VERSION, State};
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::comparison::Comparison;
use super::membership::MemberError;
use super::network::PeerRole;
use super::replica::{Replica, ReplicaError};
use super::revocations::Revocations;
use super::types::StoredMembership;
use super::version::{TooOld, agreed};

const EVERY: Duration = Duration::from_secs(2);
/// Longest time for which an outvoted node runs on to tell the others.
const TELL_WITHIN: Duration = Duration::from_secs(1);
/// File in the data directory that keeps a node whose state differs from starting again.
const DIVERGED: &str = "diverged";

/// This node's part in the exchange. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Gossip(Arc<Shared>);

struct Shared {
    replica: Replica,
    allowed_version: u8,
    advertised: String,
    data_dir: PathBuf,
    /// `None` without TLS.
    revocations: Option<Revocations>,
    heard: Mutex<Heard>,
}

#[derive(Default)]
struct Heard {
    comparison: Comparison,
    /// The address that the cluster has for this node, if this node does not answer there.
    wrong_address: Option<String>,
    is_outvoted: bool,
}

/// Refuses the data directory of a node that has stopped because its state differs.
pub(crate) fn refuse_diverged(data_dir: &Path) -> Result<(), ReplicaError> {
    let why = std::fs::read_to_string(data_dir.join(DIVERGED));
    why.map_or(Ok(()), |why| Err(ReplicaError::Load(why)))
}

impl Gossip {
    pub fn new(
        replica: Replica,
        max_version: u64,
        advertised: String,
        data_dir: PathBuf,
        credentials: Option<Credentials>,
    ) -> Self {
        let allowed_version = u8::try_from(max_version).unwrap_or(u8::MAX);
        Self(Arc::new(Shared {
            revocations: credentials.map(|it| Revocations::new(replica.clone(), it)),
            replica,
            allowed_version: allowed_version.min(NEWEST_VERSION),
            advertised,
            data_dir,
            heard: Mutex::default(),
        }))
    }

    /// Exchanges news until the node stops. A new leader does so at once.
    pub async fn run(self) {
        let mut leader = self.0.replica.watch_leader();
        loop {
            leader.borrow_and_update();
            let revocations = self.0.revocations.as_ref();
            if let Some(revocations) = revocations {
                revocations.compare_with_log();
            }
            tokio::join!(self.exchange_with_all(), self.check_own_address());
            if let Some(revocations) = revocations
                && self.0.replica.leader().is_some_and(|leader| leader.is_me)
            {
                revocations.propose_pending().await;
            }
            if let Ok(Err(_)) = timeout(EVERY, leader.changed()).await {
                return;
            }
        }
    }

    /// Exchanges news with all members. If they agree on a newer version, the leader raises it.
    pub async fn exchange_with_all(&self) {
        let (replica, members, own) = (&self.0.replica, self.members(), self.news());
        let others = members.nodes().filter(|(id, _)| **id != own.node_id);
        let answers = others.map(|(&id, node)| {
            let (client, own) = (replica.inner.peers.member(id, &node.addr), own.clone());
            async move {
                let news = client.exchange(Some(own)).await.ok()?;
                self.hear(&news);
                Some((id, u8::try_from(news.allowed_version).ok()?))
            }
        });
        let mut allowed = BTreeMap::from_iter(join_all(answers).await.into_iter().flatten());
        allowed.insert(own.node_id, self.0.allowed_version);
        let current = replica.with_state(State::version);
        let version = match agreed(members.membership(), &allowed) {
            Ok(version) => version,
            Err(TooOld { member, version }) if current < OLDEST_SERVED_VERSION => {
                return replica.inner.stop_reason.set(format!(
                    "node {member} allows only cluster version {version}, and this release needs \
                     {OLDEST_SERVED_VERSION}; no data was changed. Finish the upgrade to release \
                     0.7.0 first, without max_cluster_version, or stop all nodes and start them \
                     with this release"
                ));
            }
            // That member can't read the log, and says so itself.
            Err(_) => return,
        };
        if version > current
            && replica.leader().is_some_and(|leader| leader.is_me)
            && members.log_id() == self.members().log_id()
            && let Ok(Ok(_)) = replica.propose(Command::RaiseVersion(version)).await
        {
            tracing::info!(version, "raised the cluster version");
        }
    }

    /// Refuses a new member whose release can't read the log. Other checks report a silent one.
    pub async fn check_release(&self, node_id: u64, address: &str) -> Result<(), MemberError> {
        let replica = &self.0.replica;
        let news = replica
            .inner
            .peers
            .client(node_id, address)
            .exchange(None)
            .await;
        let needed = replica.with_state(State::version);
        match news.map(|news| news.newest_version) {
            Ok(newest) if newest < needed.into() => Err(MemberError::Refused(format!(
                "node {node_id} at {address} supports cluster version {newest}, and the cluster \
                 has {needed}; upgrade that node first"
            ))),
            _ => Ok(()),
        }
    }

    /// Refuses a revocation that would leave the cluster without a working majority.
    pub async fn check_revocation(&self, certificates: &CertificateSet) -> Result<(), MemberError> {
        let Some(revocations) = &self.0.revocations else {
            return Ok(());
        };
        match revocations.check(certificates).await {
            Err(MemberError::Refused(_)) => {
                // The operator may just have given a member a new certificate.
                self.exchange_with_all().await;
                revocations.check(certificates).await
            }
            checked => checked,
        }
    }

    /// Returns the newest cluster version that this node's release and settings allow.
    pub fn allowed_version(&self) -> u8 {
        self.0.allowed_version
    }

    /// Whether a member's state differs from this node's.
    pub fn differs(&self, member: u64) -> bool {
        self.heard().comparison.differs(member)
    }

    /// Returns this node's address, if the cluster has another one at which it does not answer.
    pub fn moved_to(&self) -> Option<&str> {
        let has_moved = self.heard().wrong_address.is_some();
        has_moved.then_some(&self.0.advertised)
    }

    /// Says that this node has moved, if it has.
    pub fn move_advice(&self) -> Option<String> {
        let (from, to) = (self.heard().wrong_address.clone()?, &self.0.advertised);
        let id = self.0.replica.inner.disk.node_id();
        Some(format!(
            "the cluster knows node {id} at {from}, but it is at {to} now; run `preau member move \
             {id}={to}`"
        ))
    }

    /// Two different addresses may well lead to this node, so it calls the cluster's one.
    async fn check_own_address(&self) {
        let inner = &self.0.replica.inner;
        let (me, members) = (inner.disk.node_id(), self.members());
        let stored = members.get_node(&me).map(|node| &node.addr);
        let wrong = match stored.filter(|stored| **stored != self.0.advertised) {
            Some(stored) if inner.peers.client(me, stored).identify().await.is_err() => {
                Some(stored.clone())
            }
            _ => None,
        };
        let before = std::mem::replace(&mut self.heard().wrong_address, wrong);
        if before.is_none()
            && let Some(advice) = self.move_advice()
        {
            tracing::error!("{advice}");
        }
    }

    fn news(&self) -> v1::News {
        let inner = &self.0.replica.inner;
        let mut news = v1::News {
            node_id: inner.disk.node_id(),
            newest_version: NEWEST_VERSION.into(),
            allowed_version: self.0.allowed_version.into(),
            checksums: inner.applied.checksums(),
            acknowledged: inner.rollbacks.all(),
            ..v1::News::default()
        };
        if let Some(revocations) = &self.0.revocations {
            revocations.add_to(&mut news);
        }
        news
    }

    fn hear(&self, news: &v1::News) {
        let (inner, members) = (&self.0.replica.inner, self.members());
        let is_member = |id| members.get_node(&id).is_some();
        if !is_member(news.node_id) {
            return;
        }
        inner.rollbacks.merge(&news.acknowledged, is_member);
        if let Some(revocations) = &self.0.revocations {
            revocations.hear(news);
        }
        let voters: BTreeSet<u64> = members.voter_ids().collect();
        let (member, own) = (news.node_id, inner.applied.checksums());
        let heard = &mut *self.heard();
        let comparison = &mut heard.comparison;
        let differed = comparison.differs(member);
        comparison.add(member, &own, &news.checksums);
        if comparison.differs(member) && !differed {
            tracing::error!(member, "a member's state differs from this node's");
        }
        if let Some(index) = comparison.outvoted_at(&voters)
            && !std::mem::replace(&mut heard.is_outvoted, true)
        {
            self.stop_diverged(index);
        }
    }

    fn stop_diverged(&self, index: u64) {
        let inner = &self.0.replica.inner;
        let id = inner.disk.node_id();
        let why = format!(
            "the state of node {id} differs from that of the majority after log entry {index}. \
             Move its data directory aside for a bug report, start it under a new id, and run \
             `preau member replace {id} NEW=HOST:PORT`"
        );
        if let Err(error) = std::fs::write(self.0.data_dir.join(DIVERGED), &why) {
            tracing::error!(%error, "can't mark the data directory; don't start this node again");
        }
        // A stop may cut off the answer that has this node's checksums. The leader would then
        // take the node for one that is merely down.
        let gossip = self.clone();
        tokio::spawn(async move {
            let _ = timeout(TELL_WITHIN, gossip.exchange_with_all()).await;
            gossip.0.replica.inner.stop_reason.set(why);
        });
    }

    fn members(&self) -> Arc<StoredMembership> {
        let metrics = self.0.replica.inner.raft.metrics();
        Arc::clone(&metrics.borrow_watched().membership_config)
    }

    fn heard(&self) -> MutexGuard<'_, Heard> {
        self.0.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[tonic::async_trait]
#[warn(clippy::missing_trait_methods)]
impl GossipService for Gossip {
    async fn exchange(
        &self,
        request: Request<v1::ExchangeRequest>,
    ) -> Result<Response<v1::ExchangeResponse>, Status> {
        let calls = &self.0.replica.inner.peer_calls;
        let role = calls.check_caller(request.metadata()).await?;
        if let Some(news) = request.into_inner().news
            && role != PeerRole::Stranger
        {
            self.hear(&news);
        }
        let news = Some(self.news());
        Ok(Response::new(v1::ExchangeResponse { news }))
    }
}
