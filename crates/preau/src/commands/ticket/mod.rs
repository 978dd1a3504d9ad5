//! `preau ticket`: what a ticket or seat says, and how its user stands.

mod find;

use std::path::PathBuf;
use std::time::Duration;

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::{Output, thousands};
use api::v1;
use clap::Subcommand;
use client::keys::KeyFile;
use client::tokens::{Scope, Token};
use serde::Serialize;

/// Look up a waiting user, or verify the ticket or seat that they carry.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Find(find::Args),
    Show(Show),
}

/// Verify a ticket or seat, and show what it says.
///
/// The command asks the cluster for its time and for the names of the pool's classes. With --now it needs no cluster.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau ticket show EQEx... --keys keys --pool ent --region normandie
  preau ticket show EQEx... --keys keys --pool ent --region normandie --now 86400")]
struct Show {
    /// The token, from the user's cookie.
    token: String,
    /// Key file of the front-ends.
    #[arg(long, value_name = "FILE")]
    keys: PathBuf,
    /// Pool that the token should be for.
    #[arg(long, value_name = "NAME")]
    pool: String,
    /// Region that the token should be for.
    #[arg(long, value_name = "NAME")]
    region: String,
    /// Verify the token at this second of cluster time [default: now].
    #[arg(long, value_name = "S", value_parser = whole::<u32>(0..=u32::MAX.into()))]
    now: Option<u32>,
    #[command(flatten)]
    cluster: cluster::Args,
}

/// The content of a valid token. Times are in seconds of cluster time.
#[derive(Debug, Serialize)]
struct Content {
    /// `ticket` or `seat`.
    kind: &'static str,
    pool: String,
    region: String,
    /// In hexadecimal.
    id: String,
    /// Identifies the front-end's run that issued the token, in hexadecimal.
    issuer: String,
    /// Index of the class in the pool's rules, from 0.
    class: u8,
    /// Null if the cluster was not asked.
    class_name: Option<String>,
    arrived_s: u32,
    issued_s: u32,
    expires_s: u32,
    /// Null for a ticket.
    started_s: Option<u32>,
    /// Null for a ticket, and for a session without limit.
    max_s: Option<u32>,
    now_s: u32,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::Find(args) => find::run(args, output).await,
        Command::Show(args) => show(args, output).await,
    }
}

async fn show(args: &Show, output: Output) -> Result<(), Failure> {
    let keys = KeyFile::open(&args.keys).map_err(|why| Failure::usage(why.to_string()))?;
    let (now_s, classes) = match args.now {
        Some(now_s) => (now_s, Vec::new()),
        None => time_and_classes(&args.cluster.cluster()?, &args.pool, &args.region).await?,
    };
    let scope = Scope::new(&args.pool, &args.region);
    let token = scope
        .read(keys.keys(), &args.token, now_s)
        .map_err(|why| Failure::operation(why.to_string()))?;
    output.show(&Content::new(args, token, now_s, &classes), Content::text)
}

/// Asks the cluster for its time, in seconds, and for the pool's classes.
async fn time_and_classes(
    cluster: &Cluster,
    pool: &str,
    region: &str,
) -> Result<(u32, Vec<v1::Class>), Failure> {
    let request = v1::InspectRequest {
        pool: pool.into(),
        region: region.into(),
        stale: false,
    };
    let answer = cluster.ask(&request).await?;
    let now_s = Duration::from_millis(answer.cluster_time_ms).as_secs();
    let rules = answer.pool.and_then(|pool| pool.rules).unwrap_or_default();
    Ok((u32::try_from(now_s).unwrap_or(u32::MAX), rules.classes))
}

impl Content {
    fn new(args: &Show, token: Token, now_s: u32, classes: &[v1::Class]) -> Self {
        let class = classes.get(usize::from(token.class));
        Self {
            kind: match token.seat {
                Some(_) => "seat",
                None => "ticket",
            },
            pool: args.pool.clone(),
            region: args.region.clone(),
            id: format!("{:016x}", token.id),
            issuer: format!("{:08x}", token.issuer),
            class: token.class,
            class_name: class.map(|class| class.name.clone()),
            arrived_s: token.second,
            issued_s: token.issued_s,
            expires_s: token.expires_s(),
            started_s: token.seat.map(|seat| seat.start_s),
            max_s: token.seat.and_then(|seat| seat.max_s),
            now_s,
        }
    }

    fn text(&self) -> String {
        let class = match &self.class_name {
            Some(name) => format!("{name:?}"),
            None => format!("number {}", u32::from(self.class) + 1),
        };
        let ago = |second: u32| {
            let ago = thousands(self.now_s.saturating_sub(second).into());
            format!(
                "{ago} s ago (second {} of cluster time)",
                thousands(second.into())
            )
        };
        let left = thousands(self.expires_s.saturating_sub(self.now_s).into());
        let mut lines = vec![
            format!("valid {}, expires in {left} s", self.kind),
            format!("  pool      {:?}", self.pool),
            format!("  region    {:?}", self.region),
            format!("  class     {class}"),
            format!("  arrived   {}", ago(self.arrived_s)),
        ];
        if let Some(started_s) = self.started_s {
            let limit = match self.max_s {
                Some(limit) => format!("for at most {} s", thousands(limit.into())),
                None => "without limit".to_owned(),
            };
            lines.push(format!("  admitted  {}, {limit}", ago(started_s)));
        }
        lines.push(format!(
            "  issued    {} by {}",
            ago(self.issued_s),
            self.issuer
        ));
        lines.push(format!("  id        {}", self.id));
        lines.join("\n")
    }
}
