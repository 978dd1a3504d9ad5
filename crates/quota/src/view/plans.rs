//! Answers to "what if": the slots that regions would get, by the allocator's own rules.

use std::collections::BTreeMap;

use crate::budget::lending::Ownership;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::state::State;

/// The users of a region, whatever its modes and limits. Spare slots are no part of it.
#[derive(Debug, Clone)]
pub struct RegionUsers {
    /// Slots that sessions and block holders have.
    in_use: u64,
    /// Slots that it would ask for if all its classes were open.
    all: u64,
    /// Waiting users, by class.
    waiting: Vec<u64>,
    /// The limit of a slow portal.
    carried: Option<u64>,
}

impl State {
    /// Returns the users of a pool's regions, by their names.
    pub fn users(&self, pool: &str) -> BTreeMap<String, RegionUsers> {
        let pools = self.find_pool(pool).into_iter();
        BTreeMap::from_iter(pools.flat_map(Pool::regions_by_name).map(|region| {
            let (leases, classes) = (&region.leases, region.queue.classes.iter());
            let waiting = Vec::from_iter(classes.map(|it| it.users));
            let users = RegionUsers {
                in_use: leases.leased() - leases.queue_held + leases.in_use,
                all: region.users().saturating_add(region.shut_out(&waiting)),
                waiting,
                carried: region.portal_limit(),
            };
            (region.name.to_string(), users)
        }))
    }

    /// Returns the slots that each region of a pool gets for these users, once all debts are paid.
    pub fn granted_to(
        &self,
        pool: &str,
        users: &BTreeMap<String, RegionUsers>,
    ) -> BTreeMap<String, u64> {
        let pools = self.find_pool(pool).into_iter();
        let regions = pools.flat_map(Pool::regions_by_name);
        let demand = |region: &Region| {
            let it = users.get(region.name.as_str())?;
            let carried = it.carried.filter(|_| region.portal.slots.is_none());
            let demand = match region.admits {
                true => it.all.saturating_sub(region.shut_out(&it.waiting)),
                false => it.in_use,
            };
            Some(demand.min(carried.unwrap_or(demand)))
        };
        let demands = Vec::from_iter(regions.clone().map(|it| demand(it).unwrap_or(0)));
        let names = regions.map(|it| it.name.to_string());
        names.zip(self.granted_for(pool, &demands)).collect()
    }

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
            let in_host = pool.host_of(region).map_or(u64::MAX, |host| {
                let others = pool
                    .regions_by_name()
                    .filter(|it| it.host == region.host && it.name != region.name);
                host.usable().saturating_sub(others.map(most).sum())
            });
            let out_of_reach = pool
                .usable()
                .saturating_sub(ceilings - most(region))
                .min(in_host);
            unlent.max(out_of_reach.min(guarantee))
        }))
    }
}

impl Region {
    /// Returns how many of these waiting users are of a class that is closed or paused.
    fn shut_out(&self, waiting: &[u64]) -> u64 {
        let classes = (0..).zip(waiting).take(self.queue.classes.len());
        let shut = classes.filter(|it| self.queue.is_shut(it.0));
        shut.fold(0, |sum, it| sum.saturating_add(*it.1))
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
        self.shares(claims, &mut self.hosting())
            .into_iter()
            .map(|it| it.slots)
    }
}
