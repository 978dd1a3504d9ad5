//! One run: starts the cluster and its load, lets the nemesis break it in rounds, and has the history checked.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use check::Limits;
use check::history::{Answer, Moment, Record};
use testkit::certificates::Certificates;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

use crate::cluster::{Cluster, Connections, Monitor, convergence, membership};
use crate::environment::Environment;
use crate::environment::sandbox::Sandbox;
use crate::load::{self, Load, Operator, POOLS, TTL_MS, Users};
use crate::nemesis::{
    ActiveFault, Capabilities, Fault, Findings, NAMED_AFTER, Nemesis, Schedule, select,
};
use crate::options::{Options, Output};
use crate::recorder::Recorder;
use crate::report::{self, RunFacts, Summary, Verdict};

/// Duration of a round of faults, in milliseconds.
const FAULTS_MS: std::ops::Range<u64> = 4_000..9_000;
/// Time without faults after each round.
const CALM: Duration = Duration::from_secs(2);
/// Time within which a healed cluster must carry out a request.
const RECOVERY_LIMIT: Duration = Duration::from_secs(15);
/// Time within which all slots must be free after the last holder has left.
const DRAIN_LIMIT: Duration = Duration::from_millis(2 * TTL_MS);
/// Attempts to read the figures of a pool at the end.
const INSPECT_ATTEMPTS: u32 = 20;

/// Runs everything, prints the result and returns the verdict.
pub fn run(options: &Options, sandbox: Sandbox) -> Result<Verdict, String> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|e| e.to_string())?;
    let summary = runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate()).map_err(|e| e.to_string())?;
        tokio::select! {
            summary = break_and_check(options, &sandbox) => summary,
            _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
            _ = terminate.recv() => Err("terminated".into()),
        }
    });
    // Remaining tasks hold files and processes in the sandbox, which is removed next.
    runtime.shutdown_timeout(Duration::from_secs(5));
    drop(sandbox);
    let summary = summary?;
    match options.output {
        Output::Text => print!("{summary}"),
        Output::Json => println!("{}", summary.json()?),
    }
    Ok(summary.verdict())
}

async fn break_and_check(options: &Options, sandbox: &Sandbox) -> Result<Summary, String> {
    let files = create_files_dir(&options.report)?;
    let environment = Environment::detect(options.seed, sandbox, &files).await?;
    let network = environment.network.description();
    let capabilities = Capabilities {
        disks: environment.disks.clone(),
        fake_time: environment.fake_time.is_some(),
        nodes: options.nodes,
        old_binary: options.upgrade_from.is_some(),
    };
    let (faults, mut not_tested) = select(&options.faults, &capabilities)?;
    not_tested.extend(environment.network.not_tested().map(str::to_owned));
    for what in &not_tested {
        eprintln!("NOT TESTED HERE: {what}");
    }
    let new_binary = options.binary()?;
    let first_binary = options.upgrade_from.as_ref().unwrap_or(&new_binary).clone();

    let nodes = (1..=options.nodes).collect();
    let recorder = Recorder::new(&files.join("history.jsonl"), options.seed, nodes)?;
    let recorder = Arc::new(recorder);
    let certificates = Certificates::new(environment.data.join("certificates"))?;
    let connections = Arc::new(Connections::new(&certificates, &load::front_ends())?);
    let mut cluster = Cluster::new(
        environment,
        certificates,
        Arc::clone(&connections),
        first_binary,
    );
    cluster.start(options.nodes).await?;
    membership::wait_until_healthy(&cluster).await?;
    let mut operator = Operator::new(0, options.seed, &recorder, &connections);
    operator.set_up().await?;

    let users = Users::start(options.seed, &recorder, &connections).await?;
    let load = Load::start(options.holders, options.seed, &recorder, &connections);
    let monitor = Arc::new(Monitor::new(Arc::clone(&recorder), connections));
    let monitoring = tokio::spawn(Arc::clone(&monitor).run());
    sleep(CALM).await;
    let mut nemesis = Nemesis {
        cluster,
        new_binary,
        recorder: Arc::clone(&recorder),
        monitor,
        rng: fastrand::Rng::with_seed(options.seed),
        findings: Findings::default(),
    };
    let mut schedule = Schedule::new(faults);
    let end = Instant::now() + Duration::from_secs_f64(options.minutes * 60.0);
    let goes_on = |&done: &u32| {
        options
            .rounds
            .map_or(Instant::now() < end, |all| done < all)
    };
    for _ in (0..).take_while(goes_on) {
        let faults = schedule.next_round(&mut nemesis.rng);
        round(&mut nemesis, &faults, options.fault_seconds).await?;
    }

    let load_end_ns = recorder.now();
    drop(users);
    load.pause().await;
    let converged = convergence::record_states(&nemesis.cluster, &recorder, RECOVERY_LIMIT).await;
    nemesis.findings.violations.extend(converged.err());
    load.stop().await;
    let at_ns = recorder.now();
    recorder.push(Record::Drained(Moment { at_ns }));
    sleep(DRAIN_LIMIT).await;
    record_free_slots(&mut operator).await;
    monitoring.abort();

    let records = recorder.finish()?;
    let facts = RunFacts {
        seed: options.seed,
        nodes: options.nodes,
        network,
        not_tested,
        files,
        load_end_ns,
        packets_dropped: nemesis.cluster.links().dropped(),
        findings: std::mem::take(&mut nemesis.findings),
    };
    let summary = Summary::new(facts, &records, &limits());
    let page = report::page(&summary, &records)?;
    std::fs::write(&options.report, page)
        .map_err(|e| format!("{}: {e}", options.report.display()))?;
    Ok(summary)
}

/// Injects faults, undoes them after some seconds, and waits until the cluster has recovered.
async fn round(
    nemesis: &mut Nemesis,
    faults: &[Fault],
    seconds: Option<u64>,
) -> Result<(), String> {
    let mut active: Vec<ActiveFault> = Vec::new();
    for fault in faults {
        match nemesis.inject(*fault).await {
            Ok(one) => {
                let at_s = nemesis.recorder.now() / 1_000_000_000;
                eprintln!("{at_s:>6} s  {} {}", fault.name(), one.description);
                active.push(one);
            }
            Err(why) => {
                let violation = format!("{}: {why}", fault.name());
                nemesis.findings.violations.push(violation);
            }
        }
    }
    let usual = Duration::from_millis(nemesis.rng.u64(FAULTS_MS));
    let duration = seconds.map_or(usual, Duration::from_secs);
    sleep(duration).await;
    if duration >= NAMED_AFTER {
        let named = nemesis.expect_diagnosis(&active).await;
        nemesis.findings.violations.extend(named.err());
    }
    nemesis.restart_crashed_nodes(&active)?;
    active.sort_by_key(ActiveFault::needs_working_cluster);
    for one in active {
        let undone = nemesis.undo(one).await;
        nemesis.findings.violations.extend(undone.err());
    }

    let healed_ns = nemesis.recorder.now();
    let healed = Record::Healed(Moment { at_ns: healed_ns });
    nemesis.recorder.push(healed);
    sleep(CALM).await;
    let deadline = Instant::now() + RECOVERY_LIMIT;
    while !nemesis.recorder.served_since(healed_ns) && Instant::now() < deadline {
        sleep(CALM / 10).await;
    }
    nemesis.restart_crashed_nodes(&[])?;
    let healthy = membership::wait_until_healthy(&nemesis.cluster).await;
    nemesis.findings.violations.extend(healthy.err());
    if duration >= NAMED_AFTER {
        let clean = nemesis.expect_clean_diagnosis().await;
        nemesis.findings.violations.extend(clean.err());
    }
    Ok(())
}

/// Reads every pool, so that the history shows whether all slots are free.
async fn record_free_slots(operator: &mut Operator) {
    for pool in &POOLS {
        for _ in 0..INSPECT_ATTEMPTS {
            if let Answer::Inspected { .. } = operator.inspect(pool.name, false).await {
                break;
            }
            sleep(Duration::from_millis(200)).await;
        }
    }
}

fn limits() -> Limits {
    let ns = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    Limits {
        recover_ns: ns(RECOVERY_LIMIT),
        drain_ns: ns(DRAIN_LIMIT),
        ..Limits::default()
    }
}

/// Creates an empty directory beside the report, for the history and the logs.
fn create_files_dir(report: &Path) -> Result<PathBuf, String> {
    let mut name = report.file_stem().unwrap_or_default().to_owned();
    name.push("-files");
    let dir = std::path::absolute(report.with_file_name(name)).map_err(|e| e.to_string())?;
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    if dir.exists() {
        std::fs::remove_dir_all(&dir).map_err(failed)?;
    }
    std::fs::create_dir_all(&dir).map_err(failed)?;
    Ok(dir)
}
