//! `preau pool reset`: back to the usual values after an emergency.

use admin::cluster::{self, Live};
use admin::failure::Failure;
use admin::output::Output;
use admin::output::binding::Binding;
use admin::output::layers::Layers;
use admin::output::modes::part_flag;
use admin::output::modes::text_of;
use quota::limits::MAX_SLOTS;
use quota::{LivePool, Place, Setting};

/// Put back what pause, drain, freeze, --until and the limits of `pool open` have changed.
///
/// Modes and the capacity become what the calendar has made of them in the meantime. The own
/// pause or limit of a region or host stays, unless you name it or pass --all. A plain `open` or `close`,
/// and a capacity by hand, last until their next entry, unless you pass --all. With --region, --all ends only those
/// of that region.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau pool reset ent
  preau pool reset ent --region normandie")]
pub struct Args {
    /// Name of the pool.
    name: String,
    #[command(flatten)]
    part: super::part::Part,
    /// Also end the pauses and limits of single regions, each plain `open` and `close`, and a
    /// capacity by hand.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let name = names.pool(&args.name);
    let region = args.part.find(&names, &name);
    let (place, mut said) = (Place::new(region.clone(), None), String::new());
    let decide = |live: &Live| {
        let (pool, region) = (live.place(&name, &place)?, region.as_deref());
        said = match region {
            None if !args.all => remaining_text(pool),
            Some(_) if pool.overrides.keys().any(|it| it.1.region.is_none()) => {
                format!("\nthe whole pool still has overrides: preau pool show {name}")
            }
            _ => String::new(),
        };
        said += &by_hand_text(pool, region, args.all);
        said += &signals_text(pool, region);
        Ok(pool.reset(region, args.all))
    };
    let changed = cluster.edit_live(&name, decide).await?;
    let item = text_of(&name, &place);
    output.show(&changed, |changed| {
        changed.text(&format!("{item} is as usual")) + &said
    })
}

/// Returns a line for each value by hand, which only `--all` ends.
fn by_hand_text(pool: &LivePool, region: Option<&str>, ends: bool) -> String {
    let (name, layers) = (pool.name(), Layers::from(pool));
    let all = layers
        .by_hand
        .iter()
        .filter(|it| region.is_none() || it.region.as_deref() == region);
    let modes = all.map(|it| match ends {
        true => format!("\nended too: {}", it.text(name)),
        false => {
            // Alone, `--all` would also end the emergencies of other regions.
            let (state, region) = (it.text(name), part_flag(it.region.as_deref()));
            format!("\n{state}; to end that: preau pool reset {name}{region} --all")
        }
    });
    let capacity = layers
        .capacity_by_hand
        .filter(|_| region.is_none())
        .map(|slots| match ends {
            true => format!("\nended too: the capacity of {slots} by hand"),
            false => format!("\n{}", layers.capacity_text().unwrap_or_default()),
        });
    modes.chain(capacity).collect()
}

/// Returns a line for each signal that limits a region. No reset ends one.
fn signals_text(pool: &LivePool, region: Option<&str>) -> String {
    let mut reset = pool.clone();
    reset.overrides.clear();
    let meant = pool
        .signals
        .iter()
        .filter(|it| region.is_none_or(|region| it.0 == region));
    String::from_iter(meant.filter_map(|(region, slots)| {
        let mut limit = reset.limit_of(Setting::PortalSlots, &Place::region(region));
        limit.value = Some(slots.filter(|it| *it < MAX_SLOTS)?).into();
        Some(format!("\n{}", Binding::new(pool.name(), limit).text()))
    }))
}

/// Returns a line for each override that outlasts a command on the whole pool.
pub fn remaining_text(pool: &LivePool) -> String {
    let all = pool
        .of_regions()
        .map(|it| Binding::new(pool.name(), pool.override_of(it.0, &it.1)));
    all.map(|it| format!("\n{}", it.text())).collect()
}
