//! Tests of several gates that act for each other: real queues, tokens and rules, on simulated
//! clocks that drift, with messages that come late or never.
//!
//! After every step, the distinct users whom any gate would let through must fit into the pool.

mod random;
mod stories;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quota::{Command, RemoveHolder, RenewGate, Reply, Rules};
use tempfile::NamedTempFile;

use super::{FrontEnd, Region, answer, refused};
use crate::lease::{Answer, Keeper, SavedLease};
use crate::queue::gates::{Changes, Owner, Pull, SavedGates};
use crate::queue::{self, SavedQueue, UserState};
use crate::shared_queue::{KnownRules, QueueAnswer, SharedQueue};
use crate::tokens::{Scope, unverified_id};

const STEP_MS: u64 = 100;

struct Gate {
    shared: SharedQueue,
    keeper: Keeper,
    /// How much faster than real time its clock runs, in thousandths.
    fast: u64,
    runs: bool,
    is_frozen: bool,
    reaches_cluster: bool,
    file: Option<LeaseFile>,
    /// Pulls on their way, by recipient.
    pulls: BTreeMap<u32, InFlight>,
}

type LeaseFile = (u64, Option<SavedLease>, SavedQueue, SavedGates, Duration);

struct InFlight {
    sent: Duration,
    pull: Pull,
    changes: Option<Changes>,
}

struct Gates {
    /// The cluster. Its front-ends only lend their names.
    region: Region,
    rules: KnownRules,
    keys: NamedTempFile,
    gates: Vec<Gate>,
    /// Pairs of sender and recipient between which no message passes.
    cuts: BTreeSet<(usize, usize)>,
    /// Messages are late, and lost, each with a probability of 1 / `trouble`; 0 for never.
    trouble: u32,
    /// The token of every user who has ever come, those who have left included.
    tokens: Vec<String>,
    ids: BTreeSet<u64>,
    faults: Vec<String>,
}

impl Gates {
    fn new(capacity: u64, ttl_ms: u64, rules: Rules) -> Self {
        let known = KnownRules {
            classes: vec![("everyone".into(), quota::ClassPriority::Normal)],
            ..KnownRules::default()
        };
        let mut region = Region::with(capacity, 0, rules);
        region.apply(Command::RaiseVersion(2)).unwrap();
        region.set_ttl(ttl_ms);
        let keys = NamedTempFile::new().unwrap();
        std::fs::write(keys.path(), crate::keys::new_key(1).unwrap()).unwrap();
        let mut this = Self {
            region,
            rules: known,
            keys,
            gates: Vec::new(),
            cuts: BTreeSet::new(),
            trouble: 0,
            tokens: Vec::new(),
            ids: BTreeSet::new(),
            faults: Vec::new(),
        };
        for _ in 0..3 {
            this.add();
        }
        this.run(4_000);
        this
    }

    fn new_gate(&self, at: usize) -> Gate {
        let settings = queue::Settings {
            spare: 2,
            poll_timeout_s: Some(30),
        };
        let keys = Some(self.keys.path().to_owned());
        let shared = SharedQueue::new(Scope::new("ent", "normandie"), settings, keys).unwrap();
        shared.set_rules(self.rules.clone());
        shared.lock().queue.become_gate(format!("http://gate-{at}"));
        Gate {
            shared,
            keeper: Keeper::new(FrontEnd::SETTINGS, 1),
            fast: [0, 9, 4][at % 3],
            runs: true,
            is_frozen: false,
            reaches_cluster: true,
            file: None,
            pulls: BTreeMap::new(),
        }
    }

    fn add(&mut self) {
        let at = self.region.start();
        self.gates.push(self.new_gate(at));
    }

    /// Starts a gate that was killed, with its lease file.
    fn restart(&mut self, at: usize) {
        let (now, mut gate) = (self.now(at), self.new_gate(at));
        let Some((seq, lease, queue, gates, cluster)) = self.gates[at].file.clone() else {
            return;
        };
        let lease = lease.filter(|lease| now < lease.deadline);
        let slots = lease.map_or(0, |_| queue.slots);
        let cluster = now - cluster;
        gate.keeper = gate.keeper.resume(1, seq, lease, now);
        gate.shared.resume(
            now,
            cluster,
            SavedQueue { slots, ..queue },
            self.rules.clone(),
        );
        gate.shared.lock().queue.resume_gate(now, gates);
        gate.shared
            .publish_events(&self.region.front_ends[at].name, 1);
        gate.reaches_cluster = self.gates[at].reaches_cluster;
        gate.file = self.gates[at].file.take();
        self.gates[at] = gate;
    }

    /// Stops a gate as SIGTERM does.
    fn retire(&mut self, at: usize) {
        let waiting = self.gates[at].shared.lock().queue.retire();
        for user in waiting {
            let home = self.gates[at].shared.lock().queue.gates.home(user.id);
            if let Some(to) = home.and_then(|home| self.reach(at, home)) {
                self.gates[to]
                    .shared
                    .lock()
                    .queue
                    .take_over(self.now(to), user);
            }
        }
        self.run(500);
        let gate = &mut self.gates[at];
        let queue = &mut gate.shared.lock().queue;
        queue.leave_region();
        queue.end_newest(u64::MAX);
        gate.keeper.close(queue);
        gate.file = None;
    }

    /// Tells the cluster that a killed gate has stopped for good.
    fn declare_stopped(&mut self, at: usize) {
        self.gates[at].file = None;
        // Its lease may have expired.
        let _ = self.region.apply(Command::RemoveHolder(RemoveHolder {
            request_id: format!("remove-{at}"),
            holder: self.region.front_ends[at].name.clone(),
            pool: None,
            is_stopped: true,
        }));
    }

    fn now(&self, at: usize) -> Duration {
        Duration::from_micros(self.region.now_ms * (1_000 + self.gates[at].fast))
    }

    fn serves(&self, at: usize) -> bool {
        let gate = &self.gates[at];
        gate.runs && !gate.is_frozen && !gate.shared.lock().queue.gates.is_gone()
    }

    fn serving(&self) -> Vec<usize> {
        (0..self.gates.len())
            .filter(|&at| self.serves(at))
            .collect()
    }

    /// Returns the gate with an issuer, if a message gets there.
    fn reach(&self, from: usize, issuer: u32) -> Option<usize> {
        let to = self
            .region
            .front_ends
            .iter()
            .position(|it| it.issuer() == issuer)?;
        (self.serves(to) && !self.cuts.contains(&(from, to))).then_some(to)
    }

    fn is_unlucky(&self) -> bool {
        self.trouble > 0 && fastrand::u32(..self.trouble) == 0
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            self.region.now_ms += STEP_MS;
            for at in 0..self.gates.len() {
                if self.gates[at].runs && !self.gates[at].is_frozen {
                    self.renew(at);
                    self.pull(at);
                }
            }
            let users = self.let_in().len() as u64;
            assert!(
                users <= self.region.capacity,
                "over budget: {}",
                self.describe()
            );
        }
    }

    fn describe(&self) -> String {
        let mut lines = self.faults.clone();
        lines.push(format!("{} ms:", self.region.now_ms));
        for (at, gate) in self.gates.iter().enumerate().filter(|(_, gate)| gate.runs) {
            let (now, queue) = (self.now(at), &gate.shared.lock().queue);
            let users = || (0..self.tokens.len()).filter(|&it| queue.is_let_in(now, self.id(it)));
            let (own, others): (Vec<_>, Vec<_>) =
                users().partition(|&it| queue.is_seated(self.id(it)));
            let (slots, held) = (queue.saved().slots, queue.gates.held());
            lines.push(format!(
                "gate {at}: {slots} slots, {held} held, {own:?}, copies {others:?}"
            ));
        }
        lines.join("\n")
    }

    /// Returns the users whom some gate would let through now.
    fn let_in(&self) -> BTreeSet<u64> {
        let mut users = BTreeSet::new();
        for (at, gate) in self.gates.iter().enumerate().filter(|(_, gate)| gate.runs) {
            let (now, queue) = (self.now(at), &mut gate.shared.lock().queue);
            queue.check();
            users.extend(self.ids.iter().filter(|&&id| {
                queue.is_seated(id) && matches!(queue.peek(now, id), UserState::Seated(_))
                    || queue.honour(now, id, false).is_some()
            }));
        }
        users
    }

    fn save(&mut self, at: usize) {
        let (now, gate) = (self.now(at), &mut self.gates[at]);
        let (queue, (seq, lease)) = (&gate.shared.lock().queue, gate.keeper.saved());
        if let Some(cluster) = queue.cluster_time(now).filter(|_| !queue.gates.is_gone()) {
            gate.file = Some((
                seq,
                lease,
                queue.saved(),
                queue.gates.saved(),
                now - cluster,
            ));
        }
    }

    fn renew(&mut self, at: usize) {
        let (now, is_lost, gate) = (self.now(at), self.is_unlucky(), &mut self.gates[at]);
        let polled = gate.keeper.poll(now, &mut gate.shared.lock().queue);
        let report = gate.shared.lock().queue.gates.report().unwrap();
        gate.shared
            .publish_events(&self.region.front_ends[at].name, 1);
        gate.runs = !gate.keeper.is_done();
        let Some((tag, request)) = polled else {
            return;
        };
        self.save(at);
        let command = match self.region.command(at, request) {
            Command::Renew(renew) => Command::RenewGate(Box::new(RenewGate {
                renew,
                gate: report,
            })),
            other => other,
        };
        let outcome = self.gates[at]
            .reaches_cluster
            .then(|| self.region.apply(command));
        let Gate { keeper, shared, .. } = &mut self.gates[at];
        match outcome.filter(|_| !is_lost) {
            None => keeper.failed(now, tag, Duration::from_millis(700)),
            Some(Ok(Reply::QueueGrant(grant))) => {
                let directory = self.region.state.directory(grant.grant.lease);
                let answer = Answer::GateGrant(grant, directory);
                keeper.answered(now, tag, answer, &mut shared.lock().queue);
            }
            Some(Ok(reply)) => keeper.answered(now, tag, answer(&reply), &mut shared.lock().queue),
            Some(Err(refusal)) => {
                assert!(
                    !matches!(refusal, quota::Refusal::Invalid { .. }),
                    "{refusal}"
                );
                keeper.refused(now, tag, refused(&refusal), &mut shared.lock().queue);
            }
        }
        self.save(at);
    }

    /// Moves each pull of a gate on. It may stay on its way for several steps, in each direction.
    fn pull(&mut self, at: usize) {
        let now = self.now(at);
        let peers = Vec::from_iter(
            self.gates[at]
                .shared
                .lock()
                .queue
                .gates
                .peers()
                .map(|it| it.0),
        );
        for issuer in peers {
            let new = |gate: &Gate| {
                let pull = gate.shared.lock().queue.pull(now, issuer)?;
                let (sent, changes) = (now, None);
                Some(InFlight {
                    sent,
                    pull,
                    changes,
                })
            };
            let pending = self.gates[at].pulls.remove(&issuer);
            let Some(mut pending) = pending.or_else(|| new(&self.gates[at])) else {
                continue;
            };
            if pending.changes.is_none() && !self.is_unlucky() {
                pending.changes = self.reach(at, issuer).and_then(|to| {
                    let queue = &mut self.gates[to].shared.lock().queue;
                    let changes = queue.answer_pull(self.now(to), &pending.pull);
                    changes.filter(|_| !self.cuts.contains(&(to, at)))
                });
            }
            if self.is_unlucky() {
                self.gates[at].pulls.insert(issuer, pending);
                continue;
            }
            let changes = pending.changes.as_ref().filter(|_| !self.is_unlucky());
            let queue = &mut self.gates[at].shared.lock().queue;
            queue.pulled((pending.sent, now), issuer, &pending.pull, changes);
        }
    }

    /// Lets a new user arrive at a gate.
    fn arrive(&mut self, at: usize) {
        if let Ok(answer) = self.gates[at].shared.arrive(self.now(at), "everyone")
            && let QueueAnswer::Seated { seat: token, .. }
            | QueueAnswer::Waiting { ticket: token, .. } = answer
        {
            self.ids.extend(unverified_id(&token));
            self.tokens.push(token);
        }
    }

    /// Returns the gate to which a gate passes a user's request.
    fn route(&self, at: usize, user: usize, is_page: bool) -> usize {
        let (now, shared) = (self.now(at), &self.gates[at].shared);
        let Ok(token) = shared.read(now, &self.tokens[user]) else {
            return at;
        };
        let owner = shared.lock().queue.owner(now, &token, shared.issuer());
        let knows = |&to: &usize| {
            let is_near = to != at && !self.cuts.contains(&(at, to));
            let queue = &self.gates[to].shared.lock().queue;
            is_near && (queue.knows(token.id) || queue.is_let_in(self.now(to), token.id))
        };
        let to = match owner {
            Owner::Here => None,
            Owner::Copy(_) if is_page => None,
            Owner::Copy(issuer) | Owner::Gate(issuer) => self.reach(at, issuer),
            Owner::Moved => self.serving().into_iter().find(knows),
            Owner::Lost => self.serving().into_iter().find(knows).or_else(|| {
                let home = shared.lock().queue.gates.home(token.id)?;
                self.reach(at, home)
            }),
        };
        to.unwrap_or(at)
    }

    /// Lets a user make a request at a gate, and returns the answer unless their place is gone.
    fn request(&mut self, at: usize, user: usize) -> Option<QueueAnswer> {
        let to = self.route(at, user, true);
        let answer = self.gates[to]
            .shared
            .poll(self.now(to), &self.tokens[user])
            .ok()?;
        if let QueueAnswer::Seated { seat: token, .. }
        | QueueAnswer::Waiting { ticket: token, .. } = &answer
        {
            self.tokens[user].clone_from(token);
        }
        Some(answer)
    }

    fn id(&self, user: usize) -> u64 {
        unverified_id(&self.tokens[user]).unwrap()
    }

    fn is_in(&mut self, at: usize, user: usize) -> bool {
        matches!(self.request(at, user), Some(QueueAnswer::Seated { .. }))
    }

    /// Logs a user out. They keep a copy of their token.
    fn leave(&mut self, at: usize, user: usize) {
        let to = self.route(at, user, false);
        // The place may be gone already.
        let _ = self.gates[to]
            .shared
            .leave(self.now(to), &self.tokens[user]);
    }

    /// Lets some users make a request every second, at each gate in turn. Returns how many were in
    /// each time.
    fn visit(&mut self, users: std::ops::Range<usize>, seconds: usize) -> Vec<usize> {
        let second = |second| {
            self.run(1_000);
            let gates = self.serving();
            let is_in = |&user: &usize| self.is_in(gates[(user + second) % gates.len()], user);
            users.clone().filter(is_in).count()
        };
        (0..seconds).map(second).collect()
    }
}
