//! Leases: who holds which slots, and until when.

pub(crate) mod deadlines;
pub(crate) mod demand_index;
pub(crate) mod holders;
pub(crate) mod lease;
pub(crate) mod table;
pub(crate) mod totals;

/// Holder of the slots that front-ends may have from a cluster whose data is lost.
pub const LOST_CLUSTER: &str = "lost-cluster";
