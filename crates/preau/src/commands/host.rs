//! `preau host`: regions that share servers.

use admin::cluster::{self, Live};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::binding::Binding;
use admin::output::hosts::hosts_text;
use admin::output::pools::Host;
use admin::output::pools::Pools;
use admin::output::{Output, note};
use clap::Subcommand;
use quota::limits::MAX_SLOTS;
use quota::{Layer, Place, Setting};
use serde::Serialize;

use super::apply::overrides::Overridden;
use super::booking::warn_of_misfit;

/// List, set and remove hosts: regions that share servers, and the sessions that those carry.
///
/// To pause, limit or open a host, give --host to the commands of `preau pool`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Set(Set),
    Remove(Remove),
}

/// List the hosts of one pool, or of all pools.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau host list ent")]
struct List {
    /// Name of the pool [default: all pools].
    pool: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Create a host, or change one. Flags that you leave out change nothing.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau host set ent datacentre-nord --regions normandie,hauts-de-france --capacity 300000")]
struct Set {
    /// Name of the pool.
    pool: String,
    /// Name of the host.
    host: String,
    /// Most sessions of its regions together [required for a new host].
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    capacity: Option<u64>,
    /// All its regions, with commas between them.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    regions: Option<Vec<String>>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Remove a host. Its regions stay, and its limit and its pause end.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau host remove ent datacentre-nord")]
struct Remove {
    /// Name of the pool.
    pool: String,
    /// Name of the host.
    host: String,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Hosts<'a> {
    hosts: Vec<Listed<'a>>,
}

#[derive(Serialize)]
struct Listed<'a> {
    pool: &'a str,
    #[serde(flatten)]
    host: &'a Host,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::List(args) => {
            let cluster = args.cluster.cluster()?;
            let pool = cluster
                .pool_name(args.pool.as_deref().unwrap_or_default(), false)
                .await?;
            let pools = Pools::from(cluster.pools(&pool, false).await?).pools;
            let hosts = pools.iter().flat_map(|it| {
                it.hosts.iter().map(|host| Listed {
                    pool: &it.name,
                    host,
                })
            });
            output.show(
                &Hosts {
                    hosts: hosts.collect(),
                },
                |all| match all.hosts[..] {
                    [] => "no hosts; add one with: preau host set".into(),
                    _ => hosts_text(&pools),
                },
            )
        }
        Command::Set(args) => set(args, output).await,
        Command::Remove(args) => {
            let cluster = args.cluster.cluster_to_change().await?;
            let names = cluster.names(false).await?;
            let pool = names.pool(&args.pool);
            let host = names.host(&pool, &args.host);
            let decide = |live: &Live| {
                let place = Place::host(&host);
                let set = live.place(&pool, &place)?.change(&place, Layer::Budget);
                Ok(vec![set.without(Setting::HostCapacity).into()])
            };
            let changed = cluster.edit_live(&pool, decide).await?;
            output.show(&changed, |it| {
                it.text(&format!("host {host:?} of pool {pool:?} removed"))
            })
        }
    }
}

async fn set(args: &Set, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    let name = names.pool(&args.pool);
    let host = names.host(&name, &args.host);
    let regions = args
        .regions
        .as_ref()
        .map(|all| Vec::from_iter(all.iter().map(|it| names.region(&name, it))));
    let decide = |live: &Live| {
        let from = &live.pool(&name)?.budget;
        let capacity = args.capacity.or(from.host(&host).map(|it| it.capacity));
        let capacity = capacity.ok_or_else(|| {
            Failure::usage(format!("--capacity: nothing given, expected a number of slots, because host {host:?} is new"))
        })?;
        let mut to = from.clone();
        let own = to.host_mut(&host);
        own.capacity = capacity;
        if let Some(regions) = &regions {
            own.regions = regions.iter().cloned().collect();
        }
        to.check_hosts()
            .map_err(|why| Failure::usage(why.to_string()))?;
        Ok(to.edits(Some(from), 0))
    };
    let changed = cluster.edit_live(&name, decide).await?;
    for pool in cluster.live(&name).await.unwrap_or_default().pools {
        let place = Place::host(&host);
        Overridden::print_of(&pool, &place);
        let limit = pool.limit_of(Setting::HostCapacity, &place);
        if limit.layer.is_none() {
            note(&Binding::new(&name, limit).text());
        }
    }
    warn_of_misfit(&cluster, &name).await;
    output.show(&changed, |it| {
        it.text(&format!("host {host:?} of pool {name:?} set"))
    })
}
