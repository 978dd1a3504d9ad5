//! Changes to a cluster: its founding, and its pools and regions.

use std::time::Duration;

use api::status::Reason;

use api::{unary, v1};
use quota::{Change, Edit};
use serde::Serialize;
use tonic::Request;

use super::connection::{Cluster, despite_look_ups};
use super::layers::Live;
use crate::failure::Failure;
use crate::output::pool_tables::over_capacity_text;
use crate::output::pools::OverCapacity;
use crate::output::thousands;

/// A change is tried this many times if others change the budget between its read and its write.
/// One of them wins each time, and all regions may act at once.
const MAX_TRIES: usize = 32;
/// Timeout for founding a cluster, which takes several syncs on each node.
const FOUNDED_WITHIN: Duration = Duration::from_secs(30);

/// Longer than a front-end's longest pause between two attempts, which is 1 s.
const FRONT_ENDS_CALL_WITHIN: Duration = Duration::from_millis(1_500);

/// Result of a change.
#[derive(Debug, Serialize)]
pub struct Changed {
    /// False if there was nothing to change.
    pub changed: bool,
    /// The budget's revision now.
    pub revision: u64,
    /// Pools that hold more slots than their capacity.
    pub over_capacity: Vec<OverCapacity>,
}

impl Cluster {
    /// Founds a cluster.
    pub async fn init(&self, request: v1::InitRequest) -> Result<(), Failure> {
        // A retry would meet the first attempt and be refused, so one node gets all the time.
        let founder = self.call(|channel| async move {
            let status = unary::call(channel.clone(), Request::new(v1::StatusRequest {}));
            Ok(status.await?.map(|_| channel))
        });
        let founder = founder.await?;
        let found = || async {
            let mut request = Request::new(request.clone());
            request.set_timeout(FOUNDED_WITHIN);
            unary::call(founder.clone(), request).await
        };
        despite_look_ups(found).await.map(drop)
    }

    /// Waits until front-ends have had time to call a node that has just started. If they have
    /// slots of a lost cluster, the leader then knows it before it has a pool to grant from.
    pub async fn wait_for_front_ends(&self) -> Result<(), Failure> {
        let uptime = Duration::from_millis(self.status().await?.uptime_ms);
        tokio::time::sleep(FRONT_ENDS_CALL_WITHIN.saturating_sub(uptime)).await;
        Ok(())
    }

    /// Makes all changes or none. An `expected_revision` other than 0 refuses them if the budget has changed since.
    pub async fn send(
        &self,
        edits: impl IntoIterator<Item: Into<v1::Edit>>,
        expected_revision: u64,
    ) -> Result<Changed, Failure> {
        let request = v1::EditBudgetRequest {
            changes: edits.into_iter().map(Into::into).collect(),
            expected_revision,
            request_id: request_id(),
        };
        let answer = self.ask(&request).await?.configured.unwrap_or_default();
        Ok(Changed {
            changed: true,
            revision: answer.revision,
            over_capacity: answer.over_capacity.into_iter().map(Into::into).collect(),
        })
    }

    /// Changes a pool or its regions, depending on what they are now. `decide` gets no pool if it
    /// does not exist, and runs again if the budget changes before the write.
    pub async fn edit_live(
        &self,
        name: &str,
        mut decide: impl FnMut(&Live) -> Result<Vec<Edit>, Failure>,
    ) -> Result<Changed, Failure> {
        let (mut tries, mut tried) = (1, Vec::new());
        loop {
            let live = match self.live(name).await {
                Err(failure) if failure.is(Reason::NoSuchPool) => Live::default(),
                read => read?,
            };
            let edits = decide(&live)?;
            if edits.is_empty() {
                return Ok(Changed {
                    changed: false,
                    revision: live.revision,
                    over_capacity: Vec::new(),
                });
            }
            // Over a slow link, nearer operators would always win. A `Set` overwrites no other
            // setting, so it goes through once their changes prove to have no bearing on it.
            let is_single = |it: &Edit| match it {
                Edit::Change(it) => matches!(it, Change::SetMode { .. } | Change::SetTerm { .. }),
                _ => true,
            };
            let is_settled = tries > 1 && edits == tried && edits.iter().all(is_single);
            let revision = if is_settled { 0 } else { live.revision };
            tried.clone_from(&edits);
            match self.send(edits, revision).await {
                Err(failure) if failure.is(Reason::RevisionMismatch) && tries < MAX_TRIES => {
                    tries += 1;
                }
                changed => return changed,
            }
        }
    }
}

impl Changed {
    /// Returns the result for people. `done` says what was changed.
    pub fn text(&self, done: &str) -> String {
        let revision = thousands(self.revision);
        if self.changed {
            let over_capacity = over_capacity_text(&self.over_capacity);
            format!("{done}; the budget is at revision {revision}{over_capacity}")
        } else {
            format!("nothing to change; the budget is at revision {revision}")
        }
    }
}

/// Returns a new id for a request. Its retries carry the same id, so the cluster carries it out once.
pub fn request_id() -> String {
    let since = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    format!("preau-{}-{}", since.as_nanos(), std::process::id())
}
