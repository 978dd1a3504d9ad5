//! A model of the lease protocol, for exhaustive checking. Leaders change, holders restart, clocks drift, and
//! the network loses, delays, reorders and duplicates messages.
//!
//! A message can be delivered at any time and any number of times. Late, duplicate and lost messages therefore
//! need no steps of their own. The model assumes that Raft works: whatever the coordinator has carried out is
//! committed, and a new leader continues from there.

pub mod coordinator;
pub mod fences;
pub mod gates;
pub mod holder;
pub mod messages;
mod progress;

use coordinator::{Coordinator, Phase};
use holder::Holder;
use messages::{Reply, Request, RequestKind};
use stateright::{Model, Property};

/// Bugs that can be planted to test the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Bug {
    /// The coordinator expires leases one tick too early.
    ExpireEarly,
    /// Holders use a grant for its whole time to live, without the margin for clock drift.
    ForgetDrift,
    /// Holders count a grant's time from its answer instead of its request.
    CountFromAnswer,
    /// The coordinator counts a lowered target before the holder has confirmed it.
    CountLowered,
    /// A retried request is carried out again.
    SkipDedup,
    /// When a holder restarts, its old lease no longer counts.
    ForgetClosing,
    /// A holder keeps using the slots that it gives back until the answer arrives.
    CapLate,
    /// A new leader takes the time from its wall clock, which is ahead.
    WallClock,
    /// Leases never expire.
    NeverExpire,
    /// A lowered capacity takes slots from leases at once.
    TakeAway,
    /// A lease grows to its target before other holders have confirmed theirs.
    GrowUnconfirmed,
    /// The coordinator answers a request before it is committed. A new leader then loses the request.
    AnswerUndecided,
    /// Reclaimed slots come free before the holder's earlier grant ends.
    ReclaimEarly,
    /// A host counts only its live leases.
    HostForgetsClosing,
}

/// Size of the model.
#[derive(Debug, Clone)]
pub struct Bounds {
    /// Slots of the pool.
    pub capacity: u8,
    /// The capacity that an operator may lower the pool to, once.
    pub lowered: u8,
    /// For each holder, its number of epochs and the requests in each.
    pub holders: Vec<(u8, u8)>,
    /// Time to live of a lease, in ticks of the fastest clock.
    pub ttl_ticks: u8,
    /// How long a holder may keep more than its share, in ticks of the fastest clock. `None` for any time.
    pub reclaim_ticks: Option<u8>,
    /// The capacity of a host that all holders but the last one share. The model then checks only
    /// the bounds, because its shares are those of one region.
    pub host: Option<u8>,
    /// The planted bug, if any.
    pub bug: Option<Bug>,
}

/// Time units per tick of the fastest clock.
pub const FAST: u8 = 5;
/// Time units per tick of the slowest clock. It is a fifth slower, which is the widest drift that a pool can
/// have.
pub const SLOW: u8 = 4;

impl Bounds {
    /// Time to live of a lease.
    pub fn ttl(&self) -> u8 {
        match self.bug {
            Some(Bug::ExpireEarly) => (self.ttl_ticks - 1) * FAST,
            Some(Bug::NeverExpire) => u8::MAX,
            _ => self.ttl_ticks * FAST,
        }
    }

    /// How long a holder uses a grant: the time to live without the margin for clock drift.
    pub fn usable_time(&self) -> u8 {
        match self.bug {
            Some(Bug::ForgetDrift) => self.ttl_ticks * FAST,
            _ => self.ttl_ticks * SLOW,
        }
    }
}

/// State of the whole system.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct State {
    /// The coordinator's committed state.
    pub coordinator: Coordinator,
    /// How far the leader's clock is ahead of the last committed time.
    pub ahead: u8,
    /// The holders.
    pub holders: Vec<Holder>,
    /// The last two requests of each holder. They may arrive at any time.
    pub requests: Vec<Vec<Request>>,
    /// Answers to each holder's last request.
    pub answers: Vec<Vec<(u8, u8, Reply)>>,
    /// The state that a new leader falls back to, with [`Bug::AnswerUndecided`].
    pub decided: Option<Coordinator>,
    /// The last violation that a step has caused.
    pub violation: Option<Violation>,
}

/// Violations that show in a step and not in the state after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Violation {
    /// A request had an effect twice.
    AppliedTwice,
    /// The coordinator granted more slots than the capacity.
    GrantedTooMuch,
    /// A holder kept more slots than the coordinator counts for it.
    KeptTooMuch,
}

/// The steps that the system can take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Step {
    /// Time passes: one tick of the slowest clock for the holders, and this much for the leader (one tick of
    /// the fastest clock, or 0 while there is no leader). Other speeds add nothing: a holder with a faster
    /// clock only stops sooner, and a slower leader is like one that pauses now and then.
    Tick(u8),
    /// The leader commits the current time and nothing else.
    Upkeep,
    /// A new leader continues from the last committed time.
    LeaderChange,
    /// A holder sends a new request.
    Send(usize, RequestKind),
    /// A request arrives and is carried out.
    Arrives(usize, Request),
    /// An answer arrives at a holder.
    Answered(usize, (u8, u8, Reply)),
    /// An operator lowers the capacity.
    Lower,
    /// A holder restarts. Its old process may still be running.
    Restart(usize),
}

impl State {
    /// Carries out a request at the leader's current time.
    fn arrives(&mut self, of: usize, request: Request, bounds: &Bounds) {
        self.decide_time(bounds);
        let before = self.coordinator.clone();
        let reply = self.coordinator.apply(of, request, bounds);
        if bounds.bug == Some(Bug::AnswerUndecided) {
            self.decided = Some(before.clone());
        }
        let passed = before.leases[of].iter().any(|lease| {
            let same = match request.kind {
                RequestKind::Take { .. } => lease.name.epoch == request.epoch,
                RequestKind::Renew { lease: name, .. } | RequestKind::Return { lease: name } => {
                    lease.name == name
                }
            };
            same && lease.seq >= request.seq
        });
        if passed && before != self.coordinator {
            self.violation = Some(Violation::AppliedTwice);
        }
        let counted = self.coordinator.counted();
        if counted > before.counted().max(self.coordinator.capacity) {
            self.violation = Some(Violation::GrantedTooMuch);
        }
        // A late request may name slots that were reclaimed meanwhile, and whose time is over.
        if reply == Reply::TooMuchKept && bounds.reclaim_ticks.is_none() {
            self.violation = Some(Violation::KeptTooMuch);
        }
        let asked = (request.epoch, request.seq);
        let last = self.holders[of]
            .pending
            .map(|f| (f.request.epoch, f.request.seq));
        if last == Some(asked) {
            let answer = (request.epoch, request.seq, reply);
            if !self.answers[of].contains(&answer) {
                self.answers[of].push(answer);
                self.answers[of].sort_unstable();
            }
        }
    }

    fn decide_time(&mut self, bounds: &Bounds) {
        let ahead = std::mem::take(&mut self.ahead);
        if bounds.bug != Some(Bug::NeverExpire) {
            self.coordinator.advance(ahead);
        }
    }

    /// Drops old leases that have ended and that no request can refer to any more. This keeps the number of
    /// states small.
    fn forget(&mut self) {
        for (of, leases) in self.coordinator.leases.iter_mut().enumerate() {
            let last = leases.last().map(|lease| lease.name);
            let known = self.holders[of].lease.map(|(name, _)| name);
            let asked = |name| self.requests[of].iter().any(|request| request.names(name));
            leases.retain(|lease| {
                let name = lease.name;
                let kept = Some(name) == last || Some(name) == known || asked(name);
                kept || lease.phase != Phase::Ended
            });
        }
    }

    /// Slots that all holders together may use now.
    pub fn used(&self) -> u8 {
        self.holders.iter().map(Holder::usable_slots).sum()
    }
}

impl Model for Bounds {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            coordinator: Coordinator::new(self.holders.len(), self.capacity),
            ahead: 0,
            holders: vec![Holder::new(); self.holders.len()],
            requests: vec![Vec::new(); self.holders.len()],
            answers: vec![Vec::new(); self.holders.len()],
            decided: None,
            violation: None,
        }]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        steps.extend([0, FAST].map(Step::Tick));
        if state.ahead > 0 {
            steps.push(Step::Upkeep);
        }
        let odd = matches!(self.bug, Some(Bug::WallClock | Bug::AnswerUndecided));
        if state.ahead > 0 || odd {
            steps.push(Step::LeaderChange);
        }
        if state.coordinator.capacity > self.lowered {
            steps.push(Step::Lower);
        }
        for (of, holder) in state.holders.iter().enumerate() {
            let (epochs, requests) = self.holders[of];
            if holder.epoch > epochs {
                continue;
            }
            steps.extend(
                holder
                    .possible_requests(requests, self.capacity)
                    .into_iter()
                    .map(|kind| Step::Send(of, kind)),
            );
            steps.extend(
                state.answers[of]
                    .iter()
                    .map(|&answer| Step::Answered(of, answer)),
            );
            if holder.epoch < epochs && holder.seq > 0 && holder.previous_epoch.0 == 0 {
                steps.push(Step::Restart(of));
            }
        }
        for (of, requests) in state.requests.iter().enumerate() {
            steps.extend(requests.iter().map(|&request| Step::Arrives(of, request)));
        }
    }

    fn next_state(&self, state: &State, step: Step) -> Option<State> {
        let mut next = state.clone();
        match step {
            Step::Tick(leader) => {
                next.ahead = (next.ahead + leader).min(self.ttl_ticks * FAST);
                next.holders
                    .iter_mut()
                    .for_each(|holder| holder.tick(SLOW, self));
            }
            Step::Upkeep => next.decide_time(self),
            Step::LeaderChange => {
                next.coordinator = next.decided.take().unwrap_or(next.coordinator);
                next.ahead = match self.bug {
                    Some(Bug::WallClock) => self.ttl_ticks * FAST,
                    _ => 0,
                };
            }
            Step::Send(of, kind) => {
                let request = next.holders[of].send(kind, self);
                next.answers[of].clear();
                next.requests[of].push(request);
                if next.requests[of].len() > 2 {
                    next.requests[of].remove(0);
                }
            }
            Step::Arrives(of, request) => next.arrives(of, request, self),
            Step::Answered(of, (epoch, seq, reply)) => {
                next.holders[of].handle_reply(epoch, seq, reply, self);
                next.answers[of].clear();
            }
            Step::Lower => {
                next.decide_time(self);
                next.coordinator.lower(self);
                if self.bug == Some(Bug::TakeAway) {
                    let leases = next.coordinator.leases.iter_mut().flatten();
                    leases.for_each(|lease| lease.slots = lease.slots.min(self.lowered));
                }
            }
            Step::Restart(of) => {
                next.holders[of].restart();
                next.answers[of].clear();
            }
        }
        next.forget();
        (next != *state).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("never over budget", |bounds: &Bounds, state: &State| {
                // After the capacity is lowered, leases only drain, so this compares with the original
                // capacity. `GrantedTooMuch` catches grants beyond the lowered one.
                state.used() <= bounds.capacity
                    && state.coordinator.counted() <= bounds.capacity
                    && state.violation != Some(Violation::GrantedTooMuch)
            }),
            Property::always("never over a host", |bounds: &Bounds, state: &State| {
                let hosted = state.holders.iter().rev().skip(1);
                bounds
                    .host
                    .is_none_or(|most| hosted.map(Holder::usable_slots).sum::<u8>() <= most)
            }),
            Property::always("every slot in use is counted", |_, state: &State| {
                let counted = |of| state.coordinator.counted_for(of);
                let mut holders = state.holders.iter().enumerate();
                holders.all(|(of, holder)| holder.usable_slots() <= counted(of))
                    && state.violation != Some(Violation::KeptTooMuch)
            }),
            Property::always("exactly once", |_, state: &State| {
                state.violation != Some(Violation::AppliedTwice)
            }),
            Property::always("no slot is lost", |bounds: &Bounds, state: &State| {
                progress::comes_free(bounds, state)
            }),
            Property::always("shares settle", |bounds: &Bounds, state: &State| {
                bounds.host.is_some() || progress::settles(bounds, state)
            }),
            Property::always("no holder hoards", |bounds: &Bounds, state: &State| {
                progress::is_reclaimed(bounds, state)
            }),
            Property::sometimes("two holders use slots at once", |_, state: &State| {
                state
                    .holders
                    .iter()
                    .filter(|holder| holder.usable_slots() > 0)
                    .count()
                    > 1
            }),
            Property::sometimes("a counted slot is not in use", |_, state: &State| {
                state.used() < state.coordinator.counted()
            }),
            Property::sometimes(
                "one holder uses all slots",
                |bounds: &Bounds, state: &State| {
                    state
                        .holders
                        .iter()
                        .any(|holder| holder.usable_slots() == bounds.capacity)
                },
            ),
            Property::sometimes("a lease has ended", |_, state: &State| {
                let mut leases = state.coordinator.leases.iter().flatten();
                leases.any(|lease| lease.phase == Phase::Ended)
            }),
        ]
    }
}
