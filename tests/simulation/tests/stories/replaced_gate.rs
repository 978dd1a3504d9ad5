//! A gate comes back under its name and without its disk, before the balancer has missed it.

use simulation::country::{Country, pass, story};
use testkit::site::PORTAL_URL;
use testkit::user::{BROWSER, User, attribute};

/// Fills a portal through two gates. Returns two users of each, who now call the first gate.
async fn full_portal() -> (Country, [User; 4]) {
    let country = Country::with_slots(6).gates(2).start().await;
    let mut users = [0, 0, 1, 1].map(|nth| country.gate(nth).user());
    for user in &mut users {
        user.get_in().await;
        user.at(country.gate(0).port());
    }
    country.gate(0).get_in("leaves").await;
    country.gate(1).get_in("stays").await;
    country.wait_for_report(6).await;
    (country, users)
}

#[test]
fn every_kind_of_request_waits_for_the_lease() {
    story(async || {
        let (country, [mut own, mut own_leaver, mut other, mut other_leaver]) = full_portal().await;
        let gate = country.gate(0);
        let late = country.gate(1).acquire("late").await;
        let link = late["wait_url"].as_str().unwrap();
        let link = &link[link.find("/preau/").unwrap()..];
        let [mut tab, mut other_tab] = gate.users();
        let way_back = attribute(&tab.get(link, BROWSER).await.unwrap(), "data-to");

        gate.replace().await;
        let (own_page, other_page, waiting_page, back, staying, ..) = tokio::join!(
            own.status("/", BROWSER),
            other.status("/", BROWSER),
            tab.get(link, BROWSER),
            other_tab.open(&way_back),
            gate.acquire("stays"),
            gate.release("leaves"),
            own_leaver.leave(),
            other_leaver.leave(),
        );
        assert_eq!([own_page, other_page], [200; 2]);
        let waiting_page = waiting_page.unwrap();
        let is_in = waiting_page
            .header("location")
            .starts_with("/preau/return/");
        assert!(is_in || attribute(&waiting_page, "data-state") == "waiting");
        assert_eq!(back, format!("{PORTAL_URL}/"));
        assert_eq!(staying["admitted"], true);

        for user in ["late", "next", "last"] {
            country.gate(1).get_in(user).await;
        }
    });
}

#[test]
fn seated_users_go_to_another_gate_if_the_lease_is_late() {
    story(async || {
        let (country, [mut user, ..]) = full_portal().await;
        country.cluster.kill_all();
        country.gate(0).replace().await;
        let headers = [BROWSER, &[("x-forwarded-for", "192.0.2.1")]].concat();
        let answer = user.get("/", &headers).await;
        assert!(answer.is_err(), "no hang-up: {answer:?}");

        // A gate that is still asked then may be the only one.
        pass(11).await;
        let page = user.get("/", &headers).await;
        assert_eq!(attribute(&page.unwrap(), "data-state"), "unreachable");
    });
}
