//! Seated users outlast cuts behind balancers that check every 2 s, and repeat no request.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use testkit::turnover::queue;
use testkit::user::{APP, User};
use tokio::time::sleep;

use crate::half_failures::cut_behind_gates;
use crate::proxy_process::{Proxy, ProxyProcess};
use crate::region::Region;
use crate::site::{Gate, caller};

/// By default, HAProxy drops a server after three failed checks.
const BALANCERS: [&str; 3] = ["default-server fall 1", "option forwardfor", "mode tcp"];
const CHECK_EVERY: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);
const FORM: &[(&str, &str)] = &[
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "same-origin"),
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: each fault takes 20 s"]
async fn seated_users_outlast_a_cut_gate_and_a_short_cut_behind_all_gates() {
    let haproxy = Proxy::Haproxy.find_or_skip().await;
    let Some((haproxy, mut region)) = haproxy.zip(Region::start("").await) else {
        return;
    };
    let balancers = BALANCERS.map(|it| ProxyProcess::plain_haproxy(&haproxy, &region.site, it));
    let balancers = join_all(balancers).await;
    let pupils = join_all(region.site.gates().iter().map(async |gate| {
        let mut pupil = User::new(gate.port);
        queue(&mut pupil, u64::MAX).await.unwrap();
        pupil
    }))
    .await;
    let tabs = balancers
        .iter()
        .zip(BALANCERS)
        .flat_map(|(balancer, name)| {
            pupils.iter().map(move |pupil| {
                // Unlike a clone, it has a connection of its own.
                let mut tab = User::new(balancer.port);
                tab.token.clone_from(&pupil.token);
                keep_saving(tab, name)
            })
        });
    let faults = async {
        for (nth, nodes) in [(1, &[][..]), (2, &[1, 2, 3])] {
            region.cut_from_peers(nth);
            region.proxies.links.part(&[caller(nth)], nodes);
            let notice = notice_of_pause(region.site.gate(nth), pupils[nth].clone()).await;
            sleep(CHECK_EVERY * 4).await;
            assert!(notice >= CHECK_EVERY, "gate {nth}: {notice:?}");
            region.heal().await;
        }
        // No gate can confirm a logout during this cut.
        region.watch.users.set_held(true);
        sleep(CHECK_EVERY * 2).await;
        cut_behind_gates(&mut region, 8).await;
    };
    tokio::select! {
        () = faults => {}
        _ = join_all(tabs) => {}
    }
    assert_eq!(region.watch.users.take_harm(), (vec![], vec![]));
}

/// Sends forms without end, and follows as many redirects as a browser does.
async fn keep_saving(mut tab: User, balancer: &str) {
    let mut redirects = 0;
    loop {
        let answer = tab.post("/save", FORM).await;
        if answer.status == 307 && answer.header("location") == "/save" && redirects < 20 {
            redirects += 1;
        } else {
            assert_eq!(answer.status, 200, "behind HAProxy with `{balancer}`");
            redirects = 0;
            sleep(PAUSE * 3).await;
        }
    }
}

/// Returns the time from a gate's last good health check until it lets a seated user down.
async fn notice_of_pause(gate: &Gate, mut pupil: User) -> Duration {
    let (began, mut balancer) = (Instant::now(), User::new(gate.admin_port));
    let passed = Cell::new(began);
    let checks = async {
        loop {
            let asked = Instant::now();
            if balancer.status("/readyz", &[]).await != 200 {
                break;
            }
            passed.set(asked);
            sleep(PAUSE).await;
        }
    };
    let requests = async {
        // With this header, the gate hangs up at once instead of holding the request.
        let app = [APP, &[("x-forwarded-for", "192.0.2.1")]].concat();
        while pupil
            .at(gate.port)
            .get("/", &app)
            .await
            .is_ok_and(|it| it.status == 200)
        {
            assert!(began.elapsed() < testkit::TIMEOUT, "the gate never pauses");
            sleep(PAUSE).await;
        }
        Instant::now()
    };
    tokio::join!(checks, requests).1 - passed.get()
}
