//! Borrowed slots, late submissions, background requests and observing.

use std::time::Duration;

use futures_util::future::join_all;
use simulation::country::{Country, pass, story};
use testkit::request_kinds::{self, Kind};
use testkit::user::{APP, BROWSER, User, fill};
use tokio::time::sleep;

#[test]
fn flood_without_cookies_keeps_no_user_out() {
    story(async || {
        let country = Country::with_slots(40).start().await;
        let gate = country.gate(0);
        let flood = join_all((0..60).map(async |nth| {
            let from = format!("198.18.{nth}.1");
            let headers = [BROWSER, &[("x-forwarded-for", &from)]].concat();
            loop {
                gate.user().get("/", &headers).await.unwrap();
                sleep(Duration::from_millis(100)).await;
            }
        }));
        let users = async {
            for _ in 0..20 {
                sleep(Duration::from_millis(200)).await;
                let lent = gate.metric("in_use_slots").await;
                assert!(lent <= Some(20), "{lent:?}");
            }
            join_all(gate.users::<40>().iter_mut().map(User::get_in)).await;
        };
        tokio::select! {
            _ = flood => {}
            () = users => assert_eq!(country.portal.requests().sessions.len(), 40),
        }
    });
}

#[test]
#[ignore = "long: 21 simulated minutes"]
fn chat_tab_holds_no_slot_and_the_next_requests_share_one_new_session() {
    story(async || {
        let rules = "rules = [{ action = 'background', path = '/chat' }]";
        let country = Country::with_slots(2).settings(rules).start().await;
        let mut user = country.gate(0).user();
        user.get_in().await;
        for _ in 0..41 {
            pass(30).await;
            assert_eq!(user.status("/chat", APP).await, 200);
        }
        assert_eq!(user.state().await, "over");
        let mut ids = join_all((0..6).map(async |_| {
            let mut tab = user.clone();
            assert_eq!(tab.status("/api", APP).await, 200);
            tab.id()
        }))
        .await;
        ids.dedup();
        assert_eq!(ids.len(), 1);
    });
}

#[test]
#[ignore = "long: 11 simulated minutes"]
fn late_autosave_gets_the_next_free_slot_but_no_session() {
    story(async || {
        let country = Country::with_slots(1)
            .pool("session = { max_s = 60 }")
            .start()
            .await;
        let gate = country.gate(0);
        let mut pupil = gate.user();
        pupil.get_in().await;
        // The limit waits for her next page for ten minutes.
        pass(660).await;
        gate.wait_for_metric("in_use_slots", 0).await;
        let [mut next, mut last] = fill(gate.port()).await;
        // `session.js` joins the queue when its user goes on typing.
        pupil.get("/preau/turn?join=1", APP).await.unwrap();
        assert_eq!(pupil.state().await, "waiting");

        let autosave = Kind::parse("autosave | empty | POST /save | 500");
        let save = || autosave.send(gate.port(), "pupil", pupil.token.as_deref());
        assert_eq!(save().await.0, 307, "the browser repeats it");
        assert!(country.portal.take_received().is_empty(), "over the budget");
        let ((status, _), ()) = tokio::join!(save(), async {
            pass(1).await;
            next.leave().await;
        });
        assert_eq!((status, country.portal.take_received().len()), (200, 1));
        last.get_in().await;
        assert_eq!(pupil.status("/", BROWSER).await, 503);
    });
}

#[test]
fn app_queues_and_enters_by_its_own_credential() {
    story(async || {
        let country = Country::with_slots(1)
            .settings("credentials = [{ query = 'token' }]")
            .start()
            .await;
        let gate = country.gate(0);
        let mut first = gate.user();
        first.get_in().await;
        let app = async |path| gate.user().status(path, APP).await;
        for _ in 0..3 {
            assert_eq!(app("/api?token=a").await, 429);
        }
        gate.wait_for_metric("queue_users", 1).await;
        first.leave().await;
        gate.wait_for_metric("queue_users", 0).await;
        assert_eq!(app("/api?token=b").await, 429);
        assert_eq!(app("/api?token=a").await, 200);
    });
}

#[test]
fn observer_blocks_nothing_and_counts_without_a_cluster() {
    story(async || {
        let country = Country::with_slots(1).prepare().await;
        let gate = country.gate(0);
        gate.reconfigure(|file| {
            let keeps = |line: &&str| {
                ["pool", "upstream", "listen", "admin"]
                    .iter()
                    .any(|it| line.starts_with(it))
            };
            let kept = Vec::from_iter(file.lines().filter(keeps).take(4)).join("\n");
            format!("observe = true\ntrial.capacity = 2\nkeys = 'keys'\n{kept}")
        });
        gate.start();
        gate.wait_until_ready().await;
        let mut users = gate.users::<5>();
        for user in &mut users {
            user.get_in().await;
        }
        users[0].leave().await;
        for kind in request_kinds::all() {
            assert_eq!(
                kind.send(gate.port(), "new", None).await.0,
                200,
                "{}",
                kind.name
            );
        }
        for (name, count) in [
            ("observed_sessions", 4),
            ("observed_peak_sessions", 5),
            ("observed_waiting_users_total", 3),
            (
                "observed_requests_total{kind=\"preflight\",outcome=\"refused\"}",
                2,
            ),
        ] {
            gate.wait_for_metric(name, count).await;
        }
    });
}

#[test]
#[ignore = "long: 20 simulated minutes"]
fn request_in_progress_keeps_its_session_from_becoming_idle() {
    story(async || {
        let country = Country::with_slots(100)
            .settings("limits.upstream_s = 3_600")
            .start()
            .await;
        let mut users = country.gate(0).users::<3>();
        let mut connections = Vec::new();
        // No answer yet, an answer whose body goes on, and one that is complete.
        for (user, path) in users.iter_mut().zip(["/never", "/events", "/"]) {
            user.get_in().await;
            connections.push(user.begin(path, "Accept: */*").await);
        }
        pass(1_205).await;
        for (user, state) in users.iter_mut().zip(["seated", "seated", "over"]) {
            assert_eq!(user.state().await, state);
        }
    });
}
