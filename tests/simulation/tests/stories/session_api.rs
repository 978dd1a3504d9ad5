//! The session API, as portals without a library call it.

use std::time::Duration;

use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use serde_json::json;
use simulation::country::{Country, Gate, net, pass, run, story};
use testkit::site::{PORTAL_SECRET, PORTAL_URL};
use testkit::user::{BROWSER, attribute};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::records::session;

async fn pause(country: &Country) {
    run("pool pause ent --reason Test.").await;
    for gate in &country.gates {
        gate.acquire_until(json!({ "user": "a" }), "state", "paused".into())
            .await;
    }
}

/// Asks for each of many new users at all these gates at once.
async fn check_one_place_each(gates: &[Gate]) {
    let users = Vec::from_iter((0..40).map(|nth| format!("user-{nth}")));
    let at_all = |user| join_all(gates.iter().map(move |gate| gate.acquire(user)));
    for answers in join_all(users.iter().map(|user| at_all(user))).await {
        let ids = Vec::from_iter(answers.into_iter().map(session));
        assert!(ids.iter().all(|it| *it == ids[0]), "{ids:?}");
    }
}

#[test]
fn any_gate_takes_any_call_and_portals_share_the_queue_with_browsers() {
    story(async || {
        let country = Country::with_slots(3)
            .gates(3)
            .pool("session = { idle_s = 100 }")
            .start()
            .await;
        let gates = country.all::<3>();
        let at_once = (0..9).map(|nth| gates[nth % 3].get_in(["a", "b", "c"][nth / 3]));
        for answer in join_all(at_once).await {
            // A quarter of the idle limit, at most.
            assert!(
                (15..=25).contains(&answer["ask_in_s"].as_u64().unwrap()),
                "{answer}"
            );
            assert_eq!(answer["wait_url"], "");
        }

        // The key counts, so a damaged token costs no seat and takes no second place.
        let seat = gates[0].acquire("a").await["token"].take();
        let seat = seat.as_str().unwrap();
        for gate in gates {
            let answer = gate
                .call(
                    "Acquire",
                    json!({ "user": "a", "token": &seat[..seat.len() - 5] }),
                )
                .await;
            assert_eq!(answer["admitted"], true, "{answer}");
        }

        let first = join_all(gates.map(|gate| gate.acquire("first"))).await;
        assert!(first.iter().all(|answer| answer["state"] == "waiting"));
        pass(2).await;
        let mut browser = gates[1].user();
        browser.queue().await;
        pass(2).await;
        for gate in gates {
            let last = gate
                .acquire_until(json!({ "user": "last" }), "ahead", 2.into())
                .await;
            assert_ne!(last["token"], "");
        }
        country.wait_for_sum("queue_users", 3).await;

        // Touch begins no session, and names those who have none.
        let ending = json!([{ "user": "first", "left_s": 0 }, { "user": "unknown", "left_s": 0 }]);
        for gate in gates {
            assert_eq!(
                gate.touch(&["a", "first", "b", "unknown", "c"]).await,
                ending
            );
        }

        for nth in [2, 2, 0] {
            gates[nth].release("a").await;
            let ended = join_all(gates.map(|gate| gate.touch(&["a"]))).await;
            assert!(ended.iter().all(|it| it[0]["user"] == "a"));
        }
        gates[1].get_in("first").await;
        assert_eq!(browser.state().await, "waiting");
        gates[0].release("b").await;
        browser.get_in().await;
        assert_eq!(gates[2].acquire("last").await["state"], "waiting");
        gates[1].release("last").await;
        country.wait_for_sum("queue_users", 0).await;
    });
}

#[test]
fn calls_at_once_give_a_user_one_place_while_a_gate_dies() {
    story(async || {
        let country = Country::with_slots(3).gates(3).start().await;
        pause(&country).await;
        // Until their next pull, the others take this gate for running.
        country.gate(2).kill();
        check_one_place_each(&country.gates[..2]).await;
    });
}

#[test]
fn calls_at_once_give_a_user_one_place_over_slow_links() {
    story(async || {
        let country = Country::with_slots(3).gates(3).start().await;
        pause(&country).await;
        for from in &country.gates {
            for to in &country.gates {
                net().delay(from.machine(), to.machine(), Duration::from_millis(150));
            }
        }
        check_one_place_each(&country.gates).await;
    });
}

#[test]
fn bad_calls_name_their_field_and_change_nothing() {
    story(async || {
        let country = Country::with_slots(3).start().await;
        let gate = country.gate(0);
        gate.get_in("in").await;
        for (name, body, start) in [
            ("Acquire", json!({}).to_string(), "user: 0 bytes given"),
            (
                "Acquire",
                json!({ "user": "é".repeat(129) }).to_string(),
                "user: 258 bytes given",
            ),
            (
                "Acquire",
                json!({ "user": 7 }).to_string(),
                "user: invalid type",
            ),
            (
                "Acquire",
                json!({ "usr": "a" }).to_string(),
                "usr: unknown field",
            ),
            (
                "Acquire",
                json!({ "user": "a", "class": "x" }).to_string(),
                "class: \"x\" given",
            ),
            ("Acquire", "user=a".into(), "body: expected value"),
            (
                "Release",
                "{\"user\":\"in\"} x".into(),
                "body: trailing characters",
            ),
            (
                "Touch",
                json!({ "users": ["in", ""] }).to_string(),
                "users[1]: 0 bytes given",
            ),
            (
                "Touch",
                json!({ "users": vec!["in"; 1_001] }).to_string(),
                "users: 1001 given",
            ),
            ("Touch", " ".repeat(513 << 10), "body: length limit"),
        ] {
            let answer = gate.post(PORTAL_SECRET, name, body).await;
            let error = answer.json();
            assert_eq!(answer.status, 400);
            assert_eq!(error["code"], "invalid_argument");
            assert!(
                error["message"].as_str().unwrap().starts_with(start),
                "{error}"
            );
        }
        // Many clients read the answer only once they have sent everything.
        let mut stream = testkit::http::connect(gate.api_port()).await.unwrap();
        let (body, mut status) = (" ".repeat(16 << 20), [0; 12]);
        let head = format!(
            "POST /preau.v1.SessionService/Touch HTTP/1.1\r\nauthorization: Bearer {PORTAL_SECRET}\r\n\
             host: gate\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        for part in (head + &body).as_bytes().chunks(64 << 10) {
            stream.write_all(part).await.unwrap();
        }
        stream.read_exact(&mut status).await.unwrap();
        assert_eq!(&status, b"HTTP/1.1 400");

        let without_name = PORTAL_SECRET.trim_start_matches("portal-");
        for (name, user) in [("Acquire", "a"), ("Release", "in")] {
            for wrong in ["", without_name] {
                assert_eq!(
                    gate.post(wrong, name, json!({ "user": user }).to_string())
                        .await
                        .status,
                    401
                );
            }
        }
        assert_eq!(
            gate.touch(&["in", "a"]).await,
            json!([{ "user": "a", "left_s": 0 }])
        );
        assert!(!gate.log().contains(without_name));
    });
}

#[test]
#[ignore = "long: 3 simulated minutes"]
fn touch_keeps_a_session_from_becoming_idle_and_announces_its_end() {
    story(async || {
        let pool = "session = { idle_s = 60, max_s = 300 }";
        let country = Country::with_slots(100).gates(2).pool(pool).start().await;
        let [own, other] = country.all();
        join_all(["idle", "active"].map(|user| own.get_in(user))).await;
        // The warning comes two minutes before the end.
        for _ in 0..9 {
            assert_eq!(other.touch(&["active"]).await, json!([]));
            pass(21).await;
        }
        let left_s = other.touch(&["active"]).await[0]["left_s"].as_u64();
        assert!(
            left_s.is_some_and(|it| (100..=120).contains(&it)),
            "{left_s:?}"
        );
        assert_eq!(other.touch(&["idle"]).await[0]["left_s"], 0);
        other.get_in("idle").await;
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn users_need_no_token_to_outlast_restarts_and_a_dead_gate() {
    story(async || {
        let country = Country::with_slots(6).gates(3).start().await;
        let gates = country.all::<3>();
        let users = Vec::from_iter((0..6).map(|nth| format!("user-{nth}")));
        join_all(users.iter().map(|user| gates[0].get_in(user))).await;
        gates[0].acquire("first").await;
        pass(2).await;
        gates[0].acquire("second").await;
        let check_seated = async |nth: usize| {
            for user in &users {
                assert_eq!(gates[nth % 3].acquire(user).await["state"], "seated");
            }
        };
        for (nth, gate) in gates.iter().enumerate() {
            gate.stop().await;
            check_seated(nth + 1).await;
            gate.start();
            country.wait_until_met().await;
            check_seated(nth).await;
        }
        country.wait_for_sum("queue_users", 2).await;
        gates[1]
            .acquire_until(json!({ "user": "second" }), "ahead", 1.into())
            .await;
        gates[2].release("user-0").await;
        gates[0].get_in("first").await;
        gates[2].release("first").await;
        gates[2].release("second").await;
        gates[0].get_in("user-0").await;

        // The copies are a tenth of a second behind.
        pass(1).await;
        let used = country.metrics("in_use_slots").await;
        let busiest = (0..3).max_by_key(|&nth| used[nth]).unwrap();
        gates[busiest].kill();
        check_seated(busiest + 1).await;
    });
}

#[test]
fn users_need_no_token_to_outlast_a_stop_of_all_gates() {
    story(async || {
        let country = Country::with_slots(2).gates(2).start().await;
        let [first, second] = country.all();
        tokio::join!(first.get_in("one"), second.get_in("two"));
        tokio::join!(first.stop(), second.stop());
        country.gates.iter().for_each(Gate::start);
        country.wait_until_met().await;
        for (user, state) in [("new", "waiting"), ("one", "seated"), ("two", "seated")] {
            assert_eq!(first.acquire(user).await["state"], state, "{user}");
        }
    });
}

#[test]
fn user_needs_no_token_to_outlast_the_reboot_of_a_lone_gate() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let gate = country.gate(0);
        let before = session(gate.get_in("in").await);
        gate.stop().await;
        gate.reboot();
        gate.start();
        gate.wait_until_ready().await;
        for _ in 0..3 {
            assert_eq!(gate.acquire("new").await["state"], "waiting");
            pass(1).await;
        }
        assert_eq!(session(gate.get_in("in").await), before);
    });
}

#[test]
fn confirmed_release_outlasts_the_crash_of_a_lone_gate() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let gate = country.gate(0);
        gate.get_in("gone").await;
        // The lease file learns of the session with the next report.
        pass(2).await;
        gate.release("gone").await;
        gate.restart().await;
        gate.get_in("next").await;
    });
}

#[test]
fn token_keeps_a_session_and_a_place_through_the_crash_of_a_lone_gate() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let gate = country.gate(0);
        let seat = gate.get_in("in").await["token"].take();
        let ticket = gate.acquire("first").await["token"].take();
        // The lease file learns of the session with the next report.
        pass(2).await;
        gate.restart().await;

        // A token is worth nothing to another user.
        let state_with_seat = async |user: &str| {
            gate.call("Acquire", json!({ "user": user, "token": seat }))
                .await["state"]
                .take()
        };
        assert_eq!(state_with_seat("late").await, "waiting");
        assert_eq!(state_with_seat("in").await, "seated");
        gate.acquire_until(
            json!({ "user": "first", "token": ticket }),
            "ahead",
            0.into(),
        )
        .await;

        gate.release("in").await;
        assert_eq!(state_with_seat("in").await, "waiting");
        gate.get_in("first").await;
    });
}

#[test]
fn waiting_page_needs_no_cookie_and_leads_only_to_the_portal() {
    story(async || {
        let country = Country::with_slots(1).gates(2).start().await;
        let [own, other] = country.all();
        own.get_in("in").await;
        let link = async |path: &str| {
            let answer = own
                .call("Acquire", json!({ "user": "a", "return_path": path }))
                .await;
            let origin = format!("http://127.0.0.1:{}", own.port());
            answer["wait_url"]
                .as_str()
                .unwrap()
                .strip_prefix(&origin)
                .unwrap()
                .to_owned()
        };
        let open = async |path: &str| {
            let answer = other.user().get(path, BROWSER).await.unwrap();
            assert_eq!(answer.header("set-cookie"), "");
            answer
        };
        pause(&country).await;
        let long = format!("/cours?{}", "q=%C3%A9&".repeat(400));
        for (path, back) in [
            ("/cours?a=1&b=%2F", "/cours?a=1&b=%2F"),
            (&long, &long),
            (&long.repeat(3), "/"),
            ("//evil.example/", "/"),
            ("@evil.example/", "/"),
            ("https://evil.example/", "/"),
        ] {
            let page = open(&link(path).await).await;
            assert_eq!(
                open(&attribute(&page, "data-ask")).await.json()["state"],
                "paused"
            );
            let to = open(&attribute(&page, "data-to")).await;
            assert_eq!(to.header("location"), format!("{PORTAL_URL}{back}"));
        }
        country.wait_for_sum("queue_users", 1).await;

        // Leaving works by the link, and an open tab doesn't queue the user again.
        let old = link("/").await;
        let leave = attribute(&open(&old).await, "action");
        let left = own
            .user()
            .send(Method::POST, &leave, BROWSER, Bytes::new())
            .await
            .unwrap();
        for path in [left.header("location"), &old] {
            assert_eq!(attribute(&open(path).await, "data-state"), "lost");
        }
        country.wait_for_sum("queue_users", 0).await;

        // The old link follows the user to their new place.
        let forged = link("/").await.replacen("return%2F", "return%2FA", 1);
        let refused = open(&forged).await;
        assert_eq!(open(refused.header("location")).await.status, 404);
        run("pool open ent").await;
        other.release("in").await;
        other.get_in("a").await;
        assert!(
            open(&old)
                .await
                .header("location")
                .starts_with("/preau/return/")
        );
    });
}
