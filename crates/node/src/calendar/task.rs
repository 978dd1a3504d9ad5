//! Keeps in force what the budget and the leader's wall clock say.
//!
//! The leader computes that, and proposes the difference: after a change of the budget, an election
//! or a step of its clock, and at the next occurrence. A missed occurrence therefore does no harm.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quota::{Command, OLDEST_SERVED_VERSION, Origin, Proposal, Refusal, State, Timetable};
use tokio::sync::Mutex;
use tokio::time::{MissedTickBehavior, interval};

use super::missed::missed_entries;
use super::overrides::due_ends;
use crate::raft::{Replica, blocking};
use crate::wall_clock::{unix_time_ms, unix_time_s};

/// How often the leader looks at its clock.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Rounds of one look. Operators can make each round stale, and the next look goes on.
const MAX_ROUNDS: usize = 8;

/// The leader's care for the calendars. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Keeper(Arc<Mutex<Option<Waiting>>>);

/// Follows the calendars while this node leads. Runs until the node stops.
pub(crate) async fn apply_calendars(replica: Replica, keeper: Keeper, lessons: super::Planner) {
    let mut look = interval(LOOK_EVERY);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        look.tick().await;
        keeper.look(&replica).await;
        lessons.tick(&replica).await;
    }
}

impl Keeper {
    /// Puts in force what is due. The lock keeps an older look from undoing a newer one.
    pub async fn look(&self, replica: &Replica) {
        let mut waiting = self.0.lock().await;
        if !replica.is_up_to_date() || replica.with_state(State::version) < OLDEST_SERVED_VERSION {
            *waiting = None;
            return;
        }
        for _ in 0..MAX_ROUNDS {
            let (revision, now_s) = (
                replica.with_state(|it| (it.revision(), it.version())),
                unix_time_s(),
            );
            if waiting
                .as_ref()
                .is_some_and(|it| it.goes_on(revision, now_s))
            {
                return;
            }
            *waiting = None;
            let Some((due, next)) = due(replica, revision.0, now_s).await else {
                return;
            };
            match propose(replica, due).await {
                Some(true) => {}
                Some(false) => {
                    *waiting = Some(Waiting {
                        revision,
                        now_s,
                        next,
                    })
                }
                None => return,
            }
        }
    }
}

/// Returns the operations that are due first, and when the next ones may be.
async fn due(replica: &Replica, revision: u64, now_s: i64) -> Option<(Vec<Command>, Option<i64>)> {
    let (missed, (ends, next_end), pools) = replica.with_state(|state| {
        let pools = Vec::from_iter(state.pools().filter_map(|it| state.timetable(&it.name)));
        (missed_entries(state, now_s), due_ends(state, now_s), pools)
    });
    let computed = blocking(move || {
        let requests = |it: &Timetable| calendar::requests(it, revision, now_s);
        let effects = pools.iter().flat_map(requests);
        let next = pools
            .iter()
            .filter_map(|it| calendar::next_change(it, now_s))
            .chain(next_end);
        Ok((Vec::from_iter(effects.map(Command::from)), next.min()))
    });
    let (effects, next) = computed.await.ok()?;
    // Overrides end last, when their usual values are up to date.
    let mut due = [missed, effects, Vec::from_iter(ends.map(Command::from))].into_iter();
    Some((due.find(|it| !it.is_empty()).unwrap_or_default(), next))
}

/// Returns whether another round can find more, or `None` if the log has failed to take one.
async fn propose(replica: &Replica, due: Vec<Command>) -> Option<bool> {
    let proposals = due.into_iter().map(|command| {
        // Reports and the console select audit records by their time. An entry has its own.
        let is_entry = matches!(command, Command::RunCalendarEntry(_));
        let mut proposal = Proposal::from(command);
        let origin = || Origin {
            unix_ms: unix_time_ms(),
            ..Origin::default()
        };
        proposal.origin = (!is_entry).then(|| Box::new(origin()));
        proposal
    });
    let mut outcomes = Vec::new();
    let (together, in_order): (Vec<_>, Vec<_>) = proposals.partition(|it| it.origin.is_some());
    for proposal in in_order {
        outcomes.push(replica.propose(proposal).await.ok()?);
    }
    for outcome in join_all(together.into_iter().map(|it| replica.propose(it))).await {
        outcomes.push(outcome.ok()?);
    }
    let mut goes_on = false;
    for outcome in outcomes {
        match outcome {
            Ok(_) | Err(Refusal::RevisionMismatch { .. }) => goes_on = true,
            Err(refusal) => tracing::warn!(%refusal, "timed change refused"),
        }
    }
    Some(goes_on)
}

/// Nothing is due until the next entry, unless the budget changes or the clock goes back.
#[derive(Debug)]
struct Waiting {
    /// With the cluster version, whose rise makes no revision.
    revision: (u64, u8),
    now_s: i64,
    next: Option<i64>,
}

impl Waiting {
    fn goes_on(&self, revision: (u64, u8), now_s: i64) -> bool {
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
            revision: (4, 5),
            now_s: 100,
            next: Some(110),
        };
        assert!(waiting.goes_on((4, 5), 100) && waiting.goes_on((4, 5), 109));
        assert!(!waiting.goes_on((4, 5), 110), "an entry is due");
        assert!(!waiting.goes_on((5, 5), 105), "the budget has changed");
        assert!(!waiting.goes_on((4, 6), 105), "the cluster was upgraded");
        assert!(!waiting.goes_on((4, 5), 99), "the clock went back");
    }
}
