//! Input and output of the state machine: batches of commands, replies and refusals, and the settings that they
//! carry. Each message checks its own fields.

pub(crate) mod audit;
pub(crate) mod batch;
pub(crate) mod call;
pub(crate) mod check;
pub(crate) mod command;
mod extended;
pub(crate) mod fence;
pub(crate) mod forecast;
pub(crate) mod gate;
pub(crate) mod lessons;
pub(crate) mod queue_report;
pub(crate) mod refusal;
pub(crate) mod reply;
pub(crate) mod revocations;
pub(crate) mod schedule;
pub(crate) mod settings;
pub(crate) mod time;
pub(crate) mod version;
