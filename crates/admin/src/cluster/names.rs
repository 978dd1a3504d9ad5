//! Reads how a cluster spells its names.

use crate::budget_file::Names;
use api::status::Reason;

use super::connection::Cluster;
use crate::failure::Failure;

impl Cluster {
    /// Reads the names. A caller who may not read every pool gets none.
    pub async fn names(&self, stale: bool) -> Result<Names, Failure> {
        match self.pools("", stale).await {
            Ok(read) => Ok(Names(read.pools)),
            Err(failure) if failure.is(Reason::NotAllowed) => Ok(Names(Vec::new())),
            Err(failure) => Err(failure),
        }
    }

    /// Returns a pool's name as the cluster spells it.
    pub async fn pool_name(&self, given: &str, stale: bool) -> Result<String, Failure> {
        match given {
            "" => Ok(String::new()),
            given => Ok(self.names(stale).await?.pool(given)),
        }
    }

    /// Returns the names of a pool and its region as the cluster spells them.
    pub async fn region_name(
        &self,
        (pool, region): (&str, &str),
        stale: bool,
    ) -> Result<(String, String), Failure> {
        if pool.is_empty() && region.is_empty() {
            return Ok(Default::default());
        }
        let names = self.names(stale).await?;
        let pool = names.pool(pool);
        let region = names.region(&pool, region);
        Ok((pool, region))
    }
}
