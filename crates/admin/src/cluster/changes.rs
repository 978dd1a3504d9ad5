//! Changes to a cluster: its founding, and its pools and regions.

use std::time::Duration;

use api::status::Reason;
use api::v1;
use api::v1::change::Change;
use quota::EditRegion;
use serde::Serialize;
use tonic::Request;

use super::connection::{Cluster, despite_look_ups};
use super::services::{budget, cluster, request_id};
use crate::failure::Failure;
use crate::output::pool_tables::over_capacity_text;
use crate::output::pools::OverCapacity;
use crate::output::thousands;

type Edits = (Vec<Change>, Vec<EditRegion>);

/// A change is tried this many times if others change the budget between its read and its write.
/// One of them wins each time, and all regions may act at once.
const MAX_TRIES: usize = 32;
/// Timeout for founding a cluster, which takes several syncs on each node.
const FOUNDED_WITHIN: Duration = Duration::from_secs(30);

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
            let mut node = cluster(channel);
            Ok(node.status(v1::StatusRequest {}).await?.map(|_| node))
        });
        let founder = founder.await?;
        let found = || async {
            let mut request = Request::new(request.clone());
            request.set_timeout(FOUNDED_WITHIN);
            founder.clone().init(request).await
        };
        despite_look_ups(found).await.map(drop)
    }

    /// Makes all changes or none. An `expected_revision` other than 0 refuses them if the budget has changed since.
    pub async fn configure(
        &self,
        changes: Vec<Change>,
        expected_revision: u64,
    ) -> Result<Changed, Failure> {
        self.edit(changes, &[], expected_revision).await
    }

    /// Like [`Cluster::configure`], with edits that follow the changes.
    pub async fn edit(
        &self,
        changes: Vec<Change>,
        edits: &[EditRegion],
        expected_revision: u64,
    ) -> Result<Changed, Failure> {
        self.edit_before(changes, edits, &[], expected_revision)
            .await
    }

    /// The same, with `late` changes whose terms must not apply to the edits.
    pub async fn edit_before(
        &self,
        changes: Vec<Change>,
        edits: &[EditRegion],
        late: &[Change],
        expected_revision: u64,
    ) -> Result<Changed, Failure> {
        let at = changes.len();
        let request = v1::ConfigureRequest {
            changes: changes
                .into_iter()
                .chain(late.iter().cloned())
                .map(Into::into)
                .collect(),
            expected_revision,
            request_id: request_id(),
        };
        let answer = self
            .call(|channel| {
                let request = request.clone();
                async move {
                    if edits.is_empty() {
                        return budget(channel).configure(request).await;
                    }
                    let mut request = v1::EditBudgetRequest::from(request);
                    request
                        .changes
                        .splice(at..at, edits.iter().cloned().map(Into::into));
                    let answer = budget(channel).edit_budget(request).await?;
                    Ok(answer.map(|it| it.configured.unwrap_or_default()))
                }
            })
            .await?;
        Ok(Changed {
            changed: true,
            revision: answer.revision,
            over_capacity: answer.over_capacity.into_iter().map(Into::into).collect(),
        })
    }

    /// Changes a pool or its regions, depending on what they are now. `decide` gets the pool, or `None` if it does not
    /// exist, and runs again if the budget changes before the write.
    pub async fn change_pool(
        &self,
        name: &str,
        mut decide: impl FnMut(Option<&v1::Pool>) -> Result<Vec<Change>, Failure>,
    ) -> Result<Changed, Failure> {
        self.edit_pool(name, move |pool, _| Ok((decide(pool)?, Vec::new())))
            .await
    }

    /// Like [`Cluster::change_pool`], with edits that follow the changes.
    pub async fn edit_pool(
        &self,
        name: &str,
        mut decide: impl FnMut(Option<&v1::Pool>, &[v1::RegionDetails]) -> Result<Edits, Failure>,
    ) -> Result<Changed, Failure> {
        let (mut tries, mut tried) = (1, Vec::new());
        loop {
            let (read, regions) =
                match tokio::try_join!(self.pools(name, false), self.regions(name, false)) {
                    Err(failure) if failure.is(Reason::NoSuchPool) => Default::default(),
                    read => read?,
                };
            let (changes, edits) = decide(read.pools.first(), &regions)?;
            let is_set = |edit: &EditRegion| {
                let mut usual = regions.iter().filter(|it| it.rate_override.is_none());
                let own = usual.find(|it| it.name == edit.region);
                own.is_some_and(|it| it.known_settings().set(edit.setting.clone()) == edit.setting)
            };
            if changes.is_empty() && edits.iter().all(is_set) {
                return Ok(Changed {
                    changed: false,
                    revision: read.revision,
                    over_capacity: Vec::new(),
                });
            }
            // Over a slow link, nearer operators would always win. A mode overwrites no other
            // setting, so it goes through once their changes prove to have no bearing on it.
            let is_mode = |it: &Change| matches!(it, Change::SetMode(_) | Change::SetTerm(_));
            let is_settled = tries > 1 && changes == tried && changes.iter().all(is_mode);
            let revision = if is_settled { 0 } else { read.revision };
            tried.clone_from(&changes);
            match self.edit(changes, &edits, revision).await {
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
