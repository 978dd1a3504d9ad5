//! Clusters of three nodes on this machine, for `preau dev` and `preau bench`.

pub mod children;
pub mod embedded;
mod home;
pub mod leader;
mod processes;

pub use home::{FIRST_PORT, Home, Ports};
