//! Users who come for a lesson, with its code.

use serde::Deserialize;

use super::Scenario;
use super::check::real;

/// Pupils come from this long before their lesson begins, in seconds.
const EARLY_S: f64 = 60.0;

/// Lessons that begin at regular times, from `arrivals.opens` on.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lessons {
    /// Share of all users who come for one. They have the priority of the last class.
    pub share: f64,
    /// Time between two starts, in seconds.
    pub every_s: u32,
    /// How long a code works, in seconds.
    pub lasts_s: u32,
    /// Pupils come evenly from a minute before the start until this many seconds after it.
    pub late_s: u32,
    /// Share of the seats whose pupils don't come.
    pub absent: f64,
}

impl Lessons {
    pub(super) fn check(&self, scenario: &Scenario) -> Result<(), String> {
        real("lessons.share", self.share, 0.0, 1.0)?;
        real("lessons.absent", self.absent, 0.0, 0.9)?;
        real("lessons.every_s", self.every_s.into(), 120.0, 86_400.0)?;
        real("lessons.lasts_s", self.lasts_s.into(), 1.0, 86_400.0)?;
        real(
            "lessons.late_s",
            self.late_s.into(),
            0.0,
            f64::from(self.lasts_s).min(f64::from(self.every_s) - 2.0 * EARLY_S),
        )?;
        match scenario.bots.is_some() || scenario.class.len() >= super::MAX_CLASSES {
            true => Err("lessons: given, expected none beside bots or 16 classes".into()),
            false => Ok(()),
        }
    }

    fn first_s(scenario: &Scenario) -> f64 {
        f64::from(scenario.arrivals.opens.seconds - scenario.from.seconds)
    }

    /// Draws a pupil's arrival, in seconds since the region's morning began.
    pub(crate) fn arrival_s(&self, scenario: &Scenario, rng: &mut fastrand::Rng) -> f64 {
        let starts = scenario
            .to
            .seconds
            .saturating_sub(scenario.arrivals.opens.seconds)
            / self.every_s;
        let start_s = Self::first_s(scenario) + f64::from(rng.u32(0..starts.max(1)) * self.every_s);
        start_s - EARLY_S + rng.f64() * (EARLY_S + f64::from(self.late_s))
    }

    /// Returns the start of the lesson whose pupil arrives at this time.
    pub(crate) fn start_for(&self, scenario: &Scenario, arrival_s: f64) -> f64 {
        let (first_s, every_s) = (Self::first_s(scenario), f64::from(self.every_s));
        first_s
            + ((arrival_s + EARLY_S + 1.0 - first_s) / every_s)
                .floor()
                .max(0.0)
                * every_s
    }
}
