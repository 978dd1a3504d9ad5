//! `preau pool reset`: back to the usual values after an emergency.

use admin::emergency::rates;
use admin::failure::Failure;
use admin::output::Output;
use admin::output::modes::{mode_name, mode_of, place_text};
use admin::output::overrides::Override;
use admin::{cluster, emergency};
use api::v1;

/// Put back what pause, drain, freeze, --until and the limits of `pool open` have changed.
///
/// Modes and the capacity become what the calendar has made of them in the meantime. A region's
/// own pause or limit stays, unless you name that region or pass --all.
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
    /// Also end the pauses and limits that were set for single regions.
    #[arg(long, conflicts_with = "region")]
    all: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let name = names.pool(&args.name);
    let region = args.region.as_ref().map(|it| names.region(&name, it));
    let mut remaining = String::new();
    let decide = |pool: Option<&v1::Pool>, regions: &[v1::RegionDetails]| {
        let place = region.as_deref().unwrap_or_default();
        let Some(pool) = pool.filter(|pool| mode_of(pool, place, "").is_some()) else {
            return Err(Failure::usage(format!(
                "{} does not exist; list the regions with: preau region list",
                place_text(&name, place, "")
            )));
        };
        let mut all = pool.overrides.iter();
        if args.all {
            let changes = all.filter_map(|it| it.change().cloned()).collect();
            return Ok((changes, regions.iter().filter_map(rates::usual).collect()));
        }
        remaining = match &region {
            None => remaining_text(pool, regions, &name),
            Some(_) if all.any(|it| Override::of(it).is_some_and(|it| it.region.is_none())) => {
                format!("\nthe whole pool still has overrides: preau pool show {name}")
            }
            Some(_) => String::new(),
        };
        let region = region.as_deref();
        Ok((
            emergency::reset(pool, region),
            rates::reset(regions, region),
        ))
    };
    let changed = cluster.edit_pool(&name, decide).await?;
    let item = place_text(&name, region.as_deref().unwrap_or_default(), "");
    output.show(&changed, |changed| {
        changed.text(&format!("{item} is as usual")) + &remaining
    })
}

/// Returns a line for each override that outlasts a command on the whole pool.
pub fn remaining_text(pool: &v1::Pool, regions: &[v1::RegionDetails], name: &str) -> String {
    let line = |it: Override| {
        let (region, class) = (it.region.unwrap_or_default(), it.class.unwrap_or_default());
        let state = match mode_of(pool, &region, &class).filter(|_| it.setting == "mode") {
            Some((mode, _)) => format!("is still {}", mode_name(mode)),
            None if it.setting == "portal_slots" => "still has its own --slots".into(),
            None => "still has its own --new-users-per-minute".into(),
        };
        let place = place_text(name, &region, &class);
        format!("\n{place} {state}; to end that: preau pool reset {name} --region {region}")
    };
    let rates = regions.iter().filter(|it| rates::is_of_region(it));
    emergency::of_regions(pool)
        .into_iter()
        .chain(rates.filter_map(Override::of_rate))
        .map(line)
        .collect()
}
