//! The commands, each in its file. The state machine starts at [`State::apply_entry`].

mod answer;
mod claim_tokens;
pub(crate) mod configure;
mod fence;
mod follow_calendar;
mod gates;
mod lessons;
mod permissions;
pub(crate) mod recover;
mod remove_holder;
mod renew;
mod report;
mod restore;
mod return_lease;
mod revoke;
mod take;
mod version;

use crate::codec::checksum;
use crate::index::CallerId;
use crate::messages::batch::LogEntry;
use crate::messages::call::{Origin, Proposal};
use crate::messages::command::Command;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Configured, Outcome, Reply};
use crate::messages::time::ClusterTime;
use crate::state::State;
use crate::state::audit::Author;
use take::EarlierRuns;

impl State {
    /// Advances cluster time, then carries out each command in order. Returns an outcome for
    /// each. A command that is refused changes nothing.
    pub fn apply_entry(&mut self, entry: &LogEntry) -> Vec<Outcome> {
        self.advance(ClusterTime(entry.time_ms));
        let outcomes = Vec::from_iter(entry.proposals.iter().map(|it| self.carry_out(it)));
        self.rebalance_pools();
        // At the end of time a report is stale at once.
        self.mark_stale_queues();
        outcomes
    }

    fn carry_out(&mut self, proposal: &Proposal) -> Outcome {
        let (by, command) = (proposal.by, &proposal.command);
        self.allows(by, command)?;
        self.knows(command)?;
        self.run(author(by, proposal.origin.as_deref())?, command)
    }

    /// Returns the reply to a command that has no result but the budget's revision.
    pub(crate) fn revision_reply(&self) -> Reply {
        Reply::Configured(Configured {
            revision: self.revision,
            over_capacity: Vec::new(),
        })
    }

    fn run(&mut self, author: Author<'_>, command: &Command) -> Outcome {
        let sum = || checksum(command);
        match command {
            Command::EditBudget(edit) => self.edit_budget(author, edit, sum()),
            Command::RenewFenced(renew) => self.renew_fenced(author, renew),
            Command::FollowCalendar(follow) => self.follow_calendar(author, follow),
            Command::SetLessons(it) => self.set_lessons(author, it),
            Command::FollowLessons(it) => self.follow_lessons(it),
            Command::Attend(it) => self.attend(it),
            Command::Revoke(it) => self.revoke(author, it),
            Command::Take(take) => self.take(author.by, take, EarlierRuns::MayGoOn),
            Command::TakeOver(take) => self.take(author.by, take, EarlierRuns::HaveStopped),
            Command::Renew(renew) => self.renew(renew),
            Command::RenewGate(renew) => self.renew_gate(renew),
            Command::Return(give) => self.return_lease(give),
            Command::RemoveHolder(remove) => self.remove_holder(author, remove, sum()),
            Command::RunCalendarEntry(run) => self.run_calendar_entry(author, run),
            Command::RecordMembers(members) => self.record_members(author, members, sum()),
            Command::Restore(restore) => self.restore_part(author, restore, sum()),
            Command::RecoverPools => Ok(self.recover_all_pools(author)),
            Command::RaiseVersion(version) => self.raise_version(*version),
            Command::RewindCalendars { now_s } => Ok(self.rewind_calendars(author, *now_s)),
        }
    }
}

impl Command {
    /// Checks the fields alone, without a budget.
    ///
    /// # Errors
    /// If a field has a value that is refused whatever the budget is.
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::FollowCalendar(it) => it.check(),
            Self::SetLessons(it) => it.check(),
            Self::FollowLessons(it) => it.check(),
            Self::Attend(it) => it.check(),
            Self::Revoke(it) => it.check(),
            Self::RenewFenced(it) => it.fence.check().and_then(|()| it.renewal.gate.check()),
            Self::Take(take) | Self::TakeOver(take) => take.check(),
            Self::RenewGate(renew) => renew.gate.check(),
            // The state looks for their lease, or for earlier parts, before any other check.
            Self::Renew(_) | Self::Return(_) | Self::Restore(_) => Ok(()),
            Self::RecoverPools | Self::RaiseVersion(_) | Self::RewindCalendars { .. } => Ok(()),
            Self::EditBudget(_)
            | Self::RemoveHolder(_)
            | Self::RunCalendarEntry(_)
            | Self::RecordMembers(_) => dry_run(self),
        }
    }
}

fn author(by: CallerId, origin: Option<&Origin>) -> Result<Author<'_>, Refusal> {
    origin.map_or(Ok(()), Origin::check)?;
    Ok(Author { by, origin })
}

/// Runs a request on an empty state, and returns only a refusal of its fields.
fn dry_run(command: &Command) -> Result<(), Refusal> {
    match State::default().run(author(CallerId::CLUSTER, None)?, command) {
        Err(refusal @ Refusal::Invalid { .. }) => Err(refusal),
        _ => Ok(()),
    }
}
