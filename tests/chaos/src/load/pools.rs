//! The pools of a run.

/// Lifetime of leases, in milliseconds. It is short, so that many leases expire during faults.
pub const TTL_MS: u64 = 4_000;

pub struct Pool {
    pub name: &'static str,
    pub regions: &'static [&'static str],
    /// Capacity at first. The operator changes it to between half and one and a half times this.
    pub capacity: u64,
    /// Most slots that one holder asks for. Together, holders ask for about twice the capacity.
    pub most_per_holder: u64,
}

/// Most holders use the first pool. The second has only [`SMALL_POOL_HOLDERS`], few enough for the checkers to
/// search all possible orders of their requests.
pub const POOLS: [Pool; 2] = [
    Pool {
        name: "ent",
        regions: &["normandie", "occitanie"],
        capacity: 400,
        most_per_holder: 80,
    },
    Pool {
        name: "cned",
        regions: &["france"],
        capacity: 30,
        most_per_holder: 30,
    },
];

pub const SMALL_POOL_HOLDERS: u64 = 4;
/// Capacity of the pool with users, which the operator leaves alone.
pub const SHARED_CAPACITY: u64 = 200;

/// Returns the name that the certificates of a region's front-ends have.
pub fn front_end(region: &str) -> String {
    format!("gate.{region}")
}

/// Returns the names of the front-ends of all regions.
pub fn front_ends() -> Vec<String> {
    let regions = POOLS.iter().flat_map(|pool| pool.regions);
    let regions = regions.chain([&regions::live::POOL]);
    regions.map(|region| front_end(region)).collect()
}
