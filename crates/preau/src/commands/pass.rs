//! `preau pass`: codes that give a group its class without a login.

use admin::cluster::{self, Cluster, Live, Names};
use admin::failure::Failure;
use admin::flag_values::{TypedTime, parse_end, whole};
use admin::lessons;
use admin::output::calendar::local_time;
use admin::output::{Output, note, table, thousands};
use admin::zone::now_s;
use api::status::Reason;
use api::v1;
use api::v1::change::Change;
use clap::Subcommand;
use client::tokens::PassCode;
use quota::limits::MAX_PASS_USERS;
use quota::{EditPool, PoolEdit};
use serde::Serialize;

use super::booking::lesson::{self, code_text};

/// Give a group of users a class without a login.
///
/// A pass is a code, and a link that contains it. Users open the link, or type the code on the waiting page. They get the
/// pass's class and keep their place in the queue. The pass doesn't ask who they are.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Add(Add),
    List(List),
    Remove(Remove),
}

/// Create a pass, and print its code and its link.
///
/// If the region has a booking of that name for the class, both become a lesson, as with `preau
/// booking set --pass`. Otherwise, save the code: the cluster keeps only a hash of it.
///
/// Operators of some regions can add passes for one of these regions, with
/// --region.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau pass add exam --class teachers --until \"2027-04-09 18:00\" --most 400
  preau pass add exam --class teachers --until 3d --most 400 --portal https://ent.example")]
struct Add {
    /// Name of the pass. No other pass that is valid in its region may have it.
    name: String,
    /// Class that its users get, as in the pool's rules.
    #[arg(long, value_name = "CLASS")]
    class: String,
    /// End of the pass: a time such as 18:00, "mardi 12h" or "2027-04-09 18:00", or a duration from
    /// now such as 2h or 3d. 18h is a duration, and 18h00 a time. If --region has a booking for the
    /// class, the time is in that region's zone.
    #[arg(long, value_name = "TIME", value_parser = parse_end)]
    until: TypedTime,
    /// Most users. Several gates can exceed this by the users of the last 2 seconds.
    #[arg(long, value_name = "USERS", value_parser = whole::<u32>(1..=u64::from(MAX_PASS_USERS)))]
    most: u32,
    /// Region in which the pass is valid [default: all regions].
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Address of the portal, for the link.
    #[arg(
        long,
        value_name = "URL",
        default_value = "",
        hide_default_value = true
    )]
    portal: String,
    #[command(flatten)]
    pool: PoolArg,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// List passes and how many users took them.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau pass list --output json")]
struct List {
    /// Name of the pool [default: all pools].
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a pass.
///
/// The gates learn it within 2 seconds. Then its code gives users no class any more. Users who
/// are in the queue keep their class until they are in.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau pass remove exam")]
struct Remove {
    /// Name of the pass.
    name: String,
    /// Its region. Needed only if you operate several that have a pass of that name.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    #[command(flatten)]
    pool: PoolArg,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, clap::Args)]
pub struct PoolArg {
    /// Name of the pool [default: the only one].
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
}

#[derive(Debug, Serialize)]
struct Added {
    code: String,
    /// Begins with the path if the portal's address is unknown.
    link: String,
    until_unix_s: i64,
}

#[derive(Debug, Serialize)]
struct Pass {
    pool: String,
    name: String,
    class: String,
    /// Unset for all regions.
    region: Option<String>,
    users: u64,
    max_users: u32,
    until_unix_s: i64,
}

#[derive(Debug, Serialize)]
struct Listed {
    passes: Vec<Pass>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::Add(args) => add(args, output).await,
        Command::List(args) => {
            let cluster = args.cluster.cluster()?;
            let pool = args.pool.as_deref().unwrap_or_default();
            let pool = cluster.pool_name(pool, false).await?;
            let pools = cluster.pools(&pool, false).await?.pools;
            let mut passes = Vec::new();
            for pool in pools {
                let name = pool
                    .status
                    .as_ref()
                    .map(|it| it.name.clone())
                    .unwrap_or_default();
                passes.extend(
                    plain_passes(pool)
                        .into_iter()
                        .chain(codes_of_lessons(&cluster, &name).await?),
                );
            }
            output.show(&Listed { passes }, Listed::text)
        }
        Command::Remove(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            let names = cluster.names(false).await?;
            let pool = args.pool.name(&names)?;
            let name = names.pass(&pool, &args.name);
            let done = format!("pass {name:?} removed");
            let region = args.region.as_deref().map(|it| names.region(&pool, it));
            if let Some(changed) = remove_code(&cluster, (&pool, region.as_deref()), &name).await? {
                return output.show(&changed, |_| format!("{done}; its lesson stays, and `preau booking set --pass` gives it a new code"));
            }
            let of_region = region.map(|it| EditPool::new(&pool, PoolEdit::PassesOf(Some(it))));
            let change = Change::RemovePass(v1::RemovePass { pool, name });
            let edits = of_region
                .map(v1::Edit::from)
                .into_iter()
                .chain([change.into()]);
            let changed = cluster.send(edits, 0).await?;
            output.show(&changed, |changed| changed.text(&done))
        }
    }
}

async fn add(args: &Add, output: Output) -> Result<(), Failure> {
    let code = PassCode::random().map_err(|why| Failure::operation(why.to_string()))?;
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let pool = args.pool.name(&names)?;
    let region = names.region(&pool, args.region.as_deref().unwrap_or_default());
    let class = names.class(&pool, &args.class);
    let zone = names.zone(&pool, &region);
    // A booking goes by the region's clock, so a pass for its class does too.
    let zone = match is_booked(&cluster, (&pool, &region, &class)).await? {
        true => admin::zone::of_region(zone),
        false => admin::zone::in_region(zone),
    };
    let until = args.until.end_in(&zone)?;
    if let Some(made) = complete_lesson(&cluster, args, (&pool, &region, &class)).await? {
        return output.show(&made, |it| {
            code_text(
                it.code.as_deref().unwrap_or_default(),
                it.link.as_deref().unwrap_or_default(),
            )
        });
    }
    let pass = v1::Pass {
        name: args.name.clone(),
        code_hash: code.hash(),
        region,
        class,
        until_unix_s: until.unix_s(),
        max_users: args.most,
    };
    let decide = |live: &Live| {
        let passes = live.listed.iter().flat_map(|pool| &pool.passes);
        let named = passes.filter_map(|it| it.pass.as_ref().filter(|it| it.name == args.name));
        match named.min_by_key(|it| (it.region != pass.region, !it.region.is_empty())) {
            Some(same) if same.region == pass.region => return Err(exists(same)),
            // It would replace that one.
            Some(other) if other.region.is_empty() || pass.region.is_empty() => {
                return Err(Failure::operation(format!(
                    "pass {:?} exists already for other users; choose another name",
                    other.name
                )));
            }
            _ => {}
        }
        let (pool, pass) = (pool.clone(), pass.clone().into());
        Ok(vec![quota::Change::SetPass { pool, pass }.into()])
    };
    let outcome = cluster.edit_live(&pool, decide).await;
    outcome.map_err(
        |it| match it.is(Reason::NotAllowed) && args.region.is_none() {
            true => it.hint("The operator of a region adds --region with its name."),
            false => it,
        },
    )?;
    until.print_reading("--until");
    let added = Added {
        link: lessons::link(&args.portal, &code.to_string()),
        code: code.to_string(),
        until_unix_s: pass.until_unix_s,
    };
    output.show(&added, |it| code_text(&it.code, &it.link))
}

/// Gives a code to the region's lesson or coming booking of the pass's name, if it has one.
async fn complete_lesson(
    cluster: &Cluster,
    args: &Add,
    (pool, region, class): (&str, &str, &str),
) -> Result<Option<lesson::Made>, Failure> {
    let live = cluster
        .pools(pool, false)
        .await?
        .live()
        .pop()
        .unwrap_or_default();
    let own = match &live.in_force.regions[..] {
        [only] if region.is_empty() => Some(only),
        _ => live.in_force.region(region),
    };
    let Some(own) = own else {
        return Ok(None);
    };
    let known = cluster
        .lessons_named(pool, vec![own.name.clone()], &args.name)
        .await?
        .pop();
    let names = own.settings.bookings.iter().map(|it| &*it.name);
    let plain = input::name::find(&args.name, names).and_then(|it| own.settings.booking(it));
    let booking = known
        .map(|it| lessons::as_booking(&it.1))
        .or(plain.cloned());
    let booking = booking.filter(|it| {
        it.is_regional()
            && it.class.as_ref().is_some_and(|it| it.name == class)
            && calendar::plan::begins(own, it, now_s()).is_some()
    });
    let Some(booking) = booking else {
        return Ok(None);
    };
    let it = lessons::of_booking(booking, class, Some(lessons::new_code()?));
    let made = lesson::make(cluster, (pool, own), &it, &args.portal).await?;
    if made.code.is_none() {
        return Err(exists(&v1::Pass {
            name: it.name.into(),
            region: own.name.clone(),
            ..Default::default()
        }));
    }
    note(&format!(
        "{}; its code follows these times and slots, and not --until or --most",
        made.done
    ));
    Ok(Some(made))
}

/// Takes the code from the lesson of this name, unless a pass has that name.
async fn remove_code(
    cluster: &Cluster,
    (pool, region): (&str, Option<&str>),
    name: &str,
) -> Result<Option<cluster::Changed>, Failure> {
    let read = cluster.pools(pool, false).await?;
    let mut passes = read
        .pools
        .iter()
        .flat_map(|it| &it.passes)
        .filter_map(|it| it.pass.as_ref());
    if passes.any(|it| it.name == name && region.is_none_or(|region| region == it.region)) {
        return Ok(None);
    }
    let mut all = cluster
        .lessons_named(pool, Vec::from_iter(region.map(Into::into)), name)
        .await?;
    all.retain(|it| it.1.code.is_some());
    let edits =
        Vec::from_iter(all.into_iter().map(|(region, it)| {
            lessons::setting(&region, &quota::Lesson { code: None, ..it }, false)
        }));
    // Of several, the operator means the one that she may change.
    let results = match edits.len() {
        0 | 1 => Vec::new(),
        _ => cluster.set_lessons(pool, edits.clone(), true).await?,
    };
    let is_allowed = |nth: usize| results.get(nth).is_none_or(|it| it.problem.is_empty());
    match &Vec::from_iter(edits.into_iter().enumerate().filter(|it| is_allowed(it.0)))[..] {
        [] => Ok(None),
        [(_, edit)] => {
            cluster.set_lesson(pool, edit.clone()).await?;
            Ok(Some(cluster::Changed {
                changed: true,
                revision: read.revision,
                over_capacity: Vec::new(),
            }))
        }
        _ => Err(Failure::usage(format!(
            "--region: nothing given, expected one, because several have a lesson {name:?}"
        ))),
    }
}

/// Returns the codes of a pool's coming lessons, as passes for their present or next time.
async fn codes_of_lessons(cluster: &Cluster, pool: &str) -> Result<Vec<Pass>, Failure> {
    let filter = v1::ListLessonsRequest {
        pool: pool.into(),
        from_unix_s: Some(now_s()),
        ..Default::default()
    };
    let mut passes = Vec::new();
    for own in cluster.lessons(&filter).await? {
        let taken = std::collections::BTreeMap::from_iter(
            own.turnouts.iter().map(|it| (&*it.name, it.taken)),
        );
        passes.extend(own.lessons.iter().filter(|it| it.code.is_some()).map(|it| {
            Pass {
                pool: pool.into(),
                name: it.name.to_string(),
                class: it.class.to_string(),
                region: Some(own.region.clone()),
                users: taken.get(&*it.name).copied().unwrap_or(0).into(),
                max_users: it.seats,
                until_unix_s: calendar::lessons::next(it, own.zone(), now_s())
                    .unwrap_or_default()
                    .1,
            }
        }));
    }
    Ok(passes)
}

/// Whether a region has a booking for a class.
async fn is_booked(
    cluster: &Cluster,
    (pool, region, class): (&str, &str, &str),
) -> Result<bool, Failure> {
    if region.is_empty() {
        return Ok(false);
    }
    let read = cluster.pools(pool, false).await?;
    let own = read.regions.iter().find(|it| it.name == region);
    let own = own
        .map(v1::RegionDetails::known_settings)
        .unwrap_or_default();
    let mut classes = own.bookings.iter().filter_map(|it| it.class.as_ref());
    Ok(classes.any(|it| it.name == class))
}

fn exists(pass: &v1::Pass) -> Failure {
    let region = match &*pass.region {
        "" => String::new(),
        region => format!(" --region {region}"),
    };
    Failure::operation(format!(
        "pass {:?} exists already; choose another name, or remove it: preau pass remove {}{region}",
        pass.name, pass.name
    ))
}

impl PoolArg {
    /// Returns the pool that the operator means.
    pub fn name(&self, names: &Names) -> Result<String, Failure> {
        if let Some(name) = &self.pool {
            return Ok(names.pool(name));
        }
        match <[&str; 1]>::try_from(names.pools()) {
            Ok([only]) => Ok(only.to_owned()),
            Err(names) => Err(Failure::usage(format!(
                "--pool: nothing given, expected one of the pools {names:?}"
            ))),
        }
    }
}

/// Returns the passes of a pool.
fn plain_passes(pool: v1::Pool) -> Vec<Pass> {
    let name = pool.status.unwrap_or_default().name;
    let pass = |status: v1::PassStatus| {
        let pass = status.pass.unwrap_or_default();
        Pass {
            pool: name.clone(),
            name: pass.name,
            class: pass.class,
            region: Some(pass.region).filter(|region| !region.is_empty()),
            users: status.users,
            max_users: pass.max_users,
            until_unix_s: pass.until_unix_s,
        }
    };
    pool.passes.into_iter().map(pass).collect()
}

impl Listed {
    fn text(&self) -> String {
        let mut rows = table(&[
            "POOL", "NAME", "CLASS", "REGION", ">USERS", ">MOST", "UNTIL",
        ]);
        for pass in &self.passes {
            rows.add_row([
                pass.pool.clone(),
                pass.name.clone(),
                pass.class.clone(),
                pass.region.clone().unwrap_or_else(|| "all".into()),
                thousands(pass.users),
                thousands(pass.max_users.into()),
                local_time(pass.until_unix_s, ""),
            ]);
        }
        rows.trim_fmt()
    }
}
