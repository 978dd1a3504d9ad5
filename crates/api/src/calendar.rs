//! Converts calendar entries.

use quota::{Action, CalendarEntry, Dates, Refusal, When};

use crate::names::non_empty;
use crate::status::invalid;
use crate::v1;
use crate::v1::calendar_entry as proto;

/// Converts a calendar entry. `field` is its path for error messages.
pub(crate) fn entry(field: &str, entry: v1::CalendarEntry) -> Result<CalendarEntry, Refusal> {
    let nothing =
        |name: &str, expected: &str| Err(invalid(&format!("{field}.{name}"), "nothing", expected));
    let when = match entry.when {
        Some(when) => when.into(),
        None => return nothing("when", "at_unix_s, weekly or dated"),
    };
    let action = match entry.action {
        Some(proto::Action::SetCapacity(slots)) => Action::SetCapacity(slots),
        Some(proto::Action::Open(_)) => Action::Open,
        Some(proto::Action::Close(close)) => Action::Close {
            reason: close.reason,
        },
        Some(proto::Action::Pause(pause)) => Action::Pause {
            reason: pause.reason,
        },
        Some(proto::Action::Resume(_)) => Action::Resume,
        None => return nothing("action", "set_capacity, open, close, pause or resume"),
    };
    Ok(CalendarEntry {
        name: entry.name,
        region: non_empty(entry.region),
        class: non_empty(entry.class),
        when,
        action,
    })
}

impl From<proto::When> for When {
    fn from(when: proto::When) -> Self {
        match when {
            proto::When::AtUnixS(unix_s) => When::At { unix_s },
            proto::When::Period(it) => When::Period {
                from_s: it.from_unix_s,
                until_s: it.until_unix_s,
            },
            proto::When::Weekly(weekly) => {
                let (days, minute, zone) = weekly.parts();
                When::Weekly { days, minute, zone }
            }
            proto::When::Dated(dated) => {
                let ((days, minute, zone), dates) = dated.parts();
                When::Dated {
                    days,
                    minute,
                    zone,
                    dates,
                }
            }
            proto::When::WeeklyPeriod(it) => {
                let ((days, minute, zone), dates) = it.starts.unwrap_or_default().parts();
                let minutes = it.minutes.try_into().unwrap_or(u16::MAX);
                When::WeeklyPeriod {
                    days,
                    minute,
                    zone,
                    dates,
                    minutes,
                }
            }
        }
    }
}

impl From<When> for proto::When {
    fn from(when: When) -> Self {
        match when {
            When::At { unix_s } => Self::AtUnixS(unix_s),
            When::Period { from_s, until_s } => Self::Period(v1::DatedPeriod {
                from_unix_s: from_s,
                until_unix_s: until_s,
            }),
            When::Weekly { days, minute, zone } => Self::Weekly(weekly(days, minute, zone)),
            When::Dated {
                days,
                minute,
                zone,
                dates,
            } => Self::Dated(v1::Dated::new(weekly(days, minute, zone), &dates)),
            When::WeeklyPeriod {
                days,
                minute,
                zone,
                dates,
                minutes,
            } => Self::WeeklyPeriod(v1::WeeklyPeriod {
                starts: Some(v1::Dated::new(weekly(days, minute, zone), &dates)),
                minutes: minutes.into(),
            }),
        }
    }
}

impl From<CalendarEntry> for v1::CalendarEntry {
    fn from(entry: CalendarEntry) -> Self {
        Self {
            name: entry.name,
            region: entry.region.unwrap_or_default(),
            class: entry.class.unwrap_or_default(),
            when: Some(entry.when.into()),
            action: Some(match entry.action {
                Action::SetCapacity(slots) => proto::Action::SetCapacity(slots),
                Action::Open => proto::Action::Open(v1::OpenAction {}),
                Action::Close { reason } => proto::Action::Close(v1::CloseAction { reason }),
                Action::Pause { reason } => proto::Action::Pause(v1::PauseAction { reason }),
                Action::Resume => proto::Action::Resume(v1::ResumeAction {}),
            }),
        }
    }
}

impl TryFrom<v1::CalendarEntry> for CalendarEntry {
    type Error = Refusal;

    /// # Errors
    /// If it has no time or no action that this release knows.
    fn try_from(message: v1::CalendarEntry) -> Result<Self, Refusal> {
        entry("entry", message)
    }
}

fn weekly(days: u8, minute: u16, zone: Option<String>) -> v1::Weekly {
    v1::Weekly {
        days: days.into(),
        minute: minute.into(),
        zone: zone.unwrap_or_default(),
    }
}

impl v1::Weekly {
    /// Too large a value becomes the largest one, which the rules refuse. Truncated, it could pass
    /// as valid.
    fn parts(self) -> (u8, u16, Option<String>) {
        let days = u8::try_from(self.days).unwrap_or(u8::MAX);
        let minute = u16::try_from(self.minute).unwrap_or(u16::MAX);
        (days, minute, non_empty(self.zone))
    }
}

impl v1::Dated {
    fn parts(self) -> ((u8, u16, Option<String>), Dates) {
        let except = self.except.iter().map(|it| (it.first_day, it.last_day));
        let dates = Dates {
            from: self.from_day,
            until: self.until_day,
            except: except.collect(),
            known_until: self.known_until_day,
        };
        (self.weekly.unwrap_or_default().parts(), dates)
    }

    /// Returns the message for a time of the week on these dates.
    pub fn new(weekly: v1::Weekly, dates: &Dates) -> Self {
        let period = |&(first_day, last_day)| v1::Period {
            first_day,
            last_day,
        };
        Self {
            weekly: Some(weekly),
            from_day: dates.from,
            until_day: dates.until,
            except: dates.except.iter().map(period).collect(),
            known_until_day: dates.known_until,
        }
    }
}
