//! One run: a cluster, its clients and its faults, all from one seed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use check::history::{
    Answer, Applied, Call, FORMAT, Leads, Listed, Moment, Operation, Record, Run, Stored,
};
use client::keys::Keys;
use node::{Config, Node};
use quota::State;

use crate::certificates::Certificates;
use crate::crowd::{self, Crowd};
use crate::disk::Disk;
use crate::distances::Distances;
use crate::faults::Faults;
use crate::front_end::FrontEnd;
use crate::machine::{SimulatedMachine, drift_ppm, widest_drift_ppm};
use crate::names::{
    FRONT_ENDS, OPERATOR, QUEUE_FRONT_ENDS, SINGLE_CALL_CLIENTS, address, caller, clients, listen,
    pool,
};
use crate::net::Net;
use crate::operator::Operator;
use crate::queue_front_end;
use crate::single_calls::{self, SingleCallClient};
use crate::system_calls;
use crate::trace::{Trace, hash};

const MS: u64 = 1_000_000;
const S: u64 = 1_000 * MS;
/// The operator has set the cluster up by this time.
const CLIENTS_START: u64 = 5 * S;
/// Client number in the history for reads by the simulation itself.
const OBSERVER: u64 = 400;

/// The key that signs tickets.
pub(crate) const KEY: &str = "1 = AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

/// Result of a run.
pub struct Outcome {
    /// A hash of everything that happened.
    pub trace: u64,
    /// Failures during the run. The checkers may find more in the history.
    pub found: Vec<String>,
    /// How often each kind of event happened.
    pub counts: BTreeMap<&'static str, u64>,
    /// The history for the checkers.
    pub history: Vec<Record>,
    /// Length of the run in simulated seconds.
    pub seconds: u64,
}

/// The current phase of a run.
#[derive(Clone)]
pub struct Phase(Arc<(AtomicBool, AtomicBool)>);

impl Phase {
    /// Whether the operator changes members and the budget.
    pub fn churn(&self) -> bool {
        self.0.0.load(Ordering::Relaxed)
    }

    /// Whether clients should return their leases and stop.
    pub fn over(&self) -> bool {
        self.0.1.load(Ordering::Relaxed)
    }
}

/// A machine with a node.
pub struct Member {
    /// The node's id, which is also the machine's number.
    pub id: u64,
    /// The machine.
    pub machine: SimulatedMachine,
    /// The machine's disk.
    pub disk: Disk,
    /// When the node restarts, if it is down.
    pub up_at_ns: u64,
    node: Arc<Mutex<Option<Node>>>,
    ended: Arc<Mutex<Option<String>>>,
    seen: (u64, u64),
    /// What the history already has of this node's reports, by member and whether it has entries.
    stored: BTreeMap<(u64, bool), node::Stored>,
    led: u64,
}

/// A machine with a client.
pub struct ClientMachine {
    /// The machine's number.
    pub id: u64,
    /// The machine.
    pub machine: SimulatedMachine,
    /// When the client restarts, if it is down.
    pub up_at_ns: u64,
    /// How often the client was started.
    pub incarnation: u64,
}

/// The state of a run.
pub struct World {
    /// Source of random choices that belong to no single part.
    pub random: fastrand::Rng,
    /// Records everything that happens.
    pub trace: Trace,
    /// The network.
    pub net: Net,
    certificates: Certificates,
    /// The machines with nodes.
    pub members: Vec<Member>,
    /// The machines with clients.
    pub clients: Vec<ClientMachine>,
    seed: u64,
    phase: Phase,
    done: Arc<AtomicU32>,
    crowd: Crowd,
    /// Path of the file with the key that signs tickets.
    keys: PathBuf,
}

/// Puts this process under simulation.
pub(crate) fn begin(seed: u64, verbose: bool) -> Trace {
    text_file::errands::simulate(crate::files::run);
    system_calls::simulate(seed);
    client::clock::simulate(crate::machine::clock);
    let trace = Trace::new(verbose);
    let panics = trace.clone();
    std::panic::set_hook(Box::new(move |info| {
        eprintln!("{info}");
        panics.failed(format!("panic: {info}"));
    }));
    trace
}

/// Runs a seed.
///
/// # Errors
///
/// Returns an error if the directory for snapshots can't be used.
pub fn run(seed: u64, dir: &Path, verbose: bool) -> std::io::Result<Outcome> {
    let trace = begin(seed, verbose);
    let mut world = World::new(seed, dir, trace.clone())?;
    let mut faults = Faults::new(seed ^ 0xfa01, crowd::ttl_ms(seed));
    let tick = [3, 5, 8, 10][world.random.usize(0..4)] * MS;
    let distances = Distances::of(seed);
    let call_ns = distances.longest_call().as_nanos() as u64;
    let (faults_from, faults_until) = (
        6 * S + 2 * call_ns,
        (35 + world.random.u64(0..25)) * S + 2 * call_ns,
    );
    let (drain, end) = (faults_until + 18 * S, faults_until + 75 * S);
    let mut now = 0;
    let step = |world: &mut World, now: &mut u64| {
        *now += tick;
        system_calls::set_now_ns(*now);
        world.step(*now, tick);
    };
    while now < CLIENTS_START {
        step(&mut world, &mut now);
    }
    world.net.spread(distances);
    while now < faults_from {
        step(&mut world, &mut now);
    }
    world.phase.0.0.store(true, Ordering::Relaxed);
    while now < faults_until {
        faults.step(&mut world, now, faults_until);
        step(&mut world, &mut now);
    }
    faults.end(&mut world, now);
    while !world.is_whole() {
        step(&mut world, &mut now);
    }
    world.phase.0.0.store(false, Ordering::Relaxed);
    world.crowd.healed();
    trace.record(Record::Healed(Moment { at_ns: now }));
    let drain = drain.max(now + 16 * S);
    while now < drain {
        step(&mut world, &mut now);
    }
    world.phase.0.1.store(true, Ordering::Relaxed);
    let end = end.max(now + 60 * S);
    let client_count = world.clients.len() as u32;
    while now < end && world.done.load(Ordering::Relaxed) + 1 < client_count {
        step(&mut world, &mut now);
    }
    trace.record(Record::Drained(Moment { at_ns: now }));
    // Distant reads need longer to finish. The checker's limit for free slots stays the same.
    let looked = now + 14 * S + 6 * call_ns;
    while now < looked {
        step(&mut world, &mut now);
    }
    world.observe(now, true);
    // The operator never stops, so one client always remains.
    if world.done.load(Ordering::Relaxed) + 1 < client_count {
        trace.failed("some clients did not stop");
    }
    for member in &mut world.members {
        member.end(&world.net, &trace, 0, false);
    }

    let (hash, mut counts, history, found) = trace.finish();
    let operations = history
        .iter()
        .filter(|record| matches!(record, Record::Operation(_)));
    counts.insert("operations", operations.count() as u64);
    Ok(Outcome {
        trace: hash,
        found,
        counts,
        history,
        seconds: now / S,
    })
}

impl World {
    fn new(seed: u64, dir: &Path, trace: Trace) -> std::io::Result<Self> {
        let mut random = fastrand::Rng::with_seed(seed);
        let drift = widest_drift_ppm(seed);
        let founders = [3, 3, 5][random.usize(0..3)];
        let certificates = Certificates::issue(&dir.join("certificates"), 1..=founders + 2)?;
        let net = Net::install(seed ^ 0x4e37, trace.clone());
        let ids: Vec<u64> = (1..=founders).collect();
        trace.record(Record::Run(Run {
            format: FORMAT,
            by: "simulation".into(),
            seed,
            nodes: ids,
        }));
        // Start two more nodes, which belong to no cluster yet.
        let members = (1..=founders + 2).map(|id| {
            let mut machine = SimulatedMachine::new(id, drift_ppm(&mut random, drift));
            machine.wall_ns = random.i64(-3_600..3_600) * S as i64;
            Ok(Member {
                id,
                machine,
                disk: Disk::new(id, &dir.join(id.to_string()), seed ^ id << 8, trace.clone())?,
                up_at_ns: 0,
                node: Arc::default(),
                ended: Arc::default(),
                seen: (0, 0),
                stored: BTreeMap::new(),
                led: 0,
            })
        });
        let members = members.collect::<std::io::Result<Vec<_>>>()?;
        let machines = clients().chain([OPERATOR]).map(|id| ClientMachine {
            id,
            machine: SimulatedMachine::new(id, drift_ppm(&mut random, drift)),
            up_at_ns: if id == OPERATOR {
                300 * MS
            } else {
                CLIENTS_START
            },
            incarnation: 0,
        });
        let known = Keys::parse(KEY).map_err(std::io::Error::other)?;
        let keys = dir.join("keys");
        std::fs::write(&keys, KEY)?;
        text_file::make_private(&std::fs::File::open(&keys)?)?;
        let numbers = clients().filter(|&id| pool(id) == crowd::POOL);
        let numbers = numbers.map(|id| id - FRONT_ENDS);
        Ok(Self {
            clients: machines.collect(),
            crowd: Crowd::new(seed, trace.clone(), known, numbers),
            keys,
            random,
            trace,
            net,
            certificates,
            members,
            seed,
            phase: Phase(Arc::default()),
            done: Arc::default(),
        })
    }

    /// Returns the number of nodes that founded the cluster.
    pub fn founders(&self) -> u64 {
        self.members.len() as u64 - 2
    }

    /// Returns the node that considers itself leader in the highest term.
    pub fn leader(&self) -> Option<u64> {
        let leads = self.members.iter().filter_map(|member| {
            let (leads, term) = member.leads()?;
            leads.then_some((term, member.id))
        });
        leads.max().map(|(_, id)| id)
    }

    /// Whether all nodes run.
    fn is_whole(&self) -> bool {
        self.members.iter().all(|member| member.machine.is_up())
    }

    /// Advances everything by one tick.
    fn step(&mut self, now_ns: u64, tick_ns: u64) {
        for at in 0..self.members.len() {
            let member = &mut self.members[at];
            let why = lock(&member.ended).take();
            if let Some(why) = why {
                let died = format!("node {} stopped by itself: {why}", member.id);
                self.trace.note(&[hash(died.as_bytes())]);
                if why.contains("panicked") || why.contains("can't be") {
                    self.trace.failed(died);
                } else {
                    self.trace.count("node stopped by itself");
                }
                member.end(&self.net, &self.trace, 0, false);
                member.up_at_ns = now_ns + S;
            }
            if !member.machine.is_up() && member.up_at_ns <= now_ns {
                self.start_member(at);
            }
        }
        for at in 0..self.clients.len() {
            if !self.clients[at].machine.is_up() && self.clients[at].up_at_ns <= now_ns {
                self.start_client(at);
            }
        }
        self.net.step(now_ns);
        let mut order: Vec<usize> = (0..self.members.len() + self.clients.len()).collect();
        self.random.shuffle(&mut order);
        for at in order {
            match at.checked_sub(self.members.len()) {
                None => {
                    let member = &mut self.members[at];
                    if member.machine.paused_until_ns <= now_ns {
                        member.disk.step(now_ns);
                    }
                    member.machine.step(tick_ns);
                }
                Some(at) => self.clients[at].machine.step(tick_ns),
            }
        }
        self.crowd.check_admissions();
        if now_ns % (20 * MS) < tick_ns {
            self.observe(now_ns, now_ns % (100 * MS) < tick_ns);
        }
        if now_ns % S < tick_ns {
            self.read_leases(now_ns);
        }
    }

    /// Records new leaders and acknowledgements. If `states` is set, also records what each node
    /// has applied.
    fn observe(&mut self, now_ns: u64, states: bool) {
        for member in &mut self.members {
            member.record_stored(&self.trace);
            let node = lock(&member.node);
            let Some(node) = node.as_ref() else {
                continue;
            };
            let (leads, term) = node.leads();
            if leads && member.led != term {
                member.led = term;
                self.trace.count("leader elected");
                self.trace.record(Record::Leads(Leads {
                    at_ns: now_ns,
                    node: member.id,
                    term,
                }));
            }
            if states {
                let applied = node.applied();
                if (applied.index, applied.term) != member.seen && applied.index > 0 {
                    member.seen = (applied.index, applied.term);
                    self.trace.record(Record::Applied(Applied {
                        at_ns: now_ns,
                        node: member.id,
                        index: applied.index,
                        term: applied.term,
                        time_ms: applied.time_ms,
                        hash: hash(&applied.state),
                    }));
                }
            }
        }
    }

    /// Reads the leases of the single-call clients from the leader's memory, if this read is certain to be
    /// current. It is if the leader has applied an entry of its own term and there has been no newer leader.
    ///
    /// Such certain reads keep the check feasible. Without them, a history with many unknown outcomes has
    /// more explanations than the search can try.
    fn read_leases(&self, now_ns: u64) {
        let newest = self.members.iter().map(|member| member.led).max();
        let mut leaders = self
            .members
            .iter()
            .filter(|member| Some(member.led) == newest);
        let (Some(leader), None) = (leaders.next(), leaders.next()) else {
            return;
        };
        let node = lock(&leader.node);
        let Some(node) = node
            .as_ref()
            .filter(|node| node.leads() == (true, leader.led))
        else {
            return;
        };
        let applied = node.applied();
        let Ok(state) = State::restore(&applied.state) else {
            return;
        };
        if applied.term != leader.led || state.pool(single_calls::POOL).is_none() {
            return;
        }
        let leases = state.leases(single_calls::POOL, None, None, None, usize::MAX);
        let listed = leases.into_iter().map(|lease| Listed {
            lease: lease.lease.0,
            holder: lease.holder,
            epoch: lease.epoch,
            seq: lease.seq,
            slots: lease.slots,
        });
        self.trace.record(Record::Operation(Operation {
            client: OBSERVER,
            invoke_ns: now_ns,
            return_ns: now_ns,
            call: Call::Leases {
                pool: single_calls::POOL.into(),
                stale: false,
            },
            answer: Answer::Leases(listed.collect()),
        }));
    }

    fn start_member(&mut self, at: usize) {
        let member = &mut self.members[at];
        let id = member.id;
        self.net.back(id);
        let mut config = Config::new(id, member.disk.dir(), listen(id));
        config.first_admin = Some(caller(OPERATOR));
        config.tls = self.certificates.of_node(id);
        config.raft.snapshot_every = 100;
        config.raft.keep_entries = self.random.u64(0..60);
        let disk = member.disk.open();
        let (slot, ended) = (member.node.clone(), member.ended.clone());
        member.seen = (0, 0);
        member.machine.start(async move {
            match Node::start_on(config, disk).await {
                Ok(node) => {
                    let stopped = node.stopped();
                    *lock(&slot) = Some(node);
                    *lock(&ended) = Some(stopped.await);
                }
                Err(error) => *lock(&ended) = Some(error.to_string()),
            }
        });
    }

    fn start_client(&mut self, at: usize) {
        let founders = self.founders();
        let addresses: Vec<String> = self.members.iter().map(|m| address(m.id)).collect();
        let (trace, phase, done) = (self.trace.clone(), self.phase.clone(), self.done.clone());
        let client = &mut self.clients[at];
        client.incarnation += 1;
        self.net.back(client.id);
        let (id, incarnation, drift_ppm) =
            (client.id, client.incarnation, client.machine.drift_ppm);
        let run_seed = self.seed;
        let seed = run_seed ^ (id << 16) ^ (incarnation << 32);
        let certificates = self.certificates.clone();
        let connector = certificates.connector(id);
        let (client_addresses, client_connector, client_trace) =
            (addresses.clone(), connector.clone(), trace.clone());
        // Create the client on its own machine, because its connections spawn tasks there.
        let new_client = move || {
            let mut client = SingleCallClient::new(
                id,
                seed,
                incarnation,
                drift_ppm,
                &client_addresses,
                &client_connector,
                client_trace,
            );
            client.timeout += Distances::of(run_seed).longest_call();
            client
        };
        let crowd = self.crowd.clone();
        let finished = move || done.fetch_add(1, Ordering::Relaxed);
        match id {
            OPERATOR => client.machine.start(async move {
                let drift = widest_drift_ppm(run_seed);
                let client = new_client();
                let operator = Operator::new(
                    client,
                    addresses,
                    founders,
                    drift,
                    crowd,
                    certificates,
                    trace,
                );
                operator.run(phase).await;
            }),
            SINGLE_CALL_CLIENTS.. => client.machine.start(async move {
                let mut client = new_client();
                // Only in every fourth run, because the checker needs long to explain many reads.
                client.reads = id == SINGLE_CALL_CLIENTS && run_seed % 4 == 3;
                client.run(|| phase.over()).await;
                finished();
                std::future::pending::<()>().await;
            }),
            _ => {
                let front_end = FrontEnd {
                    number: id - FRONT_ENDS,
                    pool: pool(id),
                    incarnation,
                    seed,
                    drift_ppm,
                    addresses,
                    connector,
                    trace,
                };
                let keys = self.keys.clone();
                client.machine.start(async move {
                    match id {
                        QUEUE_FRONT_ENDS.. => {
                            queue_front_end::run(front_end, crowd, keys, || phase.over()).await
                        }
                        _ => front_end.run(|| phase.over()).await,
                    }
                    finished();
                    std::future::pending::<()>().await;
                });
            }
        }
    }

    /// Crashes a client after `steps` more steps of its tasks. It no longer uses its slots.
    pub fn end_client(&mut self, at: usize, steps: u32, silent: bool) {
        let client = &mut self.clients[at];
        client.machine.kill(steps);
        self.net.end(client.id, silent);
        if (FRONT_ENDS..SINGLE_CALL_CLIENTS).contains(&client.id) {
            let front_end = FrontEnd {
                number: client.id - FRONT_ENDS,
                pool: pool(client.id),
                incarnation: client.incarnation,
                seed: 0,
                drift_ppm: 0,
                addresses: Vec::new(),
                connector: self.certificates.connector(client.id),
                trace: self.trace.clone(),
            };
            front_end.uses(0, 0, 0);
            self.crowd.front_end_died(front_end.number);
        }
    }
}

impl Member {
    /// Returns whether the node considers itself leader, and its term.
    pub fn leads(&self) -> Option<(bool, u64)> {
        lock(&self.node).as_ref().map(Node::leads)
    }

    /// Records the votes and acknowledgements that this node has learnt of since the last call.
    fn record_stored(&mut self, trace: &Trace) {
        let all = lock(&self.node).as_ref().map(Node::stored);
        for stored in all.unwrap_or_default() {
            let key = (stored.node_id, stored.index > 0);
            if self.stored.insert(key, stored) != Some(stored) {
                trace.record(Record::Stored(Stored {
                    at_ns: system_calls::now_ns(),
                    node: stored.node_id,
                    index: stored.index,
                    term: stored.term,
                    vote: stored.vote_term,
                }));
            }
        }
    }

    /// Crashes the node after `steps` more steps of its tasks.
    pub fn end(&mut self, net: &Net, trace: &Trace, steps: u32, silent: bool) {
        trace.note(&[self.id, u64::from(steps)]);
        self.machine.kill(steps);
        // A crash is most likely to lose what was acknowledged last.
        self.record_stored(trace);
        drop(lock(&self.node).take());
        *lock(&self.ended) = None;
        self.disk.crash();
        net.end(self.id, silent);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
