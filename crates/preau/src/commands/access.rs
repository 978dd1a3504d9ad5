//! `preau access`: who may do what.

use std::collections::BTreeSet;

use admin::budget_file::access::{ROLES, parse_role, role_name};
use admin::cluster::{self, Changed, Cluster};
use admin::failure::Failure;
use admin::output::{Output, note, table, thousands};
use api::status::Reason;
use api::v1;
use clap::Subcommand;
use input::name;
use quota::{AccessEntry, Change, Edit, Role};
use serde::Serialize;

/// A grant is tried this many times while others change the budget.
const MAX_TRIES: usize = 32;

/// Give roles to callers, take them away, and list them.
///
/// The name in a certificate identifies the caller. `preau apply` sets the same list from a file.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Roles:
  viewer     reads everything but the access list
  front-end  leases slots, and reads
  operator   changes pools and regions, and reads; with --region, only pauses, opens and closes these regions
  admin      changes everything, including roles and the members of the cluster; leases no slots

Examples:
  preau access grant gate.normandie front-end --region normandie
  preau access grant marie operator --region normandie
  preau access grant jean admin
  preau access revoke marie
  preau access list")]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Grant(Grant),
    Revoke(Revoke),
    List(List),
}

/// Give a caller a role.
///
/// A caller has one role, so name all of its regions in one command. A grant that would take a
/// right or a region away is refused, unless you pass --replace.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau access grant gate.normandie front-end --pool ent --region normandie
  preau access grant gate.ouest front-end --region normandie --region bretagne
  preau access grant marie viewer --replace")]
struct Grant {
    /// The caller's name, as in its certificate. Capitals count only in a URI.
    name: String,
    /// The caller's new role.
    #[arg(value_parser = ROLES.map(|(name, _)| name))]
    role: String,
    /// Give the role in this pool only. Repeat for each.
    #[arg(long = "pool", value_name = "POOL")]
    pools: Vec<String>,
    /// Give the role in this region only. Repeat for each.
    #[arg(long = "region", value_name = "REGION")]
    regions: Vec<String>,
    /// Replace the caller's role, even if it loses a right or a region. Leases there end when they expire.
    #[arg(long)]
    replace: bool,
    /// Take a pool or region that does not exist yet, even in place of the caller's present role.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Take a caller's role away. This ends its calls within a second, and its leases when they expire.
///
/// It lists these leases. If you grant the role again in time, the caller goes on with them. Only another admin can take
/// your own role away.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau access revoke gate.normandie")]
struct Revoke {
    /// The caller's name.
    name: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// List callers and their roles. Only admins see others than themselves.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau access list --output json")]
struct List {
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Entry {
    name: String,
    role: &'static str,
    /// Empty for all.
    pools: Vec<String>,
    /// Empty for all.
    regions: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Listed {
    access: Vec<Entry>,
}

#[derive(Debug, Serialize)]
struct Revoked {
    #[serde(flatten)]
    changed: Changed,
    /// The live leases that the caller can't renew any more.
    leases: Vec<OwnedLease>,
}

#[derive(Debug, Serialize)]
struct OwnedLease {
    lease_id: u64,
    pool: String,
    region: String,
    holder: String,
    slots: u64,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::Grant(args) => grant(args, output).await,
        Command::Revoke(args) => revoke(args, output).await,
        Command::List(args) => {
            let entries = args.cluster.cluster()?.access().await?;
            let access = entries.into_iter().map(|entry| Entry {
                role: role_name(entry.role),
                name: entry.name,
                pools: entry.pools,
                regions: entry.regions,
            });
            let listed = Listed {
                access: access.collect(),
            };
            output.show(&listed, Listed::text)
        }
    }
}

async fn grant(args: &Grant, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let mut unknown = Vec::new();
    let pools = spelled("pool", &args.pools, &names.pools(), &mut unknown);
    let regions = match pools.as_slice() {
        [] => names.regions(""),
        pools => pools.iter().flat_map(|pool| names.regions(pool)).collect(),
    };
    let entry = AccessEntry {
        name: name::of_caller(&args.name),
        role: parse_role(&args.role).unwrap_or(Role::Viewer),
        regions: spelled("region", &args.regions, &regions, &mut unknown),
        pools,
    };
    let done = format!("{:?} has the role {}", entry.name, described(&entry));
    let mut tries = 1;
    let (changed, before) = loop {
        // The revision is read first, so that two grants at once can't overwrite each other.
        let revision = cluster
            .ask(&v1::ListAccessRequest::default())
            .await?
            .revision;
        let all = cluster.access().await?;
        let before = all.into_iter().find(|it| it.name == entry.name);
        if let Some(before) = before.as_ref().filter(|it| !entry.includes(it)) {
            refuse_loss(args, before, &entry, unknown.first())?;
        }
        let edit = Edit::from(Change::SetAccess(entry.clone()));
        match cluster.send([edit], revision).await {
            Err(why) if why.is(Reason::RevisionMismatch) && tries < MAX_TRIES => tries += 1,
            changed => break (changed?, before),
        }
    };
    for why in unknown.iter().filter(|_| !args.force) {
        // A script may create the name on its next line.
        note(&format!(
            "{why} (create it with exactly this spelling; --force silences this warning)"
        ));
    }
    if let Some(before) = before.filter(|it| *it != entry) {
        note(&format!("this replaces the role {}", described(&before)));
    }
    output.show(&changed, |changed| changed.text(&done))
}

/// Refuses a grant that takes something away, unless the admin means it. `unknown` describes a pool
/// or region of the new role that does not exist.
fn refuse_loss(
    args: &Grant,
    before: &AccessEntry,
    after: &AccessEntry,
    unknown: Option<&String>,
) -> Result<(), Failure> {
    let (name, role) = (&before.name, described(before));
    if let Some(why) = unknown.filter(|_| !args.force) {
        let why = format!("{why}, and {name:?} would lose the role that it has");
        return Err(Failure::usage(why).hint("Correct the name, or pass --replace and --force."));
    }
    if args.replace {
        return Ok(());
    }
    let why = format!("{name:?} has the role {role}, and this grant would take some of it away");
    let mut hint = "To take it away, pass --replace.".to_owned();
    if before.role == after.role {
        let pools = flags_for_both("pool", &before.pools, &after.pools);
        let regions = flags_for_both("region", &before.regions, &after.regions);
        let role = role_name(after.role);
        hint += &format!(" To keep it, run: preau access grant {name} {role}{pools}{regions}");
    }
    Err(Failure::operation(why).hint(&hint))
}

/// Returns the flags for the pools or regions of two lists. An empty list means all.
fn flags_for_both(flag: &str, one: &[String], other: &[String]) -> String {
    if one.is_empty() || other.is_empty() {
        return String::new();
    }
    let names = BTreeSet::from_iter(one.iter().chain(other));
    String::from_iter(names.into_iter().map(|it| format!(" --{flag} {it}")))
}

fn described(entry: &AccessEntry) -> String {
    let (pools, regions) = (all(&entry.pools), all(&entry.regions));
    format!(
        "{} (pools: {pools}; regions: {regions})",
        role_name(entry.role)
    )
}

async fn revoke(args: &Revoke, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let stored = cluster.access().await?;
    let stored = stored.iter().map(|entry| entry.name.as_str());
    // An older `Jean.Dupont` may be stored beside the `jean.dupont` that lets him in.
    let caller = name::of_caller(&args.name);
    let spellings = stored.clone().filter(|it| name::of_caller(it) == caller);
    let mut names: Vec<String> = spellings.map(str::to_owned).collect();
    if names.is_empty() {
        let near = name::suggestion(&caller, stored);
        if !near.is_empty() {
            note(&format!("{caller:?} has no role{near}"));
        }
        names.push(caller.clone());
    }
    let leases = live_leases(&cluster, &caller).await;
    let remove = |name| Edit::from(Change::RemoveAccess { name });
    let changes = names.into_iter().map(remove);
    let changed = cluster.send(changes, 0).await?;
    let done = format!("{caller:?} has no role any more");
    output.show(&Revoked { changed, leases }, |it| {
        it.changed.text(&done) + &it.leases_text()
    })
}

/// A revocation must not fail for want of this list.
async fn live_leases(cluster: &Cluster, name: &str) -> Vec<OwnedLease> {
    let mut request = v1::ListOwnedLeasesRequest::default();
    name.clone_into(&mut request.name);
    let leases = cluster
        .ask(&request)
        .await
        .unwrap_or_default()
        .leases
        .into_iter();
    let live = leases.filter(|it| it.state() == v1::LeaseState::Live);
    Vec::from_iter(live.map(|it| OwnedLease {
        lease_id: it.lease_id,
        pool: it.pool,
        region: it.region,
        holder: it.holder,
        slots: it.slots,
    }))
}

impl Revoked {
    fn leases_text(&self) -> String {
        if self.leases.is_empty() {
            return String::new();
        }
        let mut rows = table(&["POOL", "REGION", "HOLDER", ">SLOTS"]);
        for it in &self.leases {
            rows.add_row([&it.pool, &it.region, &it.holder, &thousands(it.slots)]);
        }
        let what = "The sessions on these leases end when they expire, unless you grant it again";
        format!("\n\n{what}:\n{}", rows.trim_fmt())
    }
}

/// Returns the cluster's names for pools or regions, and describes each `unknown` one.
fn spelled(what: &str, given: &[String], known: &[&str], unknown: &mut Vec<String>) -> Vec<String> {
    let one = |given: &String| {
        let meant = name::find(given, known.iter().copied());
        if meant.is_none() {
            let near = name::suggestion(given, known.iter().copied());
            unknown.push(format!(
                "there is no {what} {given:?} for this role yet{near}"
            ));
        }
        meant.unwrap_or(given).to_owned()
    };
    given.iter().map(one).collect()
}

fn all(names: &[String]) -> String {
    match names {
        [] => "all".to_owned(),
        names => names.join(", "),
    }
}

impl Listed {
    fn text(&self) -> String {
        let mut rows = table(&["NAME", "ROLE", "POOLS", "REGIONS"]);
        for entry in &self.access {
            rows.add_row([
                entry.name.clone(),
                entry.role.to_owned(),
                all(&entry.pools),
                all(&entry.regions),
            ]);
        }
        rows.trim_fmt()
    }
}
