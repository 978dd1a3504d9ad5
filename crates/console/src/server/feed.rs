//! Polls the cluster for all open tabs together, and only while a tab asks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use admin::cluster::Cluster;
use admin::diagnosis::{
    GateRelease, Holdback, Needs, Observer, Outcome, Problem, Report, Status, Survey, diagnose,
};
use admin::failure::Failure;
use admin::output::json;
use admin::output::limits::RegionLimits;
use admin::output::pools::{Pool, Pools};
use admin::week::Week;
use api::v1;
use jiff::Timestamp;

use serde::Serialize;
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

use super::demo::Demo;
use super::marks::{Mark, marks};
use super::rights::Rights;
use super::timeline::{Lines, Timeline};
use crate::words::region_names;

/// Shortest time between two polls.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// On a fast link a call fails after this time, so that the page soon shows what it can.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Longest time that a page waits for a poll. It then gets the last picture, and so can tell slow
/// nodes from a console that hangs.
const PATIENCE: Duration = Duration::from_secs(1);
/// A longer time between two polls means that no tab was open. Browsers wake a hidden one each minute.
const UNWATCHED: Duration = Duration::from_secs(90);
/// Length of the lines, in milliseconds: three hours.
const LINES_MS: i64 = 3 * 60 * 60 * 1_000;

/// Picture of the cluster for the page.
#[derive(Serialize)]
struct Picture<'a> {
    unix_ms: i64,
    /// Whether `budget` has the figures of `unix_ms`.
    is_current: bool,
    /// The time of the figures in `budget`. Null if no node knows it.
    figures_unix_ms: Option<i64>,
    /// When the nodes last renewed leases. Null if that is not known.
    renewed_unix_ms: Option<i64>,
    /// How long the first leases last without a renewal. Null without a lease.
    lease_ms: Option<u64>,
    rights: Vec<Rights>,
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

/// Returns how long a holder uses a lease of this pool, if the pool has any.
fn lease_ms(pool: &Pool) -> Option<u64> {
    let margin_ms = pool.ttl_ms.saturating_mul(pool.drift_ppm.into()) / 1_000_000;
    (pool.leases > 0).then(|| pool.ttl_ms.saturating_sub(margin_ms))
}

/// The state of a cluster for all open tabs.
pub struct Feed {
    pub cluster: Cluster,
    demo: Option<Demo>,
    polled: Mutex<Polled>,
    /// The last picture as JSON, and when it was made.
    picture: watch::Sender<Option<(Arc<str>, Instant)>>,
    /// Whether something has changed since the last poll began.
    is_expired: AtomicBool,
}

struct Polled {
    survey: Survey,
    /// The budget's revision and the leader's term when the audit trail was read last.
    audited: Option<(u64, u64)>,
    /// The last state; the nodes may have stopped answering since.
    status: Status,
    outcome: Outcome,
    /// The console's role as the leader has last named it; `Some(None)` for an admin.
    caller: Option<Option<v1::AccessEntry>>,
    figures_unix_ms: Option<i64>,
    renewed_unix_ms: Option<i64>,
    timeline: Timeline,
}

impl Feed {
    pub fn new(cluster: Cluster, demo: Option<Demo>) -> Self {
        let speed = demo.as_ref().map_or(1, |demo| demo.speed.cast_signed());
        let polled = Polled {
            survey: Survey::new(cluster.clone().with_usual_timeout(TIMEOUT)),
            audited: None,
            status: Status::default(),
            outcome: Outcome::default(),
            caller: None,
            figures_unix_ms: None,
            renewed_unix_ms: None,
            timeline: Timeline::new(LINES_MS / speed.max(1)),
        };
        Self {
            cluster,
            demo,
            polled: Mutex::new(polled),
            picture: watch::Sender::new(None),
            is_expired: AtomicBool::new(false),
        }
    }

    /// Returns what the page shows, as JSON, and its age.
    pub async fn picture(self: Arc<Self>) -> Result<(Arc<str>, Duration), Failure> {
        let last = self.picture.subscribe();
        let mut poll = tokio::spawn(async move { self.poll().await });
        let polled = match timeout(PATIENCE, &mut poll).await {
            Ok(polled) => polled,
            Err(_) if last.borrow().is_some() => Ok(Ok(())),
            Err(_) => poll.await,
        };
        polled.map_err(|why| Failure::operation(format!("the poll has failed: {why}")))??;
        let last = last.borrow().clone();
        let last = last.map(|(picture, at)| (picture, at.elapsed()));
        last.ok_or_else(|| Failure::operation("the poll has made no picture"))
    }

    /// Makes a new picture, unless the last one is recent. Callers at the same time share one poll.
    async fn poll(&self) -> Result<(), Failure> {
        let mut polled = self.polled.lock().await;
        let age = self.picture.borrow().as_ref().map(|it| it.1.elapsed());
        let is_expired = self.is_expired.swap(false, Ordering::Relaxed);
        if !is_expired && age.is_some_and(|it| it < POLL_INTERVAL) {
            return Ok(());
        }
        // The nodes may have worked while no tab was open.
        if age > Some(UNWATCHED) {
            polled.renewed_unix_ms = None;
        }
        let problems = polled.poll(&self.cluster).await;
        let problems = polled.outcome.refine(problems);
        let pools = polled.status.budget.iter().flat_map(|it| &it.pools);
        let rights = |pool| Some(Rights::new(pool, polled.caller.as_ref()?.as_ref()));
        let picture = json(&Picture {
            unix_ms: Timestamp::now().as_millisecond(),
            is_current: polled.status.is_current(),
            figures_unix_ms: polled.figures_unix_ms,
            renewed_unix_ms: polled.renewed_unix_ms,
            lease_ms: pools.clone().filter_map(lease_ms).min(),
            rights: pools.filter_map(rights).collect(),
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
        // Later than the start of the poll, so that a slow cluster is polled less often.
        self.picture
            .send_replace(Some((picture.into(), Instant::now())));
        Ok(())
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
    pub fn expire(&self) {
        self.is_expired.store(true, Ordering::Relaxed);
    }

    /// Polls even while no tab is open.
    pub async fn keep_polling(&self) {
        loop {
            if let Err(failure) = self.poll().await {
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
                (self.status.stale, self.status.commits) = (true, false);
                self.timeline.interrupt();
                self.status.gates.clear();
                self.outcome = Outcome::default();
                for node in &mut self.status.nodes {
                    node.reachable = false;
                }
                let error = failure.to_string();
                return vec![Problem::Unreachable { error }];
            }
        };
        let now = Timestamp::now().as_millisecond();
        self.outcome = self.survey.outcome(&status).await;
        if self.outcome.unheard_gates.is_some() {
            self.caller = Some(self.outcome.caller.clone());
        }
        if !status.is_current() {
            // Old figures don't say who waits now, so the problems are those of the nodes.
            let offered = status.budget.take();
            let problems = diagnose(&status);
            let known = self.status.budget.take();
            // A node that was cut off earlier knows less than the last poll did.
            let is_newer = known.is_none() || status.applied_unix_ms > self.figures_unix_ms;
            let time_ms = |it: &Option<Pools>| it.as_ref().map(|it| it.cluster_time_ms);
            status.budget = if is_newer && time_ms(&offered) > time_ms(&known) {
                self.figures_unix_ms = status.applied_unix_ms;
                offered
            } else {
                known
            };
            self.renewed_unix_ms = self.renewed_unix_ms.max(status.applied_unix_ms);
            self.status = status;
            self.timeline.interrupt();
            return problems;
        }
        self.status = status;
        (self.figures_unix_ms, self.renewed_unix_ms) = (Some(now), Some(now));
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
