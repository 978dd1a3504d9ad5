//! The `preau` policy: the real state machine and front-end queues on a simulated network.

mod coordinator;
mod estimates;
mod front_end;
mod gates;
#[cfg(test)]
mod generated_mornings;
mod policy;
mod portals;

use std::collections::BTreeMap;
use std::ops::Range;

use client::queue::{Arrival, Event, ForeignToken, NoEntry, User, UserState};
use quota::ClassPriority;

use crate::random::{Draw, rng};
use crate::run::{Run, Stage};
use crate::scenario::Scenario;
use crate::users::{Ms, by_population, retry_ms};
use coordinator::{Coordinator, answer_bytes};
use estimates::EstimateMeter;
use front_end::{FrontEnd, queue_time};
use portals::Swing;

/// Front-ends start this many milliseconds before their region's morning, or as the replay begins.
const BEFORE_MS: Ms = 5_000;
/// Retry delay of a user whose front-end isn't ready yet, in milliseconds.
const AGAIN_MS: Ms = 1_000;
/// Reports per interval while arrivals are about to use up the free slots.
const EAGER: Ms = 4;
/// A fresh report replaces one that was not answered for this long, in milliseconds. With short leases, that happens after
/// half their time to live.
const STALE_MS: u64 = 5_000;
/// Marks a user without a front-end.
const NOWHERE: u16 = u16::MAX;
/// Pages ask for the estimated wait after this many seconds.
const POLL_S: Ms = 10;

#[derive(Debug)]
pub struct Preau {
    coordinator: Coordinator,
    front_ends: Vec<FrontEnd>,
    /// The front-ends of each region. Killed ones come last.
    of_region: Vec<Range<usize>>,
    running: Vec<usize>,
    cut_off: Vec<bool>,
    /// Each user's front-end, and their id in its queue.
    front_end_of: Vec<u16>,
    queue_id_of: Vec<u64>,
    /// Users who were admitted after they had silently left, and when. Their slot is kept for a while.
    admitted_absent: BTreeMap<u32, Ms>,
    /// Users who showed their token at another front-end, by the token's id.
    shown: BTreeMap<u64, u32>,
    /// Time left in sessions whose front-end was killed, by user.
    interrupted: BTreeMap<u32, Ms>,
    estimates: EstimateMeter,
    random: fastrand::Rng,
    /// Slots that the queues may have in use, and the most that they ever had beyond it.
    allowed: u64,
    max_over: u64,
    /// How the limit of each region moved.
    swings: Vec<Swing>,
    /// Whether the front-ends are gates that act for each other.
    has_gates: bool,
    /// Users who still belong to a killed gate, with their tokens.
    orphans: BTreeMap<u32, ForeignToken>,
    /// Users of a killed gate who are in by a copy while they queue for a new slot.
    on_copies: Vec<u32>,
}

/// A timer of this policy. It is packed into 32 bits with the front-end and the request's sequence number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tick {
    /// A front-end sends a report.
    Report,
    /// A request reaches the coordinator.
    Deliver,
    /// An answer reaches the front-end.
    Answer,
    /// The front-end stops waiting for an answer and sends the request again.
    Timeout,
    /// A lease expires.
    LeaseExpires,
    /// A front-end checks its queue for users to admit.
    Admit,
    /// A second has ended.
    Second,
    /// The supervisor of a killed front-end says that it has stopped.
    Remove,
    /// The gates of each region pull from each other.
    Pull,
}
const NUMBER_BITS: u32 = 14;
const INDEX_BITS: u32 = 14;

fn packed(tick: Tick, front_end: usize, seq: u64) -> u32 {
    (tick as u32) << (NUMBER_BITS + INDEX_BITS) | (front_end as u32) << NUMBER_BITS | number_of(seq)
}

fn unpacked(of: u32) -> (Tick, usize, u32) {
    let tick = match of >> (NUMBER_BITS + INDEX_BITS) {
        0 => Tick::Report,
        1 => Tick::Deliver,
        2 => Tick::Answer,
        3 => Tick::Timeout,
        4 => Tick::LeaseExpires,
        5 => Tick::Admit,
        6 => Tick::Second,
        7 => Tick::Remove,
        _ => Tick::Pull,
    };
    let front_end = (of >> NUMBER_BITS) as usize & ((1 << INDEX_BITS) - 1);
    (tick, front_end, of & ((1 << NUMBER_BITS) - 1))
}

impl Preau {
    /// With `gates`, each region has that many gates in place of the scenario's front-ends.
    pub fn new(scenario: &Scenario, seed: u64, gates: Option<u8>) -> Self {
        let same = |gates: u8| vec![gates.into(); scenario.region.len()];
        let counts = gates.map_or_else(|| counts(scenario), same);
        let classes = scenario.classes();
        let priorities: Vec<ClassPriority> = classes.iter().map(|class| class.priority).collect();
        let mut random = rng(seed, Draw::FrontEnd, 0);
        let mut front_ends = Vec::new();
        let mut of_region = Vec::new();
        for (at, (region, count)) in scenario.region.iter().zip(counts).enumerate() {
            let begin = front_ends.len();
            for i in 1..=count {
                let name = format!("{}-{i}", region.name);
                let phase = random.u32(..scenario.front_ends.report_ms);
                let seed = random.u64(..);
                front_ends.push(FrontEnd::new(
                    name,
                    at,
                    &region.name,
                    phase,
                    &priorities,
                    seed,
                ));
            }
            of_region.push(begin..front_ends.len());
        }
        for front_end in front_ends.iter_mut().filter(|_| gates.is_some()) {
            let address = format!("http://gate-{}", front_end.issuer());
            front_end.gate().start(address);
        }
        Self {
            has_gates: gates.is_some(),
            orphans: BTreeMap::new(),
            on_copies: Vec::new(),
            coordinator: Coordinator::new(scenario, seed),
            running: of_region.iter().map(Range::len).collect(),
            cut_off: vec![false; of_region.len()],
            front_ends,
            of_region,
            front_end_of: Vec::new(),
            queue_id_of: Vec::new(),
            admitted_absent: BTreeMap::new(),
            shown: BTreeMap::new(),
            estimates: EstimateMeter::new(0),
            interrupted: BTreeMap::new(),
            random: rng(seed, Draw::Retry, 1),
            allowed: scenario.capacity,
            max_over: 0,
            swings: vec![Swing::default(); scenario.region.len()],
        }
    }

    /// Chooses the front-end that a user arrives at.
    fn choose(&self, run: &Run<'_>, user: u32) -> usize {
        let region = run.region(user);
        let running = self.running[region];
        let chosen = match run.users.scripted_user(user) {
            Some(scripted) => usize::from(scripted.front_end) % running,
            None => rng(run.seed, Draw::FrontEnd, u64::from(user) + 1).usize(..running),
        };
        self.of_region[region].start + chosen
    }

    fn join_queue(&mut self, run: &mut Run<'_>, user: u32) {
        let chosen = self.choose(run, user);
        let front_end = &mut self.front_ends[chosen];
        let class = run.class(user);
        if let Some(second) = front_end.queue.second(queue_time(run.now)) {
            run.set_arrival_second(user, Coordinator::second_of(second));
        }
        match front_end.queue.arrive(queue_time(run.now), class) {
            Arrival::Seated(entry) => {
                front_end.register_user(entry.index, user);
                (
                    self.front_end_of[user as usize],
                    self.queue_id_of[user as usize],
                ) = (chosen as u16, entry.id);
                run.seat(user);
            }
            Arrival::Waiting(entry, place) => {
                front_end.register_user(entry.index, user);
                if !run.is_bot(user) {
                    self.estimates.arrives(user, place.wait);
                    #[cfg(test)]
                    self.note_figure(run, user, chosen, place.wait);
                }
                (
                    self.front_end_of[user as usize],
                    self.queue_id_of[user as usize],
                ) = (chosen as u16, entry.id);
            }
            Arrival::Refused(why) => {
                debug_assert_eq!(why, NoEntry::NotReady);
                self.front_end_of[user as usize] = NOWHERE;
                run.turn_away(user, AGAIN_MS);
            }
        }
        let report_ms = run.scenario.front_ends.report_ms;
        let front_end = &self.front_ends[chosen];
        if front_end.pending.is_none()
            && run.now >= front_end.reported + report_ms / EAGER
            && front_end.queue.should_report_early()
        {
            self.send_next_request(run, chosen);
        }
    }

    /// Removes a user from the queue, or ends their session.
    fn leave(&mut self, run: &mut Run<'_>, user: u32) {
        if let Some(token) = self.orphans.remove(&user) {
            self.shown.remove(&token.id);
            self.front_end_of[user as usize] = self.choose(run, user) as u16;
        }
        let index = std::mem::replace(&mut self.front_end_of[user as usize], NOWHERE);
        if index == NOWHERE || !self.front_ends[usize::from(index)].is_running {
            return;
        }
        let front_end = &mut self.front_ends[usize::from(index)];
        front_end
            .queue
            .leave(queue_time(run.now), self.queue_id_of[user as usize]);
        self.handle_events(run, index.into());
    }

    /// Handles the events of a front-end's queue.
    fn handle_events(&mut self, run: &mut Run<'_>, index: usize) {
        for event in self.front_ends[index].events() {
            match event {
                Event::Called(called) => self.called(run, index, called),
                Event::Ended(ended, _) => {
                    let user = self.front_ends[index].users[ended.index as usize];
                    self.front_end_of[user as usize] = NOWHERE;
                    if run.stage(user) == Stage::Seated {
                        run.lose(user, retry_ms(run.scenario, &mut self.random));
                    }
                }
                Event::Adopted(adopted) => {
                    if let Some(user) = self.shown.remove(&adopted.id) {
                        self.front_ends[index].register_user(adopted.index, user);
                        if self.orphans.remove(&user).is_some() {
                            self.front_end_of[user as usize] = index as u16;
                            self.on_copies.push(user);
                        }
                    }
                }
                Event::Notice(..) | Event::Abandoned(_) | Event::Moved(_) => {}
            }
        }
        self.wake(run, index);
    }

    /// Sets a timer for when the front-end can next admit a user.
    fn wake(&mut self, run: &mut Run<'_>, index: usize) {
        let front_end = &mut self.front_ends[index];
        let Some(due) = front_end.queue.next_call_at(queue_time(run.now)) else {
            return;
        };
        let due = (due.as_nanos().div_ceil(1_000_000) as Ms).max(run.now + 1);
        if front_end.next_check <= run.now || due < front_end.next_check {
            front_end.next_check = due;
            run.set_timer(due, packed(Tick::Admit, index, 0));
        }
    }

    fn called(&mut self, run: &mut Run<'_>, index: usize, called: User) {
        let front_end = &mut self.front_ends[index];
        let user = front_end.users[called.index as usize];
        if self.has_gates && run.stage(user) == Stage::Seated {
            // The user was in by a copy until now.
            front_end.queue.poll(queue_time(run.now), called.id);
            return;
        }
        if run.stage(user) != Stage::Waiting {
            // The user has left without a message, so the front-end keeps the slot for them.
            self.admitted_absent.insert(user, run.now);
            return;
        }
        // The waiting page has a request open, so the user learns of it at once.
        let standing = front_end.queue.poll(queue_time(run.now), called.id);
        debug_assert!(matches!(standing, UserState::Seated(_)), "{standing:?}");
        let waited_s = f64::from(run.now - run.since(user)) / 1_000.0;
        self.estimates
            .enters(user, Coordinator::cluster_s(run.now), waited_s);
        match self.interrupted.remove(&user) {
            Some(left) => run.resume(user, left),
            None => run.seat(user),
        }
    }

    /// Lets some waiting users ask how much longer they wait.
    fn poll_estimates(&mut self, run: &Run<'_>) {
        let now_s = Coordinator::cluster_s(run.now);
        for user in self.estimates.sample() {
            let front_end = self.front_end_of[user as usize];
            if self.orphans.contains_key(&user) {
                continue;
            }
            if run.stage(user) == Stage::Waiting && front_end != NOWHERE {
                let queue = &mut self.front_ends[usize::from(front_end)].queue;
                let state = queue.peek(queue_time(run.now), self.queue_id_of[user as usize]);
                if let UserState::Waiting(place) = state {
                    self.estimates.polls(user, now_s, place.wait);
                    #[cfg(test)]
                    self.note_figure(run, user, front_end.into(), place.wait);
                }
            } else {
                self.estimates.leaves(user);
            }
        }
    }

    /// Checks the budget against the slots that the queues themselves count as in use.
    fn check_budget(&mut self, run: &Run<'_>) {
        let used: u64 = self
            .front_ends
            .iter()
            .filter(|f| f.is_running)
            .map(|f| f.queue.in_use())
            .sum();
        let out = used.max(self.coordinator.held());
        self.allowed = run.capacity.max(self.allowed.min(out));
        self.max_over = self.max_over.max(used.saturating_sub(self.allowed));
    }

    /// Sends a front-end's next request.
    fn send_next_request(&mut self, run: &mut Run<'_>, index: usize) {
        self.front_ends[index].next_request(run.now);
        self.handle_events(run, index);
        self.send(run, index);
    }

    /// Sends or repeats a front-end's pending request.
    fn send(&mut self, run: &mut Run<'_>, index: usize) {
        let front_end = &self.front_ends[index];
        let Some(pending) = &front_end.pending else {
            return;
        };
        let (seq, bytes) = (pending.seq, pending.call.encoded_len());
        let comes = self.coordinator.send(run, bytes);
        if let Some(comes) = comes.filter(|_| !self.cut_off[front_end.region]) {
            run.set_timer(comes, packed(Tick::Deliver, index, seq));
        }
        let timeout = run.now + run.scenario.front_ends.timeout_ms;
        run.set_timer(timeout, packed(Tick::Timeout, index, seq));
    }

    /// Delivers a request to the coordinator and sends its answer.
    fn deliver(&mut self, run: &mut Run<'_>, index: usize, number: u32) {
        let front_end = &self.front_ends[index];
        let pending = front_end.pending.as_ref();
        let Some(pending) = pending.filter(|pending| number_of(pending.seq) == number) else {
            // A repeated request that has already been answered.
            return;
        };
        if self.cut_off[front_end.region] || run.now < self.coordinator.lost_until {
            return;
        }
        let seq = pending.seq;
        let command = &pending.call.command;
        let Some(mut outcome) = self.coordinator.apply(run.now, command.clone()) else {
            return;
        };
        let directory = self.coordinator.directory(command);
        let (region, known_s) = (
            &run.scenario.region[front_end.region].name,
            front_end.queue.forecast_s(),
        );
        self.coordinator
            .add_forecast(run.now, region, known_s, &mut outcome);
        if let Some(comes) = self.coordinator.send(run, answer_bytes(&outcome)) {
            self.front_ends[index]
                .answers
                .push((seq, outcome, directory));
            run.set_timer(comes, packed(Tick::Answer, index, seq));
        }
    }

    fn report_due(&mut self, run: &mut Run<'_>, index: usize) {
        let report_ms = run.scenario.front_ends.report_ms;
        let front_end = &mut self.front_ends[index];
        if !front_end.is_running {
            return;
        }
        let region_users = &run.users.by_region[front_end.region];
        let length = (run.scenario.to.seconds - run.scenario.from.seconds) * 1_000;
        let over = run.now >= region_users.begins + length;
        if over && front_end.queue.in_use() == 0 && front_end.queue.waiting() == 0 {
            // The region's morning is over and its last user has left.
            front_end.is_running = false;
            return;
        }
        front_end.tick(run.now);
        let stale_ms = STALE_MS.min(run.scenario.front_ends.ttl_ms / 2);
        let pending = front_end.pending.as_ref();
        let stale = pending.is_none_or(|pending| u64::from(run.now - pending.sent) >= stale_ms);
        if front_end.deadline > run.now && front_end.deadline <= run.now + report_ms {
            run.set_timer(front_end.deadline, packed(Tick::LeaseExpires, index, 0));
        }
        run.set_timer(run.now + report_ms, packed(Tick::Report, index, 0));
        self.handle_events(run, index);
        if stale {
            self.send_next_request(run, index);
        }
    }

    /// Kills front-ends of a region, with all their state. Their users go to other front-ends of the region and
    /// show their tokens there. Their slots are free `freed_ms` later, or else when their leases expire.
    fn kill(&mut self, run: &mut Run<'_>, region: usize, count: usize, freed_ms: Option<Ms>) {
        let first = self.of_region[region].start;
        for _ in 0..count.min(self.running[region] - 1) {
            self.running[region] -= 1;
            let killed = first + self.running[region];
            let issuer = self.front_ends[killed].issuer();
            self.front_ends[killed].is_running = false;
            if let Some(freed_ms) = freed_ms {
                run.set_timer(run.now + freed_ms, packed(Tick::Remove, killed, 0));
            }
            for user in run.users.by_region[region].users.clone() {
                if usize::from(self.front_end_of[user as usize]) != killed {
                    continue;
                }
                let start_s = match run.stage(user) {
                    Stage::Waiting => None,
                    Stage::Seated => {
                        if !self.has_gates {
                            self.interrupted.insert(user, run.interrupt(user));
                        }
                        Some(Coordinator::cluster_s(run.now))
                    }
                    Stage::Away | Stage::GaveUp => continue,
                };
                let id = self.queue_id_of[user as usize];
                let shown = ForeignToken {
                    id,
                    issuer,
                    class: run.class(user),
                    second: Coordinator::cluster_s(run.since(user)),
                    start_s,
                };
                self.shown.insert(id, user);
                if self.has_gates {
                    self.orphans.insert(user, shown);
                    continue;
                }
                let chosen = self.choose(run, user);
                self.front_ends[chosen]
                    .queue
                    .claim(queue_time(run.now), shown);
                self.front_end_of[user as usize] = chosen as u16;
            }
        }
    }
}

fn number_of(seq: u64) -> u32 {
    seq as u32 & ((1 << NUMBER_BITS) - 1)
}

/// Number of front-ends in each region: in proportion to its population, at least two.
fn counts(scenario: &Scenario) -> Vec<usize> {
    let shared = by_population(scenario, scenario.front_ends.count.into());
    shared
        .into_iter()
        .map(|count| (count as usize).max(2))
        .collect()
}
