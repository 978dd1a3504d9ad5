//! Tests of the whole system: three `preau serve` processes with real disks, and clients that call them over loopback.
//! Each test breaks something, such as killing the leader under load, and checks that no acknowledged lease is lost.
//!
//! Only one test runs at a time. Two clusters on two cores would be slow enough to miss heartbeats.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod accidents;
mod attacks;
mod certificates;
mod console;
mod damaged_log;
mod frozen_node;
#[allow(dead_code, reason = "the tests of the waiting room use more of it")]
mod harness;
mod killed_front_end;
mod killed_nodes;
mod lease_holder;
mod load;
mod membership;
mod outage;
mod outside_program;
mod pause_and_calendar;
mod python_client;
mod releases;
mod simulator_agreement;
mod upgrade;
