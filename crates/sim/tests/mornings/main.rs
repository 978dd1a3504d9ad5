//! Tests of whole mornings in the replay.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod lending;
mod replay;
mod slow_portals;
