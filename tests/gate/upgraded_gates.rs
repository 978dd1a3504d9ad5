//! Three gates are upgraded one by one, before a full portal.

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use testkit::full::SLOTS;
use testkit::paths::program;
use testkit::portal::id;
use testkit::user::{BROWSER, User};
use testkit::{Cluster, eventually, releases};

use crate::full::Full;
use crate::proxy_process::Proxy;
use crate::site::Site;

/// Users who must get in after each step, while gates of both releases work together.
const ADMISSIONS: usize = 6;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "upgrade: builds the release"]
async fn gates_of_the_last_release_are_upgraded_one_by_one_while_users_come_and_go() {
    if let Some(old) = releases::last() {
        upgrade_while_users_come_and_go(&old.program).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts three nodes and three gates"]
async fn gates_with_todays_protocols_are_upgraded_one_by_one_while_users_come_and_go() {
    upgrade_while_users_come_and_go(&program()).await;
}

async fn upgrade_while_users_come_and_go(old: &Path) {
    let Some(haproxy) = Proxy::Haproxy.find_or_skip().await else {
        return;
    };
    let mut full = Full::on(Cluster::start_program(old).await).await;
    let balancer = Proxy::Haproxy.start(&haproxy, &full.site).await;
    full.users.ports = vec![balancer.port];
    full.users.check_unnoticed(3).await;

    let (admitted, is_done) = (Cell::new(0), Cell::new(false));
    let operator = async {
        upgrade_nodes(&mut full.site).await;
        for nth in 0..3 {
            full.site.stop_gate(nth).await;
            start_gate(&mut full.site, nth).await;
            full.site.wait_until_met().await;
            balancer.wait_until_haproxy_uses_all().await;
            let wanted = admitted.get() + ADMISSIONS;
            eventually("admissions", || async {
                let short = wanted.saturating_sub(admitted.get());
                (short == 0).then_some(()).ok_or(format!("{short} too few"))
            })
            .await;
        }
        is_done.set(true);
    };
    let users = async {
        let (seated, waiting) = (&mut full.users.seated, &mut full.users.waiting);
        // At the end the portal is full again, so no slot is stuck.
        while !is_done.get() || seated.len() < SLOTS {
            if !is_done.get() && seated.len() == SLOTS {
                for mut user in seated.drain(..3) {
                    user.leave().await;
                }
            }
            admitted.set(admitted.get() + visit(seated, waiting).await);
            while waiting.len() < SLOTS {
                let mut newcomer = User::new(balancer.port);
                newcomer.try_to_queue().await.unwrap();
                waiting.push(newcomer);
            }
        }
    };
    let both = async { tokio::join!(operator, users) };
    let ended = tokio::time::timeout(Duration::from_secs(300), both).await;
    ended.expect("slots are stuck");

    println!("{} users got in during the upgrade", admitted.get());
    assert_eq!(full.site.portal.requests().max_concurrent(), SLOTS);
    full.users.check_unnoticed(6).await;
    full.users.check_all_slots_move().await;
}

/// Each seated user opens a page, and each waiting one polls.
/// Returns how many users have got in.
async fn visit(seated: &mut Vec<User>, waiting: &mut Vec<User>) -> usize {
    for user in seated.iter_mut() {
        let session = id(user.token.as_deref().unwrap());
        assert_eq!(user.get("/", BROWSER).await.unwrap().status, 200);
        assert_eq!(id(user.token.as_deref().unwrap()), session, "a new session");
    }
    let before = seated.len();
    for mut user in std::mem::take(waiting) {
        match user.state().await.as_str() {
            "waiting" => waiting.push(user),
            "seated" => seated.push(user),
            state => panic!("a waiting user is {state}"),
        }
    }
    assert!(seated.len() <= SLOTS, "{} users are in", seated.len());
    seated.len() - before
}

/// Gates that start afterwards run today's program too.
async fn upgrade_nodes(site: &mut Site) {
    let new = program();
    for id in 1..=3 {
        site.cluster.upgrade(id, &new, &[]).await;
    }
}

async fn start_gate(site: &mut Site, nth: usize) {
    site.spawn_gate(nth);
    site.wait_until_ready(nth).await;
}
