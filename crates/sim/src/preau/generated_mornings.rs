//! Checks the waits that users read on mornings that are drawn at random.

use fastrand::Rng;
use quota::{Mode, PastDays, Wait};

use super::{Coordinator, Preau};
use crate::clock::TimeOfDay;
use crate::random::normal;
use crate::run::{Estimates, Run};
use crate::scenario::{Fault, Scenario, Shape};
use crate::users::{ScriptedUser, Users};

const MORNINGS: u64 = 30;
/// Mornings on which the first figure is within 20 %: on a pool's first day, and after a similar
/// one. On a first day, most users may arrive before the pool can know their patience, their
/// sessions or their number.
const FIRST_WITHIN: (usize, usize) = (19, 27);
const OPENS_S: f64 = 9.0 * 3_600.0;

fn time(after_opening_s: f64) -> TimeOfDay {
    let seconds = (OPENS_S + after_opening_s) as u32;
    TimeOfDay { seconds }
}

/// Draws a number whose logarithm is uniform.
fn between(rng: &mut Rng, least: f64, most: f64) -> f64 {
    least * (most / least).powf(rng.f64())
}

/// The morning of 2021 with fewer regions, which share the capacity.
fn smaller(regions: usize, users: f64, capacity: f64) -> Scenario {
    let file = include_str!("../../../../deploy/scenarios/2021-04-06.toml");
    let mut scenario = Scenario::parse(file).unwrap();
    scenario.region.truncate(regions);
    (scenario.users, scenario.capacity) = (users as u64, capacity as u64);
    scenario.front_ends.count = 1;
    // A budget's default. These small mornings don't follow the national budget's settings.
    scenario.rules.priority_after_s = 600;
    let nominals = scenario.by_population(scenario.capacity * 3 / 4);
    for (region, nominal) in scenario.region.iter_mut().zip(nominals) {
        region.nominal = nominal;
    }
    scenario
}

/// Draws a morning. With each seed, mean sessions grow from a minute to an hour, and start again.
///
/// Another `draw` of a seed has other users, up to a tenth more or fewer, whose sessions and
/// patience differ as much. Each region's rush comes up to three minutes earlier or later.
fn generated(seed: u64, draw: u64) -> (Scenario, Users) {
    let rng = &mut Rng::with_seed(seed);
    let mean_s = 60.0 * 60_f64.powf((seed % MORNINGS) as f64 / (MORNINGS - 1) as f64);
    let is_log_normal = seed % 5 == 2;
    let (users, spread_s) = (between(rng, 4_000.0, 16_000.0), between(rng, 30.0, 400.0));
    let (shape, rush_s) = [
        (Shape::Logistic, 4.0 * spread_s),
        (Shape::Normal, 2.5 * spread_s),
        (Shape::Uniform, 2.0 * spread_s),
    ][rng.usize(..3)];
    // The portal carries a part of the sessions that the rush would open.
    let capacity = users * mean_s / (mean_s + rush_s) * between(rng, 0.25, 0.6);
    let regions = if is_log_normal { 1 } else { rng.usize(1..=3) };
    let mut scenario = smaller(regions, users, capacity);
    scenario.from = time(-rush_s - between(rng, 300.0, 1_800.0));
    scenario.to = time(2.0 * rush_s + 2.5 * mean_s + 600.0);
    (scenario.arrivals.shape, scenario.arrivals.spread_s) = (shape, spread_s);
    // Without strays, the pool has seen no session before the rush.
    scenario.arrivals.strays = [0.0, 0.02, 0.1][rng.usize(..3)];
    scenario.sessions.mean_s = mean_s;
    scenario.sessions.shortest_s = mean_s * between(rng, 0.02, 0.3);
    scenario.sessions.longest_s = mean_s * between(rng, 1.5, 6.0);
    scenario.patience.mean_s = between(rng, 600.0, 3_600.0).max(mean_s);
    scenario.class[0].early_s = 300.0 * rng.f64();
    match seed % 5 {
        0 => scenario.class.clear(),
        1 => scenario.fault.push(Fault::Capacity {
            at: time(rush_s / 2.0 + mean_s * rng.f64()),
            capacity: (capacity * between(rng, 1.2, 2.0)) as u64,
            planned: true,
        }),
        3 => {
            (scenario.class[1].share, scenario.class[2].share) = (0.33, 0.6);
            scenario.fault.push(Fault::ClassClosed {
                class: scenario.class[1].name.clone(),
                region: None,
                from: scenario.from,
                to: time(rush_s / 2.0 + mean_s * rng.f64() / 2.0),
            });
        }
        _ => {}
    }
    let sigma = between(rng, 0.5, 1.2);
    if draw > 0 {
        *rng = Rng::with_seed(seed_of(seed, draw));
        let mut differs = || between(rng, 1.0 / 1.1, 1.1);
        scenario.users = (users * differs()) as u64;
        scenario.sessions.mean_s *= differs();
        scenario.patience.mean_s *= differs();
    }
    let mut users = Users::draw(&scenario, seed_of(seed, draw));
    if is_log_normal {
        // Scenario files only have exponential sessions, which are the easiest to extrapolate.
        let mean_s = scenario.sessions.mean_s;
        let arrivals = users.arrival.iter().zip(&users.class);
        let script = arrivals.map(|(&arrival_ms, &class)| ScriptedUser {
            arrival_ms,
            class,
            front_end: rng.u16(..),
            session_ms: (mean_s * 1e3 * (sigma * (normal(rng) - sigma / 2.0)).exp()) as u32,
        });
        users = Users::scripted(&scenario, script.collect());
    }
    (scenario, users)
}

fn seed_of(seed: u64, draw: u64) -> u64 {
    seed + (draw << 32)
}

impl Preau {
    /// Notes what a waiting user reads. Before their class opens, they read the hour instead.
    pub(super) fn note_figure(&mut self, run: &Run<'_>, user: u32, at: usize, wait: Option<Wait>) {
        let (mode, _) = self.network.hosts[at]
            .gate
            .queue
            .modes()
            .of(run.class(user));
        if mode == Mode::Open {
            let now_s = Coordinator::cluster_s(run.now);
            self.estimates.reads(user, now_s, wait);
        }
    }
}

#[derive(Debug)]
struct Figures {
    estimates: Estimates,
    /// Median error of the first figure, whether users read it on arrival or later, in per cent.
    first_error: f64,
    /// Longest time that a user waited without a figure after three sessions had ended.
    without_s: u32,
}

/// Replays a morning on a day of a pool, and adds it to the `past`.
fn replay((seed, draw): (u64, u64), day: u64, past: PastDays) -> (Figures, PastDays) {
    let ((scenario, users), seed) = (generated(seed, draw), seed_of(seed, draw));
    let mut preau = Preau::new(&scenario, seed, None);
    let begins_s = day * 86_400 + u64::from(scenario.from.seconds);
    preau.network.links.past = (past, begins_s);
    let results = Run::new(&scenario, seed, &users).execute(&mut preau, &mut |_, _| {});
    let mut first = preau.estimates.first;
    first.errors.sort_by(f64::total_cmp);
    let without = first.missing_s.iter();
    let without = without.map(|&(from_s, at_s)| at_s.saturating_sub(from_s.max(first.ended_s[2])));
    let figures = Figures {
        estimates: results.estimates.unwrap(),
        first_error: first.errors[first.errors.len() / 2],
        without_s: without.max().unwrap_or(0),
    };
    (figures, preau.network.links.past.0)
}

impl Figures {
    fn is_first_within(&self) -> bool {
        self.first_error.max(self.estimates.error_percent) <= 20.0
    }
}

/// `PREAU_FIRST_MORNING` chooses other seeds.
#[test]
#[ignore = "release: ninety mornings"]
fn waits_come_true_on_generated_mornings() {
    let first = std::env::var("PREAU_FIRST_MORNING").map_or(0, |it| it.parse().unwrap());
    let seeds = Vec::from_iter(first..first + MORNINGS);
    let alone = seeds
        .iter()
        .map(|&it| replay((it, 0), 0, PastDays::default()));
    let (alone, pasts): (Vec<_>, Vec<_>) = alone.unzip();
    let after = |draw: u64, distance: usize| {
        let earlier = pasts.iter().cycle().skip(distance);
        let days = seeds.iter().zip(earlier);
        Vec::from_iter(days.map(|(&seed, past)| replay((seed, draw), 1, past.clone()).0))
    };
    // Half the seeds away, sessions are eight times as long or short, and all else differs too.
    let (similar, different) = (after(1, 0), after(0, seeds.len() / 2));
    let kinds = [
        ("no", alone),
        ("a similar", similar),
        ("a very different", different),
    ];
    let [alone, similar, different] = kinds.each_ref().map(|(earlier, mornings)| {
        for (seed, figures) in seeds.iter().zip(mornings) {
            println!("morning {seed}, after {earlier} day: {figures:.2?}");
        }
        let within = mornings.iter().filter(|it| it.is_first_within()).count();
        println!("after {earlier} day, the first figure is within 20 % on {within} mornings");
        within
    });
    for figures in kinds.iter().flat_map(|it| &it.1) {
        assert!(figures.without_s <= 60, "{figures:?}");
        assert!(figures.estimates.later_error_percent <= 20.0, "{figures:?}");
    }
    assert!(alone >= FIRST_WITHIN.0 && different >= alone);
    assert!(similar >= FIRST_WITHIN.1);
}
