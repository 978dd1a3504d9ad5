//! The format of scenario files.
//!
//! A file may name another one as its `base` and then contains only what differs. Tables are merged with those
//! of the base key by key; arrays replace those of the base.

mod check;
mod lessons;
mod load;
mod sharing;

pub use lessons::Lessons;
pub use sharing::{ClassBooking, Lending, Servers};

use quota::ClassPriority;
use serde::Deserialize;

use crate::clock::{Offset, TimeOfDay};

/// Most users, bots included.
pub const MAX_USERS: u64 = 64_000_000;
/// Most regions.
pub const MAX_REGIONS: usize = 256;
/// Most front-ends in all regions together.
pub const MAX_FRONT_ENDS: u32 = 16_384;
/// Most faults.
pub const MAX_FAULTS: usize = 64;
/// Most classes, bots included.
pub const MAX_CLASSES: usize = 16;

/// A morning to replay.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Title of the report.
    pub name: String,
    /// Users in all regions together, without bots.
    pub users: u64,
    /// Sessions that the pool can carry at a time.
    pub capacity: u64,
    /// Start of the replay, by each region's own clock.
    pub from: TimeOfDay,
    /// End of the replay, by each region's own clock.
    pub to: TimeOfDay,
    /// UTC offset of the scenario's clock, which sets the times of faults.
    pub utc_offset: Offset,
    /// When users arrive.
    pub arrivals: Arrivals,
    /// How long sessions last.
    pub sessions: Sessions,
    /// How long users wait before they give up.
    pub patience: Patience,
    /// When users try again if there is no queue.
    pub retry: Retry,
    /// How a portal behaves beyond its capacity.
    pub overload: Overload,
    /// The pages that users open. Without them, the portals carry any number of sessions.
    pub pages: Option<Pages>,
    /// The pool's queueing rules.
    #[serde(default)]
    pub rules: Rules,
    /// Front-ends, and the network between them and the coordinator.
    pub front_ends: FrontEnds,
    /// Classes of users, in the order of the pool's rules.
    #[serde(default)]
    pub class: Vec<Class>,
    /// Clients without an identity, such as a flood of bots.
    pub bots: Option<Bots>,
    /// The regions.
    pub region: Vec<Region>,
    /// The servers of every policy. Without it, `portal` binds only the policies that share
    /// nothing, and `ceiling` only the policy `preau`.
    pub servers: Option<Servers>,
    /// Groups of regions that put their own servers together, with the policy `preau`.
    #[serde(default)]
    pub hosts: Vec<Vec<String>>,
    /// The regions' lending with the policy `preau`.
    #[serde(default)]
    pub lending: Lending,
    /// Users who come for a lesson. With the policy `preau`, its seats are booked.
    pub lessons: Option<Lessons>,
    /// Faults to inject.
    #[serde(default)]
    pub fault: Vec<Fault>,
}

/// When users arrive: half of a region's users are there by `opens`, on its own clock.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Arrivals {
    /// When school begins.
    pub opens: TimeOfDay,
    /// Shape of the arrival curve.
    pub shape: Shape,
    /// Width of the curve in seconds. Logistic: 76 % of users arrive within twice this of the middle. Normal:
    /// the standard deviation. Uniform: half the interval.
    pub spread_s: f64,
    /// Each region's curve is shifted by a random time of up to this many seconds, earlier or later.
    pub stagger_s: f64,
    /// Share of users who arrive at a random time of the morning instead, 0 to 1.
    pub strays: f64,
}

/// Shape of the arrival curve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// A crowd around the hour, with stragglers on both sides.
    Logistic,
    /// A normal distribution.
    Normal,
    /// Evenly over an interval.
    Uniform,
}

/// Lengths of sessions, in seconds. They are exponentially distributed, like phone calls, within bounds.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sessions {
    /// Mean before the bounds are applied.
    pub mean_s: f64,
    /// Shortest session.
    pub shortest_s: f64,
    /// Longest session.
    pub longest_s: f64,
}

/// How long users wait before they give up. The time is random, with a minimum.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Patience {
    /// Mean, in seconds.
    pub mean_s: f64,
    /// Minimum, in seconds.
    pub shortest_s: f64,
    /// Share of these users whose page tells the front-end as it closes, 0 to 1. The others leave silently.
    pub says_so: f64,
}

/// When users who were turned away try again. The delay is random, with a minimum.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Retry {
    /// Mean, in seconds.
    pub mean_s: f64,
    /// Minimum, in seconds.
    pub shortest_s: f64,
}

/// An overloaded portal. With n sessions on a capacity of c, where n > c, each runs at speed (c / n) ^
/// `exponent`.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Overload {
    /// 1 slows sessions in proportion to the load. Above 1, the portal also wastes work on answers that users
    /// no longer wait for.
    pub exponent: f64,
    /// The portal falls over, and loses all sessions, once n exceeds c times this factor...
    pub falls_over_at: f64,
    /// ... for this many seconds in a row.
    pub after_s: u32,
    /// Seconds until the portal is back.
    pub back_after_s: u32,
}

/// The pages that users open, with the policy `preau`. Each region's portal then carries `portal` sessions, and is slower
/// with more.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pages {
    /// Time between two pages of a user, in seconds. It includes the answer.
    pub every_s: f64,
    /// Mean time until the answer if the portal isn't overloaded, in seconds.
    pub answer_s: f64,
    /// A user gives up on a page after this many seconds.
    pub timeout_s: f64,
    /// Whether front-ends report how the portal answers, so that a slow one gets fewer users.
    pub watched: bool,
}

/// The pool's queueing rules.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rules {
    /// A user who has waited this many seconds goes ahead of every class.
    pub priority_after_s: u32,
    /// How long a front-end may keep slots that other regions need, in seconds; the longest session by default.
    pub reclaim_after_s: Option<u32>,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            priority_after_s: 600,
            reclaim_after_s: None,
        }
    }
}

/// Front-ends, and the network between them and the coordinator.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FrontEnds {
    /// Number of front-ends in all regions together, in proportion to their users. Each region has at least
    /// two.
    pub count: u32,
    /// Time to live of a lease, in milliseconds.
    pub ttl_ms: u64,
    /// Time between two reports of a front-end, in milliseconds.
    pub report_ms: u32,
    /// Minimum delay of a message, in milliseconds.
    pub delay_ms: f64,
    /// Mean of the random delay on top, in milliseconds.
    pub jitter_ms: f64,
    /// Share of messages that are lost, 0 to 1.
    pub loss: f64,
    /// Time after which an unanswered report is sent again, in milliseconds.
    pub timeout_ms: u32,
    /// Time after which a front-end treats a silent user as gone, in seconds.
    pub poll_timeout_s: u32,
    /// Share of each region's nominal that is set aside as a reserve for front-ends that are cut off, 0 to 1.
    #[serde(default)]
    pub reserve: f64,
}

/// A class of users.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Class {
    /// Its name.
    pub name: String,
    /// Its share of the users. The shares of all classes add up to 1.
    pub share: f64,
    /// Its weight when users of several classes wait.
    pub weight: u32,
    /// When its users are admitted: before other classes, by weight, or after them.
    #[serde(default)]
    pub priority: ClassPriority,
    /// How many seconds earlier than other users it arrives; negative if later.
    #[serde(default)]
    pub early_s: f64,
}

/// Clients without an identity, such as a flood of bots. The results count them separately from users.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bots {
    /// Bots per user.
    pub times: u32,
    /// When they start to arrive, by the scenario's clock. They arrive evenly.
    pub from: TimeOfDay,
    /// When they stop.
    pub to: TimeOfDay,
    /// Length of their sessions, in seconds.
    pub session_s: f64,
    /// Weight of their class, which comes last.
    pub weight: u32,
}

/// A region.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Region {
    /// Its name.
    pub name: String,
    /// Inhabitants. A region has users in proportion.
    pub population: u32,
    /// UTC offset of its clock; the scenario's by default.
    pub utc_offset: Option<Offset>,
    /// Slots guaranteed to it.
    pub nominal: u64,
    /// Most slots that it may have with the policy `preau`; no limit by default.
    pub ceiling: Option<u64>,
    /// Its share of idle capacity that is lent.
    pub weight: u32,
    /// Sessions that its own portal can carry, for policies that share nothing.
    pub portal: u64,
}

/// A fault. Its times are by the scenario's clock.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Fault {
    /// The coordinator loses its leader, and answers no report until there is a new one.
    LeaderLost {
        /// When it begins.
        at: TimeOfDay,
        /// Seconds until there is a new leader.
        for_s: f64,
    },
    /// The front-ends of a region can't reach any node.
    RegionCutOff {
        /// The region.
        region: String,
        /// When it begins.
        from: TimeOfDay,
        /// When it ends.
        to: TimeOfDay,
    },
    /// The pool's capacity changes. The capacities of the portals change in proportion.
    Capacity {
        /// When it changes.
        at: TimeOfDay,
        /// The new capacity.
        capacity: u64,
        /// Whether operators have put the change into the calendar, so that the forecast of the waits knows it.
        #[serde(default)]
        planned: bool,
    },
    /// Users of a class can't enter. They can queue.
    ClassClosed {
        /// The class.
        class: String,
        /// The region; all regions by default.
        region: Option<String>,
        /// When it closes.
        from: TimeOfDay,
        /// When it opens.
        to: TimeOfDay,
    },
    /// A region's portal carries fewer sessions, evenly from one time to another. It needs [`Scenario::pages`].
    PortalSlows {
        /// The region.
        region: String,
        /// When it begins.
        from: TimeOfDay,
        /// When it carries no more than `carries`.
        to: TimeOfDay,
        /// The part of its sessions that the portal carries in the end.
        carries: f64,
    },
    /// Front-ends of a region are killed for good. Their users go to the others.
    FrontEndsKilled {
        /// When they are killed.
        at: TimeOfDay,
        /// The region.
        region: String,
        /// How many are killed. At least one stays.
        count: u32,
        /// Seconds until a supervisor frees their slots with `preau holder remove --stopped`. By default, they are free
        /// when their leases expire.
        freed_after_s: Option<f64>,
    },
}

impl Scenario {
    /// Returns the nominals, lowered in proportion if the capacity is below their sum.
    pub(crate) fn guarantees(&self, capacity: u64) -> impl Iterator<Item = u64> {
        let nominals = self.region.iter().map(|it| u128::from(it.nominal));
        let all = nominals.clone().sum::<u128>().max(1);
        nominals.map(move |it| (it * all.min(capacity.into()) / all) as u64)
    }

    /// Splits a number of users or front-ends between the regions by population.
    /// Remainders go to the largest fraction first, then by name.
    pub(crate) fn by_population(&self, users: u64) -> Vec<u64> {
        let claims: Vec<quota::RegionRequest<'_>> = self
            .region
            .iter()
            .map(|region| quota::RegionRequest {
                name: &region.name,
                demand: u64::from(u32::MAX),
                nominal: 0,
                ceiling: None,
                weight: region.population,
            })
            .collect();
        quota::share(users, &claims)
    }

    /// Returns the classes, with that of bots or of lessons last.
    pub fn classes(&self) -> Vec<Class> {
        let mut classes = self.class.clone();
        if classes.is_empty() {
            classes.push(Class {
                name: "everyone".into(),
                share: 1.0,
                weight: 1,
                priority: ClassPriority::Normal,
                early_s: 0.0,
            });
        }
        if let Some((lessons, last)) = self.lessons.as_ref().zip(classes.last().cloned()) {
            classes
                .iter_mut()
                .for_each(|it| it.share *= 1.0 - lessons.share);
            classes.push(Class {
                name: quota::seated_class(&last.name),
                share: lessons.share,
                ..last
            });
        }
        if let Some(bots) = &self.bots {
            classes.push(Class {
                name: "bots".into(),
                share: 0.0,
                weight: bots.weight,
                priority: ClassPriority::Normal,
                early_s: 0.0,
            });
        }
        classes
    }

    /// Scales users, capacity and front-ends by `factor`.
    ///
    /// # Errors
    /// If the factor is out of range, or the scaled scenario is invalid.
    pub fn scaled(&self, factor: f64) -> Result<Self, String> {
        if !(factor.is_finite() && factor > 0.0 && factor <= 16.0) {
            return Err(format!(
                "scale: {factor} given, expected a number above 0, up to 16"
            ));
        }
        let times = |n: u64| (n as f64 * factor).floor() as u64;
        let mut scaled = self.clone();
        scaled.users = times(self.users);
        scaled.capacity = times(self.capacity);
        scaled.front_ends.count = (times(self.front_ends.count.into()) as u32).max(1);
        for region in &mut scaled.region {
            region.nominal = times(region.nominal);
            region.portal = times(region.portal);
            region.ceiling = region.ceiling.map(times);
        }
        for fault in &mut scaled.fault {
            if let Fault::Capacity { capacity, .. } = fault {
                *capacity = times(*capacity);
            }
        }
        scaled
            .check()
            .map_err(|why| format!("scale: {factor} given, which leaves {why}"))?;
        Ok(scaled)
    }
}
