//! Why the [allocator](super::allocator) gives a region fewer slots than it has users.

use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::messages::time::ClusterTime;

/// The limit that keeps a region's next user out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LimitedBy {
    /// The pool, the region or the user's class is not open.
    Mode,
    /// The region's ceiling.
    Ceiling,
    /// The limit of its portal: an operator's, or that of a slow one.
    Portal,
    /// Its new users per minute.
    Rate,
    /// Other regions have yet to give its slots back.
    Owed,
    /// It has its share of a full pool.
    Pool,
    /// It has its share of a full host.
    Host,
}

impl LimitedBy {
    /// All limits.
    pub const ALL: &[Self] = &[
        Self::Mode,
        Self::Ceiling,
        Self::Portal,
        Self::Rate,
        Self::Owed,
        Self::Pool,
        Self::Host,
    ];

    /// Returns the name that the protocol, JSON and the metrics have.
    pub fn name(self) -> &'static str {
        match self {
            Self::Mode => "mode",
            Self::Ceiling => "ceiling",
            Self::Portal => "portal",
            Self::Rate => "rate",
            Self::Owed => "owed",
            Self::Pool => "pool",
            Self::Host => "host",
        }
    }

    /// Returns the limit of this name, unless only a newer release knows it.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|it| it.name() == name)
    }
}

/// The slots that a region's users lack. Spare slots don't count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    /// The limit that they wait for.
    pub reason: LimitedBy,
    /// One for each waiting user, and the slots that block holders wish for.
    pub slots: u64,
    /// The part of them that other regions owe.
    pub owed: u64,
    /// The owed slots that are within the guarantee.
    pub guaranteed: u64,
    /// Time for which the region has asked for those, in seconds.
    pub asked_s: u32,
    /// The other region that owes the most. Empty unless slots are owed.
    pub owed_by: String,
    /// Time within which all borrowers have given them back, in milliseconds.
    pub owed_within_ms: u64,
}

/// The regions that hold more slots than they may keep.
pub(crate) struct Debtors<'a> {
    /// The largest debt comes last. A region can owe reclaimed slots, and still be short itself.
    names: Vec<&'a str>,
    /// When the last debtor's slots are back.
    back_at: ClusterTime,
}

impl Region {
    /// Waiting users of the classes that are not open. They ask for no slots.
    pub fn shut_users(&self) -> u64 {
        let classes = (0..).zip(&self.queue.classes);
        classes
            .filter(|(class, _)| self.queue.is_shut(*class))
            .map(|(_, it)| it.users)
            .sum()
    }
}

impl Pool {
    pub fn debtors(&self, now: ClusterTime) -> Debtors<'_> {
        let debt = |it: &Region| it.leases.held.saturating_sub(self.lasting_target(it));
        let debtors = self.regions_by_name().filter(|it| debt(it) > 0);
        let due = debtors.clone().filter_map(|it| self.debt_due(it)).max();
        let back_at = due.map(|it| it.plus_ms(self.ttl_ms)).filter(|&it| it > now);
        let mut debtors = Vec::from_iter(debtors);
        debtors.sort_by_cached_key(|it| debt(it));
        Debtors {
            names: debtors.into_iter().map(|it| &*it.name).collect(),
            // Slots that were reclaimed since then expire within a lease lifetime.
            back_at: back_at.unwrap_or(now.plus_ms(self.ttl_ms)),
        }
    }

    /// Whether a larger pool would give a region no more slots, because its host is full.
    fn is_bound_by_host(&self, region: &Region) -> bool {
        self.host_of(region).is_some_and(|host| {
            let regions = self.regions.iter().filter(|it| it.1.host == region.host);
            let slots = regions.map(|(_, it)| self.target(it) + it.counted.asked.aside);
            slots.sum::<u64>() >= host.usable() || host.unheld() == 0 && self.unheld() > 0
        })
    }

    /// Returns `None` if the region has slots for all its users, or may take them now.
    pub fn shortage(
        &self,
        region: &Region,
        debtors: &Debtors<'_>,
        now: ClusterTime,
    ) -> Option<Shortage> {
        let (users, own) = (region.users(), region.leases.own());
        let (lacks, reach) = (users.saturating_sub(own), own + self.may_take(region, 0));
        let owed = users.min(self.target(region)).saturating_sub(reach);
        let debtor = debtors
            .names
            .iter()
            .copied()
            .rfind(|&it| it != region.name)
            .filter(|_| owed > 0);
        let is_reached = |limit: Option<u64>| limit.is_some_and(|it| reach >= it);
        let reason = if !region.admits {
            LimitedBy::Mode
        } else if lacks > region.tokens(now, 0) && self.has_slots_for_rate(region) {
            LimitedBy::Rate
        } else if reach >= users {
            (region.shut_users() > 0).then_some(LimitedBy::Mode)?
        } else if is_reached(region.usable()) && region.usable() == region.ceiling {
            LimitedBy::Ceiling
        } else if is_reached(region.usable()) {
            LimitedBy::Portal
        } else if debtor.is_some() {
            LimitedBy::Owed
        } else if self.is_bound_by_host(region) {
            LimitedBy::Host
        } else {
            LimitedBy::Pool
        };
        let debtor = debtor.filter(|_| reason == LimitedBy::Owed);
        let owed = debtor.map_or(0, |_| owed);
        let asked = region.requests.oldest();
        let shortage = Shortage {
            reason,
            slots: lacks
                + if reason == LimitedBy::Mode {
                    region.shut_users()
                } else {
                    0
                },
            owed,
            guaranteed: owed.min(self.guarantee(region).saturating_sub(reach)),
            asked_s: asked.map_or(0, |it| now.second().saturating_sub(it.0)),
            owed_by: debtor.unwrap_or_default().into(),
            owed_within_ms: debtor.map_or(0, |_| debtors.back_at.0 - now.0),
        };
        (shortage.slots > 0).then_some(shortage)
    }
}
