//! Reads pools with their layers, and asks what a request would do.

use api::v1;
use quota::{Budget, Edit, LivePool, Place};

use super::connection::Cluster;
use crate::budget_file::Names;
use crate::failure::Failure;
use crate::terminal::modes::text_of;

/// A cluster's pools with their layers.
#[derive(Debug, Clone, Default)]
pub struct Live {
    pub revision: u64,
    pub pools: Vec<LivePool>,
    /// The same pools, with their leases and passes.
    pub listed: Vec<v1::Pool>,
}

impl Live {
    /// Returns the budget, without roles.
    pub fn budget(&self) -> Budget {
        Budget {
            pools: self.pools.iter().map(|it| it.budget.clone()).collect(),
            access: Vec::new(),
        }
    }

    /// Returns the pool of this name.
    pub fn pool(&self, name: &str) -> Result<&LivePool, Failure> {
        let found = self.pools.iter().find(|it| it.name() == name);
        found.ok_or_else(|| {
            Failure::operation(format!(
                "pool {name:?} does not exist; list the pools with: preau pool list"
            ))
        })
    }

    /// Returns the pool of this name, if it has the place.
    pub fn place(&self, name: &str, place: &Place) -> Result<&LivePool, Failure> {
        Some(self.pool(name)?)
            .filter(|it| it.has(place))
            .ok_or_else(|| {
                let place = text_of(name, place);
                Failure::usage(format!(
                    "{place} does not exist; see what the pool has with: preau pool show {name}"
                ))
            })
    }

    /// Returns the names in it.
    pub fn names(&self) -> Names {
        Names(self.listed.clone())
    }
}

impl Cluster {
    /// Reads one pool, or every pool if `pool` is empty.
    pub async fn live(&self, pool: &str) -> Result<Live, Failure> {
        let read = self.pools(pool, false).await?;
        Ok(Live {
            revision: read.revision,
            pools: read.live(),
            listed: read.pools,
        })
    }

    /// Asks the leader what these edits would do.
    pub async fn preview(&self, edits: &[Edit]) -> Result<v1::PreviewEditsResponse, Failure> {
        let mut request = v1::PreviewEditsRequest::default();
        request.request.get_or_insert_default().changes =
            edits.iter().cloned().map(Into::into).collect();
        self.ask(&request).await
    }
}
