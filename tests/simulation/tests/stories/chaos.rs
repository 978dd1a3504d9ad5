//! Breaks gates and their links before a full portal, and counts who is let through.
//!
//! In each round, users log out and go on showing their cookie at every gate. Each fault comes
//! alone, and then up to three at once.

use std::collections::BTreeSet;
use std::time::Duration;

use client::queue::BACK_WITHIN_S;
use client::tokens::Kind;
use futures_util::future::join_all;
use simulation::country::{Country, net, pass, stories, story};
use testkit::full::{SLOTS, Users};
use testkit::site::HIGH_RATES;
use testkit::user::{BROWSER, IMAGE, User};
use tokio::time::sleep;
use tokio::time::{Instant, sleep_until, timeout};

use crate::crowds::full;

/// Users who log out in a round.
const LOGOUTS: usize = 3;
/// Length of a fault: until gates count as out of reach, or until they count as silent.
const SHORT: Duration = Duration::from_secs(4);
const LONG: Duration = Duration::from_secs(14);
/// A health check waits if the gate would pause within this time.
const LONGEST_CHECK: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
enum Fault {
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
    async fn inject(self, country: &Country) {
        match self {
            Self::Unreachable(nth) => country.block_calls_to(nth),
            Self::Split => (0..3).for_each(|nth| country.block_calls_to(nth)),
            Self::NoCluster => country.cluster.set_frozen(true),
            Self::Frozen(nth) => country.gate(nth).set_frozen(true),
            Self::Killed(nth) => country.gate(nth).kill(),
            Self::Stopped(nth) => country.gate(nth).stop().await,
        }
    }

    async fn repair(self, country: &Country) {
        match self {
            Self::Unreachable(_) | Self::Split => net().mend(),
            Self::NoCluster => country.cluster.set_frozen(false),
            Self::Frozen(nth) => country.gate(nth).set_frozen(false),
            Self::Killed(nth) | Self::Stopped(nth) => {
                country.gate(nth).start();
                country.gate(nth).wait_until_ready().await;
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

const ROUNDS: [(&[Fault], Duration); 6] = [
    (&[Fault::Unreachable(0)], SHORT),
    (&[Fault::Split], SHORT),
    (&[Fault::Frozen(1)], SHORT),
    (&[Fault::Killed(2)], SHORT),
    (&[Fault::Stopped(0)], SHORT),
    (&[Fault::Split, Fault::NoCluster], LONG),
];

#[test]
#[ignore = "long: several busy machines"]
fn gates_in_chaos_let_no_more_users_through_than_there_are_slots() {
    story(async || {
        let mut chaos = Chaos::start().await;
        for (faults, time) in ROUNDS {
            chaos.round(faults, time).await;
        }
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn three_faults_at_once_let_no_more_users_through_than_there_are_slots() {
    stories(0..1, async |seed| {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut chaos = Chaos::start().await;
        for _ in 0..2 {
            let (cut, at) = (random.usize(..3), random.usize(..3));
            let link = random.choice([Fault::Split, Fault::Unreachable(cut)]);
            let gate = random.choice([Fault::Frozen(at), Fault::Killed(at), Fault::Stopped(at)]);
            let faults = [link, Some(Fault::NoCluster), gate].into_iter().flatten();
            let faults = Vec::from_iter(faults.filter(|_| random.u8(..4) > 0));
            let time = if random.bool() { SHORT } else { LONG };
            chaos.round(&faults, time).await;
        }
    });
}

#[test]
fn newcomers_who_are_held_while_their_gate_pauses_get_their_tickets() {
    story(async || {
        let country = Country::with_slots(1).gates(3).start().await;
        country.gate(0).user().get_in().await;
        // With no queue so far, this gate holds newcomers until a node says that no slot is free.
        let gate = country.gate(1);
        let mut users = gate.users::<8>();
        for user in &mut users {
            assert_eq!(user.status("/", BROWSER).await, 303);
        }
        Fault::Split.inject(&country).await;
        // The fence then counts from the last renewal, and ends before the gate gives up on the node.
        pass(2).await;
        Fault::NoCluster.inject(&country).await;
        let enter = async |(user, after_s): (&mut User, u64)| {
            pass(after_s).await;
            user.open("/preau/enter?to=/").await;
            u64::from(user.kind() == Some(Kind::Ticket))
        };
        let tickets = join_all(users.iter_mut().zip(4..).map(enter)).await;
        assert_eq!(
            ready_ports(&[gate.port()]).await,
            [0; 0],
            "the gate has not paused"
        );
        let places = gate.metric("queue_users").await;
        assert_eq!(places, Some(tickets.iter().sum()), "{tickets:?}");
        assert_ne!(places, Some(0));
    });
}

struct Chaos {
    country: Country,
    users: Users,
    /// Users with the cookie that they had before their logout.
    gone: Vec<User>,
    /// Gates that are running.
    up: BTreeSet<usize>,
    /// Sessions that were let through in the last count.
    last: BTreeSet<u64>,
}

impl Chaos {
    async fn start() -> Self {
        let country = Country::with_slots(SLOTS)
            .nodes(3)
            .gates(3)
            .settings(HIGH_RATES)
            .start()
            .await;
        Self {
            users: full(&country).await,
            country,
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
            fault.inject(&self.country).await;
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
        let leaving = Vec::from_iter(self.users.seated.drain(..LOGOUTS));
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
            fault.repair(&self.country).await;
            self.up.extend(fault.gate());
        }
        // Only a gate that has restarted without any copy of its seats keeps slots for their users.
        let kept_s = if faults.len() > 2 { BACK_WITHIN_S } else { 0 };
        let within = Duration::from_secs(30 + u64::from(kept_s));
        self.refill(within, failed.into_iter().flatten().collect())
            .await;
    }

    fn ports(&self) -> Vec<u16> {
        Vec::from_iter(self.up.iter().map(|&nth| self.country.gate(nth).port()))
    }

    /// Lets every user try every gate, and checks the budget. No gate to which a balancer would
    /// send seated users may refuse them.
    async fn count(&mut self) {
        let ports = self.ports();
        let was_ready = ready_ports(&ports).await;
        let Users {
            seated, waiting, ..
        } = &mut self.users;
        let polls = waiting.iter_mut().zip(ports.iter().cycle());
        join_all(polls.map(|(user, &port)| user.at(port).state())).await;
        let users = seated.iter().chain(&*waiting).chain(&self.gone);
        let tries = users.flat_map(|user| ports.iter().map(|&port| session(user.clone(), port)));
        let sessions = join_all(tries).await;
        let ready = ready_ports(&ports).await;
        let is_ready = |port| was_ready.contains(port) && ready.contains(port);
        let tries = self
            .users
            .seated
            .iter()
            .flat_map(|user| ports.iter().map(|it| (user.kind(), it)));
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
        pass(1).await;
    }

    /// Waits until waiting users have the slots of those who have left, so that no slot is stuck.
    /// Only the users who were told that their logout has `failed` repeat it.
    async fn refill(&mut self, within: Duration, mut failed: Vec<User>) {
        self.country.wait_until_met().await;
        let (end, port) = (Instant::now() + within, self.ports()[0]);
        loop {
            let again = join_all(failed.into_iter().map(|it| try_to_leave(it, port))).await;
            failed = again.into_iter().flatten().collect();
            self.count().await;
            let is_in = |user: &mut User| self.last.contains(&user.id());
            let entered = Vec::from_iter(self.users.waiting.extract_if(.., is_in));
            self.users.seated.extend(entered);
            if self.users.seated.len() >= SLOTS {
                break;
            }
            let seated = self.users.seated.len();
            if Instant::now() >= end {
                let (failed, slots) = (failed.len(), self.describe_slots().await);
                panic!("slots are stuck: {seated} are in use, {failed} logouts fail, {slots}");
            }
        }
        assert_eq!(self.users.seated.len(), SLOTS, "over budget");
        self.gone.clear();
        let newcomers = (self.users.waiting.len()..SLOTS).map(|_| newcomer(port));
        self.users.waiting.extend(join_all(newcomers).await);
    }

    /// Tells a lost logout from a slot that is held back, kept for a turn, or never granted.
    async fn describe_slots(&self) -> String {
        let (passing, waiting) = (self.last.len(), self.users.waiting.len());
        let mut text = format!("{passing} sessions pass, {waiting} users wait");
        for name in ["slots", "in_use_slots", "held_slots", "queue_users"] {
            let values = self.country.metrics(name).await;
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
    (answer.status == 200).then(|| user.id())
}

async fn newcomer(port: u16) -> User {
    let mut user = User::new(port);
    user.queue().await;
    user
}
