//! The findings of `preau doctor` about gates, and the reload of a gate's settings.

use std::fs;

use futures_util::future::join_all;
use serde_json::Value;
use serde_json::json;
use simulation::country::{
    Country, Gate, findings, pass, preau, run, story, try_report, wait_for_finding, wait_for_health,
};
use testkit::user::{BROWSER, User};
use testkit::{eventually, until};

use crate::crowds::full_at_three_gates;

/// Waits for the codes of the symptoms, and of the gates' problems.
async fn wait_for_codes(wanted: &[&str]) {
    eventually(&format!("{wanted:?}"), async || {
        let status = try_report("status").await?;
        let reports = status["reports"].as_array().unwrap().iter();
        let found = Vec::from_iter(reports.map(|it| it["code"].as_str().unwrap()));
        (found == wanted).then_some(()).ok_or(format!("{found:?}"))
    })
    .await;
}

/// Returns the page for a browser that keeps no cookie.
async fn page_of(gate: &Gate) -> String {
    let mut page = "/preau/enter?to=/".to_owned();
    while page.starts_with('/') {
        page = gate.user().open(&page).await;
    }
    page
}

/// Changes a gate's file, and waits until its page shows that the gate has read it.
async fn reload(gate: &Gate, mark: &str, lines: &str) {
    gate.reconfigure(|file| {
        let file = file.split_once("# end\n").map_or(&*file, |it| it.1);
        format!("page.service = '{mark}'\n{lines}\n# end\n{file}")
    });
    gate.reload();
    until(mark, async || page_of(gate).await.contains(mark)).await;
}

#[test]
#[ignore = "long: several busy machines"]
fn quiet_portal_is_well_with_long_sessions() {
    story(async || {
        let (_country, mut users) = full_at_three_gates().await;
        // Most users then never come to their own gate.
        users.ports.truncate(1);
        for _ in 0..15 {
            users.check_unnoticed(1).await;
            assert_eq!(findings().await, [Value::Null; 0]);
            pass(2).await;
        }
        let checked = try_report("doctor").await.unwrap()["checked"].to_string();
        assert!(checked.contains("the gates' own problems"), "{checked}");
    });
}

#[test]
fn quiet_gate_reports_login_calls_a_dead_portal_other_keys_and_its_certificate() {
    story(async || {
        let country = Country::with_slots(4).start().await;
        let gate = country.gate(0);
        let mut users = gate.users::<8>();
        join_all(users[..4].iter_mut().map(User::get_in)).await;
        join_all(users[4..].iter_mut().map(User::queue)).await;
        assert_eq!(
            gate.user()
                .status("/cas/serviceValidate?ticket=ST-1", &[])
                .await,
            429
        );
        wait_for_finding("refused at /cas/serviceValidate.").await;

        country.kill_portal();
        gate.restart().await;
        for user in &mut users[..4] {
            assert_eq!(user.status("/", BROWSER).await, 502);
        }
        wait_for_finding("the portal fails").await;
        assert!(
            !preau("doctor")
                .await
                .to_string()
                .contains("portals are slow")
        );

        gate.give_other_keys().await;
        gate.restart().await;
        join_all(users.iter_mut().map(|user| user.get("/", BROWSER))).await;
        wait_for_finding("seated users are refused").await;
        wait_for_finding("users lose their places").await;

        let key = rcgen::KeyPair::generate().unwrap();
        let mut expired = rcgen::CertificateParams::default();
        expired.not_after = rcgen::date_time_ymd(2021, 4, 6);
        testkit::write_secret(
            "expired.pem",
            expired.self_signed(&key).unwrap().pem() + &key.serialize_pem(),
        );
        gate.reconfigure(|file| file + "[https]\ncert = 'expired.pem'\nkey = 'expired.pem'\n");
        gate.restart().await;
        wait_for_finding("expired on 2021-04-06").await;
        assert!(
            preau("gate --check --config gate-0.toml")
                .await
                .failed(2)
                .contains("it has expired")
        );
    });
}

#[test]
fn key_that_verifies_no_token_is_named_until_it_is_mended() {
    story(async || {
        let country = Country::with_slots(5).start().await;
        let gate = country.gate(0);
        let publish = |kid: &str, chars: usize| {
            let key = json!({ "kty": "RSA", "kid": kid, "n": "_".repeat(chars), "e": "AQAB" });
            let good = json!({ "kty": "RSA", "n": "_".repeat(512), "e": "AQAB" });
            fs::write("jwks", json!({ "keys": [key, good] }).to_string()).unwrap();
        };
        let named = |kid| format!("can't use key 1 (kid \"{kid}\"): n has 768 bits");
        publish("first", 128);
        gate.edit(
            "secret = 'identity'",
            "jwks = 'jwks'\nissuer = 'i'\naudience = 'a'",
        );
        gate.restart().await;
        let cure = wait_for_finding(&named("first")).await;
        assert!(cure.starts_with("Get the key again"), "{cure}");

        publish("second", 128);
        gate.reload();
        wait_for_finding(&named("second")).await;
        let log = gate.log();
        assert!(
            log.contains(&named("first")) && log.contains(&named("second")),
            "{log}"
        );

        publish("third", 512);
        gate.reload();
        wait_for_health().await;
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn diagnosis_names_a_pause_a_dead_gate_and_stuck_slots_and_its_commands_mend_them() {
    story(async || {
        let country = Country::with_slots(100).nodes(3).start().await;
        let gate = country.gate(0);
        gate.user().get_in().await;
        let mend = async |words: &str| {
            let action = wait_for_finding(words).await;
            run(action.split_once(": preau ").unwrap().1).await;
        };
        wait_for_health().await;
        run("pool pause ent --reason Test.").await;
        mend("Pool ent is paused").await;
        wait_for_health().await;

        gate.kill();
        mend("Gate \"gate-0\" of normandie (ent) has not reported").await;
        wait_for_finding("no gates report").await;
        gate.start();
        wait_for_health().await;

        run("backup ent.backup").await;
        country.cluster.lose_all_data().await;
        run("restore ent.backup").await;
        mend("Dead leases of \"lost-cluster\"").await;
        wait_for_health().await;
    });
}

#[test]
#[ignore = "long: several busy machines"]
fn ten_reloads_under_load_lose_no_request_seat_or_place() {
    story(async || {
        let (country, mut users) = full_at_three_gates().await;
        let mut socket = users.seated[0].socket().await.unwrap();
        let reloads = async {
            for round in 0..10 {
                let rule = format!("rules = [{{ action = 'bypass', path = '/open/{round}' }}]");
                for gate in &country.gates {
                    reload(gate, &format!("ENT {round}"), &rule).await;
                    for (path, status) in [(round, 200), (round + 99, 429), (round - 1, 429)] {
                        assert_eq!(
                            gate.user().status(&format!("/open/{path}"), &[]).await,
                            status
                        );
                    }
                }
            }
        };
        users.under_load(reloads).await;
        socket.check_echo("still open").await;
        users.check_all_slots_move().await;
    });
}

#[test]
fn reload_reports_a_bad_file_a_needed_restart_and_gates_that_differ() {
    story(async || {
        let country = Country::with_slots(100)
            .pool("[[pool.class]]\nname = 'teachers'")
            .gates(2)
            .start()
            .await;
        let [gate, other] = country.all();
        reload(gate, "first", "work_s = 60").await;
        let advice = wait_for_finding("its new work_s").await;
        assert!(advice.to_lowercase().contains("restart"), "{advice}");

        gate.edit("'first'", "'second'\nrule = 1");
        gate.reload();
        wait_for_finding("rule").await;
        assert!(page_of(gate).await.contains("first"));

        reload(gate, "third", "cookie.name = 'other'").await;
        wait_for_codes(&["settings_differ"]).await;
        wait_for_finding("`cookie`").await;
        reload(other, "third", "cookie.name = 'other'").await;
        wait_for_codes(&[]).await;
    });
}
