//! Limits a region to the sessions that its portal can carry, judged by how the portal answers.
//!
//! Front-ends report how many answers of the portal they have seen, and how many of them were slow or failed. Every
//! [`ROUND_MS`] the region takes the median of their shares of slow answers. One front-end with a broken connection to the
//! portal therefore changes nothing.
//!
//! - If more than a tenth of the answers were slow, the limit falls below the sessions that are open now. The region
//!   admits no users until enough sessions have ended. No session is cut.
//! - If fewer were slow while users wait for the limit alone, it rises. Each round in a row raises it further than the one
//!   before, and the closer the slow answers come to a tenth, the less it rises.
//!
//! Nobody has to know what the portal can carry: the first slow round takes the limit from the open sessions. The rule is
//! a credit-based admission control like Breakwater's (Cho et al., OSDI 2020), where the credits of a server grow by
//! steps and shrink in proportion to the delay above a target. Here they shrink from the sessions in use. These end
//! slowly, and a limit that shrank with each slow round would be far too low by the time the portal has recovered.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::index::LeaseId;
use crate::limits::MAX_SLOTS;
use crate::messages::queue_report::PortalAnswers;
use crate::messages::time::ClusterTime;

/// Time between two decisions. A new limit shows in the answers of the portal after about this time.
const ROUND_MS: u64 = 5_000;
/// The portal is slow if more of its answers are, in thousandths.
const SLOW_PER_MILLE: u64 = 100;
/// Fewer slow answers than this say nothing, because a healthy portal has some too. Nor does a front-end that saw fewer
/// answers.
const FEW: u64 = 3;
/// The most that a slow round takes off the sessions in use, in thousandths.
const MAX_CUT_PER_MILLE: u64 = 50;
/// What the first calm round adds to the limit, in thousandths. The next one adds twice as much, and so on.
const RAISE_PER_MILLE: u64 = 5;
/// From this calm round on, each round adds the same.
const MAX_CALM_ROUNDS: u8 = 10;
/// A limit that held no user back for this long is forgotten. The next rush begins without one.
const FORGET_MS: u64 = 60 * 60 * 1_000;

/// How the portal of a region answers, and the limit that follows from it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PortalHealth {
    /// Most slots that the region may use. `None` as long as the portal was never slow.
    pub limit: Option<u64>,
    /// Answers that all front-ends saw in the last whole round.
    pub last: AnswerSum,
    /// Answers that each front-end has seen since.
    current: BTreeMap<LeaseId, AnswerSum>,
    round_began: ClusterTime,
    /// Rounds in a row that have raised the limit, at most [`MAX_CALM_ROUNDS`].
    calm_rounds: u8,
    /// When the limit last held users back, or was first set.
    needed_at: ClusterTime,
}

/// Answers of a portal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AnswerSum {
    pub answers: u64,
    pub slow: u64,
}

/// Slots of a region at the end of a round.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RegionLoad {
    /// Slots that the region has.
    pub held: u64,
    /// Free slots of the pool. Slots pass through them from one session to the next.
    pub free: u64,
    /// Slots with a session.
    pub in_use: u64,
    /// Slots that the region asks for.
    pub demand: u64,
    /// The limit never falls below this.
    pub min: u64,
    /// The region can have no more than this. A limit as high as this one is none.
    pub max: u64,
}

/// A round that has just ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Round {
    /// Slow answers in a thousand.
    pub slow: u64,
    pub is_slow: bool,
    pub sessions: u64,
    /// The limit during the round.
    pub limit: Option<u64>,
    /// See [`RegionLoad::max`].
    pub max: u64,
}

impl PortalHealth {
    /// Adds the answers that a front-end saw. Ends and returns the round if it is over.
    pub fn add(
        &mut self,
        front_end: LeaseId,
        seen: PortalAnswers,
        load: RegionLoad,
        now: ClusterTime,
    ) -> Option<Round> {
        if *self == Self::default() && seen.answers == 0 {
            // Nobody watches this portal.
            return None;
        }
        let has_paused = now >= self.round_began.plus_ms(2 * ROUND_MS);
        if has_paused {
            // The first round, or the first one after a pause. One front-end alone must not decide it.
            self.current.clear();
            self.round_began = now;
        }
        if seen.answers > 0 {
            let sum = self.current.entry(front_end).or_default();
            *sum = sum.plus(AnswerSum {
                answers: seen.answers.into(),
                slow: seen.slow.into(),
            });
        }
        if now >= self.round_began.plus_ms(ROUND_MS) {
            self.round_began = now;
            let seen = std::mem::take(&mut self.current);
            self.last = seen
                .values()
                .copied()
                .fold(AnswerSum::default(), AnswerSum::plus);
            let (slow, limit) = (median_slow(seen.values()), self.limit);
            self.decide(slow, load, now);
            return Some(Round {
                slow,
                is_slow: self.is_slow(slow),
                sessions: load.in_use,
                limit,
                max: load.max,
            });
        }
        None
    }

    fn is_slow(&self, slow: u64) -> bool {
        slow > SLOW_PER_MILLE && self.last.slow >= FEW
    }

    /// Sets the limit. `slow` of a thousand answers were slow.
    fn decide(&mut self, slow: u64, load: RegionLoad, now: ClusterTime) {
        let limit = match self.limit {
            limit if self.is_slow(slow) => {
                self.needed_at = now;
                self.calm_rounds = 0;
                let cut = ((slow - SLOW_PER_MILLE) / 2).min(MAX_CUT_PER_MILLE);
                // Admitted users who are on their way have slots, but no sessions yet. If the limit left them out, it would
                // fall with each slow round, however few sessions there are.
                let carried = limit.map_or(load.in_use, |_| load.held);
                let carried = carried - per_mille(carried, cut);
                Some(limit.unwrap_or(load.max).min(carried))
            }
            Some(limit) if load.demand > limit => {
                self.needed_at = now;
                // If the pool has too few slots for the region, or hardly any admitted user comes, the portal's answers say
                // nothing about the limit.
                let reachable = load.held.saturating_add(load.free);
                let is_used = reachable >= limit - limit / 10 && load.in_use >= limit / 2;
                Some(if is_used {
                    self.raise(limit, slow)
                } else {
                    limit
                })
            }
            Some(_) if now >= self.needed_at.plus_ms(FORGET_MS) => None,
            limit => limit,
        };
        let limit = limit.map(|limit| limit.max(load.min));
        self.limit = limit.filter(|&limit| limit < load.max);
    }

    /// Returns a higher limit, unless the portal is about to be slow.
    fn raise(&mut self, limit: u64, slow: u64) -> u64 {
        let room = SLOW_PER_MILLE.saturating_sub(slow);
        if room == 0 {
            return limit;
        }
        self.calm_rounds = (self.calm_rounds + 1).min(MAX_CALM_ROUNDS);
        let step = RAISE_PER_MILLE * u64::from(self.calm_rounds) * room / SLOW_PER_MILLE;
        limit + per_mille(limit, step).max(1)
    }

    /// Whether a state can have this at that time.
    pub fn is_sound(&self, now: ClusterTime) -> bool {
        self.limit
            .is_none_or(|limit| (1..=MAX_SLOTS).contains(&limit))
            && (self.current.values().chain([&self.last])).all(|sum| sum.slow <= sum.answers)
            && self.round_began.max(self.needed_at) <= now
            && self.calm_rounds <= MAX_CALM_ROUNDS
    }
}

/// Median of the front-ends' slow answers in a thousand. Of two front-ends, the one that saw fewer counts.
fn median_slow<'a>(seen: impl Iterator<Item = &'a AnswerSum>) -> u64 {
    let seen = seen.filter(|sum| sum.answers >= FEW);
    let mut shares: Vec<u64> = seen.map(|sum| sum.slow_per_mille()).collect();
    shares.sort_unstable();
    let middle = shares.len().saturating_sub(1) / 2;
    shares.get(middle).copied().unwrap_or(0)
}

impl AnswerSum {
    fn plus(self, other: Self) -> Self {
        Self {
            answers: self.answers.saturating_add(other.answers),
            slow: self.slow.saturating_add(other.slow),
        }
    }

    /// Slow answers in a thousand. Without any answers there are none.
    fn slow_per_mille(self) -> u64 {
        let share = u128::from(self.slow) * 1_000 / u128::from(self.answers.max(1));
        u64::try_from(share).unwrap_or(1_000)
    }
}

/// A part of some slots, rounded down.
fn per_mille(slots: u64, part: u64) -> u64 {
    let part = u128::from(slots) * u128::from(part) / 1_000;
    u64::try_from(part).unwrap_or(slots)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LOAD: RegionLoad = RegionLoad {
        free: 0,
        held: 1_000,
        in_use: 1_000,
        demand: 5_000,
        min: 500,
        max: 4_000,
    };

    /// A region whose portal is watched, and its clock.
    struct Region {
        health: PortalHealth,
        now_ms: u64,
    }

    impl Region {
        /// Ends one more round, in which `slow` of 100 answers were slow. Returns the new limit.
        fn round(&mut self, slow: u32, load: RegionLoad) -> Option<u64> {
            self.round_of(&[(100, slow)], load)
        }

        /// Ends one more round, in which each front-end saw so many answers and slow ones.
        fn round_of(&mut self, seen: &[(u32, u32)], load: RegionLoad) -> Option<u64> {
            for (id, &(answers, slow)) in (1..).zip(seen) {
                if id == seen.len() as u64 {
                    self.now_ms += ROUND_MS;
                }
                let seen = PortalAnswers { answers, slow };
                let now = ClusterTime(self.now_ms);
                self.health.add(LeaseId(id), seen, load, now);
            }
            self.health.limit
        }
    }

    fn region() -> Region {
        Region {
            health: PortalHealth::default(),
            now_ms: 0,
        }
    }

    #[test]
    fn a_slow_round_takes_the_limit_from_the_open_sessions() {
        let mut region = region();
        assert_eq!(region.round(10, LOAD), None, "a tenth is not too many");
        assert_eq!(region.round(12, LOAD), Some(990));
        assert_eq!(region.round(100, LOAD), Some(950));
        // It doesn't fall further while sessions end.
        assert_eq!(region.round(100, LOAD), Some(950));
        let fewer = RegionLoad {
            held: 900,
            in_use: 700,
            ..LOAD
        };
        assert_eq!(region.round(100, fewer), Some(855));
    }

    #[test]
    fn each_calm_round_raises_the_limit_further_than_the_one_before() {
        let mut region = region();
        region.round(100, LOAD);
        let limits = [0; 4].map(|slow| region.round(slow, LOAD));
        assert_eq!(limits, [954, 963, 977, 996].map(Some));
        // It rises less when the portal is about to be slow, and begins again after a slow round.
        assert_eq!(region.round(9, LOAD), Some(997));
        assert_eq!(region.round(10, LOAD), Some(997));
        assert_eq!(region.round(11, LOAD), Some(995));
        assert_eq!(region.round(0, LOAD), Some(999));
    }

    #[test]
    fn the_limit_rises_only_while_it_holds_users_back() {
        let mut region = region();
        region.round(100, LOAD);
        let few_sessions = RegionLoad {
            in_use: 400,
            ..LOAD
        };
        assert_eq!(region.round(0, few_sessions), Some(950));
        let few_users = RegionLoad {
            demand: 950,
            ..LOAD
        };
        assert_eq!(region.round(0, few_users), Some(950));
        // An hour later it is forgotten, in the first whole round.
        region.now_ms += FORGET_MS;
        assert_eq!(region.round(0, few_users), Some(950));
        assert_eq!(region.round(0, few_users), None);
    }

    #[test]
    fn the_limit_does_not_rise_while_the_pool_has_too_few_slots() {
        let mut region = region();
        region.round(100, LOAD);
        let few_slots = RegionLoad {
            held: 854,
            in_use: 854,
            ..LOAD
        };
        assert_eq!(region.round(0, few_slots), Some(950));
        let enough = RegionLoad {
            held: 855,
            ..few_slots
        };
        assert_eq!(region.round(0, enough), Some(954));
    }

    #[test]
    fn a_limit_is_forgotten_an_hour_after_the_last_slow_round() {
        let mut region = region();
        let few_users = RegionLoad {
            demand: 900,
            ..LOAD
        };
        region.round(100, few_users);
        region.now_ms += FORGET_MS;
        for _ in 0..2 {
            region.round(100, few_users);
        }
        assert_eq!(region.round(0, few_users), Some(950));
    }

    #[test]
    fn the_first_front_end_to_report_does_not_decide_alone() {
        let mut region = region();
        let (broken, healthy) = ((100, 100), (100, 0));
        // The first round, and the first one after a pause.
        for _ in 0..2 {
            region.now_ms += FORGET_MS;
            assert_eq!(region.round_of(&[broken], LOAD), None);
            assert_eq!(region.round_of(&[broken, healthy], LOAD), None);
        }
    }

    #[test]
    fn two_slow_answers_change_nothing() {
        assert_eq!(region().round_of(&[(2, 2)], LOAD), None);
        assert_eq!(region().round_of(&[(3, 3)], LOAD), Some(950));
    }

    #[test]
    fn a_front_end_with_a_broken_connection_does_not_limit_its_region() {
        let broken = (1_000_000, 1_000_000);
        assert_eq!(region().round_of(&[broken, (100, 0)], LOAD), None);
        assert_eq!(region().round_of(&[(100, 0), broken, (100, 0)], LOAD), None);
        // Nor does one that sees only fast answers hide a slow portal.
        let slow = (100, 100);
        assert_eq!(region().round_of(&[slow, (100, 0), slow], LOAD), Some(950));
        // One that has hardly any users has no say.
        assert_eq!(region().round_of(&[slow, (2, 0)], LOAD), Some(950));
    }

    #[test]
    fn a_region_whose_portal_is_not_watched_stays_as_it_is() {
        let mut region = region();
        region.round_of(&[(0, 0)], LOAD);
        assert_eq!(region.health, PortalHealth::default());
    }

    proptest! {
        #[test]
        fn the_limit_stays_between_minimum_and_capacity(
            rounds in prop::collection::vec((0u32..=100, 0u64..6_000, 0u64..9_000, 1u64..5_000, 0u64..5_000), 1..60),
        ) {
            let mut region = region();
            for (slow, in_use, demand, min, max) in rounds {
                let load = RegionLoad { held: in_use, free: 0, in_use, demand, min, max };
                if let Some(limit) = region.round(slow, load) {
                    prop_assert!((min..max).contains(&limit));
                }
                prop_assert!(region.health.is_sound(ClusterTime(region.now_ms)));
            }
        }
    }
}
