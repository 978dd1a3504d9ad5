//! The front-end's knowledge, which each request carries.

use std::time::Duration;

use crate::shared_queue::KnownRules;

/// What the front-end knows already. Answers leave it out.
#[derive(Debug, Default)]
pub struct Known {
    /// The pool's rules and passes.
    pub rules: KnownRules,
    /// When the region's newest forecast was made, in seconds of cluster time; 0 for none.
    pub forecast_s: u32,
    /// Whether the holder's earlier runs have stopped for certain.
    pub takes_over: bool,
    /// When the last answer came, on the clock of [`crate::clock`].
    pub answered: Duration,
}
