//! When lessons last, whether they fit, and how early their slots are set aside.

mod agenda;
mod fit;
mod hours;

use quota::{Lesson, NEVER, When};

pub use agenda::Agenda;
pub use fit::problems;
pub use hours::Hours;

use crate::recurrence::Rule;

/// A code works this long before its lesson begins, in seconds.
pub const EARLY_S: i64 = 120;
/// For this long after a weekly lesson, its code says that it is over, in seconds.
const OVER_S: i64 = 6 * 60 * 60;

/// The effect of a lesson's code at some time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// It works from this time on.
    Early(i64),
    /// It gives a seat in the occurrence with this start and end.
    Runs(i64, i64),
    /// Its lesson has ended.
    Over,
}

/// Returns the start and end of each occurrence that isn't over at a time. `zone` is the region's.
pub fn occurrences(
    lesson: &Lesson,
    zone: Option<&str>,
    (from_s, until_s): (i64, i64),
) -> Vec<(i64, i64)> {
    let Some(rule) = Rule::of(&lesson.when, zone) else {
        return Vec::new();
    };
    rule.periods(from_s, lesson.duration_s)
        .take_while(|it| it.0 < until_s)
        .collect()
}

/// Returns the present or next occurrence.
pub fn next(lesson: &Lesson, zone: Option<&str>, now_s: i64) -> Option<(i64, i64)> {
    Rule::of(&lesson.when, zone)?
        .periods(now_s, lesson.duration_s)
        .next()
}

/// Returns what a lesson's code does now.
pub fn phase(lesson: &Lesson, zone: Option<&str>, now_s: i64) -> Phase {
    let has_just_ended = || next(lesson, zone, now_s - OVER_S).is_some_and(|it| it.1 <= now_s);
    match next(lesson, zone, now_s) {
        Some((begins_s, ends_s)) if begins_s.saturating_sub(EARLY_S) <= now_s => {
            Phase::Runs(begins_s, ends_s)
        }
        Some((begins_s, _)) if !has_just_ended() => Phase::Early(begins_s - EARLY_S),
        _ => Phase::Over,
    }
}

/// Returns when the last occurrence ends.
pub fn last_end(lesson: &Lesson, zone: Option<&str>) -> i64 {
    let last_s = match &lesson.when {
        When::At { unix_s } => Some(*unix_s),
        when => match when.dates().and_then(|it| it.until) {
            // Two days more, for any time zone.
            Some(day) => Rule::of(when, zone).and_then(|it| it.last((i64::from(day) + 2) * 86_400)),
            None => return NEVER,
        },
    };
    last_s.unwrap_or(0).saturating_add(lesson.duration_s.into())
}
