//! The trial visit of `preau doctor --url`, and what plain `doctor` says of a full portal.

use axum::Router;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::{Html, IntoResponse as _};
use futures_util::future::join_all;
use serde_json::Value;
use simulation::country::{
    Country, findings, new_certificate, pass, preau, preau_as, report, run, start_relay,
    start_site, story, try_report,
};
use testkit::site::REGION;
use testkit::trial::outcome;
use testkit::user::{APP, BROWSER, IMAGE, User, page_without_cookies};

#[test]
#[ignore = "long: two trials"]
fn trial_needs_an_operator_and_overtakes_no_one() {
    story(async || {
        let country = Country::with_slots(1).gates(2).start().await;
        let url = format!("http://127.0.0.1:{}", country.gate(0).port());
        new_certificate("viewer").await;
        run("access grant viewer viewer").await;
        let refused = preau_as("viewer", &format!("doctor --url {url}")).await;
        assert!(refused.code != 0 && refused.out.contains("No trial visit"));

        let with_link = format!("doctor --url {url} --link");
        let report = try_report(&with_link).await.unwrap();
        let said = report.to_string();
        assert!(said.contains("through 1 gate"), "{said}");
        assert!(said.contains("gate-1"), "{said}");
        assert_eq!(country.portal.requests().sessions.len(), 1, "{said}");

        // The link works in a browser, and a guessed one doesn't.
        let path = report["link"].as_str().unwrap().strip_prefix(&url).unwrap();
        let [mut operator, mut seated, mut waiting] = country.gate(0).users();
        let opened = operator.get(path, BROWSER).await.unwrap();
        assert_eq!(opened.status, 303);
        assert_eq!(opened.set_cookies("preau-trial").len(), 1);
        let guessed = operator.get("/preau/trial?key=1", BROWSER).await.unwrap();
        assert!(guessed.set_cookies("preau-trial").is_empty());

        seated.get_in().await;
        waiting.queue().await;
        let said = try_report(&with_link).await.unwrap().to_string();
        assert!(said.contains("whether the visit enters"), "{said}");
        seated.leave().await;
        waiting.get_in().await;
        assert_eq!(country.portal.requests().sessions.len(), 3);
    });
}

#[test]
#[ignore = "long: watches a full portal for 45 s"]
fn full_portal_with_robots_and_monitors_is_well_and_says_why_users_wait() {
    story(async || {
        let country = Country::with_slots(5).start().await;
        let gate = country.gate(0);
        let (mut seated, mut waiting) = (gate.users::<5>(), gate.user());
        join_all(seated.iter_mut().map(User::get_in)).await;
        waiting.queue().await;
        let crawler = [("accept", "text/html"), ("user-agent", "Googlebot/2.1")];
        for _ in 0..45 {
            for (path, headers) in [
                ("/apple-touch-icon.png", &[("accept", "*/*")][..]),
                ("/favicon.ico", IMAGE),
                ("/robots.txt", &[]),
                ("/wp-login.php", &[]),
                ("/api/health", APP),
                ("/", &crawler),
                // A monitor that passes for a browser, and keeps no cookie.
                ("/", BROWSER),
            ] {
                let proxied = [headers, &[("x-forwarded-for", "192.0.2.7")]].concat();
                gate.user().get(path, &proxied).await.unwrap();
            }
            page_without_cookies(gate.port(), "/").await;
            for user in &mut seated {
                assert_eq!(user.status("/", BROWSER).await, 200);
            }
            assert_eq!(waiting.state().await, "waiting");
            assert_eq!(findings().await, [Value::Null; 0]);
            pass(1).await;
        }
        assert_eq!(report("status").await["reports"], Value::Array(vec![]));
        let said = preau("doctor").await.out;
        let why = "the portal is full, with a capacity of 5 slots";
        assert!(said.contains(why) && said.contains(REGION), "{said}");
        run("pool pause ent --reason Test.").await;
        waiting.wait_for_state("paused").await;
    });
}

/// Returns the pages of a server of a portal. `direct` is the port of a way around the gates.
fn redirecting(direct: u16, at_one: StatusCode) -> Router {
    Router::new().fallback(async move |uri: axum::http::Uri| {
        let to = |target: &str| (StatusCode::FOUND, [(LOCATION, target)]).into_response();
        match uri.path() {
            "/%C3%A9l%C3%A8ves" => to("/moodle/"),
            "/own" => to("/own/port"),
            "/own/port" => to(&format!("http://127.0.0.1:{direct}/")),
            "/cas" => to(&format!("http://127.0.0.1:{direct}/login?service=a")),
            "/loop" => to("/loop"),
            "/moved" => to("/broken"),
            "/broken" => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
            "/one" => at_one.into_response(),
            _ => "<p>Bonjour".into_response(),
        }
    })
}

#[test]
#[ignore = "long: six trials"]
fn trial_judges_where_the_portal_sends_its_users() {
    story(async || {
        let country = Country::with_slots(100).gates(2).prepare().await;
        let direct = start_site(Router::new().fallback(async || Html("<p>Bonjour"))).await;
        for (gate, at_one) in country
            .gates
            .iter()
            .zip([StatusCode::OK, StatusCode::FORBIDDEN])
        {
            gate.set_upstream(start_site(redirecting(direct, at_one)).await);
            gate.start();
        }
        country.wait_until_met().await;
        let port = start_relay(country.ports()).await;
        for (path, wanted) in [
            ("/élèves", Ok("/moodle/ lacks /preau/session.js")),
            ("/own", Err("where no gate counts them")),
            ("/cas", Ok("the login at")),
            ("/loop", Err("redirects without end")),
            ("/moved", Err("/broken answers 500")),
            ("/one", Err(r#"403 Forbidden through gate \"gate-1"#)),
        ] {
            let report = try_report(&format!("doctor --url http://127.0.0.1:{port}{path}")).await;
            testkit::trial::check(outcome(&report.unwrap()), wanted);
        }
    });
}
