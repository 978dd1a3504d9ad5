//! Judges `preau doctor` and the alerts by what users get.
//!
//! Every harm must show as a symptom, so none of these tests needs the check of a cause to see it.

use std::time::{Duration, Instant};

use testkit::turnover::EVERY;
use tokio::time::sleep;

use crate::monitoring::Prometheus;
use crate::proxy_process::on_path;
use crate::region::{Fault, Region};
use crate::site::Site;

/// Harm that lasts for this time must show.
const HARM: Duration = Duration::from_secs(30);
/// By then, a fault that harms users has emptied the portal.
const FELT_WITHIN: Duration = Duration::from_secs(15);
const ROUNDS: [&[Fault]; 6] = [
    &[Fault::Unreachable(0)],
    &[Fault::Split],
    &[Fault::Frozen(1)],
    &[Fault::Killed(2)],
    &[Fault::Stopped(0)],
    &[Fault::Split, Fault::NoCluster],
];
const SYMPTOM_ALERT: &str = "ALERTS{alertname='PreauUsersHarmed', alertstate='firing'}";
const URGENT_ALERTS: &str = "ALERTS{severity='critical'}";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: each fault takes 20 s or more"]
async fn through_every_fault_users_are_unharmed_or_operators_are_told() {
    let Some(mut judge) = Judge::start("").await else {
        return;
    };
    for faults in ROUNDS {
        // Only a double fault outlasts a failover.
        let harms = judge.harms(faults, FELT_WITHIN).await;
        assert_eq!(harms, faults.len() > 1, "{faults:?}");
        judge.repair(faults).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: users are harmed for 30 s"]
async fn stall_of_gates_without_a_fence_shows_until_it_ends() {
    if let Some(mut judge) = Judge::start("fencing = false").await {
        assert!(judge.harms(&[Fault::Split], FELT_WITHIN).await);
        judge.repair(&[Fault::Split]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: each fault takes a minute"]
async fn every_fault_without_a_fence_shows_if_it_harms() {
    for faults in ROUNDS {
        if let Some(mut judge) = Judge::start("fencing = false").await {
            match faults {
                // Its peers refuse the unreachable gate's new seats. Few slots are idle.
                [Fault::Unreachable(_)] => judge.check_refusals_show(faults).await,
                [Fault::Stopped(_)] => assert!(!judge.harms(faults, FELT_WITHIN).await),
                // Requests to a frozen gate wait for timeouts, so the last visits take longer.
                [Fault::Frozen(_)] => assert!(judge.harms(faults, FELT_WITHIN * 3).await),
                _ => assert!(judge.harms(faults, FELT_WITHIN).await, "{faults:?}"),
            }
        }
    }
}

struct Judge {
    prometheus: Prometheus,
    region: Region,
}

impl Judge {
    async fn start(setting: &str) -> Option<Self> {
        needs::or_skip(on_path("prometheus"))?;
        let region = Region::start(setting).await?;
        let prometheus = Prometheus::start(&region.site);
        let this = Self { prometheus, region };
        // Users have then waited for longer than a symptom takes.
        for _ in 0..10 {
            sleep(EVERY * 3).await;
            assert_eq!(this.region.site.cluster.findings(), Ok(Vec::new()));
        }
        this.wait_until_green().await;
        Some(this)
    }

    /// Whether the portal counts less than half of its usual users.
    fn is_emptied(&self) -> bool {
        let end = Instant::now() - EVERY * 2;
        self.region
            .watch
            .users
            .visits()
            .mean_users(end - EVERY * 5, end)
            < self.region.watch.usual / 2.0
    }

    async fn inject(&mut self, faults: &[Fault]) {
        for fault in faults {
            fault
                .inject(&mut self.region.site, &self.region.proxies.links)
                .await;
        }
    }

    /// Injects faults, and returns whether they empty the portal for long. If so, that must show.
    async fn harms(&mut self, faults: &[Fault], felt_within: Duration) -> bool {
        self.inject(faults).await;
        let (began, mut well_at) = (Instant::now(), Instant::now());
        while well_at.elapsed() < HARM {
            sleep(EVERY).await;
            if !self.is_emptied() {
                well_at = Instant::now();
                if began.elapsed() > felt_within {
                    return false;
                }
            }
        }
        self.check_shown(faults, "idle_slots");
        true
    }

    /// Injects faults under which seated users are refused for long, and checks that this shows.
    async fn check_refusals_show(&mut self, faults: &[Fault]) {
        self.inject(faults).await;
        sleep(FELT_WITHIN).await;
        self.region.watch.users.take_harm();
        sleep(HARM).await;
        let (refused, _) = self.region.watch.users.take_harm();
        assert!(!refused.is_empty(), "{faults:?}");
        self.check_shown(faults, "seated_refused");
    }

    /// A pause goes on showing after its end, and so tells nothing of the present.
    fn present_findings(&self) -> Vec<serde_json::Value> {
        let mut findings = self.region.site.cluster.findings().unwrap();
        findings.retain(|it| !it.to_string().contains("the gate was cut from"));
        findings
    }

    fn check_shown(&self, faults: &[Fault], symptom: &str) {
        let (site, alerts) = (&self.region.site, |it| self.prometheus.query(it).unwrap());
        let findings = self.present_findings();
        println!("{faults:?}: {findings:#?}\n{}", alerts("ALERTS"));
        assert!(!findings.is_empty() && !alerts(URGENT_ALERTS).is_empty());
        if !faults.iter().any(|it| matches!(it, Fault::NoCluster)) {
            assert!(codes(site).contains(&symptom.into()));
            assert_ne!(alerts(SYMPTOM_ALERT), "");
        }
    }

    async fn repair(&mut self, faults: &[Fault]) {
        for fault in faults {
            fault
                .repair(&mut self.region.site, &self.region.proxies.links)
                .await;
        }
        self.region.site.wait_until_met().await;
        self.wait_until_green().await;
    }

    async fn wait_until_green(&self) {
        let end = Instant::now() + HARM * 3;
        loop {
            let findings = self.present_findings();
            let alerts = self.prometheus.query(URGENT_ALERTS);
            if findings.is_empty() && alerts.as_deref() == Ok("") && !self.is_emptied() {
                return;
            }
            assert!(Instant::now() < end, "{findings:#?}, {alerts:?}");
            sleep(EVERY * 2).await;
        }
    }
}

/// Returns the codes of the symptoms, and of the gates' problems.
pub fn codes(site: &Site) -> Vec<String> {
    let status = site.cluster.try_json(&["status"]).unwrap();
    let reports = status["reports"].as_array().unwrap().iter();
    Vec::from_iter(reports.map(|it| it["code"].as_str().unwrap().into()))
}
