//! The budget's last revisions, to which an operator can go back.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::codec;
use crate::limits::{MAX_REVISION_BYTES, MAX_REVISIONS};
use crate::messages::settings::edit::Edit;
use crate::state::State;

/// The pools that a request has changed or removed, as they were before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Revision {
    /// The budget's revision before the request.
    pub revision: u64,
    /// When the request came, in milliseconds since 1970.
    pub replaced_ms: u64,
    /// The edits that create these pools, without modes, passes and overrides.
    pub pools: Vec<Edit>,
    /// Whether the request has set only what a region's own operator may set.
    pub(crate) is_local: bool,
}

/// Oldest first, without a gap.
#[derive(Debug, Default)]
pub(crate) struct Revisions {
    all: VecDeque<Revision>,
    bytes: usize,
}

impl Revisions {
    pub fn push(&mut self, revision: Revision) {
        self.bytes += codec::size(&revision);
        self.all.push_back(revision);
        while (self.all.len() > MAX_REVISIONS || self.bytes > MAX_REVISION_BYTES)
            && let Some(oldest) = self.all.pop_front()
        {
            self.bytes -= codec::size(&oldest);
        }
    }
}

impl State {
    /// Returns the earlier revisions, oldest first. A pool that one lacks is as in the next.
    pub fn revisions(&self) -> impl DoubleEndedIterator<Item = &Revision> {
        self.earlier.all.iter()
    }
}
