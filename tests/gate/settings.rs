//! A gate with the fewest settings, and with settings that it knows to be wrong.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use testkit::site::{POOL, REGION};
use testkit::user::{BROWSER, User};
use testkit::{Cluster, Ran, eventually, until, write_secret};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::proxy_process::deploy;
use crate::site::Site;

const CAPACITY: usize = 4;

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

fn set_mode(path: &Path, mode: u32) {
    std::fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// Replaces a gate's settings by these, and those without which it can't start here.
fn set_fewest(site: &Site, nth: usize, settings: &str) {
    let (gate, nodes) = (site.gate(nth), site.cluster.addresses());
    site.reconfigure(nth, |_| {
        format!(
            "pool = '{POOL}'\nregion = '{REGION}'\nnodes = {nodes:?}\nupstream = '{}'\n\
             listen = '127.0.0.1:{}'\nadmin = '127.0.0.1:{}'\n{settings}",
            testkit::http::portal(),
            gate.port,
            gate.admin_port
        )
    });
}

/// Starts a gate as on a machine of its own.
fn spawn(site: &mut Site, nth: usize) {
    let home = site.gate_file(nth, "home");
    site.spawn_gate_with(nth, |it| {
        it.env("HOME", home);
        it.env_remove("XDG_STATE_HOME")
            .env_remove("STATE_DIRECTORY");
    });
}

/// Fills the portal, and checks that a restart and a crash change nothing for its users.
async fn check_restarts(site: &mut Site) {
    spawn(site, 0);
    site.wait_until_ready(0).await;
    let mut seated = [(); CAPACITY].map(|()| User::new(site.gate(0).port));
    for user in &mut seated {
        user.get_in().await;
    }
    let mut waiting = User::new(site.gate(0).port);
    waiting.queue().await;
    site.wait_for_report(CAPACITY as u64).await;
    for is_crash in [false, true] {
        match is_crash {
            true => site.kill_gate(0),
            false => site.stop_gate(0).await,
        }
        spawn(site, 0);
        site.wait_until_ready(0).await;
        waiting.reconnect();
        waiting.wait_for_state("waiting").await;
        for user in &mut seated {
            user.reconnect();
            let answer = user.get("/", BROWSER).await.unwrap();
            assert_eq!(answer.text(), testkit::http::PAGE, "crash: {is_crash}");
        }
        assert_eq!(site.cluster.leases(POOL).await.len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts a gate three times"]
async fn packaged_gate_keeps_its_users_over_a_restart_and_a_crash() {
    let mut site = Site::prepare(Cluster::start(1).await, "", "", CAPACITY, 1).await;
    let state = tempfile::tempdir().unwrap();
    let shipped = std::fs::read_to_string(deploy().join("debian/gate.toml")).unwrap();
    let shipped = shipped.replace("/var/lib/preau-gate", state.path().to_str().unwrap());
    set_fewest(&site, 0, &shipped);
    check_restarts(&mut site).await;
    assert_eq!(mode(&state.path().join("keys")), 0o600);

    // Without the old keys, no user comes back to a slot.
    site.stop_gate(0).await;
    std::fs::remove_file(state.path().join("keys")).unwrap();
    spawn(&mut site, 0);
    site.wait_until_ready(0).await;
    for _ in 0..CAPACITY {
        User::new(site.gate(0).port).get_in().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts a gate twice"]
async fn gate_without_any_file_keeps_its_users_over_a_restart_and_a_crash() {
    let mut site = Site::prepare(Cluster::start(1).await, "", "", CAPACITY, 1).await;
    set_fewest(&site, 0, "");
    check_restarts(&mut site).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a gate joins twice"]
async fn second_gate_takes_no_users_until_it_has_the_keys_of_the_first() {
    let mut site = Site::prepare(Cluster::start(1).await, "", "", CAPACITY, 2).await;
    (0..2).for_each(|nth| set_fewest(&site, nth, ""));
    spawn(&mut site, 0);
    site.wait_until_ready(0).await;
    let mut user = User::new(site.gate(0).port);
    user.get_in().await;

    spawn(&mut site, 1);
    let operator = User::new(site.gate(1).admin_port);
    eventually("the cause and the cure", || async {
        let answer = operator.clone().get("/readyz", &[]).await?;
        let said = answer.text().to_owned();
        let is_refused = answer.status == 503 && said.contains("the same `keys` file");
        is_refused.then_some(()).ok_or(said)
    })
    .await;

    site.stop_gate(1).await;
    let keys = |nth| (site.gate_file(nth, "home")).join(".local/state/preau-gate/keys");
    std::fs::copy(keys(0), keys(1)).unwrap();
    spawn(&mut site, 1);
    site.wait_until_ready(1).await;
    let answer = user.at(site.gate(1).port).get("/", BROWSER).await.unwrap();
    assert_eq!(answer.text(), testkit::http::PAGE);
}

#[tokio::test(flavor = "multi_thread")]
async fn address_of_a_proxy_that_the_gate_does_not_know_earns_no_bypass() {
    let settings =
        "trusted_proxies = []\nrules = [{ action = 'bypass', networks = ['127.0.0.0/8'] }]";
    let site = Site::with_defaults(1, "", settings).await;
    site.cluster
        .run(&["pool", "close", POOL, "--reason", "Night"]);
    let passes = async |headers: &[(&str, &str)]| {
        let mut stranger = User::new(site.gate(0).port);
        stranger.get("/", headers).await.unwrap().status == 200
    };
    let outsider = [BROWSER, &[("x-forwarded-for", "192.0.2.7")]].concat();
    until("outsiders wait", async || !passes(&outsider).await).await;
    assert!(passes(BROWSER).await);
    for header in [
        ("x-real-ip", "192.0.2.7"),
        ("forwarded", "for=192.0.2.7"),
        ("x-forwarded-proto", "https"),
    ] {
        assert!(!passes(&[BROWSER, &[header]].concat()).await, "{header:?}");
    }

    // This is how a bare `proxy_pass` of nginx hands a page on.
    let mut nginx = TcpStream::connect(("127.0.0.1", site.gate(0).port))
        .await
        .unwrap();
    let page = "GET / HTTP/1.0\r\nHost: a\r\nAccept: text/html\r\nUser-Agent: Mozilla/5.0\r\n\r\n";
    nginx.write_all(page.as_bytes()).await.unwrap();
    let mut answer = String::new();
    nginx.read_to_string(&mut answer).await.unwrap();
    assert!(answer.contains("/preau/"), "{answer}");
    assert_ne!(answer.split(' ').nth(1), Some("200"), "{answer}");

    // A balancer's health check passes by its private address too.
    let check = |from| [("user-agent", "kube-probe/1"), ("x-forwarded-for", from)];
    assert!(passes(&check("10.0.0.7")).await);
    assert!(!passes(&check("192.0.2.7")).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_users_get_no_class_that_goes_first() {
    let teachers = "[[pool.class]]\nname = 'teachers'\npriority = 'first'";
    let site = Site::start_with(Cluster::start(1).await, teachers, "", 1, 1).await;
    User::new(site.gate(0).port).get_in().await;
    User::new(site.gate(0).port).queue().await;
    let classes = eventually("the cluster knows of the queue", || async {
        let region = site.cluster.try_json(&["region", "show", POOL, REGION])?;
        let queues = region["queues"].as_array().into_iter().flatten();
        let waiting = queues.filter(|it| it["waiting"] != 0);
        let classes = Vec::from_iter(waiting.map(|it| it["class"].clone()));
        (!classes.is_empty())
            .then_some(classes)
            .ok_or(region.to_string())
    });
    assert_eq!(classes.await, ["everyone"]);
}

/// Runs a gate that must end by itself, with and without `--check`. Returns the common error.
fn refusal(site: &Site) -> String {
    let [checked, started] = [&["--check"][..], &[]].map(|flags| {
        let mut gate = Command::new("timeout");
        gate.arg("20").arg(&site.cluster.program).arg("gate");
        gate.arg("--log-filter=error");
        gate.args(flags)
            .arg("--config")
            .arg(site.gate_file(1, "toml"));
        Ran::from(testkit::without_settings(gate).output().unwrap()).failed(2)
    });
    assert_eq!(checked, started);
    checked
}

/// Checks that `--check` and a start of the second gate, and a reload of the first, refuse alike.
async fn check_refused(site: &Site, change: impl Fn(String) -> String, words: &str) {
    let files = [0, 1].map(|nth| std::fs::read_to_string(site.gate_file(nth, "toml")).unwrap());
    (0..2).for_each(|nth| site.reconfigure(nth, &change));
    let error = refusal(site);
    assert!(error.contains(words), "{words}: {error}");
    let log = || std::fs::read_to_string(site.gate_file(0, "log")).unwrap();
    let before = log().len();
    site.signal_gate(0, Signal::HUP);
    eventually(words, || async {
        let news = log().split_off(before);
        let is_it = |it: &str| it.contains("the old ones stay") && it.contains(words);
        news.lines().any(is_it).then_some(()).ok_or(news.clone())
    })
    .await;
    (0..2).for_each(|nth| site.reconfigure(nth, |_| files[nth].clone()));
}

/// Prepares two gates, and starts the first one.
async fn one_running_gate() -> Site {
    let mut site = Site::prepare(Cluster::start(1).await, "", "", 1, 2).await;
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn check_start_and_reload_refuse_what_cannot_work() {
    let site = one_running_gate().await;
    for (line, words) in [
        (
            "rules = [{ action = 'bypass', path = '/' }]",
            "past the queue",
        ),
        (
            "rules = [{ action = 'logout', path = '/' }]",
            "lose their sessions",
        ),
        (
            "cookie = { name = '__Host-a', domain = 'a.example' }",
            "drop a __Host-",
        ),
        (
            "access_log = '/no/such/access.log'",
            "a directory that exists",
        ),
    ] {
        check_refused(&site, |file| format!("{line}\n{file}"), words).await;
    }
    let (jwks, secret) = (site.cluster.file("jwks"), site.cluster.file("identity"));
    std::fs::write(
        &jwks,
        r#"{"keys": [{"kty": "RSA", "n": "_w", "e": "AQAB"}]}"#,
    )
    .unwrap();
    let by_keys = format!("jwks = {jwks:?}\nissuer = 'i'\naudience = 'a'");
    let change = |file: String| file.replace(&format!("secret = {secret:?}"), &by_keys);
    check_refused(&site, change, "no usable key").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gate_takes_no_secret_that_every_account_can_read() {
    let site = one_running_gate().await;
    let [portal, pem] = ["portal.secret", "https.pem"].map(|it| site.cluster.file(it));
    write_secret(&portal, "s".repeat(32));
    let made = rcgen::generate_simple_self_signed(vec!["a".into()]).unwrap();
    write_secret(&pem, made.cert.pem() + &made.signing_key.serialize_pem());
    let change = |file| {
        format!(
            "https = {{ cert = {pem:?}, key = {pem:?} }}\n\
             session_api.portals = [{{ name = 'a', secret = {portal:?} }}]\n{file}"
        )
    };
    for name in ["keys", "identity", "portal.secret", "https.pem"] {
        let file = site.cluster.file(name);
        set_mode(&file, 0o644);
        check_refused(&site, change, &format!("chmod o-rwx {}", file.display())).await;
        set_mode(&file, 0o440);
    }
    site.reconfigure(1, change);
    let file = site.gate_file(1, "toml");
    testkit::preau(&["gate", "--check", "--config", file.to_str().unwrap()]).ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_preau_fills_are_closed_to_other_accounts() {
    let cluster = Cluster::start(1).await;
    let log = cluster.file("access.log");
    let mut site = Site::prepare(cluster, "", &format!("access_log = {log:?}"), 1, 1).await;
    let files = [site.cluster.file("keys"), site.gate_file(0, "lease"), log];
    for file in &files {
        std::fs::write(file, "").unwrap();
        set_mode(file, 0o644);
    }
    let keys = std::fs::File::create(&files[0]).unwrap();
    let made = testkit::command()
        .args(["key", "new"])
        .stdout(keys)
        .status();
    assert!(made.unwrap().success());
    site.spawn_gate(0);
    until("all are closed", async || {
        files.iter().all(|it| mode(it) == 0o640)
    })
    .await;
}
