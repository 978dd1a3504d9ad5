//! A place belongs to one user. Other sites can't take it away, several tabs and devices share it,
//! and the next person at the same browser can't use it.

use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use client::tokens::Kind;
use serde_json::Value;
use simulation::country::{Country, Gate, run, story};
use testkit::site::{COOKIE_NAME, IDENTITY_HEADER, identity};
use testkit::user::{APP, Answer, BROWSER, FORM, IMAGE, User, fill};
use testkit::{eventually, until};
use tokio::time::sleep;

const FORM_OF_ANOTHER_SITE: &[(&str, &str)] = &[
    ("accept", "text/html"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "cross-site"),
    ("origin", "https://login.example"),
    ("content-type", "application/x-www-form-urlencoded"),
];

async fn post(user: &mut User, path: &str, headers: &[(&str, &str)]) -> Answer {
    user.send(Method::POST, path, headers, Bytes::new())
        .await
        .unwrap()
}

fn redirect(answer: &Answer) -> (u16, &str) {
    (answer.status.as_u16(), answer.header("location"))
}

fn kind_in(status: &Value) -> Option<Kind> {
    status["token"].as_str().and_then(Kind::of)
}

/// Returns a user's status, as the API has it.
pub async fn ticket(user: &User, gate: &Gate) -> Value {
    let bearer = format!("Bearer {}", user.token.as_deref().unwrap());
    let headers = [("authorization", bearer.as_str())];
    gate.user()
        .get("/preau/v1/ticket", &headers)
        .await
        .unwrap()
        .json()
}

#[test]
fn requests_without_the_cookie_do_not_take_a_users_place() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let gate = country.gate(0);
        let [mut seated, mut waiting] = fill(gate.port()).await;

        // With another site's form, the browser doesn't send the cookie. The answer must not replace it.
        let form = post(&mut gate.user(), "/acs?a=b", FORM_OF_ANOTHER_SITE).await;
        assert_eq!(redirect(&form), (503, ""));
        assert!(form.set_cookies(COOKIE_NAME).is_empty());
        for method in [Method::GET, Method::POST] {
            let answer = gate
                .user()
                .send(method, "/api", APP, Bytes::new())
                .await
                .unwrap();
            assert_eq!(answer.status, 429);
            assert!(answer.set_cookies(COOKIE_NAME).is_empty());
            assert_eq!(kind_in(&answer.json()), Some(Kind::Invitation));
        }
        assert_eq!(
            redirect(&post(&mut waiting, "/send", FORM).await),
            (503, "")
        );

        for path in ["/preau/again", "/preau/leave"] {
            for user in [&mut seated, &mut waiting] {
                let before = user.token.clone();
                let answer = post(user, path, FORM_OF_ANOTHER_SITE).await;
                assert_eq!((answer.status.as_u16(), &user.token), (403, &before));
            }
        }
        // A user who already has a place, for example from another tab, keeps it.
        for (user, expected) in [(&mut seated, "seated"), (&mut waiting, "waiting")] {
            let before = user.id();
            let answer = post(user, "/preau/again", FORM).await;
            assert_eq!(redirect(&answer), (303, "/preau/enter?to=%2F"));
            assert_eq!(user.id(), before);
            assert_eq!(user.look().await["state"], expected);
        }
    });
}

#[test]
fn place_that_was_given_up_stays_lost_and_its_user_can_queue_again() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let gate = country.gate(0);
        let [_seated, waiting] = fill(gate.port()).await;
        let mut left = gate.user();
        left.queue().await;
        let lost = left.token.clone().unwrap();
        let answer = post(&mut left, "/preau/leave", FORM).await;
        assert_eq!(answer.header("location"), "/preau/session?to=%2F&left=lost");
        assert_eq!(answer.set_cookies(COOKIE_NAME), [""]);
        left.token = Some(lost.clone());
        assert_eq!(left.look().await["state"], "lost");

        // If a browser sends several cookies with the gate's name, the valid one counts.
        let mut both = waiting.clone();
        both.token = waiting
            .token
            .map(|valid| format!("{lost}; {COOKIE_NAME}={valid}"));
        assert_eq!(both.look().await["state"], "waiting");

        assert_eq!(post(&mut left, "/preau/again", FORM).await.status, 303);
        assert_eq!(left.kind(), Some(Kind::Invitation));

        // A tab that still has the invitation can give up the place that another tab got for it.
        let mut redeemed = gate.user();
        redeemed.open("/").await;
        let mut other_tab = redeemed.clone();
        assert_eq!(redeemed.status("/preau/enter?to=/", BROWSER).await, 503);
        post(&mut other_tab, "/preau/leave", FORM).await;
        assert_eq!(redeemed.look().await["state"], "lost");
    });
}

#[test]
fn app_whose_session_is_over_reads_when_to_retry() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let [mut seated, _waiting] = fill(country.gate(0).port()).await;
        let over = seated.token.clone().unwrap();
        seated.leave().await;
        let headers = [APP[0], ("x-preau-ticket", &over)];
        let answer = country.gate(0).user().get("/api", &headers).await.unwrap();
        let status = answer.json();
        // Until the gate learns that the freed slot is taken, it asks for a new session for the app.
        let is_queued = kind_in(&status) == Some(Kind::Ticket);
        // The waiting user is then ahead of the app, unless both came in the same second.
        let (expected, retry_s) = match (is_queued, status["ahead"].as_u64()) {
            (true, Some(0)) => ("waiting", 2..=2),
            (true, Some(1)) => ("waiting", 8..=12),
            (false, None) => ("over", 10..=10),
            _ => panic!("{status}"),
        };
        assert_eq!(status["state"], expected);
        assert_eq!(answer.status, 429);
        let told_s: u64 = answer.header("retry-after").parse().unwrap();
        assert!(retry_s.contains(&told_s), "{told_s} s for {status}");
    });
}

/// A cache may store an image with its cookie.
#[test]
fn user_whose_turn_has_come_gets_the_seat_only_with_a_page() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let [mut seated, mut waiting] = fill(country.gate(0).port()).await;
        seated.leave().await;
        until("the user's turn", async || {
            let answer = waiting.get("/logo.png", IMAGE).await.unwrap();
            assert!(answer.set_cookies(COOKIE_NAME).is_empty());
            answer.status == 200
        })
        .await;
        assert_eq!(waiting.kind(), Some(Kind::Ticket));
        assert_eq!(waiting.status("/", BROWSER).await, 200);
        assert_eq!(waiting.kind(), Some(Kind::Seat));
    });
}

#[test]
fn users_of_another_gate_can_leave_and_are_told_of_a_pause() {
    story(async || {
        // With a longer lease, a successor would get the session of the gate that dies.
        let country = Country::with_slots(1)
            .pool("ttl_ms = 10_000")
            .gates(2)
            .start()
            .await;
        let other = country.gate(1);
        let [mut seated, mut waiting] = fill(country.gate(0).port()).await;
        let to = eventually("the end of the place", async || {
            let answer = post(waiting.at(other.port()), "/preau/leave", FORM).await;
            let to = answer.header("location").to_owned();
            // If the gate can't give up the place yet, the user keeps the token.
            assert_eq!(waiting.token.is_none(), to.contains("left="), "{to}");
            to.contains("left=").then_some(to.clone()).ok_or(to)
        })
        .await;
        assert_eq!(to, "/preau/session?to=%2F&left=lost");
        for gate in &country.gates {
            until("an empty queue", async || {
                gate.user()
                    .get("/preau/v1/status", APP)
                    .await
                    .unwrap()
                    .json()["waiting"]
                    == 0
            })
            .await;
        }

        // The gate of a session dies while the pool is paused.
        run("pool pause ent --reason 'Un incident.'").await;
        country.gate(0).kill();
        seated.at(other.port()).wait_for_state("paused").await;
        let status = seated.get("/preau/turn", &[]).await.unwrap().json();
        assert!(
            status["page"]["said"].to_string().contains("Un incident."),
            "{status}"
        );
        assert!(status["ask_in_s"].as_u64().unwrap() >= 25, "{status}");

        // Before the region opens, users don't see how many are ahead. Otherwise they could draw lots
        // until they like the result.
        run("pool close ent --reason 'Avant l’heure.'").await;
        eventually("a place before the opening", async || {
            let mut early = other.user();
            early.follow("/").await;
            let status = ticket(&early, other).await;
            let is_before = status["state"] == "before" && status.get("ahead").is_none();
            is_before.then_some(()).ok_or(status.to_string())
        })
        .await;
    });
}

/// Opens a page as a person who is logged in, and returns its status.
async fn open_as(person: &str, browser: &mut User, path: &str) -> u16 {
    let login = identity(person, "pupil");
    let headers = [&[(IDENTITY_HEADER, login.as_str())], BROWSER].concat();
    browser.status(path, &headers).await
}

#[test]
fn person_has_one_place_on_all_devices_and_no_one_else_can_use_it() {
    story(async || {
        let country = Country::with_slots(2).start().await;
        let [mut school, mut home, mut browser, mut phone] = country.gate(0).users();

        // Ada is in. Then Ben logs in at the same computer: he gets his own seat, and Ada is still in.
        school.get_in().await;
        let adas = school.id();
        assert_eq!(open_as("ada", &mut school, "/").await, 200);
        let mut after = school.clone();
        assert_eq!(open_as("ben", &mut after, "/").await, 200);
        assert_ne!(after.id(), adas);
        post(&mut after, "/preau/leave", FORM).await;
        assert_eq!(open_as("ada", &mut school, "/").await, 200);
        assert_eq!(open_as("ada", &mut home, "/").await, 200);
        assert_eq!(home.id(), adas);

        // Eve gets in with a browser before she logs in there, and waits with her telephone.
        browser.get_in().await;
        let eves = browser.id();
        open_as("eve", &mut phone, "/").await;
        assert_eq!(open_as("eve", &mut phone, "/preau/enter?to=/").await, 503);
        assert_eq!(phone.kind(), Some(Kind::Ticket));
        assert_eq!(open_as("eve", &mut browser, "/").await, 200);
        assert_eq!(browser.id(), eves);
        // The gate gives up the telephone's place, and the telephone uses the same session.
        assert_eq!(phone.look().await["state"], "lost");
        assert_eq!(open_as("eve", &mut phone, "/").await, 200);
        assert_eq!(phone.id(), eves);
    });
}

#[test]
fn portal_frees_the_slot_of_a_user_who_logs_out_with_one_call() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let [leaving, mut next] = fill(country.gate(0).port()).await;
        // The portal has the cookie from the user's last request. It needs nothing else.
        let bearer = format!("Bearer {}", leaving.token.as_deref().unwrap());
        let (mut portal, headers) = (country.gate(0).user(), [("authorization", &*bearer)]);
        let logout = portal.send(Method::DELETE, "/preau/v1/ticket", &headers, Bytes::new());
        assert_eq!(logout.await.unwrap().status, 204);
        assert_eq!(leaving.look().await["state"], "over");
        next.get_in().await;
    });
}

#[test]
fn newcomers_get_a_place_while_another_gate_stops() {
    story(async || {
        let country = Country::with_slots(1)
            .gates(2)
            .settings("drain_s = 0")
            .prepare()
            .await;
        run("pool pause ent --reason Test.").await;
        country.gate(0).start();
        country.gate(0).wait_until_ready().await;
        for _ in 0..4 {
            country.gate(1).start();
            country.wait_until_met().await;
            let newcomers = async {
                loop {
                    country.gate(0).user().queue().await;
                    sleep(Duration::from_millis(10)).await;
                }
            };
            tokio::select! {
                () = country.gate(1).stop() => {}
                _ = newcomers => {}
            }
        }
    });
}
