//! The gRPC services for front-ends and operators. The leader carries out each call; other nodes forward it.

mod batch;
mod budget;
mod call_counts;
mod cluster;
mod context;
mod edits;
mod forward;
mod gate;
mod history;
mod hold;
mod layers;
mod lease;
mod lessons;
mod lists;
mod lost_cluster;
mod maintenance;
mod notices;
mod paging;
mod permissions;
mod recovery;
mod relay;
mod renewal;
mod restart;
mod standing;

pub(crate) use budget::Budget;
pub(crate) use call_counts::{CallCounts, CountedCall};
pub(crate) use cluster::Cluster;
pub(crate) use context::Context;
pub(crate) use gate::Gates;
pub(crate) use history::HistoryCopies;
pub(crate) use lease::Leases;
pub(crate) use lessons::Lessons;
pub(crate) use maintenance::Maintenance;
pub(crate) use restart::Restarts;
