//! `preau pool open`, `pause`, `drain`, `freeze` and `close`: whether a pool, region or class admits users.

use admin::cluster::{self, Live};
use admin::diagnosis::Outcome;
use admin::failure::Failure;
use admin::flag_values::{TypedTime, parse_end};
use admin::output::binding::Binding;
use admin::output::layers::Layers;
use admin::output::modes::part_flag;
use admin::output::modes::{mode_name, text_of};
use admin::output::time::text_in;
use admin::output::{Output, note, warn};
use quota::limits::MAX_REASON_BYTES;
use quota::{LivePool, Mode, Place, Setting, Value};

use super::limits::Limits;
use super::reset::remaining_text;

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Name of the pool.
    name: String,
    #[command(flatten)]
    part: super::part::Part,
    /// Change this class of users only. A class can be closed, paused and opened.
    #[arg(long, value_name = "NAME")]
    class: Option<String>,
    /// Message that tells users why; required, except to open.
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    reason: String,
    /// Go back by itself at this time or after this duration, such as 9:30 or 20m.
    #[arg(long, value_name = "TIME", value_parser = parse_until)]
    until: Option<TypedTime>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Sets the mode of a pool, region or class. The same request sets the `limits`, so that a caller
/// who may not set them opens nothing.
pub async fn run(args: &Args, mode: Mode, limits: &Limits, output: Output) -> Result<(), Failure> {
    args.check_reason(mode)?;
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let name = names.pool(&args.name);
    let place = Place::new(
        args.part.find(&names, &name),
        args.class.as_ref().map(|it| names.class(&name, it)),
    );
    let region = place.region.as_deref().unwrap_or_default();
    let zone = admin::zone::in_region(names.zone(&name, region));
    let until = args.until.as_ref().map(|it| it.end_in(&zone)).transpose()?;
    let until_s = until.as_ref().map(TypedTime::unix_s);
    let mut pool = LivePool::default();
    let decide = |live: &Live| {
        pool.clone_from(match place.host_name() {
            Some(_) => live.place(&name, &place)?,
            None => live.pool(&name)?,
        });
        Ok(match limits.everyone {
            true => pool.everyone(until_s),
            false if limits.is_step() => {
                pool.step(&place, (limits.slots, limits.new_users_per_minute), until_s)
            }
            false => pool.set_mode(&place, Value::Mode(mode, args.reason.clone()), until_s),
        })
    };
    let changed = cluster.edit_live(&name, decide).await?;
    let (mut still_limited, mut reached) = (still_limited(&pool, &place), mode);
    if limits.is_step() {
        reached = pool.mode_after_step(&place);
        if pool.overridden(Setting::MaxS, &Place::default()).is_some() {
            still_limited += "\nthe other limits and hours that --everyone has lifted stay lifted";
        }
    } else if limits.everyone {
        still_limited = remaining_text(&pool);
        for it in Layers::from(&pool)
            .by_hand
            .iter()
            .filter(|it| it.mode == "closed")
        {
            warn(&format!(
                "this also opens what an operator has closed: {}",
                it.text(&name)
            ));
        }
    } else if mode == Mode::Closed
        && !matches!(pool.mode(&place), Mode::Open | Mode::Closed)
        && pool.overridden(Setting::Mode, &place).is_some()
    {
        let stop = Binding::new(&name, pool.override_of(Setting::Mode, &place));
        note(&format!("this outlasts the closure: {}", stop.text()));
    } else if mode == Mode::Frozen {
        // A freeze admits users, so it waits for the place's hours.
        let after = cluster.live(&name).await.unwrap_or_default();
        reached = after.pool(&name).map_or(mode, |it| it.mode(&place));
    }
    if let Some(until) = until {
        until.print_reading("--until");
    }
    if mode != Mode::Open || limits.is_step() {
        warn_of_observers(&cluster, &name, region).await;
    }
    let (item, limit) = (text_of(&name, &place), limits.text(&pool, &place));
    let until = until_s.map_or(String::new(), |at| format!(" until {}", text_in(at, &zone)));
    output.show(&changed, |c| {
        let mut text = c.text(&match reached == mode {
            true => format!("{item} is {}{limit}{until}", mode_name(mode)),
            false if mode == Mode::Frozen => {
                format!(
                    "{item} is {} as before, and frozen during its hours{until}",
                    mode_name(reached)
                )
            }
            false => format!(
                "{item} is {} as before, and will open{limit}",
                mode_name(reached)
            ),
        });
        if mode == Mode::Open {
            text += &still_limited;
        }
        if limits.is_any() {
            let flag = part_flag(place.region.as_deref());
            // An opening outside the hours is by hand.
            let opens = limits.is_step() && until_s.is_none() && pool.mode(&place) == Mode::Closed;
            text += &format!("\nto put everything back: preau pool reset {name}{flag}");
            if opens {
                text += "\nthat leaves it open by hand, unless you add --all";
            }
        }
        text
    })
}

async fn warn_of_observers(cluster: &cluster::Cluster, pool: &str, region: &str) {
    let all = Outcome::of(cluster).await.observers.into_iter();
    for it in all.filter(|it| it.pool == pool && (region.is_empty() || it.region == region)) {
        warn(&format!(
            "this has no effect at gate {:?}, which only observes and lets every user in; \
             restart it without `observe = true`",
            it.gate
        ));
    }
}

impl Args {
    fn check_reason(&self, mode: Mode) -> Result<(), Failure> {
        if self.reason.trim().is_empty() && mode != Mode::Open {
            return Err(Failure::usage(
                "--reason: nothing given, expected a message that tells users why",
            ));
        }
        if self.reason.len() > MAX_REASON_BYTES {
            return Err(Failure::usage(format!(
                "--reason: {} bytes given, expected at most {MAX_REASON_BYTES}",
                self.reason.len()
            )));
        }
        Ok(())
    }
}

/// Returns a line for each mode that still keeps users out once a place is open. The strictest mode
/// that applies to a user counts.
fn still_limited(pool: &LivePool, place: &Place) -> String {
    let overlaps = |a: &Option<String>, b: &Option<String>| a.is_none() || b.is_none() || a == b;
    let hosts = |it: &Place, other: &Place| {
        pool.host_of(other)
            .is_some_and(|host| host.region == it.region)
    };
    let others = pool.modes.keys().filter(|it| {
        *it != place
            && (overlaps(&it.region, &place.region) || hosts(it, place) || hosts(place, it))
            && overlaps(&it.class, &place.class)
    });
    let shut = others.filter(|it| pool.mode(it) != Mode::Open);
    let limits = shut.map(|it| Binding::new(pool.name(), pool.limit_of(Setting::Mode, it)));
    limits.map(|it| format!("\n{}", it.text())).collect()
}

/// Refuses `11h`: a pause until eleven must not last eleven hours.
fn parse_until(text: &str) -> Result<TypedTime, String> {
    let hours = text.trim().strip_suffix(['h', 'H']);
    match hours.and_then(|hours| hours.trim().parse::<u32>().ok()) {
        Some(hours @ 5..=23) => Err(format!(
            "expected {hours}h00 for the time of day, or {}m for the duration",
            hours * 60
        )),
        _ => parse_end(text),
    }
}
