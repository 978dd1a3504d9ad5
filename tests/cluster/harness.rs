//! A cluster of three `preau serve` processes that tests can kill, restart and ask.

use std::collections::BTreeMap;
use std::fs::File;
use std::future::Future;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use api::connect::Connector;
use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::cluster_service_client::ClusterServiceClient;
use client::{Nodes, Options};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::{Mutex, MutexGuard};

/// Time after which a test gives up waiting.
const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Lets only one cluster run at a time. Under nextest, the groups in `.config/nextest.toml` do.
static ONE_CLUSTER: Mutex<()> = Mutex::const_new(());

/// All nodes, with their data in one temporary directory. Dropping the cluster kills them.
pub struct Cluster {
    /// The `preau` binary of nodes that are started from now on.
    pub program: PathBuf,
    nodes: BTreeMap<u64, Node>,
    flags: Vec<String>,
    /// Whether connections use TLS. The cluster then has a directory of certificates.
    is_secure: bool,
    dir: TempDir,
    _only_cluster: MutexGuard<'static, ()>,
}

struct Node {
    address: String,
    /// Port for metrics and health checks.
    admin_port: u16,
    process: Option<Child>,
}

impl Cluster {
    /// Starts three nodes with these flags, makes them one cluster and waits for a leader.
    pub async fn start(flags: &[&str]) -> Self {
        Self::start_with(&program(), flags, false).await
    }

    /// Like [`Cluster::start`], with TLS. The tests call as its first admin.
    pub async fn start_secure(flags: &[&str]) -> Self {
        Self::start_with(&program(), flags, true).await
    }

    /// Like [`Cluster::start`], with nodes that run another `preau` binary.
    pub async fn start_program(program: &Path) -> Self {
        Self::start_with(program, &[], false).await
    }

    async fn start_with(program: &Path, flags: &[&str], is_secure: bool) -> Self {
        let mut this = Self {
            program: program.to_owned(),
            is_secure,
            _only_cluster: ONE_CLUSTER.lock().await,
            nodes: BTreeMap::new(),
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            dir: tempfile::tempdir().unwrap(),
        };
        if is_secure {
            run_preau(&["cert", "ca", "--out", &this.certs()]);
            this.new_cert(&["admin"]);
        }
        for id in 1..=3 {
            this.add(id);
        }
        this.found().await;
        this
    }

    /// Makes the nodes one cluster, and waits for a leader. None of them may have data.
    pub async fn found(&self) {
        let member = |(id, node): (&u64, &Node)| format!("--member={id}={}", node.address);
        let members: Vec<_> = self.nodes.iter().map(member).collect();
        for &id in self.nodes.keys() {
            eventually("an answer", || async {
                self.status(id).await.map(drop).ok_or("none".to_owned())
            })
            .await;
        }
        let init: Vec<_> = std::iter::once("init")
            .chain(members.iter().map(String::as_str))
            .collect();
        self.run(&init);
        self.leader().await;
    }

    /// Starts another node, which is no member yet.
    pub fn add(&mut self, id: u64) {
        let address = format!("127.0.0.1:{}", free_port());
        let node = Node {
            address,
            admin_port: free_port(),
            process: None,
        };
        assert!(
            self.nodes.insert(id, node).is_none(),
            "node {id} exists already"
        );
        self.spawn(id);
    }

    /// Starts a new node at the address of one that is lost, which isn't running.
    pub fn replace(&mut self, lost: u64, id: u64) {
        let node = self.nodes.remove(&lost).unwrap();
        assert!(node.process.is_none(), "node {lost} is running");
        self.nodes.insert(id, node);
        self.spawn(id);
    }

    /// Ports of all nodes for metrics and health checks.
    pub fn admin_ports(&self) -> Vec<u16> {
        self.nodes.values().map(|node| node.admin_port).collect()
    }

    /// Directory of the certificates.
    pub fn certs(&self) -> String {
        self.file("certs").display().to_string()
    }

    /// Makes a certificate: `preau cert new`.
    pub fn new_cert(&self, args: &[&str]) {
        let certs = self.certs();
        let dirs = ["--ca", &certs, "--out", &certs];
        run_preau(&[&["cert", "new"], args, &dirs].concat());
    }

    /// Flags with which `preau` uses a certificate.
    pub fn tls_flags(&self, name: &str) -> Vec<String> {
        if !self.is_secure {
            return Vec::new();
        }
        let certs = self.certs();
        vec![
            format!("--tls-ca={certs}/ca.pem"),
            format!("--tls-cert={certs}/{name}.pem"),
            format!("--tls-key={certs}/{name}.key"),
        ]
    }

    /// Makes another authority, which signs all further certificates. Returns its own certificate.
    pub fn new_authority(&self) -> String {
        let (certs, new) = (self.file("certs"), self.file("certs").join("new"));
        run_preau(&["cert", "ca", "--out", new.to_str().unwrap()]);
        std::fs::copy(new.join("ca.key"), certs.join("ca.key")).unwrap();
        std::fs::read_to_string(new.join("ca.pem")).unwrap()
    }

    /// Options for calls as the admin.
    fn options(&self) -> Options {
        match self.is_secure {
            true => self.options_of("admin"),
            false => Options::default(),
        }
    }

    /// Options for calls with a certificate.
    pub fn options_of(&self, name: &str) -> Options {
        let files = tls::Files::in_dir(&self.file("certs"), name);
        Options {
            connector: Connector {
                tls: Some(tls::Client::load(files).unwrap()),
                ..Connector::default()
            },
            ..Options::default()
        }
    }

    /// Starts a node's process.
    pub fn spawn(&mut self, id: u64) {
        self.spawn_with(id, |_| {});
    }

    /// Starts a node that isn't running on another port.
    pub fn spawn_elsewhere(&mut self, id: u64) {
        self.nodes.get_mut(&id).unwrap().address = format!("127.0.0.1:{}", free_port());
        self.spawn(id);
    }

    /// Starts a node's process, after a change to its command.
    pub fn spawn_with(&mut self, id: u64, change: impl FnOnce(&mut Command)) {
        let name = format!("node-{id}");
        if self.is_secure && !self.file("certs").join(format!("{name}.pem")).exists() {
            self.new_cert(&[&name, "--node", "--host", "127.0.0.1"]);
        }
        let mut command = without_settings(Command::new(&self.program));
        command
            .arg("serve")
            .args(["--node-id", &id.to_string()])
            .args(["--listen", self.address(id)])
            .args([
                "--admin",
                &format!("127.0.0.1:{}", self.nodes[&id].admin_port),
            ])
            .arg("--data-dir")
            .arg(self.data(id))
            .args(self.tls_flags(&name))
            .args(self.is_secure.then_some("--first-admin=admin"))
            .args(&self.flags)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(
                File::options()
                    .create(true)
                    .append(true)
                    .open(self.log_file(id))
                    .unwrap(),
            );
        change(&mut command);
        let process = command.spawn().expect("preau serve");
        let node = self.nodes.get_mut(&id).unwrap();
        assert!(
            node.process.replace(process).is_none(),
            "node {id} runs already"
        );
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, id: u64) {
        let mut process = self.nodes.get_mut(&id).unwrap().process.take().unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
    }

    pub fn pid(&self, id: u64) -> u32 {
        self.nodes[&id].process.as_ref().unwrap().id()
    }

    pub fn signal(&self, id: u64, signal: Signal) {
        let process = self.nodes[&id].process.as_ref().unwrap();
        kill_process(Pid::from_child(process), signal).unwrap();
    }

    /// Freezes a node with SIGSTOP for some time.
    pub async fn freeze(&self, id: u64, time: Duration) {
        self.signal(id, Signal::STOP);
        tokio::time::sleep(time).await;
        self.signal(id, Signal::CONT);
    }

    /// Restarts a node with another `preau` binary, and waits until it has all entries.
    pub async fn upgrade(&mut self, id: u64, program: &Path, flags: &[&str]) {
        let status = self.terminate(id).await;
        assert!(status.success(), "{status}: {}", self.log(id));
        self.program = program.to_owned();
        let leader = self.status(self.leader().await).await;
        let applied = leader.map(|status| status.applied_index);
        self.spawn_with(id, |node| {
            node.args(flags);
        });
        eventually("the node catches up", || async {
            let status = self.status(id).await.ok_or("no answer")?;
            match Some(status.applied_index) >= applied {
                true => Ok(()),
                false => Err(format!("{} applied of {applied:?}", status.applied_index)),
            }
        })
        .await;
    }

    /// Stops a node with SIGTERM, and returns its exit status.
    pub async fn terminate(&mut self, id: u64) -> ExitStatus {
        self.signal(id, Signal::TERM);
        self.wait_for_exit(id).await
    }

    /// Waits until a node ends by itself, and returns its exit status.
    pub async fn wait_for_exit(&mut self, id: u64) -> ExitStatus {
        let mut process = self.nodes.get_mut(&id).unwrap().process.take().unwrap();
        let end = Instant::now() + TIMEOUT;
        loop {
            if let Some(status) = process.try_wait().unwrap() {
                return status;
            }
            if Instant::now() > end {
                process.kill().unwrap();
                process.wait().unwrap();
                panic!("node {id} has not ended within {TIMEOUT:?}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Deletes the data of a node that isn't running.
    pub fn delete_data(&self, id: u64) {
        assert!(self.nodes[&id].process.is_none(), "node {id} is running");
        std::fs::remove_dir_all(self.data(id)).unwrap();
    }

    /// Kills all nodes, deletes their data, and restores a backup on a new cluster.
    pub async fn lose_data_and_restore(&mut self, backup: &str) {
        let ids = self.running();
        for &id in &ids {
            self.kill(id);
        }
        for id in ids {
            self.delete_data(id);
            self.spawn(id);
        }
        self.found().await;
        self.run(&["restore", backup]);
    }

    /// Ids of the running nodes.
    pub fn running(&self) -> Vec<u64> {
        let runs = |(id, node): (&u64, &Node)| node.process.as_ref().map(|_| *id);
        self.nodes.iter().filter_map(runs).collect()
    }

    pub fn address(&self, id: u64) -> &str {
        &self.nodes[&id].address
    }

    /// Addresses of all nodes, running or not.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes
            .values()
            .map(|node| node.address.clone())
            .collect()
    }

    /// Data directory of a node.
    pub fn data(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    /// Path for a file of the test.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Log of a node since the start of the test.
    pub fn log(&self, id: u64) -> String {
        std::fs::read_to_string(self.log_file(id)).unwrap_or_default()
    }

    fn log_file(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}.log"))
    }

    /// Compiles a C file below `tests` into a library for `LD_PRELOAD`.
    pub fn compile(&self, source: &str) -> PathBuf {
        let library = self.file("preloaded.so");
        let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests");
        let mut cc = Command::new("cc");
        cc.args(["-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o"]);
        needs::run(cc.arg(&library).arg(tests.join(source))).unwrap();
        library
    }

    /// Runs a `preau` command on this cluster.
    pub fn preau(&self, args: &[&str]) -> Output {
        self.preau_as("admin", args)
    }

    /// Runs a `preau` command with another certificate than the admin's.
    pub fn preau_as(&self, name: &str, args: &[&str]) -> Output {
        preau()
            .env("PREAU_NODES", self.addresses().join(","))
            .args(args)
            .args(self.tls_flags(name))
            .stdin(Stdio::null())
            .output()
            .expect("preau")
    }

    /// Runs a `preau` command that must succeed.
    #[track_caller]
    pub fn run(&self, args: &[&str]) {
        let ran = self.preau(args);
        assert!(
            ran.status.success(),
            "preau {}: {}",
            args.join(" "),
            said(&ran)
        );
    }

    /// Repeats a `preau` command until it succeeds.
    pub async fn run_eventually(&self, args: &[&str]) {
        eventually(&args.join(" "), || {
            let ran = self.preau(args);
            async move { ran.status.success().then_some(()).ok_or(said(&ran)) }
        })
        .await;
    }

    /// Returns what a command prints as JSON, even if it fails.
    pub fn json(&self, args: &[&str]) -> Result<Value, String> {
        let ran = self.preau(&[args, &["--output", "json"]].concat());
        serde_json::from_slice(&ran.stdout).map_err(|_| said(&ran))
    }

    /// Waits until `preau doctor` names a problem with these words, and returns its advice.
    pub async fn wait_for_finding(&self, words: &str) -> String {
        eventually(words, || async {
            let findings = self.findings()?;
            let is_it = |one: &&Value| one["problem"].as_str().unwrap().contains(words);
            let found = findings.iter().find(is_it).ok_or(format!("{findings:?}"))?;
            Ok(found["action"].as_str().unwrap().to_owned())
        })
        .await
    }

    /// Waits until `preau doctor` finds nothing wrong with the cluster.
    pub async fn wait_for_health(&self) {
        eventually("a clean diagnosis", || async {
            let findings = self.findings()?;
            findings
                .is_empty()
                .then_some(())
                .ok_or(format!("{findings:?}"))
        })
        .await;
    }

    /// Leaves out the clock and the disk of the test's machine, unless a test has slowed it.
    pub fn findings(&self) -> Result<Vec<Value>, String> {
        let report = self.json(&["doctor"])?;
        let is_of_machine = |problem: &str| {
            let is_slowed = ["SLOW_DISK", "HUNG_DISK"].map(|fault| self.file(fault).exists());
            let is_of_disk = problem.starts_with("The disk") && is_slowed == [false; 2];
            is_of_disk || problem.starts_with("This machine")
        };
        let mut findings = report["findings"].as_array().unwrap().clone();
        findings.retain(|one| !is_of_machine(one["problem"].as_str().unwrap()));
        Ok(findings)
    }

    /// Client for the whole cluster.
    pub fn nodes(&self) -> Nodes {
        Nodes::with(self.addresses(), self.options()).unwrap()
    }

    /// Status of a node, or `None` if it doesn't answer.
    pub async fn status(&self, id: u64) -> Option<v1::StatusResponse> {
        let ask = |channel| async {
            let mut cluster = ClusterServiceClient::new(channel);
            Ok(cluster.status(v1::StatusRequest {}).await?.into_inner())
        };
        Nodes::with([self.address(id)], self.options())
            .unwrap()
            .call(Duration::from_secs(1), ask)
            .await
            .ok()
    }

    /// Waits until a running node leads, and returns its id. If two nodes believe that they lead, the higher term counts.
    pub async fn leader(&self) -> u64 {
        eventually("a leader", || async {
            let mut best = None;
            for id in self.running() {
                if let Some(status) = self.status(id).await
                    && status.role() == v1::NodeRole::Leader
                {
                    best = best.max(Some((status.term, id)));
                }
            }
            best.map(|(_, id)| id).ok_or("none".to_owned())
        })
        .await
    }

    /// All leases of a pool, by a consistent read.
    pub async fn leases(&self, pool: &str) -> Vec<v1::Lease> {
        let nodes = self.nodes();
        let (mut leases, mut page_token) = (Vec::new(), String::new());
        loop {
            let request = v1::ListLeasesRequest {
                pool: pool.into(),
                page_token,
                ..Default::default()
            };
            let page = nodes
                .call(TIMEOUT, |channel| {
                    let request = request.clone();
                    async move {
                        let mut budget = BudgetServiceClient::new(channel);
                        Ok(budget.list_leases(request).await?.into_inner())
                    }
                })
                .await
                .unwrap();
            leases.extend(page.leases);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return leases;
            }
        }
    }

    /// A pool as one node knows it, without asking the others.
    pub async fn pool_at(&self, id: u64, pool: &str) -> Result<v1::Pool, String> {
        let request = v1::ListPoolsRequest {
            pool: pool.into(),
            stale: true,
            ..Default::default()
        };
        let answer = Nodes::new([self.address(id)])
            .unwrap()
            .call(Duration::from_secs(1), |channel| {
                let request = request.clone();
                async move {
                    let mut budget = BudgetServiceClient::new(channel);
                    Ok(budget.list_pools(request).await?.into_inner())
                }
            })
            .await
            .map_err(|status| status.to_string())?;
        answer
            .pools
            .into_iter()
            .next()
            .ok_or("no such pool".to_owned())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in self.nodes.values_mut() {
            if let Some(process) = &mut node.process {
                // Fails if the process has already ended.
                let _ = process.kill();
                let _ = process.wait();
            }
        }
        if std::thread::panicking() {
            for id in self.nodes.keys() {
                let log = self.log(*id);
                let lines: Vec<_> = log.lines().collect();
                let last = lines[lines.len().saturating_sub(15)..].join("\n  ");
                eprintln!("last log lines of node {id}:\n  {last}");
            }
        }
    }
}

fn run_preau(args: &[&str]) {
    let ran = preau().args(args).output().expect("preau");
    assert!(ran.status.success(), "{args:?}: {}", said(&ran));
}

/// The `preau` binary under test.
fn program() -> PathBuf {
    needs::program(env!("CARGO_BIN_EXE_preau"))
}

/// The `preau` binary, without the `PREAU_*` variables of this environment.
pub fn preau() -> Command {
    without_settings(Command::new(program()))
}

/// Removes the `PREAU_*` variables of this environment.
pub fn without_settings(mut command: Command) -> Command {
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("PREAU_") {
            command.env_remove(name);
        }
    }
    command
}

/// Output and exit status of a command.
pub fn said(ran: &Output) -> String {
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    format!(
        "{}{} ({})",
        text(&ran.stdout),
        text(&ran.stderr),
        ran.status
    )
}

/// Repeats a check until it succeeds, and returns its value. Panics with the last error after [`TIMEOUT`].
pub async fn eventually<T, F, Fut>(what: &str, mut check: F) -> T
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, String>>,
{
    let end = Instant::now() + TIMEOUT;
    loop {
        match check().await {
            Ok(value) => return value,
            Err(why) if Instant::now() > end => {
                panic!("{what}: not within {TIMEOUT:?}: {why}")
            }
            Err(_) => tokio::time::sleep(POLL_INTERVAL * 5).await,
        }
    }
}

/// Finds a free port below the kernel's range for outgoing connections. Otherwise the kernel could give the port
/// of a node that is down to an outgoing connection. The node couldn't restart, or a client could connect to itself.
pub fn free_port() -> u16 {
    const BLOCK: u16 = 2_000;
    // Test programs run side by side, so each locks a block of ports. The chaos test's are above.
    static FIRST: LazyLock<(u16, File)> = LazyLock::new(|| {
        let lock = |first| {
            let file = File::create(std::env::temp_dir().join(format!("preau-ports-{first}")));
            Some((first, file.ok().filter(|file| file.try_lock().is_ok())?))
        };
        let mut blocks = (10_000..30_000).step_by(BLOCK.into());
        blocks
            .find_map(lock)
            .expect("ten test programs run already")
    });
    static NEXT: AtomicU16 = AtomicU16::new(0);
    loop {
        let port = FIRST.0 + NEXT.fetch_add(1, Ordering::Relaxed) % BLOCK;
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return port;
        }
    }
}
