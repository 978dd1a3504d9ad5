//! `preau export`: the live budget as a file.

use admin::cluster;
use admin::failure::Failure;
use admin::output::pools::Pools;
use admin::output::{Output, note, warn};
use api::v1;
use budget_file::diff::Diff;
use budget_file::settings::Settings;
use budget_file::{Budget, export};
use serde::Serialize;

/// Print the pools, regions and roles as a budget file.
///
/// `preau apply` finds nothing to change in it, so it is the place to add opening hours. School
/// days appear as lists of dates. Modes and passes are no part of a budget file: `preau backup` has
/// them.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau export > exported.toml
  preau export --output json")]
pub struct Args {
    /// Print the usual values, and not the limits of an emergency. Apply that file with
    /// --keep-overrides.
    #[arg(long)]
    usual: bool,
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
    let (mut now, access) = (cluster.pools("", false).await?, cluster.access().await?);
    let regions = cluster.regions("", false).await?;
    let settings = if args.usual {
        now.pools = now.pools.iter().map(budget_file::live::usual).collect();
        Settings::usual(&regions)
    } else {
        Settings::of_cluster(&regions)
    };
    let mut budget = export::text_with(&now.pools, &settings, &access);
    // A cluster that has just started empty has at most its first admin.
    if now.pools.is_empty() && access.len() <= 1 {
        warn("the cluster has no pool, so the file has none: don't let it replace your budget");
    }
    // Any other caller reads only their own role.
    if matches!(&access[..], [only] if only.role() != v1::Role::Admin) {
        let why = "unless you are an admin, the file lacks all roles but your own";
        warn(&format!(
            "{why}, and `preau apply --prune` would remove them"
        ));
        budget.insert_str(
            0,
            "# Only an admin's export has all roles. This one may lack some.\n",
        );
    }
    let pools = Pools::with_rates(now.clone(), &regions).pools.into_iter();
    let overridden = pools.filter(|pool| pool.overrides.iter().any(|it| it.setting != "mode"));
    for name in overridden.filter(|_| !args.usual).map(|pool| pool.name) {
        warn(&format!(
            "pool {name:?} has overrides, and the file has their limits instead of the usual ones; \
             pass --usual, or export again after: preau pool reset {name}"
        ));
    }
    // A program can store what no file can say, such as two names that differ only by case.
    let read = Budget::parse(&budget).map_err(Failure::operation);
    let diff = read.and_then(|file| {
        file.check_bookings().map_err(Failure::operation)?;
        let mut diff = Diff::between(&now.pools, &access, &file, false)?;
        diff.add_settings(&settings, &file);
        Ok(diff)
    });
    match diff {
        Ok(diff) if diff.is_empty() => {}
        Ok(diff) => note(&format!("`preau apply` would change this: {}", diff.text())),
        Err(why) => note(&format!("mend this before you apply the file: {why}")),
    }
    let revision = now.revision;
    output.show(&Exported { revision, budget }, |it| {
        it.budget.trim_end().to_owned()
    })
}
