//! Drafts a whole request, and collects its audit records.

use crate::budget::overrides::Key;
use crate::draft::Draft;
use crate::index::CallerId;
use crate::limits::{MAX_CHANGES, MAX_EDITS};
use crate::messages::audit::AuditEvent;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::edit::{Edit, EditBudget};
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::set::Layer;
use crate::state::State;

/// A request's result, and what it has changed.
#[derive(Debug, Default)]
pub(crate) struct Drafted {
    pub draft: Draft,
    /// Each with whether it is that of a signal.
    pub events: Vec<(AuditEvent, bool)>,
    /// Each with the setting before it.
    pub edited: Vec<(RegionSetting, EditRegion)>,
    /// False if the request has only signals.
    pub is_revised: bool,
}

impl Drafted {
    pub fn of(
        state: &State,
        request: &EditBudget,
        by: CallerId,
        now_s: i64,
    ) -> Result<Self, Refusal> {
        let most = if state.version() < 6 {
            MAX_CHANGES
        } else {
            MAX_EDITS
        };
        if !(1..=most).contains(&request.changes.len()) {
            let given = format!("{} changes", request.changes.len());
            return Err(invalid("changes", given, format!("1 to {most}")));
        }
        if let Some(expected) = request.expected_revision.filter(|&it| it != state.revision) {
            let current = state.revision;
            return Err(Refusal::RevisionMismatch { expected, current });
        }
        let mut this = Self::default();
        this.draft.now_s = now_s;
        this.draft.author = (state.version() >= 6).then_some(by);
        this.draft.has_signals = request.changes.iter().all(Edit::is_local);
        for (i, edit) in request.changes.iter().enumerate() {
            this.draft.was_signal = false;
            this.add(state, edit, &|path| format!("changes[{i}].{path}"))?;
            this.is_revised |= !this.draft.was_signal;
        }
        let pools = this.draft.pools.iter().filter(|_| state.version() >= 7);
        let lacking =
            pools.filter_map(|(name, it)| Some(it.as_ref()?.lacking_for_everyone(state, name)));
        for set in Vec::from_iter(lacking.flatten()) {
            this.add(state, &set.into(), &str::to_owned)?;
        }
        Ok(this)
    }

    fn add(
        &mut self,
        state: &State,
        edit: &Edit,
        field: &dyn Fn(&str) -> String,
    ) -> Result<(), Refusal> {
        match edit {
            Edit::Change(change) => {
                change.check_in(state.version(), field)?;
                let event = self.draft.make(state, change)?;
                let event = self.draft.with_term(state, change, event);
                self.events
                    .extend(event.map(|it| (it, self.draft.was_signal)));
            }
            Edit::Region(edit) => {
                edit.check(|path| field(&format!("region.{path}")))?;
                self.edited.push(self.draft.edit(state, edit)?);
            }
            Edit::Set(set) => {
                set.check(|path| field(&format!("set.{path}")))?;
                self.draft.was_signal = set.layer == Layer::Signal;
                let events = self.draft.set(state, set)?.into_iter();
                self.events
                    .extend(events.map(|it| (it, self.draft.was_signal)));
            }
            Edit::Pool(edit) => {
                edit.check(|path| field(&format!("pool.{path}")))?;
                if let Some(key) = self.draft.edit_pool(state, edit)? {
                    self.end_override(state, &edit.pool, key)?;
                }
            }
        }
        Ok(())
    }

    fn end_override(&mut self, state: &State, name: &str, key: &Key) -> Result<(), Refusal> {
        let pool = self.draft.pool(state, name)?;
        let stack = pool.stack(key);
        if let (Key::Rate(region), Some(stack)) = (key, &stack) {
            let edit = EditRegion::rate(name, region, stack.usual().limit());
            let before = pool
                .region(name, region)?
                .settings
                .set(edit.setting.clone());
            self.edited.push((before, edit));
        }
        let pool = self.draft.pool(state, name)?;
        let until_s = stack.and_then(|it| it.overridden?.until_s);
        let is_marker = *key == Key::Sessions && pool.has_opening_until(until_s);
        let event = self.draft.restack(state, (name, key), |stack| {
            (stack.plain, stack.ended) = (None, None);
            stack.overridden = stack.overridden.take().filter(|_| is_marker);
            stack.overridden.iter_mut().for_each(|it| it.fields = 0);
        });
        self.events.extend(event?.map(|it| (it, false)));
        Ok(())
    }
}
