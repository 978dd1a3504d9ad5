//! `preau report`: collects the figures and events of a morning.

use std::path::PathBuf;

use admin::cluster::{self, Cluster};
use admin::failure::Failure;
use admin::flag_values::{TypedTime, parse_time};
use admin::output::Output;
use api::v1;
use preau_console::Language;
use preau_console::report::{Figures, baseline, events, html, local_events};

/// Write a report on a morning: who got in, who waited how long, and what happened.
///
/// Nodes keep the figures of every minute for 30 days. The report has them by region and class, the real waits beside the
/// announced ones, and the changes of operators. It is a single HTML file, which any browser opens and prints.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Times are in the time zone of this machine; TZ sets another one.

Examples:
  preau report --from 8:00 --to 12:00 -o morning.html
  preau report --from \"2027-04-06 08:00\" --to \"2027-04-06 12:00\" --language en -o morning.html
  preau report --from 2h --output json")]
pub struct Args {
    /// Begin here: a time such as 8:00 or "2027-04-06 08:00", or an age such as 2h.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    from: TypedTime,
    /// End here, given in the same way: 0s is now.
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "0s")]
    to: TypedTime,
    /// Write the page to this file [default: print the figures only].
    #[arg(short = 'o', long, value_name = "FILE.html")]
    file: Option<PathBuf>,
    /// Language of the page.
    #[arg(long, value_enum, default_value_t, value_name = "LANGUAGE")]
    language: Language,
    /// The pool. Needed only if there are several.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    // Before any refusal: `--from 8h --to 12h` are two ages, and the notes say so.
    args.from.print_reading("--from");
    args.to.print_reading("--to");
    if args.to.unix_ms() <= args.from.unix_ms() {
        return Err(Failure::usage("--to: expected a time after --from"));
    }
    let cluster = args.cluster.cluster()?;
    let pool = match &args.pool {
        Some(pool) => cluster.pool_name(pool, true).await?,
        None => only_pool(&cluster).await?,
    };
    let mut minutes = cluster
        .history(&pool, args.from.unix_s(), args.to.unix_s())
        .await?;
    if minutes.is_empty() {
        return Err(Failure::operation(format!(
            "the nodes have no figures of pool {pool:?} in this time; they keep 30 days, from their first full minute on"
        )));
    }
    let trail = cluster.audit(v1::ListAuditRequest {
        // The figures cover the whole of the first minute.
        since_unix_ms: args.from.unix_ms() / 60_000 * 60_000,
        until_unix_ms: args.to.unix_ms(),
        ..v1::ListAuditRequest::default()
    });
    let trail = match trail.await {
        Ok(trail) => Some(trail),
        Err(error) => {
            eprintln!("The report lacks what was changed and by whom: {error}");
            None
        }
    };
    let history = async |from_s, until_s| cluster.history(&pool, from_s, until_s).await;
    let records = trail.as_deref().unwrap_or_default();
    if let Some(before) = baseline(&minutes[0], args.from.unix_s(), records, history).await? {
        minutes.insert(0, before);
    }
    let figures = Figures::new(&pool, (args.from.unix_s(), args.to.unix_s()), &minutes);
    // The figures leave out regions without users.
    let has_one_region = minutes.iter().all(|minute| minute.regions.len() <= 1);
    let events = trail.map(|trail| match has_one_region {
        true => local_events(&trail, &pool, args.language),
        false => events(&trail, &pool, args.language),
    });
    if let Some(path) = &args.file {
        let page = html(&figures, events.as_deref(), args.language).map_err(Failure::operation)?;
        std::fs::write(path, page)
            .map_err(|e| Failure::operation(format!("can't write {}: {e}", path.display())))?;
        eprintln!("Wrote {}", path.display());
        if output == Output::Table {
            return Ok(());
        }
    }
    output.show(&figures, Figures::table)
}

/// Returns the cluster's pool if it has just one.
async fn only_pool(cluster: &Cluster) -> Result<String, Failure> {
    let pools = cluster.pools("", true).await?.pools;
    let names = pools.into_iter().filter_map(|pool| pool.status);
    let mut names: Vec<String> = names.map(|status| status.name).collect();
    match (names.pop(), names.is_empty()) {
        (Some(pool), true) => Ok(pool),
        (None, _) => Err(Failure::operation(
            "the cluster has no pool yet; load a budget with: preau apply -f budget.toml",
        )),
        (Some(last), false) => {
            names.push(last);
            let names = names.join(", ");
            Err(Failure::usage(format!("--pool: expected one of {names}")))
        }
    }
}
