//! A host: regions that share servers. It is one more [bound](super::bound) for each of them.
//!
//! The pool counts a host's demand only as far as the host has room. Otherwise it would leave slots
//! free for regions that can't take them. Only sums change with a renewal, as for the pool.

use serde::{Deserialize, Serialize};

use crate::budget::demand::{Asked, Demand, Lacks};
use crate::budget::mode::Modes;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::sharing::{Guarantees, Hosting};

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
    fn count(&mut self, demand: &mut Demand, signs: &mut Signs) {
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

impl Pool {
    #[inline]
    pub fn host_of(&self, region: &Region) -> Option<&Host> {
        self.hosts.all.get(region.host?)
    }

    /// Replaces the hosts, which are sorted by the names of their places.
    pub fn set_hosts(&mut self, hosts: impl IntoIterator<Item = (String, HostTerms)>) {
        let had_none = self.hosts.all.is_empty();
        let host = |(place, terms)| Host {
            place,
            terms,
            ..Host::default()
        };
        self.hosts.all = hosts.into_iter().map(host).collect();
        if had_none && self.hosts.all.is_empty() {
            return;
        }
        self.regions.values_mut().for_each(|it| it.host = None);
        for (at, host) in self.hosts.all.iter().enumerate() {
            for index in host
                .terms
                .regions
                .iter()
                .filter_map(|it| self.region_names.get(&**it))
            {
                self.regions[*index].host = Some(at);
            }
        }
        self.sum_hosts();
        self.recount();
    }

    /// Adds up the hosts and the pool's demand again, from what the regions have counted.
    pub fn sum_hosts(&mut self) {
        let mut owned = vec![(0, 0); self.hosts.all.len()];
        for host in &mut self.hosts.all {
            let (place, terms) = (
                std::mem::take(&mut host.place),
                std::mem::take(&mut host.terms),
            );
            *host = Host {
                place,
                held: terms.unseen,
                terms,
                ..Host::default()
            };
        }
        (self.demand, self.hosts.signs, self.hosts.cut) = Default::default();
        for (_, region) in self.regions.iter() {
            let Some(at) = region.host else {
                self.demand = self.demand.replacing(Demand::default(), region.counted);
                continue;
            };
            let host = &mut self.hosts.all[at];
            host.held += region.leases.held;
            host.reserved += region.reserves.reserved();
            host.promised += region.reserves.promised;
            host.demand = host.demand.replacing(Demand::default(), region.counted);
            owned[at] = (owned[at].0 + region.nominal, owned[at].1 + region.extra());
        }
        for (host, (nominals, extras)) in self.hosts.all.iter_mut().zip(owned) {
            host.guarantees = Guarantees::new(host.usable(), nominals, extras);
            let (cut, sum) = (host.guarantees.cut(), self.hosts.cut);
            self.hosts.cut = (sum.0 + cut.0, sum.1 + cut.1);
            host.count(&mut self.demand, &mut self.hosts.signs);
        }
    }

    /// Replaces what a region has added to the demand of its host, and so to that of the pool.
    pub(super) fn count_in_host(&mut self, at: usize, before: Demand, now: Demand) {
        let host = &mut self.hosts.all[at];
        host.demand = host.demand.replacing(before, now);
        host.count(&mut self.demand, &mut self.hosts.signs);
    }

    /// Returns the hosts for sharing among the regions, in the order of their names.
    pub fn hosting(&self) -> Hosting {
        let rooms = Vec::from_iter(self.hosts.all.iter().map(Host::usable));
        let regions = self.regions_by_name().take_while(|_| !rooms.is_empty());
        Hosting::new(regions.map(|it| it.host).collect(), rooms)
    }
}
