//! Portals that name two gates, with TLS. The waiting page is on the gates' own host.

use std::path::PathBuf;
use std::time::Duration;

use axum::http::Method;
use futures_util::future::join_all;
use testkit::site::{POOL, PORTAL_URL};
use testkit::user::{APP, BROWSER, User};
use testkit::{Cluster, Process, eventually, free_port, releases};
use tokio::time::sleep;

use super::KINDS;
use super::pupil::{PAGE, Pupil, check_order, text};
use crate::connected_portal::{SECRET, install, printed, settings, start};
use crate::site::{Site, secure_cluster};

/// Portals that refuse users when no gate answers, and a slot for each.
struct Region {
    site: Site,
    dir: PathBuf,
    ports: [u16; KINDS.len()],
    kinds: &'static [&'static str],
    portals: Vec<Process>,
}

impl Region {
    async fn start() -> Option<Self> {
        let mut region = Self::with(&KINDS, "idle_s = 900").await?;
        region.restart_portals("refuse").await;
        Some(region)
    }

    async fn with(kinds: &'static [&'static str], session: &str) -> Option<Self> {
        let dir = install().await?;
        let ((cluster, tls), ports) = (secure_cluster(3).await, KINDS.map(|_| free_port()));
        cluster.new_cert(&["api", "--host=127.0.0.1"]);
        let certs = cluster.certs();
        let https = format!("https = {{ cert = '{certs}/api.pem', key = '{certs}/api.key' }}");
        let urls = ports.map(|port| format!("http://127.0.0.1:{port}"));
        let api = settings(
            &cluster,
            &https,
            &Vec::from_iter(KINDS.into_iter().zip(urls)),
        );
        let pool = format!("[pool.session]\n{session}");
        let site = Site::start_with(cluster, &pool, &(tls + &api), kinds.len(), 2).await;
        site.wait_until_met().await;
        let region = Self {
            site,
            dir,
            kinds,
            ports,
            portals: Vec::new(),
        };
        Some(region)
    }

    /// Puts the snippets of a guide in place of the portals' own guards.
    async fn use_guide(&mut self, guide: &str) {
        self.dir = printed(&self.dir, &self.site.cluster, guide);
        self.restart_portals("admit").await;
    }

    async fn restart_portals(&mut self, policy: &str) {
        self.portals.clear();
        for portal in self.kinds.iter().copied().zip(self.ports) {
            self.portals
                .push(start(&self.dir, &self.site, portal, policy).await);
        }
    }

    /// Fills the slots with one pupil of each portal.
    async fn fill(&self) -> Vec<Pupil> {
        let (gate, all) = (self.site.gate(0).port, self.kinds.iter().zip(self.ports));
        join_all(all.map(async |(kind, port)| Pupil::enter(port, kind, gate).await)).await
    }

    /// Queues one pupil of each portal, each in a second of their own.
    async fn queue(&self) -> Vec<Pupil> {
        let mut waiting = Vec::new();
        for (kind, port) in self.kinds.iter().zip(self.ports) {
            let mut pupil = Pupil::log_in(port, &format!("late-{kind}")).await;
            pupil.check_waits().await;
            waiting.push(pupil);
            sleep(Duration::from_millis(1_100)).await;
        }
        waiting
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn programs_of_the_last_releases_guide_run_unchanged() {
    let guide = releases::file("0.7.0", "docs/src/how-to/connect.md");
    let Some((mut region, guide)) = Region::with(&KINDS, "").await.zip(guide) else {
        return;
    };
    region.use_guide(&guide).await;
    let (seated, mut waiting) = (region.fill().await, Vec::new());
    for (kind, port) in region.kinds.iter().zip(region.ports) {
        let mut pupil = Pupil::log_in(port, &format!("late-{kind}")).await;
        let page = pupil.get(PAGE).await;
        assert!(pupil.note_wait(&page), "{page:?}");
        waiting.push(pupil);
        sleep(Duration::from_millis(1_100)).await;
    }
    check_order(seated, &mut waiting, region.site.gate(0).port).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts five portals"]
async fn portals_and_browsers_share_one_queue_through_a_leader_change() {
    let Some(mut region) = Region::start().await else {
        return;
    };
    let (mut seated, gate) = (region.fill().await, region.site.gate(1).port);
    // A person has one slot, at all portals and whatever their session id is.
    for (pupil, &port) in seated.iter_mut().zip(region.ports.iter().cycle().skip(1)) {
        Pupil::log_in(port, &pupil.name).await.check_is_in().await;
        pupil.get(&format!("/login?user={}", pupil.name)).await;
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
    for pupil in &mut seated[..3] {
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
    seated.remove(2);
    check_order(seated, &mut waiting, gate).await;
    early.leave().await;
    waiting[4].await_turn(gate).await;
    assert_eq!(late.state().await, "waiting");
    waiting[4].get("/logout").await;
    late.get_in().await;

    // Tomcat ends an idle session by itself, and that frees the slot too.
    let mut next = Pupil::log_in(region.ports[1], "next").await;
    next.check_waits().await;
    waiting[0].get("/login?user=late-java&idle_s=1").await;
    next.await_turn(gate).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn portals_outlast_a_killed_gate_and_do_as_told_without_any() {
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
        pupil.outwait_cache().await;
        // Each of the portal's workers knows, also one that has never seen the pupil.
        for _ in 0..8 {
            pupil.check_is_in().await;
        }
        pupil.check_saves().await;
        let mut newcomer = Pupil::log_in(pupil.user.port, "new").await;
        let page = newcomer.get(PAGE).await;
        assert!(page.status == 503 && !page.header("retry-after").is_empty());
        assert_eq!(newcomer.post(BROWSER).await.status, 503);
        // A verdict holds for its own user alone.
        let proofs = pupil.user.cookies.clone().into_iter();
        newcomer
            .user
            .cookies
            .extend(proofs.filter(|it| it.0.starts_with("preau-")));
        assert_eq!(newcomer.get(PAGE).await.status, 503);
        assert_eq!(pupil.start_quiz().await, 200);
        assert_eq!(pupil.get("/logout").await.status, 200);
    }
    region.restart_portals("admit").await;
    for port in region.ports {
        Pupil::log_in(port, "new").await.check_is_in().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts five portals"]
async fn portals_keep_a_pupil_at_work_past_her_limit() {
    let Some(mut region) = Region::with(&KINDS, "idle_s = 8").await else {
        return;
    };
    region.restart_portals("refuse").await;
    let (gate, all) = (region.site.gate(0).port, KINDS.iter().zip(region.ports));
    let mut seated = join_all(all.map(async |(kind, port)| {
        let mut pupil = Pupil::enter(port, kind, gate).await;
        assert_eq!(pupil.get("/quiz").await.status, 200);
        pupil
    }))
    .await;
    let mut waiting = region.queue().await;
    // Twice the idle limit. A slower machine only makes the pupils think for longer.
    sleep(Duration::from_secs(16)).await;
    assert_eq!(waiting[0].reload(gate).await, Err("waiting".into()));
    for pupil in &mut seated {
        assert_eq!(pupil.get("/quiz").await.status, 200, "{}", pupil.name);
        pupil.check_saves().await;
    }
    seated[0].get("/logout").await;
    waiting[0].await_turn(gate).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn wrong_secret_admits_no_one_and_the_doctor_says_so() {
    let Some(mut region) = Region::with(&KINDS, "").await else {
        return;
    };
    // The gates keep the secrets that they have, because these are unusable.
    for kind in KINDS {
        let file = region.site.cluster.file(&format!("{kind}.secret"));
        std::fs::write(file, "mistaken").unwrap();
    }
    region.restart_portals("admit").await;
    for (kind, port) in KINDS.iter().zip(region.ports) {
        let mut pupil = Pupil::log_in(port, kind).await;
        for _ in 0..3 {
            assert_eq!(pupil.get(PAGE).await.status, 503, "{kind}");
        }
    }
    region.site.cluster.wait_for_finding("unknown secret").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts five portals"]
async fn late_work_passes_but_no_start_and_no_prefetch() {
    let Some(mut region) = Region::with(&KINDS, "max_s = 6").await else {
        return;
    };
    region.restart_portals("refuse").await;
    let mut seated = region.fill().await;
    region
        .site
        .cluster
        .run(&["pool", "pause", POOL, "--reason", "Test."]);
    for pupil in &mut seated {
        // The limit waits for the pupil's next page.
        testkit::until("the end", async || pupil.get(PAGE).await.status == 303).await;
        assert_eq!(pupil.start_quiz().await, 503, "{}", pupil.name);
        pupil.check_saves().await;
        assert_eq!(pupil.post(APP).await.status, 200);
    }
    region.site.cluster.run(&["pool", "open", POOL]);
    for port in region.ports {
        let mut hoverer = Pupil::log_in(port, "hoverer").await;
        let page = hoverer.get_with(PAGE, ("sec-purpose", "prefetch")).await;
        assert!(page.status == 503 && page.body.is_empty(), "{page:?}");
        // A visitor needs no slot.
        assert_eq!(Pupil::log_in(port, "0").await.get(PAGE).await.status, 200);
    }
    let ending = seated[0].get("/touch?user=hoverer").await;
    assert_eq!(ending.body, r#"{"hoverer":0}"#);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts three portals"]
async fn busy_or_careless_portal_lets_no_newcomer_in() {
    let Some(mut region) = Region::with(&KINDS[..3], "").await else {
        return;
    };
    region.restart_portals("admit").await;
    let _seated = region.fill().await;
    let [java, php, node, ..] = region.ports;
    // Tomcat's common pool and Node's event loop are busy.
    assert_eq!(User::new(java).get("/busy", &[]).await.unwrap().status, 200);
    assert_eq!(Pupil::log_in(java, "a").await.get(PAGE).await.status, 303);
    let page = Pupil::log_in(node, "b").await.get("/course?busy=1").await;
    assert_eq!(page.status, 303);
    // PHP's guard comes after the output.
    let page = Pupil::log_in(php, "c").await.get("/late").await;
    for start in ["<a href=\"", "content=\"0; url="] {
        let link = format!("{start}http://127.0.0.1:");
        assert!(text(&page).contains(&link), "{page:?}");
    }
    let log = std::fs::read_to_string(region.site.cluster.file("php.log")).unwrap();
    assert_eq!(log.matches("output began at").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn link_of_a_pass_on_the_waiting_pages_host_takes_no_seat_and_leads_to_the_portal() {
    let cluster = Cluster::start(1).await;
    let api = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
    let mut site = Site::prepare(cluster, "", &api, 8, 1).await;
    site.reconfigure(0, |it| it.replace("upstream =", "# upstream ="));
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    let add = "pass add pupils --class everyone --until 1h --most 9 --portal /";
    let link = site.cluster.json(&Vec::from_iter(add.split(' ')))["link"].take();
    let link = link.as_str().unwrap().replace('#', "?");
    eventually("the portal", async || {
        let mut browser = User::new(site.gate(0).port);
        let back = browser.open(&link).await;

        let next = browser.open(&back).await;
        (next == format!("{PORTAL_URL}/")).then_some(()).ok_or(next)
    })
    .await;
    assert_eq!(site.metric("in_use_slots").await, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn touch_reads_null_as_no_users() {
    let cluster = Cluster::start(1).await;
    let api = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
    let site = Site::start_with(cluster, "", &api, 1, 1).await;
    let secret = format!("Bearer portal-{SECRET}");
    let (mut portal, headers) = (
        User::new(site.gate(0).api_port),
        [("authorization", &*secret)],
    );
    let (path, body) = ("/preau.v1.SessionService/Touch", r#"{"users": null}"#);
    let answer = portal.send(Method::POST, path, &headers, body.into()).await;
    assert_eq!(answer.unwrap().body, r#"{"ending":[]}"#);
}
