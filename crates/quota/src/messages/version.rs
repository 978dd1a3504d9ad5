//! The cluster version: which rules and formats all members know.
//!
//! Nodes of two releases apply one log, and must compute one state. The state therefore has a
//! version, and a log entry raises it once every member supports the new one.
//!
//! | version | what it adds |
//! | ---: | --- |
//! | 1 | the rules and formats of release 0.1.0 |
//! | 2 | tagged options; recovery from a wrong clock; corrected admission; gates; take-overs |
//! | | calendar entries with dates; overrides |
//! | 3 | a stricter order when a region opens, and while front-ends are ahead of cluster time |
//! | | fences of gates; long calendars, whose records leave the audit trail first |
//! | 4 | a pause stops leases without a queue; a revoked name can get its leases back |
//! | | a region that opens admits no user ahead of those that are still to be reported |
//! | | slots kept for overtaken users stall no other such users, and end with a pause |
//! | 5 | one allocator, which serves guarantees first; limits of passes and leases by region |
//! | | lending limits, bookings and the trickle; new users per minute; recovery from outages |
//! | | earlier revisions of the budget; the audit trail in backups |
//! | | a class saves up no turns from one queue to the next |
//! | | a front-end that restarts during its claim for a user is recorded as their owner |
//! | 6 | lowered limits bind a frozen region, and the slots that are kept for a region |
//! | | a lease remembers a wish that has lapsed |
//! | | the layers of settings; portals without slots; requests of over 5,000 changes |
//! | | bookings for classes; names of passes by region; tokens saved for block holders |
//! | | each region counts how long its own sessions and waits last |
//! | 7 | an emergency limit counts only below the usual value; calendar entries with an end |
//! | | the audit trail has the end of an override |
//! | | one change for all settings, which names its layer; an undo brings a signal back |
//! | | hosts; lessons; an override outlasts a stricter one with an end |
//! | 8 | revoked certificates |

use crate::limits::{MAX_CALENDAR, MAX_CALENDAR_ENTRIES};
use crate::messages::command::Command;
use crate::messages::settings::calendar::{Action, CalendarEntry, When};
use crate::messages::settings::change::Change;
use crate::messages::settings::edit::Edit;

/// Version at which every log starts.
pub const FIRST_VERSION: u8 = 1;
/// Oldest version at which a cluster serves: the last release's. Older ones are only replayed.
pub const OLDEST_SERVED_VERSION: u8 = 7;
/// Newest version that this release supports.
pub const NEWEST_VERSION: u8 = 8;

/// The version of a state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Version(pub u8);

impl Default for Version {
    fn default() -> Self {
        Self(NEWEST_VERSION)
    }
}

impl Command {
    /// Returns the first version that knows this command. A node of an older one can't decode it,
    /// so it must stay out of the log until every member supports that version.
    pub fn version(&self) -> u8 {
        match self {
            Self::RaiseVersion(version) => *version.max(&2),
            Self::RewindCalendars { .. } | Self::RenewGate(_) | Self::TakeOver(_) => 2,
            Self::RenewFenced(_) => 3,
            Self::FollowCalendar(_) => 6,
            Self::SetLessons(_) | Self::FollowLessons(_) | Self::Attend(_) => 7,
            Self::Revoke(_) => 8,
            Self::EditBudget(edit) => {
                let versions = edit.changes.iter().map(|edit| match edit {
                    Edit::Change(change) => change.version(),
                    Edit::Region(it) => it.setting.version(),
                    Edit::Pool(_) => 6,
                    Edit::Set(_) => 7,
                });
                versions.max().unwrap_or(FIRST_VERSION)
            }
            _ => FIRST_VERSION,
        }
    }
}

impl Change {
    fn version(&self) -> u8 {
        // No upgrade helps a calendar that is longer still.
        let long = MAX_CALENDAR + 1..=MAX_CALENDAR_ENTRIES;
        let is_dated = |entry: &CalendarEntry| matches!(entry.when, When::Dated { .. });
        let is_new = |it: &CalendarEntry| {
            it.when.is_period()
                || matches!(it.action, Action::SetCapacity(_)) && it.place().host_name().is_some()
        };
        match self {
            Self::SetCalendar { entries, .. } if entries.iter().any(is_new) => 7,
            Self::SetOption { option, .. } => option.version(),
            Self::SetTerm { .. } => 2,
            Self::SetCalendar { entries, .. } if long.contains(&entries.len()) => 3,
            Self::SetCalendar { entries, .. } if entries.iter().any(is_dated) => 2,
            _ => FIRST_VERSION,
        }
    }
}
