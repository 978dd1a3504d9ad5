//! `preau access`: who may do what.

use admin::budget_file::access::{ROLES, parse_role, role_name};
use admin::cluster::{self, Changed, Cluster};
use admin::failure::Failure;
use admin::output::{Output, note, table, thousands};
use api::v1;

use clap::Subcommand;
use input::name;
use quota::{AccessEntry, Change, Edit, Role};
use serde::Serialize;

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

/// Give a caller a role. It replaces the role that the caller had.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau access grant gate.normandie front-end --pool ent --region normandie")]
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
    let done = format!("{:?} has the role {}", entry.name, role_name(entry.role));
    // An earlier role may be news to the admin, but must not keep this one from being given.
    let mut before = cluster.access().await.unwrap_or_default();
    before.retain(|it| it.name == entry.name && *it != entry);
    for why in unknown.iter().filter(|_| !args.force) {
        // A script may create the name on its next line. But a typo must not cut a gate off.
        if !before.is_empty() {
            let why = format!(
                "{why}, and {:?} would lose the role that it has",
                entry.name
            );
            return Err(Failure::usage(why).hint("Correct the name, or pass --force."));
        }
        note(&format!(
            "{why} (create it with exactly this spelling; --force silences this warning)"
        ));
    }
    let changed = cluster
        .send([Edit::from(Change::SetAccess(entry))], 0)
        .await?;
    for it in before {
        let (role, pools, regions) = (role_name(it.role), all(&it.pools), all(&it.regions));
        note(&format!(
            "this replaces the role {role} (pools: {pools}; regions: {regions})"
        ));
    }
    output.show(&changed, |changed| changed.text(&done))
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
