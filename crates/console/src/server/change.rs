//! Changes that operators make on the page, and the preview of their effects.

use std::collections::{BTreeMap, BTreeSet};

use admin::cluster::{Changed, Cluster, Live};
use admin::failure::Failure;
use admin::output::modes::mode_name;
use admin::output::pools::Pool;
use admin::zone::now_s;
use calendar::plan;
use input::number;
use quota::limits::{MAX_REASON_BYTES, MAX_SLOTS};
use quota::{Edit, Layer, LivePool, Mode, Place};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// Longest pause with an end: a week.
const MAX_MINUTES: u64 = 7 * 24 * 60;

/// A change of a pool or region.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Order {
    pool: String,
    /// A region, or `host:NAME` for a host. The whole pool if there is none.
    region: Option<String>,
    action: Action,
    /// Why, for the audit trail. Users read it during a pause.
    #[serde(default)]
    reason: String,
    /// Time after which a pause ends by itself.
    #[serde(default, deserialize_with = "typed_slots")]
    minutes: Option<u64>,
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
    /// Opens up to this many slots, until a reset.
    #[serde(deserialize_with = "typed_slots")]
    Step(Option<u64>),
    Reset,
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
    /// The regions that keep an override of their own.
    kept: BTreeSet<String>,
}

/// Effect of a change on a region.
#[derive(Debug, Serialize)]
struct Effect {
    name: String,
    /// The mode of the region or its host after the change.
    mode: &'static str,
    in_use: u64,
    waiting: u64,
    /// Slots that the sharing rules give the region, before and after.
    before: u64,
    after: u64,
}

impl Order {
    /// Asks the leader what the change will mean, without making it.
    pub async fn forecast(&self, cluster: &Cluster) -> Result<Forecast, Failure> {
        self.check()?;
        let live = self.read(cluster).await?;
        let now = live.pool(&self.pool)?;
        // The page asks before the operator has typed the reason, which a pause must have.
        let mut edits = self.edits(now, "preview");
        // The leader answers for the pools that a request names.
        edits.push(now.change(&Place::default(), Layer::Budget).into());
        let answer = cluster.preview(&live.request(edits)).await?;
        let (after, before) = (
            answer.live().pop().unwrap_or_default(),
            Pool::new(live.listed.first().cloned().unwrap_or_default(), 0),
        );
        let slots = BTreeMap::from_iter(answer.regions.iter().map(|it| (&it.name, it)));
        let effects = before.regions.iter().map(|region| {
            // A leader of release 0.6.0 computes none.
            let slots = slots.get(&region.name);
            let place = Place::region(&region.name);
            let host = after.host_of(&place).map(|it| after.mode(&it));
            Effect {
                name: region.name.clone(),
                mode: mode_name(
                    host.filter(|it| *it != Mode::Open)
                        .unwrap_or(after.mode(&place)),
                ),
                in_use: region.in_use,
                waiting: region.queued(),
                before: slots.map_or(region.held, |it| it.before),
                after: slots.map_or(region.held, |it| it.after),
            }
        });
        let is_meant = |effect: &Effect| match &self.region {
            Some(place) => {
                let host = now
                    .host_of(&Place::region(&effect.name))
                    .and_then(|it| it.region);
                *place == effect.name
                    || Some(place) == host.as_ref()
                    || effect.before != effect.after
            }
            None => true,
        };
        let kept = now.of_regions().filter(|_| self.region.is_none());
        Ok(Forecast {
            revision: live.revision,
            mode: mode_name(after.mode(&Place::default())),
            over_by: before
                .hosts
                .iter()
                .filter_map(|it| {
                    Some(
                        it.held
                            .saturating_sub(after.in_force.host(&it.name)?.capacity),
                    )
                })
                .sum::<u64>()
                .max(before.held.saturating_sub(after.in_force.capacity)),
            regions: effects.filter(is_meant).collect(),
            kept: kept.filter_map(|it| it.1.region.clone()).collect(),
        })
    }

    /// Makes the change, unless the budget has changed since the operator saw it.
    pub async fn carry_out(&self, cluster: &Cluster) -> Result<Changed, Failure> {
        self.check()?;
        if self.reason.trim().is_empty() {
            return Err(Failure::usage("reason: nothing given, expected a text"));
        }
        let live = self.read(cluster).await?;
        let edits = live.request(self.edits(live.pool(&self.pool)?, &self.reason));
        if edits.is_empty() {
            return Ok(Changed {
                changed: false,
                revision: live.revision,
                over_capacity: Vec::new(),
            });
        }
        let cluster = cluster.with_comment(&self.reason)?;
        cluster.send(edits, self.revision).await
    }

    fn edits(&self, pool: &LivePool, why: &str) -> Vec<Edit> {
        let until_s = self.minutes.map(|it| now_s() + it.cast_signed() * 60);
        let place = Place::new(self.region.clone(), None);
        match self.action {
            Action::Pause => pool.set_mode(
                &place,
                quota::Value::Mode(Mode::Paused, why.into()),
                until_s,
            ),
            Action::Open => pool.set_mode(&place, quota::Value::OPEN, until_s),
            Action::Step(slots) => pool.step(&place, (slots.or(Some(MAX_SLOTS)), None), until_s),
            Action::Reset => pool.reset(self.region.as_deref(), false),
            Action::Capacity(slots) => plan::limit(pool, &place, slots, now_s()),
        }
    }

    fn check(&self) -> Result<(), Failure> {
        let given = self.reason.len();
        if given > MAX_REASON_BYTES {
            return Err(Failure::usage(format!(
                "reason: {given} bytes given, expected at most {MAX_REASON_BYTES}"
            )));
        }
        if let Some(minutes) = self.minutes.filter(|it| !(1..=MAX_MINUTES).contains(it)) {
            let why = format!("minutes: {minutes} given, expected 1 to {MAX_MINUTES}");
            return Err(Failure::usage(why));
        }
        if let Action::Capacity(Some(slots)) | Action::Step(Some(slots)) = self.action
            && slots > MAX_SLOTS
        {
            return Err(Failure::usage(format!(
                "capacity: {slots} given, expected at most {MAX_SLOTS}"
            )));
        }
        Ok(())
    }

    async fn read(&self, cluster: &Cluster) -> Result<Live, Failure> {
        let live = cluster.live(&self.pool).await?;
        let missing = |what: &str, name: &str| {
            Failure::usage(format!("{what}: {name:?} given, which does not exist"))
        };
        let pool = live
            .pool(&self.pool)
            .map_err(|_| missing("pool", &self.pool))?;
        if let Some(name) = &self.region
            && !pool.has(&Place::region(name))
        {
            return Err(missing("region", name));
        }
        Ok(live)
    }
}
