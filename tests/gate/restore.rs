//! Nodes lose their data for good while a crowd is before the gates.

use std::time::Duration;

use preau::crowd::{Crowd, Running};
use rustix::process::Signal;
use testkit::{Cluster, Ran, eventually, until};
use tokio::time::sleep;

use crate::site::{POOL, REGION, Site, check, crowd};
use crate::user::{BROWSER, User};

const CAPACITY: usize = 40;
/// Users at each of the two gates.
const USERS: usize = 80;
/// Longest time by which a user may overtake another, in seconds. It allows for the time without nodes, in which each gate
/// admits its own users.
const OVERTAKING_S: u32 = 20;

/// A cluster with two gates that are full, and further users who wait at both.
struct Morning {
    site: Site,
    crowds: [Running; 2],
}

impl Morning {
    async fn start() -> Self {
        let site = Site::on_three_nodes(CAPACITY, 2).await;
        // Longer than the cluster is away.
        let budget = site.cluster.file("budget.toml");
        let text = std::fs::read_to_string(&budget).unwrap();
        let text = text.replace("ttl_ms = 10_000", "ttl_ms = 30_000");
        std::fs::write(&budget, text).unwrap();
        site.cluster.run(&["apply", "-f", budget.to_str().unwrap()]);
        let crowds = [0, 1].map(|nth| {
            let crowd = Crowd {
                rate: 20.0,
                stay: Duration::from_secs(8)..=Duration::from_secs(12),
                pages: 8,
                speed_up: 8.0,
                ..crowd(site.gate(nth).port, USERS)
            };
            crowd.start().unwrap()
        });
        let this = Self { site, crowds };
        eventually("full gates and a queue at both", || async {
            let (inside, waiting) = this.users();
            (inside > CAPACITY / 2 && waiting.iter().all(|&waiting| waiting > 10))
                .then_some(())
                .ok_or(format!("{inside} inside, {waiting:?} wait"))
        })
        .await;
        this
    }

    /// Users inside, and those who wait at each gate.
    fn users(&self) -> (usize, [u64; 2]) {
        let tallies = [0, 1].map(|nth: usize| self.crowds[nth].tally());
        let inside: u64 = tallies.iter().map(|tally| tally.inside).sum();
        (inside as usize, tallies.map(|tally| tally.waiting))
    }

    /// Checks that all users got in, in order, and that none of them lost a ticket or a session.
    async fn finish(self, what: &str) {
        let (inside, waiting) = self.users();
        println!("{what}: {inside} inside, {waiting:?} wait");
        assert!(inside > 0 && waiting.iter().all(|&waiting| waiting > 0));
        for crowd in self.crowds {
            let tally = crowd.finish().await;
            check(what, &self.site, &tally, CAPACITY, OVERTAKING_S);
            assert_eq!(tally.refused, Default::default());
        }
        let sessions = self.site.portal.requests().sessions.len();
        assert_eq!(sessions, 2 * USERS, "some users had two sessions");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a crowd waits while all nodes are restored"]
async fn every_ticket_is_honoured_when_all_nodes_are_restored_from_a_backup_under_load() {
    let mut morning = Morning::start().await;
    let cluster = &mut morning.site.cluster;
    let backup = cluster.file("ent.backup");
    let backup = backup.to_str().unwrap();
    cluster.run(&["backup", backup]);
    // The backup is older than the newest leases.
    sleep(Duration::from_secs(2)).await;

    cluster.lose_data_and_restore(backup).await;
    morning.finish("restored").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a crowd waits while one node takes over from three"]
async fn every_ticket_is_honoured_when_the_last_node_goes_on_alone_under_load() {
    let mut morning = Morning::start().await;
    let cluster = &mut morning.site.cluster;
    let leader = cluster.leader().await;
    let last = if leader == 1 { 2 } else { 1 };
    let lost: Vec<u64> = (1..=3).filter(|&id| id != last).collect();
    // The last node lacks the newest leases.
    cluster.kill(last);
    sleep(Duration::from_secs(2)).await;
    for &id in &lost {
        cluster.kill(id);
        cluster.delete_data(id);
    }
    let data = cluster.data(last).display().to_string();
    let ids: Vec<String> = lost.iter().map(u64::to_string).collect();
    let id = last.to_string();
    let recover = ["recover", "--node-id", &id, "--data-dir", &data];
    let refused = cluster.preau(&recover).to_string();
    assert!(refused.contains("name all of them"), "{refused}");
    cluster.run(&[&recover[..], &["--lost", &ids.join(",")]].concat());
    cluster.spawn(last);
    assert_eq!(cluster.leader().await, last);

    // Two new nodes make it a cluster that survives the loss of one.
    for (lost, id) in lost.into_iter().zip([4, 5]) {
        cluster.replace(lost, id);
        let member = format!("{id}={}", cluster.address(id));
        cluster.run_eventually(&["member", "add", &member]).await;
        let id = id.to_string();
        cluster.run_eventually(&["member", "promote", &id]).await;
    }
    cluster.kill(last);
    cluster.leader().await;
    morning.finish("last node").await;
}

/// Starts a gate with the shipped lease, and fills its portal of two.
async fn full_portal() -> (Site, [User; 2]) {
    let site = Site::with_defaults(2, "", "").await;
    let mut users = [(); 2].map(|()| User::new(site.gate(0).port));
    for user in &mut users {
        user.get_in().await;
    }
    (site, users)
}

/// Replaces the cluster by an empty one, and loads the budget as a job does.
async fn lose_data_and_apply(cluster: &mut Cluster) {
    cluster.kill(1);
    cluster.delete_data(1);
    cluster.spawn(1);
    cluster.found().await;
    cluster.run(&["apply", "-f", cluster.file("budget.toml").to_str().unwrap()]);
}

/// Checks that the gate keeps its users, and that another front-end gets none of their slots.
async fn check_within_budget(site: &Site, users: &mut [User]) {
    let take = ["lease", "take", POOL, REGION, "other", "--wanted", "2"];
    assert_eq!(site.cluster.json(&take)["slots"], 0);
    until("the gate's slots", async || {
        let holders = site.cluster.json(&["holder", "list"]);
        let mut holders = holders["holders"].as_array().unwrap().iter();
        holders.any(|it| it["holder"] == "gate-0" && it["slots"] == 2)
    })
    .await;
    for user in users {
        assert_eq!(user.get("/", BROWSER).await.unwrap().status, 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_apply_after_the_loss_of_all_data_hands_out_no_slot_that_is_in_use() {
    let (mut site, mut users) = full_portal().await;
    lose_data_and_apply(&mut site.cluster).await;
    check_within_budget(&site, &mut users).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pool_recovers_when_its_first_gate_calls_only_after_the_apply() {
    let (mut site, mut users) = full_portal().await;
    site.signal_gate(0, Signal::STOP);
    lose_data_and_apply(&mut site.cluster).await;
    site.signal_gate(0, Signal::CONT);
    until("the recovery", async || {
        site.cluster.run(&["audit"]).contains("recover")
    })
    .await;
    check_within_budget(&site, &mut users).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_apply_on_a_new_node_at_another_address_lets_no_further_user_in() {
    let (mut site, mut users) = full_portal().await;
    site.cluster.kill(1);
    let new = Cluster::start(1).await;
    let mut apply = testkit::command();
    apply.env("XDG_STATE_HOME", site.cluster.operator_state());
    apply.args(["apply", "--nodes", new.address(1), "-f"]);
    Ran::with_input(apply.arg(site.cluster.file("budget.toml")), "").ok();

    let take = ["lease", "take", POOL, REGION, "other", "--wanted", "2"];
    assert_eq!(new.json(&take)["slots"], 0);
    for user in &mut users {
        assert_eq!(user.get("/", BROWSER).await.unwrap().status, 200);
    }
}
