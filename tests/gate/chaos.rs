//! Breaks real gates and their links before a full portal, and counts who is let through.
//!
//! In each round, users log out and go on showing their cookie at every gate. Each fault comes
//! alone first. `PREAU_CHAOS_ROUNDS=40` adds rounds with three at once, by `PREAU_CHAOS_SEED`.

use std::collections::BTreeSet;
use std::time::Duration;

use client::queue::BACK_WITHIN_S;
use client::tokens::Kind;
use futures_util::future::join_all;
use rustix::process::Signal;
use testkit::Cluster;
use testkit::network::{Links, Proxies};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::full::{Full, SETTINGS, SLOTS};
use crate::portal::id;
use crate::site::{Site, caller, server};
use crate::user::{BROWSER, IMAGE, User};

/// Users who log out in a round.
const LOGOUTS: usize = 3;
/// Length of a fault: until gates count as out of reach, or until they count as silent.
const SHORT: Duration = Duration::from_secs(4);
const LONG: Duration = Duration::from_secs(14);
/// A health check waits if the gate would pause within this time.
const LONGEST_CHECK: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
pub enum Fault {
    /// No gate reaches this one, which still reaches them.
    Unreachable(usize),
    /// No gate reaches another.
    Split,
    /// No node answers.
    NoCluster,
    Frozen(usize),
    /// The gate is killed, and starts again after the round.
    Killed(usize),
    /// The gate gets SIGTERM, and starts again after the round.
    Stopped(usize),
}

impl Fault {
    pub async fn inject(self, site: &mut Site, links: &Links) {
        match self {
            Self::Unreachable(nth) => cut_ways_to(site, nth, links),
            Self::Split => (0..site.gates().len()).for_each(|nth| cut_ways_to(site, nth, links)),
            Self::NoCluster => (1..=3).for_each(|id| site.cluster.signal(id, Signal::STOP)),
            Self::Frozen(nth) => site.signal_gate(nth, Signal::STOP),
            Self::Killed(nth) => site.kill_gate(nth),
            Self::Stopped(nth) => site.stop_gate(nth).await,
        }
    }

    pub async fn repair(self, site: &mut Site, links: &Links) {
        match self {
            Self::Unreachable(_) | Self::Split => links.heal(),
            Self::NoCluster => (1..=3).for_each(|id| site.cluster.signal(id, Signal::CONT)),
            Self::Frozen(nth) => site.signal_gate(nth, Signal::CONT),
            Self::Killed(nth) | Self::Stopped(nth) => {
                site.spawn_gate(nth);
                site.wait_until_ready(nth).await;
            }
        }
    }

    /// Returns the gate that doesn't run during the fault.
    fn gate(self) -> Option<usize> {
        match self {
            Self::Frozen(nth) | Self::Killed(nth) | Self::Stopped(nth) => Some(nth),
            Self::Unreachable(_) | Self::Split | Self::NoCluster => None,
        }
    }
}

/// Cuts the connections that other gates open to this one.
pub fn cut_ways_to(site: &Site, nth: usize, links: &Links) {
    links.part(
        &Vec::from_iter((0..site.gates().len()).map(caller)),
        &[server(nth)],
    );
}

pub const ROUNDS: [(&[Fault], Duration); 6] = [
    (&[Fault::Unreachable(0)], SHORT),
    (&[Fault::Split], SHORT),
    (&[Fault::Frozen(1)], SHORT),
    (&[Fault::Killed(2)], SHORT),
    (&[Fault::Stopped(0)], SHORT),
    (&[Fault::Split, Fault::NoCluster], LONG),
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: breaks gates for two minutes"]
async fn gates_in_chaos_let_no_more_users_through_than_there_are_slots() {
    let number = |name| std::env::var(name).map_or(0, |text| text.parse().unwrap());
    let mut random = fastrand::Rng::with_seed(number("PREAU_CHAOS_SEED"));
    let mut chaos = Chaos::start().await;
    for (faults, time) in ROUNDS {
        chaos.round(faults, time).await;
    }
    for _ in 0..number("PREAU_CHAOS_ROUNDS") {
        let (cut, at) = (random.usize(..3), random.usize(..3));
        let link = random.choice([Fault::Split, Fault::Unreachable(cut)]);
        let gate = random.choice([Fault::Frozen(at), Fault::Killed(at), Fault::Stopped(at)]);
        let faults = [link, Some(Fault::NoCluster), gate].into_iter().flatten();
        let faults = Vec::from_iter(faults.filter(|_| random.u8(..4) > 0));
        let time = if random.bool() { SHORT } else { LONG };
        chaos.round(&faults, time).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the gates to pause"]
async fn newcomers_who_are_held_while_their_gate_pauses_get_their_tickets() {
    let mut site = Site::prepare(Cluster::start(1).await, "", SETTINGS, 1, 3).await;
    let proxies = Proxies::new(Links::new(1));
    site.start_gates_behind(&proxies).await;
    User::new(site.gate(0).port).get_in().await;
    // With no queue so far, this gate holds newcomers until a node says that no slot is free.
    let port = site.gate(1).port;
    let mut users = vec![User::new(port); 8];
    for user in &mut users {
        assert_eq!(user.get("/", BROWSER).await.unwrap().status, 303);
    }
    Fault::Split.inject(&mut site, &proxies.links).await;
    // The fence then counts from the last renewal, and ends before the gate gives up on the node.
    sleep(Duration::from_secs(2)).await;
    site.cluster.signal(1, Signal::STOP);
    let enter = async |(user, after_s): (&mut User, u64)| {
        sleep(Duration::from_secs(after_s)).await;
        user.get("/preau/enter?to=/", BROWSER).await.unwrap();
        u64::from(user.token.as_deref().and_then(Kind::of) == Some(Kind::Ticket))
    };
    let tickets = join_all(users.iter_mut().zip(4..).map(enter)).await;
    assert_eq!(
        ready_ports(&[port]).await,
        [0; 0],
        "the gate has not paused"
    );
    let places = site.metric_at(1, "queue_users").await;
    assert_eq!(places, Some(tickets.iter().sum()), "{tickets:?}");
    assert_ne!(places, Some(0));
}

struct Chaos {
    full: Full,
    /// The way by which the other gates reach each gate.
    proxies: Proxies,
    /// Users with the cookie that they had before their logout.
    gone: Vec<User>,
    /// Gates that are running.
    up: BTreeSet<usize>,
    /// Sessions that were let through in the last count.
    last: BTreeSet<u64>,
}

impl Chaos {
    async fn start() -> Self {
        let mut site = Site::prepare(Cluster::start(3).await, "", SETTINGS, SLOTS, 3).await;
        let proxies = Proxies::new(Links::new(1));
        site.start_gates_behind(&proxies).await;
        Self {
            full: Full::at(site).await,
            proxies,
            gone: Vec::new(),
            up: BTreeSet::from([0, 1, 2]),
            last: BTreeSet::new(),
        }
    }

    async fn round(&mut self, faults: &[Fault], time: Duration) {
        println!("{faults:?} for {time:?}");
        // The copies have the sessions that began last.
        sleep(Duration::from_millis(500)).await;
        for &fault in faults {
            fault.inject(&mut self.full.site, &self.proxies.links).await;
            self.up.retain(|&nth| Some(nth) != fault.gate());
        }
        let (end, ports) = (Instant::now() + time, self.ports());
        // The last count can outlast a short fault by seconds, in which a gate may step aside.
        let asked = ports.clone();
        let ready = tokio::spawn(async move {
            // A slow answer must not count as a missing fence, so this check begins early.
            if time == LONG {
                sleep_until(end - LONGEST_CHECK).await;
                return ready_ports(&asked).await.len();
            }
            sleep_until(end).await;
            let answers = join_all(asked.into_iter().map(has_given_up)).await;
            answers.into_iter().filter(|&it| !it).count()
        });
        let leaving = Vec::from_iter(self.full.seated.drain(..LOGOUTS));
        let logouts = leaving.iter().zip(ports.iter().cycle());
        let failed = join_all(logouts.map(|(user, &port)| try_to_leave(user.clone(), port))).await;
        self.gone = leaving;
        while Instant::now() < end {
            self.count().await;
        }
        let ready = ready.await.unwrap();
        match faults {
            [_] if time == SHORT => assert_eq!(ready, ports.len(), "a gate has given up early"),
            [Fault::Split, Fault::NoCluster] if time == LONG => assert_eq!(ready, 0, "no fence"),
            _ => {}
        }
        for &fault in faults {
            fault.repair(&mut self.full.site, &self.proxies.links).await;
            self.up.extend(fault.gate());
        }
        // Only a gate that has restarted without any copy of its seats keeps slots for their users.
        let kept_s = if faults.len() > 2 { BACK_WITHIN_S } else { 0 };
        let within = Duration::from_secs(30 + u64::from(kept_s));
        self.refill(within, failed.into_iter().flatten().collect())
            .await;
    }

    fn ports(&self) -> Vec<u16> {
        Vec::from_iter(self.up.iter().map(|&nth| self.full.site.gate(nth).port))
    }

    /// Lets every user try every gate, and checks the budget. No gate to which a balancer would
    /// send seated users may refuse them.
    async fn count(&mut self) {
        let ports = self.ports();
        let was_ready = ready_ports(&ports).await;
        let Full {
            seated, waiting, ..
        } = &mut self.full;
        let polls = waiting.iter_mut().zip(ports.iter().cycle());
        join_all(polls.map(|(user, &port)| user.at(port).state())).await;
        let users = seated.iter().chain(&*waiting).chain(&self.gone);
        let tries = users.flat_map(|user| ports.iter().map(|&port| session(user.clone(), port)));
        let sessions = join_all(tries).await;
        let ready = ready_ports(&ports).await;
        let is_ready = |port| was_ready.contains(port) && ready.contains(port);
        let kind = |user: &User| user.token.as_deref().and_then(Kind::of);
        let tries = self
            .full
            .seated
            .iter()
            .flat_map(|user| ports.iter().map(|it| (kind(user), it)));
        let refused = tries
            .zip(&sessions)
            .filter(|((_, port), session)| session.is_none() && is_ready(port));
        let refused = Vec::from_iter(refused.map(|(tried, _)| tried));
        assert_eq!(
            refused,
            [],
            "tokens of seated users were refused at these ports"
        );
        // A count takes time. Sessions that are in two of them were open at the same moment.
        let last = std::mem::replace(&mut self.last, sessions.into_iter().flatten().collect());
        let users = self.last.intersection(&last).count();
        assert!(
            users <= SLOTS,
            "over budget: {users} users on {SLOTS} slots"
        );
        sleep(Duration::from_millis(200)).await;
    }

    /// Waits until waiting users have the slots of those who have left, so that no slot is stuck.
    /// Only the users who were told that their logout has `failed` repeat it.
    async fn refill(&mut self, within: Duration, mut failed: Vec<User>) {
        for nth in 0..3 {
            self.full.wait_for_peers(nth, 2).await;
            self.full.site.wait_until_ready(nth).await;
        }
        let (end, port) = (Instant::now() + within, self.ports()[0]);
        loop {
            let again = join_all(failed.into_iter().map(|it| try_to_leave(it, port))).await;
            failed = again.into_iter().flatten().collect();
            self.count().await;
            let is_in = |user: &mut User| self.last.contains(&id(user.token.as_deref().unwrap()));
            let entered = Vec::from_iter(self.full.waiting.extract_if(.., is_in));
            self.full.seated.extend(entered);
            if self.full.seated.len() >= SLOTS {
                break;
            }
            let seated = self.full.seated.len();
            if Instant::now() >= end {
                let (failed, slots) = (failed.len(), self.describe_slots().await);
                panic!("slots are stuck: {seated} are in use, {failed} logouts fail, {slots}");
            }
        }
        assert_eq!(self.full.seated.len(), SLOTS, "over budget");
        self.gone.clear();
        let newcomers = (self.full.waiting.len()..SLOTS).map(|_| newcomer(port));
        self.full.waiting.extend(join_all(newcomers).await);
    }

    /// Tells a lost logout from a slot that is held back, kept for a turn, or never granted.
    async fn describe_slots(&self) -> String {
        let (passing, waiting) = (self.last.len(), self.full.waiting.len());
        let mut text = format!("{passing} sessions pass, {waiting} users wait");
        for name in ["slots", "in_use_slots", "held_slots", "queue_users"] {
            let values = join_all((0..3).map(|nth| self.full.site.metric_at(nth, name))).await;
            text = format!("{text}\n{name}: {values:?}");
        }
        text
    }
}

/// If a health check waits, its answer is about a longer fault.
async fn has_given_up(port: u16) -> bool {
    let ready = timeout(Duration::from_millis(300), ready_ports(&[port])).await;
    ready.is_ok_and(|ports| ports.is_empty())
}

async fn ready_ports(ports: &[u16]) -> Vec<u16> {
    let check = async |port| {
        let answer = User::new(port).get("/preau/ready", &[]).await.unwrap();
        (answer.status == 200).then_some(port)
    };
    let ports = join_all(ports.iter().copied().map(check)).await;
    ports.into_iter().flatten().collect()
}

/// Returns the user unless the gate confirms their logout.
async fn try_to_leave(mut user: User, port: u16) -> Option<User> {
    let answer = user.at(port).try_to_leave().await;
    (!answer.header("location").contains("left=")).then_some(user)
}

/// Returns the id of a user's session if a gate lets them through to the portal.
async fn session(mut user: User, port: u16) -> Option<u64> {
    let answer = user.at(port).get("/logo.png", IMAGE).await.unwrap();
    (answer.status == 200).then(|| id(user.token.as_deref().unwrap()))
}

async fn newcomer(port: u16) -> User {
    let mut user = User::new(port);
    user.queue().await;
    user
}
