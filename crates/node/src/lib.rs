//! A node of the cluster: a Raft member that serves gRPC.
//!
//! [`Node`] starts and stops the parts: `server` accepts connections, `services` answers the calls of front-ends and
//! operators, `raft` replicates the budget, `calendar` applies entries when they are due, and `leadership` records who leads.
//! `metrics` tells operators how the node is doing, and `diagnosis` whether users get in.

mod access;
mod calendar;
mod config;
mod connections;
mod diagnosis;
mod forecasts;
pub mod fuzzing;
mod health;
mod history;
mod leadership;
mod metrics;
mod node;
mod raft;
mod server;
mod services;
mod wall_clock;

pub use crate::config::{
    Config, ConfigError, DEFAULT_PEER_NAME, Limits, NewCluster, RaftConfig, Tls,
};
pub use api::tls::TlsError;
pub use history::frame as history_frame;
pub use metrics::descriptions as metric_descriptions;
pub use node::{Node, StartError, check, warning};
pub use raft::{Applied, Continued, LastNodeError, Stored, continue_alone};
