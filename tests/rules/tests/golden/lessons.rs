//! The story of lessons. Its snapshot has a running one, a past one, and an unfinished import.

use quota::{
    Attend, Attendance, Command, FollowLessons, Lesson, LessonCode, LessonEdit, LogEntry,
    SetLessons, When,
};

use crate::common::{configure, set_pool, set_region};

fn set(part: u32, is_last: bool, (name, hash): (&str, u64)) -> Command {
    let lesson = Lesson {
        name: name.into(),
        when: When::At { unix_s: 1_000 },
        duration_s: 900,
        seats: 2,
        class: "everyone".into(),
        code: Some(LessonCode {
            hash,
            text: "K7QM-2XRT-9DPA".into(),
        }),
        is_national: hash == 1,
        lasts_s: (10, 1_900),
    };
    let edits = vec![
        LessonEdit::Expire("old".into()),
        LessonEdit::Remove("other".into()),
        LessonEdit::Set(lesson.into()),
    ];
    Command::SetLessons(Box::new(SetLessons {
        pool: "ent".into(),
        region: "corse".into(),
        part,
        is_last,
        edits,
    }))
}

fn follow(now_s: i64, seats: u64) -> Command {
    let seats = vec![("everyone".into(), seats)];
    Command::FollowLessons(Box::new(FollowLessons {
        pool: "ent".into(),
        region: "corse".into(),
        now_s,
        seats,
    }))
}

fn attend((code_hash, seat): (u64, u64), now_s: i64, step: Attendance) -> Command {
    Command::Attend(Box::new(Attend {
        pool: "ent".into(),
        region: "corse".into(),
        code_hash,
        seat,
        now_s,
        step,
    }))
}

pub fn story() -> Vec<LogEntry> {
    let first = configure(
        "first",
        vec![set_pool("ent", 100), set_region("corse", 10, None, 1)],
    );
    let takes = Attendance::Takes(1_000, 1_900);
    vec![
        LogEntry::of(0, [Command::RaiseVersion(7), first]),
        LogEntry::of(
            1_000,
            [
                set(0, false, ("bac", 1)),
                set(1, true, ("latin", 2)),
                follow(900, 4),
            ],
        ),
        LogEntry::of(
            2_000,
            [7, 7, 8, 9].map(|seat| attend((1, seat), 1_001, takes)),
        ),
        LogEntry::of(
            3_000,
            [
                attend((2, 7), 1_002, Attendance::Takes(1_000, 1_003)),
                attend((1, 7), 1_004, Attendance::Enters(None)),
            ],
        ),
        LogEntry::of(4_000, [follow(1_005, 2), set(0, false, ("grec", 3))]),
    ]
}

pub fn tail() -> Vec<LogEntry> {
    let enters = [7, 8].map(|seat| attend((1, seat), 1_010, Attendance::Enters(Some(5))));
    vec![
        LogEntry::of(5_000, enters),
        LogEntry::of(
            6_000,
            [
                attend((1, 9), 1_011, Attendance::Takes(1_000, 1_900)),
                attend((3, 7), 1_011, Attendance::Takes(1_000, 1_900)),
            ],
        ),
        LogEntry::of(
            7_000,
            [
                set(1, true, ("copy", 1)),
                set(1, true, ("late", 4)),
                follow(1_900, 0),
            ],
        ),
    ]
}
