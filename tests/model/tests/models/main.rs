//! Tests of the models.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod exhaustive;
mod fences;
mod state_machine;
