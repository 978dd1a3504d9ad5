//! The session API against its OpenAPI file. This test gets each kind of answer from a gate, and
//! `session_openapi.py` judges them.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Mutex;

use axum::http::Method;
use serde_json::{Value, json};
use testkit::paths::repository;
use testkit::site::{POOL, PORTAL_URL};
use testkit::user::User;
use testkit::{Cluster, eventually};

use crate::connected_portal::{SECRET, settings};
use crate::proxy_process::python_environment;
use crate::site::{Site, run};

const PACKAGES: &[&str] = &[
    "openapi-core==0.23.1",
    // The last that openapi-core accepts.
    "openapi-spec-validator==0.8.5",
    "grpcio-tools==1.86.1",
];

/// A portal that records its calls.
struct Portal {
    port: u16,
    exchanges: Mutex<Vec<Value>>,
}

impl Portal {
    async fn send(
        &self,
        (method, secret): (Method, &str),
        call: &str,
        request: &Value,
    ) -> Result<Value, String> {
        let (path, body) = (
            format!("/preau.v1.SessionService/{call}"),
            request.to_string(),
        );
        let secret = format!("Bearer {secret}");
        let sent = [("authorization", &*secret), ("prefer", "wait=0")];
        let mut portal = User::new(self.port);
        let answer = portal
            .send(method, &path, &sent, body.clone().into())
            .await?;
        let headers = answer
            .headers
            .keys()
            .map(|it| (it.as_str(), answer.header(it.as_str())));
        self.exchanges.lock().unwrap().push(json!({
            "path": path, "request_headers": BTreeMap::from(sent), "request": body,
            "status": answer.status.as_u16(), "headers": BTreeMap::from_iter(headers),
            "body": answer.text(),
        }));
        Ok(serde_json::from_slice(&answer.body).unwrap())
    }

    async fn call(&self, call: &str, request: &Value) -> Result<Value, String> {
        let secret = format!("portal-{SECRET}");
        self.send((Method::POST, &secret), call, request).await
    }

    /// Repeats a call until its answer has this state or error code.
    async fn until(&self, call: &str, request: &Value, wanted: &str) -> Value {
        eventually(&format!("{call} {request} gives {wanted}"), || async {
            let answer = self.call(call, request).await?;
            match answer["state"] == wanted || answer["code"] == wanted {
                true => Ok(answer),
                false => Err(answer.to_string()),
            }
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: installs the validators, and restarts a gate"]
async fn session_api_answers_as_its_openapi_file_says() {
    let prepare = || python_environment("openapi-venv", PACKAGES);
    let Some(venv) = needs::or_skip(tokio::task::spawn_blocking(prepare).await.unwrap()) else {
        return;
    };
    let cluster = Cluster::start(1).await;
    let settings = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
    let settings = format!("fencing = false\n{settings}");
    let mut site = Site::start_with(cluster, "", &settings, 1, 1).await;
    let portal = Portal {
        port: site.gate(0).api_port,
        exchanges: Mutex::default(),
    };
    let user = |name: &str| json!({ "user": name });
    let calls = [
        (
            "Check",
            json!({ "user": "b", "uri": "/", "headers": ["accept: text/html"] }),
            [json!({ "usr": 1 }), json!({ "user": "a", "unix_s": -1 })],
        ),
        (
            "Acquire",
            user("a"),
            [json!({}), json!({ "user": "a", "usr": 1 })],
        ),
        (
            "Touch",
            json!({ "users": ["a", "b"] }),
            [user("a"), json!({ "users": [""] })],
        ),
        ("Release", user("a"), [user(""), user(&"a".repeat(257))]),
    ];

    let all_fields = json!({
        "user": "a", "class": "everyone", "return_path": "/", "token": null, "at_work": false,
    });
    portal.until("Acquire", &all_fields, "seated").await;
    portal.until("Acquire", &user("b"), "waiting").await;
    for (call, good, bad) in &calls {
        let secret = format!("portal-{SECRET}");
        for how in [(Method::POST, "wrong"), (Method::PUT, &secret)] {
            portal.send(how, call, good).await.unwrap();
        }
        for request in bad.iter().chain([good]) {
            portal.call(call, request).await.unwrap();
        }
    }
    portal.until("Acquire", &user("b"), "seated").await;
    for (mode, state) in [
        ("pause", "paused"),
        ("close", "before"),
        ("drain", "no-entry"),
    ] {
        site.cluster.run(&["pool", mode, POOL, "--reason", "Test."]);
        portal.until("Acquire", &user(state), state).await;
    }
    site.cluster.run(&["pool", "open", POOL]);
    let limit = ["--session-max-s", "600", "--session-warning-s", "599"];
    site.cluster
        .run(&[&["pool", "set", POOL], &limit[..]].concat());
    let seat = portal.until("Acquire", &user("b"), "ending").await["token"].take();

    // Without a fence, the lease of the dead gate keeps the only slot.
    site.kill_gate(0);
    site.set_gate_name(0, "other");
    std::fs::remove_file(site.gate_file(0, "lease")).unwrap();
    site.spawn_gate(0);
    let seated = json!({ "user": "b", "token": seat });
    portal.until("Acquire", &seated, "checking").await;

    site.cluster.kill(1);
    site.replace_gate(0).await;
    for (call, good, _) in &calls {
        portal.until(call, good, "unavailable").await;
    }

    let exchanges = site.cluster.file("exchanges.json");
    std::fs::write(&exchanges, json!(portal.exchanges).to_string()).unwrap();
    let mut judge = Command::new(venv.join("bin/python"));
    judge.arg(repository().join("tests/gate/session_openapi.py"));
    judge.arg(repository().join("proto")).arg(exchanges);
    let judged = tokio::task::spawn_blocking(move || run(&mut judge));
    judged.await.unwrap().unwrap_or_else(|it| panic!("{it}"));
}
