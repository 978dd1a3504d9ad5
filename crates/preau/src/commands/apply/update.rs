//! Brings a cluster to a budget: that of a file, or an earlier one.

use admin::cluster::{Changed, Cluster};
use admin::failure::Failure;
use admin::output::pool_tables::over_capacity_text;
use admin::output::pools::OverCapacity;
use admin::output::{Output, note, print_line, thousands};
use api::v1;
use api::v1::change::Change;
use budget_file::diff::Diff;
use budget_file::settings::Settings;
use budget_file::{Budget, CatchUp, live};
use quota::Term;
use serde::Serialize;

use super::overrides::{self, Overridden};
use super::warnings;

/// Advice after a cluster has taken over from one whose data is lost.
pub const RECOVERS: &str = "
Front-ends keep the slots that they use. The others belong to the holder lost-cluster until \
its leases expire.
Once every front-end is back or has stopped, you can free them: \
preau holder remove lost-cluster --stopped";

/// The flags of `preau apply`.
#[derive(Debug, Clone, Copy)]
pub struct Update {
    pub dry_run: bool,
    pub prune: bool,
    pub recover: bool,
    pub keep_overrides: bool,
}

#[derive(Debug, Serialize)]
struct Applied<'a> {
    applied: bool,
    /// The budget's revision now.
    revision: u64,
    #[serde(flatten)]
    diff: &'a Diff,
    over_capacity: Vec<OverCapacity>,
    /// The overridden limits of the pools.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    overrides: Vec<Overridden>,
}

impl Update {
    /// Prints the difference between the pools of a revision and a budget, and makes the changes.
    /// Without an `output`, it prints only warnings.
    pub async fn run(
        self,
        cluster: &Cluster,
        (now, revision): (&[v1::Pool], u64),
        budget: &Budget,
        output: Option<Output>,
    ) -> Result<(), Failure> {
        let access = match budget.access.is_empty() {
            true => Vec::new(),
            false => cluster.access().await?,
        };
        let regions = cluster.regions("", false).await?;
        let (from, settings) = match self.keep_overrides {
            true => (
                now.iter().map(live::usual).collect(),
                Settings::usual(&regions),
            ),
            false => (now.to_vec(), Settings::of_cluster(&regions)),
        };
        let mut diff = Diff::between(&from, &access, budget, self.prune)?;
        diff.add_settings(&settings, budget);
        if self.recover {
            diff.recover()?;
        }
        for late in CatchUp::all(&from, budget) {
            diff.catch_up(late);
        }
        let ending = match self.keep_overrides {
            true => (Vec::new(), &[][..]),
            false => (diff.changes(), &diff.edits[..]),
        };
        let named = now.iter().filter(|it| {
            let name = it.status.as_ref().map(|it| &it.name);
            budget.pools.iter().any(|it| Some(&it.name) == name)
        });
        let overrides = named.flat_map(|it| overrides::of(it, &regions, (&ending.0, ending.1)));
        let overrides = Vec::from_iter(overrides);
        let text = diff.text();
        if output == Some(Output::Table) && !text.is_empty() {
            print_line(&text)?;
        }
        warnings::print(&from, budget, self.prune);
        warnings::warn_of_lockout(&access, budget, self.prune);
        overrides.iter().for_each(Overridden::print);
        let mut applied = Applied {
            applied: false,
            revision,
            diff: &diff,
            over_capacity: Vec::new(),
            overrides,
        };
        if !self.dry_run && !diff.is_empty() {
            let mut kept = Vec::from_iter(applied.overrides.iter().map(|it| &it.pool));
            kept.dedup();
            let terms = kept.into_iter().filter(|_| self.keep_overrides);
            let terms = terms.map(|it| Change::SetTerm(v1::SetTerm::new(it.clone(), Term::Usual)));
            let changed = configure(cluster, terms.collect(), &diff, revision).await?;
            applied.applied = true;
            applied.revision = changed.revision;
            applied.over_capacity = changed.over_capacity;
        }
        let Some(output) = output else {
            return Ok(());
        };
        output.show(&applied, |applied| {
            let revision = thousands(applied.revision);
            let result = match (applied.applied, diff.is_empty()) {
                (true, _) => "applied",
                (false, true) => "nothing to change",
                (false, false) => "dry run, nothing was changed",
            };
            let over_capacity = over_capacity_text(&applied.over_capacity);
            let recovers = match self.recover && applied.applied {
                true => RECOVERS,
                false => "",
            };
            format!("{result}; the budget is at revision {revision}{over_capacity}{recovers}")
        })
    }
}

/// Makes the changes. During an upgrade, the cluster can't yet catch up with a calendar.
async fn configure(
    cluster: &Cluster,
    terms: Vec<Change>,
    diff: &Diff,
    revision: u64,
) -> Result<Changed, Failure> {
    let changes = [terms, diff.changes()].concat();
    match cluster
        .edit_before(changes.clone(), &diff.edits, &diff.late, revision)
        .await
    {
        Err(failure)
            if !diff.late.is_empty()
                && diff.edits.is_empty()
                && failure.is_invalid_field("cluster_version") =>
        {
            note("until all nodes are upgraded, calendar entries begin with their next occurrence");
            cluster.configure(changes, revision).await
        }
        changed => changed,
    }
}
