//! Tests of the checkers.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod order_search;
mod real_state_machine;
mod sharing;
mod small_histories;
mod unknown_outcomes;
mod world;
