//! Decides which new pools begin with the slots of a lost cluster.

use admin::cluster::Live;
use admin::failure::Failure;
use admin::output::note;
use quota::Budget;

use crate::known_clusters::{Known, KnownClusters};

/// The pools that a file adds to a cluster.
#[derive(Debug)]
pub struct NewPools<'a> {
    pub all: Vec<&'a str>,
    /// The pools whose slots may be in use.
    pub recovering: Vec<&'a str>,
    /// The clusters that have granted those slots.
    pub lost: Vec<Known>,
}

impl<'a> NewPools<'a> {
    /// Compares a file with the cluster, and with the clusters that this account has used before.
    pub async fn find(
        (file, live): (&'a Budget, &Live),
        known: &KnownClusters,
        recover: bool,
    ) -> Result<Self, Failure> {
        let names = file.pools.iter().map(|it| &*it.name);
        let all = Vec::from_iter(names.filter(|it| live.pool(it).is_err()));
        if recover && all.is_empty() {
            return Err(Failure::operation(
                "--recover: the cluster has all pools of the file, expected a new cluster without them",
            ));
        }
        let lost = known.lost(&all).await;
        for other in lost.iter().filter(|_| !recover) {
            let is_bare = |name: &String| file.pool(name).is_some_and(|it| it.regions.is_empty());
            if other.pools.iter().any(is_bare) {
                return Err(refusal(known, other));
            }
            note(&format!(
                "{}. Its users may still be in, so this cluster takes over as with --recover",
                other.text()
            ));
        }
        let was_lost = |pool: &str| lost.iter().any(|it| it.pools.contains(pool));
        let recovering = Vec::from_iter(all.iter().copied().filter(|it| recover || was_lost(it)));
        Ok(Self {
            all,
            recovering,
            lost,
        })
    }
}

/// The refusal to make a pool without regions in the place of a lost one. Only regions have leases,
/// so it couldn't count the slots that are in use.
pub fn refusal(known: &KnownClusters, lost: &Known) -> Failure {
    Failure::operation(format!(
        "{}. Its users may still be in, and a pool without regions can't count their slots",
        lost.text()
    ))
    .hint(&format!(
        "Use `preau restore FILE`, or `preau apply` with a file that has the regions. {}",
        known.if_unrelated(lost)
    ))
}
