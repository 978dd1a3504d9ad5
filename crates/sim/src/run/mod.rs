//! Runs a scenario: the clock, the users and the faults. A [`Policy`] decides which users are admitted.

mod user;

use crate::event_queue::{Event, EventQueue, Kind};
use crate::meter::Meter;
use crate::pages::{PortalFigures, Portals};
use crate::scenario::{Fault, Scenario};
use crate::users::{self, Ms, Users};

/// State of a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Stage {
    /// Has not arrived yet, or has left.
    Away,
    /// Waits to be admitted.
    Waiting,
    /// Has a session.
    Seated,
    /// Has given up.
    GaveUp,
}

/// Decides which users are admitted.
pub trait Policy {
    /// Called once before the first event.
    fn begin(&mut self, _run: &mut Run<'_>) {}
    /// A user has arrived, or has come back after a lost session. The policy may admit them at once.
    fn arrive(&mut self, run: &mut Run<'_>, user: u32);
    /// A user tries again after [`Run::turn_away`].
    fn retry(&mut self, _run: &mut Run<'_>, _user: u32) {}
    /// A session has ended and its seat is free.
    fn ended(&mut self, run: &mut Run<'_>, user: u32);
    /// A waiting user has given up. `says_so` is false if their page sent no message.
    fn gave_up(&mut self, _run: &mut Run<'_>, _user: u32, _says_so: bool) {}
    /// The timer that [`Run::falls_silent`] set has fired: the policy may notice that the user has left.
    fn silent(&mut self, _run: &mut Run<'_>, _user: u32) {}
    /// A timer that [`Run::set_timer`] set has fired.
    fn tick(&mut self, _run: &mut Run<'_>, _id: u32) {}
    /// A fault begins or ends. The pool's capacity has already changed.
    fn fault(&mut self, _run: &mut Run<'_>, _fault: &Fault, _begins: bool) {}
    /// Slots that are handed out, if the policy hands out more than the seats in use.
    fn handed_out(&self) -> u64 {
        0
    }
    /// Returns the policy's own figures at the end of the run.
    fn end(&mut self, _run: &Run<'_>) -> PolicyResults {
        PolicyResults::default()
    }
}

/// Results that only some policies have.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct PolicyResults {
    /// Messages between front-ends and the coordinator, both ways.
    pub messages: u64,
    /// Size of these messages in bytes.
    pub bytes: u64,
    /// Most slots ever in use beyond the budget, by the policy's own count.
    pub max_over_budget: u64,
    /// Accuracy of the estimated waits.
    pub estimates: Option<Estimates>,
    /// How the portals did, if the scenario has pages.
    pub portals: Vec<PortalFigures>,
}

/// Accuracy of the estimated waits.
#[derive(Debug, Clone, Copy, PartialEq, serde::Serialize)]
pub struct Estimates {
    /// Users who got an estimate on arrival and were admitted.
    pub made: u64,
    /// Share of these users who waited no longer than the estimated median.
    pub within_p50: f64,
    /// Share of these users who waited no longer than the estimated 90th percentile.
    pub within_p90: f64,
    /// Median error in per cent of the actual wait: |waited - p50| / waited.
    pub error_percent: f64,
    /// The same for the estimates that waiting users got later.
    pub later_error_percent: f64,
    /// Share of polls at which the expected end of a user's wait moved later by more than a minute and a fifth of the
    /// remaining wait.
    pub jumps: f64,
}

/// A run in progress.
#[derive(Debug)]
pub struct Run<'a> {
    pub scenario: &'a Scenario,
    /// Seed of all random numbers.
    pub seed: u64,
    /// Current replay time.
    pub now: Ms,
    /// Sessions that the pool can carry now.
    pub capacity: u64,
    pub users: &'a Users,
    /// Counters of the run.
    pub meter: Meter,
    /// Events processed so far.
    pub events: u64,
    /// Admitted users in order, and when. Only scripted runs record this.
    pub admissions: Vec<(u32, Ms)>,
    stage: Vec<Stage>,
    /// When each user arrived, or came back after a lost session.
    since: Vec<Ms>,
    /// When a waiting user gives up, or when a seated user's session ends.
    due: Vec<Ms>,
    had_a_seat: Vec<u64>,
    event_queue: EventQueue,
    faults: Vec<(Fault, bool)>,
    /// Portals that slow down with too many sessions, if the scenario has pages.
    pub portals: Option<Portals>,
}

impl<'a> Run<'a> {
    pub fn new(scenario: &'a Scenario, seed: u64, users: &'a Users) -> Self {
        let mut run = Self {
            scenario,
            seed,
            now: 0,
            capacity: scenario.capacity,
            users,
            meter: Meter::new(scenario, users),
            events: 0,
            admissions: Vec::new(),
            stage: vec![Stage::Away; users.len()],
            since: users.arrival.clone(),
            due: vec![0; users.len()],
            had_a_seat: vec![0; users.len().div_ceil(64)],
            event_queue: EventQueue::new(users.ends),
            faults: Vec::new(),
            portals: Portals::new(scenario, seed, users.len()),
        };
        for fault in &scenario.fault {
            match fault {
                Fault::LeaderLost { at, for_s } => {
                    let at = users::ms_of(scenario, at.seconds);
                    run.put_fault(at, fault, true);
                    run.put_fault(at + (for_s * 1_000.0) as Ms, fault, false);
                }
                Fault::RegionCutOff { from, to, .. } | Fault::ClassClosed { from, to, .. } => {
                    run.put_fault(users::ms_of(scenario, from.seconds), fault, true);
                    run.put_fault(users::ms_of(scenario, to.seconds), fault, false);
                }
                // The portals follow these by themselves.
                Fault::PortalSlows { .. } => {}
                Fault::Capacity { at, .. } | Fault::FrontEndsKilled { at, .. } => {
                    run.put_fault(users::ms_of(scenario, at.seconds), fault, true);
                }
            }
        }
        run
    }

    fn put_fault(&mut self, at: Ms, fault: &Fault, begins: bool) {
        self.event_queue
            .push(at, Kind::Fault, self.faults.len() as u32);
        self.faults.push((fault.clone(), begins));
    }

    /// Runs to the end. After each second, `progress` gets the seconds replayed and their total.
    pub fn execute(
        &mut self,
        policy: &mut dyn Policy,
        progress: &mut dyn FnMut(u64, u64),
    ) -> PolicyResults {
        policy.begin(self);
        let seconds = (self.users.ends / 1_000) as usize;
        let mut next: Vec<u32> = self.users.by_region.iter().map(|p| p.users.start).collect();
        for second in 0..seconds {
            let over = (second as Ms + 1) * 1_000;
            let users = self.users;
            for (next, region) in next.iter_mut().zip(&users.by_region) {
                while *next < region.users.end && users.arrival[*next as usize] < over {
                    let at = users.arrival[*next as usize];
                    self.event_queue.push(at, Kind::Arrive, *next);
                    *next += 1;
                }
            }
            self.event_queue.advance_to(second);
            while let Some(event) = self.event_queue.pop() {
                self.handle(policy, event);
            }
            self.now = over;
            self.meter
                .second(self.scenario, over, self.capacity, policy.handed_out());
            progress(second as u64 + 1, seconds as u64);
        }
        policy.end(self)
    }

    fn handle(&mut self, policy: &mut dyn Policy, event: Event) {
        self.now = event.at;
        self.events += 1;
        let user = event.id;
        let index = user as usize;
        match event.kind {
            Kind::Arrive => {
                self.wait(user);
                if self.now >= self.patience_ends(user) {
                    // The user is back after a lost session, but their patience has run out meanwhile.
                    self.give_up(policy, user);
                } else {
                    policy.arrive(self, user);
                }
            }
            Kind::End => {
                if self.stage[index] == Stage::Seated
                    && self.due[index] == self.now
                    && !self.goes_on(user)
                {
                    self.finish(user);
                    policy.ended(self, user);
                }
            }
            Kind::GiveUp => {
                if self.stage[index] == Stage::Waiting && self.due[index] == self.now {
                    self.give_up(policy, user);
                }
            }
            Kind::Retry => {
                if self.stage[index] == Stage::Waiting {
                    policy.retry(self, user);
                }
            }
            Kind::Timer => policy.tick(self, event.id),
            Kind::Silent => policy.silent(self, user),
            Kind::Fault => {
                let (fault, begins) = self.faults[index].clone();
                if let Fault::Capacity { capacity, .. } = fault {
                    self.capacity = capacity;
                    self.meter.set_capacity(capacity, policy.handed_out());
                }
                if let Fault::ClassClosed { class, region, .. } = &fault {
                    self.close_class(class, region.as_deref(), begins);
                }
                policy.fault(self, &fault, begins);
            }
        }
    }

    fn close_class(&mut self, class: &str, region: Option<&str>, is_closed: bool) {
        let classes = self.scenario.classes();
        let Some(class) = classes.iter().position(|known| known.name == class) else {
            return;
        };
        let regions = self.scenario.region.iter().enumerate();
        let regions = regions.filter(|(_, known)| region.is_none_or(|name| known.name == name));
        for (at, _) in regions {
            self.meter.set_closed(at, class as u8, is_closed, self.now);
        }
    }

    fn give_up(&mut self, policy: &mut dyn Policy, user: u32) {
        self.stage[user as usize] = Stage::GaveUp;
        let (region, class, since) = (self.region(user), self.class(user), self.since(user));
        self.meter.gives_up(region, class, since, self.now);
        let (_, says_so) = users::patience(self.scenario, self.seed, user);
        policy.gave_up(self, user, says_so);
    }

    /// When a user gives up. Being turned away or losing a session doesn't extend it. Bots and scripted
    /// users never give up.
    fn patience_ends(&self, user: u32) -> Ms {
        if self.is_bot(user) || self.users.script.is_some() {
            return Ms::MAX;
        }
        let (patience, _) = users::patience(self.scenario, self.seed, user);
        self.users.arrival[user as usize].saturating_add(patience)
    }

    /// Sets a timer that calls [`Policy::tick`].
    pub fn set_timer(&mut self, at: Ms, id: u32) {
        self.event_queue.push(at, Kind::Timer, id);
    }
}
