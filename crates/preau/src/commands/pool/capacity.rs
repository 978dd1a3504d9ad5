//! `preau pool capacity`: how many users get in, for a pool or one of its regions.

use admin::cluster::{self, Live};
use admin::failure::Failure;
use admin::output::binding::Binding;
use admin::output::layers::Layers;
use admin::output::modes::part_flag;
use admin::output::modes::text_of;
use admin::output::{Output, counted, note};
use admin::zone::now_s;
use calendar::plan;
use input::number;
use quota::limits::MAX_SLOTS;
use quota::{LivePool, Place, Setting};

use crate::commands::apply::overrides::Overridden;
use crate::commands::booking::warn_of_misfit;

/// Change how many slots a pool, a host or a region may hold at once.
///
/// Slots above the new capacity come back as sessions end. No session is cut before the pool's
/// reclaim time. The nominal of a lone region falls with it. To go back: preau budget undo
///
/// If the nominals or bookings need more, the budget keeps its capacity, and the number counts by
/// hand: each region is guaranteed its proportional part. The same holds while the calendar decides
/// the capacity. The number lasts until the next change of the capacity, or `preau pool reset --all`.
///
/// For a region, this sets the ceiling. If its nominal or its bookings need more, the number is an
/// emergency limit instead, which lasts until `preau pool reset --region`. A host is like that too.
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
    #[command(flatten)]
    part: super::part::Part,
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
    let names = cluster.names(false).await?;
    let name = names.pool(&args.name);
    let place = Place::new(args.part.find(&names, &name), None);
    let (slots, mut before) = (args.slots.0, LivePool::default());
    let decide = |live: &Live| {
        before.clone_from(live.place(&name, &place)?);
        Ok(plan::limit(&before, &place, slots, now_s()))
    };
    let changed = cluster.edit_live(&name, decide).await?;
    let live = cluster.live(&name).await.unwrap_or_default();
    let (after, item) = (live.pool(&name).unwrap_or(&before), text_of(&name, &place));
    let (setting, emergency) = match (place.host_name(), &place.region) {
        (Some(_), _) => (Setting::HostCapacity, Setting::HostCapacity),
        (None, Some(_)) => (Setting::Ceiling, Setting::PortalSlots),
        (None, None) => (Setting::Capacity, Setting::Capacity),
    };
    let usual = |pool: &LivePool| pool.usual(setting, &place).number();
    if let Some(slots) = slots.filter(|_| place.region.is_some() && usual(after) != slots) {
        let limit = Binding::new(&name, after.override_of(emergency, &place));
        let now = limit.most.unwrap_or(slots);
        let mut text = changed.text(&format!("{item} has at most {}", counted(now, "slot")));
        let why = match place.host_name() {
            Some(_) => "its regions need more, or the calendar decides its capacity",
            None => "its nominal or its bookings need more",
        };
        text += &format!(
            "\n{why}, so it is an emergency limit; to end it: {}",
            limit.lift
        );
        if now < slots {
            text += &format!(
                "\nthe lower limit of {now} stays; to raise it: preau pool open {name}{} --slots {slots}",
                part_flag(place.region.as_deref())
            );
        }
        return output.show(&changed, |_| text.clone());
    }
    if let ([from], [to]) = (&before.budget.regions[..], &after.budget.regions[..])
        && from.nominal != to.nominal
    {
        note(&format!(
            "the nominal of its only region is {} now",
            counted(to.nominal, "slot")
        ));
    }
    Overridden::print_of(after, &place);
    if place.region.is_none() {
        Layers::from(after).capacity_text().inspect(|it| note(it));
    }
    warn_of_misfit(&cluster, &name).await;
    let text = |slots: Option<u64>| match slots.filter(|&slots| slots < MAX_SLOTS) {
        Some(slots) => format!("a capacity of {}", counted(slots, "slot")),
        None => "no limit".into(),
    };
    let has = match after.overridden(setting, &place) {
        Some(_) => "usually has",
        None => "has",
    };
    let done = format!(
        "{item} {has} {} (before: {})",
        text(slots),
        text(usual(&before))
    );
    output.show(&changed, |c| c.text(&done))
}
