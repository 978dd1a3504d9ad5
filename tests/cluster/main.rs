//! Tests of the whole system: three `preau serve` processes with real disks, and clients that call them over loopback.
//! Each test breaks something, such as killing the leader under load, and checks that no acknowledged lease is lost.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod accidents;
mod accounts;
mod attacks;
mod backup_places;
mod certificates;
mod console;
mod damaged_log;
mod frozen_node;
mod killed_nodes;
mod load;
mod lost_cluster;
mod membership;
mod outage;
mod outside_program;
mod python_client;
mod revocations;
mod roles;
mod slips;
mod slow_link;
mod small_disk;
mod stored;
mod upgrade;
