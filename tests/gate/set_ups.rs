//! Balancers, caches and portals as they were set up before Préau came.

use std::process::Command;
use std::time::Duration;

use testkit::trial::check;
use testkit::user::{APP, BROWSER, User, fill};
use testkit::{Cluster, Process, free_port, until};
use tokio::time::sleep;

use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::Site;
use crate::trial::trial;

async fn two_gates(slots: usize) -> Site {
    let site = Site::start_with(Cluster::start(1).await, "", "", slots, 2).await;
    site.wait_until_met().await;
    site
}

/// Starts nginx with the lines of its `http` block, and waits for one of its ports.
async fn nginx(site: &Site, port: u16, lines: &str) -> Option<Process> {
    let mut command = Command::new(Proxy::Nginx.find_or_skip().await?);
    let dir = site.cluster.file(&format!("nginx-{port}"));
    std::fs::create_dir(&dir).unwrap();
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = temporary.map(|it| format!("{it}_temp_path {it};")).concat();
    let file = format!(
        "daemon off; master_process off; pid pid; error_log stderr; events {{}}
         http {{ access_log off; {temporary} {lines} }}"
    );
    std::fs::write(dir.join("conf"), file).unwrap();
    command.arg("-p").arg(&dir).args(["-c", "conf"]);
    let process = Process::start(&mut command, &dir.with_extension("log")).unwrap();
    until("nginx", async || {
        std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
    })
    .await;
    Some(process)
}

/// Starts nginx before the gates, with further lines for its server.
async fn balancer(site: &Site, lines: &str) -> Option<(Process, u16)> {
    let servers = site
        .gates()
        .iter()
        .map(|it| format!("server 127.0.0.1:{} max_fails=3;", it.port));
    let (servers, port) = (String::from_iter(servers), free_port());
    let lines = format!(
        "upstream gates {{ {servers} }}
         proxy_cache_path cache keys_zone=pages:1m;
         limit_req_zone $binary_remote_addr zone=each:1m rate=5r/s;
         server {{
             listen 127.0.0.1:{port};
             proxy_set_header Host $http_host;
             proxy_set_header X-Forwarded-For $remote_addr;
             location / {{ proxy_pass http://gates; }}
             {lines}
         }}"
    );
    Some((nginx(site, port, &lines).await?, port))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: HAProxy checks every 2 s"]
async fn balancer_that_checks_the_portal_keeps_the_gates_of_a_full_one() {
    let Some(haproxy) = Proxy::Haproxy.find_or_skip().await else {
        return;
    };
    let (site, mut balancers) = (two_gates(1).await, Vec::new());
    let [mut pupil, mut next] = fill(site.gate(0).port).await;
    for lines in [
        "option httpchk GET /\nhttp-check expect string portal",
        "option httpchk\nhttp-check send meth HEAD uri /login ver HTTP/1.1 hdr host ent.example",
    ] {
        let balancer = ProxyProcess::plain_haproxy(&haproxy, &site, lines).await;
        until("the checks pass", async || {
            pupil.at(balancer.port).status("/", BROWSER).await == 200
        })
        .await;
        balancers.push(balancer);
    }
    // A new HAProxy drops a server at its first failed check, and takes it back after two good ones.
    sleep(Duration::from_secs(14)).await;
    for _ in 0..10 {
        for balancer in &balancers {
            assert_eq!(pupil.at(balancer.port).status("/", BROWSER).await, 200);
        }
        assert_eq!(User::new(site.gate(0).port).status("/", APP).await, 429);
        assert_eq!(next.status("/", &[]).await, 429);
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: makes four trials"]
async fn trial_names_a_balancer_that_takes_refusals_for_failures() {
    let (site, wanted) = (two_gates(100).await, Err("as it will to seated users"));
    for status in [503, 429] {
        let lines = format!("proxy_next_upstream error http_{status};");
        if let Some((_nginx, port)) = balancer(&site, &lines).await {
            check(trial(&site, port, "/"), wanted);
        }
    }
    let Some(haproxy) = Proxy::Haproxy.find_or_skip().await else {
        return;
    };
    let observes = "default-server observe layer7 on-error mark-down inter 10s";
    for (lines, wanted) in [(observes, wanted), ("", Ok("through 2 gates"))] {
        let balancer = ProxyProcess::plain_haproxy(&haproxy, &site, lines).await;
        check(trial(&site, balancer.port, "/"), wanted);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: a rate limit slows a trial"]
async fn trial_meets_a_cache_a_rate_limit_and_a_silent_gate() {
    let site = two_gates(100).await;
    let cache = "proxy_cache pages; proxy_cache_valid 200 1m; proxy_no_cache $http_cookie;
                 proxy_cache_bypass $http_cookie; proxy_ignore_headers Set-Cookie Cache-Control;";
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = format!(
        "location ~ / {{ proxy_pass http://{}; proxy_read_timeout 4s; }}",
        silent.local_addr().unwrap()
    );
    for (lines, wanted) in [
        (cache, Err("a cache answers")),
        (
            "limit_req zone=each burst=10 nodelay;",
            Ok("through 2 gates"),
        ),
        (
            "location = / { return 302 /moodle/; }",
            Ok("through 2 gates"),
        ),
        (&silent, Err("1 of 1 requests reach no gate, and get 504")),
    ] {
        if let Some((_nginx, port)) = balancer(&site, lines).await {
            check(trial(&site, port, "/"), wanted);
        }
    }
}
