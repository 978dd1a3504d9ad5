//! Gives up a [portal's limit](super::portal_health) that load doesn't explain.
//!
//! An outage looks like an overload until it ends. But an overload fades as sessions end, whereas
//! an outage ends at once, or with as many sessions as it began with.

use serde::{Deserialize, Serialize};

use crate::admission::portal_health::Round;

/// Slow answers per thousand from which a portal has failed.
const FAILED: u64 = 500;
/// It is well again with this part of the slow answers of its worst round.
const WELL_PART: u64 = 20;
/// Slow start first adds this part of the limit, and at least this many slots.
const FIRST_STEP: (u64, u64) = (16, 2);

/// The last spell of slow rounds, and the recovery from it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recovery {
    /// Open sessions when it began.
    sessions: u64,
    /// Slow answers in a thousand: of its worst round, and of the last two rounds.
    worst: u64,
    recent: [u64; 2],
    /// Whether it began while the limit was rising.
    follows_raise: bool,
    is_rising: bool,
    /// The next rise of the limit in slow start; 0 unless it runs.
    step: u64,
}

impl Recovery {
    /// Corrects the `limit` that a round has led to. `users` have a session or wait for one.
    /// They are unknown while a front-end is silent: its sessions may be gone, and the load too.
    pub fn follow(&mut self, round: Round, users: Option<u64>, limit: &mut Option<u64>) {
        let Some(slots) = *limit else {
            *self = Self::default();
            return;
        };
        let has_risen = round.limit.is_some_and(|before| before < slots);
        if round.is_slow {
            if self.recent[0] == 0 {
                *self = Self {
                    sessions: round.sessions,
                    follows_raise: self.is_rising,
                    ..Self::default()
                };
            }
            self.worst = self.worst.max(round.slow);
        } else if round.slow > self.worst / WELL_PART || users.is_none() {
            self.step = 0;
        } else if self.step > 0 || self.was_outage(round.sessions) {
            self.step = self.step.max(slots / FIRST_STEP.0).max(FIRST_STEP.1);
            if users <= Some(slots.max(round.sessions)) {
                *limit = None;
            } else if has_risen {
                // A whole queue at once could bring the portal down again.
                *limit = Some(slots.saturating_add(self.step)).filter(|&it| it < round.max);
                self.step = self.step.min(slots) * 2;
            }
        }
        self.recent = [if round.is_slow { round.slow } else { 0 }, self.recent[0]];
        self.is_rising = has_risen;
    }

    /// Judges a portal that is well with this number of sessions.
    fn was_outage(&self, sessions: u64) -> bool {
        let is_sudden = self.recent.iter().any(|&slow| slow >= FAILED);
        sessions >= self.sessions || is_sudden && !self.follows_raise
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::portal_health::{PortalHealth, RegionLoad};
    use crate::index::LeaseId;
    use crate::messages::queue_report::PortalAnswers;
    use crate::messages::time::ClusterTime;

    #[derive(Default)]
    struct Region {
        health: PortalHealth,
        recovery: Recovery,
        now: ClusterTime,
    }

    impl Region {
        /// Ends a round with `slow` of 100 answers, and returns how many of 5,000 slots it allows.
        fn round(&mut self, slow: u32, in_use: u64, users: u64) -> u64 {
            self.now = self.now.plus_ms(5_000);
            let load = RegionLoad {
                held: in_use,
                free: 5_000 - in_use,
                in_use,
                demand: users + 16,
                min: 1,
                max: 5_000,
            };
            let round = self.health.add(
                LeaseId(1),
                PortalAnswers { answers: 100, slow },
                load,
                self.now,
            );
            self.recovery
                .follow(round.unwrap(), Some(users), &mut self.health.limit);
            self.health.limit.unwrap_or(5_000)
        }
    }

    #[test]
    fn outage_without_a_queue_leaves_no_limit() {
        let outages: [&[_]; 4] = [
            &[(100, 0), (100, 0)],
            &[(20, 3)],
            &[(40, 600), (100, 590), (30, 580)],
            &[(100, 4_000), (100, 2_000), (100, 100), (8, 90)],
        ];
        for rounds in outages {
            let mut region = Region::default();
            for &(slow, sessions) in rounds {
                assert!(region.round(slow, sessions, sessions) < 5_000);
            }
            let sessions = rounds[rounds.len() - 1].1;
            assert_eq!(region.round(0, sessions, sessions), 5_000, "{rounds:?}");
        }
    }

    #[test]
    fn queue_after_an_outage_enters_by_slow_start() {
        let mut region = Region::default();
        let mut limit = region.round(100, 700, 700);
        let limits = [(); 7].map(|()| {
            limit = region.round(0, limit, 9_000);
            limit
        });
        assert!(limits[0] < 750 && limits[6] == 5_000, "{limits:?}");
    }

    #[test]
    fn overload_that_fades_keeps_its_limit() {
        let mut region = Region::default();
        for (slow, sessions) in [
            (100, 1_200),
            (70, 1_100),
            (40, 1_050),
            (15, 1_000),
            (0, 900),
        ] {
            region.round(slow, sessions, sessions);
        }
        assert_eq!(region.round(0, 100, 100), 975);
    }

    #[test]
    fn portal_that_fails_above_a_threshold_gets_one_slow_start_only() {
        let (mut region, mut sessions) = (Region::default(), 1_200);
        let all = [(); 200].map(|()| {
            let limit = region.round(if sessions > 1_000 { 100 } else { 0 }, sessions, 9_000);
            sessions = limit.max(sessions - 10);
            sessions
        });
        assert!(
            all[50..].iter().all(|it| (950..1_030).contains(it)),
            "{all:?}"
        );
    }
}
