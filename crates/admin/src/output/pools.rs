//! Pools and regions as the cluster reports them. The field names here are those of the JSON output.

use api::v1;
use quota::limits::DEFAULT_SLOW_MS;
use serde::{Serialize, Serializer};

use super::binding::Binding;
use super::calendar::{action_text, local_time, when_text};
use super::limits::RegionLimits;
use super::modes::mode_name;
use super::overrides::Override;
use crate::budget_file::class_options::OPTIONS;
use calendar::days::day_text;
use quota::{LimitedBy, LivePool, Place, SET_BY_HAND};

/// Pools, and the revision of the budget that they are from.
#[derive(Debug, Clone, Serialize)]
pub struct Pools {
    pub revision: u64,
    pub cluster_time_ms: u64,
    pub pools: Vec<Pool>,
    /// By pool and region.
    #[serde(skip)]
    pub limits: Vec<RegionLimits>,
}

/// A pool with its regions; `PoolStatus` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Serialize)]
pub struct Pool {
    pub name: String,
    pub capacity: u64,
    pub ttl_ms: u64,
    pub drift_ppm: u32,
    pub held: u64,
    pub wanted: u64,
    /// Slots held above the capacity.
    pub over_by: u64,
    pub leases: u64,
    pub mode: &'static str,
    /// Message to users about the mode; empty if there is none.
    pub reason: String,
    /// The classes that are not open.
    pub class_modes: Vec<ClassMode>,
    /// Slots that reserves take from the capacity.
    pub reserved: u64,
    pub rules_revision: u64,
    pub rules: Rules,
    pub calendar: Vec<CalendarEntry>,
    pub overrides: Vec<Override>,
    pub regions: Vec<Region>,
    pub hosts: Vec<Host>,
}

/// A region; `RegionStatus` in `lease.proto` explains the fields.
#[derive(Debug, Clone, Serialize)]
pub struct Region {
    pub name: String,
    pub nominal: u64,
    pub ceiling: Option<u64>,
    pub weight: u32,
    pub held: u64,
    pub wanted: u64,
    pub target: u64,
    pub borrowed: u64,
    pub lent: u64,
    /// Slots wanted but not held. The users who wait are in `queues`.
    pub short: u64,
    pub leases: u64,
    pub mode: &'static str,
    /// Message to users about the mode; empty if there is none.
    pub reason: String,
    /// The classes that are not open in this region, besides those of the pool.
    pub class_modes: Vec<ClassMode>,
    /// Time zone for the calendar; empty if the region has none of its own.
    pub zone: String,
    /// Slots that reserves take from the capacity.
    pub reserved: u64,
    pub reserves: Vec<Reserve>,
    /// Slots with a session, as front-ends report them.
    pub in_use: u64,
    /// Whether arrivals walk in, without queueing.
    pub walk_in: bool,
    pub portal: Portal,
    pub queues: Vec<Queue>,
}

/// A region's portal, and how it answers.
#[derive(Debug, Clone, Serialize)]
pub struct Portal {
    /// Most slots that the region may use, because the portal was slow. Null if the portal limits nothing.
    pub limit: Option<u64>,
    /// Answers that front-ends saw in about five seconds, and how many of them failed or were slow.
    pub answers: u64,
    pub slow: u64,
    /// An answer that takes longer is slow.
    pub slow_ms: u32,
    /// Slots that the region may use because an operator has fixed them. Null if the region follows the portal's health.
    pub slots: Option<u64>,
}

/// Rules for a pool's queue and sessions.
#[derive(Debug, Clone, Serialize)]
pub struct Rules {
    pub priority_after_s: u32,
    pub reclaim: &'static str,
    /// Null for the maximum length of a session.
    pub reclaim_after_s: Option<u32>,
    pub max_s: Option<u32>,
    pub idle_s: Option<u32>,
    pub when_waiting_s: Option<u32>,
    pub warning_s: u32,
    pub min_s: u32,
    pub proof_of_work: bool,
    pub classes: Vec<Class>,
}

/// A class of users.
#[derive(Debug, Clone)]
pub struct Class(pub quota::Class);

impl Serialize for Class {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let name = ("name", self.0.name.as_str().into());
        let options = OPTIONS.iter().map(|it| (it.key, it.json(&self.0)));
        serializer.collect_map(std::iter::once(name).chain(options))
    }
}

/// A class that is not open.
#[derive(Debug, Clone, Serialize)]
pub struct ClassMode {
    pub class: String,
    pub mode: &'static str,
    /// Message to users about the mode.
    pub reason: String,
}

/// The queue of one class in one region.
#[derive(Debug, Clone, Serialize)]
pub struct Queue {
    pub class: String,
    /// Whether the class is not open. Its users then count neither as waiting nor as demand.
    pub shut: bool,
    pub waiting: u64,
    /// How long the user who came first has waited.
    pub longest_wait_s: u64,
    /// Users expected to enter in 1,000 seconds, at the rate of the next minute.
    pub rate_milli: u64,
    /// Estimated wait: half of the users wait less than the first figure, nine of ten less than the second. Null without
    /// an estimate.
    pub wait_p50_s: Option<u64>,
    pub wait_p90_s: Option<u64>,
}

/// Slots set aside for front-ends that are cut off.
#[derive(Debug, Clone, Serialize)]
pub struct Reserve {
    /// Null for the reserve that all front-ends of the region share.
    pub holder: Option<String>,
    pub slots: u64,
    /// Slots that front-ends may count on, by the last answer they got.
    pub promised: u64,
}

/// A calendar entry and its next occurrence.
#[derive(Debug, Clone, Serialize)]
pub struct CalendarEntry {
    pub name: String,
    /// Null for an entry of the pool itself, and `host:NAME` for one of a host.
    pub region: Option<String>,
    /// Null for an entry that is for all users.
    pub class: Option<String>,
    pub when: String,
    pub action: String,
    pub zone: String,
    /// Unix time of the last occurrence; null before the first.
    pub last_unix_s: Option<i64>,
    /// Unix time of the next occurrence; null after the last.
    pub next_unix_s: Option<i64>,
    /// The next occurrence in the entry's time zone.
    pub next: Option<String>,
    /// For an entry on school days: the last date of the school calendar.
    pub holidays_known_until: Option<String>,
    #[serde(skip)]
    pub message: quota::CalendarEntry,
}

/// A pool that holds more slots than its capacity, which come back as sessions end.
#[derive(Debug, Clone, Serialize)]
pub struct OverCapacity {
    pub pool: String,
    pub over_by: u64,
}

impl Pool {
    /// Slots that regions want but do not hold.
    pub fn short(&self) -> u64 {
        self.regions.iter().map(|region| region.short).sum()
    }

    /// The mode that counts in a region: the strictest of its own, its host's and the pool's.
    pub(crate) fn mode_in(&self, region: &Region) -> &'static str {
        let strictest_first = ["draining", "closed", "paused", "frozen"];
        let (mut modes, host) = (strictest_first.into_iter(), self.host_of(&region.name));
        modes
            .find(|it| [self.mode, host.map_or("", |it| it.mode), region.mode].contains(it))
            .unwrap_or(region.mode)
    }

    /// Users who wait in the queues.
    pub fn queued(&self) -> u64 {
        self.regions.iter().map(Region::queued).sum()
    }
}

impl Region {
    /// The queues of the classes that are open.
    fn open_queues(&self) -> impl Iterator<Item = &Queue> {
        self.queues.iter().filter(|queue| !queue.shut)
    }

    /// Users who wait in the queues.
    pub fn queued(&self) -> u64 {
        self.open_queues().map(|queue| queue.waiting).sum()
    }

    /// How long the user who came first has waited; 0 if the queues are empty.
    pub fn longest_wait_s(&self) -> u64 {
        let waits = self.open_queues().filter(|queue| queue.waiting > 0);
        waits.map(|queue| queue.longest_wait_s).max().unwrap_or(0)
    }
}

/// A host; `HostStatus` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Serialize)]
pub struct Host {
    pub name: String,
    pub capacity: u64,
    pub regions: Vec<String>,
    pub held: u64,
    /// Slots held above the capacity.
    pub over_by: u64,
    pub reserved: u64,
    pub mode: &'static str,
    pub reason: String,
    pub class_modes: Vec<ClassMode>,
}

impl From<v1::HostStatus> for Host {
    fn from(it: v1::HostStatus) -> Self {
        Self {
            mode: mode_name(it.mode()),
            name: it.name,
            capacity: it.capacity,
            regions: it.regions,
            held: it.held,
            over_by: it.held.saturating_sub(it.capacity),
            reserved: it.reserved,
            reason: it.reason,
            class_modes: it.class_modes.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<v1::ClassMode> for ClassMode {
    fn from(own: v1::ClassMode) -> Self {
        Self {
            mode: mode_name(own.mode()),
            class: own.class,
            reason: own.reason,
        }
    }
}

impl From<v1::ListPoolsResponse> for Pools {
    fn from(response: v1::ListPoolsResponse) -> Self {
        let now_s = response.cluster_time_ms / 1_000;
        let live = response.live();
        let pools = response.pools.into_iter().zip(&live);
        let pools = pools.map(|(pool, live)| Pool {
            overrides: Override::all(live),
            ..Pool::new(pool, now_s)
        });
        let mut limits = Vec::from_iter(response.regions.into_iter().map(RegionLimits::from));
        // Without the layers, a limit would seem to be the budget's.
        for it in limits.iter_mut().filter(|_| !response.layers.is_empty()) {
            let pool = live.binary_search_by_key(&&*it.pool, LivePool::name).ok();
            let by = it
                .shortage
                .as_ref()
                .and_then(|it| LimitedBy::named(&it.reason));
            let limit = pool.and_then(|at| live[at].binding(&Place::region(&it.region), by));
            it.binding = limit.map(|limit| Binding::new(&it.pool, limit));
        }
        Self {
            revision: response.revision,
            cluster_time_ms: response.cluster_time_ms,
            pools: pools.collect(),
            limits,
        }
    }
}

impl Pool {
    /// Converts a pool, without its overrides. `now_s` is the cluster time.
    pub fn new(pool: v1::Pool, now_s: u64) -> Self {
        let status = pool.status.unwrap_or_default();
        Self {
            mode: mode_name(status.mode()),
            name: status.name,
            capacity: status.capacity,
            ttl_ms: status.ttl_ms,
            drift_ppm: status.drift_ppm,
            held: status.held,
            wanted: status.wanted,
            over_by: status.over_by,
            leases: status.leases,
            reason: status.reason,
            class_modes: status.class_modes.into_iter().map(Into::into).collect(),
            reserved: status.reserved,
            rules_revision: status.rules_revision,
            rules: status.rules.unwrap_or_default().into(),
            calendar: pool
                .calendar
                .into_iter()
                .filter_map(CalendarEntry::of)
                .collect(),
            overrides: Vec::new(),
            hosts: pool.hosts.into_iter().map(Into::into).collect(),
            regions: pool
                .regions
                .into_iter()
                .map(|region| Region::new(region, now_s))
                .collect(),
        }
    }
}

impl Region {
    fn new(status: v1::RegionStatus, now_s: u64) -> Self {
        Self {
            mode: mode_name(status.mode()),
            name: status.name,
            nominal: status.nominal,
            ceiling: status.ceiling,
            weight: status.weight,
            held: status.held,
            wanted: status.wanted,
            target: status.target,
            borrowed: status.borrowed,
            lent: status.lent,
            short: status.short,
            leases: status.leases,
            reason: status.reason,
            class_modes: status.class_modes.into_iter().map(Into::into).collect(),
            zone: status.zone,
            reserved: status.reserved,
            reserves: status.reserves.into_iter().map(Reserve::from).collect(),
            in_use: status.in_use,
            walk_in: status.walk_in,
            portal: status.portal.unwrap_or_default().into(),
            queues: status
                .classes
                .into_iter()
                .map(|class| Queue::new(class, now_s))
                .collect(),
        }
    }
}

impl From<v1::PortalStatus> for Portal {
    fn from(portal: v1::PortalStatus) -> Self {
        let settings = portal.settings.unwrap_or_default();
        Self {
            limit: portal.limit,
            answers: portal.answers,
            slow: portal.slow,
            slow_ms: settings.slow_ms.unwrap_or(DEFAULT_SLOW_MS),
            slots: settings.slots,
        }
    }
}

impl From<v1::Rules> for Rules {
    fn from(rules: v1::Rules) -> Self {
        let session = quota::SessionRules::from(rules.session.unwrap_or_default()).with_defaults();
        Self {
            priority_after_s: rules.priority_after_s.unwrap_or_default(),
            reclaim: match rules.reclaim() {
                v1::Reclaim::Shorten => "shorten",
                _ => "wait",
            },
            reclaim_after_s: rules.reclaim_after_s,
            max_s: session.max_s,
            idle_s: session.idle_s,
            when_waiting_s: session.when_waiting_s,
            warning_s: session.warning_s,
            min_s: session.min_s,
            proof_of_work: rules.proof_of_work,
            classes: rules
                .classes
                .into_iter()
                .filter(|it| quota::twin_of(&it.name).is_none())
                .filter_map(v1::Class::known)
                .map(Class)
                .collect(),
        }
    }
}

impl Queue {
    fn new(class: v1::ClassStatus, now_s: u64) -> Self {
        Self {
            class: class.class,
            shut: class.shut,
            waiting: class.waiting,
            longest_wait_s: now_s.saturating_sub(class.oldest_s.into()),
            rate_milli: class.rate_milli,
            wait_p50_s: class.wait_p50_s,
            wait_p90_s: class.wait_p90_s,
        }
    }
}

impl From<v1::Reserve> for Reserve {
    fn from(reserve: v1::Reserve) -> Self {
        Self {
            holder: Some(reserve.holder).filter(|holder| !holder.is_empty()),
            slots: reserve.slots,
            promised: reserve.promised,
        }
    }
}

impl CalendarEntry {
    /// Returns `None` for a capacity by hand, which the layers show.
    fn of(status: v1::CalendarStatus) -> Option<Self> {
        let next = status.next_unix_s.map(|at| local_time(at, &status.zone));
        let entry = quota::CalendarEntry::try_from(status.entry?).ok();
        let entry = entry.filter(|it| it.name != SET_BY_HAND)?;
        let known_until = entry.when.dates().and_then(|it| it.known_until);
        Some(Self {
            message: entry.clone(),
            holidays_known_until: known_until.map(day_text),
            when: when_text(&entry),
            action: action_text(&entry),
            name: entry.name,
            region: entry.region,
            class: entry.class,
            zone: status.zone,
            last_unix_s: status.last_unix_s,
            next_unix_s: status.next_unix_s,
            next,
        })
    }
}

impl From<v1::OverCapacity> for OverCapacity {
    fn from(over: v1::OverCapacity) -> Self {
        Self {
            pool: over.pool,
            over_by: over.over_by,
        }
    }
}
