//! [`Command`] and [`Configure`], the first forms of [`Operation`] and [`EditBudget`].

use crate::index::CallerId;
use crate::messages::command::Command;
use crate::messages::operation::Operation;
use crate::messages::refusal::Refusal;
use crate::messages::settings::change::Configure;
use crate::messages::settings::edit::{Edit, EditBudget};
use crate::state::State;

impl From<Command> for Operation {
    fn from(command: Command) -> Self {
        match command {
            Command::Configure(configure) => Self::EditBudget(configure.into()),
            command => Self::Command(command),
        }
    }
}

impl From<Configure> for EditBudget {
    fn from(configure: Configure) -> Self {
        Self {
            request_id: configure.request_id,
            expected_revision: configure.expected_revision,
            changes: configure.changes.into_iter().map(Edit::Change).collect(),
        }
    }
}

impl Command {
    /// Like [`Operation::check`], with the limits from before cluster version 6.
    ///
    /// # Errors
    /// If a field has a value that is refused whatever the budget is.
    pub fn check(&self) -> Result<(), Refusal> {
        Operation::from(self.clone()).check_in(State::default)
    }
}

impl State {
    /// Like [`State::allows_operation`].
    ///
    /// # Errors
    /// If the caller may not give the command.
    pub fn allows(&self, by: CallerId, command: &Command) -> Result<(), Refusal> {
        self.allows_operation(by, &command.clone().into())
    }

    /// Like [`State::knows_operation`].
    ///
    /// # Errors
    /// If the command needs a higher version.
    pub fn knows(&self, command: &Command) -> Result<(), Refusal> {
        self.knows_operation(&command.clone().into())
    }
}
