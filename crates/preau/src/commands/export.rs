//! `preau export`: the live budget as a file.

use admin::budget_file::diff::Diff;
use admin::budget_file::{self, export, warnings};
use admin::cluster;
use admin::failure::Failure;
use admin::output::layers::Layers;
use admin::output::{Output, note};
use quota::Role;
use serde::Serialize;

use super::apply::overrides::Overridden;
use super::apply::{Update, fitted};

/// Print the pools, regions and roles as a budget file.
///
/// `preau apply` finds nothing to change in it at any hour, so it is the place to add opening
/// hours. School days appear as lists of dates. Overrides, signals, passes and the operators' bookings
/// for classes are no part of a budget file: `preau backup` has them.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau export > exported.toml
  preau export --output json")]
pub struct Args {
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Exported {
    revision: u64,
    /// The text of the file.
    budget: String,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let live = cluster.live("").await?;
    let mut own = fitted(live.budget());
    own.access = cluster.access().await?;
    let mut budget = export::text(&own);
    // A cluster that has just started empty has at most its first admin.
    if own.pools.is_empty() && own.access.len() <= 1 {
        let why = "the cluster has no pool, so there is no budget to export";
        return Err(Failure::operation(why).hint("Check --nodes, or load one: preau apply -f FILE"));
    }
    if !own.access.is_empty() {
        admin::output::private::stdout()?;
    }
    // Any other caller reads only their own role.
    if matches!(&own.access[..], [only] if only.role != Role::Admin) {
        budget.insert_str(
            0,
            "# Only an admin's export has all roles. This one may lack some.\n",
        );
    }
    for pool in &live.pools {
        let (name, layers) = (pool.name(), Layers::from(pool));
        if !Overridden::all(pool, |_, _| false).is_empty() {
            note(&format!(
                "pool {name:?} has overrides, which the file leaves alone"
            ));
        }
        if let Some((slots, _)) = own
            .pool(name)
            .and_then(|it| it.by_hand)
            .filter(|it| it.0 == pool.usual_capacity())
        {
            note(&format!(
                "pool {name:?} has a capacity of {slots} by hand, which the file leaves alone"
            ));
        }
        let is_coming =
            |region: &_, it: &quota::Booking| it.stays() && !warnings::is_over(region, it);
        if let Some(names) = warnings::bookings(&pool.budget, is_coming) {
            note(&format!(
                "the file leaves the bookings of operators alone: {names}"
            ));
        }
        layers.signals_text().inspect(|it| note(it));
    }
    // A program can store what no file can say, such as two names that differ only by case.
    let file = budget_file::parse(&budget).map_err(Failure::operation);
    let after = file.and_then(|it| Update::default().complete(&it, &own));
    let diff = after.map(|it| Diff::between(&own, &it));
    match diff {
        Ok(diff) if diff.is_empty() => {}
        Ok(diff) => note(&format!("`preau apply` would change this: {}", diff.text())),
        Err(why) => note(&format!("mend this before you apply the file: {why}")),
    }
    let revision = live.revision;
    output.show(&Exported { revision, budget }, |it| {
        it.budget.trim_end().to_owned()
    })
}
