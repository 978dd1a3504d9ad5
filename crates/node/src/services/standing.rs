//! Finds a caller's place in the access list.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use quota::{AccessEntry, CallerId, Refusal, State};

use crate::access::{Caller, LogLimit};

/// This node's own settings and counters for permissions. The access list is in the replicated state.
#[derive(Debug)]
pub(crate) struct Permissions {
    /// Who may do everything as long as the access list is empty.
    first_admin: Option<String>,
    /// Set once this node belongs to a cluster.
    pub cluster_name: OnceLock<String>,
    pub refused: AtomicU64,
    pub log: LogLimit,
}

/// A caller's place in the access list.
pub(super) enum Standing<'a> {
    /// This node does not use TLS. Every caller may do everything.
    Anyone,
    /// The access list is empty, and the caller is the one who may fill it.
    FirstAdmin,
    Listed(CallerId, &'a AccessEntry),
}

impl Permissions {
    pub fn new(first_admin: Option<String>) -> Self {
        Self {
            first_admin,
            cluster_name: OnceLock::new(),
            refused: AtomicU64::new(0),
            log: LogLimit::default(),
        }
    }

    /// Calls that this node has refused for want of a permission.
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    pub(super) fn standing<'a>(
        &self,
        state: &'a State,
        caller: &Caller,
    ) -> Result<Standing<'a>, Refusal> {
        let Some(name) = caller.name.as_deref() else {
            return Ok(Standing::Anyone);
        };
        let listed = state
            .caller(name)
            .and_then(|id| Some(Standing::Listed(id, state.entry_of(id)?)));
        match listed {
            Some(listed) => Ok(listed),
            None if self.first_admin.as_deref() == Some(name)
                && state.access().next().is_none() =>
            {
                Ok(Standing::FirstAdmin)
            }
            None => Err(Refusal::NoAccess),
        }
    }
}
