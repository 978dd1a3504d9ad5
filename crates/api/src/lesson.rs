//! Converts lessons and their turnouts.

use quota::{Booking, Lesson, LessonCode, Turnout};

use crate::v1;

impl From<&Lesson> for v1::Lesson {
    fn from(it: &Lesson) -> Self {
        let booking = Booking::new(
            it.name.to_string(),
            it.when.clone(),
            it.duration_s,
            Some(it.seats.into()),
        );
        Self {
            booking: Some(booking.into()),
            class: it.class.to_string(),
            code_hash: it.code.as_ref().map(|it| it.hash),
            national: it.is_national,
            set_unix_s: it.lasts_s.0,
        }
    }
}

impl v1::Lesson {
    /// Returns the lesson with this code, unless it has no time. It has no last end yet.
    pub fn known(self, code: &str) -> Option<Lesson> {
        let booking = self.booking?.known()?;
        Some(Lesson {
            name: booking.name.into(),
            when: booking.when,
            duration_s: booking.duration_s,
            seats: booking.slots.unwrap_or(0).try_into().unwrap_or(u32::MAX),
            class: self.class.into(),
            code: self.code_hash.map(|hash| LessonCode {
                hash,
                text: code.into(),
            }),
            is_national: self.national,
            lasts_s: (self.set_unix_s, quota::NEVER),
        })
    }
}

impl From<Turnout> for v1::Turnout {
    fn from(it: Turnout) -> Self {
        Self {
            name: it.name.into(),
            begins_unix_s: it.begins_s,
            ends_unix_s: it.ends_s,
            seats: it.seats,
            taken: it.taken,
            came: it.came,
            waited_s: it.waited_s,
            longest_s: it.longest_s,
        }
    }
}
