//! The operator's side: the edits that a file, a command or the console asks for.
//!
//! These functions read budgets and what a cluster has listed. They change no state.

mod edits;
mod emergency;
pub(crate) mod limit;
pub(crate) mod live;
mod stored_changes;
mod update;
