//! One region's gates before a full portal, all from one seed.
//!
//! The gates are real, from their HTTP endpoints to their lease files, and so is their node. Only
//! sockets, threads and clocks are simulated. `people` use the portal through a `balancer` while
//! `faults` happen, and `judge` takes the people's side. No step cleans up before a verdict.
//!
//! A run has two to six gates in one to three sites. Any message between them can be late, lost,
//! doubled or cut one way. Gates stop, die and freeze, their disks hang, and they lose the portal.
//! Users come by cookie, identity token or the session API. Only the gates' own limits end the
//! sessions that they leave behind.
//!
//! Two cases are not simulated:
//!
//! - **Going on with a session after its logout.** Say that Léa logs out and queues again, and a
//!   gate that is cut off still accepts her old session. A real user might go on with it, and the
//!   slot for her new place would stand idle for two minutes. A simulated user waits for the new
//!   session.
//! - **A lost lease file among several faults, with the default lease lifetime.** The gate's slots
//!   could then need an operator. Runs with short leases do have this fault.

mod balancer;
mod device;
mod faults;
mod host;
mod judge;
mod links;
mod people;
mod plan;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::machine::SimulatedMachine;
use crate::run::{Outcome, begin};
use crate::single_node::Cluster;
use crate::system_calls;
use crate::trace::Trace;
use balancer::Balancer;
use faults::Action;
use host::Host;
use judge::Judge;
use links::Links;
use plan::{NODE, OUTSIDE, Plan, machine_of};

const TICK_MS: u64 = 10;
/// Interval at which the judge learns whom each gate would let through.
const LOOK_EVERY_MS: u64 = 100;

struct Region {
    plan: Plan,
    cluster: Cluster,
    links: Links,
    hosts: Vec<Host>,
    /// The machine of the balancer and the people.
    outside: SimulatedMachine,
    judge: Arc<Mutex<Judge>>,
    trace: Trace,
}

/// Runs a seed.
///
/// # Errors
/// If the directory can't be used.
pub fn run(seed: u64, dir: &Path, verbose: bool) -> io::Result<Outcome> {
    let trace = begin(seed, verbose);
    let plan = Plan::of(seed);
    trace.tell(format_args!("{plan:?}"));
    let mut script = faults::script(&plan).into_iter().peekable();
    let mut region = Region::new(plan, dir, trace.clone())?;
    while !lock(&region.judge).is_done() {
        while let Some((_, action)) = script.next_if(|it| it.0 <= now_ms()) {
            region.apply(action);
        }
        region.step();
    }
    let (trace, counts, _, found) = trace.finish();
    // Tasks that are dropped outside of their machine would read another clock.
    std::mem::forget(region);
    Ok(Outcome {
        trace,
        found,
        counts,
        history: Vec::new(),
        seconds: now_ms() / 1_000,
    })
}

/// Names what the runs with these counts had none of. The judge would pass them blindly.
pub fn unjudged(counts: &BTreeMap<String, u64>) -> Option<String> {
    let kinds = [
        "sessions judged",
        "pages judged",
        "polls judged",
        "logouts judged",
    ];
    let missing = kinds.into_iter().find(|kind| !counts.contains_key(*kind))?;
    Some(format!("the judge had too little to do: no {missing}"))
}

impl Region {
    fn new(plan: Plan, dir: &Path, trace: Trace) -> io::Result<Self> {
        let (cluster, links) = (
            Cluster::new(plan.drift_ppm, dir, &trace)?,
            Links::new(trace.clone()),
        );
        let host = |at| Host::new(at, &plan, dir, (&cluster, &links));
        let hosts = (0..plan.gates.len()).map(host).collect::<io::Result<_>>()?;
        let judge = Arc::new(Mutex::new(Judge::new(plan.clone(), trace.clone())));
        let (balancer, set_up) = (
            Balancer::new(&plan, &links),
            cluster.set_up(plan::budget(&plan).into_iter().map(Into::into).collect()),
        );
        let people = people::come(plan.clone(), balancer, Arc::clone(&judge));
        let mut outside = SimulatedMachine::new(OUTSIDE, 0);
        outside.start(async {
            set_up.await;
            people.await;
        });
        Ok(Self {
            plan,
            cluster,
            links,
            hosts,
            outside,
            judge,
            trace,
        })
    }

    fn step(&mut self) {
        let (now_ms, tick_ns) = (now_ms() + TICK_MS, TICK_MS * 1_000_000);
        system_calls::set_now_ns(now_ms * 1_000_000);
        self.cluster.step(tick_ns);
        self.outside.step(tick_ns);
        let first = fastrand::usize(..self.hosts.len());
        for at in (first..self.hosts.len()).chain(0..first) {
            self.links.deliver();
            self.hosts[at].step(tick_ns);
        }
        if now_ms % LOOK_EVERY_MS == 0 {
            let views = Vec::from_iter(self.hosts.iter().filter_map(Host::view));
            lock(&self.judge).look(&views);
        }
        self.check_fences();
    }

    /// Checks that no gate serves on a lease that has gone to an heir. Only one that is cut from
    /// the cluster can miss that.
    fn check_fences(&mut self) {
        for (at, host) in self.hosts.iter().enumerate() {
            if self.links.is_cut(machine_of(at), NODE)
                && let Some(view) = host.view().filter(|it| !it.let_in.is_empty())
                && view
                    .lease
                    .is_some_and(|it| self.cluster.has_declared(plan::POOL, it))
            {
                lock(&self.judge).find("Fence", format!("declared gate {at} serves"));
            }
        }
    }

    fn apply(&mut self, action: Action) {
        self.trace.tell(format_args!("{action:?}"));
        match action {
            Action::Begin(name) => self.trace.count(name),
            Action::Expect(expectation) => lock(&self.judge).expect(expectation),
            Action::Start(at) => self.hosts[at].start(),
            Action::Stop(at) => self.hosts[at].stop(),
            Action::Kill(at) => self.hosts[at].kill(false),
            Action::PowerOff(at) => self.hosts[at].kill(true),
            Action::LoseFile(at) => self.hosts[at].lose_file(),
            Action::Freeze(at, ms) => self.hosts[at].freeze(ms),
            Action::HangDisk(at) => self.hosts[at].set_disk(true),
            Action::Cut(from, to) => {
                self.links.cut(from, to);
                self.cluster.net.cut(from, to);
            }
            Action::Roughen(percent) => self.links.roughen(percent),
            Action::SlowAnswers(at) => self.cluster.slow_answers(machine_of(at)),
            Action::MendGates => self.links.mend(|from, to| from != NODE && to != NODE),
            Action::Mend => {
                self.links.mend(|_, _| true);
                self.cluster.net.mend();
                (0..self.plan.gates.len()).for_each(|at| self.hosts[at].set_disk(false));
            }
        }
    }
}

/// Returns true time.
fn now_ms() -> u64 {
    system_calls::now_ns() / 1_000_000
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn sleep_ms(ms: u64) {
    tokio::time::sleep(std::time::Duration::from_millis(ms)).await;
}

/// Returns one of some values at random.
fn one_of<T: Copy>(values: &[T]) -> T {
    values[fastrand::usize(..values.len())]
}

/// Returns `true` in this many cases of 100.
fn chance(percent: u32) -> bool {
    fastrand::u32(..100) < percent
}
