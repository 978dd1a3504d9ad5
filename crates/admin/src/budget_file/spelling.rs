//! Spells the names in a budget file as the cluster does, so that `Normandie` changes `normandie`.

use std::collections::{BTreeMap, HashSet};

use input::name::{find, key, suggestion};

use quota::{Budget, Place, PoolBudget};

use crate::budget_file::names::Names;

/// Gives pools, hosts and regions the names that they have in the cluster. Returns a note for each.
pub fn respell(budget: &mut Budget, names: &Names) -> Vec<String> {
    let mut notes = Vec::new();
    let mut note = |what: &str, (from, to): &(String, String)| {
        notes.push(format!("{what} {from:?} is spelled {to:?} in the cluster"));
    };
    for renamed in rename(
        budget.pools.iter_mut().map(|it| &mut it.name),
        names.pools(),
    ) {
        note("pool", &renamed);
    }
    for pool in &mut budget.pools {
        let regions = pool.regions.iter_mut().map(|region| &mut region.name);
        for renamed in rename(regions, names.regions(&pool.name)) {
            note("region", &renamed);
            rename_in_calendar(pool, &renamed.0, &renamed.1);
            for host in &mut pool.hosts {
                let was_there = host.regions.remove(&renamed.0);
                host.regions.extend(was_there.then(|| renamed.1.clone()));
            }
        }
        let hosts = pool.hosts.iter_mut().map(|host| &mut host.name);
        for renamed in rename(hosts, names.hosts(&pool.name)) {
            note("host", &renamed);
            rename_in_calendar(
                pool,
                &Place::of_host(&renamed.0),
                &Place::of_host(&renamed.1),
            );
        }
        pool.hosts.sort_by(|a, b| a.name.cmp(&b.name));
    }
    notes.extend(respell_roles(budget, names));
    notes
}

/// A role may name what another file creates later, so an unknown name only gets a note.
fn respell_roles(budget: &mut Budget, names: &Names) -> Vec<String> {
    let (mut pools, mut regions) = (names.pools(), names.regions(""));
    for pool in &budget.pools {
        pools.push(&pool.name);
        regions.extend(pool.regions.iter().map(|region| region.name.as_str()));
    }
    let mut notes = Vec::new();
    for entry in &mut budget.access {
        for (what, given, known) in [
            ("pool", &mut entry.pools, &pools),
            ("region", &mut entry.regions, &regions),
        ] {
            for name in given {
                input::name::respell(name, known.iter().copied());
                if find(name, known.iter().copied()).is_none() {
                    let (caller, near) = (&entry.name, suggestion(name, known.clone()));
                    notes.push(format!(
                        "access {caller:?}: there is no {what} {name:?}{near}"
                    ));
                }
            }
        }
    }
    notes
}

fn rename_in_calendar(pool: &mut PoolBudget, from: &str, to: &str) {
    let entries = pool.calendar.iter_mut();
    for entry in entries.filter(|it| it.region.as_deref() == Some(from)) {
        entry.region = Some(to.into());
        // Entries `for_each_region` end with their region.
        if let Some(name) = entry.name.strip_suffix(&format!("/{from}")) {
            entry.name = format!("{name}/{to}");
        }
    }
    pool.calendar.sort_by(|a, b| a.name.cmp(&b.name));
}

/// Renames each name that the cluster only has in another spelling, unless the file has that one
/// too. Returns the old and new names.
fn rename<'a>(
    in_file: impl Iterator<Item = &'a mut String>,
    stored: Vec<&str>,
) -> Vec<(String, String)> {
    let in_file: Vec<&mut String> = in_file.collect();
    let is_stored: HashSet<&str> = stored.iter().copied().collect();
    let named: HashSet<&str> = in_file.iter().map(|name| name.as_str()).collect();
    let mut unnamed: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for name in stored.into_iter().filter(|name| !named.contains(name)) {
        unnamed.entry(key(name)).or_default().push(name);
    }
    let new = in_file.into_iter();
    let new = new.filter(|name| !is_stored.contains(name.as_str()));
    let renamed = new.filter_map(|name| {
        let [only] = unnamed.remove(&key(name))?.try_into().ok()?;
        Some((std::mem::replace(name, only.to_owned()), only.to_owned()))
    });
    renamed.collect()
}
