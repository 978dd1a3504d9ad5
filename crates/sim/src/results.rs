//! The policies that can be compared, and the results of a run.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde::Serialize;

use crate::central::{Central, Order, Sharing};
use crate::clock::TimeOfDay;
use crate::meter::{Meter, Sample};
use crate::pages::PortalFigures;
use crate::portals::{NoLimit, Static};
use crate::preau::Preau;
use crate::regions::{RegionFigures, Waits};
use crate::run::{Estimates, Policy, PolicyResults, Run};
use crate::scenario::Scenario;
use crate::users::{self, ScriptedUser, Users};

/// A policy: how a run decides which users are admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PolicyKind {
    /// Every user is let in at once.
    NoLimit,
    /// Each region has a fixed share, and users reload until they get in. This is what happened in April 2021.
    Static,
    /// Each region has a fixed share and a first-come, first-served queue.
    StaticFifo,
    /// Regions share the capacity, and each free slot goes to a random waiting user.
    Random,
    /// Préau's own state machine and front-end queues.
    Preau,
    /// One central queue that knows everything at once: the best that is possible.
    Ideal,
}

impl PolicyKind {
    /// All policies, in the order of the report.
    pub const ALL: [Self; 6] = [
        Self::NoLimit,
        Self::Static,
        Self::StaticFifo,
        Self::Random,
        Self::Preau,
        Self::Ideal,
    ];

    /// Name of the policy in the report and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoLimit => "no-limit",
            Self::Static => "static",
            Self::StaticFifo => "static-fifo",
            Self::Random => "random",
            Self::Preau => "preau",
            Self::Ideal => "ideal",
        }
    }

    fn build(self, morning: &Morning) -> Box<dyn Policy> {
        let seed = morning.seed;
        match self {
            Self::NoLimit => Box::new(NoLimit::new(seed)),
            Self::Static => Box::new(Static::new(seed)),
            Self::StaticFifo => Box::new(Central::new(Sharing::Fixed, Order::Fifo, seed)),
            Self::Random => Box::new(Central::new(morning.sharing, Order::Random, seed)),
            Self::Preau => Box::new(Preau::new(&morning.scenario, seed, morning.gates).lending(
                &morning.scenario,
                &morning.users,
                &morning.scenario.lending,
            )),
            Self::Ideal => Box::new(Central::new(morning.sharing, Order::Fifo, seed)),
        }
    }
}

/// A morning with its users already drawn, so that every policy meets the same ones.
#[derive(Debug)]
pub struct Morning {
    scenario: Scenario,
    seed: u64,
    users: Users,
    gates: Option<u8>,
    sharing: Sharing,
    /// The waits of each region alone.
    alone: OnceLock<Vec<Waits>>,
}

impl Morning {
    /// Draws the users of a scenario.
    pub fn new(scenario: Scenario, seed: u64) -> Self {
        let users = Users::draw(&scenario, seed);
        Self::with_users(scenario, seed, users)
    }

    /// Returns a morning with the given users, all in the scenario's first region.
    pub fn scripted(scenario: Scenario, seed: u64, script: Vec<ScriptedUser>) -> Self {
        let users = Users::scripted(&scenario, script);
        Self::with_users(scenario, seed, users)
    }

    fn with_users(scenario: Scenario, seed: u64, users: Users) -> Self {
        Self {
            sharing: scenario
                .servers
                .map_or(Sharing::Shared, |_| Sharing::Capped),
            scenario,
            seed,
            users,
            gates: None,
            alone: OnceLock::new(),
        }
    }

    /// Gives each region from 1 to 64 gates that act for each other, in place of the scenario's
    /// front-ends. Only [`PolicyKind::Preau`] has either.
    #[must_use]
    pub fn with_gates(self, gates: u8) -> Self {
        let gates = Some(gates.clamp(1, quota::limits::MAX_GATES as u8));
        Self { gates, ..self }
    }

    /// Replays a script. Returns each admission as (the user's position in order of arrival, time of the
    /// admission in milliseconds of the replay).
    pub fn admissions(&self, policy: PolicyKind) -> Vec<(u32, u32)> {
        let mut run = Run::new(&self.scenario, self.seed, &self.users);
        run.execute(policy.build(self).as_mut(), &mut |_, _| {});
        run.admissions
    }

    /// The scenario.
    pub(crate) fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Seed of all random numbers.
    pub(crate) fn seed(&self) -> u64 {
        self.seed
    }

    /// Replay time, in milliseconds, at which the scenario's clock is this many seconds past midnight.
    pub(crate) fn ms_of(&self, seconds: u32) -> u32 {
        users::ms_of(&self.scenario, seconds)
    }

    /// Replay time at which a region's morning begins.
    pub(crate) fn begins(&self, region: usize) -> u32 {
        self.users.by_region[region].begins
    }

    /// Replays the morning under one policy. After each second, `progress` gets the seconds replayed and their
    /// total.
    pub fn replay(&self, policy: PolicyKind, progress: &mut dyn FnMut(u64, u64)) -> Results {
        let alone = self.alone.get_or_init(|| {
            let mut run = Run::new(&self.scenario, self.seed, &self.users);
            run.execute(
                &mut Central::new(Sharing::Alone, Order::Fifo, self.seed),
                &mut |_, _| {},
            );
            (0..self.scenario.region.len())
                .map(|at| waits_in(&run.meter, at))
                .collect()
        });
        let mut run = Run::new(&self.scenario, self.seed, &self.users);
        let policy_results = run.execute(policy.build(self).as_mut(), progress);
        Results::of(policy, &self.scenario, &run, policy_results, alone)
    }
}

/// Results of a run. "Users" excludes bots unless a field says otherwise. Waits count the users who got
/// in, up to their first admission.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Results {
    /// Name of the policy.
    pub policy: &'static str,
    /// Number of users.
    pub users: u64,
    /// Users who were admitted at least once.
    pub seated: u64,
    /// Users who gave up, while waiting or after they lost a session.
    pub gave_up: u64,
    /// Sessions that ended normally.
    pub finished: u64,
    /// Sessions that users lost, for example because their portal went down.
    pub lost: u64,
    /// Median wait, in seconds.
    pub wait_p50_s: f64,
    /// 90th percentile of the wait, in seconds.
    pub wait_p90_s: f64,
    /// 99th percentile of the wait, in seconds.
    pub wait_p99_s: f64,
    /// 90th percentile of the wait for each class, in seconds.
    pub wait_p90_s_by_class: BTreeMap<String, f64>,
    /// Inversions per million admissions. An inversion admits a user while another one of the same region and
    /// class still waits who arrived in an earlier second.
    pub inversions_per_million: f64,
    /// Lasting inversions per million admissions: the overtaken user still waits at the end of the next second.
    pub lasting_inversions_per_million: f64,
    /// Jain's fairness index of the regions' mean waits, counting all users, admitted or not. 1 means that all
    /// regions are equal.
    pub jain_regions: f64,
    /// Jain's fairness index of the share of each region's users who were admitted.
    pub jain_service: f64,
    /// Seats in use divided by seats that could have been in use, over the seconds in which users wait.
    pub utilisation_while_waiting: f64,
    /// Most slots ever in use beyond the budget.
    pub max_over_budget: u64,
    /// Users admitted before each time of day, by their region's clock.
    pub seated_by: BTreeMap<String, u64>,
    /// Bots who were admitted.
    pub bots_seated: u64,
    /// Messages between front-ends and the coordinator, both ways.
    pub messages: u64,
    /// Size of these messages in bytes.
    pub message_bytes: u64,
    /// Accuracy of the estimated waits.
    pub estimates: Option<Estimates>,
    /// How the portals did. Empty unless the scenario has pages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub portals: Vec<PortalFigures>,
    /// Duration of the run in seconds. It is the only figure that differs between two runs with the same seed.
    pub wall_s: f64,
    /// Events that the run processed.
    pub events: u64,
    /// Longest time for which users of one region waited and none of them was admitted, in seconds.
    pub longest_stall_s: u32,
    /// The results of each region, in the order of the scenario.
    pub regions: Vec<RegionFigures>,
    /// Data for the report's plots.
    #[serde(skip)]
    pub plots: Plots,
}

/// Data for the report's plots.
#[derive(Clone, PartialEq, Default)]
pub struct Plots {
    /// State of the regions at regular intervals.
    pub samples: Vec<Sample>,
    /// Number of users by their wait in tenths of a second.
    pub waits: Vec<u32>,
    /// Inversions in each region.
    pub inversions: Vec<u64>,
    /// Users admitted in each region.
    pub seated: Vec<u64>,
    /// Users who gave up in each region.
    pub gave_up: Vec<u64>,
    /// Sessions lost in each region.
    pub lost: Vec<u64>,
    /// Mean wait in each region, in seconds.
    pub mean_wait_s: Vec<f64>,
}

impl std::fmt::Debug for Plots {
    /// Leaves out the data: thousands of numbers would bury the rest.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Plots").finish_non_exhaustive()
    }
}

/// Minutes after the opening at which [`Results::seated_by`] counts admitted users.
const SEATED_BY_MIN: [u32; 4] = [5, 15, 30, 60];

impl Results {
    fn of(
        policy: PolicyKind,
        scenario: &Scenario,
        run: &Run<'_>,
        policy_results: PolicyResults,
        alone: &[Waits],
    ) -> Self {
        let meter = &run.meter;
        let all = sum_waits(&meter.waits);
        let pupils = scenario
            .lessons
            .as_ref()
            .and_then(|_| scenario.classes().pop().zip(meter.waits.last()));
        let by_class = scenario
            .class
            .iter()
            .cloned()
            .zip(&meter.waits)
            .chain(pupils);
        let users: Vec<u64> = users_by_region(run);
        let mean_wait_s: Vec<f64> = (meter.waited.iter().zip(&users))
            .map(|(&tenths, &users)| tenths as f64 / 10.0 / users.max(1) as f64)
            .collect();
        let service: Vec<f64> = (meter.seated.iter().zip(&users))
            .map(|(&seated, &users)| seated as f64 / users.max(1) as f64)
            .collect();
        Self {
            policy: policy.name(),
            users: scenario.users,
            seated: meter.seated.iter().sum(),
            gave_up: meter.gave_up.iter().sum(),
            finished: meter.finished.iter().sum(),
            lost: meter.lost.iter().sum(),
            wait_p50_s: percentile(&all, 0.5),
            wait_p90_s: percentile(&all, 0.9),
            wait_p99_s: percentile(&all, 0.99),
            wait_p90_s_by_class: by_class
                .map(|(class, waits)| (class.name, percentile(waits, 0.9)))
                .collect(),
            inversions_per_million: ratio(
                meter.inversions as f64 * 1e6,
                meter.admissions as f64,
                0.0,
            ),
            lasting_inversions_per_million: ratio(
                meter.lasting_inversions as f64 * 1e6,
                meter.admissions as f64,
                0.0,
            ),
            jain_regions: jain(&mean_wait_s),
            jain_service: jain(&service),
            utilisation_while_waiting: ratio(
                meter.used_while_waiting as f64,
                meter.usable_while_waiting as f64,
                1.0,
            ),
            max_over_budget: meter.max_over_budget.max(policy_results.max_over_budget),
            seated_by: seated_by(scenario, meter),
            bots_seated: meter.bots_seated,
            messages: policy_results.messages,
            message_bytes: policy_results.bytes,
            estimates: policy_results.estimates,
            portals: policy_results.portals,
            wall_s: 0.0,
            events: run.events,
            longest_stall_s: meter
                .regions
                .iter()
                .map(|it| it.longest_stall_s)
                .max()
                .unwrap_or(0),
            regions: Vec::from_iter(meter.regions.iter().enumerate().map(|(at, it)| {
                RegionFigures {
                    name: scenario.region[at].name.clone(),
                    waits: waits_in(meter, at),
                    alone: alone[at],
                    below_guarantee_s: it.below_guarantee_s,
                    longest_standstill_s: it.longest_standstill_s,
                    estimates: it.estimates,
                    estimates_within_p90: it.estimates_within_p90,
                }
            })),
            plots: Plots {
                samples: meter.samples.clone(),
                waits: all,
                inversions: meter.region_inversions.clone(),
                seated: meter.seated.clone(),
                gave_up: meter.gave_up.clone(),
                lost: meter.lost.clone(),
                mean_wait_s,
            },
        }
    }
}

fn waits_in(meter: &Meter, region: usize) -> Waits {
    let waits = &meter.regions[region].waits;
    Waits {
        wait_p50_s: percentile(waits, 0.5),
        wait_p90_s: percentile(waits, 0.9),
        gave_up: meter.gave_up[region],
    }
}

fn users_by_region(run: &Run<'_>) -> Vec<u64> {
    let regions = &run.users.by_region;
    let of_region = |range: std::ops::Range<u32>| {
        let classes = &run.users.class[range.start as usize..range.end as usize];
        classes
            .iter()
            .filter(|&&class| !run.meter.is_bot(class))
            .count() as u64
    };
    regions
        .iter()
        .map(|region| of_region(region.users.clone()))
        .collect()
}

fn sum_waits(by_class: &[Vec<u32>]) -> Vec<u32> {
    let mut all = vec![0; by_class.iter().map(Vec::len).max().unwrap_or(0)];
    for (tenths, count) in by_class.iter().flat_map(|waits| waits.iter().enumerate()) {
        all[tenths] += count;
    }
    all
}

/// Returns the wait in seconds that this share of users did not exceed, or 0 if there are no users.
fn percentile(waits: &[u32], part: f64) -> f64 {
    let users: u64 = waits.iter().map(|&n| u64::from(n)).sum();
    let rank = (users as f64 * part).ceil() as u64;
    let mut seen = 0;
    for (tenths, &count) in waits.iter().enumerate() {
        seen += u64::from(count);
        if seen >= rank && count > 0 {
            return tenths as f64 / 10.0;
        }
    }
    0.0
}

/// Jain's fairness index: 1 if all values are equal, 1/n if one of n has everything.
fn jain(values: &[f64]) -> f64 {
    let sum: f64 = values.iter().sum();
    let squares: f64 = values.iter().map(|v| v * v).sum();
    ratio(sum * sum, values.len() as f64 * squares, 1.0)
}

fn ratio(part: f64, whole: f64, of_nothing: f64) -> f64 {
    if whole > 0.0 {
        part / whole
    } else {
        of_nothing
    }
}

fn seated_by(scenario: &Scenario, meter: &Meter) -> BTreeMap<String, u64> {
    let opens = scenario.arrivals.opens.seconds;
    let times = SEATED_BY_MIN.map(|min| opens + min * 60);
    times
        .into_iter()
        .filter(|&time| time <= scenario.to.seconds)
        .map(|time| {
            let seconds = (time - scenario.from.seconds) as usize;
            let of_region = |counts: &Vec<u32>| {
                counts
                    .iter()
                    .take(seconds)
                    .map(|&n| u64::from(n))
                    .sum::<u64>()
            };
            (
                TimeOfDay::of(time).to_string(),
                meter.seated_in.iter().map(of_region).sum(),
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_is_the_wait_that_this_share_of_users_did_not_exceed() {
        assert_eq!(percentile(&[], 0.9), 0.0);
        let mut waits = vec![0; 100];
        (waits[0], waits[50], waits[99]) = (5, 4, 1);
        assert_eq!(percentile(&waits, 0.5), 0.0);
        assert_eq!(percentile(&waits, 0.9), 5.0);
        assert_eq!(percentile(&waits, 0.99), 9.9);
    }

    #[test]
    fn jain_index_is_one_for_equal_values_and_one_nth_for_a_single_winner() {
        assert_eq!(jain(&[3.0, 3.0]), 1.0);
        assert_eq!(jain(&[1.0, 0.0, 0.0, 0.0]), 0.25);
        assert_eq!(jain(&[0.0, 0.0]), 1.0);
    }
}
