//! Polls the cluster for all open tabs together, and only while a tab asks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use admin::cluster::Cluster;
use admin::diagnosis::{
    GateRelease, Holdback, Needs, Observer, Outcome, Problem, Report, Status, Survey, diagnose,
};
use admin::failure::Failure;
use admin::output::json;
use admin::output::limits::RegionLimits;
use admin::week::Week;
use api::v1;
use jiff::Timestamp;

use serde::Serialize;
use tokio::sync::Mutex;

use super::demo::Demo;
use super::marks::{Mark, marks};
use super::timeline::{Lines, Timeline};
use crate::words::region_names;

/// Shortest time between two polls.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// On a fast link a call fails after this time, so that the page soon shows what it can.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Length of the lines, in milliseconds: three hours.
const LINES_MS: i64 = 3 * 60 * 60 * 1_000;

/// Picture of the cluster for the page.
#[derive(Serialize)]
struct Picture<'a> {
    unix_ms: i64,
    /// When `budget` was last read from the leader. 0 for never.
    fresh_unix_ms: i64,
    /// The most urgent first.
    problems: Vec<Mendable<'a>>,
    /// The regions' symptoms, and the gates' own problems.
    reports: &'a [Report],
    /// Whether the leader has looked for them.
    is_checked: bool,
    observers: &'a [Observer],
    releases: &'a [GateRelease],
    limits: &'a [RegionLimits],
    holdbacks: Vec<Holdback>,
    #[serde(flatten)]
    status: &'a Status,
    /// Events of the last hours, oldest first.
    marks: &'a [Mark],
    /// Real names of the régions of France, by their names in the budget.
    region_names: &'a BTreeMap<&'a str, String>,
    /// The coming week of each pool that has a calendar or bookings.
    weeks: Vec<Week>,
    demo: Option<&'a Demo>,
}

/// A problem with the command that mends it.
#[derive(Serialize)]
struct Mendable<'a> {
    #[serde(flatten)]
    problem: &'a Problem,
    command: Option<String>,
    /// Whom to ask, if the console's own role may not give the command.
    ask: Option<Needs>,
}

impl<'a> Mendable<'a> {
    fn new(problem: &'a Problem, outcome: &Outcome) -> Self {
        let ask = |needs: Needs| needs.unless_met_by(outcome.caller.as_ref());
        Self {
            problem,
            command: problem.command(),
            ask: problem.needs().and_then(ask),
        }
    }
}

fn weeks(status: &Status, limits: &[RegionLimits]) -> Vec<Week> {
    let bookings = limits
        .iter()
        .map(|it| ((&it.pool, &it.region), &*it.bookings));
    let bookings = std::collections::BTreeMap::from_iter(bookings);
    let has_booked = |pool: &str| {
        limits
            .iter()
            .any(|it| it.pool == pool && !it.bookings.is_empty())
    };
    let pools = status.budget.iter().flat_map(|budget| &budget.pools);
    let weeks = pools
        .filter(|pool| !pool.calendar.is_empty() || has_booked(&pool.name))
        .map(|pool| {
            let regions = pool.regions.iter().map(|it| {
                let bookings = bookings.get(&(&pool.name, &it.name)).copied();
                (&*it.name, &*it.zone, bookings.unwrap_or_default())
            });
            // An entry that came too late has neither time.
            let entries = pool
                .calendar
                .iter()
                .filter(|it| it.last_unix_s.or(it.next_unix_s).is_some());
            let entries = entries.map(|it| &it.message);
            let host_of = |region: &str| Some(pool.host_of(region)?.name.clone());
            Week::new(
                &pool.name,
                regions,
                (entries, host_of),
                Timestamp::now().as_second(),
            )
        });
    weeks.collect()
}

/// The state of a cluster for all open tabs.
pub struct Feed {
    pub cluster: Cluster,
    demo: Option<Demo>,
    polled: Mutex<Polled>,
}

struct Polled {
    survey: Survey,
    at: Option<Instant>,
    /// The budget's revision and the leader's term when the audit trail was read last.
    audited: Option<(u64, u64)>,
    /// The last state; the nodes may have stopped answering since.
    status: Status,
    outcome: Outcome,
    fresh_unix_ms: i64,
    timeline: Timeline,
    picture: Arc<str>,
}

impl Feed {
    pub fn new(cluster: Cluster, demo: Option<Demo>) -> Self {
        let speed = demo.as_ref().map_or(1, |demo| demo.speed.cast_signed());
        let polled = Polled {
            survey: Survey::new(cluster.clone().with_usual_timeout(TIMEOUT)),
            at: None,
            audited: None,
            status: Status::default(),
            outcome: Outcome::default(),
            fresh_unix_ms: 0,
            timeline: Timeline::new(LINES_MS / speed.max(1)),
            picture: Arc::from(""),
        };
        Self {
            cluster,
            demo,
            polled: Mutex::new(polled),
        }
    }

    /// Returns what the page shows, as JSON. Callers at the same time share one poll.
    pub async fn picture(&self) -> Result<Arc<str>, Failure> {
        let mut polled = self.polled.lock().await;
        if polled.at.is_none_or(|at| at.elapsed() >= POLL_INTERVAL) {
            let problems = polled.poll(&self.cluster).await;
            let problems = polled.outcome.refine(problems);
            // Later than the start of the poll, so that a slow cluster is polled less often.
            polled.at = Some(Instant::now());
            let picture = json(&Picture {
                unix_ms: Timestamp::now().as_millisecond(),
                fresh_unix_ms: polled.fresh_unix_ms,
                problems: problems
                    .iter()
                    .map(|it| Mendable::new(it, &polled.outcome))
                    .collect(),
                reports: &polled.outcome.reports,
                is_checked: polled.outcome.unheard_gates.is_some(),
                observers: &polled.outcome.observers,
                releases: &polled.outcome.releases,
                limits: &polled.outcome.limits,
                holdbacks: Holdback::all(&polled.status),
                status: &polled.status,
                marks: &polled.timeline.marks,
                region_names: region_names(),
                weeks: weeks(&polled.status, &polled.outcome.limits),
                demo: self.demo.as_ref(),
            })?;
            polled.picture = picture.into();
        }
        Ok(Arc::clone(&polled.picture))
    }

    /// Returns the last hours of a pool, or of one of its regions.
    pub async fn lines(&self, pool: &str, region: Option<&str>) -> Lines {
        let now = Timestamp::now().as_millisecond();
        let gap = self.polled.lock().await.timeline.gap(now);
        // Long histories take a while. The picture need not wait for them.
        let minutes = match gap {
            Some(from) => self.cluster.history("", from / 1_000, 0).await.ok(),
            None => None,
        };
        let mut polled = self.polled.lock().await;
        if let Some(minutes) = minutes {
            polled.timeline.fill(&minutes);
        }
        polled.timeline.lines(now, pool, region)
    }

    /// Makes the next caller of [`Feed::picture`] poll, because something has changed.
    pub async fn expire(&self) {
        self.polled.lock().await.at = None;
    }

    /// Polls even while no tab is open.
    pub async fn keep_polling(&self) {
        loop {
            if let Err(failure) = self.picture().await {
                tracing::debug!(%failure, "the console can't poll");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Polled {
    /// Reads the cluster's state, and returns what is wrong.
    async fn poll(&mut self, cluster: &Cluster) -> Vec<Problem> {
        let mut status = match self.survey.take().await {
            Ok(status) => status,
            Err(failure) => {
                self.status.stale = true;
                self.status.gates.clear();
                self.outcome = Outcome::default();
                for node in &mut self.status.nodes {
                    node.reachable = false;
                }
                let error = failure.to_string();
                return vec![Problem::Unreachable { error }];
            }
        };
        if status.budget.is_none() {
            status.budget = self.status.budget.take();
            status.stale = true;
        }
        self.outcome = self.survey.outcome(&status).await;
        self.status = status;
        if self.status.stale {
            return diagnose(&self.status);
        }
        let now = Timestamp::now().as_millisecond();
        self.fresh_unix_ms = now;
        if let Some(budget) = &self.status.budget {
            self.timeline.add(now, budget);
            // Each change that the lines mark has a new revision or a new term.
            let audited = Some((budget.revision, self.status.term()));
            if self.audited != audited {
                let since = self.timeline.begin(now).try_into().unwrap_or(0);
                let filter = v1::ListAuditRequest {
                    since_unix_ms: since,
                    ..v1::ListAuditRequest::default()
                };
                // Viewers may not read the audit trail. Their lines have no marks.
                if let Ok(records) = cluster.audit(filter).await {
                    self.timeline.marks = marks(records);
                }
                self.audited = audited;
            }
        }
        diagnose(&self.status)
    }
}
