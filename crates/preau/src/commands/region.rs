//! `preau region`: the regions of a pool.

use admin::cluster;
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::Output;
use admin::output::limits::{RegionLimits, limits_text};
use admin::output::pool_tables::{REGION_COLUMNS, regions_table};
use admin::output::pools::Pools;
use api::v1;
use api::v1::change::Change;
use budget_file::live;
use budget_file::portal::{FixedSlots, parse_slots};
use budget_file::settings::{Limit, limit};
use clap::Subcommand;
use quota::limits::{MAX_MIN_GATES, MAX_SLOTS, MAX_WEIGHT, NEW_USERS_PER_MINUTE, SLOW_MS};
use quota::{EditRegion, RegionSetting, Term};
use serde::Serialize;

use super::pool::read_pool;
use crate::commands::apply::overrides::{self, Overridden};
use crate::commands::apply::warn_of_removal;
use crate::commands::booking::warn_of_misfit;

/// List, show, set and remove the regions of a pool.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Show(Show),
    Set(Set),
    Remove(Remove),
}

/// List the regions of one pool, or of all pools.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("\
{REGION_COLUMNS}

Examples:
  preau region list
  preau region list ent --output json"))]
struct List {
    /// Name of the pool [default: all pools].
    pool: Option<String>,
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Show one region.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("\
{REGION_COLUMNS}

Example:
  preau region show ent normandie"))]
struct Show {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Create a region, or change one. Flags that you leave out change nothing.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau region set ent normandie --nominal 146855 --weight 3346
  preau region set ent normandie --ceiling 300000
  preau region set ent normandie --no-ceiling
  preau region set ent normandie --lending-limit 100000 --new-users-per-minute 30000
  preau region set ent la-reunion --zone Indian/Reunion --reserve 3000
  preau region set ent normandie --portal-slots 70000    # whatever the portal's health")]
struct Set {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    /// Slots guaranteed to the region. The nominals of a pool must fit into its capacity [new region: 0].
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    nominal: Option<u64>,
    /// Most slots that the region may hold, at least its nominal [new region: no ceiling].
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    ceiling: Option<u64>,
    /// Remove the ceiling.
    #[arg(long, conflicts_with = "ceiling")]
    no_ceiling: bool,
    /// Part in the slots that are lent, 1 to 1,000,000: a region of weight 2 gets twice as many as one of weight 1
    /// [new region: 1].
    #[arg(long, value_name = "N", value_parser = whole::<u32>(1..=u64::from(MAX_WEIGHT)))]
    weight: Option<u32>,
    /// Most slots of its nominal that other regions may borrow, or "unlimited"
    /// [new region: unlimited].
    #[arg(long, value_name = "SLOTS", value_parser = limit(0..=MAX_SLOTS))]
    lending_limit: Option<Limit>,
    /// Most users who enter in a minute at all its front-ends together, or "unlimited"
    /// [new region: unlimited].
    #[arg(long, value_name = "N", value_parser = limit(NEW_USERS_PER_MINUTE))]
    new_users_per_minute: Option<Limit>,
    /// IANA time zone for the calendar, such as Europe/Paris; empty for none.
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Slots set aside for the region's front-ends, which share them when they are cut off from the cluster; 0 for none.
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    reserve: Option<u64>,
    /// Slots set aside for one front-end when it is cut off; 0 for none. Repeat for each front-end.
    #[arg(long, value_name = "HOLDER=SLOTS", value_parser = parse_holder_reserve)]
    holder_reserve: Vec<(String, u64)>,
    /// Fix the slots that the region may use, whatever its portal's health. With "all", it may use every slot that it gets.
    /// With "auto", it follows the portal's health [new region: auto].
    #[arg(long, value_name = "SLOTS", value_parser = parse_slots)]
    portal_slots: Option<FixedSlots>,
    /// An answer of the portal that takes longer is slow, in milliseconds, 10 to 60,000 [new region: 2,000].
    #[arg(long, value_name = "MS")]
    #[arg(value_parser = whole::<u32>(u64::from(*SLOW_MS.start())..=u64::from(*SLOW_MS.end())))]
    portal_slow_ms: Option<u32>,
    /// Gates that must report. With fewer, `preau doctor` and an alert say so [new region: 0].
    #[arg(long, value_name = "N")]
    #[arg(value_parser = whole::<u32>(0..=u64::from(MAX_MIN_GATES)))]
    min_gates: Option<u32>,
    /// Leave the limits of an emergency in force, and set only their usual values. Give this in a
    /// scheduled job or an autoscaler.
    #[arg(long)]
    keep_overrides: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a region that holds no slots.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau region set ent corse --nominal 0 --ceiling 0
  preau region show ent corse                           # repeat until HELD is 0
  preau region remove ent corse")]
struct Remove {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct WithLimits<T, L> {
    #[serde(flatten)]
    it: T,
    limits: L,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::List(args) => {
            let cluster = args.cluster.cluster()?;
            let pool = args.pool.as_deref().unwrap_or_default();
            let pool = cluster.pool_name(pool, args.stale).await?;
            let pools = Pools::from(cluster.pools(&pool, args.stale).await?);
            let limits = cluster.regions(&pool, args.stale).await?.into_iter();
            let limits = Vec::from_iter(limits.map(RegionLimits::from));
            output.show(
                &WithLimits {
                    it: &pools,
                    limits: &limits,
                },
                |_| regions_table(&pools.pools).trim_fmt() + &limits_text(&limits),
            )
        }
        Command::Show(args) => {
            let cluster = args.cluster.cluster()?;
            let (pool, name) = cluster
                .region_name((&args.pool, &args.region), args.stale)
                .await?;
            let mut pool = read_pool(&cluster, &pool, args.stale).await?;
            pool.regions.retain(|region| region.name == name);
            let Some(region) = pool.regions.first() else {
                return Err(Failure::operation(format!(
                    "region {:?} does not exist in pool {:?}; list its regions with: preau region list {}",
                    name, pool.name, pool.name
                )));
            };
            let mut limits = cluster.regions(&pool.name, args.stale).await?.into_iter();
            let limits = limits.find(|it| it.name == name).map(RegionLimits::from);
            output.show(
                &WithLimits {
                    it: region,
                    limits: &limits,
                },
                |_| regions_table([&pool]).trim_fmt() + &limits_text(limits.as_slice()),
            )
        }
        Command::Set(args) => set(args, output).await,
        Command::Remove(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            let (pool, name) = cluster
                .region_name((&args.pool, &args.region), false)
                .await?;
            let done = format!("region {name:?} of pool {pool:?} removed");
            let before = cluster
                .pools(&pool, false)
                .await?
                .pools
                .pop()
                .unwrap_or_default();
            let connected = before
                .regions
                .iter()
                .find(|it| it.name == name && it.leases > 0);
            let change = Change::RemoveRegion(v1::RemoveRegion {
                pool: pool.clone(),
                name,
            });
            let changed = cluster.configure(vec![change], 0).await?;
            if let Some(it) = connected {
                warn_of_removal(&pool, &it.name, it.leases);
            }
            output.show(&changed, |c| c.text(&done))
        }
    }
}

async fn set(args: &Set, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (pool, name) = cluster
        .region_name((&args.pool, &args.region), false)
        .await?;
    let decide = |now: Option<&v1::Pool>| {
        let found = now
            .and_then(|pool| pool.regions.iter().find(|r| r.name == name))
            .map(budget_file::Region::from);
        let mut region = found
            .clone()
            .unwrap_or_else(|| budget_file::Region::new(&name));
        let terms = &mut region.terms;
        terms.nominal = args.nominal.unwrap_or(terms.nominal);
        terms.ceiling = args.ceiling.or(terms.ceiling.filter(|_| !args.no_ceiling));
        terms.weight = args.weight.unwrap_or(terms.weight);
        if let Some(zone) = &args.zone {
            region.zone = budget_file::zone_name(zone).unwrap_or_else(|| zone.clone());
        }
        region.reserve = args.reserve.unwrap_or(region.reserve);
        region.min_gates = args.min_gates.unwrap_or(region.min_gates);
        let portal = &mut region.portal;
        portal.slow_ms = args.portal_slow_ms.unwrap_or(portal.slow_ms);
        if let Some(FixedSlots(slots)) = args.portal_slots {
            portal.slots = slots;
        }
        region.holders.extend(args.holder_reserve.iter().cloned());
        region.holders.retain(|_, slots| *slots > 0);
        region.changes(&pool, found.as_ref())
    };
    let settings = [
        args.lending_limit
            .map(|it| RegionSetting::LendingLimit(it.most)),
        args.new_users_per_minute
            .map(|it| RegionSetting::NewUsersPerMinute(it.most)),
    ];
    let edits = Vec::from_iter(
        settings
            .into_iter()
            .flatten()
            .map(|it| EditRegion::new(&pool, &name, it)),
    );
    let mut overridden = Vec::new();
    let changed = cluster.edit_pool(&pool, |now, regions| {
        let usual = now.filter(|_| args.keep_overrides).map(live::usual);
        let mut changes = decide(usual.as_ref().or(now));
        let ending = match args.keep_overrides {
            true => (&[][..], &[][..]),
            false => (&changes[..], &edits[..]),
        };
        overridden = now.map_or(Vec::new(), |it| overrides::of(it, regions, ending));
        let is_change = !changes.is_empty() || !edits.is_empty();
        if args.keep_overrides && is_change && !overridden.is_empty() {
            let term = v1::SetTerm::new(pool.clone(), Term::Usual);
            changes.insert(0, Change::SetTerm(term));
        }
        Ok((changes, edits.clone()))
    });
    let changed = changed.await?;
    let own = overridden.iter().filter(|it| it.is_of_region(&name));
    own.for_each(Overridden::print);
    warn_of_misfit(&cluster, &pool).await;
    let done = format!("region {name:?} of pool {pool:?} set");
    output.show(&changed, |c| c.text(&done))
}

fn parse_holder_reserve(text: &str) -> Result<(String, u64), String> {
    let expected = || format!("expected HOLDER=SLOTS, with 0 to {MAX_SLOTS} slots");
    let (holder, slots) = text.rsplit_once('=').ok_or_else(expected)?;
    let slots = input::number::whole(slots).filter(|&slots| slots <= MAX_SLOTS);
    match (holder.trim(), slots) {
        ("", _) | (_, None) => Err(expected()),
        (holder, Some(slots)) => Ok((holder.to_owned(), slots)),
    }
}
