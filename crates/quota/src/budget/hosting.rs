//! Keeps the sums of a pool's [hosts](super::host) up to date.

use crate::budget::demand::Demand;
use crate::budget::host::{Host, HostTerms};
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::budget::sharing::{Guarantees, Hosting};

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
