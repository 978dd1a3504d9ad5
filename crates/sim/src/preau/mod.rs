//! The `preau` policy: the real state machine and front-end queues on a simulated network.

mod coordinator;
mod estimates;
mod gates;
#[cfg(test)]
mod generated_mornings;
mod lessons;
mod policy;
mod portals;

use std::collections::BTreeMap;
use std::ops::Range;

use front_end::fake_network::{Host, Names, Network};
use front_end::gates::Gate;
use front_end::lease::{self, Keeper};
use front_end::queue::{self, Arrival, Event, ForeignToken, NoEntry, Queue, User, UserState};
use front_end::tokens::Token;

use crate::random::{Draw, rng};
use crate::run::{Run, Stage};
use crate::scenario::{Lending, Scenario};
use crate::users::{Ms, Users, retry_ms};
use coordinator::{Coordinator, POOL, ms_of, time_of};
use estimates::EstimateMeter;
use portals::Swing;

/// Front-ends start this many milliseconds before their region's morning, or as the replay begins.
const BEFORE_MS: Ms = 5_000;
/// Retry delay of a user whose front-end isn't ready yet, in milliseconds.
const AGAIN_MS: Ms = 1_000;
/// Marks a user without a front-end.
const NOWHERE: u16 = u16::MAX;
/// Pages ask for the estimated wait after this many seconds.
const POLL_S: Ms = 10;

#[derive(Debug)]
pub struct Preau {
    /// The coordinator and the front-ends.
    network: Network<Coordinator>,
    /// When the timer for the network's next event fires.
    network_due: Option<Ms>,
    /// For each front-end, the users by their index in its queue.
    users_at: Vec<Vec<u32>>,
    /// The front-ends of each region. Killed ones come last.
    of_region: Vec<Range<usize>>,
    running: Vec<usize>,
    /// Each user's front-end, and their id in its queue.
    front_end_of: Vec<u16>,
    queue_id_of: Vec<u64>,
    /// Users who were admitted after they had silently left, and when. Their slot is kept for a while.
    admitted_absent: BTreeMap<u32, Ms>,
    /// Users by their id, for the front-end that takes them over. Gates can fetch any user.
    shown: BTreeMap<u64, u32>,
    /// Time left in sessions whose front-end was killed, by user.
    interrupted: BTreeMap<u32, Ms>,
    estimates: EstimateMeter,
    lessons: lessons::Timetable,
    random: fastrand::Rng,
    /// Slots that the queues may have in use, and the most that they ever had beyond it.
    allowed: u64,
    max_over: u64,
    /// How the limit of each region moved.
    swings: Vec<Swing>,
    /// Whether the front-ends are gates that act for each other.
    has_gates: bool,
    /// Users who have been at a killed gate, with their tokens.
    orphans: BTreeMap<u32, Token>,
}

/// A timer of this policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tick {
    /// The network has an event.
    Network,
    /// A second has ended.
    Second,
    /// An operator says that this killed front-end has stopped.
    Remove(usize),
}

impl Tick {
    fn packed(self) -> u32 {
        match self {
            Self::Network => 0,
            Self::Second => 1,
            Self::Remove(front_end) => 2 + front_end as u32,
        }
    }

    fn unpacked(of: u32) -> Self {
        match of {
            0 => Self::Network,
            1 => Self::Second,
            _ => Self::Remove(of as usize - 2),
        }
    }
}

impl Preau {
    /// With `gates`, each region has that many gates in place of the scenario's front-ends.
    pub fn new(scenario: &Scenario, seed: u64, gates: Option<u8>) -> Self {
        let same = |gates: u8| vec![gates.into(); scenario.region.len()];
        let counts = gates.map_or_else(|| counts(scenario), same);
        let timeout = time_of(scenario.front_ends.timeout_ms);
        let mut network = Network::new(Coordinator::new(scenario, seed), timeout);
        let mut random = rng(seed, Draw::FrontEnd, 0);
        let mut of_region = Vec::new();
        for (region, count) in scenario.region.iter().zip(counts) {
            let begin = network.hosts.len();
            for i in 1..=count {
                let names = Names::new(POOL, &region.name, &format!("{}-{i}", region.name));
                let mut host = new_host(scenario, names, random.u64(..));
                if gates.is_some() {
                    host.gate
                        .become_gate(format!("http://gate-{}", host.issuer()));
                    host.gate.use_fence(Default::default());
                }
                network.hosts.push(host);
            }
            of_region.push(begin..network.hosts.len());
        }
        Self {
            has_gates: gates.is_some(),
            orphans: BTreeMap::new(),
            running: of_region.iter().map(Range::len).collect(),
            users_at: vec![Vec::new(); network.hosts.len()],
            network,
            network_due: None,
            of_region,
            front_end_of: Vec::new(),
            queue_id_of: Vec::new(),
            admitted_absent: BTreeMap::new(),
            shown: BTreeMap::new(),
            estimates: EstimateMeter::new(0),
            lessons: Default::default(),
            interrupted: BTreeMap::new(),
            random: rng(seed, Draw::Retry, 1),
            allowed: scenario.capacity,
            max_over: 0,
            swings: vec![Swing::default(); scenario.region.len()],
        }
    }

    /// Gives the regions their lending limits and bookings.
    pub fn lending(mut self, scenario: &Scenario, users: &Users, lending: &Lending) -> Self {
        self.network.links.set_lending(scenario, users, lending);
        self
    }

    fn queue(&mut self, front_end: usize) -> &mut Queue {
        &mut self.network.hosts[front_end].gate.queue
    }

    /// Remembers which user has an index in the queue of a front-end.
    fn register(&mut self, front_end: usize, entry: User, user: u32) {
        let (users, index) = (&mut self.users_at[front_end], entry.index as usize);
        if users.len() <= index {
            users.resize(index + 1, u32::MAX);
        }
        users[index] = user;
        self.front_end_of[user as usize] = front_end as u16;
        self.queue_id_of[user as usize] = entry.id;
        if self.has_gates {
            self.shown.insert(entry.id, user);
        }
    }

    /// Handles the network's events up to now.
    fn advance(&mut self, run: &mut Run<'_>) {
        while let Some(front_end) = self.network.step(time_of(run.now)) {
            self.handle_events(run, front_end);
        }
    }

    /// Sets a timer for the network's next event.
    fn arm(&mut self, run: &mut Run<'_>) {
        let Some(due) = self.network.next_event().map(ms_of) else {
            return;
        };
        if self.network_due.is_none_or(|set| due < set) {
            self.network_due = Some(due);
            run.set_timer(due.max(run.now), Tick::Network.packed());
        }
    }

    /// Lets a front-end react to what a user has just done.
    fn changed(&mut self, run: &mut Run<'_>, front_end: usize) {
        self.handle_events(run, front_end);
        self.network.wake(front_end, time_of(run.now));
        self.arm(run);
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
        let (class, now) = (run.class(user), time_of(run.now));
        if let Some(second) = self.queue(chosen).second(now) {
            run.set_arrival_second(user, Coordinator::second_of(second));
        }
        match self.queue(chosen).arrive(now, class) {
            Arrival::Seated(entry) => {
                self.register(chosen, entry, user);
                run.seat(user);
            }
            Arrival::Waiting(entry, place) => {
                self.register(chosen, entry, user);
                if !run.is_bot(user) {
                    self.estimates.arrives(user, place.wait);
                    #[cfg(test)]
                    self.note_figure(run, user, chosen, place.wait);
                }
            }
            Arrival::Refused(why) => {
                debug_assert_eq!(why, NoEntry::NotReady);
                self.front_end_of[user as usize] = NOWHERE;
                return run.turn_away(user, AGAIN_MS);
            }
        }
        self.network.wake(chosen, now);
        self.arm(run);
    }

    /// Removes a user from the queue, or ends their session.
    fn leave(&mut self, run: &mut Run<'_>, user: u32) {
        let index = std::mem::replace(&mut self.front_end_of[user as usize], NOWHERE);
        if self.has_gates {
            self.shown.remove(&self.queue_id_of[user as usize]);
        }
        let index = match self.orphans.remove(&user) {
            Some(token) => self.network.route(self.choose(run, user), &token),
            None => index.into(),
        };
        if let Some(host) = self.network.hosts.get_mut(index).filter(|it| it.is_up()) {
            host.gate
                .leave(time_of(run.now), self.queue_id_of[user as usize]);
            self.changed(run, index);
        }
    }

    /// Handles the events of a front-end's queue.
    fn handle_events(&mut self, run: &mut Run<'_>, index: usize) {
        let mut gone = Vec::new();
        for event in Vec::from_iter(self.queue(index).events()) {
            match event {
                Event::Called(called) if gone.contains(&called.id) => {}
                Event::Called(called) => self.called(run, index, called),
                Event::Ended(ended, _) => {
                    let user = self.users_at[index][ended.index as usize];
                    self.front_end_of[user as usize] = NOWHERE;
                    self.orphans.remove(&user);
                    if run.stage(user) == Stage::Seated {
                        run.lose(user, retry_ms(run.scenario, &mut self.random));
                    }
                }
                Event::Adopted(adopted) => match self.shown.get(&adopted.id) {
                    Some(&user) => self.register(index, adopted, user),
                    // The user has left since, at another gate.
                    None => {
                        self.queue(index).leave(time_of(run.now), adopted.id);
                        gone.push(adopted.id);
                    }
                },
                Event::Notice(..) | Event::Abandoned(_) | Event::Moved(_) => {}
            }
        }
    }

    fn called(&mut self, run: &mut Run<'_>, index: usize, called: User) {
        let user = self.users_at[index][called.index as usize];
        if self.has_gates && run.stage(user) == Stage::Seated {
            // The user was in by a copy until now.
            self.queue(index).poll(time_of(run.now), called.id);
            return;
        }
        if run.stage(user) != Stage::Waiting {
            // The user has left without a message, so the front-end keeps the slot for them.
            self.admitted_absent.insert(user, run.now);
            return;
        }
        // The waiting page has a request open, so the user learns of it at once.
        let standing = self.queue(index).poll(time_of(run.now), called.id);
        debug_assert!(matches!(standing, UserState::Seated(_)), "{standing:?}");
        let waited_s = f64::from(run.now - run.since(user)) / 1_000.0;
        let now_s = Coordinator::cluster_s(run.now);
        if let Some(is_within) = self.estimates.enters(user, now_s, waited_s) {
            let region = &mut run.meter.regions[usize::from(run.users.region[user as usize])];
            region.estimates += 1;
            region.estimates_within_p90 += u64::from(is_within);
        }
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
                let id = self.queue_id_of[user as usize];
                let state = self.queue(front_end.into()).peek(time_of(run.now), id);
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
        let running = self.network.hosts.iter().filter(|host| host.is_up());
        let used: u64 = running.map(|host| host.gate.queue.in_use()).sum();
        let out = used.max(self.network.links.held());
        self.allowed = run.capacity.max(self.allowed.min(out));
        self.max_over = self.max_over.max(used.saturating_sub(self.allowed));
    }

    /// Ends the front-ends of each region whose morning is over, and whose last user has left.
    fn end_mornings(&mut self, run: &Run<'_>) {
        let length = (run.scenario.to.seconds - run.scenario.from.seconds) * 1_000;
        for (front_ends, users) in self.of_region.iter().zip(&run.users.by_region) {
            let mut hosts = self.network.hosts[front_ends.clone()].iter();
            let is_empty = |queue: &Queue| queue.in_use() + queue.waiting() == 0;
            if run.now >= users.begins + length
                && hosts.all(|host| !host.is_up() || is_empty(&host.gate.queue))
            {
                front_ends.clone().for_each(|at| self.network.kill(at));
            }
        }
    }

    /// Kills front-ends of a region, with all their state. Their users go to other front-ends of the region and
    /// show their tokens there. Their slots are free `freed_ms` later, or else when their leases expire.
    fn kill(&mut self, run: &mut Run<'_>, region: usize, count: usize, freed_ms: Option<Ms>) {
        let first = self.of_region[region].start;
        for _ in 0..count.min(self.running[region] - 1) {
            self.running[region] -= 1;
            let killed = first + self.running[region];
            let issuer = self.network.hosts[killed].issuer();
            self.network.kill(killed);
            if let Some(freed_ms) = freed_ms {
                run.set_timer(run.now + freed_ms, Tick::Remove(killed).packed());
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
                    self.orphans.insert(user, gates::token(shown));
                    continue;
                }
                let chosen = self.choose(run, user);
                self.queue(chosen).claim(time_of(run.now), shown);
                self.front_end_of[user as usize] = chosen as u16;
            }
        }
    }
}

/// Returns a front-end that has yet to start.
fn new_host(scenario: &Scenario, names: Names, seed: u64) -> Host {
    // The replay itself reports users who leave silently. Polls from each user every few seconds
    // would be most of its events.
    let settings = queue::Settings {
        poll_timeout_s: None,
        ..queue::Settings::default()
    };
    let mut queue = Queue::new(settings, seed);
    queue.set_classes(scenario.classes().iter().map(|class| class.priority));
    let settings = lease::Settings {
        spare: settings.spare,
        renew_every: Some(time_of(scenario.front_ends.report_ms)),
    };
    Host::new(names, Gate::new(queue), Keeper::new(settings, 1))
}

/// Number of front-ends in each region: in proportion to its population, at least two.
fn counts(scenario: &Scenario) -> Vec<usize> {
    let shared = scenario.by_population(scenario.front_ends.count.into());
    shared
        .into_iter()
        .map(|count| (count as usize).max(2))
        .collect()
}
