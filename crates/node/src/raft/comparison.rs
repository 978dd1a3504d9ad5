//! Compares the checksums of this node's state with those of the other members.

use std::collections::{BTreeMap, BTreeSet};

use api::v1::StateChecksum;

/// Members whose checksums differ.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// For each member that differs, its checksum after the last entry that both have one for.
    differing: BTreeMap<u64, StateChecksum>,
}

impl Comparison {
    pub fn add(&mut self, member: u64, own: &[StateChecksum], other: &[StateChecksum]) {
        let is_common = |one: &&StateChecksum| own.iter().any(|own| own.index == one.index);
        match other.iter().rfind(is_common) {
            Some(last) if own.contains(last) => drop(self.differing.remove(&member)),
            Some(last) => drop(self.differing.insert(member, *last)),
            None => {}
        }
    }

    pub fn differs(&self, member: u64) -> bool {
        self.differing.contains_key(&member)
    }

    /// Returns an entry after which a majority of the voters agree on another state than this
    /// node's. Of two nodes that differ, neither can tell which one is wrong.
    pub fn outvoted_at(&self, voters: &BTreeSet<u64>) -> Option<u64> {
        let others = || voters.iter().filter_map(|voter| self.differing.get(voter));
        let has_majority =
            |one: &&StateChecksum| others().filter(|other| other == one).count() > voters.len() / 2;
        others().find(has_majority).map(|one| one.index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checksums(pairs: &[(u64, u32)]) -> Vec<StateChecksum> {
        let one = |&(index, checksum)| StateChecksum { index, checksum };
        pairs.iter().map(one).collect()
    }

    #[test]
    fn only_a_majority_that_agrees_outvotes_a_node() {
        let (own, voters) = (checksums(&[(5, 1), (9, 1)]), BTreeSet::from([1, 2, 3]));
        let mut comparison = Comparison::default();
        let mut add = |member, other: &[_]| {
            comparison.add(member, &own, &checksums(other));
            (comparison.differs(member), comparison.outvoted_at(&voters))
        };
        assert_eq!(add(2, &[(5, 1), (7, 2)]), (false, None));
        assert_eq!(add(2, &[(5, 1), (9, 2)]), (true, None));
        assert_eq!(add(4, &[(9, 2)]), (true, None), "a learner");
        assert_eq!(add(3, &[(9, 3)]), (true, None), "a third state");
        assert_eq!(add(3, &[(9, 2), (12, 2)]), (true, Some(9)));
        assert_eq!(add(3, &[]), (true, Some(9)), "after a restart");
        assert_eq!(add(3, &[(9, 1)]), (false, None));
    }
}
