//! Pictures and other requests of an ended session whose answers bring no ticket.

use std::time::Duration;

use futures_util::future::join_all;
use simulation::country::{Country, net, pass, story};
use simulation::names::OPERATOR;
use testkit::site::{LOG_OUT, RULES};
use testkit::user::{APP, BROWSER, FRAME, IMAGE, User, attribute};
use tokio::time::sleep;

/// More than the default of `ticket_burst`.
const PICTURES: usize = 80;
/// Time after which a gate holds a request that was just sent.
const HELD_AFTER: Duration = Duration::from_millis(200);

/// Loads the pictures of a page at once, and returns their statuses.
async fn pictures(user: &User) -> Vec<u16> {
    join_all((0..PICTURES).map(async |_| user.clone().status("/logo.png", IMAGE).await)).await
}

async fn places(country: &Country) -> u64 {
    // Metrics may be a second old.
    pass(2).await;
    country.gate(0).metric("queue_users").await.unwrap()
}

/// Returns a portal with one slot, a user with the cookie from before their logout, and the next.
async fn full_after_a_logout() -> (Country, User, User) {
    let country = Country::with_slots(1)
        .settings(&RULES.concat())
        .start()
        .await;
    let [mut first, mut second] = country.gate(0).users();
    first.get_in().await;
    first.clone().leave().await;
    second.get_in().await;
    // No one waits, and the gate has forgotten by then that it found no slot.
    pass(3).await;
    (country, first, second)
}

#[test]
fn picture_of_a_pupil_who_has_left_takes_no_turn_from_the_next_one() {
    story(async || {
        let (country, first, mut second) = full_after_a_logout().await;
        let mut third = country.gate(0).user();
        assert_eq!(pictures(&first).await, [429; PICTURES]);
        assert_eq!(places(&country).await, 0);
        third.queue().await;
        second.leave().await;
        third.get_in().await;
        // With one free slot, the pictures of a page share it.
        third.leave().await;
        pass(3).await;
        assert_eq!(pictures(&first).await, [200; PICTURES]);
    });
}

/// A proxy asks twice about a refused page, and only the second answer reaches the browser.
#[test]
fn page_that_came_with_pictures_gets_their_place() {
    story(async || {
        let (country, first, _second) = full_after_a_logout().await;
        for port in [country.gate(0).port(), country.start_balancer().await] {
            let mut pupil = first.clone();
            let tab = pupil.at(port).clone();
            let (parts, page) = tokio::join!(pictures(&tab), pupil.get("/", BROWSER));
            assert_eq!(parts, [429; PICTURES]);
            assert_eq!(places(&country).await, 1);
            let page = page.unwrap();
            assert_eq!(page.status, 503);
            assert_eq!(attribute(&page, "data-state"), "waiting");
            pupil.leave().await;
            assert_eq!(places(&country).await, 0);
        }
    });
}

#[test]
fn logout_that_came_with_pictures_leaves_no_place() {
    story(async || {
        let (country, first, _second) = full_after_a_logout().await;
        let logout = async {
            sleep(HELD_AFTER).await;
            first.clone().status(LOG_OUT, FRAME).await
        };
        let answers = tokio::join!(pictures(&first), logout);
        assert_eq!(answers, (vec![429; PICTURES], 200));
        assert_eq!(places(&country).await, 0);
    });
}

#[test]
fn picture_of_a_closed_tab_leaves_no_place() {
    story(async || {
        let (country, first, _second) = full_after_a_logout().await;
        let headers = "Sec-Fetch-Dest: image\r\nSec-Fetch-Mode: no-cors";
        let _connection = first.begin("/logo.png", headers).await;
        sleep(HELD_AFTER).await;
        // A reset, since the gate takes an orderly close right after a request for a half-close.
        net().end(OPERATOR, false);
        assert_eq!(places(&country).await, 0);
    });
}

#[test]
#[ignore = "long: 20 simulated minutes"]
fn script_that_hands_in_late_leaves_no_place() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let [mut first, mut second] = country.gate(0).users();
        first.get_in().await;
        pass(1_200).await;
        first.look_until("over").await;
        second.get_in().await;
        pass(3).await;
        let seat = first.token.clone();
        assert_eq!(first.post("/save", APP).await.status, 429);
        assert_eq!((places(&country).await, &first.token), (0, &seat));
        second.leave().await;
        assert_eq!(first.post("/save", APP).await.status, 200);
    });
}
