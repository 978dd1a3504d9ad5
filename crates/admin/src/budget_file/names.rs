//! Finds the pool, region or class that an operator means: `normandie` for `Normandie`.

use crate::terminal::note;
use api::v1;
use input::name::{find, suggestion};

/// The names in a cluster's budget.
///
/// Each lookup returns the name as the cluster spells it. An unknown name stays as it is, so that
/// the command creates it or the cluster refuses it. An empty name stands for all pools.
#[derive(Debug)]
pub struct Names(pub Vec<v1::Pool>);

impl Names {
    /// Returns the time zone of a region; empty if it has none, or does not exist.
    pub fn zone(&self, pool: &str, region: &str) -> &str {
        let is_meant = |it: &&v1::Pool| it.status.iter().any(|it| it.name == pool);
        let mut regions = self.0.iter().filter(is_meant).flat_map(|it| &it.regions);
        let found = regions.find(|it| it.name == region);
        found.map_or("", |it| &it.zone)
    }

    /// Returns the name of a pool.
    pub fn pool(&self, given: &str) -> String {
        meant("pool", given, self.pools())
    }

    /// Returns the name of a region of a pool.
    pub fn region(&self, pool: &str, given: &str) -> String {
        meant("region", given, self.regions(pool))
    }

    /// Returns the name of a host of a pool.
    pub fn host(&self, pool: &str, given: &str) -> String {
        meant("host", given, self.hosts(pool))
    }

    /// Returns the names of a pool's hosts.
    pub fn hosts(&self, pool: &str) -> Vec<&str> {
        let hosts = self.of(pool).flat_map(|pool| &pool.hosts);
        hosts.map(|it| &*it.name).collect()
    }

    /// Returns the name of a class of a pool.
    pub fn class(&self, pool: &str, given: &str) -> String {
        meant("class", given, self.classes(pool))
    }

    /// Returns the name of a pass of a pool.
    pub fn pass(&self, pool: &str, given: &str) -> String {
        let passes = self.of(pool).flat_map(|pool| &pool.passes);
        let names = passes.filter_map(|status| Some(status.pass.as_ref()?.name.as_str()));
        meant("pass", given, names.collect())
    }

    /// Returns the names of all pools.
    pub fn pools(&self) -> Vec<&str> {
        self.0.iter().map(name_of).collect()
    }

    /// Returns the names of a pool's regions.
    pub fn regions(&self, pool: &str) -> Vec<&str> {
        let regions = self.of(pool).flat_map(|pool| &pool.regions);
        regions.map(|region| region.name.as_str()).collect()
    }

    /// Returns the names of a pool's classes.
    pub fn classes(&self, pool: &str) -> Vec<&str> {
        let rules = self
            .of(pool)
            .filter_map(|it| it.status.as_ref()?.rules.as_ref());
        let classes = rules.flat_map(|rules| &rules.classes);
        classes.map(|class| class.name.as_str()).collect()
    }

    fn of(&self, name: &str) -> impl Iterator<Item = &v1::Pool> {
        let is_meant = move |pool: &&v1::Pool| name.is_empty() || name_of(pool) == name;
        self.0.iter().filter(is_meant)
    }
}

fn name_of(pool: &v1::Pool) -> &str {
    pool.status.as_ref().map_or("", |status| &status.name)
}

/// Returns the known spelling of a name, or else the given one. Prints a note if it has to choose.
fn meant(what: &str, given: &str, known: Vec<&str>) -> String {
    match find(given, known.iter().copied()).filter(|_| !given.is_empty()) {
        Some(name) => {
            if name != given {
                note(&format!(
                    "{what} {given:?} is spelled {name:?} in the cluster"
                ));
            }
            name.to_owned()
        }
        None => {
            let near = suggestion(given, known);
            if !near.is_empty() && !given.is_empty() {
                note(&format!("the cluster has no {what} {given:?} so far{near}"));
            }
            // A name of spaces must not turn into the empty one, which stands for all.
            let trimmed = Some(given.trim()).filter(|name| !name.is_empty());
            trimmed.unwrap_or(given).to_owned()
        }
    }
}
