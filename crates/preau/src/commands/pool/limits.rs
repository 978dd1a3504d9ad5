//! The limits that `preau pool open` sets or lifts until `preau pool reset`.

use std::collections::BTreeSet;

use admin::output::modes::{mode_of, modes};
use admin::output::thousands;
use api::v1;
use api::v1::change::Change;
use budget_file::{Region, portal};
use quota::limits::MAX_SLOTS;

#[derive(Debug, Clone, Default, clap::Args)]
pub struct Limits {
    /// Most users at once, within the usual capacity. `all` ignores a slow portal in a region.
    #[arg(long, value_name = "SLOTS", value_parser = parse_slots, conflicts_with = "class")]
    slots: Option<u64>,
    /// Let everyone in: no capacity, ceiling, closing hours or longest session.
    #[arg(long, conflicts_with_all = ["slots", "region", "class"])]
    pub everyone: bool,
}

fn parse_slots(text: &str) -> Result<u64, String> {
    let slots = portal::parse_slots(text).ok().and_then(|it| it.0);
    slots.ok_or_else(|| {
        format!(
            "expected 1 to {MAX_SLOTS}, or all{}",
            input::number::cure(text)
        )
    })
}

impl Limits {
    /// Whether a flag was given.
    pub fn is_any(&self) -> bool {
        self.everyone || self.slots.is_some()
    }

    /// Returns the changes for a pool, or for its `region` unless that is empty.
    pub fn changes(&self, pool: &v1::Pool, region: &str) -> Vec<Change> {
        let name = pool.status.as_ref().map_or("", |it| &it.name);
        match (self.slots, region) {
            (None, _) if self.everyone => everyone(pool, name),
            (None, _) => Vec::new(),
            (Some(slots), "") => vec![capacity(name, slots.min(usual_capacity(pool)))],
            // An operator of this region alone may set its portal, but not its ceiling.
            (Some(slots), _) => {
                let found = pool.regions.iter().filter(|it| it.name == region);
                found
                    .map(|it| portal_slots(name, &Region::from(it), slots))
                    .collect()
            }
        }
    }

    /// Returns the end of the sentence that says that the pool is open.
    pub fn text(&self, pool: &v1::Pool, region: &str) -> String {
        let most = usual_capacity(pool);
        match self.slots {
            Some(slots) if region.is_empty() && slots >= most => {
                format!(" with its usual capacity of {} slots", thousands(most))
            }
            None if self.everyone => " to everyone".into(),
            None => String::new(),
            Some(MAX_SLOTS) => " with all its slots".into(),
            Some(slots) => format!(" with at most {} slots", thousands(slots)),
        }
    }
}

/// A step after a pause never goes beyond this.
fn usual_capacity(pool: &v1::Pool) -> u64 {
    let usual = pool.overrides.iter().find_map(|it| match it.change()? {
        Change::SetCapacity(usual) => Some(usual.capacity),
        _ => None,
    });
    usual
        .or(pool.status.as_ref().map(|it| it.capacity))
        .unwrap_or(0)
}

fn capacity(pool: &str, capacity: u64) -> Change {
    Change::SetCapacity(v1::SetCapacity {
        pool: pool.into(),
        capacity,
    })
}

fn portal_slots(pool: &str, region: &Region, slots: u64) -> Change {
    let portal = quota::PortalSettings {
        slots: Some(slots),
        ..region.portal
    };
    Change::SetPortal(v1::SetPortal {
        pool: pool.into(),
        region: region.name.clone(),
        portal: Some(portal.into()),
    })
}

fn everyone(pool: &v1::Pool, name: &str) -> Vec<Change> {
    let mut changes = vec![capacity(name, MAX_SLOTS)];
    for region in pool.regions.iter().map(Region::from) {
        let mut unlimited = region.clone();
        unlimited.terms.ceiling = None;
        changes.extend(unlimited.changes(name, Some(&region)));
        changes.push(portal_slots(name, &region, MAX_SLOTS));
    }
    // The idle time stays: it frees the memory of gates, and who comes back walks in.
    let mut rules = pool
        .status
        .as_ref()
        .and_then(|it| it.rules.clone())
        .unwrap_or_default();
    let session = rules.session.get_or_insert_default();
    (session.max_s, session.when_waiting_s) = (None, None);
    rules.set_reclaim(v1::Reclaim::Wait);
    changes.push(Change::SetRules(v1::SetRules {
        pool: name.into(),
        rules: Some(rules),
    }));
    // Places that the calendar could close later stay open too.
    let entries = pool.calendar.iter().filter_map(|it| it.entry.as_ref());
    let shut = modes(pool)
        .into_iter()
        .filter(|it| it.mode != v1::Mode::Open);
    let places = entries.map(|it| (&*it.region, &*it.class));
    let places: BTreeSet<_> = places.chain(shut.map(|it| (it.region, it.class))).collect();
    for (region, class) in places {
        changes.extend(mode_of(pool, region, class).map(|_| {
            Change::SetMode(v1::SetMode {
                pool: name.into(),
                region: region.into(),
                class: class.into(),
                mode: v1::Mode::Open.into(),
                reason: String::new(),
            })
        }));
    }
    changes
}
