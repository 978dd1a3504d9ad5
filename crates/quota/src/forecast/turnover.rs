//! How many of a region's open sessions will have ended by each time.

use crate::admission::sessions::{WINDOW_S, WINDOWS};
use crate::forecast::region::RegionOutlook;
use crate::forecast::step::Chances;

/// The expected ends of the sessions that were open at the time of the forecast. The default expects none.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Turnover {
    /// The forecast's age, in seconds.
    pub(super) age_s: u32,
    /// The sum after each window.
    pub(super) ended: std::sync::Arc<[f64]>,
}

impl Turnover {
    pub(super) fn new(region: &RegionOutlook, chances: &Chances) -> Self {
        let mut open = Vec::from_iter(region.classes.iter().map(|it| it.sessions.clone()));
        let all: f64 = open.iter().flatten().sum();
        let ended = (0..WINDOWS).map(|_| {
            let classes = open.iter_mut().zip(&chances.sessions);
            all - classes
                .map(|(open, table)| table.pass_step(open))
                .sum::<f64>()
        });
        Self {
            age_s: 0,
            ended: [0.0].into_iter().chain(ended).collect(),
        }
    }

    /// Returns how many sessions will end in the next seconds.
    pub fn within(&self, seconds: u32) -> f64 {
        let by = |at_s: u32| {
            let at = |window: u32| {
                self.ended
                    .get(window as usize)
                    .or(self.ended.last())
                    .copied()
                    .unwrap_or(0.0)
            };
            let (from, until) = (at(at_s / WINDOW_S), at(at_s / WINDOW_S + 1));
            from + (until - from) * f64::from(at_s % WINDOW_S) / f64::from(WINDOW_S)
        };
        (by(self.age_s.saturating_add(seconds)) - by(self.age_s)).max(0.0)
    }
}
