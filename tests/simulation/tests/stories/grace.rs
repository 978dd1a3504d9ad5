//! Limits, logouts, logins and speculation in a full portal, behind a proxy that asks three gates.

use simulation::country::{Country, Tabs, pass, report, run, story, wait_for_turn};
use testkit::site::{LOG_OUT, LOGOUT, QUIZ, RULES};
use testkit::until;
use testkit::user::{BROWSER, FRAME, IMAGE, PRERENDER, User, fill};

const SAML_ANSWER: &str = "/Shibboleth.sso/SAML2/POST";

/// Starts gates with the shipped rules before a portal of one slot. Returns the proxy's port too.
async fn start() -> (Country, u16) {
    let plan = Country::with_slots(1).gates(3).settings(&RULES.concat());
    let country = plan.start().await;
    let port = country.start_balancer().await;
    (country, port)
}

#[test]
#[ignore = "long: outlasts a time limit"]
fn limit_that_a_reset_restores_waits_for_the_next_page_but_one_that_answers_a_form() {
    story(async || {
        let (_country, port) = start().await;
        run("pool set ent --session-max-s 60").await;
        run("pool open ent --everyone").await;
        pass(2).await;
        let [mut pupil, mut next] = [port; 2].map(User::new);
        pupil.get_in().await;
        pass(65).await;
        assert_eq!(pupil.status("/essay", BROWSER).await, 200);
        run("pool reset ent").await;
        pupil.look_until("ending").await;
        // Her warning lasts half of the limit.
        pass(30).await;
        let is_full = async || next.clone().status("/", BROWSER).await == 303;
        until("a full portal", is_full).await;
        next.queue().await;
        for _ in 0..3 {
            assert_eq!(pupil.status("/logo.png", IMAGE).await, 200);
            assert_eq!(pupil.status("/editor", FRAME).await, 200);
        }
        assert_eq!(pupil.post("/save", BROWSER).await.status, 200);
        assert_eq!(pupil.status("/saved", BROWSER).await, 200);
        pass(5).await;
        assert_eq!(pupil.status("/course", PRERENDER).await, 503);
        assert_eq!(next.state().await, "waiting");

        // A gate at which no user waits tries for a new session, and so queues her at once.
        let page = pupil.get("/course", BROWSER).await.unwrap();
        let shows = |text| page.text().contains(text);
        let is_over = shows("data-state=\"over\"") && shows("ne vous déconnecte pas");
        assert!(is_over || shows("data-state=\"waiting\""), "{page:?}");
        next.get_in().await;
    });
}

#[test]
#[ignore = "long: outlasts two limits"]
fn quiz_outlasts_all_limits_with_its_documents_and_gives_no_waiting_user_a_way_in() {
    story(async || {
        let (country, port) = start().await;
        let [mut pupil, mut next] = fill(port).await;
        assert_eq!(pupil.status(QUIZ, BROWSER).await, 200);
        run("pool set ent --session-max-s 60 --session-idle-s 60").await;
        let tabs = Tabs::open([&next]);
        pass(90).await;
        for _ in 0..3 {
            assert_eq!(pupil.status("/map.pdf", BROWSER).await, 200);
            assert_eq!(pupil.status(QUIZ, BROWSER).await, 200);
            assert_eq!(next.status(QUIZ, BROWSER).await, 503);
        }
        let finish = pupil.post("/mod/quiz/processattempt.php", BROWSER).await;
        assert_eq!(finish.status, 200);
        assert_eq!(pupil.status("/mod/quiz/review.php", BROWSER).await, 200);
        assert_eq!(country.portal.requests().sessions.len(), 1);
        drop(tabs);
        pupil.leave().await;
        next.get_in().await;
    });
}

#[test]
#[ignore = "long: outlasts two logouts"]
fn logout_passes_on_every_hop_and_then_frees_its_slot_also_with_room() {
    story(async || {
        let (country, port) = start().await;
        let [mut pupil, mut next] = fill(port).await;
        // The page that asks for a confirmation ends nothing.
        for user in [&mut pupil, &mut next] {
            assert_eq!(user.status("/login/logout.php", BROWSER).await, 200);
        }
        assert_eq!(pupil.state().await, "seated");
        let chain = [LOG_OUT, "/unlisted", "/cas/logout", "/", "/login/"];
        let proof = [BROWSER, &[("cookie", "preau-ent-pass=proof")]].concat();
        let first = pupil.get(chain[0], &proof).await.unwrap();
        assert_eq!(first.set_cookies("preau-ent-pass"), [""]);
        for path in chain {
            assert_eq!(pupil.status(path, BROWSER).await, 200, "{path}");
        }
        for path in chain {
            // A waiting user's logout gets them nothing else.
            let wanted = if path.contains("logout") { 200 } else { 503 };
            assert_eq!(next.status(path, BROWSER).await, wanted, "{path}");
        }
        assert_eq!(pupil.state().await, "over");
        wait_for_turn(&mut next, 2 * LOGOUT.as_secs()).await;
        next.get_in().await;
        assert_eq!(pupil.status("/", BROWSER).await, 503);
        assert_eq!(pupil.status("/cas/logout", BROWSER).await, 200);
        // A gate that took the slot for free has queued her.
        pupil.leave().await;

        let seat = next.id();
        for path in chain {
            assert_eq!(next.status(path, BROWSER).await, 200, "{path}");
        }
        assert_eq!(next.id(), seat);
        pass(LOGOUT.as_secs()).await;
        country.wait_for_sum("in_use_slots", 0).await;
    });
}

#[test]
fn user_who_was_away_for_a_login_goes_first_and_begins_a_new_one() {
    story(async || {
        let (country, port) = start().await;
        let mut pupil = User::new(port);
        assert_eq!(pupil.status("/", BROWSER).await, 200);
        // Otherwise the sum may be from before the loan.
        pass(2).await;
        country.wait_for_sum("in_use_slots", 0).await;
        let [mut seated, mut later] = fill(port).await;

        let answer = pupil.post(SAML_ANSWER, BROWSER).await;
        assert_eq!(answer.header("location"), "/preau/enter?to=%2F");
        let location = pupil.open("/login/index.php?a=1&ticket=ST-7").await;
        assert!(location.contains("index.php"), "{location}");
        assert!(!location.contains("ST-7"), "{location}");
        // The redirect gives her a place. Her order counts once her gate has reported it.
        assert_eq!(pupil.status(&location, BROWSER).await, 503);
        later.look_for("Une personne est devant vous").await;
        until("both users in the cluster's queue", async || {
            report("pool show ent").await["regions"][0]["queues"][0]["waiting"] == 2
        })
        .await;
        seated.leave().await;
        pupil.get_in().await;
        assert_eq!(later.state().await, "waiting");
        assert_eq!(pupil.post(SAML_ANSWER, BROWSER).await.status, 200);
    });
}
