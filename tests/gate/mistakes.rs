//! Spoils each setting of a working gate, and each line of its nginx file, in turn.
//!
//! curl judges what users get in a full portal, so no code of the trial visit takes part in that.
//! If they are harmed, the operator must have been told the evening before.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use testkit::paths::repository;
use testkit::user::{BROWSER, User};
use testkit::{Cluster, free_port};
use tokio::runtime::Runtime;
use tokio::time::sleep;

use crate::proxy_process::{Proxy, ProxyProcess, on_path};
use crate::site::{Site, run};
use crate::trial::trial;

const PAGE: &str = "/cours/3B?page=2";
/// A user who has had a free slot before them for this long is harmed.
const PATIENCE: Duration = Duration::from_secs(20);
const AT_ONCE: usize = 6;

/// Wrong values. `NOWHERE` stands for an address at which nothing listens.
const SETTINGS: &str = r##"
pool = "other"
region = "other"
name = "other"
nodes = ["NOWHERE"]
cluster = "other"
tls.ca = "missing"
keys = "missing"
lease_file = "/proc/missing/lease"
listen = "127.0.0.1:0"
advertise = "NOWHERE"
drain_s = 0
fencing = false
fence_s = 300
site = "other"
grace_s = 0
work_s = 0
access_log = "/proc/access.log"
add_script = false
admin = "127.0.0.1:0"
ext_authz = "127.0.0.1:0"
session_api.listen = "127.0.0.1:0"
upstream = "http://NOWHERE"
portal_health_url = "http://NOWHERE/"
trusted_proxies = ["10.0.0.0/8"]
trusted_proxies = []
class = "nobody"
classes = [{ class = "nobody", path = "/" }]
rules = [{ action = "bypass", path = "/" }]
rules = [{ action = "bypass", host = "127.0.0.1" }]
rules = [{ action = "bypass", host = "127.0.0.1", path = "/" }]
rules = [{ action = "background", host = "127.0.0.1", path = "/" }]
rules = [{ action = "login", host = "127.0.0.1", path = "/" }]
rules = [{ action = "logout", host = "127.0.0.1", path = "/" }]
rules = [{ action = "bypass", networks = ["127.0.0.0/8"] }]
rules = [{ action = "bypass", methods = ["POST"] }]
rules = [{ action = "background", path = "/" }]
rules = [{ action = "work", path = "/" }]
rules = [{ action = "start", path = "/" }]
rules = [{ action = "finish", path = "/" }]
rules = [{ action = "login", path = "/" }]
rules = [{ action = "logout", path = "/" }]
rules = [{ action = "logout", query = "page" }]
credentials = [{ header = "user-agent" }]
credentials = [{ query = "page" }]
frame_origins = ["https://other.example"]
observe = true
trial.capacity = 1
trial.idle_s = 1
poll_timeout_s = 30
https.cert = "missing"
cookie.name = "portal_identity"
cookie.name = "__Host-ent"
cookie.name = "__Secure-ent"
cookie.domain = "other.example"
page.service = "?"
page.zone = "Nowhere/Land"
page.texts = "missing"
page.links = [{ text = "?", url = "/missing" }]
page.logo = "missing"
page.colour = "#ffffff"
identity.header = "user-agent"
identity.cookie = "preau-ent"
identity.secret = "missing"
identity.jwks = "missing"
identity.issuer = "other"
identity.audience = "other"
identity.class_claim = "other"
identity.classes = { teacher = "nobody" }
limits.connections = 1
limits.header_bytes = 8192
limits.header_s = 1
limits.body_bytes = 1024
limits.upload_bytes = 1
limits.upstream_s = 1
limits.polls_per_s = 1
limits.work_above_per_s = 1000
limits.rates.address_per_s = 1
limits.rates.address_burst = 1
limits.rates.network_per_s = 1
limits.rates.network_burst = 1
limits.rates.ticket_per_s = 1
limits.rates.ticket_burst = 1
"##;

/// Each line of nginx's file is left out, and has each of these words replaced.
const WORDS: [(&str, &str); 12] = [
    ("$scheme", "https"),
    ("$request_uri", "$uri"),
    ("$request_method", "GET"),
    ("Host $portal_host", "Host $proxy_host"),
    ("Host $preau_host", "Host $proxy_host"),
    ("$upstream_http_set_cookie", "$http_cookie"),
    ("read_timeout 5s", "read_timeout 1s"),
    ("http://preau_gate", "http://portal"),
    ("http://portal", "http://preau_gate"),
    ("/preau/", "/other/"),
    ("401", "403"),
    ("127.0.0.1", "127.0.0.9"),
];

#[derive(Debug)]
enum Mistake {
    None,
    Setting(&'static str),
    /// A line of nginx's file by its position and text, and the words to replace in it.
    Line(usize, String, Option<(&'static str, &'static str)>),
}

#[test]
fn each_setting_has_a_mistake() {
    let book = repository().join("docs/src/reference/gate.md");
    let book = std::fs::read_to_string(book).unwrap();
    let table = book.split("\n## ").nth(1).unwrap().lines();
    let keys = Vec::from_iter(table.filter_map(|it| it.strip_prefix("| `")?.split('`').next()));
    assert!(keys.len() > 50);
    for key in keys {
        // No gate starts with a part of these tables.
        let whole = ["tls.", "https.", "session_api."].into_iter();
        let start = whole.chain([key]).find(|it| key.starts_with(it)).unwrap();
        assert!(SETTINGS.contains(&format!("\n{start}")), "{key}");
    }
}

#[test]
#[ignore = "release: starts a site for each mistake"]
fn wrong_setting_that_harms_users_shows_on_the_empty_portal() {
    let all = SETTINGS.trim().lines().map(Mistake::Setting).collect();
    check_all(Proxy::Nginx, all, 10);
}

#[test]
#[ignore = "release: starts a site for each mistake"]
fn wrong_line_of_nginx_that_harms_users_shows_on_the_empty_portal() {
    check_all(Proxy::Nginx, wrong_lines(Proxy::Nginx), 4);
}

#[test]
#[ignore = "release: starts a site for each mistake"]
fn wrong_line_of_an_nginx_that_asks_shows_on_the_empty_portal() {
    check_all(Proxy::NginxAuth, wrong_lines(Proxy::NginxAuth), 15);
}

fn wrong_lines(proxy: Proxy) -> Vec<Mistake> {
    let file = std::fs::read_to_string(proxy.source("nginx/preau.conf")).unwrap();
    let mut all = Vec::new();
    for (nth, line) in file.lines().enumerate() {
        let line = line.split('#').next().unwrap().trim();
        // Without its port, nginx would listen on port 80 of every address.
        if line.is_empty() || line.starts_with("listen") {
            continue;
        }
        let words = WORDS.into_iter().filter(|it| line.contains(it.0));
        let changes = words.map(Some).chain(line.ends_with(';').then_some(None));
        all.extend(changes.map(|it| Mistake::Line(nth, line.into(), it)));
    }
    all
}

fn check_all(kind: Proxy, mistakes: Vec<Mistake>, least_harmful: usize) {
    let Some(nginx) = needs::or_skip(on_path("curl").and(on_path("nginx"))) else {
        return;
    };
    let harm = |mistake: &Mistake| {
        Runtime::new().unwrap().block_on(async {
            let (site, proxy) = start(kind, &nginx, mistake).await?;
            let harm = fill_portal(&site, proxy.port).await.err()?;
            drop((proxy, site));
            let (site, proxy) = start(kind, &nginx, mistake).await?;
            let found = trial(&site, proxy.port, PAGE).err();
            println!("{mistake:?}\n  users: {harm}\n  operator: {found:?}");
            Some(found.is_none().then(|| format!("{mistake:?}: {harm}")))
        })
    };
    assert_eq!(harm(&Mistake::None), None);
    let (left, harms) = (Mutex::new(mistakes), Mutex::new(Vec::new()));
    std::thread::scope(|threads| {
        for _ in 0..AT_ONCE {
            threads.spawn(|| {
                for mistake in std::iter::from_fn(|| left.lock().unwrap().pop()) {
                    let found = harm(&mistake);
                    harms.lock().unwrap().extend(found);
                }
            });
        }
    });
    let harms = harms.into_inner().unwrap();
    assert!(harms.len() >= least_harmful, "only {} harm", harms.len());
    let unseen = Vec::from_iter(harms.into_iter().flatten());
    assert!(unseen.is_empty(), "{unseen:#?}");
}

/// Starts a portal with one slot. Returns `None` if a check of the files names the mistake.
async fn start(kind: Proxy, nginx: &Path, mistake: &Mistake) -> Option<(Site, ProxyProcess)> {
    let pool = "[[pool.class]]\nname = 'teachers'";
    let mut site = Site::prepare(Cluster::start(1).await, pool, "", 1, 1).await;
    site.reconfigure(0, |file| {
        let mut all: toml::Table = file.parse().unwrap();
        if kind.asks() {
            all.remove("upstream");
        }
        if let Mistake::Setting(line) = mistake {
            let nowhere = format!("127.0.0.1:{}", free_port());
            merge(&mut all, line.replace("NOWHERE", &nowhere).parse().unwrap());
        }
        all.to_string()
    });
    let file = site.gate_file(0, "toml");
    let checked = testkit::preau(&["gate", "--check", "--config", file.to_str().unwrap()]);
    if checked.code != 0 {
        assert!(matches!(mistake, Mistake::Setting(_)), "{checked}");
        return None;
    }
    site.spawn_gate(0);
    let (began, mut operator) = (Instant::now(), User::new(site.gate(0).port));
    while began.elapsed() < PATIENCE / 2 {
        match operator.get("/preau/ready", &[]).await {
            Ok(answer) if answer.status == 200 => break,
            _ => sleep(Duration::from_millis(100)).await,
        }
    }
    let proxy = kind.start_nginx_with(nginx, &site, |file| {
        let lines = file.lines().enumerate().map(|(at, line)| match mistake {
            Mistake::Line(nth, _, Some((from, to))) if at == *nth => line.replace(from, to),
            Mistake::Line(nth, text, None) if at == *nth && !text.is_empty() => String::new(),
            _ => line.into(),
        });
        Vec::from_iter(lines).join("\n")
    });
    let proxy = proxy.await?;
    Some((site, proxy))
}

fn merge(all: &mut toml::Table, new: toml::Table) {
    for (key, value) in new {
        match (all.get_mut(&key), value) {
            (Some(toml::Value::Table(old)), toml::Value::Table(new)) => merge(old, new),
            (_, value) => drop(all.insert(key, value)),
        }
    }
}

/// One pupil takes the slot, and another waits until it is free. Returns the first harm.
async fn fill_portal(site: &Site, port: u16) -> Result<(), String> {
    let [first, second] = ["first", "second"].map(|name| Browser {
        jar: site.cluster.file(name),
        origin: format!("http://127.0.0.1:{port}"),
    });
    if first.open(PAGE, &[])?.0 != 200 {
        first.wait_for_turn().await?;
    }
    first.expect_portal()?;
    let (status, page) = second.open(PAGE, &[])?;
    let leads_on = page.contains(&format!("data-to=\"{PAGE}\""));
    expect(
        page.contains("data-state=\"waiting\"") && leads_on,
        "page",
        status,
    )?;
    let (status, page) = second.open(PAGE, &["--data", "answer=42"])?;
    expect(page.contains("id=\"kept\""), "form", status)?;
    let (status, poll) = second.open("/preau/turn", &[])?;
    expect(poll.contains("\"waiting\""), "poll", status)?;
    first.expect_portal()?;
    let (status, page) = first.open("/preau/leave", &["--data", ""])?;
    expect(page.contains("data-state"), "logout", status)?;
    second.wait_for_turn().await?;
    second.expect_portal()
}

fn expect(holds: bool, what: &str, status: u16) -> Result<(), String> {
    let harm = format!("wrong answer to a {what}, with status {status}");
    holds.then_some(()).ok_or(harm)
}

struct Browser {
    jar: PathBuf,
    origin: String,
}

impl Browser {
    /// Follows redirects, and returns the last status and body.
    fn open(&self, path: &str, more: &[&str]) -> Result<(u16, String), String> {
        let mut curl = Command::new("curl");
        curl.args(["-q", "-sSL", "--noproxy", "*", "--max-redirs", "8"]);
        curl.args(["--max-time", "20", "-w", "%{http_code}"]);
        curl.arg("-b").arg(&self.jar).arg("-c").arg(&self.jar);
        // Without HTTPS, browsers name the origin of a form and nothing else.
        let origin = more.first().map(|_| ("origin", &*self.origin));
        for (name, value) in BROWSER.iter().copied().chain(origin) {
            curl.args(["-H", &format!("{name}: {value}")]);
        }
        let mut body = run(curl.args(more).arg(format!("{}{path}", self.origin)))?;
        let status = body.split_off(body.len() - 3);
        Ok((status.parse().unwrap(), body))
    }

    fn expect_portal(&self) -> Result<(), String> {
        let (status, page) = self.open(PAGE, &[])?;
        expect(
            status == 200 && !page.contains("data-state"),
            "seat",
            status,
        )
    }

    async fn wait_for_turn(&self) -> Result<(), String> {
        let began = Instant::now();
        loop {
            let (status, poll) = self.open("/preau/turn", &[])?;
            if poll.contains("\"seated\"") {
                return Ok(());
            }
            let waits = ["\"waiting\"", "\"called\""].map(|it| poll.contains(it));
            expect(
                waits.contains(&true) && began.elapsed() < PATIENCE,
                "turn",
                status,
            )?;
            sleep(Duration::from_secs(1)).await;
        }
    }
}
