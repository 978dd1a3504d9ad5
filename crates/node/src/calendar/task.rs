//! Applies calendar entries when they are due by the leader's wall clock.
//!
//! The state remembers the last occurrence of each entry that took effect. An occurrence therefore counts once, even if
//! the clock jumps or two nodes believe that they lead.

use std::time::Duration;

use calendar::due_entries;
use quota::{Command, Operation, Origin, Proposal, State};
use tokio::time::{MissedTickBehavior, interval};

use super::bookings::due_bookings;
use super::overrides::due_ends;
use super::rewind::Rewind;
use crate::raft::{Replica, RequestError};
use crate::wall_clock::{unix_time_ms, unix_time_s};

/// How often the leader looks at its clock.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Proposes entries that are due while this node leads. Runs until the node stops.
pub(crate) async fn apply_calendars(replica: Replica) {
    let mut look = interval(LOOK_EVERY);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut waiting: Option<Waiting> = None;
    let mut rewind = Rewind::default();
    loop {
        look.tick().await;
        if !replica.leader().is_some_and(|leader| leader.is_me) {
            waiting = None;
            continue;
        }
        let now_s = unix_time_s();
        if let Some(command) = replica.with_state(|state| rewind.due(state, now_s))
            && let Ok(Ok(_)) = replica.propose(command).await
        {
            tracing::warn!("the wall clock was ahead; took back what the calendar did too early");
        }
        let revision = replica.with_state(State::revision);
        if waiting
            .as_ref()
            .is_some_and(|waiting| waiting.goes_on(revision, now_s))
        {
            continue;
        }
        let (due, next) = replica.with_state(|state| due_entries(state, now_s));
        let mut done = true;
        for due in due {
            match replica
                .propose(Command::RunCalendarEntry(due.clone()))
                .await
            {
                Ok(Ok(_)) => tracing::info!(?due, "applied a calendar entry"),
                // An operator has changed the entry or its pool meanwhile.
                Ok(Err(refusal)) => tracing::warn!(?due, %refusal, "calendar entry refused"),
                Err(RequestError::Stopped(_)) => return,
                Err(error) => {
                    tracing::warn!(?due, %error, "failed to apply a calendar entry, will retry");
                    done = false;
                    break;
                }
            }
        }
        // After the entries, which may have changed the usual values.
        let (ends, next_end) = replica.with_state(|state| due_ends(state, now_s));
        let (booked, next_booking) = replica.with_state(|state| due_bookings(state, now_s));
        let ends = ends.map(|it| (it, "ended overrides whose time is up"));
        let booked = booked.map(|it| (it, "began or ended bookings"));
        for (edit, what) in [ends, booked].into_iter().flatten().filter(move |_| done) {
            let mut proposal = Proposal::from(Operation::EditBudget(edit));
            // Reports and the console select audit records by their time.
            proposal.origin = Some(Box::new(Origin {
                unix_ms: unix_time_ms(),
                ..Origin::default()
            }));
            match replica.propose(proposal).await {
                Ok(Ok(_)) => {
                    tracing::info!("{what}");
                    // Both expect the same revision. The second follows with the next look.
                    break;
                }
                Ok(Err(refusal)) => tracing::warn!(%refusal, "timed change refused"),
                Err(_) => done = false,
            }
        }
        let next = next.into_iter().chain(next_end).chain(next_booking).min();
        waiting = done.then_some(Waiting {
            revision,
            now_s,
            next,
        });
    }
}

/// Nothing is due until the next entry, unless the budget changes or the clock goes back.
struct Waiting {
    revision: u64,
    now_s: i64,
    next: Option<i64>,
}

impl Waiting {
    fn goes_on(&self, revision: u64, now_s: i64) -> bool {
        self.revision == revision
            && self.now_s <= now_s
            && self.next.is_none_or(|next| now_s < next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_ends_with_the_next_entry_a_new_budget_or_a_clock_that_goes_back() {
        let waiting = Waiting {
            revision: 4,
            now_s: 100,
            next: Some(110),
        };
        assert!(waiting.goes_on(4, 100) && waiting.goes_on(4, 109));
        assert!(!waiting.goes_on(4, 110), "an entry is due");
        assert!(!waiting.goes_on(5, 105), "the budget has changed");
        assert!(!waiting.goes_on(4, 99), "the clock went back");
    }
}
