//! Random commands about lessons.

use arbitrary::{Result, Unstructured};
use quota::{
    Attend, Attendance, Command, FollowLessons, Lesson, LessonCode, LessonEdit, SetLessons, When,
};

const NAMES: [&str; 3] = ["latin", "oral", "exam"];

pub fn command(
    data: &mut Unstructured<'_>,
    (pool, region): (&str, &str),
    class: &str,
) -> Result<Command> {
    Ok(match data.int_in_range(0..=3)? {
        0 => Command::SetLessons(Box::new(SetLessons {
            pool: pool.into(),
            region: region.into(),
            part: data.int_in_range(0..=4)? / 3,
            is_last: !data.ratio(1, 4)?,
            edits: vec![edit(data, class)?, edit(data, class)?],
        })),
        1 => Command::FollowLessons(Box::new(FollowLessons {
            pool: pool.into(),
            region: region.into(),
            now_s: time_s(data)?,
            seats: vec![(class.into(), data.int_in_range(0..=120)?)],
        })),
        _ => Command::Attend(Box::new(Attend {
            pool: pool.into(),
            region: region.into(),
            code_hash: data.int_in_range(0..=3)?,
            seat: data.int_in_range(0..=5)?,
            now_s: time_s(data)?,
            step: match data.int_in_range(0..=3)? {
                0 => Attendance::Enters(None),
                1 => Attendance::Enters(Some(data.int_in_range(0..=5)?)),
                _ => Attendance::Takes(time_s(data)?, time_s(data)?),
            },
        })),
    })
}

fn edit(data: &mut Unstructured<'_>, class: &str) -> Result<LessonEdit> {
    let name = (*data.choose(&NAMES)?).into();
    Ok(match data.int_in_range(0..=5)? {
        4 => LessonEdit::Remove(name),
        5 => LessonEdit::Expire(name),
        _ => LessonEdit::Set(Box::new(Lesson {
            name,
            when: When::At {
                unix_s: time_s(data)?,
            },
            duration_s: 900,
            seats: data.int_in_range(1..=4)?,
            class: class.into(),
            code: Some(LessonCode {
                hash: data.int_in_range(0..=3)?,
                text: "code".into(),
            }),
            is_national: data.arbitrary()?,
            lasts_s: (time_s(data)?, time_s(data)?),
        })),
    })
}

/// Mostly one of a few, so that commands meet.
fn time_s(data: &mut Unstructured<'_>) -> Result<i64> {
    match data.int_in_range(0..=15)? {
        15 => data.arbitrary(),
        nth => Ok(nth % 4 * 900),
    }
}
