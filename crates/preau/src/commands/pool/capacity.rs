//! `preau pool capacity`: how many users get in, for a pool or one of its regions.

use admin::cluster;
use admin::failure::Failure;
use admin::output::{Output, counted, thousands};
use api::v1;
use api::v1::change::Change;
use input::number;
use quota::limits::MAX_SLOTS;

use crate::commands::booking::warn_of_misfit;

/// Change how many slots a pool or one of its regions may hold at once.
///
/// Slots above the new capacity come back as sessions end. No session is cut before the pool's
/// reclaim time. If the nominals of the regions no longer fit into the pool, each region is
/// guaranteed its proportional part. For a region, this sets the ceiling, and lowers a higher
/// nominal to it. To go back to the budget file: preau apply -f budget.toml
///
/// For an emergency, `preau pool open` has --slots and --everyone, which `preau pool reset` undoes.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
Examples:
  preau pool capacity ent 2600000
  preau pool capacity ent 40000 --region normandie
  preau pool capacity ent no-limit    # regions keep their ceilings")]
pub struct Args {
    /// Name of the pool.
    name: String,
    /// New capacity, 0 to 1,000,000,000,000, or no-limit.
    #[arg(value_parser = parse_slots)]
    slots: Slots,
    /// Change this region only.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// A capacity; `None` is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Slots(Option<u64>);

fn parse_slots(text: &str) -> Result<Slots, String> {
    if input::name::key(text) == "no-limit" {
        return Ok(Slots(None));
    }
    match number::whole(text) {
        Some(slots) if slots <= MAX_SLOTS => Ok(Slots(Some(slots))),
        _ => Err(format!(
            "expected 0 to {MAX_SLOTS}, or no-limit{}",
            number::cure(text)
        )),
    }
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (names, mut args) = (cluster.names(false).await?, args.clone());
    args.name = names.pool(&args.name);
    args.region = args.region.map(|region| names.region(&args.name, &region));
    let (mut before, mut nominal) = (None, 0);
    let decide = |pool: Option<&v1::Pool>| match &args.region {
        Some(region) => {
            let region = pool.and_then(|pool| pool.regions.iter().find(|r| r.name == *region));
            before = region.map(|region| region.ceiling);
            nominal = region.map_or(0, |region| region.nominal);
            args.of_region(region)
        }
        None => {
            let status = pool.and_then(|pool| pool.status.as_ref());
            before = status.map(|status| Some(status.capacity));
            Ok(args.of_pool(status))
        }
    };
    let changed = cluster.change_pool(&args.name, decide).await?;
    warn_of_misfit(&cluster, &args.name).await;
    let item = match &args.region {
        Some(region) => format!("region {region:?} of pool {:?}", args.name),
        None => format!("pool {:?}", args.name),
    };
    let text = |slots: Option<u64>| match slots.filter(|&slots| slots < MAX_SLOTS) {
        Some(slots) => format!("a capacity of {}", counted(slots, "slot")),
        None => "no limit".into(),
    };
    let before = before.map_or(String::new(), |before| {
        format!(" (before: {})", text(before))
    });
    let done = format!("{item} has {}{before}", text(args.slots.0));
    let lowered = args.slots.0.filter(|&slots| slots < nominal);
    output.show(&changed, |c| {
        let mut text = c.text(&done);
        if let Some(slots) = lowered {
            let (slots, nominal) = (thousands(slots), counted(nominal, "slot"));
            text += &format!("\nits nominal was {nominal}, and is {slots} now");
        }
        text
    })
}

impl Args {
    fn of_pool(&self, status: Option<&v1::PoolStatus>) -> Vec<Change> {
        let capacity = self.slots.0.unwrap_or(MAX_SLOTS);
        if status.is_some_and(|status| status.capacity == capacity) {
            return Vec::new();
        }
        vec![Change::SetCapacity(v1::SetCapacity {
            pool: self.name.clone(),
            capacity,
        })]
    }

    fn of_region(&self, status: Option<&v1::RegionStatus>) -> Result<Vec<Change>, Failure> {
        let Some(status) = status else {
            let (pool, region) = (&self.name, self.region.as_deref().unwrap_or_default());
            return Err(Failure::usage(format!(
                "--region: pool {pool:?} has no region {region:?}; list its regions with: preau region list {pool}"
            )));
        };
        let now = budget_file::Region::from(status);
        let mut region = now.clone();
        region.terms.limit(self.slots.0);
        Ok(region.changes(&self.name, Some(&now)))
    }
}
