//! Answers to "what if": the slots that regions would get, by the allocator's own rules.

use crate::budget::lending::Ownership;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::state::State;

impl State {
    /// Returns the slots that the regions of a pool get for these demands, once all debts are paid.
    /// Both are in the order of the regions' names.
    pub fn granted_for(&self, pool: &str, demands: &[u64]) -> Vec<u64> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        let regions = pool.regions_by_name().zip(demands);
        let needs = regions.map(|(it, &demand)| demand.min(it.usable().unwrap_or(u64::MAX)));
        let shares = pool.shares_for(needs.clone()).zip(needs);
        Vec::from_iter(shares.map(|(share, need)| share.min(need)))
    }

    /// Returns the guaranteed slots that no other region can have borrowed, while bookings of these
    /// sizes have begun. Both are in the order of the regions' names.
    pub fn at_once(&self, pool: &str, begun: &[u64]) -> Vec<u64> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        let most = |region: &Region| region.ceiling.unwrap_or(pool.usable());
        let ceilings: u64 = pool.regions_by_name().map(most).sum();
        Vec::from_iter(pool.regions_by_name().zip(begun).map(|(region, &booked)| {
            let (ownership, guarantee) = (region.ownership(), pool.guarantee(region));
            let unlent = Ownership {
                booked,
                ..ownership
            }
            .unlent(guarantee);
            let out_of_reach = pool.usable().saturating_sub(ceilings - most(region));
            unlent.max(out_of_reach.min(guarantee))
        }))
    }
}

impl Pool {
    /// Returns the regions' shares if they need these slots, with the slots that they don't lend.
    pub(super) fn shares_for<I: Iterator<Item = u64>>(
        &self,
        needs: I,
    ) -> impl Iterator<Item = u64> + use<I> {
        let claims = self.regions_by_name().zip(needs).map(|(region, need)| {
            let need = need.min(region.ceiling.unwrap_or(u64::MAX));
            need.max(region.unlent(self.guarantee(region)))
        });
        self.shares(claims).into_iter().map(|it| it.slots)
    }
}
