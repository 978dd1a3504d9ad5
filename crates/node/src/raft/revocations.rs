//! Keeps this node's revocations and those of the log in step.
//!
//! Every node obeys the log. A revocation in any member's `crl.pem` travels with the news to the
//! leader, which puts it into the log. Members pass on what they hear, because a node can't call a
//! leader that its list revokes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use api::tls::Credentials;
use api::v1;
use quota::{CertificateSet, Command, Origin, Proposal, Revoke};

use super::membership::MemberError;
use super::replica::Replica;
use crate::wall_clock::unix_time_ms;

/// Most revocations in one exchange of news, which must stay quick on a slow link.
const MAX_IN_NEWS: usize = 1_000;

pub(super) struct Revocations {
    replica: Replica,
    credentials: Credentials,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The log's checksum and the changes of this node's revocations when they were last compared.
    compared: (u32, u64),
    /// Revocations that the log lacks. This node obeys only those of its own list.
    pending: CertificateSet,
    /// The certificate that each other member shows.
    shown: BTreeMap<u64, CertificateSet>,
}

impl Revocations {
    pub fn new(replica: Replica, credentials: Credentials) -> Self {
        Self {
            replica,
            credentials,
            known: Mutex::default(),
        }
    }

    /// Obeys the log, and notes what it lacks.
    pub fn compare_with_log(&self) {
        let (logged, own) = (self.logged(), self.credentials.revoked());
        let now = (logged.checksum(), own.changes());
        let mut known = self.known();
        if std::mem::replace(&mut known.compared, now) == now {
            return;
        }
        let logged = logged.certificates();
        own.learn(logged);
        known.pending = known.pending.without(logged);
        known.pending.extend(own.missing_from(logged).iter());
    }

    pub fn add_to(&self, news: &mut v1::News) {
        news.certificate = Some((&self.own_certificate()).into());
        let pending = CertificateSet::from_iter(self.known().pending.iter().take(MAX_IN_NEWS));
        news.to_revoke = Some((&pending).into());
    }

    pub fn hear(&self, news: &v1::News) {
        let to_revoke = news.to_revoke.as_ref().map(CertificateSet::from);
        let new = to_revoke.unwrap_or_default();
        let new = new.without(self.logged().certificates());
        let mut known = self.known();
        known.pending.extend(new.iter());
        if let Some(certificate) = &news.certificate {
            known.shown.insert(news.node_id, certificate.into());
        }
    }

    /// Puts the pending revocations into the log. A revocation that would stop the cluster stays
    /// pending until its node has a new certificate.
    pub async fn propose_pending(&self) {
        let mut certificates = self.known().pending.clone();
        if !certificates.is_empty() && self.check(&certificates).await.is_err() {
            for shown in self.shown().values() {
                certificates = certificates.without(shown);
            }
        }
        let room = quota::limits::MAX_REVOKED - self.logged().certificates().len();
        let certificates = CertificateSet::from_iter(certificates.iter().take(room));
        if certificates.is_empty() {
            return;
        }
        let command = Command::from(Revoke {
            name: None,
            certificates,
        });
        if self.replica.with_state(|it| it.knows(&command)).is_err() {
            return;
        }
        let origin = Origin {
            unix_ms: unix_time_ms(),
            ..Origin::default()
        };
        let proposal = Proposal::new(quota::CallerId::CLUSTER, Some(origin.into()), command);
        if let Ok(Err(refusal)) = self.replica.propose(proposal).await {
            tracing::warn!(%refusal, "the log can't take the revocations of a node's list");
            self.known().pending = CertificateSet::default();
        }
    }

    /// Refuses a revocation that would leave the cluster without a working majority.
    pub async fn check(&self, certificates: &CertificateSet) -> Result<(), MemberError> {
        let mut lost = BTreeSet::new();
        for (member, shown) in self.shown() {
            if shown.iter().any(|it| certificates.contains(&it)) {
                lost.insert(member);
            }
        }
        if lost.is_empty() {
            return Ok(());
        }
        let cure = "First give those nodes a certificate under another name, with `preau cert new \
                    OTHER-NAME --node`";
        let members = self.replica.members();
        members.check_quorum_without(&lost, cure).await
    }

    /// Returns the certificate of each member that has answered, and of this node.
    fn shown(&self) -> BTreeMap<u64, CertificateSet> {
        let mut shown = self.known().shown.clone();
        shown.insert(self.replica.inner.disk.node_id(), self.own_certificate());
        shown
    }

    fn own_certificate(&self) -> CertificateSet {
        self.credentials.own_id().into_iter().collect()
    }

    fn logged(&self) -> quota::Revocations {
        self.replica.with_state(|it| it.revocations().clone())
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
