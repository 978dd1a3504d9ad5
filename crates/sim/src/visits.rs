//! The users of a scenario, for programs that play them against a real cluster.

use crate::scenario::Scenario;
use crate::users::{Users, ms_of, session_ms};

/// A user's visit to the portal.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Visit {
    /// When the user arrives, in seconds after midnight on the scenario's clock.
    pub arrival_s: f64,
    /// Their class, as an index into [`Scenario::classes`].
    pub class: usize,
    /// Length of their session, in seconds.
    pub session_s: f64,
}

impl Scenario {
    /// Draws the users that a replay with this seed has, by region and in order of arrival.
    pub fn visits(&self, seed: u64) -> Vec<Visit> {
        let users = Users::draw(self, seed);
        let begins_ms =
            f64::from(self.from.seconds) * 1e3 - f64::from(ms_of(self, self.from.seconds));
        let bots = self.bots.as_ref().map(|_| self.classes().len() - 1);
        let all = users.arrival.iter().zip(&users.class).zip(0..);
        all.map(|((&arrival_ms, &class), user)| {
            let class = usize::from(class);
            Visit {
                arrival_s: (begins_ms + f64::from(arrival_ms)) / 1e3,
                class,
                session_s: f64::from(session_ms(self, seed, user, Some(class) == bots)) / 1e3,
            }
        })
        .collect()
    }
}
