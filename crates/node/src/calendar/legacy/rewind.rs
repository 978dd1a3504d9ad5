//! Notices that calendar entries have run ahead of the wall clock.

use std::time::Duration;

use quota::{Command, State};
use tokio::time::Instant;

/// Clocks may differ by this much without an entry being taken back, in seconds.
const TOLERANCE_S: i64 = 120;
/// How long a wall clock has to stay behind cluster time before the leader believes it.
const DOUBT: Duration = Duration::from_secs(600);

/// Decides when to take back entries.
#[derive(Debug, Default)]
pub(in crate::calendar) struct Rewind {
    ahead_since: Option<Instant>,
}

impl Rewind {
    /// Returns the command if it is due.
    ///
    /// Either the clock was ahead when the entries ran, or it is behind now. Cluster time tells
    /// which: it began with the wall clock, and never runs faster than real time.
    pub fn due(&mut self, state: &State, now_s: i64) -> Option<Command> {
        let latest_s = now_s.saturating_add(TOLERANCE_S);
        let mut entries = state.calendars();
        if !entries.any(|entry| entry.scheduled.last_s > Some(latest_s)) {
            self.ahead_since = None;
            return None;
        }
        let since = self.ahead_since.get_or_insert_with(Instant::now);
        let is_plausible = i128::from(latest_s) * 1_000 >= state.now_ms().into();
        let command = Command::RewindCalendars { now_s };
        let is_due = is_plausible || since.elapsed() >= DOUBT;
        (is_due && state.knows(&command).is_ok()).then_some(command)
    }
}
