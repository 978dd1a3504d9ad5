//! View of a pool's hosts.

use std::collections::BTreeSet;

use crate::budget::overrides::Key;
use crate::messages::reply::ClassMode;
use crate::messages::settings::place::Place;
use crate::messages::settings::rules::Mode;
use crate::plan::live::Override;
use crate::state::State;

/// A host and its figures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostView {
    /// The host's name.
    pub name: String,
    /// Slots that it can carry now.
    pub capacity: u64,
    /// Its regions.
    pub regions: BTreeSet<String>,
    /// Slots that their leases have.
    pub held: u64,
    /// Slots that their reserves take off the capacity.
    pub reserved: u64,
    /// Its own mode. The pool's or a region's may be stricter.
    pub mode: Mode,
    /// The reason for the mode, for users to read.
    pub reason: String,
    /// The classes that have a stricter mode of their own here.
    pub class_modes: Vec<ClassMode>,
    /// Set while an operator overrides its capacity.
    pub overridden: Option<Override>,
}

impl State {
    /// The hosts of a pool, by name. Empty if the pool does not exist.
    pub fn hosts(&self, pool: &str) -> Vec<HostView> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        Vec::from_iter(pool.hosts.all.iter().map(|host| {
            let (key, modes) = (Key::HostCapacity(host.place.clone()), &host.terms.modes);
            let stack = pool.layers.as_ref().and_then(|it| it.get(&key));
            let regions = host
                .terms
                .regions
                .iter()
                .filter_map(|it| pool.region_names.get(&**it));
            HostView {
                name: Place::host_in(&host.place).unwrap_or_default().into(),
                capacity: host.terms.capacity,
                regions: host.terms.regions.clone(),
                held: regions.map(|it| pool.regions[*it].leases.leased()).sum(),
                reserved: host.reserved,
                mode: modes.all.mode,
                reason: modes.all.reason.clone(),
                class_modes: modes.shut_classes(&pool.rules),
                overridden: stack.and_then(|it| {
                    Some(Override {
                        until_s: it.overridden.as_ref()?.until_s,
                        usual: it.usual().limit().into(),
                    })
                }),
            }
        }))
    }
}
