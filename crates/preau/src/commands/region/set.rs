//! `preau region set`: create or change a region.

use admin::budget_file::new_region;
use admin::cluster::{self, Live};
use admin::failure::Failure;
use admin::output::Output;
use quota::limits::MAX_SLOTS;
use quota::{Edit, Layer, LivePool, Place, Setting, Value};

use crate::commands::apply::overrides::Overridden;
use crate::commands::booking::warn_of_misfit;
use crate::commands::setting_flags::Flags;

/// Create a region, or change one. Flags that you leave out change nothing.
///
/// On its own, --portal-slots is a signal: it changes no budget, and ends no override.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau region set ent normandie --nominal 146855 --weight 3346
  preau region set ent normandie --ceiling 300000
  preau region set ent normandie --no-ceiling
  preau region set ent normandie --lending-limit 100000 --new-users-per-minute 30000
  preau region set ent la-reunion --reserve 3000
  preau region set ent normandie --portal-slots 70000    # whatever the portal's health")]
pub struct Set {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    #[command(flatten)]
    settings: Flags<true>,
    /// Remove the ceiling.
    #[arg(long, conflicts_with = "ceiling")]
    no_ceiling: bool,
    /// Slots set aside for one front-end when it is cut off; 0 for none. Repeat for each front-end.
    #[arg(long, value_name = "HOLDER=SLOTS", value_parser = parse_holder_reserve)]
    holder_reserve: Vec<(String, u64)>,
    /// Leave an emergency's ceiling and rate in force, and set only their usual values. With
    /// =false, end the override of each value that you give.
    #[arg(long, value_name = "BOOL", action = clap::ArgAction::Set, require_equals = true)]
    #[arg(num_args = 0..=1, default_value_t = true, default_missing_value = "true")]
    keep_overrides: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Set, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (pool, name) = cluster
        .region_name((&args.pool, &args.region), false)
        .await?;
    let (place, mut overridden, mut is_signal) = (Place::region(&name), Vec::new(), false);
    let ends = |setting, at: &Place| {
        let is_named =
            args.settings.get(setting).is_some() || setting == Setting::Ceiling && args.no_ceiling;
        !args.keep_overrides && is_named && *at == place && !setting.declared().has_signal
    };
    let decide = |live: &Live| {
        let known = live.pool(&pool)?;
        let edits = args.edits(known, &name)?;
        is_signal = edits
            .iter()
            .all(|it| matches!(it, Edit::Set(it) if it.is_regional()));
        overridden = Overridden::all(known, ends);
        Ok([known.end_overrides(ends), edits].concat())
    };
    let changed = cluster.edit_live(&pool, decide).await?;
    overridden
        .iter()
        .filter(|it| it.place == place)
        .for_each(Overridden::print);
    if !is_signal {
        warn_of_misfit(&cluster, &pool).await;
    }
    let done = format!("region {name:?} of pool {pool:?} set");
    output.show(&changed, |c| c.text(&done))
}

impl Set {
    fn edits(&self, pool: &LivePool, name: &str) -> Result<Vec<Edit>, Failure> {
        let (from, new) = (pool.budget.region(name), new_region(name));
        let mut to = from.unwrap_or(&new).clone();
        self.settings.apply(&mut to);
        to.ceiling.take_if(|_| self.no_ceiling);
        to.holders.extend(self.holder_reserve.iter().cloned());
        to.holders.retain(|_, slots| *slots > 0);
        let Some(slots) = self.settings.get(Setting::PortalSlots) else {
            return Ok(to.edits(pool.name(), from));
        };
        // An autoscaler may set the rate too.
        let mut rest = to.clone();
        rest.portal.slots = from.and_then(|it| it.portal.slots);
        let mut unchanged = from.unwrap_or(&new).clone();
        unchanged.settings.new_users_per_minute = rest.settings.new_users_per_minute;
        let (place, is_alone) = (Place::region(name), rest == unchanged);
        if from.is_none() && is_alone && self.settings.get(Setting::Nominal).is_none() {
            // A typo would create a region, and limit no user.
            let near =
                input::name::suggestion(name, pool.budget.regions.iter().map(|it| &*it.name));
            let why = format!("pool {:?} has no region {name:?}{near}", pool.name());
            return Err(Failure::usage(why).hint("To create it, give its --nominal too."));
        }
        let (signal, usual) = (
            pool.change(&place, Layer::Signal),
            pool.usual(Setting::PortalSlots, &place),
        );
        let (budget, signal) = match from.is_some() && is_alone {
            true => (rest, signal.with(Setting::PortalSlots, Value::clone(slots))),
            false => (to, signal.without(Setting::PortalSlots)),
        };
        let mut edits = budget.edits(pool.name(), from);
        edits.extend((from.is_some() && usual != *slots).then(|| signal.into()));
        Ok(edits)
    }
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
