//! The capacities within which a region stays: that of its pool, and that of its host.

use crate::budget::demand::Demand;
use crate::budget::pool::Pool;
use crate::budget::region::Region;

/// A pool or a host, as one of its regions sees it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bound {
    /// The capacity without the reserves.
    pub usable: u64,
    pub held: u64,
    /// The demand of its other regions.
    pub others: Demand,
    /// Free slots that are kept for any of its regions.
    kept: u64,
}

impl Bound {
    /// Slots that no lease has.
    pub fn unheld(&self) -> u64 {
        self.usable.saturating_sub(self.held)
    }

    /// Slots that no lease has, and that are kept for no region.
    pub fn free(&self) -> u64 {
        self.unheld().saturating_sub(self.kept)
    }
}

impl Pool {
    /// Returns the pool and, if the region has one, its host.
    #[inline]
    pub fn bounds(&self, region: &Region) -> impl Iterator<Item = Bound> + use<> {
        let host = self.host_of(region);
        let host = host.map(|it| (it, it.demand.without(region.counted)));
        let pool = Bound {
            usable: self.usable(),
            held: self.held,
            others: match host {
                Some((it, siblings)) => self.demand.replacing(it.counted.demand, it.cap(siblings)),
                None => self.demand_beside(region),
            },
            kept: self.demand.kept,
        };
        let host = host.map(|(it, others)| Bound {
            usable: it.usable(),
            held: it.held,
            others,
            kept: it.demand.kept,
        });
        std::iter::once(pool).chain(host)
    }

    /// Returns the lowest value that a region's bounds have of a figure.
    #[inline]
    pub fn least(&self, region: &Region, figure: impl Fn(&Bound) -> u64) -> u64 {
        (self.bounds(region)).fold(u64::MAX, |least, it| least.min(figure(&it)))
    }

    /// Returns the slots by which a region's pool or host is above its capacity.
    pub fn over_by(&self, region: &Region) -> u64 {
        (self.bounds(region)).fold(0, |most, it| most.max(it.held.saturating_sub(it.usable)))
    }
}
