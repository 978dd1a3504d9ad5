//! `preau pool set`: create or change a pool.

use admin::cluster::{self, Live};
use admin::failure::Failure;
use admin::output::layers::Layers;
use admin::output::{Output, note};
use admin::zone::now_s;
use api::status::Reason;
use calendar::plan;
use quota::{Class, Place, PoolBudget, Refusal, Setting, Value};

use crate::commands::apply::lost_pool_refusal;
use crate::commands::apply::overrides::Overridden;
use crate::commands::booking::warn_of_misfit;
use crate::commands::setting_flags::{self, Flags};
use crate::known_clusters::KnownClusters;

/// Create a pool, or change one. Flags that you leave out change nothing.
///
/// If you lower the capacity, slots above it come back as sessions end. No session is cut before
/// the pool's reclaim time.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau pool set ent --capacity 4000000
  preau pool set ent --ttl-ms 5000
  preau pool set ent --class teachers,priority=first --class exams,weight=3 --class everyone
  preau pool set ent --session-max-s 3600 --session-when-waiting-s 1200 --session-warning-s 120 --reclaim shorten")]
pub struct Args {
    /// Name of the pool.
    name: String,
    #[command(flatten)]
    settings: Flags<false>,
    #[command(flatten)]
    cluster: cluster::Args,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let cluster = args.cluster.cluster_to_change().await?;
    let names = cluster.names(false).await?;
    if names.pools().is_empty() {
        cluster.wait_for_front_ends().await?;
    }
    let name = names.pool(&args.name);
    let capacity = args.settings.get(Setting::Capacity).and_then(Value::number);
    let mut memory = None;
    if capacity.is_some()
        && cluster
            .live(&name)
            .await
            .is_err_and(|it| it.is(Reason::NoSuchPool))
    {
        let known = memory.insert(KnownClusters::ask(&args.cluster, &cluster).await?);
        if let Some(lost) = known.lost(&[&name]).await.first() {
            return Err(lost_pool_refusal(known, lost));
        }
    }
    let decide = |live: &Live| {
        let known = live.pools.first();
        let from = known.map(|it| &it.budget);
        if from.is_none() && capacity.is_none() {
            return Err(Failure::usage(format!(
                "--capacity: nothing given, expected a number of slots, because pool {name:?} is new"
            )));
        }
        let mut pool = from.map_or_else(|| PoolBudget::new(&name), PoolBudget::clone);
        args.settings.apply(&mut pool);
        from.inspect(|it| respell(&mut pool.rules.classes, &it.rules.classes));
        check(&pool)?;
        let mut edits = pool.edits(from, now_s());
        edits.extend(
            known
                .zip(capacity)
                .and_then(|it| plan::by_hand(it.0, &pool, it.1, now_s())),
        );
        Ok(edits)
    };
    let changed = cluster.edit_live(&name, decide).await?;
    memory.inspect(|it| it.remember_new(&[&name], &[]));
    for pool in cluster.live(&name).await.unwrap_or_default().pools {
        Overridden::print_of(&pool, &Place::default());
        capacity
            .and(Layers::from(&pool).capacity_text())
            .inspect(|it| note(it));
    }
    warn_of_misfit(&cluster, &name).await;
    output.show(&changed, |c| c.text(&format!("pool {name:?} set")))
}

/// Spells classes as the pool does. Stored names may differ only by case, so the flags may have both.
fn respell(classes: &mut [Class], known: &[Class]) {
    let known = known.iter().map(|it| &*it.name);
    let unnamed = Vec::from_iter(known.filter(|name| classes.iter().all(|it| it.name != *name)));
    for class in classes {
        input::name::respell(&mut class.name, unnamed.iter().copied());
    }
}

/// Refuses rules that contradict each other, and names the flag. The cluster judges each class.
fn check(pool: &PoolBudget) -> Result<(), Failure> {
    match pool.check_rules() {
        Err(Refusal::Invalid {
            field,
            value,
            expected,
        }) if !field.contains('[') => {
            let flag = setting_flags::name(&field.replace("classes", "class"));
            Err(Failure::usage(format!(
                "--{flag}: {value} given, expected {expected}"
            )))
        }
        _ => Ok(()),
    }
}
