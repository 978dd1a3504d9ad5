//! The gates of a story. Each has the files `gate-N.toml`, `gate-N.lease` and `gate-N.log`.

use std::cell::RefCell;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use preau::test_support::{read_gate_config, reload_gate};
use testkit::eventually;
use testkit::site::{IDENTITY_HEADER, POOL, PORTAL_URL, REGION};
use testkit::user::User;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::timeout;

use super::commands::run;
use super::nodes::Cluster;
use super::{PORTAL_PORT, world};
use crate::names::FRONT_ENDS;
use crate::net::MachineId;

/// The book's limit for a gate to stop.
const STOPS_WITHIN: Duration = Duration::from_secs(42);

/// A gate's machine.
pub struct Gate {
    nth: usize,
    /// The way to its last process.
    signals: RefCell<UnboundedSender<Signal>>,
}

enum Signal {
    Terminate,
    HangUp,
}

impl Gate {
    /// Writes the gate's file. The gate is the portal's proxy, and also takes its calls.
    pub fn new(nth: usize, cluster: &Cluster, settings: &str) -> Self {
        let signals = unbounded_channel().0.into();
        let this = Self { nth, signals };
        let (port, admin, api) = (this.port(), this.admin_port(), this.api_port());
        let (nodes, lease_file) = (cluster.addresses(), this.file("lease"));
        let file = format!(
            "pool = '{POOL}'\nregion = '{REGION}'\nname = 'gate-{nth}'\nnodes = {nodes:?}\n\
             tls = {{ ca = 'certs/ca.pem', cert = 'certs/gate.pem', key = 'certs/gate.key' }}\n\
             keys = 'keys'\nlease_file = '{lease_file}'\n\
             listen = '127.0.0.1:{port}'\nadmin = '127.0.0.1:{admin}'\n\
             upstream = 'http://127.0.0.1:{PORTAL_PORT}'\n{settings}\n\
             [identity]\nheader = '{IDENTITY_HEADER}'\nsecret = 'identity'\n\
             class_claim = 'profile'\nclasses = {{ teacher = 'teachers' }}\n\
             [session_api]\nlisten = '127.0.0.1:{api}'\npublic_url = 'http://127.0.0.1:{port}'\n\
             portals = [{{ name = 'portal', secret = 'portal.secret', url = '{PORTAL_URL}' }}]\n"
        );
        fs::write(this.file("toml"), file).unwrap();
        this
    }

    /// Returns the number of its machine on the network.
    pub const fn machine(&self) -> MachineId {
        FRONT_ENDS + self.nth as u64
    }

    /// Returns its port for users.
    pub const fn port(&self) -> u16 {
        8_000 + self.nth as u16
    }

    /// Returns its port for portals.
    pub const fn api_port(&self) -> u16 {
        8_100 + self.nth as u16
    }

    /// Returns its port for metrics and health checks.
    pub const fn admin_port(&self) -> u16 {
        9_000 + self.nth as u16
    }

    /// Returns the name of one of its files.
    pub fn file(&self, extension: &str) -> String {
        format!("gate-{}.{extension}", self.nth)
    }

    /// Returns its log since the story began.
    pub fn log(&self) -> String {
        fs::read_to_string(self.file("log")).unwrap()
    }

    /// Returns a newcomer who comes to this gate.
    pub fn user(&self) -> User {
        User::new(self.port())
    }

    /// Returns several of them.
    pub fn users<const N: usize>(&self) -> [User; N] {
        std::array::from_fn(|_| self.user())
    }

    /// Starts the gate's process.
    pub fn start(&self) {
        let (signals, received) = unbounded_channel();
        self.signals.replace(signals);
        let name = format!("gate-{}", self.nth);
        world::start(self.machine(), &name, serve(self.file("toml"), received));
    }

    /// Kills the gate, so that it can't clean up.
    pub fn kill(&self) {
        world::kill(self.machine());
    }

    /// Stops the gate as SIGTERM does, and waits until it has ended.
    pub async fn stop(&self) {
        self.signal(Signal::Terminate);
        let signals = self.signals.borrow().clone();
        let ended = timeout(STOPS_WITHIN, signals.closed()).await;
        ended.expect("the gate stops in time");
        self.kill();
    }

    /// Does what SIGHUP does.
    pub fn reload(&self) {
        self.signal(Signal::HangUp);
    }

    fn signal(&self, signal: Signal) {
        assert!(self.signals.borrow().send(signal).is_ok(), "no gate runs");
        world::wake(self.machine());
    }

    /// Stops or continues the gate, as SIGSTOP and SIGCONT do.
    pub fn set_frozen(&self, is_frozen: bool) {
        world::set_frozen(self.machine(), is_frozen);
    }

    /// Kills the gate, starts it again, and waits until it is ready.
    pub async fn restart(&self) {
        self.kill();
        self.start();
        self.wait_until_ready().await;
    }

    /// Kills the gate, starts it without its disk, and waits only until it listens.
    pub async fn replace(&self) {
        self.kill();
        fs::remove_file(self.file("lease")).unwrap();
        self.start();
        let check = async || User::new(self.admin_port()).get("/healthz", &[]).await;
        eventually("the gate listens", check).await;
    }

    /// Lets a stopped gate find that its machine has rebooted.
    pub fn reboot(&self) {
        testkit::site::note_reboot(self.file("lease").as_ref());
    }

    /// Changes the gate's file.
    pub fn reconfigure(&self, change: impl FnOnce(String) -> String) {
        let path = self.file("toml");
        fs::write(&path, change(fs::read_to_string(&path).unwrap())).unwrap();
    }

    /// Replaces a text in the gate's file.
    pub fn edit(&self, old: &str, new: &str) {
        self.reconfigure(|file| {
            assert!(file.contains(old), "no {old} in {file}");
            file.replace(old, new)
        });
    }

    /// Puts the gate before another portal.
    pub fn set_upstream(&self, port: u16) {
        self.edit(&format!(":{PORTAL_PORT}'"), &format!(":{port}'"));
    }

    /// Gives the gate, which still has its first name, another one.
    pub fn rename(&self, name: &str) {
        self.edit(
            &format!("name = 'gate-{}'", self.nth),
            &format!("name = '{name}'"),
        );
    }

    /// Gives the gate keys that no other gate has.
    pub async fn give_other_keys(&self) {
        testkit::write_secret("other-keys", run("key new").await);
        self.edit("keys = 'keys'", "keys = 'other-keys'");
    }

    /// Waits until the gate has a lease.
    pub async fn wait_until_ready(&self) {
        testkit::site::wait_for_readyz(self.admin_port(), 200).await;
    }

    /// Waits until the gate tells balancers to send no user.
    pub async fn wait_until_unready(&self) {
        testkit::site::wait_for_readyz(self.admin_port(), 503).await;
    }

    /// Returns a metric, by its name without the prefix.
    pub async fn metric(&self, name: &str) -> Option<u64> {
        testkit::site::metric(self.admin_port(), name).await
    }

    /// Waits until a metric has a value.
    pub async fn wait_for_metric(&self, name: &str, wanted: u64) {
        eventually(&format!("{name} is {wanted}"), async || {
            let value = self.metric(name).await;
            (value == Some(wanted))
                .then_some(())
                .ok_or(format!("{value:?}"))
        })
        .await;
    }
}

/// Does what `preau gate --config` does, with a channel in place of signals.
async fn serve(file: String, mut signals: UnboundedReceiver<Signal>) {
    let read = move || read_gate_config(Some(&file));
    let gate = gate::Gate::start(read().unwrap()).await.unwrap();
    loop {
        tokio::select! {
            why = gate.stopped() => panic!("{why}"),
            Some(signal) = signals.recv() => match signal {
                Signal::HangUp => reload_gate(&gate, Some(Arc::new(read.clone()))).await,
                Signal::Terminate => break,
            },
        }
    }
    gate.shutdown().await;
}
