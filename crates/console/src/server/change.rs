//! Changes that operators make on the page, and the preview of their effects.

use std::collections::{BTreeMap, BTreeSet};

use admin::cluster::{Changed, Cluster, Live};
use admin::failure::Failure;
use admin::output::modes::mode_name;
use admin::output::pools::Pool;
use admin::zone::now_s;
use calendar::plan;
use quota::limits::{MAX_REASON_BYTES, MAX_SLOTS};
use quota::{Edit, Layer, LivePool, Mode, Place, Setting};
use serde::{Deserialize, Serialize};

use super::typed::{OutOfRange, Typed};

/// Longest pause with an end: a week.
const MAX_MINUTES: u64 = 7 * 24 * 60;

/// A change of a pool or region. The page sends its numbers as they were [`Typed`].
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Order<N: Default = Option<u64>> {
    pool: String,
    /// A region, or `host:NAME` for a host. The whole pool if there is none.
    region: Option<String>,
    action: Action<N>,
    /// Why, for the audit trail. Users read it during a pause.
    #[serde(default)]
    reason: String,
    /// Time after which a pause ends by itself.
    #[serde(default)]
    minutes: N,
    /// The budget's revision that the operator has seen. 0 for any.
    #[serde(default)]
    revision: u64,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action<N> {
    Pause,
    Open,
    /// Sets how many slots the pool or region may hold. `None`: no limit.
    Capacity(N),
    /// Opens up to this many slots, until a reset.
    Step(N),
    Reset,
}

impl Order<Typed> {
    /// Reads the numbers.
    pub fn parse(self) -> Result<Order, OutOfRange> {
        let slots = |typed: Typed| typed.read("capacity", 0..=MAX_SLOTS);
        Ok(Order {
            action: match self.action {
                Action::Pause => Action::Pause,
                Action::Open => Action::Open,
                Action::Capacity(typed) => Action::Capacity(slots(typed)?),
                Action::Step(typed) => Action::Step(slots(typed)?),
                Action::Reset => Action::Reset,
            },
            minutes: self.minutes.read("minutes", 1..=MAX_MINUTES)?,
            pool: self.pool,
            region: self.region,
            reason: self.reason,
            revision: self.revision,
        })
    }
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
    /// The number that the operator has given.
    slots: Option<u64>,
    /// The lowest limit on the place's sessions after the change, which may be another one.
    limit: Option<u64>,
    /// Slots without a session after the change, in the pool and in the place's host. A region gets
    /// the rest of its share only as other regions' sessions end.
    free: u64,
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
        let answer = cluster.preview(&edits).await?;
        let (after, before) = (
            answer.live().pop().unwrap_or_default(),
            Pool::new(live.listed.first().cloned().unwrap_or_default(), 0),
        );
        let slots = BTreeMap::from_iter(answer.regions.iter().map(|it| (&it.name, it)));
        let effects = before.regions.iter().map(|region| {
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
        let place = Place::new(self.region.clone(), None);
        let free = |capacity: u64, host: Option<&Place>| {
            let is_within =
                |name| host.is_none() || after.host_of(&Place::region(name)).as_ref() == host;
            let within = before.regions.iter().filter(|it| is_within(&it.name));
            capacity.saturating_sub(within.map(|it| it.in_use + it.reserved).sum())
        };
        let free_in_host = after.host_of(&place).and_then(|host| {
            let capacity = after.value(Setting::HostCapacity, &host).number()?;
            Some(free(capacity, Some(&host)))
        });
        Ok(Forecast {
            slots: match self.action {
                Action::Capacity(slots) | Action::Step(slots) => slots,
                _ => None,
            },
            limit: after.binding(&place, None).and_then(|it| it.value.number()),
            free: free(after.in_force.capacity, None).min(free_in_host.unwrap_or(u64::MAX)),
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
        let edits = self.edits(live.pool(&self.pool)?, &self.reason);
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
