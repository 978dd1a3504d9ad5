//! `LessonService`, and the seats that gates ask for.

mod verdict;

use api::v1::{self, SeatOutcome, lesson_service_server::LessonService};
use calendar::lessons::{self, Phase};
use quota::limits::MAX_LESSON_EDITS;
use quota::{Attend, Attendance, Command, LessonEdit, Refusal, SetLessons, Turnouts, seated_class};
use tonic::{Request, Response, Status};

use super::context::Context;
use super::edits::aside;
use crate::access::Caller;
use crate::wall_clock::unix_time_s;
use verdict::Judge;

/// The service.
pub(crate) struct Lessons(pub Context);

#[tonic::async_trait]
impl LessonService for Lessons {
    async fn set_lessons(
        &self,
        request: Request<v1::SetLessonsRequest>,
    ) -> Result<Response<v1::SetLessonsResponse>, Status> {
        self.0.at_leader(request, set).await
    }

    async fn list_lessons(
        &self,
        request: Request<v1::ListLessonsRequest>,
    ) -> Result<Response<v1::ListLessonsResponse>, Status> {
        self.0.at_leader(request, list).await
    }
}

async fn set(
    context: Context,
    caller: Caller,
    message: v1::SetLessonsRequest,
) -> Result<v1::SetLessonsResponse, Status> {
    // The verdict must hold until the last part, and the state stages one change at a time.
    let _only_change = context.lesson_changes.lock().await;
    context.barrier().await?;
    let (pool, is_dry) = (message.pool.clone(), message.dry_run);
    let judge = context.read(&caller, |state| {
        let role = context.operator(state, &caller, "change lessons")?;
        state.knows(&part(&pool, (String::new(), Vec::new()), 0, true))?;
        Judge::new(state, &pool, role.cloned(), unix_time_s())
    })?;
    let (results, edits) = aside(move || Ok(judge.verdict(message.edits))).await?;
    let mut parts = Vec::new();
    for (region, edits) in edits.into_iter().filter(|_| !is_dry) {
        let mut edits = edits.into_iter().peekable();
        while edits.peek().is_some() {
            parts.push((
                region.clone(),
                edits.by_ref().take(MAX_LESSON_EDITS).collect(),
            ));
        }
    }
    let count = parts.len();
    for (nth, it) in parts.into_iter().enumerate() {
        context
            .propose(&caller, part(&pool, it, nth, nth + 1 == count))
            .await?;
    }
    context.lessons.look(&context.replica).await;
    Ok(v1::SetLessonsResponse { results })
}

fn part(
    pool: &str,
    (region, edits): (String, Vec<LessonEdit>),
    nth: usize,
    is_last: bool,
) -> Command {
    let (pool, part) = (pool.into(), nth.try_into().unwrap_or(u32::MAX));
    Command::SetLessons(Box::new(SetLessons {
        pool,
        region,
        part,
        is_last,
        edits,
    }))
}

async fn list(
    context: Context,
    caller: Caller,
    message: v1::ListLessonsRequest,
) -> Result<v1::ListLessonsResponse, Status> {
    context.barrier().await?;
    let regions = context.read(&caller, |state| {
        let pool = &message.pool;
        let timetable = state
            .timetable(pool)
            .ok_or_else(|| Refusal::NoSuchPool { pool: pool.clone() })?;
        let all = state.lessons(pool).into_iter().zip(timetable.regions);
        let meant =
            all.filter(|it| message.regions.is_empty() || message.regions.contains(&it.1.name));
        let since_s = message.from_unix_s.unwrap_or(i64::MAX);
        Ok(Vec::from_iter(meant.map(|(it, own)| {
            (it.lessons, state.turnouts((pool, &own.name), since_s), own)
        })))
    })?;
    aside(move || {
        let all = regions
            .into_iter()
            .map(|(lessons, turnouts, own)| v1::RegionLessons {
                zone: own.zone.clone().unwrap_or_default(),
                region: own.name,
                ..select(&message, (&lessons, own.zone.as_deref()), turnouts)
            });
        let regions = all
            .filter(|it| !(it.lessons.is_empty() && it.turnouts.is_empty()))
            .collect();
        Ok(v1::ListLessonsResponse { regions })
    })
    .await
}

fn select(
    filter: &v1::ListLessonsRequest,
    (all, zone): (&quota::Lessons, Option<&str>),
    turnouts: Turnouts,
) -> v1::RegionLessons {
    let (key, until_s) = (
        input::name::key(&filter.name),
        filter.until_unix_s.unwrap_or(i64::MAX),
    );
    let is_named = |name: &str| key.is_empty() || input::name::key(name).contains(&key);
    let from_s = filter.from_unix_s.unwrap_or(0).max(0);
    let lasts = |it: &quota::Lesson| match (filter.from_unix_s, filter.until_unix_s) {
        (None, None) => true,
        _ => lessons::next(it, zone, from_s).is_some_and(|it| it.0 < until_s),
    };
    let turnouts_from_unix_s = turnouts.from_s;
    let turnouts = turnouts.into_list().into_iter();
    let turnouts = turnouts.filter(|it| {
        it.ends_s > from_s
            && it.begins_s < until_s.saturating_add(lessons::EARLY_S)
            && is_named(&it.name)
    });
    v1::RegionLessons {
        lessons: all
            .iter()
            .filter(|it| is_named(&it.name) && lasts(it))
            .map(Into::into)
            .collect(),
        turnouts: turnouts.map(Into::into).collect(),
        turnouts_from_unix_s,
        ..Default::default()
    }
}

/// Gives the user of a code a seat, or notes that they are in.
pub(super) async fn attend(
    context: Context,
    caller: Caller,
    message: v1::AttendLessonRequest,
) -> Result<v1::AttendLessonResponse, Status> {
    let (now_s, mut answer) = (unix_time_s(), v1::AttendLessonResponse::default());
    let attend = |step| {
        let (pool, region) = (message.pool.as_str().into(), message.region.as_str().into());
        Command::Attend(Box::new(Attend {
            pool,
            region,
            code_hash: message.code_hash,
            seat: message.seat,
            now_s,
            step,
        }))
    };
    context.catch_up().await?;
    let mut proposal = context
        .prepare(&caller, attend(Attendance::Enters(message.person)))
        .await?;
    let found = context.replica.with_state(|state| {
        let (lesson, zone) = state.lesson((&message.pool, &message.region), message.code_hash)?;
        answer.class = seated_class(&lesson.class);
        Some(lessons::phase(lesson, zone, now_s))
    });
    let outcome = match found {
        None => SeatOutcome::Unknown,
        Some(Phase::Over) => SeatOutcome::Over,
        Some(Phase::Early(from_s)) => {
            answer.unix_s = from_s;
            SeatOutcome::Early
        }
        Some(Phase::Runs(begins_s, ends_s)) => {
            answer.unix_s = ends_s;
            if !message.has_entered {
                proposal.command = attend(Attendance::Takes(begins_s, ends_s));
            }
            match context
                .replica
                .propose(proposal)
                .await
                .map_err(|it| context.request_failed(it))?
            {
                Ok(_) => SeatOutcome::Seated,
                Err(Refusal::TooMany { .. }) => SeatOutcome::Full,
                Err(refusal) => return Err(context.refused(&caller, &refusal)),
            }
        }
    };
    answer.set_outcome(outcome);
    Ok(answer)
}
