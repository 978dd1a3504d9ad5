//! How long the sessions and the waits of a region's users last.
//!
//! A region learns both from its own users. It leans on its pool only for what it has yet to see,
//! and never for the higher estimate once its own sessions have begun to end.

use crate::admission::sessions::ClassLifetimes;
use crate::forecast::life_table::{self, Evidence, LifeTable};
use crate::forecast::region::RegionOutlook;
use crate::forecast::step::Chances;
use crate::messages::settings::rules::Rules;

/// Fewer ended sessions than three say nothing about how long others last. Counts fade a little.
pub(super) const FEW_SESSIONS: f64 = 2.5;
/// For the margin of an estimate, a pool's sessions stand in for at most this many of a region's.
const BORROWED_SESSIONS: f64 = 20.0;

/// Before users have given up, this many windows of waiting and departures stand in for them: a
/// patience of about 40 minutes. A class starts from its region's rate, with the same weight.
const PATIENCE_PRIOR: (f64, f64) = (1_000.0, 4.0);
/// The pool's users move a region's first guess of the patience by at most this factor.
const PATIENCE_RANGE: f64 = 2.0;
/// An earlier day counts as this many windows of waiting at most.
const EARLIER_WAITS: f64 = 50_000.0;

/// Windows that users have waited, and how many of them gave up.
type Waits = (f64, f64);

fn add(sum: Waits, more: Waits) -> Waits {
    (sum.0 + more.0, sum.1 + more.1)
}

/// The counts of all regions together.
pub(super) struct PoolCounts<'a> {
    rules: &'a Rules,
    classes: usize,
    sessions: Evidence,
    ended: f64,
    /// The part of the waiting users who give up in a window.
    gives_up: f64,
}

/// The lengths of sessions and waits that a region can expect.
pub(super) struct Learned {
    pub likely: Chances,
    /// For the higher estimate.
    pub cautious: Chances,
    /// The ended sessions that both rest on.
    pub ended: f64,
}

impl<'a> PoolCounts<'a> {
    pub fn new(rules: &'a Rules, known: &[ClassLifetimes], regions: &[RegionOutlook]) -> Self {
        let sessions = Evidence::of_all(known);
        let newest = regions
            .iter()
            .flat_map(|it| &it.classes)
            .map(|it| it.newest_waits);
        let counted = known.iter().map(|it| it.waits.numbers());
        let (all, gave_up) = newest.chain(counted).fold(PATIENCE_PRIOR, add);
        let usual = PATIENCE_PRIOR.1 / PATIENCE_PRIOR.0;
        Self {
            rules,
            classes: rules.classes.len().max(known.len()),
            ended: Evidence::ended(std::slice::from_ref(&sessions)),
            sessions,
            gives_up: (gave_up / all).clamp(usual / PATIENCE_RANGE, usual * PATIENCE_RANGE),
        }
    }

    pub fn learned(&self, region: &RegionOutlook) -> Learned {
        let (earlier, trust) = (&region.earlier.0, region.earlier.1);
        let own = Vec::from_iter((0..self.classes).map(|at| {
            let mut evidence = Evidence::new(region.lifetimes.get(at));
            evidence.add_earlier(&Evidence::new(earlier.get(at)), trust);
            evidence.add_open(region.classes.get(at).map_or(&[], |it| &it.sessions));
            evidence
        }));
        let (likely, cautious) = Evidence::sum(&own).rates_in(&self.sessions);
        let (ended, of_pool) = (Evidence::ended(&own), self.ended);
        let chances = |rates, gives_up: f64| Chances {
            sessions: LifeTable::of_classes(&own, rates, life_table::limit(&self.rules.session)),
            gives_up: self.gives_up(region, gives_up),
        };
        let usual = self.gives_up.min(PATIENCE_PRIOR.1 / PATIENCE_PRIOR.0);
        Learned {
            likely: chances(likely, self.gives_up),
            cautious: chances(cautious, usual),
            ended: ended.max(of_pool.min(BORROWED_SESSIONS) * f64::from(ended < FEW_SESSIONS)),
        }
    }

    /// Returns the part of each class's waiting users who give up in a window.
    fn gives_up(&self, region: &RegionOutlook, first_guess: f64) -> Vec<f64> {
        let (earlier, trust) = (&region.earlier.0, region.earlier.1);
        let waits = |at: usize| {
            let newest = region.classes.get(at).map(|it| it.newest_waits);
            let counted = region.lifetimes.get(at).map(|it| it.waits.numbers());
            let earlier = earlier.get(at).map(|class| {
                let (all, gave_up) = class.waits.numbers();
                let weight = trust * (EARLIER_WAITS / all).min(1.0);
                (weight * all, weight * gave_up)
            });
            [newest, counted, earlier]
                .into_iter()
                .flatten()
                .fold((0.0, 0.0), add)
        };
        let rate = |(all, gave_up): Waits, prior: f64| {
            (gave_up + PATIENCE_PRIOR.0 * prior) / (all + PATIENCE_PRIOR.0)
        };
        let classes = (0..self.classes).map(waits);
        let of_region = rate(classes.clone().fold((0.0, 0.0), add), first_guess);
        Vec::from_iter(classes.map(|it| rate(it, of_region)))
    }
}

impl Chances {
    /// Doubles the width of steps.
    pub fn double(&mut self) {
        self.sessions.iter_mut().for_each(LifeTable::double);
        for gives_up in &mut self.gives_up {
            *gives_up = 1.0 - (1.0 - *gives_up).powi(2);
        }
    }
}
