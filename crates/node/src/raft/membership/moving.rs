//! Members that have new addresses.

use std::collections::BTreeMap;

use openraft::async_runtime::WatchReceiver as _;
use openraft::{BasicNode, ChangeMembers};

use super::{MemberError, Members};
use crate::config::check_address;

impl Members {
    /// Calls these members at new addresses from now on. The leader also stores the addresses, and
    /// returns `true`. Other nodes need no leader for this, because all members may have moved.
    ///
    /// # Errors
    /// If a node is no member, or doesn't answer at its new address.
    pub async fn relocate(
        &self,
        moves: &[(u64, String)],
        record: impl Future<Output = Result<(), MemberError>>,
    ) -> Result<bool, MemberError> {
        let members = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone();
        let own = self.disk.cluster_id();
        let mut changed = BTreeMap::new();
        for (node_id, address) in moves {
            check_address("members.address", address)?;
            let stored = members.get_node(node_id);
            let stored = stored.ok_or(MemberError::NoSuchMember(*node_id))?;
            if stored.addr != *address {
                self.check_joinable(*node_id, address, own.as_deref())
                    .await?;
                self.peers
                    .add_move(*node_id, stored.addr.clone(), address.clone());
                changed.insert(*node_id, BasicNode::new(address));
            }
        }
        if self.raft.as_leader().is_err() {
            return Ok(false);
        }
        let _changing = self.start_change()?;
        if !changed.is_empty() {
            record.await?;
            self.change(ChangeMembers::SetNodes(changed)).await?;
        }
        Ok(true)
    }
}
