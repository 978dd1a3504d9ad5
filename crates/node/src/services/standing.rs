//! Finds a caller's place in the access list.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use api::tls::Revoked;
use quota::{AccessEntry, CallerId, Refusal, State};

use crate::access::{Caller, LogLimit};

/// This node's own settings and counters for permissions. The access list is in the replicated state.
#[derive(Debug)]
pub(crate) struct Permissions {
    /// Who may do everything as long as the access list is empty.
    first_admin: Option<String>,
    /// `None`: this node does not use TLS.
    revoked: Option<Revoked>,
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
    pub fn new(first_admin: Option<String>, revoked: Option<Revoked>) -> Self {
        Self {
            first_admin,
            revoked,
            cluster_name: OnceLock::new(),
            refused: AtomicU64::new(0),
            log: LogLimit::default(),
        }
    }

    /// Calls that this node has refused for want of a permission.
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Whether the log or this node's list revokes the caller's certificate. Its connection ends
    /// only seconds later, and may lead to another node that lags behind.
    pub(super) fn is_revoked(&self, state: &State, caller: &Caller) -> bool {
        let (Some(id), Some(revoked)) = (&caller.certificate, &self.revoked) else {
            return false;
        };
        state.revocations().certificates().contains(id) || revoked.contains(id)
    }

    pub(super) fn standing<'a>(
        &self,
        state: &'a State,
        caller: &Caller,
    ) -> Result<Standing<'a>, Refusal> {
        let Some(name) = caller.name.as_deref() else {
            return Ok(Standing::Anyone);
        };
        if self.is_revoked(state, caller) {
            return Err(Refusal::NoAccess);
        }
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
