//! Keeps a lease alive: decides what to ask the cluster, and which slots may be used.

mod admitter;
mod keeper;
mod requests;
mod sizing;
mod status;

pub use admitter::Admitter;
pub use keeper::{Keeper, SavedLease, Settings, usable};
pub use requests::{Answer, Names, Refused, Request, Tag};
pub use status::Status;
