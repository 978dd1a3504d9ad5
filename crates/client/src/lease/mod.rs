//! Keeps a lease alive.
//!
//! The [`Keeper`](front_end::lease::Keeper) decides what to ask the cluster. [`Task`] runs it: it
//! sends the requests and looks at the clock.

mod block;
mod file;
mod known;
mod other_runs;
mod queue_reports;
mod saver;
mod task;
mod wire;

pub use block::Block;
pub use file::{LeaseFile, LeaseFileError};
pub use known::Known;
pub use other_runs::last_run;
pub use queue_reports::{request, response};
pub use task::{AbortOnDrop, POLL_EVERY, Running, SharedAdmitter, Task};
pub use wire::{granted, refused};
