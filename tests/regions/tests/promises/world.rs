//! A pool with its regions, front-ends and users, on a simulated clock.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use check::history::{Census, Record, RegionCount};
use check::{Judged, Violation};
use front_end::fake_network::{Host, Names, Network};
use front_end::gates::Gate;
use front_end::lease::{self, Keeper};
use front_end::queue::{self, Arrival, Event, Queue, UserState};
use quota::limits::{DEFAULT_RECLAIM_AFTER_S, DEFAULT_TTL_MS};
use quota::{
    Change, Class, ClassPriority, Edit, EditRegion, Layer, Mode, Place, Reclaim, RegionSetting,
    RegionSettings, Rules, Set, SetPool, SetRegion, Setting, State, Value,
};
use regions::Portal;

use crate::bookings::{Bookings, CLASSES, User};
use crate::cluster::{Cluster, POOL};
use crate::foreign::{Foreign, Vice};

const TICK_MS: u64 = 200;
pub const NAMES: [&str; 5] = ["bretagne", "corse", "normandie", "occitanie", "reunion"];
const PRIORITIES: [ClassPriority; 3] = [
    ClassPriority::Normal,
    ClassPriority::First,
    ClassPriority::Last,
];
pub const BRETAGNE: usize = 0;
pub const CORSE: usize = 1;
pub const NORMANDIE: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Gate,
    Queue,
    Block,
}

enum Program {
    /// Its host, and the ids of its waiting users.
    Gate(usize, BTreeSet<u64>),
    Foreign(Box<Foreign>),
}

pub struct FrontEnd {
    pub region: usize,
    pub portal: Portal<u64>,
    /// Newcomers fill its users up to this number, within about ten seconds.
    pub crowd: u64,
    program: Program,
}

impl FrontEnd {
    fn has_vice(&self, vice: Vice) -> bool {
        matches!(&self.program, Program::Foreign(it) if it.vice == Some(vice))
    }
}

pub struct World {
    pub net: Network<Cluster>,
    pub front_ends: Vec<FrontEnd>,
    /// The settings, without users.
    pub pool: Census,
    settings: [RegionSettings; NAMES.len()],
    pub now_ms: u64,
    pub stay_ms: Range<u64>,
    history: Vec<Record>,
    pub bookings: Bookings,
    /// Whether it prints each second.
    pub is_verbose: bool,
    random: fastrand::Rng,
}

impl World {
    /// Returns a pool with the default settings and three classes.
    pub fn new(seed: u64, capacity: u64, nominals: &[u64]) -> Self {
        let cluster = Cluster {
            state: State::default(),
            delay_ms: 1..20,
            random: fastrand::Rng::with_seed(!seed),
            reclaimed: Vec::new(),
            follower: None,
        };
        let mut world = Self {
            net: Network::new(cluster, Duration::from_secs(3)),
            front_ends: Vec::new(),
            pool: Census {
                pool: POOL.into(),
                capacity,
                round_ms: 1_000,
                ..Census::default()
            },
            settings: Default::default(),
            now_ms: 0,
            stay_ms: 30_000..90_000,
            history: Vec::new(),
            bookings: Bookings::default(),
            is_verbose: false,
            random: fastrand::Rng::with_seed(seed),
        };
        world.set_rules(DEFAULT_TTL_MS, Rules::default());
        for (region, &nominal) in nominals.iter().enumerate() {
            let name = NAMES[region].into();
            world.pool.regions.push(RegionCount {
                name,
                nominal,
                ..RegionCount::default()
            });
            world.set_region(region, None, 1);
        }
        world
    }

    pub fn configure(&mut self, change: Change) {
        self.net.links.edit(self.now_ms, Edit::Change(change));
    }

    pub fn set(&mut self, region: usize, setting: RegionSetting) {
        self.settings[region].set(setting.clone());
        self.bookings.follow(NAMES[region], &setting);
        self.net.links.edit(
            self.now_ms,
            Edit::Region(EditRegion::new(POOL, NAMES[region], setting)),
        );
    }

    pub fn set_rules(&mut self, ttl_ms: u64, mut rules: Rules) {
        let reclaim_s = rules.reclaim_after_s.unwrap_or(DEFAULT_RECLAIM_AFTER_S);
        (self.pool.ttl_ms, self.pool.reclaim_ms) = (ttl_ms, u64::from(reclaim_s) * 1_000);
        self.pool.shortens = rules.reclaim == Reclaim::Shorten;
        self.configure(Change::SetPool(SetPool {
            name: POOL.into(),
            capacity: self.pool.capacity,
            ttl_ms: Some(ttl_ms),
            drift_ppm: None,
        }));
        let more = CLASSES.into_iter().zip(PRIORITIES).skip(1);
        (rules.classes).extend(more.map(|(name, priority)| Class::new(name, 1, priority)));
        self.configure(Change::SetRules {
            pool: POOL.into(),
            rules,
        });
    }

    pub fn set_region(&mut self, region: usize, ceiling: Option<u64>, weight: u32) {
        self.pool.regions[region].ceiling = ceiling;
        self.configure(Change::SetRegion(SetRegion {
            pool: POOL.into(),
            name: NAMES[region].into(),
            nominal: self.pool.regions[region].nominal,
            ceiling,
            weight,
        }));
    }

    /// Puts regions on a host that the judge knows.
    pub fn add_host(&mut self, regions: Vec<usize>, capacity: u64) {
        let names = Value::Regions(regions.iter().map(|it| NAMES[*it].into()).collect());
        let set = Set::new(
            POOL,
            Place::host(&self.pool.hosts.len().to_string()),
            Layer::Budget,
        );
        let set = set
            .with(Setting::HostCapacity, Some(capacity))
            .with(Setting::HostRegions, names);
        self.net.links.edit(self.now_ms, set.into());
        self.pool
            .hosts
            .push(check::history::Host { capacity, regions });
    }

    pub fn set_mode(&mut self, region: usize, class: Option<&str>, mode: Mode) {
        self.pool.regions[region].hinders_itself = true;
        self.configure(Change::SetMode {
            pool: POOL.into(),
            region: Some(NAMES[region].into()),
            class: class.map(Into::into),
            mode,
            reason: "because".into(),
        });
    }

    /// Starts a front-end, and returns its position.
    pub fn add(&mut self, region: usize, kind: Kind, crowd: u64) -> usize {
        let name = format!("portal-{}", self.front_ends.len());
        let start_ms = self.now_ms + self.random.u64(..1_000);
        let program = if kind == Kind::Gate {
            // The users poll only when they are called.
            let settings = queue::Settings {
                poll_timeout_s: None,
                ..Default::default()
            };
            let mut gate = Gate::new(Queue::new(settings, self.random.u64(..)));
            gate.queue.set_classes(PRIORITIES);
            gate.become_gate(format!("http://{name}"));
            gate.use_fence(Default::default());
            let keeper = Keeper::new(
                lease::Settings {
                    spare: settings.spare,
                    renew_every: None,
                },
                1,
            );
            let host = self.net.hosts.len();
            self.net.hosts.push(Host::new(
                Names::new(POOL, NAMES[region], &name),
                gate,
                keeper,
            ));
            self.net.start(host, Duration::from_millis(start_ms));
            Program::Gate(host, BTreeSet::new())
        } else {
            let mut it = Box::<Foreign>::default();
            (it.name, it.region, it.has_queue) = (name, NAMES[region].into(), kind == Kind::Queue);
            (it.pause_ms, it.next_ms) = (1_000, start_ms);
            Program::Foreign(it)
        };
        let mut portal = Portal::new(self.stay_ms.clone(), self.random.u64(..));
        portal.count.queues = (kind != Kind::Block).into();
        self.front_ends.push(FrontEnd {
            region,
            portal,
            crowd,
            program,
        });
        self.front_ends.len() - 1
    }

    pub fn foreign(&mut self, at: usize) -> Option<&mut Foreign> {
        match &mut self.front_ends[at].program {
            Program::Foreign(it) => Some(it),
            Program::Gate(..) => None,
        }
    }

    /// Lets a block holder renew at another pace.
    pub fn slow_down(&mut self, at: usize, pause_ms: u64) {
        self.foreign(at).unwrap().pause_ms = pause_ms;
        self.pool.round_ms = self.pool.round_ms.max(pause_ms);
    }

    pub fn arrive(&mut self, at: usize, class: u8, users: u64) {
        let (now, it) = (self.net.now(), &mut self.front_ends[at]);
        let (host, waiting) = match &mut it.program {
            Program::Foreign(foreign) => return foreign.arrive(&mut it.portal, self.now_ms, users),
            Program::Gate(host, waiting) => (*host, waiting),
        };
        for _ in 0..users {
            let queue = &mut self.net.hosts[host].gate.queue;
            match queue.arrive(now, class) {
                Arrival::Seated(user) => {
                    let known = User::of(queue, user.id);
                    self.bookings
                        .arrives(NAMES[it.region], at, &known, self.now_ms);
                    self.bookings.enters(NAMES[it.region], &known, self.now_ms);
                    it.portal.arrive(1, 0);
                    it.portal.enter(self.now_ms, 1, user.id);
                }
                Arrival::Waiting(user, _) => {
                    let known = User::of(queue, user.id);
                    self.bookings
                        .arrives(NAMES[it.region], at, &known, self.now_ms);
                    it.portal.arrive(1, 1);
                    waiting.insert(user.id);
                }
                Arrival::Refused(_) => {}
            }
        }
        self.net.wake(host, now);
    }

    /// Lets a gate's waiting users enter the code of a pass.
    pub fn enter_codes(&mut self, at: usize) {
        if let Program::Gate(host, waiting) = &self.front_ends[at].program {
            let (now, queue) = (self.net.now(), &mut self.net.hosts[*host].gate.queue);
            waiting.iter().for_each(|&id| queue.set_class(now, id, 1));
        }
    }

    pub fn run(&mut self, seconds: u64) {
        for _ in 0..seconds * 1_000 / TICK_MS {
            self.now_ms += TICK_MS;
            while self.net.step(Duration::from_millis(self.now_ms)).is_some() {}
            (0..self.front_ends.len()).for_each(|at| self.step(at));
            if self.now_ms.is_multiple_of(1_000) {
                self.net.links.reclaimed.retain(|it| self.now_ms <= it.2);
                let census = self.census();
                if self.is_verbose {
                    self.print(&census);
                }
                let sessions: u64 = census.regions.iter().map(|it| it.sessions).sum();
                assert!(sessions <= census.capacity, "over budget: {census:#?}");
                self.history.push(Record::Census(census));
            }
        }
    }

    fn step(&mut self, at: usize) {
        let (now, it) = (self.net.now(), &mut self.front_ends[at]);
        match &mut it.program {
            Program::Foreign(foreign) => {
                foreign.step(&mut it.portal, &mut self.net.links, self.now_ms)
            }
            Program::Gate(host, waiting) => {
                let gate = &mut self.net.hosts[*host].gate;
                while let Some(id) = it.portal.leave(self.now_ms) {
                    gate.leave(now, id);
                }
                for event in Vec::from_iter(gate.queue.events()) {
                    match event {
                        Event::Called(user) => {
                            if let UserState::Seated(_) = gate.queue.poll(now, user.id) {
                                waiting.remove(&user.id);
                                let known = User::of(&gate.queue, user.id);
                                self.bookings.enters(NAMES[it.region], &known, self.now_ms);
                                it.portal.enter(self.now_ms, 1, user.id);
                            }
                        }
                        Event::Ended(user, _) => it.portal.lose(|&id| id == user.id),
                        _ => {}
                    }
                }
            }
        }
        let missing = it
            .crowd
            .saturating_sub(it.portal.count.sessions + it.portal.count.waiting);
        let ticks = 10_000 / TICK_MS;
        let users = missing.min((it.crowd + self.random.u64(..ticks)) / ticks);
        self.arrive(at, 0, users);
    }

    pub fn census(&self) -> Census {
        let mut census = Census {
            at_ns: self.now_ms * 1_000_000,
            ..self.pool.clone()
        };
        for it in &self.front_ends {
            it.portal.add_to(&mut census.regions[it.region]);
        }
        for (at, region) in census.regions.iter_mut().enumerate() {
            let set = &self.settings[at];
            region.unlent = region
                .nominal
                .saturating_sub(set.lending_limit.unwrap_or(u64::MAX))
                .max(set.booked);
            region.nominal = region.nominal.max(set.booked);
            region.class_slots = self.bookings.unused(NAMES[at]);
            let own = self.front_ends.iter().filter(|it| it.region == at);
            let made_up = own.clone().map(|it| match &it.program {
                Program::Foreign(it) => it.made_up(),
                Program::Gate(..) => 0,
            });
            let reported = region.waiting + made_up.sum::<u64>();
            if let Some(users) = set.new_users_per_minute {
                // A silent queue may be cut off, so the cluster leaves it its part of the rate.
                let dead = own.clone().filter(|it| it.has_vice(Vice::Dead)).count() as u64;
                let all = (own.clone().count() as u64).max(1);
                region.rate = Some(users * (all - dead) / all);
                // Its guarantee waits for its users, and so do the slots for their next minute.
                region.kept_for_rate = reported.min(
                    region
                        .nominal
                        .saturating_sub(region.sessions)
                        .max(users + 1),
                );
            }
            let reclaimed = self
                .net
                .links
                .reclaimed
                .iter()
                .filter(|it| it.0 == region.name);
            region.reclaimed = reclaimed.map(|it| it.1).sum::<u64>();
            // The cluster can't tell such a queue from one that is about to enter.
            if own.clone().any(|it| it.has_vice(Vice::Stalls)) {
                region.withheld += reported;
            }
        }
        census
    }

    fn print(&self, census: &Census) {
        let state = &self.net.links.state;
        print!("{} s", self.now_ms / 1_000);
        for (at, (count, view)) in census.regions.iter().zip(state.regions(POOL)).enumerate() {
            let (mode, held, target) = (view.mode, view.held, view.target);
            print!(
                " | {} of {}, {mode:?}, holds {held}/{target}:",
                count.name, count.nominal
            );
            if let Some(rate) = count.rate {
                print!(" rate {rate}, entered {},", count.entered);
            }
            for it in self.front_ends.iter().filter(|it| it.region == at) {
                let kind = match &it.program {
                    Program::Gate(..) => "gate".into(),
                    Program::Foreign(it) if it.has_queue => {
                        format!("queue{:?}", it.vice.as_slice())
                    }
                    Program::Foreign(it) => format!("block{:?}", it.vice.as_slice()),
                };
                print!(
                    " {kind} {}+{}",
                    it.portal.count.sessions, it.portal.count.waiting
                );
            }
        }
        println!();
    }

    pub fn count(&self, region: usize) -> RegionCount {
        self.census().regions.swap_remove(region)
    }

    pub fn judge(&self, judged: &mut Judged) -> Vec<Violation> {
        check::sharing::check(&self.history, judged)
    }

    /// Also judges the order at the gates. No user may have changed class.
    pub fn judge_with_order(&self, judged: &mut Judged) -> Vec<Violation> {
        let slack_ns = check::Limits::default().order_slack_ns;
        let order = check::admission_order::check(&self.bookings.history, slack_ns, judged);
        [self.judge(judged), order].concat()
    }
}
