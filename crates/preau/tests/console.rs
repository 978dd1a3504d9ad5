//! `preau console`: who may use it, and what its changes do. `tests/browser/console.mjs` opens its page.

use serde_json::{Value, json};
use testkit::http::Answer;
use testkit::{Cluster, Console, command};

const BUDGET: &str = "[[pool]]\nname = \"ent\"\ncapacity = 100\n\
    [[pool.region]]\nname = \"normandie\"\nnominal = 60\n\
    [[pool.region]]\nname = \"corse\"\nnominal = 40\n";

/// Starts a console before a cluster of one node.
async fn start() -> (Cluster, Console) {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], BUDGET).ok();
    let console = Console::start(command(), &cluster.addresses());
    (cluster, console)
}

/// Returns all headers in lower case, one a line.
fn head(answer: &Answer) -> String {
    let lines = answer
        .headers
        .iter()
        .map(|(name, value)| format!("{name}: {}\n", value.to_str().unwrap()));
    String::from_iter(lines).to_lowercase()
}

#[tokio::test]
async fn only_the_operator_can_use_the_console() {
    let (_cluster, console) = start().await;
    let (host, secret) = (console.host.as_str(), format!("Bearer {}", console.secret));
    let port = host.rsplit_once(':').unwrap().1;

    let page = console.send("GET", "/", &[("host", host)], "").await;
    assert_eq!(page.status, 200);
    for header in [
        "x-frame-options: deny",
        "frame-ancestors 'none'",
        "script-src 'self'",
        "cross-origin-resource-policy: same-origin",
        "cache-control: no-store",
    ] {
        assert!(head(&page).contains(header), "{header}: {}", head(&page));
    }
    assert!(!head(&page).contains("unsafe-inline"), "{}", head(&page));
    assert!(!page.text().contains(&console.secret));
    // A website whose name leads here: DNS rebinding.
    for other in [
        "evil.example",
        &format!("localhost:{port}"),
        "127.0.0.1",
        "",
    ] {
        let answer = console.send("GET", "/", &[("host", other)], "").await;
        assert_eq!(answer.status, 421, "host {other:?}");
        let headers = [("host", other), ("authorization", &secret)];
        let answer = console.send("GET", "/api/picture", &headers, "").await;
        assert_eq!(answer.status, 421, "host {other:?}");
    }

    let picture = async |headers: &[(&str, &str)]| {
        let headers = [&[("host", host)], headers].concat();
        console.send("GET", "/api/picture", &headers, "").await
    };
    assert_eq!(picture(&[]).await.status, 401);
    assert_eq!(picture(&[("authorization", "Bearer ")]).await.status, 401);
    assert_eq!(picture(&[("authorization", "Bearer x")]).await.status, 401);
    assert_eq!(picture(&[("cookie", &secret)]).await.status, 401);
    let answer = picture(&[
        ("authorization", &secret),
        ("origin", "http://evil.example"),
    ])
    .await;
    assert_eq!(answer.status, 200);
    assert!(
        !head(&answer).contains("access-control"),
        "{}",
        head(&answer)
    );
    let picture: Value = serde_json::from_str(answer.text()).unwrap();
    assert_eq!(picture["budget"]["pools"][0]["name"], "ent");
    assert_eq!(picture["problems"], json!([]));
}

#[tokio::test]
async fn another_website_can_change_nothing() {
    let (cluster, console) = start().await;
    let before = cluster.terms();
    let order = json!({ "pool": "ent", "action": { "capacity": 1 }, "reason": "x" }).to_string();
    let secret = format!("Bearer {}", console.secret);
    let own = format!("http://{}", console.host);
    let json = ("content-type", "application/json");
    for (headers, status) in [
        (vec![("origin", own.as_str()), json], 401),
        (vec![("authorization", &secret), json], 403),
        (
            vec![
                ("authorization", &secret),
                ("origin", "http://evil.example"),
                json,
            ],
            403,
        ),
        (
            vec![("authorization", &secret), ("origin", "null"), json],
            403,
        ),
        // A form of another website can send this type.
        (
            vec![
                ("authorization", &secret),
                ("origin", &own),
                ("content-type", "text/plain"),
            ],
            415,
        ),
    ] {
        let headers = [vec![("host", console.host.as_str())], headers].concat();
        let answer = console.send("POST", "/api/change", &headers, &order).await;
        assert_eq!(answer.status, status, "{headers:?}: {}", answer.text());
    }
    let answer = console
        .send("OPTIONS", "/api/change", &[("host", &console.host)], "")
        .await;
    assert_eq!(answer.status, 401);
    assert!(
        !head(&answer).contains("access-control"),
        "{}",
        head(&answer)
    );
    assert_eq!(cluster.terms(), before);
}

#[tokio::test]
async fn another_account_with_the_secret_changes_nothing() {
    let Some(mut curl) = testkit::as_nobody("curl") else {
        return;
    };
    let (_cluster, console) = start().await;
    let origin = format!("http://{}", console.host);
    let order = json!({ "pool": "ent", "action": "pause", "revision": 0, "reason": "x" });
    curl.args(["--silent", "--noproxy", "*", "--data", &order.to_string()]);
    curl.args(["--header", "Content-Type: application/json"]);
    curl.args(["--header", &format!("Origin: {origin}")]);
    curl.args(["--oauth2-bearer", &console.secret]);
    let answer = needs::run(curl.arg(format!("{origin}/api/change"))).unwrap();
    assert!(answer.contains("not_admin"), "{answer}");

    let mut curl = testkit::as_nobody("curl").unwrap();
    curl.args([
        "--silent",
        "--noproxy",
        "*",
        "--oauth2-bearer",
        &console.secret,
    ]);
    let answer = needs::run(curl.arg(format!("{origin}/api/account"))).unwrap();
    assert_eq!(answer.trim(), r#"{"is_admin":false}"#);
}

#[tokio::test]
async fn node_tells_an_account_that_may_only_look_that_it_has_no_role_to_act() {
    let (cluster, _) = start().await;
    cluster.run(&["pool", "pause", "ent", "--reason", "Test"]);
    let Some(other) = testkit::preau_as_nobody(&["doctor", "--nodes", cluster.address(1)]) else {
        return;
    };
    // The console's buttons follow from the same answer.
    for (ran, is_told) in [(other, true), (cluster.preau(&["doctor"]), false)] {
        assert_eq!(ran.to_string().contains("Ask an admin"), is_told, "{ran}");
    }
}

#[tokio::test]
async fn preview_follows_the_clusters_own_rules_and_ends_no_emergency() {
    let (cluster, console) = start().await;
    let run = |line: &str| cluster.run(&Vec::from_iter(line.split(' ')));
    run("region set ent corse --lending-limit 15");
    run("lease take ent normandie portal --wanted 500");
    let order = json!({ "pool": "ent", "action": { "capacity": 140 }, "reason": "Test" });
    let previewed = async || {
        let forecast = console.post("/api/forecast", &order).await;
        let mut forecast: Value = serde_json::from_str(forecast.text()).unwrap();
        ["before", "after"].map(|it| forecast["regions"][1][it].take())
    };
    assert_eq!(previewed().await, [75, 115]);

    run("pool open ent --slots 40");
    assert_eq!(previewed().await, [24, 24]);
    assert_eq!(console.post("/api/change", &order).await.status, 200);
    let capacity = || cluster.json(&["pool", "show", "ent"])["capacity"].take();
    assert_eq!(capacity(), 40);
    run("pool reset ent");
    assert_eq!(capacity(), 140);
}

#[tokio::test]
async fn preview_of_a_step_has_the_limit_that_binds_and_the_slots_that_are_free_now() {
    let (cluster, console) = start().await;
    let run = |line: &str| cluster.run(&Vec::from_iter(line.split(' ')));
    run("region set ent corse --ceiling 45");
    run("pool pause ent --region corse --reason Test");
    run("lease take ent normandie portal --wanted 90");
    for (region, step, limit, free) in [
        (Some("corse"), 30, 30, 10),
        (Some("corse"), 70, 45, 10),
        (None, 50, 50, 0),
        (None, 500, 100, 10),
    ] {
        let order = json!({ "pool": "ent", "region": region, "action": { "step": step } });
        let forecast = console.post("/api/forecast", &order).await;
        let forecast: Value = serde_json::from_str(forecast.text()).unwrap();
        let found = ["slots", "limit", "free"].map(|it| forecast[it].clone());
        assert_eq!(found, [step, limit, free], "{region:?}: {forecast}");
    }
}

#[tokio::test]
async fn a_change_does_what_was_previewed_and_is_in_the_audit_trail() {
    let (cluster, console) = start().await;
    let order = |action: Value, revision: u64| {
        json!({ "pool": "ent", "region": "normandie", "action": action, "revision": revision,
                "reason": "Le portail est en panne" })
    };
    let forecast = console
        .post("/api/forecast", &order(json!("pause"), 0))
        .await;
    assert_eq!(forecast.status, 200, "{}", forecast.text());
    let forecast: Value = serde_json::from_str(forecast.text()).unwrap();
    assert_eq!(forecast["regions"][0]["name"], "normandie");
    assert_eq!(forecast["regions"][0]["mode"], "paused");
    let revision = forecast["revision"].as_u64().unwrap();

    // Someone else is faster.
    cluster.run(&["pool", "capacity", "ent", "200"]);
    let late = console
        .post("/api/change", &order(json!("pause"), revision))
        .await;
    assert_eq!(late.status, 409, "{}", late.text());

    let done = console
        .post("/api/change", &order(json!("pause"), revision + 1))
        .await;
    assert_eq!(done.status, 200, "{}", done.text());
    let region = cluster.json(&["region", "show", "ent", "normandie"]);
    assert_eq!(region["mode"], "paused");
    assert_eq!(region["reason"], "Le portail est en panne");
    let audit = cluster.json(&["audit", "--pool", "ent"]);
    assert_eq!(
        audit["records"][0]["what"],
        "pool \"ent\", region \"normandie\": paused"
    );
    assert_eq!(audit["records"][0]["comment"], "Le portail est en panne");

    let limited = console
        .post("/api/change", &order(json!({ "capacity": 7 }), 0))
        .await;
    assert_eq!(limited.status, 200, "{}", limited.text());
    let region = cluster.json(&["region", "show", "ent", "normandie"]);
    assert_eq!(
        (&region["portal"]["slots"], &region["nominal"]),
        (&json!(7), &json!(60))
    );

    for (typed, slots) in [("1\u{202f}200", 1_200), ("1.300", 1_300), (" 1,400", 1_400)] {
        console
            .post("/api/change", &order(json!({ "capacity": typed }), 0))
            .await;
        let show = ["region", "show", "ent", "normandie"];
        assert_eq!(cluster.json(&show)["ceiling"], slots);
    }
    let unreadable = console
        .post("/api/change", &order(json!({ "capacity": "2.5" }), 0))
        .await;
    let named = "capacity: 2.5 given, expected a whole number, 0 to 1000000000000";
    assert!(unreadable.text().contains(named), "{}", unreadable.text());

    let too_much = json!({ "capacity": 1_000_000_000_001_u64 });
    let refused = console.post("/api/change", &order(too_much, 0)).await;
    assert_eq!(refused.status, 400, "{}", refused.text());
    assert!(
        refused.text().contains("capacity: 1000000000001 given"),
        "{}",
        refused.text()
    );
}
