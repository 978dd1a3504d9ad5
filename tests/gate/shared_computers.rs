//! No account stays open for a computer's next user, at a gate without any rule.

use axum::http::Method;
use testkit::Cluster;
use testkit::user::{Answer, BROWSER, User, fill};

use crate::browser::{browser_scripts, nginx, run_script};
use crate::proxy_process::Proxy;
use crate::site::Site;

const FORM: &[(&str, &str)] = &[
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "navigate"),
    ("content-type", "application/x-www-form-urlencoded"),
];

/// Returns users whose sessions have ended, while another has the only slot.
async fn ended<const N: usize>(port: u16) -> [User; N] {
    let mut users = [(); N].map(|()| User::new(port));
    for user in &mut users {
        user.get_in().await;
        user.clone().leave().await;
    }
    fill(port).await;
    users
}

/// Returns the answer to a request, if the request has reached the portal.
async fn passed(site: &Site, user: &mut User, method: Method, path: &str) -> Option<Answer> {
    let before = site.portal.requests().total;
    let headers = if method == Method::GET { BROWSER } else { FORM };
    let answer = user.send(method, path, headers, "".into()).await.unwrap();
    (site.portal.requests().total > before).then_some(answer)
}

async fn check_logouts(site: &Site, port: u16, is_proxy: bool) {
    let [mut pupil, mut other, mut browsing] = ended(port).await;
    for (method, path) in [
        (Method::GET, "/logout"),
        (Method::POST, "/accounts/logout/"),
        (Method::GET, "/login/logout.php?sesskey=7f"),
        (Method::GET, "/cas/logout?service=%2F"),
        (Method::GET, "/d%C3%A9connexion"),
    ] {
        let answer = passed(site, &mut pupil, method, path).await;
        assert_eq!(answer.expect(path).text(), "the portal");
    }
    // The browser has dropped the seat, but not the portal's login.
    pupil.token = None;
    let late = passed(site, &mut pupil, Method::POST, "/logout").await;
    assert!(late.is_some());
    for path in [
        "/wp-login.php?action=logout&_wpnonce=7f",
        "/?_task=logout&_token=7f",
        "/index.php/logout?requesttoken=7f",
    ] {
        let answer = passed(site, &mut other, Method::GET, path).await;
        assert_eq!(answer.expect(path).set_cookies("portal"), ["1"]);
    }

    for path in ["/course", "/logout/../course", "/course?next=/logout"] {
        let answer = passed(site, &mut browsing, Method::GET, path).await;
        assert!(answer.is_none(), "{path}");
    }
    for nth in 0..5 {
        let answer = passed(site, &mut browsing, Method::GET, "/course?do=logout").await;
        let shows_page = answer.map(|it| it.text() == "the portal");
        assert_eq!(shows_page, (nth < 3).then_some(!is_proxy));
    }
    let stranger = passed(site, &mut User::new(port), Method::GET, "/logout").await;
    assert!(stranger.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn ended_session_logs_out_of_a_full_portal_without_a_rule_and_browses_nothing() {
    let site = Site::with_defaults(1, "", "").await;
    check_logouts(&site, site.gate(0).port, true).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts nginx, and fills a portal"]
async fn ended_session_logs_out_without_a_rule_behind_nginx() {
    let site = Site::with_defaults(1, "", "").await;
    if let Some((nginx, _)) = nginx(&site).await {
        check_logouts(&site, nginx.port, false).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts ten proxies"]
async fn tab_sends_a_form_by_itself_only_if_it_is_known_to_be_work() {
    let site = Site::with_defaults(1, "", "").await;
    let [_pupil, waiting] = fill(site.gate(0).port).await;
    let long = format!("state={}&password=s3cret", "a".repeat(5_000));
    for proxy in Proxy::all() {
        let Some(binary) = proxy.find_or_skip().await else {
            continue;
        };
        let running = proxy.start(&binary, &site).await;
        let shows_forms = !matches!(proxy, Proxy::CaddyForward | Proxy::EnvoyAuthz);
        let if_shown = |fate| if shows_forms { fate } else { "by its user" };
        for (path, form, wanted) in [
            ("/", "user=lea&password=s3cret", if_shown("dropped")),
            ("/login", "a=lea&b=s3cret", "dropped"),
            ("/", "a=lea&b=s3cret", "by its user"),
            ("/", &long, "by its user"),
            (
                "/",
                "text=Once+upon+a+time+there+was",
                if_shown("by itself"),
            ),
        ] {
            let mut user = User::new(running.port);
            user.token.clone_from(&waiting.token);
            let sent = user.send(Method::POST, path, FORM, form.to_owned().into());
            let answer = sent.await.unwrap();
            let has = |id| answer.text().contains(&format!("id=\"{id}\""));
            let fate = match (answer.status.as_u16(), has("kept"), has("send")) {
                (303, ..) => "dropped",
                (503, true, true) => "by its user",
                (503, true, false) => "by itself",
                _ => panic!("{proxy:?}: {answer:?}"),
            };
            assert_eq!(fate, wanted, "{proxy:?}: {path} {form:.40}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Chromium"]
async fn unattended_tab_sends_no_secret_and_loses_no_work() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let mut site = Site::start_with(Cluster::start(1).await, "", "", 1, 1).await;
    let portal = testkit::free_port();
    site.portal.port = portal;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    let args: [&str; 2] = [&base, &portal.to_string()];
    run_script(&scripts, "unattended.mjs", &args, &[]).await;
}
