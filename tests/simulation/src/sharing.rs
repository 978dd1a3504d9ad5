//! Three regions that share a pool, with a real node and the client library's front-ends.
//!
//! Bretagne's operator changes its mode at random, and the front-ends lose the node once.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::{self, Mode, change::Change};
use check::history::{self, Answer, Call, FORMAT, Operation, Record, Run};
use client::Nodes;
use regions::live::{self, Country};

use crate::machine::SimulatedMachine;
use crate::names::{FRONT_ENDS, OPERATOR};
use crate::run::{Outcome, begin};
use crate::single_node::{Cluster, NODE, nodes};
use crate::system_calls;
use crate::trace::Trace;

const TICK_MS: u64 = 10;
const SECONDS: u64 = 170;

/// Runs a seed.
///
/// # Errors
/// If the directory can't be used.
pub fn run(seed: u64, dir: &Path, verbose: bool) -> io::Result<Outcome> {
    let trace = begin(seed, verbose);
    let capacity = [30, 100, 200, 600][(seed % 4) as usize];
    record_start(&trace, seed, capacity);
    let mut cluster = Cluster::new(0, dir, &trace)?;
    let (set_up, certificates, history) = (
        cluster.set_up(live::budget(capacity)),
        cluster.certificates.clone(),
        trace.clone(),
    );
    let mut machine = SimulatedMachine::new(FRONT_ENDS, 0);
    machine.start(async move {
        set_up.await;
        let country = Country::start(&nodes(&certificates, FRONT_ENDS), capacity, seed).await;
        let has_meddled = Arc::new(AtomicBool::new(false));
        if !seed.is_multiple_of(3) {
            tokio::spawn(meddle(
                nodes(&certificates, OPERATOR),
                Arc::clone(&has_meddled),
            ));
        }
        let country = country.expect("the front-ends get their leases");
        country.run(&history, || has_meddled.load(Relaxed)).await;
    });
    let cut_s = fastrand::u64(20..SECONDS);
    let mended_s = cut_s + fastrand::u64(1..15);
    for now_ms in (TICK_MS..SECONDS * 1_000).step_by(TICK_MS as usize) {
        system_calls::set_now_ns(now_ms * 1_000_000);
        if now_ms == cut_s * 1_000 {
            cluster.net.cut(NODE, FRONT_ENDS);
        } else if now_ms == mended_s * 1_000 {
            cluster.net.mend();
        }
        cluster.step(TICK_MS * 1_000_000);
        machine.step(TICK_MS * 1_000_000);
    }
    let (trace, counts, history, found) = trace.finish();
    // Tasks that are dropped outside of their machine would read another clock.
    std::mem::forget((cluster, machine));
    Ok(Outcome {
        trace,
        found,
        counts,
        history,
        seconds: SECONDS,
    })
}

/// Begins the history with what the checkers must know of the pool.
fn record_start(trace: &Trace, seed: u64, capacity: u64) {
    trace.record(Record::Run(Run {
        format: FORMAT,
        by: "simulation".into(),
        seed,
        nodes: vec![NODE],
    }));
    let pool = live::POOL.into();
    trace.record(Record::Operation(Operation {
        client: OPERATOR,
        invoke_ns: 0,
        return_ns: 0,
        call: Call::Configure {
            request_id: "1".into(),
            expected_revision: None,
            changes: vec![history::Change::Capacity { pool, capacity }],
        },
        answer: Answer::Configured { revision: 1 },
    }));
}

/// Sets one mode after another in Bretagne.
async fn meddle(nodes: Nodes, has_meddled: Arc<AtomicBool>) {
    for nth in 0..u32::MAX {
        tokio::time::sleep(Duration::from_secs(fastrand::u64(5..60))).await;
        has_meddled.store(true, Relaxed);
        let modes = [
            Mode::Open,
            Mode::Frozen,
            Mode::Frozen,
            Mode::Paused,
            Mode::Closed,
        ];
        let change = Change::SetMode(v1::SetMode {
            pool: live::POOL.into(),
            region: "bretagne".into(),
            mode: modes[fastrand::usize(..modes.len())].into(),
            reason: "because".into(),
            ..Default::default()
        });
        let mut request = v1::EditBudgetRequest::default();
        (request.changes, request.request_id) = (vec![change.into()], format!("mode-{nth}"));
        let set = |it| async {
            BudgetServiceClient::new(it)
                .edit_budget(request.clone())
                .await
        };
        nodes
            .call(Duration::from_secs(5), set)
            .await
            .expect("the mode is valid");
    }
}

impl live::Recorder for Trace {
    fn now_ns(&self) -> u64 {
        system_calls::now_ns()
    }

    fn record(&self, record: Record) {
        Self::record(self, record);
    }
}
