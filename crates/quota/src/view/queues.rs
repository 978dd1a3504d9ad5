//! Views of queues, for operators and nodes.

use crate::admission::queue::UserTotals;
use crate::budget::mode::last_closed;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::forecast::Forecast;
use crate::index::LeaseId;
use crate::leases::lease::Phase;
use crate::messages::forecast::Wait;
use crate::messages::settings::rules::Mode;
use crate::state::State;

/// The queue and the sessions of a region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueView {
    /// The region's name.
    pub region: String,
    /// The stricter of the pool's mode and the region's.
    pub mode: Mode,
    /// The second of cluster time in which the region was last closed, by itself or with its pool.
    pub closed_s: Option<u32>,
    /// The second of cluster time in which it was then opened; `None` while it is closed.
    pub opened_s: Option<u32>,
    /// Whether arrivals enter at once.
    pub walk_in: bool,
    /// Slots with a session, as front-ends report them, and all slots of holders without a queue.
    pub in_use: u64,
    /// Number of front-ends that report a queue.
    pub front_ends: u64,
    /// Users who wait, without those of classes that are shut.
    pub waiting: u64,
    /// While the region queues, only users who arrived before this second can be
    /// admitted. `None` if no front-end reports.
    pub complete_before_s: Option<u32>,
    /// The classes that have users in the queue.
    pub classes: Vec<ClassView>,
    /// Users of each class who got in or gave up so far. Classes after the last one that had a user are left out.
    pub totals: Vec<UserTotals>,
}

/// The users of one class in a region's queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassView {
    /// The class's position in the pool's rules.
    pub class: u8,
    /// Whether a mode of the class's own keeps its users out. They then count neither as waiting nor as demand.
    pub is_shut: bool,
    /// How many users are in the queue.
    pub waiting: u64,
    /// The second of cluster time in which the oldest user arrived, or in which the class opened for them.
    pub oldest_s: u32,
    /// Expected admissions in the next minute, in thousandths of a user per second; 0 if they are not known.
    pub rate: u64,
    /// Expected wait of a user who arrives now. Unknown while the class can't enter.
    pub wait: Option<Wait>,
}

/// The last report of a front-end's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportView {
    /// Slots that have a session.
    pub in_use: u64,
    /// Users who wait and were not admitted; 0 if the report is stale.
    pub waiting: u64,
    /// Spare slots wanted for arrivals.
    pub spare: u64,
    /// The reserve that the holder was promised.
    pub reserve: u64,
    /// Cluster time of the report, in milliseconds.
    pub reported_ms: u64,
}

impl State {
    /// The queues of a pool's regions, by region name, with the waits of a `forecast`. Empty if the pool does not exist.
    pub fn queues(&self, pool: &str, forecast: &Forecast) -> Vec<QueueView> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        let regions = pool.regions_by_name();
        regions
            .map(|region| self.queue_view(pool, region, forecast))
            .collect()
    }

    /// The last queue report of a live lease.
    pub fn queue_report(&self, lease: LeaseId) -> Option<ReportView> {
        let lease = &self.leases[self.leases.find(lease).ok()?];
        let queue = lease.queue.as_ref()?;
        if lease.phase != Phase::Live {
            return None;
        }
        let region = &self.pools[lease.pool].regions[lease.region];
        Some(ReportView {
            in_use: queue.in_use,
            waiting: queue.users(),
            spare: queue.spare,
            reserve: region.reserves.promised_to(&lease.holder, lease.epoch),
            reported_ms: queue.reported_at.0,
        })
    }

    fn queue_view(&self, pool: &Pool, region: &Region, forecast: &Forecast) -> QueueView {
        // After cluster time stood still, front-ends are ahead of it, which would hide all waits.
        let next_s = self.now.second().saturating_add(1);
        let ahead_s = region.queue.newest_complete_s().saturating_sub(next_s);
        let classes = (0..).zip(region.queue.classes.iter().zip(region.queue.terms()));
        // The forecast is some seconds old, and may be from before a pause.
        let unknown = Forecast::default();
        let classes = classes.filter_map(|(class, (queue, terms))| {
            let is_open = region.admits && !terms.is_shut;
            let forecast = if is_open { forecast } else { &unknown };
            Some(ClassView {
                class,
                is_shut: terms.is_shut,
                waiting: queue.users,
                oldest_s: queue.oldest()?.saturating_sub(ahead_s).max(terms.opened_s),
                rate: forecast.rate(&region.name, class),
                wait: forecast.wait_now(&region.name, class, self.now.second()),
            })
        });
        let classes: Vec<ClassView> = classes.collect();
        let waiting = classes.iter().filter(|class| !class.is_shut);
        let last = last_closed(pool.modes_in(region));
        QueueView {
            region: region.name.to_string(),
            mode: pool.status_in(region).mode,
            closed_s: last.closed_s,
            opened_s: last.opened_s,
            walk_in: region.admits && region.walk_in.is_open(self.now),
            in_use: region.leases.in_use + region.leases.plain_held,
            front_ends: region.leases.with_queue,
            waiting: waiting.map(|class| class.waiting).sum(),
            complete_before_s: region.queue.complete_before_s(),
            classes,
            totals: region.queue.classes.iter().map(|c| c.totals).collect(),
        }
    }
}
