//! A host: regions that share servers. It is one more [bound](super::bound) for each of them.
//!
//! The pool counts a host's demand only as far as the host has room. Otherwise it would leave slots
//! free for regions that can't take them. Only sums change with a renewal, as for the pool.

use serde::{Deserialize, Serialize};

use crate::budget::demand::{Asked, Demand, Lacks};
use crate::budget::mode::Modes;
use crate::budget::sharing::Guarantees;

/// The part of a host that doesn't follow from its regions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HostTerms {
    /// In force.
    pub capacity: u64,
    pub regions: std::collections::BTreeSet<String>,
    pub modes: Modes,
    /// Slots that its front-ends may have from [a lost cluster](crate::commands::recover), beyond
    /// those that its regions count.
    pub unseen: u64,
}

/// A host, and what its regions add up to.
#[derive(Debug, Default)]
pub(crate) struct Host {
    /// The name of its place.
    pub place: String,
    pub terms: HostTerms,
    /// With the unseen slots.
    pub held: u64,
    pub reserved: u64,
    pub promised: u64,
    pub demand: Demand,
    pub guarantees: Guarantees,
    /// Its part in the sums of its pool.
    pub counted: Counted,
}

/// The part of one host in its pool.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counted {
    pub demand: Demand,
    signs: Signs,
}

/// The number of hosts that need each kind of work.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Signs {
    /// Their regions ask for more than they have.
    pub contended: usize,
    /// They keep more slots than they have.
    pub overdrawn: usize,
    /// Their regions lack more guaranteed slots than they have free.
    pub short: usize,
}

/// The hosts of a pool.
#[derive(Debug, Default)]
pub(crate) struct Hosts {
    /// By name.
    pub all: Vec<Host>,
    pub signs: Signs,
    /// The nominals, and the booked slots above them, that lowered hosts can't carry.
    pub cut: (u64, u64),
}

impl Host {
    /// Slots that its regions can share: the capacity without their reserves.
    pub fn usable(&self) -> u64 {
        self.terms.capacity.saturating_sub(self.reserved)
    }

    pub fn unheld(&self) -> u64 {
        self.usable().saturating_sub(self.held)
    }

    fn free(&self) -> u64 {
        self.unheld().saturating_sub(self.demand.kept)
    }

    pub fn is_contended(&self) -> bool {
        self.demand.asked.wish + self.demand.asked.aside > self.usable()
    }

    /// Returns the part of a demand for which the host has room.
    pub fn cap(&self, Demand { asked, kept, lacks }: Demand) -> Demand {
        let (usable, free) = (self.usable(), self.free());
        let need = asked.need.min(usable);
        let (aside, guaranteed) = (asked.aside.min(usable - need), lacks.guaranteed.min(free));
        Demand {
            asked: Asked {
                users: asked.users.min(usable),
                need,
                wish: asked.wish.min(usable - aside),
                aside,
            },
            kept,
            lacks: Lacks {
                all: lacks.all.min(free),
                guaranteed,
                unlent: lacks.unlent.min(free),
                trickle: lacks.trickle.min(free - guaranteed),
            },
        }
    }

    /// Brings its part in the pool's sums up to date.
    pub fn count(&mut self, demand: &mut Demand, signs: &mut Signs) {
        let now = Counted {
            demand: self.cap(self.demand),
            signs: Signs {
                contended: self.is_contended().into(),
                overdrawn: (self.demand.kept > self.unheld()).into(),
                short: (self.demand.lacks.guaranteed > self.free()).into(),
            },
        };
        let before = std::mem::replace(&mut self.counted, now);
        let sum = |of: fn(&Signs) -> usize| of(signs) - of(&before.signs) + of(&now.signs);
        *demand = demand.replacing(before.demand, now.demand);
        *signs = Signs {
            contended: sum(|it| it.contended),
            overdrawn: sum(|it| it.overdrawn),
            short: sum(|it| it.short),
        };
    }
}
