//! Tests of the rules through their public interface.
//!
//! They are one program, because each program compiles and links `common` again.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod audit;
mod budget;
mod callers;
mod common;
mod decoding;
mod fences;
mod golden;
mod largest_numbers;
mod queues;
mod refusals;
mod releases;
mod revocations;
mod scenarios;
mod token_claims;
