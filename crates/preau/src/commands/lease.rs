//! `preau lease`: leases by hand, for scripts and troubleshooting.

use std::time::{SystemTime, UNIX_EPOCH};

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::{Output, counted, table, thousands};
use api::v1;
use clap::Subcommand;
use quota::limits::MAX_SLOTS;
use serde::Serialize;

use super::running::refuse_if_running;

/// List, take, renew and return leases by hand.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Take(Take),
    Renew(Renew),
    Return(Return),
}

/// Take a lease for a holder.
///
/// The lease may have fewer slots than wanted, or none. It expires after the pool's TTL unless the holder renews it.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau lease take ent normandie portal-7 --wanted 500
  preau lease take ent normandie portal-7 --wanted 500 --epoch 1 --seq 1    # can be retried")]
struct Take {
    /// Name of the pool.
    pool: String,
    /// Name of the region.
    region: String,
    /// Name of the holder.
    holder: String,
    /// Slots that the holder can use now.
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    wanted: u64,
    /// Number of this run of the holder; a higher one supersedes lower ones [default: milliseconds since 1970].
    #[arg(long, value_name = "N", value_parser = whole::<u64>(1..))]
    epoch: Option<u64>,
    /// Number of this request within the epoch. A retry has the same number.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = whole::<u64>(1..))]
    seq: u64,
    /// Take over the slots of the holder's earlier runs. Only if all of them have stopped.
    #[arg(long)]
    earlier_runs_stopped: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Renew a lease, and change how many slots it has.
///
/// After about 10 s without a renewal, other holders can get the slots that this one still wants.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau lease renew 42
  preau lease renew 42 --kept 100 --wanted 500")]
struct Renew {
    /// Id of the lease, as `preau lease list` shows it.
    #[arg(value_parser = whole::<u64>(..))]
    lease: u64,
    /// Slots to keep; the rest is given back [default: all].
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    kept: Option<u64>,
    /// Slots that the holder can use now [default: as before].
    #[arg(long, value_name = "SLOTS", value_parser = whole::<u64>(0..=MAX_SLOTS))]
    wanted: Option<u64>,
    /// Number of this request within the epoch [default: the next one].
    #[arg(long, value_name = "N", value_parser = whole::<u64>(1..))]
    seq: Option<u64>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Give a lease back with all its slots.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau lease return 42")]
struct Return {
    /// Id of the lease, as `preau lease list` shows it.
    #[arg(value_parser = whole::<u64>(..))]
    lease: u64,
    /// Number of this request within the epoch [default: the next one].
    #[arg(long, value_name = "N", value_parser = whole::<u64>(1..))]
    seq: Option<u64>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// List leases.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Columns:
  STATE       live, or closing: superseded or removed, and counted until it expires
  SLOTS       slots that the lease has
  TARGET      slots that the sharing rules give it now
  WANTED      slots that the holder last asked for; they stop counting while it is silent
  IN USE      slots with a session; - if the holder does not report it
  QUEUED      users who wait at the holder; - if it does not report them
  EPOCH, SEQ  number of the holder's run, and of its last request

Examples:
  preau lease list
  preau lease list --pool ent --region normandie --output json
  preau lease list --holder portal-7")]
struct List {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Flags that choose leases.
#[derive(Debug, clap::Args)]
pub struct Filter {
    /// Only leases from this pool.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// Only leases for this region.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Only leases of this holder.
    #[arg(long, value_name = "NAME")]
    holder: Option<String>,
    /// Read from any node without asking the leader; faster, but may be out of date.
    #[arg(long)]
    stale: bool,
}

impl Filter {
    /// Returns the request for these leases.
    pub async fn request(&self, cluster: &Cluster) -> Result<v1::ListLeasesRequest, Failure> {
        let given = [&self.pool, &self.region].map(|name| name.as_deref().unwrap_or_default());
        let (pool, region) = cluster.region_name(given.into(), self.stale).await?;
        Ok(v1::ListLeasesRequest {
            pool,
            region,
            holder: self.holder.clone().unwrap_or_default(),
            stale: self.stale,
            ..Default::default()
        })
    }
}

/// A lease as the cluster granted it.
#[derive(Debug, Serialize)]
struct Grant {
    lease_id: u64,
    slots: u64,
    target: u64,
    ttl_ms: u64,
    drift_ppm: u32,
    /// For the next request; a renewal does not know it.
    #[serde(skip_serializing_if = "Option::is_none")]
    epoch: Option<u64>,
    seq: u64,
}

#[derive(Debug, Serialize)]
struct Returned {
    lease_id: u64,
    returned: u64,
}

#[derive(Debug, Serialize)]
struct Leases {
    cluster_time_ms: u64,
    leases: Vec<Lease>,
}

#[derive(Debug, Serialize)]
struct Lease {
    lease_id: u64,
    pool: String,
    region: String,
    holder: String,
    epoch: u64,
    seq: u64,
    slots: u64,
    wanted: u64,
    target: u64,
    expires_ms: u64,
    state: &'static str,
    /// Null if the holder does not report.
    report: Option<Report>,
}

/// The holder's last report.
#[derive(Debug, Serialize)]
struct Report {
    in_use: u64,
    waiting: u64,
    spare: u64,
    reserve: u64,
    reported_ms: u64,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::Take(args) => take(args, output).await,
        Command::Renew(args) => renew(args, output).await,
        Command::Return(args) => give_back(args, output).await,
        Command::List(args) => list(args, output).await,
    }
}

async fn take(args: &Take, output: Output) -> Result<(), Failure> {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let now_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    let cluster = args.cluster.cluster_to_change().await?;
    let (pool, region) = cluster
        .region_name((&args.pool, &args.region), false)
        .await?;
    if args.epoch.is_none() {
        refuse_if_running(&cluster, (&pool, &args.holder), "take its lease away").await?;
    }
    let request = v1::LeaseRequest {
        pool,
        region,
        holder: args.holder.clone(),
        epoch: args.epoch.unwrap_or(now_ms.max(1)),
        seq: args.seq,
        wanted: args.wanted,
        kept: 0,
    };
    let grant = match args.earlier_runs_stopped {
        true => {
            let lease = Some(request.clone());
            cluster.ask(&v1::TakeOverRequest { lease }).await?.grant
        }
        false => cluster.ask(&request).await?.grant,
    };
    let grant = grant.unwrap_or_default();
    let grant = Grant::new(grant, Some(request.epoch), request.seq);
    output.show(&grant, Grant::text)
}

async fn renew(args: &Renew, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let (seq, kept, wanted) = match (args.seq, args.kept, args.wanted) {
        (Some(seq), Some(kept), Some(wanted)) => (seq, kept, wanted),
        (seq, kept, wanted) => {
            let now = find(&cluster, args.lease).await?;
            (
                seq.unwrap_or(now.seq + 1),
                kept.unwrap_or(now.slots),
                wanted.unwrap_or(now.wanted),
            )
        }
    };
    let request = v1::RenewRequest {
        lease_id: args.lease,
        seq,
        kept,
        wanted,
        queue: None,
    };
    let grant = cluster.ask(&request).await?.grant.unwrap_or_default();
    output.show(&Grant::new(grant, None, seq), Grant::text)
}

async fn give_back(args: &Return, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let seq = match args.seq {
        Some(seq) => seq,
        None => {
            let lease = find(&cluster, args.lease).await?;
            if lease.state() == v1::LeaseState::Live {
                let harm = "give its users' slots to others";
                refuse_if_running(&cluster, (&lease.pool, &lease.holder), harm).await?;
            }
            lease.seq + 1
        }
    };
    let request = v1::ReturnRequest {
        lease_id: args.lease,
        seq,
    };
    let answer = cluster.ask(&request);
    let returned = Returned {
        lease_id: args.lease,
        returned: answer.await?.returned,
    };
    output.show(&returned, |r| {
        let slots = counted(r.returned, "slot");
        format!("lease {} returned with {slots}", r.lease_id)
    })
}

async fn list(args: &List, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster()?;
    let filter = args.filter.request(&cluster).await?;
    let listed = cluster.leases(&filter, |_| false).await?;
    let leases = Leases {
        cluster_time_ms: listed.cluster_time_ms,
        leases: listed.leases.into_iter().map(Lease::from).collect(),
    };
    output.show(&leases, |leases| {
        let mut rows = table(&[
            ">LEASE",
            "POOL",
            "REGION",
            "HOLDER",
            "STATE",
            ">SLOTS",
            ">TARGET",
            ">WANTED",
            ">IN USE",
            ">QUEUED",
            ">EPOCH",
            ">SEQ",
            ">EXPIRES IN",
        ]);
        let reported = |report: &Option<Report>, figure: fn(&Report) -> u64| {
            report
                .as_ref()
                .map_or("-".into(), |report| thousands(figure(report)))
        };
        for l in &leases.leases {
            rows.add_row([
                l.lease_id.to_string(),
                l.pool.clone(),
                l.region.clone(),
                l.holder.clone(),
                l.state.to_owned(),
                thousands(l.slots),
                thousands(l.target),
                thousands(l.wanted),
                reported(&l.report, |report| report.in_use),
                reported(&l.report, |report| report.waiting),
                l.epoch.to_string(),
                l.seq.to_string(),
                format!(
                    "{} ms",
                    thousands(l.expires_ms.saturating_sub(leases.cluster_time_ms))
                ),
            ]);
        }
        rows.trim_fmt()
    })
}

/// Returns the lease with this id.
async fn find(cluster: &Cluster, id: u64) -> Result<v1::Lease, Failure> {
    let all = v1::ListLeasesRequest::default();
    let mut listed = cluster.leases(&all, |lease| lease.lease_id == id).await?;
    listed.leases.retain(|lease| lease.lease_id == id);
    listed.leases.pop().ok_or_else(|| {
        Failure::operation(format!(
            "lease {id} does not exist, or has ended; list the leases with: preau lease list"
        ))
    })
}

impl Grant {
    fn new(grant: v1::Grant, epoch: Option<u64>, seq: u64) -> Self {
        Self {
            lease_id: grant.lease_id,
            slots: grant.slots,
            target: grant.target,
            ttl_ms: grant.ttl_ms,
            drift_ppm: grant.drift_ppm,
            epoch,
            seq,
        }
    }

    fn text(&self) -> String {
        let (slots, ttl_ms) = (counted(self.slots, "slot"), thousands(self.ttl_ms));
        let mut text = format!("lease {} has {slots} for {ttl_ms} ms", self.lease_id);
        if self.target != self.slots {
            text += &format!("; its target is {}", counted(self.target, "slot"));
        }
        text
    }
}

impl From<v1::Lease> for Lease {
    fn from(lease: v1::Lease) -> Self {
        let state = match lease.state() {
            v1::LeaseState::Live => "live",
            v1::LeaseState::Closing => "closing",
            v1::LeaseState::Unspecified => "unknown",
        };
        Self {
            lease_id: lease.lease_id,
            pool: lease.pool,
            region: lease.region,
            holder: lease.holder,
            epoch: lease.epoch,
            seq: lease.seq,
            slots: lease.slots,
            wanted: lease.wanted,
            target: lease.target,
            expires_ms: lease.expires_ms,
            state,
            report: lease.report.map(|report| Report {
                in_use: report.in_use,
                waiting: report.waiting,
                spare: report.spare,
                reserve: report.reserve,
                reported_ms: report.reported_ms,
            }),
        }
    }
}
