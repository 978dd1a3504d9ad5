//! Lessons, as operators read and change them.

mod occurrence;
pub mod timetable;

use api::v1::{self, LessonOutcome, lesson_edit::Edit};
use client::tokens::PassCode;
use quota::{BookedClass, Booking, Lesson, LessonCode, NEVER};

pub use occurrence::Occurrence;

use crate::cluster::Cluster;
use crate::failure::Failure;

/// The class of lessons that name none. `deploy/france.toml` has it.
pub const DEFAULT_CLASS: &str = "lessons";

/// The lessons that a list has of one region.
#[derive(Debug, Clone)]
pub struct Listed {
    pub region: String,
    /// Empty for Paris.
    pub zone: String,
    pub lessons: Vec<Lesson>,
    pub turnouts: Vec<v1::Turnout>,
    pub turnouts_from_s: i64,
}

impl Listed {
    pub fn zone(&self) -> Option<&str> {
        Some(&*self.zone).filter(|it| !it.is_empty())
    }
}

impl Cluster {
    /// Returns the lessons that match a filter.
    pub async fn lessons(&self, filter: &v1::ListLessonsRequest) -> Result<Vec<Listed>, Failure> {
        let regions = self.ask(filter).await?.regions;
        Ok(Vec::from_iter(regions.into_iter().map(|it| {
            Listed {
                region: it.region,
                zone: it.zone,
                lessons: it
                    .lessons
                    .into_iter()
                    .filter_map(|it| it.known(""))
                    .collect(),
                turnouts: it.turnouts,
                turnouts_from_s: it.turnouts_from_unix_s,
            }
        })))
    }

    /// Returns the lessons of a name, each with its region. Without regions, it looks in all.
    pub async fn lessons_named(
        &self,
        pool: &str,
        regions: Vec<String>,
        name: &str,
    ) -> Result<Vec<(String, Lesson)>, Failure> {
        let filter = v1::ListLessonsRequest {
            pool: pool.into(),
            regions,
            name: name.into(),
            ..Default::default()
        };
        Ok(Vec::from_iter(
            self.lessons(&filter).await?.into_iter().filter_map(|it| {
                let name = input::name::find(name, it.lessons.iter().map(|it| &*it.name))?;
                Some((
                    it.region.clone(),
                    it.lessons.iter().find(|it| it.name == name)?.clone(),
                ))
            }),
        ))
    }

    /// Makes all edits or none, and returns a result for each.
    pub async fn set_lessons(
        &self,
        pool: &str,
        edits: Vec<v1::LessonEdit>,
        dry_run: bool,
    ) -> Result<Vec<v1::LessonResult>, Failure> {
        let request = v1::SetLessonsRequest {
            pool: pool.into(),
            edits,
            dry_run,
        };
        // A second attempt would only wait for the first.
        Ok(self
            .clone()
            .with_longest_timeout()
            .ask(&request)
            .await?
            .results)
    }

    /// Makes one edit. Its refusal is the failure.
    pub async fn set_lesson(
        &self,
        pool: &str,
        edit: v1::LessonEdit,
    ) -> Result<v1::LessonResult, Failure> {
        let result = self
            .set_lessons(pool, vec![edit], false)
            .await?
            .pop()
            .unwrap_or_default();
        match result.outcome() {
            LessonOutcome::Refused => Err(Failure::operation(result.problem)),
            LessonOutcome::Over => Err(Failure::usage(
                "the lesson's time is over; expected one that is still to end",
            )),
            _ => Ok(result),
        }
    }
}

/// Returns the lesson that has a booking's name, times and slots.
pub fn of_booking(booking: Booking, class: &str, code: Option<LessonCode>) -> Lesson {
    Lesson {
        name: booking.name.into(),
        when: booking.when,
        duration_s: booking.duration_s,
        seats: booking.slots.unwrap_or(0).try_into().unwrap_or(u32::MAX),
        class: class.into(),
        code,
        is_national: false,
        lasts_s: (0, NEVER),
    }
}

/// Returns a lesson as a booking for its class.
pub fn as_booking(it: &Lesson) -> Booking {
    let booking = Booking::new(
        it.name.to_string(),
        it.when.clone(),
        it.duration_s,
        Some(it.seats.into()),
    );
    Booking {
        class: Some(BookedClass::new(&it.class, false)),
        ..booking
    }
}

pub fn new_code() -> Result<LessonCode, Failure> {
    let code = PassCode::random().map_err(|why| Failure::operation(why.to_string()))?;
    Ok(LessonCode {
        hash: code.hash(),
        text: code.to_string().into(),
    })
}

/// Returns the edit that sets a lesson. With `keeps_code`, its code counts only if it has had none.
pub fn setting(region: &str, lesson: &Lesson, keeps_code: bool) -> v1::LessonEdit {
    let code = lesson
        .code
        .as_ref()
        .map(|it| it.text.to_string())
        .unwrap_or_default();
    v1::LessonEdit {
        region: region.into(),
        edit: Some(Edit::Set(lesson.into())),
        code,
        keeps_code,
    }
}

pub fn removal(region: &str, name: &str) -> v1::LessonEdit {
    v1::LessonEdit {
        region: region.into(),
        edit: Some(Edit::Remove(name.into())),
        ..Default::default()
    }
}

/// Returns the link of a code. Browsers don't send a fragment, so no proxy can log it.
pub fn link(portal: &str, code: &str) -> String {
    let is_host = !portal.is_empty() && !portal.starts_with('/') && !portal.contains("://");
    let scheme = if is_host { "https://" } else { "" };
    format!(
        "{scheme}{}/preau/pass#code={code}",
        portal.trim_end_matches('/')
    )
}
