//! The users of a full portal, and as many who wait, before several gates.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::user::{BROWSER, User};

/// Slots of the portal.
pub const SLOTS: usize = 30;

/// The users.
pub struct Users {
    /// Users with a seat.
    pub seated: Vec<User>,
    /// Users in the queue.
    pub waiting: Vec<User>,
    /// Ports to which the users' requests go in turn.
    pub ports: Vec<u16>,
    round: usize,
}

impl Users {
    /// Fills the portal and its queue. `operate` runs a command line of `preau`.
    pub async fn fill(ports: Vec<u16>, operate: impl AsyncFn(&str)) -> Self {
        let users = || Vec::from_iter(ports.iter().cycle().take(SLOTS).copied().map(User::new));
        let (mut seated, mut waiting) = (users(), users());
        join_all(seated.iter_mut().map(User::get_in)).await;
        // While the gates ask for slots, they hold the requests of newcomers.
        operate("pool pause ent --reason Test.").await;
        sleep(Duration::from_secs(2)).await;
        for user in &mut waiting {
            user.queue().await;
        }
        operate("pool open ent").await;
        for user in &waiting {
            user.wait_for_state("waiting").await;
        }
        Self {
            seated,
            waiting,
            ports,
            round: 0,
        }
    }

    /// Each seated user opens a page, and each waiting one polls. Returns those polls' states.
    pub async fn visit(&mut self) -> Vec<String> {
        self.round += 1;
        let ports = self.ports.iter().cycle().skip(self.round);
        for (user, &port) in self.seated.iter_mut().zip(ports.clone()) {
            let before = user.id();
            let page = user.at(port).get("/", BROWSER).await.unwrap();
            assert_eq!(page.status, 200, "round {}", self.round);
            assert_eq!(user.id(), before, "a new session");
        }
        let polls = self.waiting.iter_mut().zip(ports);
        join_all(polls.map(|(user, &port)| user.at(port).state())).await
    }

    /// Checks in several visits that every user still has their seat or their place.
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
    pub async fn under_load(&mut self, work: impl Future<Output = ()>) {
        let users = async {
            loop {
                for user in &mut self.seated {
                    assert_eq!(user.status("/", BROWSER).await, 200);
                }
                for user in &mut self.waiting {
                    assert_eq!(user.state().await, "waiting");
                }
            }
        };
        tokio::select! {
            () = work => {}
            () = users => {}
        }
    }
}
