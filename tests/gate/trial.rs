//! The trial visit of `preau doctor --url`, and what plain `doctor` sees of a wrong set-up.

use futures_util::future::join_all;
use testkit::site::HIGH_RATES;
use testkit::trial::{check, outcome};
use testkit::user::{BROWSER, User};
use testkit::{Cluster, eventually, releases};
use tokio::task::block_in_place;

use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::Site;

/// Returns what a trial visit has checked, or the problems that it has found.
pub fn trial(site: &Site, port: u16, path: &str) -> Result<String, String> {
    let url = format!("http://127.0.0.1:{port}{path}");
    let report = block_in_place(|| site.cluster.try_json(&["doctor", "--url", &url])).unwrap();
    outcome(&report)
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

/// A portal whose five slots are taken, behind an nginx that asks.
async fn full_site(settings: &str, change: (&str, &str)) -> Option<(Site, ProxyProcess)> {
    let nginx = Proxy::Nginx.find_or_skip().await?;
    let pool = "[[pool.class]]\nname = 'teachers'\n[pool.session]\nidle_s = 600";
    let mut site = Site::start_with(Cluster::start(1).await, pool, HIGH_RATES, 5, 1).await;
    let mut seated = Vec::from_iter((0..5).map(|_| User::new(site.gate(0).port)));
    join_all(seated.iter_mut().map(User::get_in)).await;
    // The lease file learns of the sessions with the next report.
    site.wait_for_report(5).await;
    site.restart_with(0, |file| format!("{settings}\n{file}"))
        .await;
    let change = |file: String| file.replace(change.0, change.1);
    let proxy = Proxy::NginxAuth
        .start_nginx_with(&nginx, &site, change)
        .await;
    Some((site, proxy.unwrap()))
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
        let Some((site, proxy)) = full_site(settings, change).await else {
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
#[ignore = "release: builds the release"]
async fn rules_at_gates_of_older_releases_are_not_checked() {
    let Some(old) = releases::of("0.5.0") else {
        return;
    };
    let mut site = Site::with_defaults(100, "", testkit::site::RULES[0]).await;
    site.cluster.program = old.program;
    site.restart_with(0, |file| file).await;
    let found = trial(&site, site.gate(0).port, "/cas/login");
    check(found, Ok("the rules (a gate is of 0.5.0"));
}
