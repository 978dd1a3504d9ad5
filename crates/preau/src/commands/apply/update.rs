//! Brings a cluster to a budget: that of a file, or an earlier one.

use admin::budget_file::diff::Diff;
use admin::budget_file::warnings::{bookings, is_over};
use admin::cluster::{Cluster, Live, request_id};
use admin::failure::Failure;
use admin::output::pool_tables::over_capacity_text;
use admin::output::pools::OverCapacity;
use admin::output::{Output, note, print_line, thousands, warn};
use admin::toml_file::in_fields;
use admin::zone::now_s;
use api::unary::{MAX_REQUEST_BYTES, Unary as _};
use api::v1;
use calendar::plan;
use quota::limits::MAX_EDITS;
use quota::{
    Budget, Change, Edit, EditPool, Layer, Place, PoolBudget, PoolEdit, Revision, Setting,
};
use serde::Serialize;

use super::overrides::Overridden;
use super::{preview, warnings};
use crate::commands::running::refuse_removal;

/// Advice after a cluster has taken over from one whose data is lost.
pub const RECOVERS: &str = "
Front-ends keep the slots that they use. The others belong to the holder lost-cluster until \
its leases expire.
Once every front-end is back or has stopped, you can free them: \
preau holder remove lost-cluster --stopped";

/// The flags of `preau apply`. By default, it keeps whatever a budget doesn't name.
#[derive(Debug, Clone, Copy, Default)]
pub struct Update<'a> {
    pub dry_run: bool,
    pub prune: bool,
    /// The new pools that begin with the slots of a lost cluster.
    pub recovers: &'a [&'a str],
    pub ends_overrides: bool,
    /// Whether operators' bookings for classes go, if the budget lacks them.
    pub ends_bookings: bool,
    /// The revisions that an undo takes back, oldest first.
    pub undone: &'a [Revision],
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

/// Returns a stored budget as a file can have it.
pub fn fitted(mut budget: Budget) -> Budget {
    let pools = budget.pools.into_iter();
    budget.pools = pools.map(|it| plan::fitted(it, now_s())).collect();
    budget
}

impl Update<'_> {
    /// Returns the whole budget that a cluster has after it has got a `file`.
    pub fn complete(self, file: &Budget, cluster: &Budget) -> Result<Budget, Failure> {
        let mut to = file.clone();
        if !self.prune {
            to.keep_others(cluster);
        }
        for pool in &mut to.pools {
            let Some(known) = file.pool(&pool.name).and(cluster.pool(&pool.name)) else {
                continue;
            };
            if self.undone.is_empty() && !self.ends_overrides {
                plan::keep_by_hand(pool, known, now_s());
            }
            if !self.ends_bookings {
                pool.keep_bookings(known, is_over);
            }
            if let Some((_, given, expected)) = pool.check_sums().err().as_ref().and_then(in_fields)
            {
                let named = file.pool(&pool.name).map_or(0, PoolBudget::promised);
                return Err(Failure::operation(format!(
                    "pool {:?}: capacity: {given} given, expected {expected}; {} of them are in \
                     regions that the file does not name",
                    pool.name,
                    pool.promised() - named
                ))
                .hint("Name these regions in the file, or remove them with --prune."));
            }
        }
        Ok(to)
    }

    /// Prints the difference between a cluster and a budget, and makes the changes. Without an
    /// `output`, it prints only warnings.
    pub async fn run(
        self,
        cluster: &Cluster,
        live: &Live,
        file: &Budget,
        output: Option<Output>,
    ) -> Result<(), Failure> {
        let mut stored = live.budget();
        if !file.access.is_empty() {
            stored.access = cluster.access().await?;
        }
        let from = fitted(stored.clone());
        let to = self.complete(file, &from)?;
        let (mut edits, mut overrides) = (Vec::new(), Vec::new());
        for (own, pool) in file
            .pools
            .iter()
            .filter_map(|it| Some((it, live.pool(&it.name).ok()?)))
        {
            let named = own.regions_by_name();
            let ends = |setting, place: &Place| {
                let is_named = place.region.iter().all(|it| named.contains_key(&**it));
                self.ends_overrides && is_named && setting != Setting::Mode
            };
            overrides.extend(Overridden::all(pool, ends));
            edits.extend(pool.end_overrides(ends));
            // The leader answers for the pools that a request names.
            edits.push(pool.change(&Place::default(), Layer::Budget).into());
        }
        edits.extend(self.edits(live, [&stored, &from, &to])?);
        check_size(&edits)?;
        let mut diff = Diff::between(&from, &to);
        diff.leave_alone(file, &to);
        let verdict = preview::ask(cluster, (live, &to), (&edits, &overrides), &mut diff).await;
        let text = diff.text();
        if output == Some(Output::Table) && !text.is_empty() {
            print_line(&text)?;
        }
        check_removals(cluster, live, &to).await?;
        for (own, pool) in file.pools.iter().zip(&to.pools) {
            from.pool(&own.name)
                .inspect(|known| print_bookings(known, own, pool));
        }
        warnings::print(&from, file);
        verdict?.print();
        overrides.iter().for_each(Overridden::print);
        let mut applied = Applied {
            applied: false,
            revision: live.revision,
            diff: &diff,
            over_capacity: Vec::new(),
            overrides,
        };
        if !self.dry_run && !diff.is_empty() {
            let changed = cluster.send(edits, live.revision).await?;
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
            let recovers = match !self.recovers.is_empty() && applied.applied {
                true => RECOVERS,
                false => "",
            };
            format!("{result}; the budget is at revision {revision}{over_capacity}{recovers}")
        })
    }

    /// Returns the edits of the budget. `from` is the `stored` one as a file can have it.
    fn edits(self, live: &Live, [stored, from, to]: [&Budget; 3]) -> Result<Vec<Edit>, Failure> {
        let mut edits = to.edits(from, now_s());
        if !edits.is_empty() && stored != from {
            edits = to.edits(stored, now_s());
        }
        for pool in to.pools.iter().filter(|_| !self.undone.is_empty()) {
            let known = live.pool(&pool.name).into_iter();
            edits.extend(known.flat_map(|it| it.signals_before(self.undone, pool)));
            // An admin may have left too little for the booking of an operator.
            let lowered = Edit::Pool(EditPool::new(&pool.name, PoolEdit::Lowered));
            edits.extend(plan::has_misfit(pool, now_s()).then_some(lowered));
        }
        let recover = |&name: &&str| Change::RecoverPool { name: name.into() }.into();
        edits.extend(self.recovers.iter().map(recover));
        if edits.len() > MAX_EDITS {
            return Err(Failure::usage(format!(
                "the file needs {} changes, expected at most {} at a time: apply it in parts",
                thousands(edits.len() as u64),
                thousands(MAX_EDITS as u64)
            )));
        }
        Ok(edits)
    }
}

/// Refuses a request that no node would read, before its difference is printed.
fn check_size(edits: &[Edit]) -> Result<(), Failure> {
    let request = v1::EditBudgetRequest {
        changes: edits.iter().cloned().map(Into::into).collect(),
        expected_revision: u64::MAX,
        request_id: request_id(),
    };
    match request.to_bytes().len() {
        ..=MAX_REQUEST_BYTES => Ok(()),
        bytes => Err(Failure::usage(format!(
            "the file's changes take {} bytes, expected at most {} at a time: apply it in parts",
            thousands(bytes as u64),
            thousands(MAX_REQUEST_BYTES as u64)
        ))),
    }
}

/// Says what becomes of the bookings that operators have made. Skips past ones.
fn print_bookings(from: &PoolBudget, file: &PoolBudget, to: &PoolBudget) {
    let (file, to) = (file.regions_by_name(), to.regions_by_name());
    // Each has whether the file uses its name, and whether it stays.
    let listed = |meant: (bool, bool)| {
        bookings(from, |region, it| {
            let [own, after] = [&file, &to].map(|all| all.get(&*region.name));
            let [own, after] = [own, after].map(|of| of.map(|of| of.settings.booking(&it.name)));
            let is_taken = own.flatten().is_some_and(|it| !it.stays());
            it.stays()
                && own.is_some_and(|own| own != Some(it))
                && (is_taken, after.flatten() == Some(it)) == meant
                && !is_over(region, it)
        })
    };
    if let Some(names) = listed((true, false)) {
        warn(&format!(
            "this replaces bookings of operators, because the file uses their names: {names}"
        ));
    }
    if let Some(names) = listed((false, false)) {
        warn(&format!(
            "this removes or changes bookings of operators: {names}"
        ));
    }
    if let Some(names) = listed((false, true)) {
        note(&format!(
            "the bookings of operators stay: {names}. To remove one: \
             preau booking remove POOL REGION NAME"
        ));
    }
}

/// Checks the regions that a budget lacks. One without sessions could go although its gates run.
async fn check_removals(cluster: &Cluster, live: &Live, to: &Budget) -> Result<(), Failure> {
    for (pool, listed) in live.pools.iter().zip(&live.listed) {
        let kept = to.pool(pool.name()).map(PoolBudget::regions_by_name);
        let is_kept = |name: &str| kept.iter().any(|it| it.contains_key(name));
        // The leader refuses to remove one that holds slots.
        let idle = listed
            .regions
            .iter()
            .filter(|it| it.leases > 0 && it.held == 0);
        for region in idle.filter(|it| !is_kept(&it.name)) {
            refuse_removal(cluster, pool.name(), &region.name).await?;
            warnings::warn_of_removal(pool.name(), &region.name, region.leases);
        }
    }
    Ok(())
}
