//! Runs the model's steps through the real state machine. Both must give the same answers and count the same
//! slots.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use model::coordinator::Coordinator;
use model::messages::{LeaseName, Reply, Request, RequestKind};
use model::{Bounds, Bug, FAST, State, Step};
use quota::{
    Change, Command, EditBudget, LeaseId, LogEntry, Outcome, Refusal, Rules, SetPool, SetRegion,
};
use stateright::Model;

/// One unit of the model's time, in milliseconds.
const UNIT_MS: u64 = 100;
const POOL: &str = "ent";

/// The real state machine, kept in step with the model's coordinator.
struct StateMachine {
    state: quota::State,
    names: BTreeMap<(usize, LeaseName), LeaseId>,
}

impl StateMachine {
    fn new(bounds: &Bounds) -> Self {
        let changes = vec![
            Change::SetPool(SetPool {
                name: POOL.into(),
                capacity: bounds.capacity.into(),
                ttl_ms: Some(u64::from(bounds.ttl_ticks * FAST) * UNIT_MS),
                drift_ppm: Some(200_000),
            }),
            Change::SetRegion(SetRegion {
                pool: POOL.into(),
                name: "corse".into(),
                nominal: 0,
                ceiling: None,
                weight: 1,
            }),
            Change::SetRules {
                pool: POOL.into(),
                rules: Rules {
                    reclaim_after_s: bounds.reclaim_ticks.map(seconds),
                    ..Rules::default()
                },
            },
        ];
        let (request_id, expected_revision) = ("set-up".into(), None);
        let configure = EditBudget {
            request_id,
            expected_revision,
            changes: changes.into_iter().map(Into::into).collect(),
        };
        let mut state = quota::State::default();
        let commands = vec![Command::EditBudget(configure)];
        assert!(state.apply_entry(&LogEntry::of(0, commands))[0].is_ok());
        Self {
            state,
            names: BTreeMap::new(),
        }
    }

    fn copy(&self) -> Self {
        let state = quota::State::restore(&self.state.snapshot()).unwrap();
        Self {
            state,
            names: self.names.clone(),
        }
    }

    /// Repeats a step of the model's coordinator, and returns an error if the results differ.
    fn follow(
        &mut self,
        before: &State,
        step: Step,
        after: &State,
        bounds: &Bounds,
    ) -> Result<(), String> {
        let time_ms = self.state.now_ms() + u64::from(before.ahead) * UNIT_MS;
        match step {
            Step::Lower => {
                let (pool, capacity) = (POOL.into(), bounds.lowered.into());
                let (request_id, expected_revision) = ("lower".into(), None);
                let changes = vec![Change::SetCapacity { pool, capacity }];
                let configure = EditBudget {
                    request_id,
                    expected_revision,
                    changes: changes.into_iter().map(Into::into).collect(),
                };
                let commands = vec![Command::EditBudget(configure)];
                let outcome = self
                    .state
                    .apply_entry(&LogEntry::of(time_ms, commands))
                    .remove(0);
                outcome.map_err(|refusal| refusal.to_string())?;
            }
            Step::Upkeep => {
                self.state.apply_entry(&LogEntry::of(time_ms, vec![]));
            }
            Step::Arrives(of, request) => {
                let mut coordinator = before.coordinator.clone();
                coordinator.advance(before.ahead);
                let reply = coordinator.apply(of, request, bounds);
                let commands = vec![self.command(of, request)];
                let outcome = self
                    .state
                    .apply_entry(&LogEntry::of(time_ms, commands))
                    .remove(0);
                if !self.answers(of, &outcome, reply, bounds) {
                    return Err(format!(
                        "{before:#?}\n{request:?}: the model answers {reply:?}, the state machine {outcome:?}"
                    ));
                }
            }
            _ => return Ok(()),
        }
        for (of, modelled) in after
            .coordinator
            .leases
            .iter()
            .enumerate()
            .take(bounds.holders.len())
        {
            let leases = self.state.leases(POOL, None, Some(&name(of)), None, 10);
            let mut counted: Vec<(u64, u64)> = leases
                .iter()
                .map(|l| (l.slots, l.expires_ms - self.state.now_ms()))
                .collect();
            counted.sort_unstable();
            let leases = modelled.iter().filter(|lease| lease.time_left > 0);
            let mut expected: Vec<(u64, u64)> = leases
                .map(|lease| (lease.slots.into(), u64::from(lease.time_left) * UNIT_MS))
                .collect();
            expected.sort_unstable();
            if counted != expected {
                return Err(format!(
                    "{before:#?}\n{step:?}: for holder {of} the model counts {expected:?}, the state machine {counted:?}"
                ));
            }
        }
        Ok(())
    }

    fn command(&self, of: usize, request: Request) -> Command {
        let Request { epoch, seq, kind } = request;
        let (epoch, seq) = (epoch.into(), seq.into());
        let id = |lease| self.names[&(of, lease)];
        match kind {
            RequestKind::Take { wanted } => Command::Take(quota::Take {
                pool: POOL.into(),
                region: "corse".into(),
                holder: name(of).into(),
                epoch,
                seq,
                wanted: wanted.into(),
                kept: 0,
            }),
            RequestKind::Renew {
                lease,
                kept,
                wanted,
            } => {
                let (kept, wanted) = (kept.into(), wanted.into());
                Command::Renew(quota::Renew {
                    lease: id(lease),
                    seq,
                    kept,
                    wanted,
                    queue: None,
                })
            }
            RequestKind::Return { lease } => Command::Return(quota::Return {
                lease: id(lease),
                seq,
            }),
        }
    }

    /// Returns whether the state machine's answer matches the model's.
    fn answers(&mut self, of: usize, outcome: &Outcome, reply: Reply, bounds: &Bounds) -> bool {
        match (outcome, reply) {
            (
                Ok(quota::Reply::Grant(grant)),
                Reply::Granted {
                    lease,
                    slots,
                    target,
                    rest,
                },
            ) => {
                let id = *self.names.entry((of, lease)).or_insert(grant.lease);
                let ttl_ms = u64::from(rest.unwrap_or(bounds.ttl_ticks * FAST)) * UNIT_MS;
                (grant.lease, grant.slots, grant.target, grant.ttl_ms)
                    == (id, slots.into(), target.into(), ttl_ms)
            }
            (Ok(quota::Reply::Returned(returned)), Reply::Returned { slots }) => {
                returned.slots == u64::from(slots)
            }
            (Err(refusal), reply) => {
                let expected = match refusal {
                    Refusal::LeaseEnded { .. } | Refusal::NoSuchLease { .. } => Reply::Ended,
                    Refusal::LeaseClosing { .. } => Reply::Closing,
                    Refusal::StaleSeq { .. } => Reply::StaleSeq,
                    Refusal::StaleEpoch { .. } => Reply::StaleEpoch,
                    Refusal::Invalid { .. } => Reply::TooMuchKept,
                    _ => return false,
                };
                reply == expected
            }
            _ => false,
        }
    }
}

fn seconds(ticks: u8) -> u32 {
    let ms = u64::from(ticks * FAST) * UNIT_MS;
    assert_eq!(ms % 1_000, 0, "the rules have whole seconds");
    (ms / 1_000) as u32
}

fn name(of: usize) -> String {
    format!("portal-{of}")
}

/// A step of the coordinator: its state before, how far the leader's clock was ahead, and the step.
type CoordinatorStep = (Coordinator, u8, Step);

/// Follows every step that the coordinator can take within the bounds. Returns the number of states and of
/// different steps.
fn every_step(bounds: &Bounds) -> (usize, usize) {
    let first = bounds.init_states().remove(0);
    let mut machines = HashMap::from([(first.coordinator.clone(), StateMachine::new(bounds))]);
    let mut seen = HashSet::from([first.clone()]);
    let mut steps_seen: HashSet<CoordinatorStep> = HashSet::new();
    let mut queue = VecDeque::from([first]);
    while let Some(state) = queue.pop_front() {
        for (step, next) in bounds.next_steps(&state) {
            let decides = matches!(step, Step::Arrives(..) | Step::Upkeep | Step::Lower);
            let key = decides.then(|| (state.coordinator.clone(), state.ahead, step));
            if let Some(key) = key.filter(|key| !steps_seen.contains(key)) {
                steps_seen.insert(key);
                let mut machine = machines[&state.coordinator].copy();
                machine.follow(&state, step, &next, bounds).unwrap();
                machines.entry(next.coordinator.clone()).or_insert(machine);
            }
            if seen.insert(next.clone()) {
                queue.push_back(next);
            }
        }
    }
    (seen.len(), steps_seen.len())
}

#[test]
#[ignore = "long: explores every state"]
fn state_machine_matches_every_coordinator_step_of_the_model() {
    for (holders, lowered) in [
        ([(1, 2), (2, 1)], 2),
        ([(1, 2), (1, 2)], 2),
        ([(1, 2), (1, 1)], 1),
    ] {
        let bounds = Bounds {
            holders: holders.to_vec(),
            capacity: 2,
            lowered,
            ttl_ticks: 2,
            reclaim_ticks: None,
            host: None,
            bug: None,
        };
        let (states, steps) = every_step(&bounds);
        println!("{holders:?}: {states} states, {steps} different steps of the coordinator");
        assert!(steps > 1_000);
    }
}

/// Takes random walks through the model. Returns the number of requests that they carried out.
fn random_walks(walks: usize, bug: Option<Bug>) -> Result<usize, String> {
    let mut random = fastrand::Rng::with_seed(1);
    let mut bounds = Bounds {
        holders: vec![(4, 12); 3],
        capacity: 7,
        lowered: 7,
        ttl_ticks: 3,
        reclaim_ticks: Some(2),
        host: None,
        bug,
    };
    let mut carried_out = 0;
    for walk in 0..walks {
        bounds.lowered = if walk % 2 == 0 { 7 } else { 3 };
        let mut state = bounds.init_states().remove(0);
        let mut machine = StateMachine::new(&bounds);
        for _ in 0..200 {
            let mut steps = bounds.next_steps(&state);
            let (step, next) = steps.swap_remove(random.usize(0..steps.len()));
            machine.follow(&state, step, &next, &bounds)?;
            carried_out += usize::from(matches!(step, Step::Arrives(..)));
            state = next;
        }
    }
    Ok(carried_out)
}

#[test]
fn state_machine_matches_the_model_on_long_random_walks() {
    let carried_out = random_walks(400, None).unwrap();
    println!("{carried_out} requests");
    assert!(carried_out > 10_000);
}

#[test]
fn random_walks_detect_planted_bugs() {
    let bugs = [
        Bug::ExpireEarly,
        Bug::NeverExpire,
        Bug::CountLowered,
        Bug::SkipDedup,
        Bug::ForgetClosing,
        Bug::GrowUnconfirmed,
        Bug::ReclaimEarly,
    ];
    for bug in bugs {
        assert!(
            random_walks(400, Some(bug)).is_err(),
            "{bug:?} is not detected"
        );
    }
}
