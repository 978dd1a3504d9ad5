//! The state that a budget file leads to at a given time, without a cluster.

use api::v1;
use api::v1::change::Change;
use jiff::Timestamp;
use quota::{Batch, Command, Configure, State};

use super::budget::Budget;
use super::pool::Pool;

impl Budget {
    /// Returns the state of a new cluster with this budget, after the calendar until `at_s`.
    ///
    /// # Errors
    /// If a cluster would refuse the budget.
    pub fn state_at(&self, at_s: Option<i64>) -> Result<State, String> {
        let mut state = State::newest();
        let apply = |state: &mut State, commands| {
            let outcomes = state.apply(&Batch::new(0, commands));
            let refused = outcomes.into_iter().find_map(Result::err);
            refused.map_or(Ok(()), |refusal| Err(refusal.to_string()))
        };
        // A pool begins with room for its nominals, and can only be lowered afterwards.
        let whole = self.pools.iter().flat_map(|pool| {
            let capacity = pool.capacity.max(pool.promised());
            Self::of(Pool {
                capacity,
                ..pool.clone()
            })
            .changes()
        });
        apply(&mut state, vec![configure("plan", whole)?])?;
        for (nth, lower) in self.pools.iter().filter_map(Pool::lowering).enumerate() {
            apply(&mut state, vec![configure(&nth.to_string(), [lower])?])?;
        }
        if let Some(at_s) = at_s {
            let now_s = Timestamp::now().as_second();
            let entries = calendar::planned_entries(&state, now_s, at_s);
            let entries = entries.into_iter().map(Command::RunCalendarEntry);
            apply(&mut state, entries.collect())?;
        }
        Ok(state)
    }
}

fn configure(id: &str, changes: impl IntoIterator<Item = Change>) -> Result<Command, String> {
    let request = v1::ConfigureRequest {
        request_id: id.into(),
        expected_revision: 0,
        changes: changes.into_iter().map(Into::into).collect(),
    };
    let configure = Configure::try_from(request);
    configure
        .map(Command::Configure)
        .map_err(|refusal| refusal.to_string())
}
