//! Pools, regions and leases without queues: random commands, and how regions share.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

#[path = "../common/mod.rs"]
mod common;

mod backup;
mod calendar;
mod gates;
mod hoarding;
mod invariants;
mod model;
mod overrides;
mod recovery;
mod reference;
mod repeated_losses;
mod sharing;
mod versions;
