//! The last node goes on from its data directory while a crowd is before the gates.

use std::time::Duration;

use preau::crowd::{Crowd, Running};
use testkit::eventually;
use tokio::time::sleep;

use crate::site::{Site, check, crowd};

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
#[ignore = "release: a crowd waits while one node takes over from three"]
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
