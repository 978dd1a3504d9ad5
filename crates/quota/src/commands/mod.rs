//! The commands, each in its file. The state machine starts at [`State::apply`].

mod answer;
mod claim_tokens;
pub(crate) mod configure;
mod fence;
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
use crate::messages::batch::{Batch, LogEntry};
use crate::messages::call::{Call, Origin, Proposal};
use crate::messages::command::Command;
use crate::messages::operation::Operation;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Configured, Outcome, Reply};
use crate::messages::time::ClusterTime;
use crate::state::State;
use crate::state::audit::Author;
use take::EarlierRuns;

impl State {
    /// Applies a batch: advances cluster time, then carries out each command in order. Returns an outcome for each
    /// command. A command that is refused changes nothing.
    pub fn apply(&mut self, batch: &Batch) -> Vec<Outcome> {
        self.apply_all(batch.time_ms, &batch.calls, Self::call)
    }

    /// Like [`State::apply`], for a log entry with operations.
    pub fn apply_entry(&mut self, entry: &LogEntry) -> Vec<Outcome> {
        self.apply_all(entry.time_ms, &entry.proposals, Self::carry_out)
    }

    fn apply_all<T>(
        &mut self,
        time_ms: u64,
        requests: &[T],
        apply: impl Fn(&mut Self, &T) -> Outcome,
    ) -> Vec<Outcome> {
        self.advance(ClusterTime(time_ms));
        let outcomes = requests.iter().map(|it| apply(self, it)).collect();
        self.rebalance_pools();
        // At the end of time a report is stale at once.
        self.mark_stale_queues();
        outcomes
    }

    fn call(&mut self, call: &Call) -> Outcome {
        self.allows(call.by, &call.command)?;
        self.knows(&call.command)?;
        self.run(author(call.by, call.origin.as_deref())?, &call.command)
    }

    fn carry_out(&mut self, proposal: &Proposal) -> Outcome {
        let (by, operation) = (proposal.by, &proposal.operation);
        self.allows_operation(by, operation)?;
        self.knows_operation(operation)?;
        self.run_operation(author(by, proposal.origin.as_deref())?, operation)
    }

    /// Returns the reply to a command that has no result but the budget's revision.
    fn revision_reply(&self) -> Reply {
        Reply::Configured(Configured {
            revision: self.revision,
            over_capacity: Vec::new(),
        })
    }

    fn run_operation(&mut self, author: Author<'_>, operation: &Operation) -> Outcome {
        match operation {
            Operation::Command(command) => self.run(author, command),
            Operation::EditBudget(edit) => self.edit_budget(author, edit, checksum(operation)),
            Operation::RenewFenced(renew) => self.renew_fenced(author, renew),
        }
    }

    fn run(&mut self, author: Author<'_>, command: &Command) -> Outcome {
        match command {
            Command::Take(take) => self.take(author.by, take, EarlierRuns::MayGoOn),
            Command::TakeOver(take) => self.take(author.by, take, EarlierRuns::HaveStopped),
            Command::Renew(renew) => self.renew(renew),
            Command::RenewGate(renew) => self.renew_gate(renew),
            Command::Return(give) => self.return_lease(give),
            Command::RemoveHolder(remove) => self.remove_holder(author, remove, checksum(command)),
            Command::Configure(configure) => {
                self.edit_budget(author, &configure.clone().into(), checksum(command))
            }
            Command::RunCalendarEntry(run) => self.run_calendar_entry(author, run),
            Command::RecordMembers(members) => {
                self.record_members(author, members, checksum(command))
            }
            Command::Restore(restore) => self.restore_part(author, restore, checksum(command)),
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
            Self::Take(take) | Self::TakeOver(take) => take.check(),
            Self::RenewGate(renew) => renew.gate.check(),
            // The state looks for their lease, or for earlier parts, before it checks anything else.
            Self::Renew(_) | Self::Return(_) | Self::Restore(_) | Self::RecoverPools => Ok(()),
            Self::RaiseVersion(_) | Self::RewindCalendars { .. } => Ok(()),
            Self::RemoveHolder(_)
            | Self::Configure(_)
            | Self::RunCalendarEntry(_)
            | Self::RecordMembers(_) => dry_run(|state, author| state.run(author, self)),
        }
    }
}

impl Operation {
    /// Like [`Command::check`].
    ///
    /// # Errors
    /// If a field has a value that is refused whatever the budget is.
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Command(command) => command.check(),
            Self::EditBudget(_) => dry_run(|state, author| state.run_operation(author, self)),
            Self::RenewFenced(it) => it.fence.check().and_then(|()| it.renewal.gate.check()),
        }
    }
}

fn author(by: CallerId, origin: Option<&Origin>) -> Result<Author<'_>, Refusal> {
    origin.map_or(Ok(()), Origin::check)?;
    Ok(Author { by, origin })
}

/// Runs a request on an empty state, and returns only a refusal of its fields.
fn dry_run(run: impl FnOnce(&mut State, Author<'_>) -> Outcome) -> Result<(), Refusal> {
    match run(&mut State::default(), author(CallerId::CLUSTER, None)?) {
        Err(refusal @ Refusal::Invalid { .. }) => Err(refusal),
        _ => Ok(()),
    }
}
