//! `preau pool reset`: back to the usual values after an emergency.

use admin::cluster;
use admin::failure::Failure;
use admin::output::Output;
use admin::output::modes::{mode_of, place_text};
use admin::output::overrides::Override;
use api::v1;

/// Put back what pause, drain, freeze, --until, --slots and --everyone have changed.
///
/// Modes and the capacity become what the calendar has made of them in the meantime.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau pool reset ent
  preau pool reset ent --region normandie")]
pub struct Args {
    /// Name of the pool.
    name: String,
    /// Change this region only.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let name = names.pool(&args.name);
    let region = args.region.as_ref().map(|it| names.region(&name, it));
    let mut of_pool = false;
    let decide = |pool: Option<&v1::Pool>| {
        let place = region.as_deref().unwrap_or_default();
        let Some(pool) = pool.filter(|pool| mode_of(pool, place, "").is_some()) else {
            return Err(Failure::usage(format!(
                "{} does not exist; list the regions with: preau region list",
                place_text(&name, place, "")
            )));
        };
        let all = pool
            .overrides
            .iter()
            .filter_map(|it| Some((Override::of(it)?, it.change()?)));
        of_pool = region.is_some() && all.clone().any(|(it, _)| it.region.is_none());
        // Only --everyone lifts a ceiling, and the region's operator may not set one.
        let is_own = |it: &Override| it.region == region && it.setting != "ceiling";
        let own = all.filter(|(it, _)| region.is_none() || is_own(it));
        Ok(own.map(|(_, change)| change.clone()).collect())
    };
    let changed = cluster.change_pool(&name, decide).await?;
    let item = place_text(&name, region.as_deref().unwrap_or_default(), "");
    output.show(&changed, |changed| {
        let mut text = changed.text(&format!("{item} is as usual"));
        if of_pool {
            text += &format!("\nthe whole pool still has overrides: preau pool show {name}");
        }
        text
    })
}
