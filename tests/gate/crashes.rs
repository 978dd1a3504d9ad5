//! A gate behind nginx is killed while some users are in and others wait.

use std::time::Duration;

use preau::crowd::Crowd;
use testkit::eventually;

use crate::proxy_process::Proxy;
use crate::site::{Site, check, crowd};

const CAPACITY: usize = 40;
const USERS: usize = 280;
/// Longest time by which a user may overtake another, in seconds. The gate doesn't come back, so its
/// lease has to expire first.
const OVERTAKING_AFTER_LOSS_S: u32 = 20;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for leases to expire"]
async fn users_of_a_killed_gate_continue_at_another_one() {
    let Some(nginx) = Proxy::Nginx.find_or_skip().await else {
        return;
    };
    let mut site = Site::start(CAPACITY, 2).await;
    // A user who enters in the gate's last 0.1 s is in no copy, and has no slot for over 10 s.
    site.portal.count_as_out_after(Duration::from_secs(8));
    let running = Proxy::Nginx.start(&nginx, &site).await;
    let crowd = Crowd {
        rate: 40.0,
        stay: Duration::from_secs(1)..=Duration::from_secs(3),
        pages: 4,
        speed_up: 8.0,
        ..crowd(running.port, USERS)
    };
    let crowd = crowd.start().unwrap();
    eventually("a queue", || async {
        let waiting = crowd.tally().waiting;
        (waiting > 20)
            .then_some(())
            .ok_or(format!("{waiting} wait"))
    })
    .await;
    site.kill_gate(0);
    println!("one gate was killed: {}", crowd.tally());
    let tally = crowd.finish().await;
    check("gone", &site, &tally, CAPACITY, OVERTAKING_AFTER_LOSS_S);
    let absences = site.portal.requests().absences.len() as u64;
    assert!(absences <= tally.interrupted_us.len(), "{absences} absent");
    assert_eq!(tally.refused.get("lost"), None, "{:?}", tally.refused);
    assert_eq!(
        site.portal.requests().sessions.len(),
        USERS,
        "some users had two sessions"
    );
}
