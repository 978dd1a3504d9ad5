//! Lessons: bookings whose seats only the users of their own code can take.

use std::fmt;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::limits::{BOOKING_S, MAX_LESSON_EDITS, MAX_NAME_BYTES, MAX_PASS_USERS};
use crate::messages::check::{self, invalid};
use crate::messages::refusal::Refusal;
use crate::messages::settings::calendar::When;

/// A lesson. It belongs to its region's operators, and is no part of the budget.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lesson {
    /// Unique in its region.
    pub name: SmolStr,
    /// When it begins.
    pub when: When,
    /// How long its code works, in seconds.
    pub duration_s: u32,
    /// Most users of one occurrence.
    pub seats: u32,
    /// The class whose priority and hours its users have.
    pub class: SmolStr,
    /// Without a code, it sets no slots aside.
    pub code: Option<LessonCode>,
    /// Whether only an operator of all regions may change it.
    pub is_national: bool,
    /// When it was set, and when its last occurrence ends, in seconds since 1970. The leader
    /// computes both.
    pub lasts_s: (i64, i64),
}

/// The code of a lesson.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LessonCode {
    /// Its hash, like [that of a pass](crate::Pass::code_hash).
    pub hash: u64,
    /// The code itself, so that a second import can write it again. Empty if it was a pass's.
    pub text: SmolStr,
}

impl fmt::Debug for LessonCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LessonCode({})", self.hash)
    }
}

/// One part of a change of lessons. All parts take effect with the last, so each can be short
/// enough to hold up no renewal. If one is refused, the earlier ones are dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetLessons {
    /// The pool's name.
    pub pool: String,
    /// The region of this part.
    pub region: String,
    /// Its number. Part 0 starts over.
    pub part: u32,
    /// Whether no other part follows.
    pub is_last: bool,
    /// At most [`MAX_LESSON_EDITS`].
    pub edits: Vec<LessonEdit>,
}

/// A change of one lesson.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LessonEdit {
    /// Adds a lesson, or replaces the one of its name.
    Set(Box<Lesson>),
    /// Removes the lesson of this name, if there is one.
    Remove(SmolStr),
    /// The same for one that is over. The audit trail blames no operator for that.
    Expire(SmolStr),
}

/// The effect of a request on the lessons of a region.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LessonChanges {
    /// Lessons that are new.
    pub added: u32,
    /// Lessons that were replaced.
    pub changed: u32,
    /// Lessons that were removed.
    pub removed: u32,
    /// The names of the first three.
    pub names: Vec<SmolStr>,
}

/// Sets slots aside for the lessons of a region, by the leader's wall clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowLessons {
    /// The pool's name.
    pub pool: String,
    /// The region's name.
    pub region: String,
    /// Seconds since 1970. Lessons that have ended by then are closed.
    pub now_s: i64,
    /// By class: the seats that need a slot now, with those of the users who are in.
    pub seats: Vec<(SmolStr, u64)>,
}

/// A front-end's report of a lesson's user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attend {
    /// The pool's name.
    pub pool: SmolStr,
    /// The region's name.
    pub region: SmolStr,
    /// The lesson, by the hash of its code.
    pub code_hash: u64,
    /// Stands for the user's browser, or for the person. A retry thus takes no second seat.
    pub seat: u64,
    /// The leader's wall clock, in seconds since 1970.
    pub now_s: i64,
    /// The user's step.
    pub step: Attendance,
}

/// A step of a lesson's user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attendance {
    /// They have shown the code, during the occurrence with this start and end.
    Takes(i64, i64),
    /// They are in. If a login names them, all their devices have one seat from now on.
    Enters(Option<u64>),
}

/// How many users have come to one occurrence of a lesson.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turnout {
    /// The lesson's name.
    pub name: SmolStr,
    /// Its start, in seconds since 1970.
    pub begins_s: i64,
    /// Its end.
    pub ends_s: i64,
    /// Its seats.
    pub seats: u32,
    /// Users who have shown its code.
    pub taken: u32,
    /// Users who got in.
    pub came: u32,
    /// The sum of their waits, in seconds.
    pub waited_s: u64,
    /// The longest one.
    pub longest_s: u32,
}

impl Lesson {
    /// Checks the fields alone.
    ///
    /// # Errors
    /// If one has a value that no lesson can have.
    pub fn check(&self) -> Result<(), Refusal> {
        check::name("name", &self.name)?;
        check::name("class", &self.class)?;
        check::number("duration_s", self.duration_s, &BOOKING_S)?;
        check::number("seats", self.seats, &(1..=MAX_PASS_USERS))?;
        let code = self.code.as_ref().map_or(0, |it| it.text.len());
        check::number("length of the code", code, &(0..=MAX_NAME_BYTES))?;
        if self.when.is_period() {
            return Err(invalid("when", "a period", "a start"));
        }
        self.when.check(str::to_owned)
    }

    /// Whether it won't begin again, and has ended.
    pub fn is_over(&self, now_s: i64) -> bool {
        self.lasts_s.1 <= now_s
    }
}

impl LessonEdit {
    /// Returns the name of its lesson.
    pub fn name(&self) -> &SmolStr {
        match self {
            Self::Set(it) => &it.name,
            Self::Remove(name) | Self::Expire(name) => name,
        }
    }
}

impl SetLessons {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check::name("pool", &self.pool)?;
        check::name("region", &self.region)?;
        check::number("edits", self.edits.len(), &(0..=MAX_LESSON_EDITS))?;
        self.edits.iter().try_for_each(|it| match it {
            LessonEdit::Set(it) => it.check(),
            _ => check::name("name", it.name()),
        })
    }
}

impl FollowLessons {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let mut seats = self.seats.iter();
        seats.try_for_each(|it| check::slots("seats", it.1))
    }
}

impl Attend {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check::name("pool", &self.pool)?;
        check::name("region", &self.region)
    }
}
