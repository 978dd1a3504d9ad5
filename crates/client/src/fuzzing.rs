//! Entry points for fuzzing: the functions that read the cluster's answers.

pub use crate::lease::{Known, granted, refused, request, response};
pub use crate::shared_queue::KnownRules;
