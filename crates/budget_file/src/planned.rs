//! The state that a budget file leads to at a given time, without a cluster.

use api::v1;
use api::v1::change::Change;
use calendar::bookings;
use jiff::Timestamp;
use quota::limits::MAX_CHANGES;
use quota::{
    Batch, Command, Configure, Edit, EditBudget, EditRegion, LogEntry, Operation, RunCalendarEntry,
    State,
};

use super::budget::Budget;
use super::pool::Pool;
use super::settings::Settings;

impl Budget {
    /// Returns the state of a new cluster with this budget, after the calendar until `at_s`.
    ///
    /// # Errors
    /// If a cluster would refuse the budget.
    pub fn state_at(&self, at_s: Option<i64>) -> Result<State, String> {
        self.state_after(at_s, Vec::new())
    }

    /// The same, with entries for past dates that a cluster has run.
    pub(crate) fn state_after(
        &self,
        at_s: Option<i64>,
        past: Vec<RunCalendarEntry>,
    ) -> Result<State, String> {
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
        for pool in &self.pools {
            let regions = pool.regions.iter();
            edit(
                &mut state,
                regions.flat_map(|it| {
                    self.settings
                        .edits(&Settings::default(), &pool.name, &it.name)
                }),
            )?;
            let timetable = state.timetable(&pool.name).unwrap_or_default();
            edit(
                &mut state,
                at_s.into_iter()
                    .flat_map(|at_s| bookings::due(&timetable, at_s)),
            )?;
        }
        if let Some(at_s) = at_s {
            let now_s = Timestamp::now().as_second();
            let mut entries = [past, calendar::planned_entries(&state, now_s, at_s)].concat();
            entries.sort_by_key(|it| it.occurrence_s);
            let entries = entries.into_iter().map(Command::RunCalendarEntry);
            apply(&mut state, entries.collect())?;
        }
        Ok(state)
    }

    /// Refuses a booking that doesn't fit beside the file's other nominals and bookings.
    ///
    /// # Errors
    /// The first such booking.
    pub fn check_bookings(&self) -> Result<(), String> {
        // In a lowered pool, not even the nominals fit.
        self.check_bookings_of(self.pools.iter().filter(|it| it.lowering().is_none()))
    }

    /// Describes such a booking, also in a pool whose capacity was lowered.
    pub fn misfit(&self) -> Option<String> {
        self.check_bookings_of(self.pools.iter()).err()
    }

    fn check_bookings_of<'a>(&self, pools: impl Iterator<Item = &'a Pool>) -> Result<(), String> {
        let has_bookings = |pool: &&Pool| {
            let mut regions = self.settings.0.get(&pool.name).into_iter().flatten();
            regions.any(|(_, it)| !it.bookings.is_empty())
        };
        for pool in pools.filter(has_bookings) {
            let mut alone = Self::of(pool.clone());
            alone.settings.clone_from(&self.settings);
            // The cluster says what else is wrong with a pool.
            let timetable = alone
                .state_at(None)
                .ok()
                .and_then(|it| it.timetable(&pool.name));
            let now_s = Timestamp::now().as_second();
            if let Some(it) = timetable.and_then(|it| bookings::misfit(&it, now_s, |_, _| true)) {
                return Err(format!(
                    "pool {:?}: booking {:?} of region {:?}: slots: {} given, expected {}",
                    pool.name, it.booking, it.region, it.slots, it.expected
                ));
            }
        }
        Ok(())
    }
}

fn edit(state: &mut State, edits: impl Iterator<Item = EditRegion>) -> Result<(), String> {
    for edits in Vec::from_iter(edits.map(Edit::Region)).chunks(MAX_CHANGES) {
        let request = EditBudget::new(format!("edit-{}", state.revision()), edits.to_vec());
        let entry = LogEntry::new(0, vec![Operation::from(request).into()]);
        if let Some(Err(refusal)) = state.apply_entry(&entry).pop() {
            return Err(refusal.to_string());
        }
    }
    Ok(())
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
