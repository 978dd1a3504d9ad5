//! Clusters of three nodes on this machine, for `preau dev` and `preau bench`, and its accounts.

mod accounts;
pub mod children;
pub mod embedded;
mod home;
pub mod leader;
mod processes;

pub use accounts::{admins, console_admins};
pub use home::{DEMO_CLUSTER, FIRST_PORT, Home, Ports};

/// Comment in the audit trail on the changes that `preau run` makes.
pub const RUN_COMMENT: &str = "preau run";
