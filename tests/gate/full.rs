//! Three gates with the shipped lease, before a full portal.

use std::time::Duration;

use futures_util::future::join_all;
use testkit::{Cluster, eventually};
use tokio::time::{Instant, sleep};

use crate::portal::id;
use crate::site::{Gate, POOL, Site};
use crate::user::{BROWSER, User};

pub const SLOTS: usize = 30;
/// The users poll more often than the page would.
pub const SETTINGS: &str = "[limits.rates]\nticket_per_s = 1_000\naddress_per_s = 1_000";

/// A full portal, and as many users who wait.
pub struct Full {
    pub site: Site,
    pub seated: Vec<User>,
    pub waiting: Vec<User>,
    /// Ports to which the users' requests go in turn.
    pub ports: Vec<u16>,
    round: usize,
}

impl Full {
    pub async fn start() -> Self {
        Self::on(Cluster::start(1).await).await
    }

    pub async fn on(cluster: Cluster) -> Self {
        Self::at(Site::start_with(cluster, "", SETTINGS, SLOTS, 3).await).await
    }

    pub async fn at(site: Site) -> Self {
        let ports: Vec<u16> = site.gates().iter().map(|gate| gate.port).collect();
        let users = || Vec::from_iter((0..SLOTS).map(|nth| User::new(ports[nth % 3])));
        let (mut seated, mut waiting) = (users(), users());
        join_all(seated.iter_mut().map(User::get_in)).await;
        // While the gates ask for slots, they hold the requests of newcomers.
        site.cluster
            .run(&["pool", "pause", POOL, "--reason", "Test."]);
        sleep(Duration::from_secs(2)).await;
        for user in &mut waiting {
            user.queue().await;
        }
        site.cluster.run(&["pool", "open", POOL]);
        for user in &waiting {
            user.wait_for_state("waiting").await;
        }
        let round = 0;
        Self {
            site,
            seated,
            waiting,
            ports,
            round,
        }
    }

    /// Each seated user opens a page, and each waiting one polls. Returns those polls' states.
    pub async fn visit(&mut self) -> Vec<String> {
        self.round += 1;
        let ports = self.ports.iter().cycle().skip(self.round);
        for (user, &port) in self.seated.iter_mut().zip(ports.clone()) {
            let before = id(user.token.as_deref().unwrap());
            let page = user.at(port).get("/", BROWSER).await.unwrap();
            assert_eq!(page.status, 200, "round {}", self.round);
            assert_eq!(id(user.token.as_deref().unwrap()), before, "a new session");
        }
        let polls = self.waiting.iter_mut().zip(ports);
        join_all(polls.map(|(user, &port)| user.at(port).state())).await
    }

    pub async fn check_unnoticed(&mut self, rounds: usize) {
        for _ in 0..rounds {
            assert_eq!(self.visit().await, vec!["waiting"; self.waiting.len()]);
        }
    }

    /// Checks that users get all pages while a gate is silent, and see their place after 15 s.
    pub async fn outlast_silence(&mut self) {
        let end = Instant::now() + Duration::from_secs(15);
        while Instant::now() < end {
            for state in self.visit().await {
                assert!(state == "waiting" || state == "checking", "{state}");
            }
            sleep(Duration::from_millis(500)).await;
        }
        self.check_unnoticed(3).await;
    }

    /// Lets all seated users leave. Each of the others then gets in, so no slot is stuck.
    pub async fn check_all_slots_move(&mut self) {
        for user in &mut self.seated {
            user.leave().await;
        }
        join_all(self.waiting.iter_mut().map(User::get_in)).await;
        self.seated = std::mem::take(&mut self.waiting);
        self.check_unnoticed(3).await;
    }

    /// Runs `work` while the users go on, and checks that they notice nothing.
    pub async fn under_load(&mut self, work: impl AsyncFnOnce(&mut Site)) {
        let (seated, waiting) = (&mut self.seated, &mut self.waiting);
        let users = async {
            loop {
                for user in seated.iter_mut() {
                    assert_eq!(user.get("/", BROWSER).await.unwrap().status, 200);
                }
                for user in waiting.iter_mut() {
                    assert_eq!(user.state().await, "waiting");
                }
            }
        };
        tokio::select! {
            () = work(&mut self.site) => {}
            () = users => {}
        }
    }

    /// Returns how many answers each gate has given to users.
    pub async fn answers(&self) -> Vec<u64> {
        // Metrics may be a second old.
        sleep(Duration::from_millis(1_100)).await;
        let count = async |gate: &Gate| {
            let metrics = User::new(gate.admin_port)
                .get("/metrics", &[])
                .await
                .unwrap();
            let text = String::from_utf8_lossy(&metrics.body).into_owned();
            let lines = text
                .lines()
                .filter(|line| line.starts_with("preau_gate_answers_total"));
            lines
                .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
                .sum()
        };
        join_all(self.site.gates().iter().map(count)).await
    }

    pub async fn wait_for_peers(&self, nth: usize, reachable: u64) {
        eventually("the other gates", || async {
            let metric = |name| self.site.metric_at(nth, name);
            let found = (
                metric("reachable_peers").await,
                metric("unreachable_peers").await,
            );
            (found == (Some(reachable), Some(0)))
                .then_some(())
                .ok_or(format!("{found:?}"))
        })
        .await;
    }
}
