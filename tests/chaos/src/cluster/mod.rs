//! The cluster under test: its processes, its members, and how to reach and observe it.

pub mod connections;
pub mod convergence;
pub mod membership;
mod monitor;
mod nodes;

pub use testkit::certificates::ADMIN as OPERATOR;

pub use self::connections::Connections;
pub use self::monitor::Monitor;
pub use self::nodes::Cluster;
