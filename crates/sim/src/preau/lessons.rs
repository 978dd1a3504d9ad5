//! The lessons of a scenario: their seats, and the leader's care for them.

use calendar::Calendar;
use calendar::lessons::{Agenda, Hours};
use quota::{Attend, Attendance, Command, Lesson, LessonCode, LessonEdit, SetLessons, When};

use super::coordinator::{Coordinator, POOL, wall_s};
use crate::run::{Run, Stage};
use crate::scenario::Lessons;

/// One lesson stands for all that begin together in a region: the allocator knows only their sum.
#[derive(Debug, Default)]
pub struct Timetable {
    plans: Vec<Agenda>,
    /// Pupils who have shown their code, and wait.
    waiting: Vec<u32>,
}

impl Timetable {
    /// Books the lessons.
    pub fn new(cluster: &mut Coordinator, run: &Run<'_>) -> Self {
        let Some(lessons) = &run.scenario.lessons else {
            return Self::default();
        };
        let classes = run.scenario.classes();
        for (region, users) in run.scenario.region.iter().zip(&run.users.by_region) {
            let mut pupils = std::collections::BTreeMap::<_, u32>::new();
            for user in users.users.clone().filter(|it| is_pupil(run, *it)) {
                *pupils.entry(begins_s(run, lessons, user)).or_default() += 1;
            }
            let edits = pupils.into_iter().map(|(unix_s, pupils)| {
                LessonEdit::Set(Box::new(Lesson {
                    name: unix_s.to_string().into(),
                    when: When::At { unix_s },
                    duration_s: lessons.lasts_s,
                    seats: (f64::from(pupils) / (1.0 - lessons.absent)).ceil() as u32,
                    class: classes[classes.len() - 2].name.as_str().into(),
                    code: Some(LessonCode {
                        hash: unix_s.cast_unsigned(),
                        text: "".into(),
                    }),
                    is_national: true,
                    lasts_s: (0, quota::NEVER),
                }))
            });
            let set = SetLessons {
                pool: POOL.into(),
                region: region.name.clone(),
                part: 0,
                is_last: true,
                edits: edits.collect(),
            };
            let outcome = cluster.apply(0, Command::SetLessons(set.into()));
            debug_assert!(matches!(outcome, Some(Ok(_))), "{outcome:?}");
        }
        Self {
            plans: vec![Default::default(); run.scenario.region.len()],
            waiting: Vec::new(),
        }
    }

    /// Lets a pupil show their code.
    pub fn arrive(&mut self, cluster: &mut Coordinator, run: &Run<'_>, user: u32) {
        if let Some(lessons) = run
            .scenario
            .lessons
            .as_ref()
            .filter(|_| is_pupil(run, user))
        {
            let begins_s = begins_s(run, lessons, user);
            attend(
                cluster,
                run,
                user,
                Attendance::Takes(begins_s, begins_s + i64::from(lessons.lasts_s)),
            );
            self.waiting.push(user);
        }
    }

    /// Does what the gates and the leader do each second.
    pub fn second(&mut self, cluster: &mut Coordinator, run: &Run<'_>) {
        if self.plans.is_empty() || run.now < cluster.lost_until {
            return;
        }
        for user in self
            .waiting
            .extract_if(.., |it| run.stage(*it) != Stage::Waiting)
        {
            if run.stage(user) == Stage::Seated {
                attend(cluster, run, user, Attendance::Enters(None));
            }
        }
        let now_s = wall_s(run.now);
        for (it, agenda) in cluster.state.lessons(POOL).into_iter().zip(&mut self.plans) {
            if !agenda.serves(now_s) {
                let pool = cluster.state.timetable(POOL).unwrap_or_default();
                let calendar = Calendar::of(&pool);
                let hours = Hours::new((&pool, &calendar), &it.region, it.is_closed, now_s);
                *agenda = Agenda::new((&it.lessons, None), &hours, pool.session_s, now_s);
            }
            let turnover = cluster
                .forecast
                .turnover(&it.region, Coordinator::cluster_s(run.now));
            if let Some(follow) = it.follow(POOL, &agenda.seats(&turnover, now_s), now_s) {
                cluster.apply(run.now, Command::FollowLessons(follow.into()));
            }
        }
    }
}

fn is_pupil(run: &Run<'_>, user: u32) -> bool {
    usize::from(run.class(user)) == run.scenario.class.len().max(1)
}

/// Returns when a pupil's lesson begins, by the wall clock.
fn begins_s(run: &Run<'_>, lessons: &Lessons, user: u32) -> i64 {
    let morning = run.users.by_region[run.region(user)].begins;
    let came_s = f64::from(run.users.arrival[user as usize] - morning) / 1e3;
    wall_s(morning) + lessons.start_for(run.scenario, came_s) as i64
}

fn attend(cluster: &mut Coordinator, run: &Run<'_>, user: u32, step: Attendance) {
    let code_hash = run
        .scenario
        .lessons
        .as_ref()
        .map_or(0, |it| begins_s(run, it, user).cast_unsigned());
    let region = run.scenario.region[run.region(user)].name.as_str().into();
    let it = Attend {
        pool: POOL.into(),
        region,
        code_hash,
        seat: user.into(),
        now_s: wall_s(run.now),
        step,
    };
    cluster.apply(run.now, Command::Attend(it.into()));
}
