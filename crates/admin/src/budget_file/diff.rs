//! The difference between two budgets, in words and as JSON.

use std::collections::BTreeMap;
use std::fmt;

use quota::{Budget, PoolBudget, RegionBudget, RegionSetting, Setting, Settings};
use serde::Serialize;

use super::access;
use super::values::{self, Field, Value, Values, differences, number, value_text};

/// The fields of a pool or region are printed on one line up to this length, else on a line each.
const MAX_LINE_CHARS: usize = 120;

/// The changes that make the cluster match the file.
#[derive(Debug, Default, Serialize)]
pub struct Diff {
    changes: Vec<Step>,
    /// Items that the file does not name, and that stay.
    left_alone: Vec<Item>,
}

/// A pool, a region or host of a pool, or the role of a caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
enum Item {
    Pool { pool: String },
    Region { pool: String, region: String },
    Host { pool: String, host: String },
    Access { access: String },
}

/// An item that changes.
#[derive(Debug, Serialize)]
struct Step {
    action: Action,
    #[serde(flatten)]
    item: Item,
    /// The fields that change; every field that is set, if the item is new.
    fields: Vec<Field>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Add,
    Change,
    Remove,
}

impl Diff {
    /// Compares two whole budgets.
    pub fn between(from: &Budget, to: &Budget) -> Self {
        let mut diff = Self::default();
        for pool in &to.pools {
            let (known, name) = (from.pool(&pool.name), &pool.name);
            diff.add(Item::pool(name), known, pool, of_pool);
            let mut regions = known.map(PoolBudget::regions_by_name).unwrap_or_default();
            for it in &pool.regions {
                let known = regions.remove(&*it.name);
                diff.add(Item::region(name, &it.name), known, it, of_region);
            }
            diff.remove(regions.into_keys().map(|it| Item::region(name, it)));
            for it in &pool.hosts {
                let known = known.and_then(|known| known.host(&it.name));
                diff.add(Item::host(name, &it.name), known, it, |it, is_new| {
                    settings(Setting::of_hosts(), it, is_new)
                });
            }
            let hosts = known.iter().flat_map(|it| &it.hosts);
            diff.remove(
                hosts
                    .filter(|it| pool.host(&it.name).is_none())
                    .map(|it| Item::host(name, &it.name)),
            );
        }
        let gone = from.pools.iter().filter(|it| to.pool(&it.name).is_none());
        diff.remove(gone.map(|it| Item::pool(&it.name)));
        let mut roles = BTreeMap::from_iter(from.access.iter().map(|it| (&it.name, it)));
        for it in &to.access {
            let known = roles.remove(&it.name);
            diff.add(Item::access(&it.name), known, it, |it, _| {
                access::values(it)
            });
        }
        diff.remove(roles.into_keys().map(|it| Item::access(it)));
        diff
    }

    /// Notes the items that a file doesn't name, although a budget keeps them.
    pub fn leave_alone(&mut self, file: &Budget, kept: &Budget) {
        let lacking = Self::between(kept, file).changes.into_iter();
        let lacking = lacking.filter(|it| it.action == Action::Remove);
        self.left_alone.extend(lacking.map(|it| it.item));
    }

    /// `values` returns the fields of an item, given whether the item is new.
    fn add<T: PartialEq>(
        &mut self,
        item: Item,
        from: Option<&T>,
        to: &T,
        values: fn(&T, bool) -> Values,
    ) {
        let (action, fields) = match from {
            Some(from) if from == to => return,
            Some(from) => (
                Action::Change,
                differences(values(from, false), values(to, false)),
            ),
            None => (Action::Add, differences(Values::new(), values(to, true))),
        };
        if action == Action::Add || !fields.is_empty() {
            self.changes.push(Step {
                action,
                item,
                fields,
            });
        }
    }

    fn remove(&mut self, items: impl Iterator<Item = Item>) {
        self.changes.extend(items.map(|item| Step {
            action: Action::Remove,
            item,
            fields: Vec::new(),
        }));
    }

    /// Adds fields of a pool that change as a result.
    pub fn add_result(&mut self, pool: &str, before: Values, after: Values) {
        self.add(Item::pool(pool), Some(&before), &after, |it, _| it.clone());
    }

    /// Whether the cluster matches the file.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns the difference for people: `+` marks what is added, `~` what changes and `-` what is removed.
    pub fn text(&self) -> String {
        let mut lines: Vec<String> = self.changes.iter().map(Step::text).collect();
        if !self.left_alone.is_empty() {
            let left: Vec<_> = self.left_alone.iter().map(Item::to_string).collect();
            lines.push(format!(
                "not in the file, left unchanged (--prune removes them): {}",
                left.join(", ")
            ));
        }
        lines.join("\n")
    }
}

/// A new pool or region has its defaults anyway, so they are worth no field.
fn settings(all: impl Iterator<Item = Setting>, of: &impl Settings, is_new: bool) -> Values {
    let all = all.map(|it| (it, of.get(it)));
    let shown =
        all.filter(|it| !is_new || it.0.declared().is_required || it.1 != it.0.default_value());
    shown
        .flat_map(|it| values::of_setting(it.0, &it.1))
        .collect()
}

fn of_pool(pool: &PoolBudget, is_new: bool) -> Values {
    let mut all = settings(Setting::of_pools(), pool, is_new);
    all.push(number(values::BY_HAND, pool.by_hand.map(|it| it.0)));
    all.extend(pool.calendar.iter().map(values::of_entry));
    all
}

fn of_region(region: &RegionBudget, is_new: bool) -> Values {
    let mut all = settings(Setting::of_regions(), region, is_new);
    let holders = region.holders.iter();
    all.extend(holders.map(|(name, it)| number(&format!("reserve of {name:?}"), *it)));
    let bookings = region.settings.bookings.iter().cloned();
    all.extend(bookings.flat_map(|it| values::of_edit(&RegionSetting::Booking(it))));
    all
}

impl Step {
    fn text(&self) -> String {
        let sign = match self.action {
            Action::Add => '+',
            Action::Change => '~',
            Action::Remove => '-',
        };
        let shown = |value: &Option<Value>| value_text(value.as_ref());
        let field = |f: &Field| match self.action {
            Action::Change => format!("{} {} -> {}", f.field, shown(&f.from), shown(&f.to)),
            _ => format!("{} {}", f.field, shown(&f.to)),
        };
        let fields: Vec<_> = self.fields.iter().map(field).collect();
        let title = format!("{sign} {}", self.item);
        let line = format!("{title}: {}", fields.join(", "));
        if fields.is_empty() {
            title
        } else if line.chars().count() <= MAX_LINE_CHARS {
            line
        } else {
            format!("{title}:\n    {}", fields.join("\n    "))
        }
    }
}

impl Item {
    fn pool(pool: &str) -> Self {
        Self::Pool { pool: pool.into() }
    }

    fn region(pool: &str, region: &str) -> Self {
        Self::Region {
            pool: pool.into(),
            region: region.into(),
        }
    }

    fn host(pool: &str, host: &str) -> Self {
        Self::Host {
            pool: pool.into(),
            host: host.into(),
        }
    }

    fn access(name: &str) -> Self {
        Self::Access {
            access: name.into(),
        }
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pool { pool } => write!(f, "pool {pool:?}"),
            Self::Region { pool, region } => write!(f, "region {region:?} of pool {pool:?}"),
            Self::Host { pool, host } => write!(f, "host {host:?} of pool {pool:?}"),
            Self::Access { access } => write!(f, "access {access:?}"),
        }
    }
}
