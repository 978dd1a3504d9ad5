//! The figures of a report, from the minutes that the nodes have recorded.

use admin::output::{table, thousands};
use quota::limits::MAX_SLOTS;
use serde::Serialize;

use crate::words::region_name;

/// The figures of a pool between two times.
#[derive(Debug, Default, Serialize)]
pub struct Figures {
    pub pool: String,
    /// First and last minute, in seconds since 1970.
    pub from_unix_s: i64,
    pub until_unix_s: i64,
    /// Minutes that no node has recorded.
    pub missing_minutes: u64,
    /// All users of the pool.
    pub total: Users,
    /// Mean part of the capacity that had a session while users waited, in percent. Null if no user waited.
    pub used_while_waiting_percent: Option<f64>,
    pub regions: Vec<Users>,
    pub classes: Vec<Users>,
    /// By time.
    pub minutes: Vec<Minute>,
}

/// Counts and waits of some of the users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Users {
    /// Name of their region or class; empty for all.
    pub name: String,
    /// Users who got in.
    pub admitted: u64,
    /// Users who left the queue before their turn.
    pub abandoned: u64,
    /// Most users who waited at the same time.
    pub most_waiting: u64,
    /// Longest wait at any time, in seconds.
    pub longest_wait_s: u64,
}

/// One minute of the pool, or of the report's region.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Minute {
    pub unix_s: i64,
    /// That of the whole pool.
    pub capacity: u64,
    /// The region's guaranteed slots, if the report leaves out other regions.
    #[serde(skip)]
    pub guarantee: Option<u64>,
    pub in_use: u64,
    pub waiting: u64,
    /// Mean wait that the gates told the users of this minute, in seconds. Null if no user had to wait.
    pub told_s: Option<f64>,
    /// Mean wait that came true for them, in seconds, to the minute. Null if no reading shows its end.
    pub waited_s: Option<f64>,
}

impl Minute {
    /// Returns the capacity, unless it is so high that every user gets in, or regions beyond the
    /// report share it.
    pub(crate) fn limit(&self) -> Option<u64> {
        Some(self.capacity).filter(|&slots| slots < MAX_SLOTS && self.guarantee.is_none())
    }
}

impl Figures {
    /// The figures by region, for the terminal.
    pub fn table(&self) -> String {
        let mut rows = table(&[
            "REGION",
            ">GOT IN",
            ">LEFT THE QUEUE",
            ">MOST WAITING",
            ">LONGEST WAIT",
        ]);
        let all = Users {
            name: "all".into(),
            ..self.total.clone()
        };
        for users in self.regions.iter().chain([&all]) {
            rows.add_row([
                region_name(&users.name).to_owned(),
                thousands(users.admitted),
                thousands(users.abandoned),
                thousands(users.most_waiting),
                format!("{} min", users.longest_wait_s.div_ceil(60)),
            ]);
        }
        rows.trim_fmt()
    }
}
