//! A host in a budget: regions that share servers, and how many sessions those carry.

use std::collections::BTreeSet;

/// A host. Each [`Setting`](crate::Setting) explains its field.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostBudget {
    /// Its name.
    pub name: String,
    /// Slots that its regions may hold together.
    pub capacity: u64,
    /// Its regions.
    pub regions: BTreeSet<String>,
}
