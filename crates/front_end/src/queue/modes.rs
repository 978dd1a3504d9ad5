//! Which users the cluster lets in at this front-end, and what to tell the others.

use std::collections::BTreeMap;

use quota::{ClassMode, Mode, QueueGrant};
use serde::{Deserialize, Serialize};

/// The modes of a region, by the last grant.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Modes {
    /// The stricter of the pool's and the region's mode.
    pub mode: Mode,
    /// The operator's reason for the mode, for users to read; may be empty.
    pub reason: String,
    /// Second in which the region was last closed.
    pub closed_s: Option<u32>,
    /// Classes that a mode of their own keeps out, each with the strictest mode that applies to its users.
    pub classes: Vec<ClassMode>,
    /// For each class that had a mode of its own: the second in which that ended.
    pub(crate) opened_s: BTreeMap<u8, u32>,
}

impl Modes {
    /// Returns the mode that applies to the users of a class, and the reason for it.
    pub fn of(&self, class: u8) -> (Mode, &str) {
        match self.of_class(class) {
            Some(own) => (own.mode, &own.reason),
            None => (self.mode, &self.reason),
        }
    }

    fn of_class(&self, class: u8) -> Option<&ClassMode> {
        self.classes.iter().find(|own| own.class == class)
    }

    /// Whether a mode of its own keeps the users of a class out. They need no slots until it ends.
    pub(super) fn is_shut(&self, class: u8) -> bool {
        self.of_class(class).is_some()
    }

    /// Whether the users of a class may enter.
    pub(crate) fn admit(&self, class: u8) -> bool {
        matches!(self.of(class).0, Mode::Open | Mode::Frozen)
    }

    /// Whether the users of all classes may enter.
    pub(super) fn admit_all(&self) -> bool {
        matches!(self.mode, Mode::Open | Mode::Frozen) && self.classes.is_empty()
    }

    /// Second in which a class was closed; `None` unless it is closed now.
    pub(super) fn closed_s(&self, class: u8) -> Option<u32> {
        let own = self.of_class(class);
        let closed_s = own.map_or(self.closed_s, |own| own.closed_s);
        closed_s.filter(|_| self.of(class).0 == Mode::Closed)
    }

    /// Second since which the arrival seconds of a class compare with those of others. Before it, the class was closed, and its
    /// users drew their seconds by lot.
    pub(super) fn opened_s(&self, class: u8) -> u32 {
        self.opened_s.get(&class).copied().unwrap_or(0)
    }

    /// Takes over the modes of a grant.
    pub(super) fn update(&mut self, grant: &QueueGrant) {
        let is_shut = |class| grant.class_modes.iter().any(|own| own.class == class);
        let opened = self.classes.iter().filter(|own| !is_shut(own.class));
        let now_s = u32::try_from(grant.now_ms / 1_000).unwrap_or(u32::MAX);
        self.opened_s.extend(opened.map(|own| (own.class, now_s)));
        (self.mode, self.closed_s) = (grant.mode, grant.closed_s);
        self.reason.clone_from(&grant.reason);
        self.classes.clone_from(&grant.class_modes);
    }
}
