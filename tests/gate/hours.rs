//! A class of users that can't enter for some hours.

use axum::http::Method;
use bytes::Bytes;
use serde_json::Value;
use testkit::eventually;

use crate::places::identity;
use crate::site::{IDENTITY_HEADER, POOL, REGION, Site};
use crate::user::{BROWSER, User};

/// Everyone but teachers is in the first class. The calendar opens it to them.
fn budget() -> String {
    format!(
        "[[pool]]\nname = \"{POOL}\"\ncapacity = 1\nttl_ms = 10_000\n\
         [[pool.class]]\nname = \"everyone\"\n[[pool.class]]\nname = \"teachers\"\n\
         [[pool.calendar]]\nname = \"evening\"\nclass = \"everyone\"\nat = \"2100-05-18T15:30:00Z\"\naction = \"open\"\n\
         [[pool.region]]\nname = \"{REGION}\"\nnominal = 1\n"
    )
}

/// Lets a teacher in.
async fn teacher(port: u16, name: &str) -> User {
    let login = identity(name, "teacher");
    let headers = [&[(IDENTITY_HEADER, login.as_str())], BROWSER].concat();
    let user = tokio::sync::Mutex::new(User::new(port));
    eventually("a seat for a teacher", || async {
        let mut user = user.lock().await;
        for path in ["/", "/preau/enter?to=/"] {
            user.get(path, &headers).await?;
        }
        let answer = user.get("/", &headers).await?;
        let is_in = answer.status == 200;
        is_in.then_some(()).ok_or(answer.status.to_string())
    })
    .await;
    user.into_inner()
}

async fn leave(mut user: User) {
    let bearer = format!("Bearer {}", user.token.clone().unwrap());
    let headers = [("authorization", bearer.as_str())];
    let left = user.send(Method::DELETE, "/preau/v1/ticket", &headers, Bytes::new());
    assert_eq!(left.await.unwrap().status, 204);
}

#[tokio::test(flavor = "multi_thread")]
async fn users_of_a_closed_class_read_when_they_can_enter_and_others_pass_them() {
    let site = Site::start(1, 1).await;
    let port = site.gate(0).port;
    let file = site.cluster.file("hours.toml");
    std::fs::write(&file, budget()).unwrap();
    site.cluster.run(&["apply", "-f", file.to_str().unwrap()]);
    let first = teacher(port, "ada").await;
    let close = ["pool", "close", POOL, "--class", "everyone", "--reason"];
    site.cluster
        .run(&[&close[..], &["Les parents entrent à 17 h 30."]].concat());

    let mut parent = User::new(port);
    for path in ["/", "/preau/enter?to=/"] {
        parent.get(path, BROWSER).await.unwrap();
    }
    for (path, opens) in [
        ("/preau/turn?lang=fr", "Ouverture prévue le 18"),
        ("/preau/turn?lang=en", "Expected to open on 18"),
    ] {
        eventually("the time of the opening", || async {
            let answer = parent.clone().get(path, &[]).await?;
            let status: Value = serde_json::from_slice(&answer.body).unwrap();
            let text = |name: &str| status["page"][name].as_str().unwrap_or_default();
            let is_told = text("wait").starts_with(opens) && text("said").contains("17 h 30");
            let is_before = status["state"] == "before" && is_told;
            is_before.then_some(()).ok_or(status.to_string())
        })
        .await;
    }

    // The slot is free, and the parent waits. The next teacher gets it.
    leave(first).await;
    let second = teacher(port, "ben").await;
    assert_eq!(parent.state().await, "before");

    site.cluster
        .run(&["pool", "open", POOL, "--class", "everyone"]);
    leave(second).await;
    parent.get_in().await;
}
