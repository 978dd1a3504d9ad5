//! Keeps what a request replaces, as a [`Revision`].

use std::collections::{BTreeMap, BTreeSet};

use crate::budget::layers::signals;

use crate::draft::{PoolDraft, drafted};
use crate::messages::settings::change::Change;
use crate::messages::settings::edit::Edit;
use crate::messages::settings::place::Place;
use crate::messages::settings::set::{Layer, Set};
use crate::messages::settings::setting::Setting;
use crate::messages::settings::value::Value;
use crate::state::State;
use crate::state::audit::Author;
use crate::state::revisions::Revision;

impl State {
    /// Call this before the drafts take effect. Returns the pools whose budget changes.
    pub(super) fn keep_revision(
        &mut self,
        author: Author<'_>,
        edits: &[Edit],
        drafts: &BTreeMap<String, Option<PoolDraft>>,
        signals: Vec<Set>,
    ) -> Vec<String> {
        let mut edits = edits.iter().filter(|it| it.is_of_budget()).peekable();
        // No one wants to go back to the time before the first budget.
        let is_first = self.pool_names.is_empty() && self.revisions().next().is_none();
        if self.version() < 5 || is_first || edits.peek().is_none() {
            return Vec::new();
        }
        let is_local = edits.all(Edit::is_local);
        let (mut pools, mut names) = (Vec::new(), Vec::new());
        for (name, to) in drafts {
            let budget = |pool: &PoolDraft| self.creating(name, pool);
            let before = drafted(self, name).as_ref().map(budget);
            if before != to.as_ref().map(budget) {
                let removal = || vec![Edit::Change(Change::RemovePool { name: name.clone() })];
                pools.extend(before.unwrap_or_else(removal));
                names.push(name.clone());
            }
        }
        if !pools.is_empty() {
            pools.extend(signals.into_iter().map(Edit::Set));
            let replaced_ms = author.origin.map_or(self.now.0, |it| it.unix_ms);
            self.earlier.push(Revision {
                revision: self.revision,
                replaced_ms,
                pools,
                is_local,
            });
        }
        names
    }

    /// Returns the edits that put a pool's budget in place of any other.
    fn creating(&self, name: &str, pool: &PoolDraft) -> Vec<Edit> {
        if self.version() < 7 {
            return pool.budget(name);
        }
        let removal = Edit::Change(Change::RemovePool { name: name.into() });
        Vec::from_iter([removal].into_iter().chain(pool.own(name).edits(None, 0)))
    }

    /// Returns the changes that would bring back the signals that a request ends or replaces.
    pub(super) fn replaced_signals(
        &self,
        drafts: &BTreeMap<String, Option<PoolDraft>>,
    ) -> Vec<Set> {
        let mut all = Vec::new();
        for (name, to) in drafts.iter().filter(|_| self.version() >= 7) {
            let before = signals(self.find_pool(name).and_then(|it| it.layers.as_ref()));
            let after = signals(to.as_ref().and_then(|it| it.layers.as_ref()));
            for region in BTreeSet::from_iter(before.keys().chain(after.keys())) {
                if before.get(region) != after.get(region) {
                    let mut set = Set::new(name, Place::region(region), Layer::Signal);
                    let value = before.get(region).map(|it| Value::from(*it));
                    set.values.push((Setting::PortalSlots, value));
                    all.push(set);
                }
            }
        }
        all
    }
}
