//! The rules of Préau: who may use how many slots of a budget, and until when.
//!
//! A *pool* is a budget of slots, and one slot carries one user session. *Regions* share a pool.
//! Front-ends *lease* slots of their region and let users in. When there are too few slots,
//! users wait, and the rules decide who is next.
//!
//! # Example: a region lends slots, and gets them back
//!
//! A pool has 100 slots. 60 of them are guaranteed to Bretagne and 40 to Normandie.
//!
//! 1. A front-end of Normandie wants 90 slots. Bretagne uses none, so Normandie gets 90: it borrows 50.
//! 2. A front-end of Bretagne wants 60 slots. It gets the 10 that are free. The
//!    *target* of Normandie's lease falls to 40.
//! 3. Sessions in Normandie end. With each renewal its front-end returns slots, and Bretagne's lease grows.
//! 4. Normandie has 40 slots and Bretagne has 60. No session was cut.
//!
//! `tests/rules/tests/scenarios/borrowing.txt` is this story with its commands and replies.
//! The other files there explain the other rules in the same way, and the tests run them all.
//!
//! # The state machine
//!
//! A [`State`] applies a [`LogEntry`] of [`Proposal`]s, and returns an [`Outcome`] for each. A
//! proposal is a [`Command`] and the caller who gave it. The state has no I/O, no clock, no
//! randomness and no hash order. All nodes that apply the same entries have the same state, to the
//! byte, and give the same answers. Therefore an entry keeps its meaning in each later release, and
//! a new rule applies only from a new [version](State::version) on.
//!
//! # Where to look
//!
//! Each folder uses only those below it.
//!
//! | folder | content |
//! | --- | --- |
//! | `replay` | the rules of earlier releases, for their logs and backups |
//! | `commands` | what each command does, one file each; starts at [`State::apply_entry`] |
//! | `view`, `snapshot` | reads the state; writes it to bytes and restores it |
//! | `hand_out` | the slots and admissions that a renewal gets |
//! | `draft` | the settings as a request would leave them, and each setting as a change |
//! | `plan` | the operator's side: the edits for a file or a command, and the limit that binds |
//! | `state` | the whole state with the access list and the audit trail, and what happens as time passes |
//! | `budget` | pools and regions, sharing, reserves, modes, calendars, passes |
//! | `lessons` | a region's lessons, and who has come to them |
//! | `leases`, `admission` | leases and their holders; queues, class priority, walk-in, token claims |
//! | `messages` | commands, replies, settings and schedules, with the checks of their fields |
//!
//! - *Where does a region lend a slot to another?* `budget/sharing.rs` computes how many slots each region may have, and
//!   `budget/allocator.rs` how many of them it may take now.
//! - *Which value is in force?* `budget/layers.rs` says so, and `draft/set.rs` writes a layer.
//! - *Which settings are there?* `messages/settings/setting.rs` declares them.
//! - *Why can't a lease expire early?* See the top of `state/timers.rs`.
//! - *What if a front-end never returns a slot?* `hand_out/reclaim.rs` reclaims it for others.
//! - *What if the cluster loses all its data?* `commands/recover.rs` learns from front-ends which slots are in use.
//! - *Who may do what?* `commands/permissions.rs` has the rules.
//! - *Who has changed what?* [`State::audit`] tells. `messages/audit.rs` lists what is recorded, and `state/audit.rs`
//!   keeps the records.
//! - *How do I add a command or a setting?* See "How to add something" in `CONTRIBUTING.md`.

mod admission;
mod budget;
mod codec;
mod commands;
mod draft;
mod forecast;
mod hand_out;
mod index;
mod leases;
mod lessons;
pub mod limits;
mod messages;
mod plan;
mod replay;
mod snapshot;
mod state;
mod view;

pub use admission::queue::UserTotals;
pub use admission::rate::TokenBucket;
pub use budget::calendar::Scheduled;
pub use budget::sharing::{RegionRequest, share};
pub use budget::shortage::{LimitedBy, Shortage};
pub use codec::DecodeError;
pub use forecast::{Forecast, Outlook, PastDays, Turnover};
pub use index::{CallerId, LeaseId};
pub use leases::LOST_CLUSTER;
pub use lessons::table::Lessons;
pub use messages::audit::{AuditEvent, AuditRecord, Subject};
pub use messages::batch::{EncodeError, LogEntry};
pub use messages::call::{Origin, Proposal};
pub use messages::command::{
    Command, MemberChange, RecordMembers, RemoveHolder, Renew, RenewFenced, RenewGate, Restore,
    Return, RunCalendarEntry, Take,
};
pub use messages::fence::{Fence, ListedFence};
pub use messages::forecast::{ClassForecast, ExpectedEntry, RegionForecast, Wait};
pub use messages::gate::{Directory, GateReport, ListedGate};
pub use messages::lessons::{
    Attend, Attendance, FollowLessons, Lesson, LessonChanges, LessonCode, LessonEdit, SetLessons,
    Turnout,
};
pub use messages::queue_report::{
    Bucket, ClassCount, KEPT_BY_CLAIMER, PassCount, PortalAnswers, QueueReport, TokenClaim, issuer,
};
pub use messages::refusal::Refusal;
pub use messages::reply::{
    Admission, CalendarRun, ClaimState, ClassMode, Configured, Grant, HolderRemoved, Outcome,
    OverCapacity, QueueGrant, Reply, Returned,
};
pub use messages::revocations::{CertificateId, CertificateSet, Revoke};
pub use messages::schedule::{Schedule, Step};
pub use messages::settings::access::{AccessEntry, Role};
pub use messages::settings::budget::{Budget, PoolBudget, RegionBudget};
pub use messages::settings::calendar::{Action, CalendarEntry, NEVER, SET_BY_HAND, When};
pub use messages::settings::change::{Change, SetPool, SetRegion, Term};
pub use messages::settings::class_booking::{BookedClass, ClassSlots};
pub use messages::settings::dates::{Dates, Day};
pub use messages::settings::edit::{Edit, EditBudget};
pub use messages::settings::host::HostBudget;
pub use messages::settings::layers::{EditPool, Effect, FollowCalendar, Overridable, PoolEdit};
pub use messages::settings::option::RegionOption;
pub use messages::settings::pass::{Pass, PassStatus};
pub use messages::settings::place::Place;
pub use messages::settings::portal::PortalSettings;
pub use messages::settings::region::{Booking, EditRegion, RegionSetting, RegionSettings};
pub use messages::settings::rules::{Class, ClassPriority, Mode, Reclaim, Rules, SessionRules};
pub use messages::settings::seated::{seated_class, twin_of};
pub use messages::settings::set::{Layer, Set};
pub use messages::settings::setting::{Declaration, Kind, Setting, Settings, Unit, Words};
pub use messages::settings::value::Value;
pub use messages::version::{FIRST_VERSION, NEWEST_VERSION, OLDEST_SERVED_VERSION};
pub use plan::limit::Limit;
pub use plan::live::{LivePool, Override};
pub use state::State;
pub use state::revisions::Revision;
pub use state::revocations::Revocations;
pub use view::audit::{AuditFilter, Starts};
pub use view::health::{GateView, RegionHealth, StuckLease};
pub use view::hosts::HostView;
pub use view::layers::ModeLayers;
pub use view::leases::{LeasePhase, LeaseView};
pub use view::lessons::{RegionLessons, Turnouts};
pub use view::overrides::{OverrideView, RateOverride};
pub use view::plans::RegionUsers;
pub use view::pools::{EntryView, PoolView, PortalView, RegionView, ReserveView};
pub use view::queues::{ClassView, QueueView, ReportView};
pub use view::regions::{RegionDetails, RegionTimetable, Timetable};
pub use view::terms::Terms;
