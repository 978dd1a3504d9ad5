//! A front-end's other runs: a namesake that still serves, and leases for which no heir cares.

use std::time::Duration;

use api::v1;
use front_end::lease::{Names, Request};
use quota::LeaseId;
use tokio::time::sleep;
use tonic::Status;

use super::file::{LeaseFile, Moment, Run};
use super::known::Known;
use super::wire::{self, Outcome, is_unanswered};
use crate::clock;
use crate::error::ConnectError;
use crate::nodes::Nodes;

const CALL_TIME: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(8));
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A running front-end has renewed twice within this time.
const RENEWS_WITHIN: Duration = Duration::from_secs(3);
/// A run that hasn't renewed for this time has stopped, or is cut off.
const SILENT: Duration = Duration::from_secs(10);
/// A newer run that lasts this long is no short trial.
const STAYS: Duration = Duration::from_secs(60);

/// Returns the run to resume. A gate first lets a running one of its name finish.
pub async fn last_run(
    nodes: &Nodes,
    names: &Names,
    file: Option<&LeaseFile>,
    is_gate: bool,
) -> Result<Option<Run>, ConnectError> {
    let run = file.and_then(LeaseFile::run);
    let is_copy = file
        .zip(run.as_ref())
        .is_some_and(|(file, run)| file.is_copy_of(run));
    // The file's lock proves that its run has stopped, unless the whole machine is a clone.
    let has_stopped = |run: &Run| run.is_of(names) && !is_copy && run.saved.clock == clock::id();
    if is_gate && !run.as_ref().is_some_and(has_stopped) && await_namesake(nodes, names).await {
        return Ok(None);
    }
    if let Some(run) = &run
        && !run.is_of(names)
        && !is_copy
        && run.lease.or(run.unconfirmed).is_some()
        && !run.gates.promises.has_partners()
    {
        return_renamed(nodes, run).await?;
    }
    Ok(run.filter(|it| it.is_of(names)))
}

/// Waits while another run of this name serves users, because a new epoch would end their
/// sessions. Returns whether there was one. Without a node's answer, a gate must still start.
async fn await_namesake(nodes: &Nodes, names: &Names) -> bool {
    let (mut first_seen, mut is_running) = (None, false);
    loop {
        let mut pause = LOOK_EVERY;
        match leases(nodes, names).await {
            Ok(list) => {
                let live = list
                    .leases
                    .iter()
                    .filter(|it| it.state() == v1::LeaseState::Live);
                let reports = live.filter_map(|it| it.report.as_ref());
                let serving = reports.filter(|it| it.in_use > 0 || it.waiting > 0);
                let Some(reported_ms) = serving.map(|it| it.reported_ms).max() else {
                    return is_running;
                };
                if *first_seen.get_or_insert(reported_ms) != reported_ms && !is_running {
                    is_running = true;
                    tracing::error!(
                        name = names.holder,
                        "another gate with the same name serves users, so this one waits; give \
                         each gate its own name"
                    );
                }
                let age = Duration::from_millis(list.cluster_time_ms.saturating_sub(reported_ms));
                let silence = if is_running { SILENT } else { RENEWS_WITHIN };
                if age >= silence {
                    return is_running;
                }
                // The gate holds its users' requests meanwhile.
                pause = (silence - age).clamp(LOOK_EVERY / 20, LOOK_EVERY);
            }
            Err(_) if is_running => {}
            Err(_) => return false,
        }
        sleep(pause).await;
    }
}

/// Returns the lease that a lease file has under another name or region.
///
/// If the machine is a clone whose original still renews, the cluster refuses the request's number.
async fn return_renamed(nodes: &Nodes, run: &Run) -> Result<(), ConnectError> {
    let age = Moment::now(Duration::ZERO)
        .wall
        .saturating_sub(run.saved.wall);
    sleep(RENEWS_WITHIN.saturating_sub(age)).await;
    let names = Names::new(&run.pool, &run.region, &run.holder);
    let next = run.seq.saturating_add(1);
    let returned = async {
        give_back(
            nodes,
            &names,
            &leases(nodes, &names).await?.leases,
            (run.epoch, next),
        )
        .await
    };
    match returned.await {
        Err(why) if is_unanswered(&why) => Err(ConnectError::Unreachable {
            within: CALL_TIME.0,
            why: why.message().into(),
        }),
        _ => Ok(()),
    }
}

/// Waits until the run that has superseded this one no longer renews, and returns its epoch.
///
/// This run has ended its sessions. It keeps its slots for a while all the same: if a short-lived
/// copy got them, they would count until that one's lease expires.
pub async fn outlast(nodes: &Nodes, names: &Names, (epoch, seq): (u64, u64)) -> u64 {
    let began = clock::now();
    let (mut last, mut renewed) = (None, began);
    loop {
        sleep(LOOK_EVERY).await;
        let Ok(all) = leases(nodes, names).await.map(|it| it.leases) else {
            renewed = clock::now();
            continue;
        };
        let live = all.iter().filter(|it| it.state() == v1::LeaseState::Live);
        let newer = live.map(|it| (it.epoch, it.seq)).max();
        if std::mem::replace(&mut last, newer) != newer {
            renewed = clock::now();
        }
        let is_gone = newer.is_none() || clock::now() >= renewed + SILENT;
        // Only a run that knows of this one takes the very next epoch.
        let stays =
            newer.is_some_and(|it| it.0.abs_diff(epoch) == 1) || clock::now() >= began + STAYS;
        let own = (epoch, seq.saturating_add(1));
        let is_returned = (is_gone || stays) && give_back(nodes, names, &all, own).await.is_ok();
        if is_gone && is_returned {
            return all.iter().map(|it| it.epoch).fold(epoch, u64::max);
        }
    }
}

async fn leases(nodes: &Nodes, names: &Names) -> Result<v1::ListLeasesResponse, Status> {
    let request = v1::ListLeasesRequest {
        pool: names.pool.clone(),
        holder: names.holder.clone(),
        ..Default::default()
    };
    nodes.ask(CALL_TIME, &request).await
}

async fn give_back(
    nodes: &Nodes,
    names: &Names,
    leases: &[v1::Lease],
    (epoch, seq): (u64, u64),
) -> Result<(), Status> {
    let own = leases.iter().filter(|it| it.epoch == epoch);
    // Its reclaimed slots have no number that would tell of a process that still runs.
    let has_moved_on = own.clone().any(|it| it.seq >= seq);
    for it in own.filter(|_| !has_moved_on) {
        let request = Request::Return {
            lease: LeaseId(it.lease_id),
            seq,
        };
        if let Outcome::Failed(why) =
            wire::send(nodes, CALL_TIME, names, &Known::default(), &request).await
        {
            return Err(why);
        }
    }
    Ok(())
}
