//! The cluster and the pool of `preau run`.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use admin::budget_file::new_region;
use admin::cluster::{Cluster, Live, request_id};
use admin::diagnosis::{Outcome, Survey};
use admin::zone::now_s;
use calendar::plan;

use admin::failure::Failure;
use admin::output::{note, thousands, warn};
use api::v1;

use quota::limits::MAX_SLOTS;
use quota::{LOST_CLUSTER, Layer, Place, PoolBudget, SessionRules, Setting};

use crate::local::RUN_COMMENT;

/// Limits of a new pool's sessions, as in `deploy/france.toml`.
const SESSION: SessionRules = SessionRules {
    max_s: Some(7_200),
    idle_s: Some(1_200),
    when_waiting_s: Some(2_400),
    warning_s: 120,
    min_s: 0,
};
const POLL_EVERY: Duration = Duration::from_millis(20);
const LEADER_WITHIN: Duration = Duration::from_secs(60);
/// A gate that has no lease after this time says why in its log.
const LEASE_WITHIN: Duration = Duration::from_secs(10);

/// Makes the node a cluster of its own, unless it is one already. Returns once it leads.
///
/// With `new_cluster`, the node would first wait 10 s for a call from an older cluster.
pub async fn form(cluster: &Cluster, node: SocketAddr, ran_before: bool) -> Result<(), Failure> {
    let status = cluster.status().await?;
    if status.cluster_id.is_empty() {
        if ran_before {
            warn(
                "the node's data from the last start is gone, so the pool starts over with its \
                 defaults. If you have a backup, run: preau restore FILE --replace",
            );
        }
        let members = vec![v1::MemberAddress {
            node_id: status.node_id,
            address: node.to_string(),
        }];
        let name = String::new();
        cluster.init(v1::InitRequest { members, name }).await?;
    }
    let leads = async || Ok(cluster.status().await?.leader_id != 0);
    wait(LEADER_WITHIN, leads).await
}

/// Creates the pool and its region if they are missing, and returns the pool's usual capacity.
///
/// A pool that exists keeps what operators have set. Only a `capacity` that `is_new` replaces it.
pub async fn load(
    cluster: &Cluster,
    (pool, region): (&str, &str),
    capacity: u64,
    is_new: bool,
) -> Result<u64, Failure> {
    let mut in_force = capacity;
    let decide = |live: &Live| {
        let known = live.pools.first();
        let mut to = known.map_or_else(|| new_pool(pool, capacity), |it| it.budget.clone());
        in_force = known
            .filter(|_| !is_new)
            .map_or(capacity, |it| it.usual_capacity());
        let is_missing = to.region(region).is_none();
        to.regions.extend(is_missing.then(|| new_region(region)));
        // A lone region gets the whole capacity as its nominal.
        if let [own] = &mut to.regions[..]
            && (is_new || is_missing)
        {
            let room = if is_new { capacity } else { to.capacity };
            own.nominal = room
                .saturating_sub(own.reserves())
                .min(own.ceiling.unwrap_or(room));
        }
        Ok(match known {
            Some(known) if is_new => plan::set_capacity(known, to, capacity, now_s()),
            _ => to.edits(known.map(|it| &it.budget), now_s()),
        })
    };
    let cluster = cluster.with_comment(RUN_COMMENT)?;
    cluster.edit_live(pool, decide).await?;
    Ok(in_force)
}

fn new_pool(name: &str, capacity: u64) -> PoolBudget {
    let mut pool = PoolBudget::new(name);
    (pool.capacity, pool.rules.session) = (capacity, SESSION);
    pool
}

/// Says so if an operator has changed the capacity since it was `given` by the flag.
pub fn note_changed_capacity(pool: &str, given: u64, in_force: u64) {
    if in_force == given {
        return;
    }
    let now = match in_force {
        MAX_SLOTS => "no limit".into(),
        slots => thousands(slots),
    };
    note(&format!(
        "the capacity has been changed to {now}; to go back: preau pool capacity {pool} {given}"
    ));
}

/// Sets or removes the region's limit of new users per minute.
pub async fn set_rate(
    cluster: &Cluster,
    (pool, region): (&str, &str),
    users: Option<u64>,
) -> Result<(), Failure> {
    let decide = |live: &Live| {
        let set = live
            .pool(pool)?
            .change(&Place::region(region), Layer::Budget);
        Ok(vec![set.with(Setting::NewUsersPerMinute, users).into()])
    };
    let cluster = cluster.with_comment(RUN_COMMENT)?;
    cluster.edit_live(pool, decide).await.map(drop)
}

/// Waits until the cluster has heard of the gate. The first user then finds the portal open, and
/// the first `preau doctor` the gate.
pub async fn wait_for_gate(cluster: &Cluster, pool: &str, observe: bool) -> Result<(), Failure> {
    let mut survey = Survey::new(cluster.clone());
    let is_heard = async || {
        let (gates, outcome) = (survey.take().await?.gates, Outcome::of(cluster).await);
        let reports = gates.iter().any(|it| it.pool == pool && !it.silent);
        Ok(match observe {
            true => !outcome.observers.is_empty(),
            false => reports && outcome.unheard_gates == Some(0),
        })
    };
    wait(LEASE_WITHIN, is_heard).await?;
    free_lost_slots(cluster, pool).await
}

/// After a loss of the node's data, frees the slots that the cluster keeps for missing front-ends.
/// The only gate is back once it has a lease.
async fn free_lost_slots(cluster: &Cluster, pool: &str) -> Result<(), Failure> {
    let filter = v1::ListLeasesRequest {
        pool: pool.into(),
        ..Default::default()
    };
    let leases = cluster.leases(&filter, |_| false).await?.leases;
    let is_lost = |it: &v1::Lease| it.holder == LOST_CLUSTER && it.slots > 0;
    if leases.iter().any(is_lost) && leases.iter().any(|it| it.report.is_some()) {
        let request = v1::RemoveHolderRequest {
            holder: LOST_CLUSTER.into(),
            pool: pool.into(),
            request_id: request_id(),
            stopped: true,
        };
        cluster.with_comment(RUN_COMMENT)?.ask(&request).await?;
    }
    Ok(())
}

/// Waits until `holds`, or for `within`.
async fn wait(
    within: Duration,
    mut holds: impl AsyncFnMut() -> Result<bool, Failure>,
) -> Result<(), Failure> {
    let began = Instant::now();
    while !holds().await? && began.elapsed() < within {
        tokio::time::sleep(POLL_EVERY).await;
    }
    Ok(())
}
