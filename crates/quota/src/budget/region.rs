//! A region of a pool: its terms, its leases and its queue.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::admission::claims::Claims;
use crate::admission::portal_health::{PortalHealth, RegionLoad};
use crate::admission::priority::UsersByClass;
use crate::admission::queue::RegionQueue;
use crate::admission::rate::{BlockTokens, Rate};
use crate::admission::recovery::Recovery;
use crate::admission::sessions::Lifetimes;
use crate::admission::walk_in::WalkIn;
use crate::budget::allowances::Allowances;
use crate::budget::demand::Demand;
use crate::budget::kept::Kept;
use crate::budget::lending::Ownership;
use crate::budget::mode::Modes;
use crate::budget::requests::Requests;
use crate::budget::reserves::Reserves;
use crate::budget::trickle::Trickle;
use crate::index::{LeaseId, LeaseIndex};
use crate::leases::demand_index::DemandIndex;
use crate::leases::totals::LeaseTotals;
use crate::lessons::register::Register;
use crate::lessons::table::Lessons;
use crate::messages::settings::option::RegionOptions;
use crate::messages::settings::portal::PortalSettings;
use crate::messages::settings::region::RegionSettings;
use crate::messages::time::ClusterTime;

/// A region of a pool.
#[derive(Debug)]
pub(crate) struct Region {
    pub name: SmolStr,
    pub nominal: u64,
    pub ceiling: Option<u64>,
    pub weight: u32,
    pub modes: Modes,
    /// IANA name of its time zone; empty if none was set.
    pub zone: String,
    pub reserves: Reserves,
    pub options: RegionOptions,
    pub settings: RegionSettings,
    pub lessons: std::sync::Arc<Lessons>,
    pub register: Register,
    pub takeovers: crate::lessons::takeovers::Takeovers,
    /// The position of its host.
    pub host: Option<usize>,

    /// Whether the modes of the region and its pool admit users. Single classes can still be shut.
    pub admits: bool,
    /// Slots that the last rebalance gave the region.
    pub share: u64,
    /// The region's part in the demand of its pool.
    pub counted: Demand,
    pub kept: Kept,
    pub requests: Requests,
    pub trickle: Trickle,
    pub rate: Rate,
    /// Always empty before version 6.
    pub block_tokens: BlockTokens,
    /// Start of the region's reclaim time, while it [owes](super::debts) slots.
    pub owes_since: Option<ClusterTime>,
    pub allowances: Allowances,
    /// Totals of the region's leases.
    pub leases: LeaseTotals,
    /// The demands of live leases without a queue.
    pub demands: DemandIndex,

    pub queue: RegionQueue,
    /// The new demand of live leases without a queue. Always empty in version 1.
    pub turns: BTreeMap<LeaseIndex, Turn>,
    /// Sum of the slots that the turns defer.
    pub deferred: u64,
    /// Users who arrived within ten seconds, [lately](RegionQueue::recent_arrivals).
    pub arrivals: u64,
    /// Overtaken users: they still wait, although a later user of their class was admitted.
    pub overtaken: u64,
    /// Overtaken users who are [assured](crate::admission::queue::ClassQueue::assured) of a slot.
    pub assured: u64,
    /// Users who were admitted on booked slots, and whose sessions are yet to be reported.
    pub booked_admissions: UsersByClass,
    /// How long its own sessions and waits last. Always empty before version 6.
    pub lifetimes: Lifetimes,
    pub walk_in: WalkIn,
    pub portal: PortalSettings,
    pub health: PortalHealth,
    pub recovery: Recovery,
    pub claims: Claims,
    /// Leases with a queue, by their fingerprint as [issuers](crate::issuer) of tokens.
    pub issuers: BTreeSet<(u32, LeaseIndex)>,
    /// The gates among them.
    pub gates: BTreeSet<LeaseId>,
}

/// The place of a lease's new demand in the region's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Turn {
    /// Second in which the holder asked for `slots`.
    pub since_s: u32,
    /// Slots up to which the lease grows in this turn. More needs the next one.
    pub slots: u64,
    /// Slots that the holder wants beyond those that count as wanted now.
    pub deferred: u64,
}

impl Region {
    pub fn new(name: &str, nominal: u64, ceiling: Option<u64>, weight: u32) -> Self {
        Self {
            name: name.into(),
            nominal,
            ceiling,
            weight,
            modes: Modes::default(),
            zone: String::new(),
            reserves: Reserves::default(),
            options: RegionOptions::default(),
            settings: RegionSettings::default(),
            lessons: Default::default(),
            register: Register::default(),
            takeovers: Default::default(),
            host: None,
            trickle: Trickle::default(),
            rate: Rate::default(),
            block_tokens: BlockTokens::default(),
            recovery: Recovery::default(),
            admits: true,
            share: 0,
            counted: Demand::default(),
            kept: Kept::default(),
            requests: Requests::default(),
            owes_since: None,
            allowances: Allowances::default(),
            deferred: 0,
            arrivals: 0,
            leases: LeaseTotals::default(),
            demands: DemandIndex::default(),
            queue: RegionQueue::default(),
            turns: BTreeMap::new(),
            overtaken: 0,
            assured: 0,
            lifetimes: Lifetimes::default(),
            booked_admissions: UsersByClass::default(),
            walk_in: WalkIn::default(),
            portal: PortalSettings::default(),
            health: PortalHealth::default(),
            claims: Claims::default(),
            issuers: BTreeSet::new(),
            gates: BTreeSet::new(),
        }
    }

    pub fn ownership(&self) -> Ownership {
        Ownership::new(self.nominal, self.ceiling, &self.settings)
    }

    /// See [`Ownership::extra`].
    pub fn extra(&self) -> u64 {
        self.ownership().extra()
    }

    /// See [`Ownership::unlent`].
    pub fn unlent(&self, guarantee: u64) -> u64 {
        self.ownership().unlent(guarantee)
    }

    /// Slots that the region asks for. While its mode admits no users, it asks for no more than it has.
    pub fn demand(&self) -> u64 {
        if self.admits {
            self.leases.demand
        } else {
            self.leases.held
        }
    }

    /// Most slots that the region can use: the ceiling, or less if the portal is slow or an operator has said so.
    pub fn usable(&self) -> Option<u64> {
        let fixed = self.portal.slots;
        let carried = fixed.or_else(|| self.portal_limit());
        self.ceiling.into_iter().chain(carried).min()
    }

    /// Most slots that the region may use because its portal was slow.
    pub fn portal_limit(&self) -> Option<u64> {
        // Only front-ends with a queue report how the portal answers. Without them, the limit would never rise.
        let counts = self.portal.slots.is_none() && self.leases.with_queue > 0;
        self.health.limit.filter(|_| counts)
    }

    /// A slow portal leaves the region this many slots. Some users have to get in, to show whether it has recovered.
    fn min_slots(&self) -> u64 {
        (self.nominal / 4).max(1)
    }

    /// Updates what follows from the queue. The pool has to count the region's demand next.
    pub fn count_queue(&mut self) {
        (self.overtaken, self.assured) = self.queue.count_overtaken();
        self.arrivals = self.queue.recent_arrivals();
    }

    /// Slots for assured users, if the region has `held` others. A portal that has become slow
    /// doesn't take them away, but a limit that an operator has set does.
    pub fn assured_slots(&self, held: u64) -> u64 {
        let most = self.ceiling.into_iter().chain(self.portal.slots).min();
        self.assured
            .min(most.unwrap_or(u64::MAX).saturating_sub(held))
    }

    /// What the region has and wants, if the pool has `slots` for all regions, `free` of them free.
    pub fn load(&self, slots: u64, free: u64) -> RegionLoad {
        let leases = &self.leases;
        RegionLoad {
            held: leases.held,
            free,
            in_use: leases.leased() - leases.queue_held + leases.in_use,
            demand: self.demand(),
            min: self.min_slots(),
            max: self.ceiling.map_or(slots, |ceiling| ceiling.min(slots)),
        }
    }

    /// Lowers the portal's limit by the slots of a front-end that died. Its sessions ended long ago, and the limit has risen
    /// since. Without this, as many users would enter at once as the limit has risen.
    pub fn lose_slots(&mut self, slots: u64) {
        let min = self.min_slots();
        let limit = self.health.limit;
        self.health.limit = limit.map(|limit| limit.saturating_sub(slots).max(min));
    }
}
