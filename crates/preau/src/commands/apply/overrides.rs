//! Finds the overrides that a change of the budget ends.

use admin::output::modes::place_text;
use admin::output::overrides::Override;
use admin::output::{note, warn};
use api::v1;
use api::v1::change::Change;
use budget_file::Pool;
use quota::{EditRegion, RegionSetting};
use serde::Serialize;

/// A limit that an operator overrides.
#[derive(Debug, Serialize)]
pub struct Overridden {
    pub pool: String,
    #[serde(flatten)]
    it: Override,
    pub ended: bool,
}

impl Overridden {
    pub fn is_of_region(&self, name: &str) -> bool {
        self.it.region.as_deref() == Some(name)
    }

    /// Says whether the override ends or stays.
    pub fn print(&self) {
        let place = place_text(
            &self.pool,
            self.it.region.as_deref().unwrap_or_default(),
            "",
        );
        let what = format!("the override of `{}` in {place}", self.it.setting);
        match self.ended {
            true => warn(&format!("this ends {what}; --keep-overrides would keep it")),
            false => note(&format!("{what} stays in force")),
        }
    }
}

/// Returns the overridden limits of a pool, and whether these changes end them.
pub fn of(
    pool: &v1::Pool,
    regions: &[v1::RegionDetails],
    (changes, edits): (&[Change], &[EditRegion]),
) -> Vec<Overridden> {
    let live = Pool::with_regions(pool);
    let limits = pool.overrides.iter().filter_map(Override::of);
    let limits = limits.filter(|it| it.setting != "mode");
    let limits = limits.map(|it| (changes.iter().any(|change| ends(change, &it, &live)), it));
    let sets_rate = |edit: &EditRegion, it: &Override| {
        matches!(edit.setting, RegionSetting::NewUsersPerMinute(_))
            && (&edit.pool, Some(&edit.region)) == (&live.name, it.region.as_ref())
    };
    let rates = regions.iter().filter(|it| it.pool == live.name);
    let rates = rates.filter_map(Override::of_rate);
    let rates = rates.map(|it| (edits.iter().any(|edit| sets_rate(edit, &it)), it));
    Vec::from_iter(limits.chain(rates).map(|(ended, it)| Overridden {
        pool: live.name.clone(),
        it,
        ended,
    }))
}

/// Whether a change gives an overridden setting another value.
fn ends(change: &Change, it: &Override, live: &Pool) -> bool {
    let region = |name: &String| {
        let name = it.region.as_ref().filter(|it| *it == name)?;
        live.regions.iter().find(|it| it.name == *name)
    };
    let sessions = |it: &v1::Rules| (it.session, it.reclaim);
    let (pool, differs) = match (it.setting, change) {
        ("capacity", Change::SetPool(set)) => (&set.name, set.capacity != live.capacity),
        ("capacity", Change::SetCapacity(set)) => (&set.pool, set.capacity != live.capacity),
        ("session", Change::SetRules(set)) => (
            &set.pool,
            set.rules.as_ref().map(sessions) != Some(sessions(&live.rules)),
        ),
        ("ceiling", Change::SetRegion(set)) => (
            &set.pool,
            region(&set.name).is_some_and(|it| it.terms.ceiling != set.ceiling),
        ),
        ("portal_slots", Change::SetPortal(set)) => {
            let slots = set.portal.and_then(|it| it.slots);
            (
                &set.pool,
                region(&set.region).is_some_and(|it| it.portal.slots != slots),
            )
        }
        _ => return false,
    };
    differs && *pool == live.name
}
