//! `preau pool open`, `pause`, `drain`, `freeze` and `close`: whether a pool, region or class admits users.

use api::v1;
use api::v1::change::Change;
use quota::limits::MAX_REASON_BYTES;

use crate::cluster::{self, Names};
use crate::failure::Failure;
use crate::output::Output;
use crate::output::pools::mode_name;

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Name of the pool.
    name: String,
    /// Change this region only.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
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
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Sets the mode of a pool, region or class.
pub async fn run(args: &Args, mode: v1::Mode, output: Output) -> Result<(), Failure> {
    args.check_reason(mode)?;
    let cluster = args.cluster.cluster_to_change().await?;
    let args = args.spelled(&cluster.names(false).await?);
    let region = args.region.as_deref().unwrap_or_default();
    let class = args.class.as_deref().unwrap_or_default();
    let mut still_limited = String::new();
    let decide = |pool: Option<&v1::Pool>| {
        still_limited = pool.map_or(String::new(), |pool| args.still_limited(pool));
        let now = pool.and_then(|pool| mode_of(pool, region, class));
        if now == Some((mode, args.reason.as_str())) {
            return Ok(Vec::new());
        }
        Ok(vec![Change::SetMode(v1::SetMode {
            pool: args.name.clone(),
            region: region.into(),
            class: class.into(),
            mode: mode.into(),
            reason: args.reason.clone(),
        })])
    };
    let changed = cluster.change_pool(&args.name, decide).await?;
    let item = place_text(&args.name, region, class);
    output.show(&changed, |c| {
        let mut text = c.text(&format!("{item} is {}", mode_name(mode)));
        if mode == v1::Mode::Open {
            text += &still_limited;
        }
        text
    })
}

/// A mode in a pool, and whom it concerns.
#[derive(Debug, Clone, Copy)]
struct Place<'a> {
    /// Empty for the whole pool.
    region: &'a str,
    /// Empty for all users.
    class: &'a str,
    mode: v1::Mode,
    reason: &'a str,
}

/// Returns the modes of a pool and its regions, and those of classes that are not open.
fn modes(pool: &v1::Pool) -> Vec<Place<'_>> {
    let own = pool.status.iter();
    let own = own.map(|s| ("", s.mode(), &s.reason, &s.class_modes));
    let regions = pool.regions.iter();
    let regions = regions.map(|r| (r.name.as_str(), r.mode(), &r.reason, &r.class_modes));
    let mut places = Vec::new();
    for (region, mode, reason, classes) in own.chain(regions) {
        let place = |class, mode, reason| Place {
            region,
            class,
            mode,
            reason,
        };
        places.push(place("", mode, reason));
        let classes = classes.iter();
        places.extend(classes.map(|own| place(&own.class, own.mode(), &own.reason)));
    }
    places
}

/// Returns the mode of a pool, region or class, with its reason. `None` if the region or the class does not exist.
fn mode_of<'a>(pool: &'a v1::Pool, region: &str, class: &str) -> Option<(v1::Mode, &'a str)> {
    let modes = modes(pool);
    let find = |class: &str| {
        let mut modes = modes.iter();
        modes.find(|place| place.region == region && place.class == class)
    };
    let all = find("")?;
    let rules = pool.status.as_ref()?.rules.as_ref()?;
    if class.is_empty() {
        return Some((all.mode, all.reason));
    }
    rules.classes.iter().find(|known| known.name == class)?;
    let own = find(class).map(|place| (place.mode, place.reason));
    Some(own.unwrap_or((v1::Mode::Open, "")))
}

/// Names a pool, or a region or class of it.
fn place_text(pool: &str, region: &str, class: &str) -> String {
    let class = match class {
        "" => String::new(),
        class => format!("class {class:?} of "),
    };
    match region {
        "" => format!("{class}pool {pool:?}"),
        region => format!("{class}region {region:?} of pool {pool:?}"),
    }
}

impl Args {
    /// Returns the same flags with the cluster's names.
    fn spelled(&self, names: &Names) -> Self {
        let name = names.pool(&self.name);
        Self {
            region: self.region.as_ref().map(|it| names.region(&name, it)),
            class: self.class.as_ref().map(|it| names.class(&name, it)),
            name,
            ..self.clone()
        }
    }

    fn check_reason(&self, mode: v1::Mode) -> Result<(), Failure> {
        if self.reason.is_empty() && mode != v1::Mode::Open {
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

    /// Returns a line for each mode that still keeps users out once this pool, region or class is open. The strictest mode that
    /// applies to a user counts.
    fn still_limited(&self, pool: &v1::Pool) -> String {
        let name = &self.name;
        let (region, class) = (
            self.region.as_deref().unwrap_or_default(),
            self.class.as_deref().unwrap_or_default(),
        );
        let overlaps = |a: &str, b: &str| a.is_empty() || b.is_empty() || a == b;
        let others = modes(pool).into_iter().filter(|other| {
            let is_itself = (other.region, other.class) == (region, class);
            !is_itself && overlaps(other.region, region) && overlaps(other.class, class)
        });
        let lines = others.map(|other| {
            let mode = mode_name(other.mode);
            if mode == "open" {
                return String::new();
            }
            let item = match (other.region, other.class) {
                ("", "") => format!("pool {name:?}"),
                (region, "") => format!("region {region:?}"),
                ("", class) => format!("class {class:?}"),
                (region, class) => format!("class {class:?} of region {region:?}"),
            };
            let flag = |flag: &str, name: &str| match name {
                "" => String::new(),
                name => format!(" --{flag} {name}"),
            };
            let flags = flag("region", other.region) + &flag("class", other.class);
            format!("\n{item} is still {mode}; to open it: preau pool open {name}{flags}")
        });
        lines.collect()
    }
}
