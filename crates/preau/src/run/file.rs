//! `preau run --budget`: applies a file in the only moment in which the gate is not connected.

use admin::budget_file;
use admin::cluster::{Cluster, request_id};
use admin::failure::Failure;
use admin::output::note;
use api::status::Reason;
use api::v1;
use quota::Budget;

use crate::commands::apply::{Update, fitted};
use crate::local::RUN_COMMENT;

/// Reads a file, which must have the gate's region.
pub fn read(path: &str, gate: &gate::Config) -> Result<Budget, Failure> {
    let file = budget_file::read(path)?;
    let (pool, region) = (&gate.pool, &gate.region);
    let own = file.pools.iter().filter(|it| it.name == *pool);
    if own.flat_map(|it| &it.regions).all(|it| it.name != *region) {
        return Err(Failure::usage(format!(
            "--budget: {path:?} given, expected a file with the region {region:?} of pool {pool:?}"
        )));
    }
    Ok(file)
}

pub async fn apply(
    cluster: &Cluster,
    mut file: Budget,
    gate: &gate::Config,
) -> Result<(), Failure> {
    let cluster = cluster.with_comment(RUN_COMMENT)?;
    let live = cluster.live("").await?;
    let (update, now) = (Update::default(), fitted(live.budget()));
    budget_file::respell(&mut file, &live.names())
        .iter()
        .for_each(|it| note(it));
    // Before any session ends for it.
    update.complete(&file, &now).map_err(|why| {
        let why = format!("--budget: {}", why.problem_and_hint().0);
        Failure::usage(why).hint("Begin with the file that `preau export` writes.")
    })?;
    let classes = |budget: &Budget| {
        let own = budget.pool(&gate.pool).into_iter();
        Vec::from_iter(
            own.flat_map(|it| &it.rules.classes)
                .map(|it| it.name.clone()),
        )
    };
    if !classes(&file).starts_with(&classes(&now)) {
        end_lease(&cluster, gate).await?;
    }
    let live = cluster.live("").await?;
    update.run(&cluster, &live, &file, None).await
}

/// The lease and its file know the classes by their positions.
async fn end_lease(cluster: &Cluster, gate: &gate::Config) -> Result<(), Failure> {
    if let Some(path) = &gate.lease_file {
        // This refuses a file that is in use, or is no lease file.
        let _locked =
            client::LeaseFile::open(path).map_err(|why| Failure::usage(why.to_string()))?;
        std::fs::write(path, "")
            .map_err(|why| Failure::operation(format!("can't empty {}: {why}", path.display())))?;
    }
    let request = v1::RemoveHolderRequest {
        holder: gate.name.clone().unwrap_or_default(),
        pool: gate.pool.clone(),
        request_id: request_id(),
        stopped: true,
    };
    match cluster.ask(&request).await {
        Err(why) if why.is(Reason::NoSuchHolder) => Ok(()),
        removed => removed.map(|_| note("the classes have changed, so users enter again")),
    }
}
