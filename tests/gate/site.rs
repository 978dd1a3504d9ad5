//! A cluster, gates, and the portal behind them.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use preau::crowd::{Crowd, Tally};
use rustix::process::Signal;
use testkit::network::{OWN_ADDRESS, Proxies};
use testkit::{Cluster, Process, TIMEOUT, eventually, free_port, until, within, without_settings};

pub use needs::run;

use testkit::portal::{Portal, UNGATED};
use testkit::site::{IDENTITY_HEADER, IDENTITY_SECRET, POOL, REGION};
use testkit::user::User;

/// The book's limit for a gate to stop.
const STOPS_WITHIN: Duration = Duration::from_secs(42);

/// Returns the end of the links from which a gate calls. It has another one as a [`server`], since
/// a firewall can block the connections to a machine and spare those from it.
pub const fn caller(nth: usize) -> u64 {
    1_000 + nth as u64
}

pub const fn server(nth: usize) -> u64 {
    2_000 + nth as u64
}

/// A cluster, gates, and the portal behind them. Dropping it kills their processes.
pub struct Site {
    // Fields drop in order, and the gates write to the cluster's folder.
    gates: Vec<Gate>,
    pub cluster: Cluster,
    pub portal: Portal,
    /// Variables for the gates that start from now on.
    env: Vec<(&'static str, String)>,
}

/// A gate's process and its ports.
pub struct Gate {
    pub port: u16,
    pub ext_authz_port: u16,
    pub admin_port: u16,
    /// Stands for `API_PORT` in the settings, as `port` does for `GATE_PORT`.
    pub api_port: u16,
    process: Option<Process>,
}

impl Site {
    /// Starts a pool of `capacity` slots, all for one region, and waits until its gates are ready.
    pub async fn start(capacity: usize, gates: usize) -> Self {
        Self::start_on(Cluster::start(1).await, "", capacity, gates).await
    }

    /// Like [`Site::start`], for a test that needs Raft.
    pub async fn on_three_nodes(capacity: usize, gates: usize) -> Self {
        Self::start_on(Cluster::start(3).await, "", capacity, gates).await
    }

    /// Like [`Site::on_three_nodes`], with TLS between the gates and the nodes.
    pub async fn start_secure(capacity: usize, gates: usize) -> Self {
        let (cluster, tls) = secure_cluster(3).await;
        Self::start_on(cluster, &tls, capacity, gates).await
    }

    /// Starts one gate with the shipped lease and limits. `session` has the pool's session rules,
    /// and `settings` further lines for the gate.
    pub async fn with_defaults(capacity: usize, session: &str, settings: &str) -> Self {
        let pool = format!("[pool.session]\n{session}");
        Self::start_with(Cluster::start(1).await, &pool, settings, capacity, 1).await
    }

    async fn start_on(cluster: Cluster, tls: &str, capacity: usize, gates: usize) -> Self {
        // The whole crowd has one address and polls often, so that the rate limits are high.
        let settings = format!(
            "{tls}rules = [{{ action = 'bypass', path = '{UNGATED}' }}]\n\
             [limits.rates]\naddress_per_s = 5_000\nnetwork_per_s = 5_000\nticket_per_s = 50"
        );
        let pool = "ttl_ms = 10_000\n[pool.session]\nmax_s = 900";
        Self::start_with(cluster, pool, &settings, capacity, gates).await
    }

    /// Starts gates that run the program of the cluster. `pool` has further lines for the budget.
    pub async fn start_with(
        cluster: Cluster,
        pool: &str,
        settings: &str,
        capacity: usize,
        gates: usize,
    ) -> Self {
        let mut this = Self::prepare(cluster, pool, settings, capacity, gates).await;
        for nth in 0..gates {
            this.spawn_gate(nth);
            this.wait_until_ready(nth).await;
        }
        this
    }

    /// Like [`Site::start_with`], before a portal that the test starts at `portal.port`.
    pub async fn before_own_portal(
        pool: &str,
        settings: &str,
        capacity: usize,
        gates: usize,
    ) -> Self {
        let cluster = Cluster::start(1).await;
        let mut this = Self::prepare(cluster, pool, settings, capacity, gates).await;
        let port = free_port();
        for nth in 0..gates {
            this.set_upstream(nth, &format!("http://127.0.0.1:{port}"));
            this.spawn_gate(nth);
            this.wait_until_ready(nth).await;
        }
        this.portal.port = port;
        this
    }

    /// Like [`Site::start_with`], but the gates have yet to start.
    pub async fn prepare(
        cluster: Cluster,
        pool: &str,
        settings: &str,
        capacity: usize,
        gates: usize,
    ) -> Self {
        let budget = format!(
            "[[pool]]\nname = \"{POOL}\"\ncapacity = {capacity}\n{pool}\n\
             [[pool.class]]\nname = \"everyone\"\n\
             [[pool.region]]\nname = \"{REGION}\"\nnominal = {capacity}\n"
        );
        let file = cluster.file("budget.toml");
        std::fs::write(&file, budget).unwrap();
        cluster
            .own_preau(&["apply", "-f", file.to_str().unwrap()])
            .ok();
        testkit::write_secret(cluster.file("keys"), testkit::preau(&["key", "new"]).ok());
        testkit::write_secret(cluster.file("identity"), IDENTITY_SECRET);

        let mut this = Self {
            portal: Portal::start(&cluster.file("keys")),
            cluster,
            env: Vec::new(),
            gates: Vec::new(),
        };
        for nth in 0..gates {
            this.gates.push(Gate {
                port: free_port(),
                ext_authz_port: free_port(),
                admin_port: free_port(),
                api_port: free_port(),
                process: None,
            });
            this.configure(nth, settings);
        }
        this
    }

    pub fn gate(&self, nth: usize) -> &Gate {
        &self.gates[nth]
    }

    pub fn gates(&self) -> &[Gate] {
        &self.gates
    }

    pub fn api_ports(&self) -> Vec<u16> {
        Vec::from_iter(self.gates.iter().map(|gate| gate.api_port))
    }

    fn configure(&self, nth: usize, settings: &str) {
        let nodes = self.cluster.addresses();
        let gate = self.gate(nth);
        let settings = settings.replace("API_PORT", &gate.api_port.to_string());
        let settings = settings.replace("GATE_PORT", &gate.port.to_string());
        let config = format!(
            "pool = \"{POOL}\"\nregion = \"{REGION}\"\nname = \"gate-{nth}\"\nnodes = {nodes:?}\nkeys = {keys:?}\n\
             lease_file = {lease_file:?}\n\
             listen = \"127.0.0.1:{gate}\"\nadmin = \"127.0.0.1:{admin}\"\next_authz = \"127.0.0.1:{ext}\"\n\
             upstream = \"http://127.0.0.1:{portal}\"\n{settings}\n\
             [identity]\nheader = \"{IDENTITY_HEADER}\"\ncookie = \"portal_identity\"\nsecret = {secret:?}\n\
             class_claim = \"profile\"\nclasses = {{ teacher = \"teachers\" }}\n",
            secret = self.cluster.file("identity"),
            keys = self.cluster.file("keys"),
            lease_file = self.gate_file(nth, "lease"),
            gate = gate.port,
            admin = gate.admin_port,
            ext = gate.ext_authz_port,
            portal = self.portal.port,
        );
        std::fs::write(self.gate_file(nth, "toml"), config).unwrap();
    }

    /// Adds tables to the end of a stopped gate's configuration.
    pub fn add_to_configuration(&self, nth: usize, tables: &str) {
        self.reconfigure(nth, |config| config + tables);
    }

    /// Changes the configuration of a stopped gate.
    pub fn reconfigure(&self, nth: usize, change: impl FnOnce(String) -> String) {
        let path = self.gate_file(nth, "toml");
        std::fs::write(&path, change(std::fs::read_to_string(&path).unwrap())).unwrap();
    }

    /// Puts a stopped gate before another portal.
    pub fn set_upstream(&self, nth: usize, url: &str) {
        let own = format!("\"http://127.0.0.1:{}\"", self.portal.port);
        self.reconfigure(nth, |config| config.replace(&own, &format!("{url:?}")));
    }

    /// Restarts a gate with a changed configuration.
    pub async fn restart_with(&mut self, nth: usize, change: impl FnOnce(String) -> String) {
        self.kill_gate(nth);
        self.reconfigure(nth, change);
        self.spawn_gate(nth);
        self.wait_until_ready(nth).await;
    }

    /// Returns a metric of the first gate, by its name without the prefix.
    pub async fn metric(&self, name: &str) -> Option<u64> {
        self.metric_at(0, name).await
    }

    pub async fn metric_at(&self, nth: usize, name: &str) -> Option<u64> {
        testkit::site::metric(self.gate(nth).admin_port, name).await
    }

    /// Waits until a metric of all running gates adds up to a number.
    pub async fn wait_for_sum(&self, name: &str, wanted: u64) {
        eventually(&format!("{name} is {wanted} in all"), || async {
            let all = join_all((0..self.gates.len()).map(|nth| self.metric_at(nth, name))).await;
            let sum: u64 = all.iter().flatten().sum();
            (sum == wanted).then_some(()).ok_or(format!("{all:?}"))
        })
        .await;
    }

    /// Waits until each gate has met all others.
    pub async fn wait_until_met(&self) {
        let gates = self.gates.len() as u64;
        self.wait_for_sum("reachable_peers", gates * (gates - 1))
            .await;
    }

    /// Returns the gate that uses the most slots.
    pub async fn busiest_gate(&self) -> usize {
        let gates = 0..self.gates.len();
        let used = join_all(gates.clone().map(|nth| self.metric_at(nth, "in_use_slots"))).await;
        gates.max_by_key(|&nth| used[nth]).unwrap()
    }

    pub async fn wait_for_metric(&self, name: &str, wanted: u64) {
        eventually(&format!("{name} is {wanted}"), || async {
            let value = self.metric(name).await;
            (value == Some(wanted))
                .then_some(())
                .ok_or(format!("{value:?}"))
        })
        .await;
    }

    /// Waits until the cluster knows that the gates have this many users in.
    pub async fn wait_for_report(&self, users: u64) {
        until("the cluster knows of the users", async || {
            let leases = self.cluster.leases(POOL).await;
            let reports = leases.iter().filter_map(|it| it.report);
            reports.map(|it| it.in_use).sum::<u64>() == users
        })
        .await;
    }

    /// Kills a gate, starts it without its disk, and waits only until it listens.
    pub async fn replace_gate(&mut self, nth: usize) {
        self.kill_gate(nth);
        std::fs::remove_file(self.gate_file(nth, "lease")).unwrap();
        self.spawn_gate(nth);
        let operator = User::new(self.gate(nth).admin_port);
        let check = || async { operator.clone().get("/healthz", &[]).await };
        eventually("the gate listens", check).await;
    }

    pub fn spawn_gate(&mut self, nth: usize) {
        self.spawn_gate_with(nth, |_| {});
    }

    pub fn signal_gate(&self, nth: usize, signal: Signal) {
        let process = self.gates[nth].process.as_ref().unwrap();
        process.signal(signal).unwrap();
    }

    /// Starts a gate's process, after a change to its command.
    pub fn spawn_gate_with(&mut self, nth: usize, change: impl FnOnce(&mut Command)) {
        let log = self.gate_file(nth, "log");
        let mut command = without_settings(Command::new(&self.cluster.program));
        command
            .args(["gate", "--config"])
            .arg(self.gate_file(nth, "toml"))
            .envs(self.env.clone())
            .env("TEST_HUNG_DISK", self.gate_file(nth, "hung"))
            .env("TEST_END", caller(nth).to_string());
        let process = Process::start_with(&mut command, &log, change).unwrap();
        let before = self.gates[nth].process.replace(process);
        assert!(before.is_none(), "gate {nth} is running already");
    }

    /// Kills a gate, so that it can't clean up.
    pub fn kill_gate(&mut self, nth: usize) {
        drop(self.gates[nth].process.take().expect("a running gate"));
    }

    /// Waits until the others go on without a gate that was just killed, and removes that one.
    pub async fn remove_dead_gate(&self, nth: usize) {
        let log = |nth| std::fs::read_to_string(self.gate_file(nth, "log")).unwrap();
        let others = (0..self.gates.len()).filter(|&it| it != nth);
        for (other, known) in Vec::from_iter(others.map(|it| (it, log(it).len()))) {
            let goes_on = within(3 * TIMEOUT, "the takeover", async || {
                let news = log(other).split_off(known);
                let has_noticed = news.contains("the region goes on without a gate");
                has_noticed.then_some(()).ok_or(news)
            });
            goes_on.await.unwrap();
        }
        let name = format!("gate-{nth}");
        self.cluster.run(&["holder", "remove", &name, "--stopped"]);
    }

    /// Stops a gate with SIGTERM, and waits until it has ended.
    pub async fn stop_gate(&mut self, nth: usize) {
        self.stop_gates(&[nth]).await;
    }

    /// Like [`Site::stop_gate`], for several gates at the same moment.
    pub async fn stop_gates(&mut self, gates: &[usize]) {
        for &nth in gates {
            self.signal_gate(nth, Signal::TERM);
        }
        for &nth in gates {
            let process = self.gates[nth].process.take().unwrap();
            assert!(process.wait(STOPS_WITHIN).await.unwrap().success());
        }
    }

    /// Starts all gates, which reach each other through proxies, and waits until they are ready.
    pub async fn start_gates_behind(&mut self, proxies: &Proxies) {
        self.spawn_gates_behind(proxies);
        for nth in 0..self.gates.len() {
            self.wait_until_ready(nth).await;
        }
    }

    pub fn spawn_gates_behind(&mut self, proxies: &Proxies) {
        let libraries =
            ["gate/faults.c", OWN_ADDRESS].map(|it| self.cluster.compile(it).display().to_string());
        // With two threads, a blocked task stops the whole gate, which is a clean failure.
        let threads = std::env::var("TOKIO_WORKER_THREADS").unwrap_or("8".into());
        self.env = vec![
            ("LD_PRELOAD", libraries.join(":")),
            ("TOKIO_WORKER_THREADS", threads),
        ];
        for nth in 0..self.gates.len() {
            let own = format!("127.0.0.1:{}", self.gate(nth).port);
            let proxy = proxies.add(server(nth), &own).unwrap();
            self.reconfigure(nth, |config| format!("advertise = '{proxy}'\n{config}"));
            self.spawn_gate(nth);
        }
    }

    /// Lets the disk of a gate behind proxies hang, or brings it back.
    pub fn set_disk_hung(&self, nth: usize, hangs: bool) {
        let file = self.gate_file(nth, "hung");
        match hangs {
            true => std::fs::write(file, "").unwrap(),
            false => std::fs::remove_file(file).unwrap(),
        }
    }

    /// Gives a stopped gate, which still has its first name, this one.
    pub fn set_gate_name(&self, nth: usize, name: &str) {
        let own = format!("name = \"gate-{nth}\"");
        self.reconfigure(nth, |config| {
            assert!(config.contains(&own));
            config.replace(&own, &format!("name = \"{name}\""))
        });
    }

    /// Gives a stopped gate keys that no other gate has.
    pub fn give_other_keys(&self, nth: usize) {
        testkit::write_secret(
            self.cluster.file("other-keys"),
            testkit::preau(&["key", "new"]).ok(),
        );
        self.reconfigure(nth, |config| config.replace("/keys\"", "/other-keys\""));
    }

    /// Waits until a gate has a lease.
    pub async fn wait_until_ready(&self, nth: usize) {
        self.wait_for_readyz(nth, 200).await;
    }

    /// Waits until `/readyz` of a gate answers with a status.
    pub async fn wait_for_readyz(&self, nth: usize, wanted: u16) {
        testkit::site::wait_for_readyz(self.gate(nth).admin_port, wanted).await;
    }

    pub fn gate_file(&self, nth: usize, what: &str) -> PathBuf {
        self.cluster.file(&format!("gate-{nth}.{what}"))
    }
}

/// Starts a cluster with TLS, and returns it with the setting by which gates call it.
pub async fn secure_cluster(nodes: u64) -> (Cluster, String) {
    let cluster = Cluster::start_secure(nodes).await;
    cluster.new_cert(&["gate"]);
    let grant = ["access", "grant", "gate", "front-end"];
    cluster.run_eventually(&grant).await;
    let certs = cluster.certs();
    let files = format!("cert = '{certs}/gate.pem', key = '{certs}/gate.key'");
    (
        cluster,
        format!("tls = {{ ca = '{certs}/ca.pem', {files} }}\n"),
    )
}

/// A crowd of users who stay in the portal for less than a second, and then leave.
pub fn crowd(port: u16, users: usize) -> Crowd {
    Crowd {
        users,
        rate: 200.0,
        stay: Duration::from_millis(200)..=Duration::from_millis(600),
        pages: 2,
        assets: 2,
        sign_out_share: 1.0,
        speed_up: 10.0,
        patience: Duration::from_secs(300),
        ..Crowd::at(&format!("http://127.0.0.1:{port}")).unwrap()
    }
}

/// Checks what must be true of every crowd after it has left. `overtaking_s` is the longest time, in seconds, by which
/// users may be admitted before others who arrived earlier.
#[track_caller]
pub fn check(what: &str, site: &Site, tally: &Tally, capacity: usize, overtaking_s: u32) {
    let requests = site.portal.requests();
    let (concurrent, overtaken) = (requests.max_concurrent(), requests.longest_overtaking_s());
    println!(
        "{what}: {tally}\n{what}: at most {concurrent} sessions at once, overtaken by at most {overtaken} s"
    );
    assert_eq!(
        tally.admitted,
        tally.visits.len() as u64,
        "not every user was admitted"
    );
    assert_eq!((tally.gave_up, tally.lost_session), (0, 0));
    assert!(concurrent <= capacity, "{concurrent} sessions at once");
    assert!(
        concurrent * 2 > capacity,
        "only {concurrent} sessions at once: the crowd was too small for this test"
    );
    assert!(overtaken <= overtaking_s, "overtaken by {overtaken} s");
}
