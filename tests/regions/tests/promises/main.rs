//! The five promises of sharing, on the state machines of the cluster and of gates.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod bookings;
mod classes;
mod cluster;
mod estimates;
mod foreign;
mod hosts;
mod lending;
mod lowered;
mod rate;
mod seeds;
mod stories;
mod world;
