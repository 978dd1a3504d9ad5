//! Keeps a lease alive.
//!
//! [`Keeper`] decides what to ask the cluster and which slots may be used, without I/O. [`Task`] runs it: it sends the
//! requests and looks at the clock.

mod admitter;
mod file;
mod keeper;
mod known;
mod queue_reports;
mod requests;
mod sizing;
mod status;
mod task;
mod wire;

pub use admitter::Admitter;
pub use file::{LeaseFile, LeaseFileError};
#[cfg(test)]
pub use keeper::SavedLease;
pub use keeper::{Keeper, Settings, usable};
pub use known::Known;
pub use queue_reports::{request, response};
pub use requests::{Answer, Refused, Request, Tag};
pub use status::Status;
pub use task::{POLL_EVERY, Running, SharedAdmitter, Task};
pub use wire::{Names, granted, refused};
