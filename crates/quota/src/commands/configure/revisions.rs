//! Keeps what a request replaces, as a [`Revision`].

use std::collections::BTreeMap;

use crate::draft::{PoolDraft, drafted};
use crate::messages::settings::change::Change;
use crate::messages::settings::edit::Edit;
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
            let before = drafted(self, name).map(|it| it.budget(name));
            if before != to.as_ref().map(|it| it.budget(name)) {
                let removal = || vec![Edit::Change(Change::RemovePool { name: name.clone() })];
                pools.extend(before.unwrap_or_else(removal));
                names.push(name.clone());
            }
        }
        if !pools.is_empty() {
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
}
