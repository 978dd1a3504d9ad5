//! Pictures and other requests of an ended session whose answers bring no ticket.

use std::time::Duration;

use futures_util::future::join_all;
use testkit::site::{LOG_OUT, RULES};
use testkit::user::{APP, BROWSER, FRAME, IMAGE, User, attribute};
use tokio::time::sleep;

use crate::browser::nginx;
use crate::site::Site;

/// More than the default of `ticket_burst`.
const PICTURES: usize = 80;
/// Time after which a gate holds a request that was just sent.
const HELD_AFTER: Duration = Duration::from_millis(200);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for held requests"]
async fn picture_of_a_pupil_who_has_left_takes_no_turn_from_the_next_one() {
    let (site, first, mut second) = full_after_a_logout().await;
    let mut third = User::new(site.gate(0).port);
    assert_eq!(pictures(&first).await, [429; PICTURES]);
    assert_eq!(places(&site).await, 0);
    third.queue().await;
    second.leave().await;
    third.get_in().await;
    // With one free slot, the pictures of a page share it.
    third.leave().await;
    sleep(Duration::from_secs(3)).await;
    assert_eq!(pictures(&first).await, [200; PICTURES]);
}

/// nginx asks twice about a refused page, and only the second answer reaches the browser.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for held requests"]
async fn page_that_came_with_pictures_gets_their_place() {
    let (site, first, _second) = full_after_a_logout().await;
    let Some((proxy, _)) = nginx(&site).await else {
        return;
    };
    for port in [site.gate(0).port, proxy.port] {
        let mut pupil = first.clone();
        let tab = pupil.at(port).clone();
        let (parts, page) = tokio::join!(pictures(&tab), pupil.get("/", BROWSER));
        assert_eq!(parts, [429; PICTURES]);
        assert_eq!(places(&site).await, 1);
        let page = page.unwrap();
        assert_eq!(page.status, 503);
        assert_eq!(attribute(&page, "data-state"), "waiting");
        pupil.leave().await;
        assert_eq!(places(&site).await, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for held requests"]
async fn logout_that_came_with_pictures_leaves_no_place() {
    let (site, first, _second) = full_after_a_logout().await;
    let logout = async {
        sleep(HELD_AFTER).await;
        first.clone().status(LOG_OUT, FRAME).await
    };
    assert_eq!(
        tokio::join!(pictures(&first), logout),
        (vec![429; PICTURES], 200)
    );
    assert_eq!(places(&site).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for held requests"]
async fn picture_of_a_closed_tab_leaves_no_place() {
    let (site, first, _second) = full_after_a_logout().await;
    let headers = "Sec-Fetch-Dest: image\r\nSec-Fetch-Mode: no-cors";
    let connection = first.begin("/logo.png", headers).await;
    sleep(HELD_AFTER).await;
    // The gate takes an orderly close right after a request for a half-close.
    connection.as_tcp().unwrap().set_zero_linger().unwrap();
    drop(connection);
    assert_eq!(places(&site).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for an idle limit"]
async fn script_that_hands_in_late_leaves_no_place() {
    let site = Site::with_defaults(1, "idle_s = 20", "").await;
    let [mut first, mut second] = [(); 2].map(|()| User::new(site.gate(0).port));
    first.get_in().await;
    sleep(Duration::from_secs(20)).await;
    first.look_until("over").await;
    second.get_in().await;
    sleep(Duration::from_secs(3)).await;
    let seat = first.token.clone();
    assert_eq!(first.post("/save", APP).await.status, 429);
    assert_eq!((places(&site).await, &first.token), (0, &seat));
    second.leave().await;
    assert_eq!(first.post("/save", APP).await.status, 200);
}

/// Loads the pictures of a page at once, and returns their statuses.
async fn pictures(user: &User) -> Vec<u16> {
    join_all((0..PICTURES).map(async |_| user.clone().status("/logo.png", IMAGE).await)).await
}

async fn places(site: &Site) -> u64 {
    // Metrics may be a second old.
    sleep(Duration::from_secs(2)).await;
    site.metric_at(0, "queue_users").await.unwrap()
}

/// Returns a portal with one slot, a user with the cookie from before their logout, and the next.
async fn full_after_a_logout() -> (Site, User, User) {
    let site = Site::with_defaults(1, "", &RULES.concat()).await;
    let [mut first, mut second] = [(); 2].map(|()| User::new(site.gate(0).port));
    first.get_in().await;
    first.clone().leave().await;
    second.get_in().await;
    // No one waits, and the gate has forgotten by then that it found no slot.
    sleep(Duration::from_secs(3)).await;
    (site, first, second)
}
