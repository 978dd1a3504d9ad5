//! Applications that post their logins, polls and users' work to `/`, as Roundcube does.

use std::time::Duration;

use axum::http::Method;
use simulation::country::{Country, Tabs, pass, preau, story, wait_for_finding, wait_for_turn};
use testkit::site::LOGOUT;
use testkit::user::{BROWSER, SCRIPT, User, fill};

const RULE: &str = "rules = [{ action = 'logout', query = '_task=logout' }]";
const LOG_OUT: &str = "/?_task=logout&_token=7f";
const LOG_IN: &str = "/?_task=login";
const PASSWORD: &str = "_task=login&_user=lea&_pass=s3cret";
/// A login whose fields have names that say nothing.
const NAMELESS: &str = "token=7f&field1=lea&field2=s3cret";
const ESSAY: &str = "to=a&text=Il+%C3%A9tait+une+fois+un+roi";

/// Posts a form from a script, and returns the answer's status.
async fn fetch(user: &mut User, path: &str, form: &str) -> u16 {
    let headers = [
        SCRIPT,
        &[("content-type", "application/x-www-form-urlencoded")],
    ]
    .concat();
    let sent = user.send(Method::POST, path, &headers, form.to_owned().into());
    sent.await.unwrap().status.as_u16()
}

/// Returns what has become of a form. The portal counts, and not the gate's word.
async fn fate(country: &Country, user: &mut User, form: &str) -> &'static str {
    let before = country.portal.requests().total;
    let answer = user.submit(LOG_IN, form).await;
    if country.portal.requests().total > before {
        "passed"
    } else if answer.text().contains("id=\"kept\"") {
        "kept"
    } else {
        assert_eq!(
            answer.header("location"),
            "/preau/enter?to=%2F%3F_task%3Dlogin",
            "{answer:?}"
        );
        "dropped"
    }
}

/// Lets the only session become idle, and gives its slot to the next user.
async fn run_out(pupil: &User, next: &User) -> Tabs {
    let tabs = Tabs::open([next]);
    pass(1_200).await;
    pupil.look_until("over").await;
    next.wait_for_state("seated").await;
    tabs
}

#[test]
fn login_soon_after_a_logout_gets_its_own_session_or_queues() {
    story(async || {
        let country = Country::with_slots(1).settings(RULE).start().await;
        let [mut computer, mut waiting] = country.gate(0).users();
        computer.get_in().await;
        let first = computer.id();
        assert_eq!(computer.status(LOG_OUT, BROWSER).await, 200);
        assert_eq!(fate(&country, &mut computer, PASSWORD).await, "passed");
        assert_ne!(computer.id(), first);
        assert_eq!(computer.state().await, "seated");

        let second = computer.id();
        waiting.queue().await;
        assert_eq!(computer.status(LOG_OUT, BROWSER).await, 200);
        pass(8).await;
        assert_eq!(
            fate(&country, &mut computer, "a=7f&confirm=1").await,
            "passed"
        );
        assert_eq!(computer.id(), second);
        pass(8).await;
        let mut old_tab = computer.clone();
        assert_eq!(fate(&country, &mut computer, NAMELESS).await, "dropped");
        assert_eq!(old_tab.status("/", SCRIPT).await, 429);
        waiting.wait_for_state("seated").await;
        assert_eq!(computer.state().await, "waiting");
    });
}

#[test]
#[ignore = "long: 20 simulated minutes"]
fn password_never_waits_in_a_tab_but_work_does() {
    story(async || {
        let country = Country::with_slots(1).settings(RULE).start().await;
        let [mut pupil, next] = fill(country.gate(0).port()).await;
        let _tabs = run_out(&pupil, &next).await;
        assert_eq!(
            fate(&country, &mut pupil.clone(), PASSWORD).await,
            "dropped"
        );
        assert_eq!(fate(&country, &mut pupil.clone(), "a=4&b=2").await, "kept");
        // A redirect would make a script repeat its login.
        for (path, wanted) in [("/api/essay", 307), ("/api/login", 429)] {
            assert_eq!(
                fetch(&mut pupil.clone(), path, NAMELESS).await,
                wanted,
                "{path}"
            );
        }
        assert_eq!(
            fate(&country, &mut country.gate(0).user(), PASSWORD).await,
            "dropped"
        );

        assert_eq!(pupil.status(LOG_OUT, BROWSER).await, 200);
        assert_eq!(
            fate(&country, &mut pupil.clone(), NAMELESS).await,
            "dropped"
        );
        assert_eq!(fate(&country, &mut pupil.clone(), ESSAY).await, "kept");
    });
}

#[test]
fn password_waits_in_no_tab_while_the_portal_is_down() {
    story(async || {
        let country = Country::with_slots(5).start().await;
        country.kill_portal();
        let mut pupil = country.gate(0).user();
        assert_eq!(pupil.submit(LOG_IN, ESSAY).await.status, 502);
        let answer = pupil.submit(LOG_IN, PASSWORD).await;
        assert_eq!(answer.status, 303);
        assert_eq!(answer.header("location"), LOG_IN);
    });
}

#[test]
#[ignore = "long: 20 simulated minutes"]
fn posted_poll_is_no_late_work() {
    story(async || {
        let country = Country::with_slots(1).settings(RULE).start().await;
        let [mut tab, next] = fill(country.gate(0).port()).await;
        let tick = |nth: u64| format!("folder=INBOX&since={}", 1_799_000_000 + nth);
        for nth in 0..2 {
            assert_eq!(fetch(&mut tab, "/", &tick(nth)).await, 200);
            assert_eq!(
                fetch(&mut tab, "/quiz", &format!("answer={nth}")).await,
                200
            );
        }
        let _tabs = run_out(&tab, &next).await;
        for has_queued in [false, true] {
            if has_queued {
                tab.get("/preau/turn?join=1", SCRIPT).await.unwrap();
            }
            // Work is redirected to itself, so that it waits on.
            for (path, form, wanted) in [
                ("/?_task=mail&_action=refresh", "_mbox=INBOX", 429),
                ("/", "ping=1", 429),
                ("/", &tick(7), 429),
                ("/quiz", "answer=1", 307),
                ("/?_action=refresh", ESSAY, 307),
            ] {
                assert_eq!(
                    fetch(&mut tab, path, form).await,
                    wanted,
                    "{path} {form} {has_queued}"
                );
            }
        }
        assert_eq!(tab.status(LOG_OUT, BROWSER).await, 200);
    });
}

#[test]
#[ignore = "long: 44 simulated minutes"]
fn doctor_names_a_posted_poll_at_the_front_page_and_its_rule_frees_the_slot() {
    story(async || {
        let login = "{ action = 'login', methods = ['POST'] }";
        let country = Country::with_slots(1)
            .settings(&format!("rules = [{login}]"))
            .start()
            .await;
        let gate = country.gate(0);
        let [mut tab, mut next] = gate.users();
        tab.get_in().await;
        let mut beat = tokio::time::interval(Duration::from_secs(60));
        for nth in 0..24 {
            beat.tick().await;
            assert_eq!(fetch(&mut tab, "/", "ping=1").await, 200);
            pass(nth * nth % 50).await;
            tab.status(&format!("/?_action=show{nth}"), SCRIPT).await;
        }
        wait_for_finding("pages poll / (ping=1)").await;
        let advice = "action = \"background\", path = \"/\" and query = \"ping=1\"";
        let said = preau("doctor").await.out;
        assert!(said.contains(advice), "{said}");

        gate.edit(
            login,
            &format!("{{ {} }}, {login}", advice.replace(" and", ",")),
        );
        gate.restart().await;
        tab.get_in().await;
        next.queue().await;
        for _ in 0..21 {
            beat.tick().await;
            fetch(&mut tab, "/", "ping=1").await;
            next.state().await;
        }
        next.wait_for_state("seated").await;
    });
}

#[test]
fn address_that_only_looks_like_a_logout_ends_no_session() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let [mut pupil, _] = fill(country.gate(0).port()).await;
        for path in ["/wiki/Logout", "/course?do=logout"].repeat(6) {
            assert_eq!(pupil.open(path).await, "the portal");
        }
        assert_eq!(pupil.state().await, "seated");
    });
}

#[test]
fn form_after_a_logout_waits_in_no_tab_behind_a_proxy_that_asks_three_gates() {
    story(async || {
        let country = Country::with_slots(1).gates(3).settings(RULE).start().await;
        let [mut computer, mut next] = fill(country.start_balancer().await).await;
        assert_eq!(computer.status(LOG_OUT, BROWSER).await, 200);
        wait_for_turn(&mut next, 2 * LOGOUT.as_secs()).await;
        assert_eq!(fetch(&mut computer.clone(), "/", "a=b").await, 429);
        // The second attempt comes with a ticket.
        for _ in 0..2 {
            assert_eq!(fate(&country, &mut computer, NAMELESS).await, "dropped");
        }
        assert_eq!(computer.state().await, "waiting");
    });
}
