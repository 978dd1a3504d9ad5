//! Runs a calendar entry. The leader knows the wall clock and tells when an entry is due. Here each occurrence takes
//! effect once, even if several leaders report it.

use crate::budget::mode::Modes;
use crate::budget::pool::Pool;
use crate::commands::configure::settings::mode;
use crate::messages::audit::AuditEvent;
use crate::messages::call::Origin;
use crate::messages::check::{self, invalid};
use crate::messages::command::RunCalendarEntry;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{CalendarRun, Outcome, Reply};
use crate::messages::settings::calendar::{Action, CalendarEntry, When};
use crate::messages::settings::change::Change;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    pub(crate) fn run_calendar_entry(
        &mut self,
        author: Author<'_>,
        run: &RunCalendarEntry,
    ) -> Outcome {
        check::name("pool", &run.pool)?;
        check::name("entry", &run.entry)?;
        let index = self.pool_index(&run.pool)?;
        let now_s = self.now.second();
        let pool = &mut self.pools[index];
        let mut entries = pool.calendar.iter_mut();
        let Some(scheduled) = entries.find(|scheduled| scheduled.entry.name == run.entry) else {
            return Err(Refusal::NoSuchEntry {
                pool: run.pool.clone(),
                entry: run.entry.clone(),
            });
        };
        if let When::At { unix_s } = scheduled.entry.when
            && unix_s != run.occurrence_s
        {
            let expected = format!("{unix_s}, its one occurrence");
            return Err(invalid("occurrence_s", run.occurrence_s, expected));
        }
        let applied = scheduled.last_s.is_none_or(|last| run.occurrence_s > last);
        if applied {
            scheduled.last_s = Some(run.occurrence_s);
            let entry = scheduled.entry.clone();
            let before = pool.setting_of(&entry);
            match &entry.action {
                Action::SetCapacity(slots) => pool.capacity = *slots,
                action if let Some(modes) = pool.modes_of_mut(&entry) => {
                    action.apply(modes.get_mut(entry.class.as_deref()), now_s);
                }
                // The entry of a region or class that was removed does nothing.
                _ => {}
            }
            let after = pool.setting_of(&entry);
            self.update_modes(index);
            self.pools[index].rebalance(self.now);
            self.revision += 1;
            if let (Some(before), Some(after)) = (before, after)
                && before != after
            {
                let event = AuditEvent::CalendarEntryRun {
                    entry: entry.name,
                    before,
                    after,
                };
                let due = Origin {
                    unix_ms: u64::try_from(run.occurrence_s).map_or(0, |s| s.saturating_mul(1_000)),
                    ..Origin::default()
                };
                let origin = author.origin.or(Some(&due));
                self.record(Author { origin, ..author }, event);
            }
        }
        Ok(Reply::CalendarRun(CalendarRun {
            revision: self.revision,
            applied,
        }))
    }
}

impl Pool {
    /// The modes that a calendar entry changes. `None` if the entry's region or class was removed.
    pub(super) fn modes_of_mut(&mut self, entry: &CalendarEntry) -> Option<&mut Modes> {
        let mut class = entry.class.iter();
        if !class.all(|class| self.rules.has_class(class)) {
            return None;
        }
        match &entry.region {
            None => Some(&mut self.modes),
            Some(region) => {
                let region = *self.region_names.get(region.as_str())?;
                Some(&mut self.regions[region].modes)
            }
        }
    }

    /// The mode or capacity that a calendar entry sets, as it is now. `None` if the entry's region was removed.
    pub(super) fn setting_of(&self, entry: &CalendarEntry) -> Option<Change> {
        let pool = self.name.to_string();
        if let Action::SetCapacity(_) = entry.action {
            let capacity = self.capacity;
            return Some(Change::SetCapacity { pool, capacity });
        }
        let modes = match &entry.region {
            None => &self.modes,
            Some(region) => &self.regions[*self.region_names.get(region.as_str())?].modes,
        };
        let (region, class) = (entry.region.as_deref(), entry.class.as_deref());
        Some(mode(&pool, region, class, modes))
    }
}
