//! The commands, each in its file. The state machine starts at [`State::apply_entry`].

mod answer;
mod claim_tokens;
pub(crate) mod configure;
mod fence;
mod follow_calendar;
mod gates;
mod permissions;
pub(crate) mod recover;
mod remove_holder;
mod renew;
mod report;
mod restore;
mod return_lease;
mod rewind_calendars;
mod run_calendar;
mod take;
mod version;

use crate::codec::checksum;
use crate::index::CallerId;
use crate::messages::batch::LogEntry;
use crate::messages::call::{Origin, Proposal};
use crate::messages::command::Command;
use crate::messages::operation::Operation;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Configured, Outcome, Reply};
use crate::messages::time::ClusterTime;
use crate::state::State;
use crate::state::audit::Author;
use take::EarlierRuns;

impl State {
    /// Advances cluster time, then carries out each operation in order. Returns an outcome for
    /// each. An operation that is refused changes nothing.
    pub fn apply_entry(&mut self, entry: &LogEntry) -> Vec<Outcome> {
        self.advance(ClusterTime(entry.time_ms));
        let outcomes = Vec::from_iter(entry.proposals.iter().map(|it| self.carry_out(it)));
        self.rebalance_pools();
        // At the end of time a report is stale at once.
        self.mark_stale_queues();
        outcomes
    }

    fn carry_out(&mut self, proposal: &Proposal) -> Outcome {
        let (by, operation) = (proposal.by, &proposal.operation);
        self.allows_operation(by, operation)?;
        self.knows_operation(operation)?;
        self.run(author(by, proposal.origin.as_deref())?, operation)
    }

    /// Returns the reply to a command that has no result but the budget's revision.
    fn revision_reply(&self) -> Reply {
        Reply::Configured(Configured {
            revision: self.revision,
            over_capacity: Vec::new(),
        })
    }

    fn run(&mut self, author: Author<'_>, operation: &Operation) -> Outcome {
        let sum = || checksum(operation);
        match operation {
            Operation::EditBudget(edit) => self.edit_budget(author, edit, sum()),
            Operation::RenewFenced(renew) => self.renew_fenced(author, renew),
            Operation::FollowCalendar(follow) => self.follow_calendar(author, follow),
            Operation::Command(command) => match command {
                Command::Take(take) => self.take(author.by, take, EarlierRuns::MayGoOn),
                Command::TakeOver(take) => self.take(author.by, take, EarlierRuns::HaveStopped),
                Command::Renew(renew) => self.renew(renew),
                Command::RenewGate(renew) => self.renew_gate(renew),
                Command::Return(give) => self.return_lease(give),
                Command::RemoveHolder(remove) => self.remove_holder(author, remove, sum()),
                Command::Configure(_) => self.run(author, &command.clone().into()),
                Command::RunCalendarEntry(run) => self.run_calendar_entry(author, run),
                Command::RecordMembers(members) => self.record_members(author, members, sum()),
                Command::Restore(restore) => self.restore_part(author, restore, sum()),
                Command::RecoverPools => Ok(self.recover_all_pools(author)),
                Command::RaiseVersion(version) => self.raise_version(*version),
                Command::RewindCalendars { now_s } => Ok(self.rewind_calendars(author, *now_s)),
            },
        }
    }
}

impl Operation {
    /// Checks the fields alone, without a budget.
    ///
    /// # Errors
    /// If a field has a value that is refused whatever the budget is.
    pub fn check(&self) -> Result<(), Refusal> {
        self.check_in(State::newest)
    }

    /// The same by the rules of an empty state.
    pub(crate) fn check_in(&self, empty: fn() -> State) -> Result<(), Refusal> {
        let dry_run = |operation| dry_run(empty(), operation);
        match self {
            Self::EditBudget(_) => dry_run(self),
            Self::FollowCalendar(it) => it.check(),
            Self::RenewFenced(it) => it.fence.check().and_then(|()| it.renewal.gate.check()),
            Self::Command(command) => match command {
                Command::Take(take) | Command::TakeOver(take) => take.check(),
                Command::RenewGate(renew) => renew.gate.check(),
                // The state looks for their lease, or for earlier parts, before any other check.
                Command::Renew(_) | Command::Return(_) | Command::Restore(_) => Ok(()),
                Command::RecoverPools
                | Command::RaiseVersion(_)
                | Command::RewindCalendars { .. } => Ok(()),
                Command::RemoveHolder(_)
                | Command::Configure(_)
                | Command::RunCalendarEntry(_)
                | Command::RecordMembers(_) => dry_run(self),
            },
        }
    }
}

fn author(by: CallerId, origin: Option<&Origin>) -> Result<Author<'_>, Refusal> {
    origin.map_or(Ok(()), Origin::check)?;
    Ok(Author { by, origin })
}

/// Runs a request on an empty state, and returns only a refusal of its fields.
fn dry_run(mut empty: State, operation: &Operation) -> Result<(), Refusal> {
    match empty.run(author(CallerId::CLUSTER, None)?, operation) {
        Err(refusal @ Refusal::Invalid { .. }) => Err(refusal),
        _ => Ok(()),
    }
}
