//! The places for which the page offers buttons. The nodes still judge each change.

use admin::diagnosis::Needs;
use admin::output::pools::Pool;
use api::v1;
use quota::Place;
use serde::Serialize;

/// The places of a pool that the console's role may change.
#[derive(Debug, Serialize)]
pub struct Rights {
    pool: String,
    /// Regions, `host:NAME` for a host, and null for the whole pool.
    places: Vec<Option<String>>,
}

impl Rights {
    /// Returns those of a caller. Without an entry, the caller is an admin.
    pub fn new(pool: &Pool, caller: Option<&v1::AccessEntry>) -> Self {
        let regions = pool.regions.iter().map(|it| it.name.clone());
        let hosts = pool.hosts.iter().map(|it| Place::of_host(&it.name));
        let places = regions.chain(hosts).map(Some).chain([None]);
        let is_allowed = |place: &Option<String>| {
            let needs = Needs::operator(&pool.name, place.as_ref());
            needs.unless_met_by(caller).is_none()
        };
        Self {
            pool: pool.name.clone(),
            places: places.filter(is_allowed).collect(),
        }
    }
}
