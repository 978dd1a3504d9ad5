//! The admin's file: the limits and hours of `deploy/france.toml`, for three small regions.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::{CORSE, Edit, SERVED};

/// The reason that [`HOURS`] gives.
pub const BEFORE_SCHOOL: &str = "Le portail ouvre à 8 h 45.";
const HOURS: &str = "
[[pool.calendar]]
name = 'pre-queue'
for_each_region = true
days = 'mon-fri'
time = '08:15'
action = 'close'
reason = 'Le portail ouvre à 8 h 45.'

[[pool.calendar]]
name = 'school-day'
for_each_region = true
days = 'mon-fri'
time = '08:45'
action = 'open'
";

#[derive(Debug, Clone)]
pub struct BudgetFile {
    capacity: u64,
    nominals: BTreeMap<&'static str, u64>,
    when_waiting_s: u64,
    priority_after_s: u64,
    booked: BTreeSet<&'static str>,
    has_typo: bool,
    pub host: &'static str,
}

impl BudgetFile {
    pub fn new() -> Self {
        Self {
            capacity: 20,
            nominals: [(SERVED[0], 8), (SERVED[1], 8), (CORSE, 4)].into(),
            when_waiting_s: 2_400,
            priority_after_s: 3_600,
            booked: BTreeSet::new(),
            has_typo: false,
            host: "ouest",
        }
    }

    pub fn edit(&mut self, edit: Edit) {
        match edit {
            Edit::Nothing => {}
            Edit::Capacity(slots) => self.capacity = slots,
            Edit::Nominal(region, slots) => _ = self.nominals.insert(region, slots),
            Edit::WhenWaiting(seconds) => self.when_waiting_s = seconds,
            Edit::PriorityAfter(seconds) => self.priority_after_s = seconds,
            Edit::Booking(region) if self.booked.contains(region) => _ = self.booked.remove(region),
            Edit::Booking(region) => _ = self.booked.insert(region),
            Edit::RenameRegion => self.has_typo = !self.has_typo,
            Edit::RenameHost if self.host == "ouest" => self.host = "west",
            Edit::RenameHost => self.host = "ouest",
        }
    }

    pub fn text(&self) -> String {
        let Self {
            capacity,
            priority_after_s,
            when_waiting_s,
            host,
            ..
        } = self;
        let mut text = format!(
            "[[pool]]\nname = 'ent'\ncapacity = {capacity}\npriority_after_s = {priority_after_s}\n\
             session = {{ max_s = 7_200, idle_s = 1_200, when_waiting_s = {when_waiting_s} }}\n\
             class = [{{ name = 'everyone' }}, {{ name = 'lessons' }}]\n\
             host = [{{ name = '{host}', capacity = 18, regions = {SERVED:?} }}]\n{HOURS}"
        );
        for (&region, nominal) in &self.nominals {
            let name = if region == CORSE && self.has_typo {
                "crose"
            } else {
                region
            };
            text += &format!("[[pool.region]]\nname = '{name}'\nnominal = {nominal}\n");
            if self.booked.contains(region) {
                text += &format!(
                    "[[pool.booking]]\nname = 'day'\nregion = '{name}'\n\
                     days = 'mon-fri'\ntime = '08:00'\nends = '18:00'\n"
                );
            }
        }
        for (name, role) in [
            ("admin", "'admin'"),
            ("gate", "'front-end'"),
            ("national", "'operator'"),
            ("caen", "'operator'\nregions = ['normandie']"),
            ("reviewer", "'viewer'"),
        ] {
            text += &format!("[[access]]\nname = '{name}'\nrole = {role}\n");
        }
        text
    }
}
