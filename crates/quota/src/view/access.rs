//! Reads the access list, for nodes and operators.

use crate::index::CallerId;
use crate::messages::settings::access::AccessEntry;
use crate::state::State;
use crate::state::revocations::Revocations;

impl State {
    /// Returns the number of a name, unless it is missing from the access list.
    pub fn caller(&self, name: &str) -> Option<CallerId> {
        self.access.find(name)
    }

    /// Returns a caller's entry, unless its name was removed from the access list.
    pub fn entry_of(&self, caller: CallerId) -> Option<&AccessEntry> {
        self.access.get(caller)
    }

    /// Returns the revoked certificates.
    pub fn revocations(&self) -> &Revocations {
        &self.revocations
    }

    /// The access list, by name.
    pub fn access(&self) -> impl Iterator<Item = &AccessEntry> {
        self.access.by_name()
    }
}
