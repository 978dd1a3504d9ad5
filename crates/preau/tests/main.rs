//! Tests of the commands, which run the `preau` binary.
//!
//! They are one program, because each program takes seconds to link.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod bench;
mod bookings;
mod budget;
mod class_bookings;
mod config;
mod console;
mod doctor;
mod emergencies;
mod export;
mod history;
mod hosts;
mod lessons;
mod migrate;
mod nodes;
mod periods;
mod plan;
mod private_output;
mod recorded_days;
mod replay;
mod report;
mod undo;
mod usage;
mod waiting;
