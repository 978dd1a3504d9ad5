//! Reads that several commands make.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use api::status::Reason;
use api::v1::gate_question::Kind;
use api::{unary, v1};
use quota::{AccessEntry, Revision};
use tonic::Request;

use super::connection::Cluster;
use crate::failure::Failure;

/// A read of several pages starts over this many times if the budget changes meanwhile.
const MAX_READS: usize = 3;

impl Cluster {
    /// Returns one pool with its regions' details and its layers, or every pool if `pool` is empty.
    /// All pages are of one revision.
    pub async fn pools(&self, pool: &str, stale: bool) -> Result<v1::ListPoolsResponse, Failure> {
        let first = &v1::ListPoolsRequest {
            pool: pool.into(),
            stale,
            ..Default::default()
        };
        self.turn_to_member(stale).await?;
        'read: for _ in 0..MAX_READS {
            let (mut all, mut request) = (self.ask(first).await?, first.clone());
            while !all.next_page_token.is_empty() {
                request.page_token = all.next_page_token;
                let page = self.ask(&request).await?;
                if page.revision != all.revision {
                    continue 'read;
                }
                all.pools.extend(page.pools);
                all.regions.extend(page.regions);
                all.layers.extend(page.layers);
                all.cluster_time_ms = page.cluster_time_ms;
                all.next_page_token = page.next_page_token;
            }
            return Ok(all);
        }
        Err(Failure::operation(
            "the pools keep changing while they are read; try again",
        ))
    }

    /// Returns the leases that match `filter`. Stops after the first page with a lease that `found` accepts.
    pub async fn leases(
        &self,
        filter: &v1::ListLeasesRequest,
        mut found: impl FnMut(&v1::Lease) -> bool,
    ) -> Result<v1::ListLeasesResponse, Failure> {
        self.turn_to_member(filter.stale).await?;
        let mut all = v1::ListLeasesResponse::default();
        loop {
            let request = v1::ListLeasesRequest {
                page_token: all.next_page_token,
                ..filter.clone()
            };
            let page = self.ask(&request).await?;
            all.cluster_time_ms = page.cluster_time_ms;
            all.next_page_token = page.next_page_token;
            let enough = page.leases.iter().any(&mut found);
            all.leases.extend(page.leases);
            if enough || all.next_page_token.is_empty() {
                return Ok(all);
            }
        }
    }

    /// Returns the roles of all callers, or only your own if you are no admin.
    pub async fn access(&self) -> Result<Vec<AccessEntry>, Failure> {
        let mut all = Vec::new();
        let mut request = v1::ListAccessRequest::default();
        loop {
            let page = self.ask(&request).await?;
            all.extend(page.entries.into_iter().filter_map(v1::AccessEntry::known));
            if page.next_page_token.is_empty() {
                return Ok(all);
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Returns the records of the audit trail that match `filter`, newest first.
    pub async fn audit(
        &self,
        filter: v1::ListAuditRequest,
    ) -> Result<Vec<v1::AuditRecord>, Failure> {
        let (mut all, mut request) = (Vec::new(), filter);
        loop {
            let page = self.ask(&request).await?;
            all.extend(page.records);
            if page.next_page_token.is_empty() {
                return Ok(all);
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Returns the budget's earlier revisions, oldest first.
    pub async fn revisions(&self) -> Result<Vec<Revision>, Failure> {
        let listed = self.ask(&v1::ListRevisionsRequest {}).await?.revisions;
        Ok(listed.into_iter().map(Into::into).collect())
    }

    /// Puts a question to the gates of the caller's regions, and returns them with their answers.
    pub async fn ask_gates(&self, kind: Kind) -> Result<Vec<v1::AskedGate>, Failure> {
        let mut request = v1::AskGatesRequest::default();
        request.question.get_or_insert_default().kind = Some(kind);
        // The leader waits 5 s for a silent gate.
        let cluster = self.clone().with_usual_timeout(Duration::from_secs(20));
        Ok(cluster.ask(&request).await?.gates)
    }

    /// Returns what one node knows of itself and the cluster. The next call begins with that node.
    ///
    /// A node that has yet to join, as after the loss of a disk, knows neither members nor roles.
    /// Its answer counts only if no other node has a better one.
    pub async fn status(&self) -> Result<v1::StatusResponse, Failure> {
        let nodes = self.addresses().len();
        let (attempts, passed_over) = (AtomicUsize::new(0), OnceLock::new());
        let ask = |channel| async {
            let is_first_round = attempts.fetch_add(1, Ordering::Relaxed) < nodes;
            let answer = unary::call(channel, Request::new(v1::StatusRequest {})).await;
            let may_be_new = match &answer {
                Ok(status) => status.get_ref().members.is_empty(),
                Err(why) => Failure::from(why.clone()).is(Reason::NoAccess),
            };
            if may_be_new && is_first_round && nodes > 1 {
                let _ = passed_over.set(answer);
                return Err(Reason::NoCluster.error("ask the next node").into());
            }
            answer
        };
        match (self.call(ask).await, passed_over.into_inner()) {
            (Err(why), Some(answer)) if why.is(Reason::NoCluster) || why.is_unreachable() => {
                Ok(answer?.into_inner())
            }
            (answer, _) => answer,
        }
    }

    /// Any node answers a stale read, even one that has yet to join.
    async fn turn_to_member(&self, stale: bool) -> Result<(), Failure> {
        if stale && self.addresses().len() > 1 {
            self.status().await?;
        }
        Ok(())
    }

    /// Returns the leader's status, or that of another node if the leader does not answer.
    pub async fn leader_status(&self) -> Result<v1::StatusResponse, Failure> {
        let status = self.status().await?;
        let leader = status
            .members
            .iter()
            .find(|m| m.node_id == status.leader_id && m.node_id != status.node_id);
        if let Some(leader) = leader
            && let Ok(newer) = self.with_nodes([&leader.address])?.status().await
        {
            return Ok(newer);
        }
        Ok(status)
    }
}
