//! Sets slots aside for lessons, by the leader's wall clock.

use std::collections::BTreeMap;
use std::sync::Arc;

use calendar::Calendar;
use calendar::lessons::{Agenda, Hours};
use futures_util::future::join_all;
use quota::{Command, FollowLessons, Forecast, Lessons, RegionLessons, State, Timetable};
use tokio::sync::Mutex;

use crate::raft::{Replica, blocking};
use crate::wall_clock::unix_time_s;

/// The leader's care for the lessons. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Planner(Arc<Mutex<(i64, BTreeMap<String, Plans>)>>);

/// By the names of a pool's regions.
type Plans = BTreeMap<String, Plan>;

#[derive(Debug, Default)]
struct Plan {
    /// The agenda's inputs: the lessons, the budget's revision, and a closure.
    source: (Arc<Lessons>, u64, bool),
    agenda: Agenda,
}

impl Planner {
    /// Like [`Planner::look`], at most once a second.
    pub async fn tick(&self, replica: &Replica) {
        if self.0.lock().await.0 != unix_time_s() {
            self.look(replica).await;
        }
    }

    /// Proposes what differs from the lessons' needs. The lock keeps the proposals in order.
    pub async fn look(&self, replica: &Replica) {
        let (last_s, pools) = &mut *self.0.lock().await;
        let (now_s, mut known) = (unix_time_s(), std::mem::take(pools));
        *last_s = now_s;
        if !replica.is_up_to_date() {
            return;
        }
        let names =
            replica.with_state(|it| Vec::from_iter(it.pools_with_lessons().map(String::from)));
        for name in names {
            let plans = known.remove(&name).unwrap_or_default();
            let read = replica.with_state(|state| read(state, &name, &plans, now_s));
            let cluster_s = replica
                .with_state(|it| replica.time_ms(it) / 1_000)
                .try_into()
                .unwrap_or(u32::MAX);
            let forecast = replica.forecasts().of(&name);
            let pool = name.clone();
            let Ok((plans, due)) =
                blocking(move || Ok(plan(&pool, read, plans, (&forecast, cluster_s), now_s))).await
            else {
                continue;
            };
            pools.insert(name, plans);
            // The next look repeats what fails.
            join_all(due.into_iter().map(|it| {
                replica.propose(quota::Proposal::from(Command::FollowLessons(Box::new(it))))
            }))
            .await;
        }
    }
}

/// A pool's regions, the budget's revision, and its timetable if an agenda is out of date.
type Read = (Vec<RegionLessons>, u64, Option<Timetable>);

fn read(state: &State, pool: &str, plans: &Plans, now_s: i64) -> Read {
    let (regions, revision) = (state.lessons(pool), state.revision());
    let serves = |it: &RegionLessons| {
        plans
            .get(&it.region)
            .is_some_and(|own| own.serves(it, revision, now_s))
    };
    let timetable = (!regions.iter().all(serves)).then(|| state.timetable(pool));
    (regions, revision, timetable.flatten())
}

fn plan(
    pool: &str,
    (regions, revision, timetable): Read,
    mut known: Plans,
    (forecast, cluster_s): (&Forecast, u32),
    now_s: i64,
) -> (Plans, Vec<FollowLessons>) {
    let timetable = timetable.unwrap_or_default();
    let (calendar, mut plans, mut due) = (Calendar::of(&timetable), Plans::new(), Vec::new());
    for (at, it) in regions.into_iter().enumerate() {
        let mut plan = known.remove(&it.region).unwrap_or_default();
        if let Some(own) = timetable
            .regions
            .get(at)
            .filter(|_| !plan.serves(&it, revision, now_s))
        {
            let hours = Hours::new((&timetable, &calendar), &it.region, it.is_closed, now_s);
            plan.agenda = Agenda::new(
                (&it.lessons, own.zone.as_deref()),
                &hours,
                timetable.session_s,
                now_s,
            );
            plan.source = (Arc::clone(&it.lessons), revision, it.is_closed);
        }
        let turnover = forecast.turnover(&it.region, cluster_s);
        due.extend(it.follow(pool, &plan.agenda.seats(&turnover, now_s), now_s));
        plans.insert(it.region, plan);
    }
    (plans, due)
}

impl Plan {
    fn serves(&self, it: &RegionLessons, revision: u64, now_s: i64) -> bool {
        let (lessons, made_at, was_closed) = &self.source;
        Arc::ptr_eq(lessons, &it.lessons)
            && (*made_at, *was_closed) == (revision, it.is_closed)
            && self.agenda.serves(now_s)
    }
}
