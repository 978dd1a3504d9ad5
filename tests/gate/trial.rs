//! The trial visit of `preau doctor --url`, and what plain `doctor` sees of a wrong set-up.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use testkit::site::{HIGH_RATES, POOL, REGION};
use testkit::user::{APP, BROWSER, IMAGE, User, attribute};
use testkit::{Cluster, eventually};
use tokio::task::block_in_place;
use tokio::time::sleep;

use crate::diagnosis::codes;
use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::{Site, secure_cluster};

/// Returns what a trial visit has checked, or the problems that it has found.
pub fn trial(site: &Site, port: u16, path: &str) -> Result<String, String> {
    let url = format!("http://127.0.0.1:{port}{path}");
    let report = block_in_place(|| site.cluster.try_json(&["doctor", "--url", &url])).unwrap();
    let findings = report["findings"].as_array().unwrap().iter();
    let findings = findings.filter(|it| it["problem"].as_str().unwrap().contains("trial visit"));
    match String::from_iter(findings.map(ToString::to_string)) {
        none if none.is_empty() => Ok(format!("{} {}", report["checked"], report["not_checked"])),
        some => Err(some),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts ten proxies"]
async fn trial_meets_every_gate_behind_each_proxy() {
    let site = Site::start_with(Cluster::start(1).await, "", "", 200, 3).await;
    site.wait_until_met().await;
    for proxy in Proxy::all() {
        let Some(binary) = proxy.find_or_skip().await else {
            continue;
        };
        let running = proxy.start(&binary, &site).await;
        let said = trial(&site, running.port, "/").unwrap();
        assert!(said.contains("through 3 gates"), "{proxy:?}: {said}");
        assert!(!said.contains("visit enters"), "{proxy:?}: {said}");
        assert!(!said.contains("the rules ("), "{proxy:?}: {said}");
    }
    assert!(site.portal.requests().max_concurrent() <= 1);
    site.wait_for_sum("in_use_slots", 0).await;
    assert_eq!(site.cluster.findings(), Ok(Vec::new()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a trial in a full portal waits"]
async fn trial_needs_an_operator_and_overtakes_no_one() {
    let (cluster, tls) = secure_cluster(1).await;
    let site = Site::start_with(cluster, "", &tls, 1, 2).await;
    let (cluster, port) = (&site.cluster, site.gate(0).port);
    let url = format!("http://127.0.0.1:{port}");
    cluster.new_cert(&["viewer"]);
    cluster.run(&["access", "grant", "viewer", "viewer"]);
    let refused = cluster.preau_as("viewer", &["doctor", "--url", &url]);
    assert!(refused.code != 0 && refused.out.contains("No trial visit"));

    let link = || {
        let report = block_in_place(|| cluster.try_json(&["doctor", "--url", &url, "--link"]));
        report.unwrap()
    };
    let report = link();
    let said = report.to_string();
    assert!(
        said.contains("through 1 gate") && said.contains("gate-1"),
        "{said}"
    );
    assert_eq!(site.portal.requests().sessions.len(), 1, "{said}");

    // The link works in a browser, and a guessed one doesn't.
    let path = report["link"].as_str().unwrap().strip_prefix(&url).unwrap();
    let mut operator = User::new(port);
    let opened = operator.get(path, BROWSER).await.unwrap();
    assert_eq!(
        (
            opened.status.as_u16(),
            opened.set_cookies("preau-trial").len()
        ),
        (303, 1)
    );
    let guessed = operator.get("/preau/trial?key=1", BROWSER).await.unwrap();
    assert!(guessed.set_cookies("preau-trial").is_empty());

    let (mut seated, mut waiting) = (User::new(port), User::new(port));
    seated.get_in().await;
    waiting.queue().await;
    let said = link().to_string();
    assert!(said.contains("whether the visit enters"), "{said}");
    seated.leave().await;
    waiting.get_in().await;
    assert_eq!(site.portal.requests().sessions.len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: makes a trial"]
async fn trial_says_that_a_gate_behind_the_shipped_file_needs_an_upstream() {
    let Some(nginx) = Proxy::Nginx.find_or_skip().await else {
        return;
    };
    let mut site = Site::start(100, 1).await;
    site.restart_with(0, |file| file.replace("\nupstream", "\n# upstream"))
        .await;
    let proxy = Proxy::Nginx.start(&nginx, &site).await;
    let found = trial(&site, proxy.port, "/").unwrap_err();
    assert!(found.contains("Set it to the portal's address"), "{found}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: makes two trials"]
async fn trial_names_a_server_that_goes_around_the_gate_and_a_lost_script() {
    let Some(nginx) = Proxy::Nginx.find_or_skip().await else {
        return;
    };
    for (proxy, from, to, words) in [
        (
            Proxy::NginxAuth,
            "fail_timeout=2s;",
            "weight=19; server PORTAL;",
            "5 of 100 requests",
        ),
        (
            Proxy::Nginx,
            "location ^~",
            "location ~ \\.js$ { return 404; } location",
            "session.js",
        ),
    ] {
        let site = Site::start(100, 1).await;
        let to = to.replace("PORTAL", &format!("127.0.0.1:{}", site.portal.port));
        // With a zone, nginx's workers take turns together.
        let zone = |file: String| file.replacen("keepalive 64;", "zone z 1m; keepalive 64;", 1);
        let change = |file: String| zone(file.replacen(from, &to, 1));
        let proxy = proxy.start_nginx_with(&nginx, &site, change).await;
        let found = trial(&site, proxy.as_ref().unwrap().port, "/").unwrap_err();
        assert!(found.contains(words), "{found}");
    }
}

/// A portal whose five slots are taken, behind nginx.
async fn full_site(
    proxy: Proxy,
    settings: &str,
    change: (&str, &str),
) -> Option<(Site, ProxyProcess, Vec<User>)> {
    let nginx = Proxy::Nginx.find_or_skip().await?;
    let pool = "[[pool.class]]\nname = 'teachers'\n[pool.session]\nidle_s = 600";
    let mut site = Site::start_with(Cluster::start(1).await, pool, HIGH_RATES, 5, 1).await;
    let mut seated = Vec::from_iter((0..5).map(|_| User::new(site.gate(0).port)));
    join_all(seated.iter_mut().map(User::get_in)).await;
    // The lease file learns of the sessions with the next report.
    sleep(Duration::from_secs(2)).await;
    site.restart_with(0, |file| format!("{settings}\n{file}"))
        .await;
    let change = |file: String| file.replace(change.0, change.1);
    let proxy = proxy.start_nginx_with(&nginx, &site, change).await.unwrap();
    Some((site, proxy, seated))
}

/// Opens the portal like a browser, which drops the cookies of another domain.
async fn come(port: u16) -> User {
    let (mut user, mut path) = (User::new(port), "/".to_owned());
    for _ in 0..4 {
        let answer = user.get(&path, BROWSER).await.unwrap();
        if answer.header("set-cookie").contains("Domain=") {
            user = User::new(port);
        }
        if !answer.status.is_redirection() {
            break;
        }
        path = answer.header("location").into();
    }
    user
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for reports"]
async fn plain_doctor_names_what_a_gate_can_know_of_a_mistake() {
    let same = ("server", "server");
    let unrouted = ("^~ /preau/ {", "^~ /preau/ { return 404;");
    let bypass = "rules = [{ action = 'bypass', host = '127.0.0.1', path = '/' }]";
    let cases = [
        (
            "trusted_proxies = ['10.0.0.0/8']",
            same,
            "`trusted_proxies`",
        ),
        ("", unrouted, "never arrived there"),
        ("", ("error_page 401", "# "), "never arrived there"),
        ("cookie.domain = 'other.example'", same, "blocks cookies"),
        (bypass, same, "nearly all pages bypass it"),
    ];
    join_all(cases.map(async |(settings, change, words)| {
        let Some((site, proxy, _)) = full_site(Proxy::NginxAuth, settings, change).await else {
            return;
        };
        eventually(words, || async {
            join_all((0..12).map(|_| come(proxy.port))).await;
            let findings = format!("{:?}", site.cluster.findings()?);
            let is_named = findings.contains(words) && findings.contains("gate-0");
            is_named.then_some(()).ok_or(findings)
        })
        .await;
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: watches a full portal for 45 s"]
async fn full_portal_with_robots_and_monitors_is_well_and_says_why_users_wait() {
    let Some((site, proxy, mut seated)) = full_site(Proxy::Nginx, "", ("server", "server")).await
    else {
        return;
    };
    let mut waiting = come(proxy.port).await;
    let crawler = [("accept", "text/html"), ("user-agent", "Googlebot/2.1")];
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(45) {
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
            User::new(proxy.port).get(path, headers).await.unwrap();
        }
        page_without_cookies(proxy.port, "/").await;
        for user in &mut seated {
            assert_eq!(
                user.at(proxy.port).get("/", BROWSER).await.unwrap().status,
                200
            );
        }
        assert_eq!(waiting.state().await, "waiting");
        assert_eq!(site.cluster.findings(), Ok(Vec::new()));
        sleep(Duration::from_secs(1)).await;
    }
    assert!(codes(&site).is_empty());
    let said = site.cluster.preau(&["doctor"]).out;
    let why = "the portal is full, with a capacity of 5 slots";
    assert!(said.contains(why) && said.contains(REGION), "{said}");
    site.cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    waiting.wait_for_state("paused").await;
}

/// Follows redirects like a browser that blocks cookies, and returns the page that says so.
pub async fn page_without_cookies(port: u16, path: &str) -> String {
    let mut path = path.to_owned();
    loop {
        let answer = User::new(port).get(&path, BROWSER).await.unwrap();
        if !answer.status.is_redirection() {
            assert_eq!(attribute(&answer, "data-state"), "no-cookies");
            return String::from_utf8_lossy(&answer.body).into();
        }
        path = answer.header("location").into();
    }
}
