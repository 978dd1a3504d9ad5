//! The access list. Calls carry the number of their caller, and each entry has one.

use std::collections::{BTreeMap, BTreeSet};

use crate::index::CallerId;
use crate::limits::MAX_ACCESS;
use crate::messages::settings::access::AccessEntry;

/// The entries of the access list, by number and by name.
#[derive(Debug)]
pub(crate) struct AccessList {
    entries: BTreeMap<CallerId, AccessEntry>,
    numbers: BTreeMap<String, CallerId>,
    /// Removed names that still have leases. With its number, a name gets them back.
    revoked: BTreeMap<String, CallerId>,
    /// The next new name gets this number. It only ever rises, so that no number is used twice.
    next: CallerId,
}

impl Default for AccessList {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            numbers: BTreeMap::new(),
            revoked: BTreeMap::new(),
            next: CallerId(CallerId::CLUSTER.0 + 1),
        }
    }
}

impl AccessList {
    pub fn get(&self, caller: CallerId) -> Option<&AccessEntry> {
        self.entries.get(&caller)
    }

    pub fn find(&self, name: &str) -> Option<CallerId> {
        self.numbers.get(name).copied()
    }

    /// All entries, by name.
    pub fn by_name(&self) -> impl Iterator<Item = &AccessEntry> {
        self.numbers.values().filter_map(|&caller| self.get(caller))
    }

    /// All entries, by number.
    pub fn by_number(&self) -> impl Iterator<Item = (CallerId, &AccessEntry)> {
        self.entries.iter().map(|(&caller, entry)| (caller, entry))
    }

    pub fn next(&self) -> CallerId {
        self.next
    }

    /// Whether this many names can be added before the numbers are used up.
    pub fn has_numbers(&self, names: usize) -> bool {
        names as u64 <= u64::from(u32::MAX - self.next.0)
    }

    /// Adds or changes an entry. A known name keeps its number. For a new one there must be a number left.
    pub fn set(&mut self, entry: AccessEntry) {
        let known = self.revoked.remove(&entry.name).or(self.find(&entry.name));
        let caller = known.unwrap_or(self.next);
        if known.is_none() {
            self.next = CallerId(caller.0 + 1);
        }
        self.numbers.insert(entry.name.clone(), caller);
        self.entries.insert(caller, entry);
    }

    /// Removes a name. It keeps its number if that is among the `owners` of leases.
    pub fn remove(&mut self, name: &str, owners: &BTreeSet<CallerId>) {
        if let Some((name, caller)) = self.numbers.remove_entry(name) {
            self.entries.remove(&caller);
            self.revoked
                .extend(owners.contains(&caller).then_some((name, caller)));
        }
    }

    /// Forgets the removed names that are no longer among the `owners` of leases.
    pub fn keep_revoked(&mut self, owners: &BTreeSet<CallerId>) {
        self.revoked.retain(|_, caller| owners.contains(caller));
    }

    pub fn revoked(&self) -> &BTreeMap<String, CallerId> {
        &self.revoked
    }

    /// Takes the removed names of a snapshot. Returns `None` if they are not valid.
    pub fn restore_revoked(&mut self, revoked: &BTreeMap<String, CallerId>) -> Option<()> {
        let mut taken = BTreeSet::from_iter(self.entries.keys().chain([&CallerId::CLUSTER]));
        let is_sound = revoked.iter().all(|(name, caller)| {
            *caller < self.next && taken.insert(caller) && self.find(name).is_none()
        });
        is_sound.then(|| self.revoked.clone_from(revoked))
    }

    /// The access list of a snapshot, or `None` if it is not valid.
    pub fn restore(next: CallerId, entries: Vec<(CallerId, AccessEntry)>) -> Option<Self> {
        let numbers = CallerId::CLUSTER..next;
        let mut list = Self {
            next,
            ..Self::default()
        };
        let is_sound = !numbers.is_empty() && entries.len() <= MAX_ACCESS;
        is_sound.then_some(())?;
        for (caller, entry) in entries {
            let is_sound = caller != CallerId::CLUSTER
                && numbers.contains(&caller)
                && entry.check(|_| String::new()).is_ok()
                && list.numbers.insert(entry.name.clone(), caller).is_none()
                && list.entries.insert(caller, entry).is_none();
            is_sound.then_some(())?;
        }
        Some(list)
    }
}
