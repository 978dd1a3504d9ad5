//! The budget's last revisions, to which an operator can go back.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::codec;
use crate::limits::{MAX_REVISION_BYTES, MAX_REVISIONS};
use crate::messages::settings::change::Change;
use crate::messages::settings::edit::Edit;
use crate::messages::settings::set::{Layer, Set};
use crate::state::State;

/// The pools that a request has changed, as they were before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// The budget's revision before the request.
    pub revision: u64,
    /// When the request came, in milliseconds since 1970.
    pub replaced_ms: u64,
    /// The edits that create these pools, without modes, passes and overrides. A pool that the
    /// request has added is removed. The signals that it has replaced come last, until newer ones
    /// replace them.
    pub pools: Vec<Edit>,
    /// Whether the request has set only what a region's own operator may set.
    pub(crate) is_local: bool,
}

/// Oldest first.
#[derive(Debug, Default)]
pub(crate) struct Revisions {
    all: VecDeque<Revision>,
    bytes: usize,
}

impl Revisions {
    /// Forgets the earlier signals of these regions. An undo must not replace a newer one.
    pub fn forget_signals(&mut self, of: &[Set]) {
        let of = BTreeSet::from_iter(of.iter().map(|it| (&it.pool, &it.place)));
        let is_stale = |set: &Set| of.contains(&(&set.pool, &set.place));
        for revision in &mut self.all {
            if revision.signals().any(is_stale) {
                self.bytes -= codec::size(revision);
                let all = &mut revision.pools;
                all.retain(|it| !signal(it).is_some_and(is_stale));
                self.bytes += codec::size(revision);
            }
        }
    }

    pub fn push(&mut self, revision: Revision) {
        self.bytes += codec::size(&revision);
        self.all.push_back(revision);
        while self.all.len() > MAX_REVISIONS || self.bytes > MAX_REVISION_BYTES {
            // An autoscaler's series of changes must not push all others out.
            let is_in_series = |&at: &usize| self.all[at].can_merge_into(&self.all[at - 1]);
            let at = (1..self.all.len() - 1).find(is_in_series).unwrap_or(0);
            self.bytes -= self.all.remove(at).map_or(0, |it| codec::size(&it));
        }
    }
}

fn signal(edit: &Edit) -> Option<&Set> {
    match edit {
        Edit::Set(it) if it.layer == Layer::Signal => Some(it),
        _ => None,
    }
}

impl Revision {
    /// Returns a revision that a cluster has listed.
    pub fn new(revision: u64, replaced_ms: u64, pools: Vec<Edit>) -> Self {
        Self {
            revision,
            replaced_ms,
            pools,
            is_local: false,
        }
    }

    /// Returns the changes that bring back the signals that its request has replaced.
    pub(crate) fn signals(&self) -> impl Iterator<Item = &Set> {
        self.pools.iter().rev().map_while(signal)
    }

    /// Whether the revision before this one can stand for both.
    fn can_merge_into(&self, earlier: &Self) -> bool {
        self.is_local && earlier.is_local && self.names().eq(earlier.names())
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        self.pools.iter().filter_map(|it| match it {
            Edit::Change(Change::SetPool(pool)) => Some(&pool.name),
            Edit::Change(Change::RemovePool { name }) => Some(name),
            _ => None,
        })
    }
}

impl State {
    /// Returns the earlier revisions, oldest first. A pool that one lacks is as in the next.
    pub fn revisions(&self) -> impl DoubleEndedIterator<Item = &Revision> {
        self.earlier.all.iter()
    }
}
