//! The access list as a request would leave it, built change by change.

use std::collections::{BTreeMap, BTreeSet};

use crate::index::CallerId;
use crate::limits::MAX_ACCESS;
use crate::messages::refusal::Refusal;
use crate::messages::settings::access::{AccessEntry, Role};
use crate::state::access::AccessList;

/// The names that a request adds, changes or removes.
#[derive(Debug, Default)]
pub(crate) struct AccessDraft(BTreeMap<String, NameDraft>);

#[derive(Debug, Default)]
struct NameDraft {
    /// The name's entry after the changes.
    entry: Option<AccessEntry>,
    /// Whether the request removes the name, even if it then adds it again.
    is_removed: bool,
}

impl AccessDraft {
    /// A name's entry after the changes so far.
    pub fn find<'a>(&'a self, list: &'a AccessList, name: &str) -> Option<&'a AccessEntry> {
        match self.0.get(name) {
            Some(draft) => draft.entry.as_ref(),
            None => list.get(list.find(name)?),
        }
    }

    pub fn set(&mut self, entry: &AccessEntry) {
        let draft = self.0.entry(entry.name.clone()).or_default();
        draft.entry = Some(entry.clone());
    }

    pub fn remove(&mut self, list: &AccessList, name: &str) -> Result<(), Refusal> {
        if self.find(list, name).is_none() {
            return Err(Refusal::NoSuchCaller {
                caller: name.into(),
            });
        }
        let removed = NameDraft {
            entry: None,
            is_removed: true,
        };
        self.0.insert(name.into(), removed);
        Ok(())
    }

    /// Refuses a list that is too long, or that has lost its last admin.
    pub fn check(&self, list: &AccessList) -> Result<(), Refusal> {
        if self.0.is_empty() {
            return Ok(());
        }
        let is_admin = |entry: &&AccessEntry| entry.role == Role::Admin;
        let kept = list
            .by_name()
            .filter(|entry| !self.0.contains_key(&entry.name));
        let drafted = self.0.values().filter_map(|draft| draft.entry.as_ref());
        let after: Vec<&AccessEntry> = kept.chain(drafted).collect();
        if after.len() > MAX_ACCESS || !list.has_numbers(self.0.len()) {
            return Err(Refusal::TooMany {
                what: "names in the access list".into(),
                most: MAX_ACCESS as u64,
            });
        }
        if list.by_name().any(|entry| is_admin(&entry)) && !after.iter().any(is_admin) {
            return Err(Refusal::LastAdmin);
        }
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Changes the access list as drafted. The `owners` of leases keep their numbers.
    pub fn commit(self, list: &mut AccessList, owners: &BTreeSet<CallerId>) {
        list.keep_revoked(owners);
        for (name, draft) in self.0 {
            if draft.is_removed {
                list.remove(&name, owners);
            }
            if let Some(entry) = draft.entry {
                list.set(entry);
            }
        }
    }
}
