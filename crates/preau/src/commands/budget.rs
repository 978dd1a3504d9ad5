//! `preau budget`: the last changes of the budget, and the way back.

use admin::budget_file::diff::Diff;

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::time::local_text;
use admin::output::{Output, note};
use clap::Subcommand;
use serde::Serialize;

use super::apply::{Update, fitted};

const NONE: &str = "the cluster has no earlier budget: an undo needs a change after the first \
    budget, and none counts from before a restore";

/// List the last changes of the budget, and undo them.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    History(History),
    Undo(Undo),
}

/// List up to 20 earlier revisions, each with the change that replaced it.
///
/// `preau audit` says who made a change. In a long series of changes of rates, the older ones count
/// as one.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau budget history")]
struct History {
    #[command(flatten)]
    cluster: cluster::Args,
}

/// Go back to the budget before the last change, or to an earlier revision.
///
/// It prints the difference, as `preau apply` does. Leases, overrides, passes and roles stay, and
/// a signal that the change has ended comes back. An undo is a change too, so a second one takes
/// it back. With --to-revision, operators' bookings for classes stay.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau budget undo --dry-run
  preau budget undo
  preau budget undo --to-revision 12")]
struct Undo {
    /// A revision that `preau budget history` lists [default: the last one].
    #[arg(long, value_name = "N", value_parser = whole::<u64>(1..=u64::MAX))]
    to_revision: Option<u64>,
    /// Print the difference without changing anything.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Serialize)]
struct Revisions {
    /// The budget's revision now.
    revision: u64,
    /// Oldest first.
    revisions: Vec<Replaced>,
}

#[derive(Serialize)]
struct Replaced {
    revision: u64,
    replaced_unix_ms: u64,
    #[serde(flatten)]
    by: Diff,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    match &args.command {
        Command::History(args) => history(&args.cluster.cluster()?, output).await,
        Command::Undo(args) => undo(args, output).await,
    }
}

async fn history(cluster: &Cluster, output: Output) -> Result<(), Failure> {
    let now = cluster.live("").await?;
    let mut budget = now.budget();
    let mut revisions = Vec::new();
    for it in cluster.revisions().await?.iter().rev() {
        let after = budget.clone();
        budget.go_back(it);
        let by = Diff::between(&budget, &after);
        revisions.insert(
            0,
            Replaced {
                revision: it.revision,
                replaced_unix_ms: it.replaced_ms,
                by,
            },
        );
    }
    if revisions.is_empty() {
        note(NONE);
    }
    output.show(
        &Revisions {
            revision: now.revision,
            revisions,
        },
        |all| {
            let earlier = all.revisions.iter().map(|it| {
                let (revision, time) = (it.revision, local_text(it.replaced_unix_ms));
                let change = it.by.text();
                format!("revision {revision}, until this change at {time}:\n{change}\n\n")
            });
            String::from_iter(earlier) + &format!("the budget is at revision {}", all.revision)
        },
    )
}

async fn undo(args: &Undo, output: Output) -> Result<(), Failure> {
    let cluster = match args.dry_run {
        true => args.cluster.cluster()?,
        false => args.cluster.cluster_to_change().await?,
    };
    let now = cluster.live("").await?;
    let mut budget = now.budget();
    let revisions = cluster.revisions().await?;
    let last = revisions.last().ok_or_else(|| Failure::operation(NONE))?;
    let wanted = args.to_revision.unwrap_or(last.revision);
    let Some(at) = revisions.iter().position(|it| it.revision == wanted) else {
        let known = Vec::from_iter(revisions.iter().map(|it| it.revision.to_string())).join(", ");
        let why = format!("--to-revision: {wanted} given, expected one of {known}");
        return Err(Failure::usage(why).hint("See what they were with: preau budget history"));
    };
    revisions[at..]
        .iter()
        .rev()
        .for_each(|it| budget.go_back(it));
    note(&format!(
        "back to revision {wanted}, which was replaced at {}; change your file too, or the \
         next `preau apply` undoes this",
        local_text(revisions[at].replaced_ms)
    ));
    let update = Update {
        dry_run: args.dry_run,
        prune: true,

        // A plain undo may be meant for a booking, but lessons of the meantime are no slip.
        ends_bookings: args.to_revision.is_none(),
        undone: &revisions[at..],
        ..Update::default()
    };

    let undone = update
        .run(&cluster, &now, &fitted(budget), Some(output))
        .await;
    // The cure for a refusal may be another change, after which a plain undo means that one.
    undone.inspect_err(|_| {
        note(&format!(
            "to try again: preau budget undo --to-revision {wanted}"
        ))
    })
}
