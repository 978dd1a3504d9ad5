//! The real Prometheus collects the metrics of three nodes and a gate, with the files in `deploy`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use preau::crowd::Crowd;
use serde_json::Value;
use testkit::site::{IDENTITY_HEADER, POOL, REGION};
use testkit::user::User;
use testkit::{Process, eventually, free_port};
use tokio::time::{Instant, sleep};

use crate::proxy_process::{deploy, on_path};
use crate::site::{Site, crowd, run};

const CAPACITY: usize = 5;
/// Enough for a queue that outlasts the test.
const USERS: usize = 300;
/// Time until there is data for everything. Estimated waits take longest: sessions must have ended for 10 s.
const PATIENCE: Duration = Duration::from_secs(120);

/// A running Prometheus.
pub struct Prometheus {
    port: u16,
    _process: Process,
}

impl Prometheus {
    /// Starts Prometheus with the configuration in `deploy`, for this site and with a scrape each second.
    pub fn start(site: &Site) -> Self {
        let dir = site.cluster.file("prometheus");
        std::fs::create_dir(&dir).unwrap();
        let from = deploy().join("prometheus");
        std::fs::copy(from.join("alerts.yml"), dir.join("alerts.yml")).unwrap();
        let config = std::fs::read_to_string(from.join("prometheus.yml")).unwrap();
        let targets = |ports: &[u16]| {
            let targets: Vec<_> = ports.iter().map(|p| format!("127.0.0.1:{p}")).collect();
            targets.join(", ")
        };
        let nodes = "node-1.example:9181, node-2.example:9181, node-3.example:9181";
        let changes = [
            ("_interval: 15s", "_interval: 1s".into()),
            (nodes, targets(&site.cluster.admin_ports())),
            (
                "gate-1.example:9180",
                targets(&Vec::from_iter(site.gates().iter().map(|it| it.admin_port))),
            ),
        ];
        let config = changes.iter().fold(config, |config, (from, to)| {
            assert!(config.contains(from), "{from}");
            config.replace(from, to)
        });
        std::fs::write(dir.join("prometheus.yml"), config).unwrap();
        let port = free_port();
        let mut command = Command::new("prometheus");
        command
            .arg("--config.file=prometheus.yml")
            .arg("--storage.tsdb.path=data")
            .arg(format!("--web.listen-address=127.0.0.1:{port}"))
            .current_dir(&dir);
        let _process = Process::start(&mut command, &dir.with_extension("log")).unwrap();
        Self { port, _process }
    }

    /// Returns the result of a query as text, which is empty if there is no data.
    pub fn query(&self, expression: &str) -> Result<String, String> {
        let server = format!("http://127.0.0.1:{}", self.port);
        run(Command::new("promtool").args(["query", "instant", &server, expression]))
    }

    async fn api(&self, path: &str) -> Result<Value, String> {
        let answer = User::new(self.port).get(path, &[]).await?;
        serde_json::from_slice(&answer.body).map_err(|error| error.to_string())
    }
}

/// Returns the queries of a dashboard's panels, as Grafana sends them.
fn queries(dashboard: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(dashboard).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.flat_map(|panel| panel["targets"].as_array().unwrap());
    targets
        .map(|target| target["expr"].as_str().unwrap())
        .map(|query| {
            query
                .replace("$pool", ".*")
                .replace("$__rate_interval", "10s")
        })
        .collect()
}

/// Returns the names of the metrics in an expression.
fn metrics(expression: &str) -> impl Iterator<Item = &str> {
    let words = expression.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    words.filter(|word| word.starts_with("preau_") || *word == "up")
}

/// Checks the metrics of a process with Prometheus' linter.
async fn lint(port: u16) {
    let answer = User::new(port).get("/metrics", &[]).await.unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), &answer.body).unwrap();
    let mut promtool = Command::new("promtool");
    promtool.args(["check", "metrics"]);
    let ran = promtool.stdin(file.reopen().unwrap()).output().unwrap();
    let complaints = String::from_utf8_lossy(&ran.stderr);
    assert!(ran.status.success(), "{complaints}");
    assert_eq!(complaints, "");
}

#[test]
fn every_alert_fires_for_its_cause_and_only_then() {
    if let Err(why) = on_path("promtool") {
        return needs::skip(why);
    }
    let dir = deploy().join("prometheus");
    let mut promtool = Command::new("promtool");
    promtool.args(["test", "rules", "alerts_test.yml"]);
    run(promtool.current_dir(&dir)).unwrap();
    let tests = std::fs::read_to_string(dir.join("alerts_test.yml")).unwrap();
    let alerts = std::fs::read_to_string(dir.join("alerts.yml")).unwrap();
    for name in alerts.split("- alert: ").skip(1) {
        let name = name.lines().next().unwrap();
        let tested = tests.matches(&format!("alertname: {name}\n")).count();
        assert_eq!(tested, 2, "{name}: once well, once not");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: runs Prometheus beside a crowd"]
async fn prometheus_has_data_for_every_metric_alert_and_dashboard() {
    if let Err(why) = on_path("prometheus") {
        return needs::skip(why);
    }
    let mut site = Site::start_secure(CAPACITY, 2).await;
    let host = format!("host set {POOL} nord --regions {REGION} --capacity {CAPACITY}");
    site.cluster.run(&Vec::from_iter(host.split(' ')));
    site.restart_with(1, |config| format!("observe = true\n{config}"))
        .await;
    for nth in [0, 1] {
        let mut user = User::new(site.gate(nth).port);
        user.get("/", &[(IDENTITY_HEADER, "not.a.token")])
            .await
            .unwrap();
    }
    let prometheus = Prometheus::start(&site);
    let crowd = Crowd {
        stay: Duration::from_secs(1)..=Duration::from_secs(2),
        // Polls often enough to keep the portal full, without keeping the machine busy.
        speed_up: 2.0,
        ..crowd(site.gate(0).port, USERS)
    };
    let _crowd = crowd.start().unwrap();

    let rules = eventually("rules without errors", || async {
        let answer = prometheus.api("/api/v1/rules").await?;
        let rules = answer["data"]["groups"][0]["rules"].as_array().cloned();
        let rules = rules.ok_or("none")?;
        let bad = rules.iter().find(|rule| rule["health"] != "ok");
        bad.map_or(Ok(rules.clone()), |rule| Err(rule.to_string()))
    })
    .await;
    let mut expected: BTreeSet<String> = BTreeSet::new();
    for rule in &rules {
        expected.extend(metrics(rule["query"].as_str().unwrap()).map(str::to_owned));
    }
    assert!(rules.len() >= 12 && expected.len() >= 12, "{expected:?}");

    let mut described = BTreeSet::new();
    for metric in [node::metric_descriptions(), gate::metric_descriptions()].concat() {
        let suffixes: &[&str] = match metric.kind {
            "histogram" => &["_bucket", "_sum", "_count"],
            _ => &[""],
        };
        described.extend(
            suffixes
                .iter()
                .map(|suffix| format!("{}{suffix}", metric.name)),
        );
    }
    expected.extend(described.iter().cloned());
    // This portal is never slow.
    expected.remove("preau_region_portal_limit_slots");
    for dashboard in ["cluster", "day"] {
        let file = format!("grafana/dashboards/{dashboard}.json");
        expected.extend(queries(&deploy().join(file)));
    }
    let end = Instant::now() + PATIENCE;
    while !expected.is_empty() {
        assert!(Instant::now() < end, "no data for {expected:#?}");
        // Gives the full portal's gate a problem to report.
        let _ = User::new(site.gate(0).port).get("/cas/validate", &[]).await;
        expected.retain(|query| prometheus.query(query).unwrap().is_empty());
        sleep(Duration::from_millis(500)).await;
    }

    let names = prometheus
        .api("/api/v1/label/__name__/values")
        .await
        .unwrap();
    for name in names["data"].as_array().unwrap() {
        let name = name.as_str().unwrap();
        let known = !name.starts_with("preau_") || described.contains(name);
        assert!(known, "{name} is not in the book");
    }
    for port in site.cluster.admin_ports() {
        lint(port).await;
    }
    lint(site.gate(0).admin_port).await;
}
