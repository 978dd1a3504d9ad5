//! Runs a whole cluster under a simulated scheduler, clock, network and disk.
//!
//! The nodes and clients are real, from openraft and gRPC over HTTP/2 to the rules. Each runs on a simulated
//! machine ([`machine`]) with its own tokio runtime. The machine's clock drifts, pauses and jumps. The network
//! ([`net`]) carries the bytes between machines, and the disk ([`disk`]) replaces sled.
//!
//! Everything runs on one thread, and all randomness comes from the seed ([`system_calls`]). The same seed
//! therefore always gives the same run.
//!
//! Two clocks differ by up to 4 %, and the pools are configured to match. A crash loses whatever
//! was not synced. Users change their class or front-end, or miss their turn, and each must be in
//! 60 s after the last fault. The crate `check` judges the run's history.
//!
//! [`country`] runs the whole product for scripted tests, with the operator's commands.
//! [`gates`] runs the gates of one region on the same machines, and [`sharing`] three regions.

pub mod certificates;
pub mod country;
pub mod crowd;
pub mod disk;
pub mod distances;
pub mod faults;
mod files;
pub mod front_end;
pub mod gates;
pub mod machine;
pub mod names;
pub mod net;
pub mod operator;
pub mod queue_front_end;
pub mod roles;
pub mod run;
pub mod sharing;
pub mod single_calls;
mod single_node;
pub mod system_calls;
pub mod trace;
