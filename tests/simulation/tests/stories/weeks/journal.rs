//! The pages and command output of a week. The checkers read nothing else.

use std::time::Duration;

use serde_json::Value;
use simulation::country::report;
use testkit::Ran;

use super::budget_file::BEFORE_SCHOOL;
use super::steps::Step;
use super::users::Habit;

/// Returns the seconds since the story began. Setting the clocks doesn't change it.
pub fn now_s() -> f64 {
    Duration::from_nanos(simulation::system_calls::now_ns()).as_secs_f64()
}

pub struct Journal {
    pub events: Vec<Event>,
    pub visits: Vec<Visit>,
}

/// A step, and what the admin saw around it.
pub struct Event {
    pub step: Step,
    pub before: View,
    pub after: View,
    /// The operator, and their command.
    pub command: Option<(&'static str, Ran)>,
    /// The dry run of a file, or the console's preview.
    pub dry_run: Option<Ran>,
    /// The number in the console's "room for N people".
    pub room: Option<u64>,
    /// At the end of a day, `preau report` on that day.
    pub report: Option<Value>,
    /// The last column of the events on that report's page.
    pub actors: Vec<String>,
}

/// The output of the admin's read-only commands at one time.
#[derive(Debug, Clone)]
pub struct View {
    pub at_s: f64,
    pub unix_s: i64,
    pub pool: Value,
    /// With the lessons.
    pub bookings: Vec<Value>,
    pub roles: Vec<Value>,
    /// The audit trail, newest first.
    pub records: Vec<Value>,
}

/// A user's visit, by the answers that their browser got.
#[derive(Debug, Clone)]
pub struct Visit {
    pub region: &'static str,
    pub habit: Habit,
    /// Whether the user has the code of a lesson that begins as they arrive.
    pub is_pupil: bool,
    pub arrived_s: f64,
    /// When a gate first answered.
    pub queued_s: Option<f64>,
    /// Whether the user came before an opening, where a lot decides the order.
    pub is_in_lottery: bool,
    /// Each time that the page said to wait, with the users who were ahead.
    pub waits: Vec<(f64, Option<u64>)>,
    /// The portal's first answer, and the last time that the session was open.
    pub in_s: Option<(f64, f64)>,
    /// When a gate confirmed the logout.
    pub left_s: Option<f64>,
}

impl Visit {
    pub fn new(region: &'static str, habit: Habit, is_pupil: bool) -> Self {
        Self {
            region,
            habit,
            is_pupil,
            arrived_s: now_s(),
            queued_s: None,
            is_in_lottery: false,
            waits: Vec::new(),
            in_s: None,
            left_s: None,
        }
    }

    pub fn entered_s(&self) -> Option<f64> {
        self.in_s.map(|it| it.0)
    }

    pub fn is_in_at(&self, at_s: f64) -> bool {
        self.in_s
            .is_some_and(|(first_s, last_s)| (first_s..=last_s).contains(&at_s))
    }

    /// Returns the last time that the page said to wait.
    pub fn last_wait_s(&self) -> Option<f64> {
        self.waits.last().map(|it| it.0)
    }
}

impl View {
    pub async fn take() -> Self {
        let list = async |line, field: &str| items(&report(line).await[field]).to_vec();
        Self {
            pool: report("pool show ent").await,
            bookings: list("booking list", "bookings").await,
            roles: list("access list", "access").await,
            records: list("audit", "records").await,
            at_s: now_s(),
            unix_s: jiff::Timestamp::now().as_second(),
        }
    }

    /// Returns a region, or `Null` if there is none of this name.
    pub fn region(&self, name: &str) -> &Value {
        let region = items(&self.pool["regions"])
            .iter()
            .find(|it| it["name"] == name);
        region.unwrap_or(&Value::Null)
    }

    /// Whether all is open, and no operator has limited anything.
    pub fn is_usual(&self) -> bool {
        self.is_as_planned() && self.places().all(|it| it["mode"] == "open")
    }

    fn places(&self) -> impl Iterator<Item = &Value> {
        let within = items(&self.pool["regions"])
            .iter()
            .chain(items(&self.pool["hosts"]));
        within.chain([&self.pool])
    }

    /// Whether no operator has stopped or limited anything. The calendar may have closed a region.
    pub fn is_as_planned(&self) -> bool {
        let layers = &self.pool["layers"];
        self.places()
            .all(|it| it["mode"] == "open" || it["reason"] == BEFORE_SCHOOL)
            && items(&self.pool["overrides"]).is_empty()
            && layers["capacity_by_hand"].is_null()
    }
}

impl Journal {
    /// Returns the events that overlap a period.
    pub fn during(&self, from_s: f64, until_s: f64) -> impl Iterator<Item = &Event> {
        let events = self.events.iter();
        events.filter(move |it| it.before.at_s <= until_s && from_s <= it.after.at_s)
    }

    /// Returns every view that may have held in a period.
    pub fn views(&self, from_s: f64, until_s: f64) -> impl Iterator<Item = &View> {
        self.during(from_s, until_s)
            .flat_map(|it| [&it.before, &it.after])
    }

    /// Whether a machine was down in a period.
    pub fn has_fault(&self, from_s: f64, until_s: f64) -> bool {
        self.during(from_s, until_s)
            .any(|it| matches!(it.step, Step::GateCrash(..) | Step::LeaderCrash))
    }
}

/// Returns the items of a list, or none.
pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns a number, or 0.
pub fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}
