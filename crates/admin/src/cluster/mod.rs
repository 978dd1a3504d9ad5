//! Calls to a cluster, which every operator's command makes.

mod changes;
mod connection;
#[cfg(test)]
mod emergency_tests;
mod flags;
mod history;
mod layers;
mod names;
mod reads;

pub use crate::budget_file::Names;
pub use changes::Changed;
pub use changes::request_id;
pub use connection::{Cluster, host_port};
pub use flags::{Args, DEFAULT_NODES, Identity};
pub use history::Minutes;
pub use layers::Live;
