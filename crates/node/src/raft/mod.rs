//! This node as a member of the Raft group. Only this folder uses openraft.
//!
//! [`Replica`] is the interface for the other folders: it proposes commands and reads the state.

mod blocking;
mod cluster_clock;
mod cluster_id;
mod comparison;
pub(crate) mod encoding;
mod error;
mod gossip;
mod latencies;
mod leader_lease;
mod membership;
mod monitor;
mod network;
mod proposals;
mod read_barrier;
mod replica;
mod revocations;
mod rollback;
mod routine;
mod status;
mod storage;
mod stored;
#[cfg(test)]
mod tests;
mod types;
mod version;
mod watchdog;

pub(crate) use blocking::blocking;
pub(crate) use error::RequestError;
pub(crate) use gossip::{Gossip, refuse_diverged};
pub(crate) use latencies::Latencies;
pub(crate) use membership::MemberError;
pub(crate) use network::PeerClient;
pub(crate) use replica::Replica;
pub(crate) use status::{Leader, Role, Status};
pub(crate) use types::Disk;
pub(crate) use watchdog::watch_progress;

pub use membership::{Continued, LastNodeError, continue_alone};
pub use replica::{Applied, ReplicaError};
pub use stored::Stored;
