//! The settings of a run, which follow from its seed.

use api::v1::{self, change::Change};

use quota::limits::DEFAULT_TTL_MS;

use super::{chance, one_of};
use crate::net::MachineId;
pub use crate::single_node::NODE;

/// The machine of the balancer, which is also that of the portal.
pub const OUTSIDE: MachineId = 2;
pub const POOL: &str = "ent";
pub const REGION: &str = "normandie";
pub const IDLE_S: u32 = 40;
pub const WORK_S: u32 = 70;
/// Signs identities, and names the portal to the session API.
pub const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef";

pub fn machine_of(gate: usize) -> MachineId {
    10 + gate as MachineId
}

/// How faults follow each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weather {
    /// One at a time. Every promise to users holds.
    OneFault,
    /// Many at once. The budget and the fences hold, and all slots are in use again afterwards.
    Storm,
    /// Likewise, but the faults aim at the edge of a fence.
    Edge(u64),
}

#[derive(Debug, Clone, Copy)]
pub struct GatePlan {
    pub site: usize,
    pub is_fenced: bool,
    pub drift_ppm: i64,
}

#[derive(Debug, Clone)]
pub struct Plan {
    pub weather: Weather,
    pub gates: Vec<GatePlan>,
    pub sites: usize,
    /// Whether the gates' settings name their sites.
    pub names_sites: bool,
    /// Whether the run begins with the lasting loss of the larger of two sites.
    pub loses_site: bool,
    pub slots: usize,
    /// Whether the portal has room for all who come.
    pub has_room: bool,
    pub ttl_ms: u64,
    pub fence_s: u32,
    pub drift_ppm: u32,
}

impl Plan {
    pub fn of(seed: u64) -> Self {
        let weather = match seed % 8 {
            3 => Weather::Storm,
            7 => Weather::Edge(seed / 8),
            _ => Weather::OneFault,
        };
        let loses_site = seed % 16 == 9;
        let (count, sites, drift_ppm) = match weather {
            Weather::Edge(_) => (3, 1, 40_000),
            _ if loses_site => (3 + (seed / 16 % 4) as usize, 2, 10_000),
            _ => (
                one_of(&[2, 2, 3, 3, 3, 4, 4, 5, 6]),
                fastrand::usize(1..=3),
                10_000,
            ),
        };
        let (is_storm, sites) = (weather == Weather::Storm, sites.min(count));
        let unfenced = if is_storm {
            one_of(&[0, 0, 40, 100])
        } else {
            0
        };
        // The first gate's clock is as slow as it may be, and the second one's as fast.
        let gate = |at: usize| GatePlan {
            site: at % sites,
            is_fenced: !chance(unfenced),
            drift_ppm: i64::from(drift_ppm) * [-49, 49, 20, 0, -30, 49][at] / 100,
        };
        let has_room = seed % 8 == 5;
        Self {
            weather,
            gates: (0..count).map(gate).collect(),
            sites,
            // Without names, a site may be lost if it has at most half of the gates.
            names_sites: sites > 1 && (2 * count.div_ceil(sites) > count || chance(50)),
            loses_site,
            slots: if has_room { 400 } else { 36 },
            has_room,
            ttl_ms: if is_storm && chance(70) {
                30_000
            } else {
                DEFAULT_TTL_MS
            },
            fence_s: if weather == Weather::OneFault && chance(15) {
                16
            } else {
                10
            },
            drift_ppm,
        }
    }

    pub fn fence_ms(&self) -> u64 {
        u64::from(self.fence_s) * 1_000
    }
}

/// Returns the pool of a plan.
pub fn budget(plan: &Plan) -> Vec<Change> {
    let (pool, capacity) = (POOL.to_owned(), plan.slots as u64);
    let rules = v1::Rules {
        classes: vec![v1::Class {
            name: "everyone".into(),
            ..Default::default()
        }],
        session: Some(v1::SessionRules {
            idle_s: Some(IDLE_S),
            ..Default::default()
        }),
        ..Default::default()
    };
    vec![
        Change::SetPool(v1::SetPool {
            name: pool.clone(),
            capacity,
            ttl_ms: Some(plan.ttl_ms),
            drift_ppm: Some(plan.drift_ppm),
        }),
        Change::SetRegion(v1::SetRegion {
            pool: pool.clone(),
            name: REGION.into(),
            nominal: capacity,
            ..Default::default()
        }),
        Change::SetRules(v1::SetRules {
            pool,
            rules: Some(rules),
        }),
    ]
}
