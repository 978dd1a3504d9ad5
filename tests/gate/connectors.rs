//! One conformance suite for all connectors: Tomcat, PHP and Node before two gates and a cluster
//! with TLS, with the shipped lease and limits.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use axum::http::{Method, Uri};
use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::sleep;

use crate::browser::Server;
use crate::connected_portal::{install, settings, start};
use crate::harness::{eventually, free_port};
use crate::site::{Site, secure_cluster};
use crate::user::{APP, Answer, BROWSER, User};

const KINDS: [&str; 3] = ["java", "php", "node"];
const PAGE: &str = "/course?id=%C3%A9&tab=2";

/// A browser that is logged in at a portal.
#[derive(Clone)]
struct Pupil {
    name: String,
    portal: u16,
    cookies: BTreeMap<String, String>,
    /// Path of their waiting page.
    wait_path: String,
}

impl Pupil {
    async fn log_in(portal: u16, name: &str) -> Self {
        let mut pupil = Self {
            name: name.into(),
            portal,
            cookies: BTreeMap::new(),
            wait_path: String::new(),
        };
        assert_eq!(pupil.get(&format!("/login?user={name}")).await.status, 200);
        pupil
    }

    async fn send(
        &mut self,
        method: Method,
        path: &str,
        kind: &[(&str, &str)],
        body: Bytes,
    ) -> Answer {
        let cookies = self.cookies.iter().map(|(name, id)| format!("{name}={id}"));
        let cookies = Vec::from_iter(cookies).join("; ");
        let (headers, mut user) = (
            [kind, &[("cookie", &cookies)]].concat(),
            User::new(self.portal),
        );
        let answer = user.send(method, path, &headers, body).await.unwrap();
        for cookie in answer.headers.get_all("set-cookie") {
            let pair = cookie.to_str().unwrap().split(';').next().unwrap();
            let (name, id) = pair.split_once('=').unwrap();
            self.cookies.insert(name.into(), id.into());
        }
        answer
    }

    async fn get(&mut self, path: &str) -> Answer {
        self.send(Method::GET, path, BROWSER, Bytes::new()).await
    }

    async fn check_is_in(&mut self) {
        let page = self.get(PAGE).await;
        assert_eq!(page.body, format!("page of {}", self.name), "{page:?}");
    }

    /// Opens a page of a full portal. Scripts get no redirect, and work is never refused.
    async fn check_waits(&mut self) {
        let page = self.get(PAGE).await;
        assert_eq!(page.status, 303, "{}: {page:?}", self.name);
        let url: Uri = page.header("location").parse().unwrap();
        self.wait_path = url.path_and_query().unwrap().to_string();
        let script = self.send(Method::GET, PAGE, APP, Bytes::new()).await;
        assert!(script.status == 429 && !script.header("retry-after").is_empty());
        self.check_saves().await;
    }

    async fn check_saves(&mut self) {
        let essay = Bytes::from("Sous le préau. ".repeat(20_000));
        let saved = self.send(Method::POST, "/save", BROWSER, essay.clone());
        assert!(saved.await.body == essay, "{} has lost work", self.name);
    }

    /// Reloads the waiting page. Returns the portal's address once the page leads there.
    async fn reload(&self, gate: u16) -> Result<String, String> {
        let mut browser = User::new(gate);
        let page = browser.get(&self.wait_path, BROWSER).await?;
        if page.status != 303 {
            let html = String::from_utf8_lossy(&page.body);
            let state = html
                .split("data-state=\"")
                .nth(1)
                .unwrap()
                .split('"')
                .next();
            return Err(state.unwrap().to_owned());
        }
        let back = browser.get(page.header("location"), BROWSER).await?;
        Ok(back.header("location").to_owned())
    }

    /// Stays on the waiting page until it leads back to the page that the pupil wanted.
    async fn await_turn(&mut self, gate: u16) {
        let back = eventually(&self.name, || async {
            sleep(Duration::from_millis(400)).await;
            self.reload(gate).await
        });
        assert_eq!(
            back.await,
            format!("http://127.0.0.1:{}{PAGE}", self.portal)
        );
        self.check_is_in().await;
    }

    /// Gets in, through the waiting page if the gates have yet to get their slots.
    async fn enter(portal: u16, name: &str, gate: u16) -> Self {
        let mut pupil = Self::log_in(portal, name).await;
        if let Ok(url) = pupil.get(PAGE).await.header("location").parse::<Uri>() {
            pupil.wait_path = url.path_and_query().unwrap().to_string();
            pupil.await_turn(gate).await;
        }
        pupil.check_is_in().await;
        pupil
    }
}

/// Three portals that refuse users when no gate answers, and three slots.
struct Region {
    site: Site,
    dir: PathBuf,
    ports: [u16; 3],
    portals: Vec<Server>,
}

impl Region {
    async fn start() -> Option<Self> {
        let dir = install().await?;
        let ((cluster, tls), ports) = (secure_cluster().await, KINDS.map(|_| free_port()));
        cluster.new_cert(&["api", "--host=127.0.0.1"]);
        let certs = cluster.certs();
        let https = format!("https = {{ cert = '{certs}/api.pem', key = '{certs}/api.key' }}");
        let urls = ports.map(|port| format!("http://127.0.0.1:{port}"));
        let api = settings(
            &cluster,
            &https,
            &Vec::from_iter(KINDS.into_iter().zip(urls)),
        );
        let pool = "[pool.session]\nidle_s = 900";
        let site = Site::start_with(cluster, pool, &(tls + &api), 3, 2).await;
        site.wait_until_met().await;
        let mut region = Self {
            site,
            dir,
            ports,
            portals: Vec::new(),
        };
        region.restart_portals("refuse").await;
        Some(region)
    }

    async fn restart_portals(&mut self, policy: &str) {
        self.portals.clear();
        for portal in KINDS.into_iter().zip(self.ports) {
            self.portals
                .push(start(&self.dir, &self.site, portal, policy).await);
        }
    }

    /// Fills the slots with one pupil of each portal.
    async fn fill(&self) -> Vec<Pupil> {
        let (gate, all) = (self.site.gate(0).port, KINDS.iter().zip(self.ports));
        join_all(all.map(async |(kind, port)| Pupil::enter(port, kind, gate).await)).await
    }

    /// Queues one pupil of each portal, each in a second of their own.
    async fn queue(&self) -> Vec<Pupil> {
        let mut waiting = Vec::new();
        for (kind, port) in KINDS.iter().zip(self.ports) {
            let mut pupil = Pupil::log_in(port, &format!("late-{kind}")).await;
            pupil.check_waits().await;
            waiting.push(pupil);
            sleep(Duration::from_millis(1_100)).await;
        }
        waiting
    }
}

/// Lets the seated pupils log out one by one. Each slot goes to the first of the waiting ones.
async fn check_order(seated: Vec<Pupil>, waiting: &mut [Pupil], gate: u16) {
    for (nth, mut leaving) in seated.into_iter().enumerate() {
        assert_eq!(leaving.get("/logout").await.status, 200);
        waiting[nth].await_turn(gate).await;
        for later in &waiting[nth + 1..] {
            assert_eq!(later.reload(gate).await, Err("waiting".into()));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Tomcat, PHP and Node"]
async fn connectors_and_browsers_share_one_queue_through_a_leader_change() {
    let Some(mut region) = Region::start().await else {
        return;
    };
    let (mut seated, gate) = (region.fill().await, region.site.gate(1).port);
    // A person has one slot, at all portals and whatever their session id is.
    for (pupil, &port) in seated.iter_mut().zip(region.ports.iter().cycle().skip(1)) {
        Pupil::log_in(port, &pupil.name).await.check_is_in().await;
        let before = pupil.cookies.clone();
        pupil.get(&format!("/login?user={}", pupil.name)).await;
        assert_ne!(pupil.cookies, before);
        pupil.check_is_in().await;
    }
    // The pool lacks the class that the portals give these users. They queue like everyone.
    for port in region.ports {
        let mut teacher = Pupil::log_in(port, &format!("prof-{port}")).await;
        teacher.check_waits().await;
        teacher.get("/logout").await;
    }
    let mut early = User::new(gate);
    early.queue().await;
    sleep(Duration::from_millis(1_100)).await;
    let mut waiting = region.queue().await;
    let mut late = User::new(region.site.gate(0).port);
    late.queue().await;
    for pupil in &mut seated {
        let ending = pupil.get("/touch?user=php&user=late-php").await;
        assert_eq!(ending.body, r#"{"late-php":0}"#);
    }
    assert_eq!(seated[0].get("/async?user=node").await.body, "in");

    let leader = region.site.cluster.leader().await;
    region.site.cluster.kill(leader);
    // A portal ends a session without its browser.
    seated[0].get("/expire?user=node").await;
    early.get_in().await;
    assert_eq!(waiting[0].reload(gate).await, Err("waiting".into()));
    seated.pop();
    check_order(seated, &mut waiting, gate).await;
    early.leave().await;
    waiting[2].await_turn(gate).await;
    assert_eq!(late.state().await, "waiting");
    waiting[2].get("/logout").await;
    late.get_in().await;

    // Tomcat ends an idle session by itself, and that frees the slot too.
    let mut next = Pupil::log_in(region.ports[1], "next").await;
    next.check_waits().await;
    waiting[0].get("/login?user=late-java&idle_s=1").await;
    next.await_turn(gate).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Tomcat, PHP and Node"]
async fn connectors_outlast_a_killed_gate_and_do_as_told_without_any() {
    let Some(mut region) = Region::start().await else {
        return;
    };
    let seated = region.fill().await;
    let mut waiting = region.queue().await;
    let dead = region.site.busiest_gate().await;
    let gate = region.site.gate(1 - dead).port;
    region.site.kill_gate(dead);
    // A new session has neither an answer nor a token, so each portal has to find a gate.
    for pupil in &seated {
        for port in region.ports {
            Pupil::log_in(port, &pupil.name).await.check_is_in().await;
        }
    }
    let name = format!("gate-{dead}");
    region
        .site
        .cluster
        .run(&["holder", "remove", &name, "--stopped"]);
    for pupil in &waiting {
        eventually("the place", || async {
            let state = pupil.reload(gate).await.unwrap_err();
            (state == "waiting").then_some(()).ok_or(state)
        })
        .await;
    }
    check_order(seated, &mut waiting, gate).await;

    region.site.kill_gate(1 - dead);
    for pupil in &mut waiting {
        pupil.check_is_in().await;
        let mut newcomer = Pupil::log_in(pupil.portal, "new").await;
        let page = newcomer.get(PAGE).await;
        assert!(page.status == 503 && !page.header("retry-after").is_empty());
        newcomer.check_saves().await;
        assert_eq!(pupil.get("/logout").await.status, 200);
    }
    region.restart_portals("admit").await;
    for port in region.ports {
        Pupil::log_in(port, "new").await.check_is_in().await;
    }
}
