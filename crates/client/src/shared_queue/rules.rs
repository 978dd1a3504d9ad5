//! The pool's rules and passes, as far as a front-end needs them.

use quota::{ClassPriority, PassStatus, SessionRules};
use serde::{Deserialize, Serialize};

/// The pool's rules and passes, as far as a front-end needs them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KnownRules {
    /// Revision of the rules; 0 until the cluster has sent any.
    pub revision: u64,
    /// Name and priority of each class.
    pub classes: Vec<(String, ClassPriority)>,
    /// How long sessions may last.
    pub session: SessionRules,
    /// Whether newcomers' browsers have to prove work.
    pub proof_of_work: bool,
    /// The pool's passes, with their users: those of all front-ends when the cluster sent them, and since then those of this
    /// one. The cluster sends them again when one is used up.
    pub passes: Vec<PassStatus>,
}

impl KnownRules {
    /// Returns the position of the class with this name.
    pub(crate) fn class(&self, name: &str) -> Option<u8> {
        let at = self.classes.iter().position(|(other, _)| other == name)?;
        u8::try_from(at).ok()
    }

    /// Whether the pool has had lessons. Only the leader knows their codes.
    pub fn has_lessons(&self) -> bool {
        self.classes
            .iter()
            .any(|it| quota::twin_of(&it.0).is_some())
    }

    /// Returns the pass whose code has this hash.
    pub(crate) fn pass(&mut self, code_hash: u64) -> Option<&mut PassStatus> {
        let mut passes = self.passes.iter_mut();
        passes.find(|known| known.pass.code_hash == code_hash)
    }
}
