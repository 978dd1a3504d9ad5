//! The modes of a pool and its regions, as the calendar will change them.

use crate::budget::mode::{Modes, class_terms};
use crate::forecast::region::RegionOutlook;
use crate::messages::settings::calendar::CalendarEntry;
use crate::messages::settings::rules::{Mode, Rules};

#[derive(Debug, Clone)]
pub(super) struct PlannedModes {
    pub pool: Modes,
    /// With the names of their places.
    pub hosts: Vec<(String, Modes)>,
    /// Entries that have yet to take effect, in the order of their times, in seconds from now.
    pub entries: Vec<(u32, CalendarEntry)>,
}

impl PlannedModes {
    /// Applies the entries that take effect within `until_s` seconds from `now_s`.
    pub fn apply(
        &mut self,
        now_s: u32,
        until_s: u32,
        rules: &Rules,
        regions: &mut [RegionOutlook],
    ) {
        let due = self.entries.partition_point(|(in_s, _)| *in_s < until_s);
        if due == 0 {
            return;
        }
        for (in_s, entry) in self.entries.drain(..due) {
            let modes = match &entry.region {
                None => Some(&mut self.pool),
                Some(name) => regions
                    .iter_mut()
                    .find(|region| region.name == name.as_str())
                    .map(|region| &mut region.modes)
                    .or(self
                        .hosts
                        .iter_mut()
                        .find(|it| it.0 == *name)
                        .map(|it| &mut it.1)),
            };
            if let Some(modes) = modes {
                let status = modes.get_mut(entry.class.as_deref());
                entry.action.apply(status, now_s.saturating_add(in_s));
            }
        }
        for region in regions {
            let host = region.host.map_or(&self.pool, |it| &self.hosts[it].1);
            let modes = [&self.pool, host, &region.modes];
            let (is_open, terms) = (
                modes.iter().all(|it| it.all.mode == Mode::Open),
                class_terms(rules, modes),
            );
            region.set_terms(is_open, terms);
        }
    }
}
