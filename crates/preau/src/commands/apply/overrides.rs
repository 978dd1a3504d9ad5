//! Finds the overrides that a budget file ends.

use admin::output::modes::place_text;
use admin::output::overrides::Override;
use api::v1;
use api::v1::change::Change;
use budget_file::diff::Diff;
use budget_file::{Budget, Pool};
use quota::RegionSetting;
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
    pub fn text(&self) -> String {
        let place = place_text(
            &self.pool,
            self.it.region.as_deref().unwrap_or_default(),
            "",
        );
        let what = format!("the override of `{}` in {place}", self.it.setting);
        match self.ended {
            true => format!("this ends {what}; --keep-overrides would keep it"),
            false => format!("{what} stays in force"),
        }
    }
}

/// Returns the overridden limits of a file's pools. Only the changes of `ending` end any.
pub fn of(
    now: &[v1::Pool],
    regions: &[v1::RegionDetails],
    file: &Budget,
    ending: Option<&Diff>,
) -> Vec<Overridden> {
    let (changes, mut all) = (ending.map(Diff::changes).unwrap_or_default(), Vec::new());
    let rates = ending.iter().flat_map(|it| &it.edits);
    let rates = rates.filter(|it| matches!(it.setting, RegionSetting::NewUsersPerMinute(_)));
    for listed in now {
        let live = Pool::with_regions(listed);
        if file.pools.iter().all(|it| it.name != live.name) {
            continue;
        }
        let mut add = |ended, it| {
            all.push(Overridden {
                pool: live.name.clone(),
                it,
                ended,
            })
        };
        for it in listed
            .overrides
            .iter()
            .filter_map(Override::of)
            .filter(|it| it.setting != "mode")
        {
            add(changes.iter().any(|change| ends(change, &it, &live)), it);
        }
        for it in regions
            .iter()
            .filter(|it| it.pool == live.name)
            .filter_map(Override::of_rate)
        {
            let mut own = rates.clone().filter(|edit| edit.pool == live.name);
            add(own.any(|edit| Some(&edit.region) == it.region.as_ref()), it);
        }
    }
    all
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
