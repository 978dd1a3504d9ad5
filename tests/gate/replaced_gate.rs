//! A gate comes back under its name and without its disk, before the balancer has missed it.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::connected_portal::PORTAL;
use crate::session_api::{call, get_in, release, start};
use crate::site::Site;
use crate::user::{BROWSER, User, attribute};

/// Fills a portal through two gates. Returns two users of each, who now call the first gate.
async fn full_portal() -> (Site, [User; 4]) {
    let site = start(6, "", 2).await;
    let mut users = [0, 0, 1, 1].map(|nth| User::new(site.gate(nth).port));
    for user in &mut users {
        user.get_in().await;
        user.at(site.gate(0).port);
    }
    get_in(&site, 0, "leaves").await;
    get_in(&site, 1, "stays").await;
    site.wait_for_report(6).await;
    (site, users)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: the gate waits to see whether its namesake still renews"]
async fn every_kind_of_request_waits_for_the_lease() {
    let (mut site, [mut own, mut own_leaver, mut other, mut other_leaver]) = full_portal().await;
    let late = call(&site, 1, "Acquire", json!({ "user": "late" })).await;
    let link = late["wait_url"].as_str().unwrap();
    let link = &link[link.find("/preau/").unwrap()..];
    let [mut tab, mut other_tab] = [(); 2].map(|()| User::new(site.gate(0).port));
    let way_back = attribute(&tab.get(link, BROWSER).await.unwrap(), "data-to");

    site.replace_gate(0).await;
    let (own_page, other_page, waiting_page, back, staying, ..) = tokio::join!(
        own.get("/", BROWSER),
        other.get("/", BROWSER),
        tab.get(link, BROWSER),
        other_tab.get(&way_back, BROWSER),
        call(&site, 0, "Acquire", json!({ "user": "stays" })),
        release(&site, 0, "leaves"),
        own_leaver.leave(),
        other_leaver.leave(),
    );
    assert_eq!(own_page.unwrap().status, 200);
    assert_eq!(other_page.unwrap().status, 200);
    let waiting_page = waiting_page.unwrap();
    let is_in = waiting_page
        .header("location")
        .starts_with("/preau/return/");
    assert!(is_in || attribute(&waiting_page, "data-state") == "waiting");
    assert_eq!(back.unwrap().header("location"), format!("{PORTAL}/"));
    assert_eq!(staying["admitted"], true);

    for user in ["late", "next", "last"] {
        get_in(&site, 1, user).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a balancer may trust a gate for 11 s"]
async fn seated_users_go_to_another_gate_if_the_lease_is_late() {
    let (mut site, [mut user, ..]) = full_portal().await;
    site.cluster.kill(1);
    site.replace_gate(0).await;
    let headers = [BROWSER, &[("x-forwarded-for", "192.0.2.1")]].concat();
    let answer = user.get("/", &headers).await;
    assert!(answer.is_err(), "no hang-up: {answer:?}");

    // A gate that is still asked then may be the only one.
    sleep(Duration::from_secs(11)).await;
    let page = user.get("/", &headers).await;
    assert_eq!(attribute(&page.unwrap(), "data-state"), "unreachable");
}
