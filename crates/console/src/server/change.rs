//! Changes that operators make on the page, and the preview of their effects.

use admin::cluster::{Changed, Cluster};
use admin::failure::Failure;
use admin::output::pools::{Pool, Pools, Region};
use api::v1;
use api::v1::change::Change;
use budget_file::Terms;
use input::number;
use quota::limits::{MAX_REASON_BYTES, MAX_SLOTS};
use quota::{RegionRequest, share};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// A change of a pool or region.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Order {
    pool: String,
    /// The whole pool if there is none.
    region: Option<String>,
    action: Action,
    /// Why, for the audit trail. Users read it during a pause.
    #[serde(default)]
    reason: String,
    /// The budget's revision that the operator has seen. 0 for any.
    #[serde(default)]
    revision: u64,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Pause,
    Open,
    /// Sets how many slots the pool or region may hold. `None`: no limit.
    #[serde(deserialize_with = "typed_slots")]
    Capacity(Option<u64>),
}

/// Reads a number, or the text that the operator has typed.
fn typed_slots<'de, D: Deserializer<'de>>(field: D) -> Result<Option<u64>, D::Error> {
    let typed = match Value::deserialize(field)? {
        Value::Null => return Ok(None),
        Value::String(text) => text,
        other => other.to_string(),
    };
    // Here `1.500` counts as thousands: the operator sees its effect before they confirm.
    let slots = number::whole(&typed.replace('.', ","));
    let why = "capacity: expected a whole number, such as 2,600,000";
    slots.map(Some).ok_or_else(|| D::Error::custom(why))
}

/// Effects of a change.
#[derive(Debug, Serialize)]
pub struct Forecast {
    /// The budget's revision that this is for.
    revision: u64,
    /// The pool's mode after the change.
    mode: &'static str,
    /// Slots held above the new capacity.
    over_by: u64,
    /// The regions that the change concerns.
    regions: Vec<Effect>,
}

/// Effect of a change on a region.
#[derive(Debug, Serialize)]
struct Effect {
    name: String,
    /// The region's own mode after the change.
    mode: &'static str,
    in_use: u64,
    waiting: u64,
    /// Slots that the sharing rules give the region, before and after.
    before: u64,
    after: u64,
}

impl Order {
    /// Computes what the change will mean, without making it.
    pub async fn forecast(&self, cluster: &Cluster) -> Result<Forecast, Failure> {
        self.check()?;
        let (revision, before) = self.read(cluster).await?;
        let mut after = before.clone();
        self.apply(&mut after);
        let shares = shares(&before).into_iter().zip(shares(&after));
        let regions = after.regions.iter().zip(shares);
        let effects = regions.map(|(region, (before, after))| Effect {
            name: region.name.clone(),
            mode: region.mode,
            in_use: region.in_use,
            waiting: region.queued(),
            before,
            after,
        });
        let is_meant = |effect: &Effect| match &self.region {
            Some(region) => *region == effect.name || effect.before != effect.after,
            None => true,
        };
        Ok(Forecast {
            revision,
            mode: after.mode,
            over_by: after.held.saturating_sub(after.capacity),
            regions: effects.filter(is_meant).collect(),
        })
    }

    /// Makes the change, unless the budget has changed since the operator saw it.
    pub async fn carry_out(&self, cluster: &Cluster) -> Result<Changed, Failure> {
        self.check()?;
        if self.reason.trim().is_empty() {
            return Err(Failure::usage("reason: nothing given, expected a text"));
        }
        let (_, pool) = self.read(cluster).await?;
        let region = self.region.clone().unwrap_or_default();
        let mode = |mode: v1::Mode, reason: &str| {
            Change::SetMode(v1::SetMode {
                pool: self.pool.clone(),
                region: region.clone(),
                class: String::new(),
                mode: mode.into(),
                reason: reason.to_owned(),
            })
        };
        let change = match self.action {
            Action::Pause => mode(v1::Mode::Paused, &self.reason),
            Action::Open => mode(v1::Mode::Open, ""),
            Action::Capacity(slots) => match self.region(&pool) {
                None => Change::SetCapacity(v1::SetCapacity {
                    pool: self.pool.clone(),
                    capacity: slots.unwrap_or(MAX_SLOTS),
                }),
                Some(region) => {
                    let terms = limited(region, slots);
                    Change::SetRegion(v1::SetRegion {
                        pool: self.pool.clone(),
                        name: region.name.clone(),
                        nominal: terms.nominal,
                        ceiling: terms.ceiling,
                        weight: Some(terms.weight),
                    })
                }
            },
        };
        let cluster = cluster.with_comment(&self.reason)?;
        cluster.configure(vec![change], self.revision).await
    }

    fn check(&self) -> Result<(), Failure> {
        let given = self.reason.len();
        if given > MAX_REASON_BYTES {
            return Err(Failure::usage(format!(
                "reason: {given} bytes given, expected at most {MAX_REASON_BYTES}"
            )));
        }
        if let Action::Capacity(Some(slots)) = self.action
            && slots > MAX_SLOTS
        {
            return Err(Failure::usage(format!(
                "capacity: {slots} given, expected at most {MAX_SLOTS}"
            )));
        }
        Ok(())
    }

    async fn read(&self, cluster: &Cluster) -> Result<(u64, Pool), Failure> {
        let mut read = Pools::from(cluster.pools(&self.pool, false).await?);
        let missing = |what: &str, name: &str| {
            Failure::usage(format!("{what}: {name:?} given, which does not exist"))
        };
        let pool = read.pools.pop();
        let pool = pool.ok_or_else(|| missing("pool", &self.pool))?;
        if let Some(name) = &self.region
            && self.region(&pool).is_none()
        {
            return Err(missing("region", name));
        }
        Ok((read.revision, pool))
    }

    fn region<'a>(&self, pool: &'a Pool) -> Option<&'a Region> {
        let name = self.region.as_deref()?;
        pool.regions.iter().find(|region| region.name == name)
    }

    /// Does to `pool` what the change does to the budget.
    fn apply(&self, pool: &mut Pool) {
        let region = self.region.as_deref();
        let region = pool
            .regions
            .iter_mut()
            .find(|found| Some(found.name.as_str()) == region);
        match (self.action, region) {
            (Action::Pause, Some(region)) => region.mode = "paused",
            (Action::Pause, None) => pool.mode = "paused",
            (Action::Open, Some(region)) => region.mode = "open",
            (Action::Open, None) => pool.mode = "open",
            (Action::Capacity(slots), None) => pool.capacity = slots.unwrap_or(MAX_SLOTS),
            (Action::Capacity(slots), Some(region)) => {
                let terms = limited(region, slots);
                (region.nominal, region.ceiling) = (terms.nominal, terms.ceiling);
            }
        }
    }
}

/// Returns a region's terms under a new limit.
fn limited(region: &Region, slots: Option<u64>) -> Terms {
    let mut terms = Terms {
        nominal: region.nominal,
        ceiling: region.ceiling,
        weight: region.weight,
    };
    terms.limit(slots);
    terms
}

/// Returns what the sharing rules give each region once all front-ends have followed.
fn shares(pool: &Pool) -> Vec<u64> {
    let regions = pool.regions.iter();
    let requests: Vec<RegionRequest<'_>> = regions
        .map(|region| RegionRequest {
            name: &region.name,
            demand: demand(pool, region),
            nominal: region.nominal,
            ceiling: region.ceiling,
            weight: region.weight,
        })
        .collect();
    share(pool.capacity.saturating_sub(pool.reserved), &requests)
}

/// Slots that a region asks for. One that admits no users only keeps those of its open sessions.
fn demand(pool: &Pool, region: &Region) -> u64 {
    if pool.mode != "open" || region.mode != "open" {
        return region.in_use;
    }
    region.wanted.max(region.in_use + region.queued())
}
