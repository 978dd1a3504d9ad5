//! Restores a backup: the budget, the access list and the claimed tokens of a cluster whose data is lost.

use std::collections::BTreeSet;

use crate::draft::Draft;
use crate::messages::check::invalid;
use crate::messages::command::Restore;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Configured, Outcome, Reply};
use crate::messages::settings::change::Change;
use crate::state::State;
use crate::state::audit::Author;

impl State {
    /// Keeps a part of a backup. The last one makes the backup take effect.
    pub(crate) fn restore_part(
        &mut self,
        author: Author<'_>,
        restore: &Restore,
        checksum: u32,
    ) -> Outcome {
        if let Some(reply) = self.requests.answered(&restore.request_id, checksum)? {
            return Ok(reply);
        }
        if restore.is_last {
            let backup = self.restore_parts.with_last(restore)?;
            self.restore_backup(author, &backup, restore.replaces)?;
            self.restore_parts = Default::default();
        } else {
            self.restore_parts.add(restore, self.now)?;
        }
        let answer = Configured {
            revision: self.revision,
            over_capacity: Vec::new(),
        };
        if restore.is_last {
            let id = &restore.request_id;
            self.requests.add_configured(id, checksum, answer.clone());
        }
        Ok(Reply::Configured(answer))
    }

    fn restore_backup(
        &mut self,
        author: Author<'_>,
        backup: &[u8],
        replaces: bool,
    ) -> Result<(), Refusal> {
        let backup = Self::restore(backup).map_err(|error| {
            let expected = "what `preau backup` wrote";
            invalid("part", error, expected)
        })?;
        // A member of an older release can't read it, and must get to the same state.
        self.require_version(backup.version())?;
        if !replaces && !self.pool_names.is_empty() {
            let expected = "true, because the cluster has pools, which it would lose";
            return Err(invalid("replaces", false, expected));
        }
        if backup.now > self.now {
            let expected = format!(
                "a backup from before cluster time {}: the wall clock of the lost cluster or of this one was wrong",
                self.now.0
            );
            return Err(invalid("part", backup.now.0, expected));
        }
        let mut access = Draft::default();
        let mut events = Vec::new();
        for change in self.access_changes(author, &backup) {
            events.extend(access.make(self, &change)?);
        }
        access.access.check(&self.access)?;
        self.revocations = self.revocations.with(backup.revocations.certificates())?;
        if backup.version() >= 5 {
            self.audit.merge(&backup.audit);
        }
        for event in events {
            self.record(author, event);
        }
        // No lease outlives a restore.
        access.access.commit(&mut self.access, &BTreeSet::new());
        self.earlier = Default::default();
        let in_use = self.slots_in_use();
        self.take_over(author, backup);
        if self.version() >= 2 {
            self.keep_counting(in_use);
        }
        Ok(())
    }

    /// The changes that lead to the access list of a backup. The caller keeps their role: a backup can't lock them out.
    fn access_changes(&self, author: Author<'_>, backup: &Self) -> Vec<Change> {
        let own = self.access.get(author.by).map(|entry| entry.name.as_str());
        let restored: BTreeSet<&str> = backup.access.by_name().map(|e| e.name.as_str()).collect();
        let removed = self.access.by_name().filter(|entry| {
            let name = entry.name.as_str();
            !restored.contains(name) && Some(name) != own
        });
        let removed = removed.map(|entry| Change::RemoveAccess {
            name: entry.name.clone(),
        });
        let set = backup
            .access
            .by_name()
            .filter(|e| Some(e.name.as_str()) != own);
        set.cloned().map(Change::SetAccess).chain(removed).collect()
    }
}
