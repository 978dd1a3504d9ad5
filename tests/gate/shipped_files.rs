//! The proxies' files as admins use them: with the portal's own routes, WebSockets and failing
//! gates, behind a balancer that ends TLS, and with an access log.

use std::time::{Duration, Instant};

use axum::http::Method;
use futures_util::future::{join_all, select_all};
use rustix::process::Signal;
use testkit::portal::UNGATED;
use testkit::site::POOL;
use testkit::user::{BROWSER, User};
use testkit::{TIMEOUT, eventually, free_port, until};
use tokio::time::{sleep, timeout};

use crate::proxy_process::{Proxy, ProxyProcess, deploy};
use crate::site::Site;

/// The password `secret` of the user `prof`, as bcrypt.
const HASH: &str = "$2y$04$fVo6VwgFHp1J0bisfJ.SK.tcIcTQkIFaoHEJAUY0Omace5CXrwdnC";
const PASSWORD: (&str, &str) = ("authorization", "Basic cHJvZjpzZWNyZXQ=");
const IDLE: Duration = Duration::from_secs(6);

async fn start_all(site: &Site) -> Vec<(Proxy, ProxyProcess)> {
    let mut running = Vec::new();
    for proxy in Proxy::SHIPPED {
        if let Some(binary) = proxy.find_or_skip().await {
            running.push((proxy, proxy.start(&binary, site).await));
        }
    }
    running
}

/// Starts a proxy whose admin has put two of the portal's routes into Préau's file: one for
/// `*.php`, and one with a password for `/admin/`.
async fn with_own_routes(proxy: Proxy, site: &Site) -> Option<ProxyProcess> {
    let portal = format!("127.0.0.1:{}", site.portal.port);
    let (file, before, lines) = match proxy {
        Proxy::Nginx => (
            "preau.conf",
            "    location / {",
            format!(
                "location ~ \\.php$ {{ add_header X-Own 1; proxy_pass http://{portal}; }}
                 location /admin/ {{
                     satisfy any; allow 192.0.2.1; deny all;
                     auth_basic admin; auth_basic_user_file /dev/null; proxy_pass http://{portal};
                 }}"
            ),
        ),
        Proxy::Haproxy => (
            "haproxy.cfg",
            "    use_backend",
            "http-request auth if { path_beg /admin/ }
             use_backend portal if { path_end .php }"
                .into(),
        ),
        Proxy::Caddy => (
            "Caddyfile",
            "\treverse_proxy {",
            format!(
                "handle /*.php {{\nreverse_proxy {portal}\n}}
                 handle /admin/* {{\nbasicauth {{\nprof {HASH}\n}}\nreverse_proxy {portal}\n}}"
            ),
        ),
        Proxy::Apache => (
            "preau.conf",
            "<VirtualHost",
            format!(
                "ProxyPassMatch \\.php$ http://{portal}
                 <Location /admin/>\nRequire all denied\n</Location>"
            ),
        ),
        Proxy::Traefik => (
            "preau.yml",
            "\n  middlewares:",
            "    php: { rule: 'PathRegexp(`php$`)', service: portal }\n    \
             admin: { rule: 'PathPrefix(`/admin/`)', middlewares: [password], service: portal }"
                .into(),
        ),
        _ => unreachable!(),
    };
    let (binary, lines) = (proxy.find_or_skip().await?, format!("{lines}\n{before}"));
    let backend = format!("\nbackend portal\nserver portal {portal}\nbackend gates");
    let password =
        format!("    password: {{ basicAuth: {{ users: ['prof:{HASH}'] }} }}\n    next-gate:");
    let service = format!(
        "  services:\n    portal: {{ loadBalancer: {{ servers: [url: 'http://{portal}'] }} }}"
    );
    let mut edits = vec![(before, &*lines)];
    match proxy {
        Proxy::Haproxy => edits.push(("\nbackend gates", &backend)),
        Proxy::Traefik => edits.extend([("    next-gate:", &*password), ("  services:", &service)]),
        _ => {}
    }
    Some(proxy.start_edited(&binary, site, file, &edits).await)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five proxies"]
async fn own_route_in_the_shipped_file_keeps_its_password_and_serves_no_waiting_user() {
    let site = Site::with_defaults(1, "", "").await;
    let mut pupil = User::new(site.gate(0).port);
    pupil.get_in().await;
    // An earlier route always wins in Envoy, so its file can only warn.
    for proxy in Proxy::SHIPPED.into_iter().filter(|it| *it != Proxy::Envoy) {
        let Some(running) = with_own_routes(proxy, &site).await else {
            continue;
        };
        assert_eq!(pupil.at(running.port).open("/").await, "the portal");
        let before = site.portal.requests().total;
        let admin = pupil.status("/admin/", BROWSER).await;
        assert!([401, 403].contains(&admin), "{proxy:?}: {admin}");
        assert_eq!(site.portal.requests().total, before, "{proxy:?}");

        let page = User::new(running.port).open("/index.php").await;
        assert_ne!(page, "the portal", "{proxy:?}");
        // HAProxy can only replace the answer.
        let passed = site.portal.requests().total - before;
        assert_eq!(passed, u64::from(proxy == Proxy::Haproxy), "{proxy:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Traefik"]
async fn traefik_applies_the_portals_own_routers_behind_the_gate() {
    let mut site = Site::with_defaults(1, "", "").await;
    let Some(running) = with_own_routes(Proxy::Traefik, &site).await else {
        return;
    };
    // The two routers name no entry point, so they are also on the inner one.
    let (portal, inner) = (site.portal.port, running.second_port);
    site.restart_with(0, |it| {
        it.replace(&format!(":{portal}\""), &format!(":{inner}\""))
    })
    .await;
    let mut pupil = User::new(site.gate(0).port);
    assert_eq!(pupil.open("/index.php").await, "the portal");
    assert_eq!(pupil.status("/admin/", BROWSER).await, 401);
    assert_eq!(pupil.status("/admin/", &[PASSWORD]).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Apache"]
async fn site_in_apache_sees_the_users_address_and_scheme() {
    let Some(binary) = Proxy::Apache.find_or_skip().await else {
        return;
    };
    let (mut site, inner) = (Site::with_defaults(10, "", "").await, free_port());
    let portal = site.portal.port;
    site.restart_with(0, |it| {
        it.replace(&format!(":{portal}\""), &format!(":{inner}\""))
    })
    .await;
    let modules = ["remoteip", "setenvif", "authz_host", "alias"]
        .map(|it| format!("LoadModule {it}_module /usr/lib/apache2/modules/mod_{it}.so\n"));
    let own = format!(
        "{}Listen 127.0.0.1:{inner}
         <VirtualHost 127.0.0.1:{inner}>
             ServerName https://ent.example
             Include {:?}
             Header always set X-Seen \"expr=%{{REMOTE_ADDR}} %{{reqenv:HTTPS}}\"
             Redirect /old /new
             <Location /admin/>\nRequire ip 127.0.0.1\n</Location>
         </VirtualHost>\n<VirtualHost *",
        modules.concat(),
        deploy().join("apache/preau-site.conf"),
    );
    let edits = [("<VirtualHost *", &*own)];
    let running = Proxy::Apache
        .start_edited(&binary, &site, "preau.conf", &edits)
        .await;
    for (path, wanted) in [
        ("/admin/", "403 Forbidden"),
        ("/old", "Location: https://ent.example/new"),
        ("/old", "X-Seen: 127.0.0.9 on"),
    ] {
        let mut curl = std::process::Command::new("curl");
        curl.args(["-q", "-sSi", "--noproxy", "*", "--interface", "127.0.0.9"])
            .args(["-HHost: ent.example", "-HX-Forwarded-Proto: https"])
            .arg(format!("http://127.0.0.1:{}{path}", running.port));
        let answer = needs::run(&mut curl).unwrap();
        assert!(
            answer.to_lowercase().contains(&wanted.to_lowercase()),
            "{answer}"
        );
    }
}

/// Lets the users of a full portal use only WebSockets, for twice the idle limit. No user who waits
/// may get in meanwhile.
pub async fn check_active_sockets(site: &Site, seated: &[User]) {
    let mut next = User::new(site.gate(0).port);
    next.queue().await;
    let idle_s = IDLE.as_secs().to_string();
    let browse = async || {
        for user in seated {
            user.socket().await.unwrap().check_echo("hello").await;
        }
    };
    browse().await;
    site.cluster
        .run(&["pool", "set", POOL, "--session-idle-s", &idle_s]);
    until("the gate has the idle limit", async || {
        browse().await;
        let answer = seated[0].clone().get("/preau/turn", &[]).await.unwrap();
        let status: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
        status["idle_left_s"]
            .as_u64()
            .is_some_and(|it| it <= IDLE.as_secs())
    })
    .await;
    // Sockets read the limit from the gate's cached status.
    sleep(Duration::from_secs(1)).await;
    let mut sockets = join_all(seated.iter().map(User::socket)).await;
    let began = Instant::now();
    while began.elapsed() < 2 * IDLE {
        for socket in &mut sockets {
            socket.as_mut().unwrap().check_echo("still here").await;
        }
        assert_eq!(next.state().await, "waiting");
        sleep(Duration::from_millis(500)).await;
    }
    sockets.pop();
    next.wait_for_state("seated").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts six proxies, and waits for idle limits"]
async fn user_of_a_websocket_keeps_her_slot_behind_every_shipped_file() {
    let site = Site::with_defaults(Proxy::SHIPPED.len(), "", "").await;
    let running = start_all(&site).await;
    let ports = running.iter().map(|it| it.1.port).cycle();
    let mut seated = Vec::from_iter(ports.take(Proxy::SHIPPED.len()).map(User::new));
    for user in &mut seated {
        user.get_in().await;
    }
    if !seated.is_empty() {
        check_active_sockets(&site, &seated).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts six proxies, and waits for their health checks"]
async fn each_proxy_passes_over_a_frozen_gate_and_sends_no_form_twice() {
    const FORMS: u64 = 20;
    let mut site = Site::start(100, 3).await;
    site.wait_until_met().await;
    let running = start_all(&site).await;
    let post = async |mut user: User, path| {
        let answer = user.send(Method::POST, path, BROWSER, "a form".into());
        answer.await.map(|it| it.status.as_u16())
    };

    site.signal_gate(0, Signal::STOP);
    // Apache's health checks wait as long as its WebSockets may be silent.
    let checking = running.iter().filter(|it| it.0 != Proxy::Apache);
    join_all(checking.map(async |(proxy, process)| {
        eventually(&format!("all forms pass {proxy:?}"), || async {
            let forms = (0..FORMS).map(|_| post(User::new(process.port), UNGATED));
            let answers = timeout(Duration::from_secs(8), join_all(forms)).await;
            let passed = answers.iter().flatten().filter(|it| **it == Ok(200));
            (passed.count() as u64 == FORMS)
                .then_some(())
                .ok_or(format!("{answers:?}"))
        })
        .await;
    }))
    .await;

    site.kill_gate(0);
    let mut pupil = User::new(site.gate(2).port);
    pupil.get_in().await;
    let all = site.portal.requests().total + FORMS * running.len() as u64;
    let forms = running.iter().map(|(_, process)| {
        let forms = (0..FORMS).map(|_| post(pupil.clone().at(process.port).clone(), "/never"));
        select_all(forms.map(Box::pin).collect::<Vec<_>>())
    });
    let forms = join_all(forms.collect::<Vec<_>>());
    let fault = async {
        until("the portal has all forms", async || {
            site.portal.requests().total == all
        })
        .await;
        site.kill_gate(1);
    };
    let (answers, ()) = timeout(TIMEOUT, async { tokio::join!(forms, fault) })
        .await
        .unwrap();
    for ((proxy, _), (answer, ..)) in running.iter().zip(&answers) {
        assert!(matches!(answer, Ok(502 | 503)), "{proxy:?}: {answer:?}");
    }
    assert_eq!(site.portal.requests().total, all);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts ten proxies"]
async fn cookie_is_secure_behind_a_balancer_that_ends_tls() {
    let site = Site::with_defaults(100, "", "").await;
    let is_secure = async |port, header| {
        let headers = [BROWSER, &[("host", "ent.example"), header]].concat();
        let answer = User::new(port).get("/", &headers).await.unwrap();
        let cookies = answer.headers.get_all("set-cookie").iter();
        let mut cookies = cookies.map(|it| it.to_str().unwrap());
        let cookie = cookies.find(|it| it.contains("preau-ent="));
        cookie.unwrap().contains("; Secure")
    };
    // Browsers send the first only over HTTPS. Balancers that read HTTP add the second.
    let (browser, balancer) = (("sec-fetch-site", "none"), ("x-forwarded-proto", "https"));
    assert!(is_secure(site.gate(0).port, browser).await);
    for proxy in Proxy::all() {
        let Some(binary) = proxy.find_or_skip().await else {
            continue;
        };
        let running = proxy.start(&binary, &site).await;
        assert!(is_secure(running.port, browser).await, "{proxy:?}");
        assert!(!is_secure(running.port, ("a", "b")).await, "{proxy:?}");
        // These remove the header, unless they trust its sender for the user's address too.
        if !matches!(proxy, Proxy::Envoy | Proxy::EnvoyAuthz | Proxy::Traefik) {
            assert!(is_secure(running.port, balancer).await, "{proxy:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts three proxies"]
async fn access_log_gets_no_code_of_a_pass() {
    let site = Site::with_defaults(100, "", "").await;
    let add = ["pass", "add", "exam", "--class", "everyone"];
    let pass = site
        .cluster
        .json(&[&add[..], &["--until", "1h", "--most", "5"]].concat());
    let (link, code) = (pass["link"].as_str(), pass["code"].as_str().unwrap());
    // Browsers send no fragment, whichever proxy they meet.
    assert_eq!(link.unwrap(), format!("/preau/pass#code={code}"));

    for (proxy, file, from, to) in [
        (
            Proxy::Nginx,
            "preau.conf",
            "access_log off; # the portal logs",
            "access_log /dev/stderr; #",
        ),
        (
            Proxy::Haproxy,
            "haproxy.cfg",
            "    bind 127",
            "log stderr local0\noption httplog\nbind 127",
        ),
        (Proxy::Caddy, "Caddyfile", "\tbind 127", "log\nbind 127"),
    ] {
        let Some(binary) = proxy.find_or_skip().await else {
            continue;
        };
        let mut edits = vec![(from, to)];
        if proxy == Proxy::Nginx {
            edits.push(("    listen ", "access_log /dev/stderr; listen "));
        }
        let running = proxy.start_edited(&binary, &site, file, &edits).await;
        let mut user = User::new(running.port);
        let back = user.open(&format!("/preau/pass?code={code}")).await;
        assert!(back.contains(code), "{back}");
        user.open(&back).await;
        until("a page", async || {
            user.status("/last-page", BROWSER).await == 200
        })
        .await;
        let log = eventually("the log has the last page", || async {
            let log = std::fs::read_to_string(site.cluster.file(&format!("{proxy:?}.log")));
            let log = log.unwrap();
            log.contains("/last-page").then(|| log.clone()).ok_or(log)
        })
        .await;
        assert!(!log.contains(code), "{proxy:?}: {log}");
    }
}
