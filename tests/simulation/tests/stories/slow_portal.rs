//! A portal loses all servers but one. The gate before it sees that pages take long, and the region
//! admits fewer users.

use std::time::Duration;

use api::v1::RegionStatus;
use preau::crowd::Crowd;
use simulation::country::{Country, pass, preau, run, story};
use testkit::site::POOL;
use testkit::user::BROWSER;
use testkit::within;
use tokio::time::sleep;

use crate::crowds::{crowd, send};

/// Sessions that one server can carry: each opens a page every 1.6 s, which takes the server 80 ms.
const CARRIED: u64 = 20;
/// The region's limit falls by one slot in 5 s, and only while sessions end.
const PATIENCE: Duration = Duration::from_secs(240);

/// Returns the region, and how many of the portal's last answers were slow, in per cent.
async fn look(country: &Country) -> (RegionStatus, u64) {
    let region = country
        .cluster
        .pool_at(1, POOL)
        .await
        .unwrap()
        .regions
        .remove(0);
    let portal = region.portal.unwrap_or_default();
    (region, 100 * portal.slow / portal.answers.max(1))
}

/// Waits for the region's slots, and for the portal's share of slow answers.
async fn wait_for(country: &Country, what: &str, is_so: impl Fn(u64, u64) -> bool) {
    let reached = within(PATIENCE, what, async || {
        let (region, slow) = look(country).await;
        let found = format!("{} slots, {slow} % slow", region.held);
        is_so(region.held, slow).then_some(()).ok_or(found)
    });
    reached.await.unwrap();
}

#[test]
#[ignore = "long: 3 simulated minutes"]
fn region_admits_as_many_users_as_a_slow_portal_can_serve() {
    story(async || {
        let country = Country::with_slots(30).start().await;
        run("region set ent normandie --portal-slow-ms 1000 --portal-slots all").await;
        // More users than can be served. They stay so long that hardly any slot is between two sessions.
        let crowd = crowd(country.gate(0), 1_000, 2.0, [28, 36]);
        let _crowd = Crowd {
            pages: 20,
            assets: 0,
            ..crowd
        }
        .start()
        .unwrap();
        wait_for(&country, "a full and fast portal", |held, slow| {
            held == 30 && slow <= 10
        })
        .await;

        // With a fixed capacity, the portal stays slow.
        country.portal.set_slow(true);
        wait_for(&country, "a slow portal", |_, slow| slow >= 90).await;
        pass(10).await;
        wait_for(&country, "a full and slow portal", |held, slow| {
            held == 30 && slow >= 90
        })
        .await;

        run("region set ent normandie --portal-slots auto").await;
        wait_for(&country, "answers in time", |held, slow| {
            held < CARRIED * 5 / 4 && slow <= 10
        })
        .await;
        let status = preau("status").await.to_string();
        assert!(
            status.contains("the portal of region \"normandie\" limits it to "),
            "{status}"
        );
        // The limit rises until the portal is slow again, and falls. One cycle takes about a minute.
        let (mut slots, mut fast_s) = (Vec::new(), 0);
        for _ in 0..90 {
            pass(1).await;
            let (region, slow) = look(&country).await;
            slots.push(region.held);
            fast_s += u32::from(slow <= 10);
        }
        let mean = slots.iter().sum::<u64>() / 90;
        assert!(mean.abs_diff(CARRIED) <= CARRIED / 5, "{slots:?}");
        assert!(
            slots.iter().all(|it| it.abs_diff(CARRIED) < CARRIED / 2),
            "{slots:?}"
        );
        // One slot is 5 % of this portal. After one too many, the portal stays slow until sessions end.
        assert!(fast_s >= 30, "fast for only {fast_s} s");

        // The servers are back, and the operator doesn't want to wait until the region has found out.
        country.portal.set_slow(false);
        run("region set ent normandie --portal-slots 25").await;
        wait_for(&country, "as many slots as fixed", |held, _| held == 25).await;
    });
}

#[test]
fn a_user_counts_once_per_second_and_only_by_opening_pages() {
    story(async || {
        let country = Country::with_slots(30).start().await;
        let mut user = country.gate(0).user();
        user.get_in().await;
        for _ in 0..120 {
            user.open("/").await;
            assert_eq!(user.post("/status/503", BROWSER).await.status, 503);
            sleep(Duration::from_millis(100)).await;
        }
        let (region, slow) = look(&country).await;
        let answers = region.portal.unwrap_or_default().answers;
        assert!((1..=7).contains(&answers), "{answers} answers in 5 s");
        assert_eq!(slow, 0);
    });
}

#[test]
fn restart_of_an_empty_portal_keeps_no_later_user_out() {
    story(async || {
        let country = Country::with_slots(300).start().await;
        run("region set ent normandie --nominal 0").await;
        let mut user = country.gate(0).user();
        user.get_in().await;
        for _ in 0..12 {
            assert_eq!(user.status("/status/503", BROWSER).await, 503);
            sleep(Duration::from_millis(1_100)).await;
        }
        assert!(look(&country).await.0.portal.unwrap().limit.is_some());
        pass(20).await;
        assert!(!preau("doctor").await.to_string().contains("is slow"));
        let _crowd = send(&country, 200, 100.0, 600);
        pass(10).await;
        assert_eq!(country.portal.requests().sessions.len(), 201);
    });
}
