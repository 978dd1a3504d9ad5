//! A region gets over the loss of gates without an operator.
//!
//! The gates have the shipped lease and settings, and the portal is full. HAProxy only asks them, so
//! that the portal can count users whose WebSockets survive a gate.
//! `--no-capture` prints what the portal has counted for each fault.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use testkit::Cluster;
use testkit::network::{Links, Proxies};
use tokio::time::{sleep, timeout};

use crate::chaos::cut_ways_to;
use crate::connected_portal::{PORTAL, settings};
use crate::full::SETTINGS;
use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::{Site, caller, server};
use crate::turnover::{EVERY, Turnover, Visits, queue};
use crate::user::User;

const SLOTS: usize = 24;
const USERS: u64 = 48;
/// Longest time without an admission, and until the portal is as full as before.
const GOES_ON_WITHIN: Duration = Duration::from_secs(20);
const FULL_WITHIN: Duration = Duration::from_secs(60);
/// Period for which the portal's users are averaged.
const WINDOW: Duration = Duration::from_secs(6);
/// Longer than a promise and than a visit: by then, a stall has emptied the portal.
const OUTLASTS_PROMISE: Duration = Duration::from_secs(13);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 20 s"]
async fn three_gates_get_over_one_that_dies_or_is_replaced() {
    let Some(mut region) = Region::start(3).await else {
        return;
    };
    let began = Instant::now();
    region.site.kill_gate(0);
    region.check_recovery("killed", began).await;
    let audit = region.site.cluster.try_json(&["audit", "--since", "1h"]);
    assert!(audit.unwrap().to_string().contains("gate-0"));
    region.start_gate(0).await;

    let began = Instant::now();
    region.site.kill_gate(1);
    region.replace_gate(1, "gate-1");
    region.check_recovery("replaced, same name", began).await;

    let began = Instant::now();
    region.site.kill_gate(2);
    region.replace_gate(2, "gate-new");
    region.check_recovery("replaced, new name", began).await;

    let began = Instant::now();
    region.site.signal_gate(0, Signal::STOP);
    region.users.haunt(Some(region.site.gate(0).port));
    region.check_recovery("frozen", began).await;
    let began = Instant::now();
    region.site.signal_gate(0, Signal::CONT);
    region.site.wait_until_ready(0).await;
    region.check_recovery("woken", began).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 20 s"]
async fn three_gates_get_over_one_that_is_cut_off() {
    let Some(mut region) = Region::start(3).await else {
        return;
    };
    let began = Instant::now();
    region.cut_from_peers(1);
    region.check_recovery("cut from its peers", began).await;
    region.check_unready(1, "reach each other").await;
    region.heal().await;

    // This user's WebSocket goes through the gate itself.
    let mut user = User::new(region.site.gate(2).port);
    let seated = timeout(FULL_WITHIN, queue(&mut user, u64::MAX)).await;
    assert_eq!(seated, Ok(Ok(())));
    let mut socket = user.socket().await.unwrap();
    socket.check_echo("before the cut").await;
    let began = Instant::now();
    region.cut_from_peers(2);
    region.proxies.links.part(&[caller(2)], &[1, 2, 3]);
    region.users.haunt(Some(region.site.gate(2).port));
    socket.wait_until_closed().await;
    assert!(began.elapsed() < OUTLASTS_PROMISE);
    user.at(region.balancer.port).leave().await;
    region.check_recovery("cut from all but users", began).await;
    region.check_unready(2, "lets no user through").await;
    region.heal().await;

    region.set_outage(true);
    sleep(WINDOW).await;
    region.site.kill_gate(0);
    sleep(OUTLASTS_PROMISE).await;
    assert_eq!(region.users.take_harm(), (vec![], vec![]));
    region.set_outage(false);
    let returned = Instant::now();
    let full = region.check_recovery("killed in an outage", returned).await;
    assert!(full < Duration::from_secs(30));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 20 s"]
async fn all_users_stay_in_when_gates_get_other_keys_or_stop_together() {
    let Some(mut region) = Region::start(4).await else {
        return;
    };
    region.site.stop_gate(3).await;
    region.site.give_other_keys(3);
    let began = Instant::now();
    region.site.spawn_gate(3);
    region.check_recovery("other keys", began).await;
    region.check_unready(3, "refuses this gate's keys").await;
    region.site.stop_gate(3).await;

    for _ in 0..2 {
        region.users.set_held(true);
        region.wait_until_all_slots_are_used(Instant::now()).await;
        region.site.stop_gates(&[0, 1, 2]).await;
        (0..3).for_each(|nth| region.site.spawn_gate(nth));
        for nth in 0..3 {
            region.site.wait_until_ready(nth).await;
        }
        region.wait_until_all_slots_are_used(Instant::now()).await;
        // Requests have failed while no gate was running.
        assert_eq!(region.users.take_harm().1, [""; 0]);
        region.users.set_held(false);
        sleep(WINDOW).await;
    }
    region.check_recovery("all restarted", Instant::now()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 20 s"]
async fn last_of_two_gates_goes_on_with_the_cluster_or_without() {
    let Some(mut region) = Region::start(2).await else {
        return;
    };
    let began = Instant::now();
    region.site.kill_gate(0);
    region.check_recovery("one of two killed", began).await;
    region.start_gate(0).await;

    // First the cluster goes, and then the other gate.
    region.users.set_held(true);
    region.wait_until_all_slots_are_used(Instant::now()).await;
    region.set_outage(true);
    sleep(WINDOW).await;
    region.site.kill_gate(1);
    sleep(OUTLASTS_PROMISE).await;
    region.wait_until_all_slots_are_used(Instant::now()).await;
    assert_eq!(region.users.take_harm(), (vec![], vec![]));
    region.set_outage(false);
    // The cluster can't tell whether the killed gate goes on alone in the same way.
    let finding = "Gate \"gate-1\" of normandie (ent) has not reported";
    region.site.cluster.wait_for_finding(finding).await;
    region.users.set_held(false);
    let began = Instant::now();
    region.start_gate(1).await;
    region.check_recovery("one of two is back", began).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the fault takes 20 s"]
async fn five_gates_get_over_two_that_die_together() {
    let Some(mut region) = Region::start(5).await else {
        return;
    };
    let began = Instant::now();
    region.site.kill_gate(0);
    region.site.kill_gate(3);
    region.check_recovery("two of five killed", began).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: each fault takes 40 s"]
async fn users_of_all_gates_take_turns_without_the_cluster() {
    let Some(mut region) = Region::start(3).await else {
        return;
    };
    // The last gate then has no slot, and no slot is on its way between gates.
    region.users.set_held(true);
    region.site.stop_gate(2).await;
    region.wait_until_all_slots_are_used(Instant::now()).await;
    region.start_gate(2).await;
    sleep(WINDOW / 2).await;
    region.proxies.links.part(&[caller(2)], &[1, 2, 3]);
    region.check_turns("one gate has lost the cluster").await;

    region.users.set_held(true);
    region.wait_until_all_slots_are_used(Instant::now()).await;
    region.set_outage(true);
    region.check_turns("all gates have lost the cluster").await;

    // A user whose session ends in the outage can queue again.
    let mut user = User::new(region.balancer.port);
    let seated = timeout(FULL_WITHIN, queue(&mut user, u64::MAX)).await;
    assert_eq!(seated, Ok(Ok(())));
    user.clone().leave().await;
    user.wait_for_state("over").await;
}

pub struct Region {
    pub users: Turnover,
    balancer: ProxyProcess,
    pub site: Site,
    /// The ways to each gate from the others, and to each node.
    pub proxies: Proxies,
    /// Mean number of users in the portal before any fault.
    pub usual: f64,
}

impl Region {
    pub async fn start(gates: usize) -> Option<Self> {
        Self::start_with(gates, "").await
    }

    /// Starts gates that have a further setting.
    pub async fn start_with(gates: usize, setting: &str) -> Option<Self> {
        let haproxy = Proxy::Haproxy.find_or_skip().await?;
        let (mut cluster, proxies) = (Cluster::start(3).await, Proxies::new(Links::new(1)));
        cluster.move_behind(&proxies).await;
        let api = settings(&cluster, "", &[("portal", PORTAL.into())]);
        let (pool, lines) = (
            "[pool.session]\nidle_s = 600",
            format!("{setting}\n{SETTINGS}\n{api}"),
        );
        let mut site = Site::prepare(cluster, pool, &lines, SLOTS, gates).await;
        site.start_gates_behind(&proxies).await;
        let balancer = Proxy::HaproxyAuth.start(&haproxy, &site).await;
        let mut users = Turnover::start(&site, balancer.port, USERS);
        sleep(WINDOW * 2 + EVERY * 2).await;
        assert_eq!(users.take_harm(), (vec![], vec![]));
        let (visits, end) = (Visits(site.portal.visits()), Instant::now() - EVERY * 2);
        let usual = visits.mean_users(end - WINDOW, end);
        let rate = per_minute(&visits, end);
        println!("{gates} gates, no fault: {usual:.1} users in, {rate} admissions a minute");
        assert!(usual * 2.0 > SLOTS as f64, "too few users for this test");
        Some(Self {
            users,
            balancer,
            site,
            proxies,
            usual,
        })
    }

    pub fn visits(&self) -> Visits {
        Visits(self.site.portal.visits())
    }

    async fn start_gate(&mut self, nth: usize) {
        self.site.spawn_gate(nth);
        self.site.wait_until_ready(nth).await;
        self.site.wait_until_met().await;
    }

    /// Starts a gate without the disk of the one that it replaces.
    fn replace_gate(&mut self, nth: usize, name: &str) {
        std::fs::remove_file(self.site.cluster.file(&format!("gate-{nth}.lease"))).unwrap();
        self.site.set_gate_name(nth, name);
        self.site.spawn_gate(nth);
    }

    pub fn cut_from_peers(&self, nth: usize) {
        let peers = Vec::from_iter((0..self.site.gates().len()).map(server));
        self.proxies.links.part(&[caller(nth)], &peers);
        cut_ways_to(&self.site, nth, &self.proxies.links);
    }

    fn set_outage(&mut self, is_out: bool) {
        let change = if is_out {
            Cluster::kill
        } else {
            Cluster::spawn
        };
        (1..=3).for_each(|id| change(&mut self.site.cluster, id));
    }

    /// Mends all links, and waits until every gate takes users again.
    pub async fn heal(&mut self) {
        self.users.haunt(None);
        self.proxies.links.heal();
        self.site.wait_until_met().await;
        for nth in 0..self.site.gates().len() {
            self.site.wait_until_ready(nth).await;
        }
        sleep(WINDOW / 2).await;
    }

    pub async fn check_unready(&self, nth: usize, why: &str) {
        let mut operator = User::new(self.site.gate(nth).admin_port);
        let answer = operator.get("/readyz", &[]).await.unwrap();
        let text = String::from_utf8_lossy(&answer.body);
        assert!(answer.status == 503 && text.contains(why), "{text}");
    }

    /// Checks that the region gets over a fault, and that seated users notice nothing. Returns the
    /// time by which the portal has been as full as before, for a while.
    pub async fn check_recovery(&mut self, fault: &str, began: Instant) -> Duration {
        sleep(OUTLASTS_PROMISE.saturating_sub(began.elapsed())).await;
        let (end, mean) = loop {
            // Of later moments, the portal can't tell yet who was still in.
            let end = Instant::now() - EVERY * 2;
            let mean = self.visits().mean_users(end - WINDOW / 2, end);
            // The mean varies by a tenth without any fault. The next check is exact.
            if mean >= self.usual * 0.9 {
                break (end, mean);
            }
            let stall = self.visits().longest_stall(began, end);
            assert!(
                end < began + FULL_WITHIN,
                "{fault}: {mean} users, and no admission for {stall:?}"
            );
            sleep(EVERY).await;
        };
        self.users.set_held(true);
        self.wait_until_all_slots_are_used(began).await;
        self.users.set_held(false);

        let (visits, (refused, losses)) = (self.visits(), self.users.take_harm());
        let (stall, full) = (visits.longest_stall(began, end), end - began);
        let (most, rate) = (visits.most_users(), per_minute(&visits, end));
        println!(
            "{fault}: no admission for {stall:.1?}; after {full:.1?}, {mean:.1} users in and \
             {rate} admissions a minute; at most {most} in; refused: {refused:?}"
        );
        assert_eq!((refused, losses), (vec![], vec![]), "{fault}");
        assert!(most <= SLOTS, "{fault}: over capacity");
        assert!(stall < GOES_ON_WITHIN, "{fault}");
        full
    }

    /// Lets held users go on after a fault, and checks that each of them gets further turns.
    pub async fn check_turns(&mut self, fault: &str) {
        let (began, failed) = (Instant::now(), self.users.failed_calls());
        sleep(WINDOW / 3).await;
        self.users.set_held(false);
        self.check_recovery(fault, began).await;
        let served = timeout(FULL_WITHIN, self.users.until_all_have_had_a_turn()).await;
        assert!(served.is_ok(), "{fault}: some users get no turn");
        assert_eq!(self.users.failed_calls(), failed, "{fault}");
        assert_eq!(self.users.take_harm(), (vec![], vec![]), "{fault}");
    }

    /// While no user leaves, shows that no slot is stuck.
    pub async fn wait_until_all_slots_are_used(&mut self, began: Instant) {
        loop {
            let at = Instant::now();
            sleep(EVERY * 3).await;
            let users = self.visits().users_in(at);
            if users >= SLOTS {
                return assert_eq!(users, SLOTS, "over capacity");
            }
            if at > began + FULL_WITHIN {
                let mut gates = Vec::new();
                for nth in 0..self.site.gates().len() {
                    for name in ["slots", "in_use_slots", "held_slots", "queue_users"] {
                        gates.push((nth, name, self.site.metric_at(nth, name).await));
                    }
                }
                let harm = self.users.take_harm();
                panic!("slots are stuck: {users} in use; {harm:?}; {gates:?}");
            }
        }
    }
}

/// Returns the rate of admissions just before a moment.
fn per_minute(visits: &Visits, end: Instant) -> u64 {
    visits.admissions(end - WINDOW, end).len() as u64 * 60 / WINDOW.as_secs()
}
