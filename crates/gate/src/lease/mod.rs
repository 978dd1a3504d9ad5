//! The gate's lease: takes it from the coordinator, resumes the one of a gate that has stopped, and keeps it up to
//! date.

mod nodes;
mod reopening;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{ConnectError, FrontEnd, Holder, LeaseFile, Nodes};
use front_end::gates::Fencing;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::region::OwnAddress;
use crate::waiting_room::WaitingRoom;

pub use nodes::{NodesError, node_tls, nodes};
pub use reopening::watch as watch_reopening;

/// Time to find the gate's own address.
const ADDRESS_WITHIN: Duration = Duration::from_secs(10);
/// Pause after the coordinator has refused a lease. Only an operator can change that.
const REFUSED_PAUSE: Duration = Duration::from_secs(2);
/// Interval at which the gate refreshes its status.
const REFRESH_EVERY: Duration = Duration::from_millis(200);
/// Interval at which a gate that observes reads the budget.
const READ_CAPACITY_EVERY: Duration = Duration::from_secs(10);

/// Takes a lease, opens the waiting room, and refreshes its status until `stop`.
pub async fn keep(
    config: Config,
    nodes: Nodes,
    listen: SocketAddr,
    room: Arc<WaitingRoom>,
    lease_file: Option<LeaseFile>,
    stop: CancellationToken,
) {
    room.admission.lessons.connect(&config, nodes.clone());
    let address = room
        .region
        .is_shared()
        .then(|| OwnAddress::new(&config, listen));
    let lease = take(
        &config,
        &nodes,
        &room,
        address.as_ref(),
        lease_file.as_ref(),
    );
    let Some(front_end) = stop.run_until_cancelled(lease).await else {
        return;
    };
    let lease_status = front_end.watch();
    room.status_cache.refresh(&front_end);
    let front_end = room.admission.open(front_end);
    let mut refresh = interval(REFRESH_EVERY);
    refresh.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut was_superseded = false;
    while stop.run_until_cancelled(refresh.tick()).await.is_some() {
        room.status_cache.refresh(front_end);
        if let Some(Ok(url)) = address.as_ref().map(OwnAddress::url)
            && front_end.shared().with(|gate, _| gate.announce(&url))
        {
            tracing::info!(url, "the gate has a new address");
        }
        let status = *lease_status.borrow();
        // Without the task that renews the lease, users would stay in until it has expired.
        if lease_status.has_changed().is_err() && !lease_status.borrow().superseded {
            return;
        }
        if !std::mem::replace(&mut was_superseded, status.superseded) && status.superseded {
            tracing::error!(
                "another gate with the same name has taken over the lease; give each gate its own name"
            );
        }
    }
}

/// Tells a gate that observes how many slots its region can have, until `stop`. It takes no lease.
pub async fn watch_capacity(
    config: Config,
    nodes: Nodes,
    room: Arc<WaitingRoom>,
    stop: CancellationToken,
) {
    let watch = async {
        while let Some(observer) = &room.admission.observer {
            if let Some(pool) = reopening::read_pool(&nodes, &config.pool).await {
                let region = pool.regions.iter().find(|own| own.name == config.region);
                let ceiling = region.and_then(|region| region.ceiling);
                let capacity = pool.status.map(|status| status.capacity);
                let hosts = pool
                    .hosts
                    .iter()
                    .filter(|it| it.regions.contains(&config.region));
                let limits = hosts.map(|it| it.capacity).chain(ceiling).chain(capacity);
                observer.set_region_capacity(limits.min());
            }
            sleep(READ_CAPACITY_EVERY).await;
        }
    };
    stop.run_until_cancelled(watch).await;
}

/// Takes a lease, and retries until the coordinator grants one.
async fn take(
    config: &Config,
    nodes: &Nodes,
    room: &WaitingRoom,
    address: Option<&OwnAddress<'_>>,
    lease_file: Option<&LeaseFile>,
) -> FrontEnd {
    loop {
        let connected = connect(config, nodes.clone(), address, lease_file).await;
        let failure = connected.as_ref().err().map(|it| {
            (
                it.to_string(),
                !matches!(it, ConnectError::Unreachable { .. }),
            )
        });
        room.lease_failure.store(failure.map(Arc::new));
        match connected {
            Ok(front_end) => {
                let news = match front_end.shared().with(|gate, now| gate.awaits_lease(now)) {
                    true => "the machine has rebooted; sessions go on once a node answers",
                    false => "the gate can admit users",
                };
                tracing::info!(name = front_end.name(), "{news}");
                return front_end;
            }
            Err(error @ ConnectError::Unreachable { .. }) => {
                tracing::warn!(%error, "can't reach the coordinator; retrying");
            }
            Err(error) => {
                tracing::error!(%error, "the coordinator refuses a lease; retrying");
                sleep(REFUSED_PAUSE).await;
            }
        }
    }
}

async fn connect(
    config: &Config,
    nodes: Nodes,
    address: Option<&OwnAddress<'_>>,
    lease_file: Option<&LeaseFile>,
) -> Result<FrontEnd, ConnectError> {
    let mut builder = Holder::on(Ok(nodes))
        .pool(&config.pool)
        .region(&config.region)
        .comes_back()
        .private(config.is_private())
        .poll_timeout(Duration::from_secs(config.poll_timeout_s.into()))
        .fenced(config.fencing.then(|| Fencing {
            length_s: config.fence_s.try_into().unwrap_or(u16::MAX),
            site: config.site.as_ref().map(|it| it.trim().to_lowercase()),
        }));
    if let Some(name) = &config.name {
        builder = builder.name(name);
    }
    if let Some(keys) = &config.keys {
        builder = builder.keys(keys);
    }
    if let Some(file) = lease_file {
        builder = builder.lease_file(file.clone());
    }
    if let Some(address) = address {
        builder = builder.gate_address(first_url(address, lease_file).await?);
    }
    builder.front_end().await
}

/// Waits until the gate knows its address. One that resumes a lease must serve without the nodes'
/// names too, so it goes on with the address that the other gates have.
async fn first_url(
    address: &OwnAddress<'_>,
    lease_file: Option<&LeaseFile>,
) -> Result<String, ConnectError> {
    let (began, last) = (Instant::now(), lease_file.and_then(LeaseFile::gate_address));
    loop {
        match address.url().or_else(|why| last.clone().ok_or(why)) {
            Ok(url) => return Ok(url),
            Err(_) if began.elapsed() < ADDRESS_WITHIN => sleep(REFRESH_EVERY).await,
            Err(why) => {
                let (within, why) = (ADDRESS_WITHIN, why.to_string());
                return Err(ConnectError::Unreachable { within, why });
            }
        }
    }
}
