//! The commands, each in its file. The state machine starts at [`State::apply`].

mod admit;
mod answer;
mod claim_tokens;
pub(crate) mod configure;
mod gates;
mod permissions;
mod reclaim;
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

use crate::index::CallerId;
use crate::messages::batch::Batch;
use crate::messages::call::Call;
use crate::messages::command::Command;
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
        self.advance(ClusterTime(batch.time_ms));
        let calls = batch.calls.iter();
        let outcomes = calls.map(|call| self.call(call)).collect();
        self.rebalance_pools();
        // At the end of time a report is stale at once.
        self.mark_stale_queues();
        outcomes
    }

    fn call(&mut self, call: &Call) -> Outcome {
        self.allows(call.by, &call.command)?;
        self.knows(&call.command)?;
        if let Some(origin) = &call.origin {
            origin.check()?;
        }
        let author = Author {
            by: call.by,
            origin: call.origin.as_deref(),
        };
        self.run(author, &call.command)
    }

    /// Returns the reply to a command that has no result but the budget's revision.
    fn revision_reply(&self) -> Reply {
        Reply::Configured(Configured {
            revision: self.revision,
            over_capacity: Vec::new(),
        })
    }

    fn run(&mut self, author: Author<'_>, command: &Command) -> Outcome {
        match command {
            Command::Take(take) => self.take(author.by, take, EarlierRuns::MayGoOn),
            Command::TakeOver(take) => self.take(author.by, take, EarlierRuns::HaveStopped),
            Command::Renew(renew) => self.renew(renew),
            Command::RenewGate(renew) => self.renew_gate(renew),
            Command::Return(give) => self.return_lease(give),
            Command::RemoveHolder(remove) => self.remove_holder(author, remove, command.checksum()),
            Command::Configure(configure) => self.configure(author, configure, command.checksum()),
            Command::RunCalendarEntry(run) => self.run_calendar_entry(author, run),
            Command::RecordMembers(members) => {
                self.record_members(author, members, command.checksum())
            }
            Command::Restore(restore) => self.restore_part(author, restore, command.checksum()),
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
            | Self::RecordMembers(_) => {
                let author = Author {
                    by: CallerId::CLUSTER,
                    origin: None,
                };
                match State::default().run(author, self) {
                    Err(refusal @ Refusal::Invalid { .. }) => Err(refusal),
                    _ => Ok(()),
                }
            }
        }
    }
}
