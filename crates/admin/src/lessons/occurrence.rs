//! The occurrences of lessons in a period, and who came to them.

use std::collections::BTreeMap;

use api::v1;
use calendar::lessons::{EARLY_S, occurrences};
use serde::Serialize;

use super::Listed;
use crate::output::calendar::local_time;
use crate::output::{table, thousands};

/// One occurrence of a lesson. The field names are those of the JSON output.
#[derive(Debug, Clone, Serialize)]
pub struct Occurrence {
    pub region: String,
    /// The region's time zone; empty for Paris.
    pub zone: String,
    pub name: String,
    pub begins_unix_s: i64,
    pub ends_unix_s: i64,
    pub seats: u32,
    /// Users who showed the code and got a seat.
    pub taken: u32,
    /// Users who got in.
    pub came: u32,
    /// From showing the code to being in. Null if no user came.
    pub mean_wait_s: Option<u64>,
    pub longest_wait_s: Option<u64>,
}

impl Occurrence {
    /// Returns the occurrences that overlap a period, by their start.
    pub fn all(listed: Vec<Listed>, (from_s, until_s): (i64, i64)) -> Vec<Self> {
        let mut all = BTreeMap::new();
        for own in &listed {
            let planned = own.lessons.iter().flat_map(|it| {
                // Before that, the lesson had other times, or its users are no longer known.
                let from_s = from_s
                    .max(it.lasts_s.0)
                    .max(own.turnouts_from_s.min(until_s));
                let times = occurrences(it, own.zone(), (from_s, until_s.saturating_add(EARLY_S)));
                times
                    .into_iter()
                    .map(|(begins_unix_s, ends_unix_s)| v1::Turnout {
                        name: it.name.to_string(),
                        begins_unix_s,
                        ends_unix_s,
                        seats: it.seats,
                        ..Default::default()
                    })
            });
            for it in planned.chain(own.turnouts.iter().cloned()) {
                all.insert(
                    (it.begins_unix_s, &own.region, it.name.clone()),
                    Self::new(own, it),
                );
            }
        }
        all.into_values().collect()
    }

    fn new(of: &Listed, it: v1::Turnout) -> Self {
        Self {
            region: of.region.clone(),
            zone: of.zone.clone(),
            name: it.name,
            begins_unix_s: it.begins_unix_s,
            ends_unix_s: it.ends_unix_s,
            seats: it.seats,
            taken: it.taken,
            came: it.came,
            mean_wait_s: it.waited_s.checked_div(it.came.into()),
            longest_wait_s: (it.came > 0).then_some(it.longest_s.into()),
        }
    }

    /// Returns the table of a report.
    pub fn table(all: &[Self]) -> String {
        let mut rows = table(&[
            "REGION",
            "LESSON",
            "BEGAN",
            ">SEATS",
            ">CAME",
            ">MEAN WAIT",
            ">LONGEST",
        ]);
        let wait = |it: Option<u64>| it.map_or("-".into(), |it| format!("{} s", thousands(it)));
        for it in all {
            rows.add_row([
                it.region.clone(),
                it.name.clone(),
                local_time(it.begins_unix_s, &it.zone),
                thousands(it.seats.into()),
                thousands(it.came.into()),
                wait(it.mean_wait_s),
                wait(it.longest_wait_s),
            ]);
        }
        rows.trim_fmt()
    }
}
