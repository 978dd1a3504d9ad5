//! A gate's machine: its process, its clock and its disk.

use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use client::UserKey;
use gate::Config;
use gate::simulated::{IsPull, SimulatedGate, Urgent};
use serde_json::{from_value, json};
use tokio::sync::Notify;

use super::judge::View;
use super::links::{Call, Links, Outlet};
use super::plan::{OUTSIDE, POOL, Plan, REGION, SECRET, WORK_S, machine_of};
use super::{now_ms, sleep_ms};
use crate::certificates::Certificates;
use crate::files;
use crate::machine::SimulatedMachine;
use crate::names::FRONT_ENDS;
use crate::net::Net;
use crate::run::KEY;
use crate::single_node::{Cluster, nodes};

#[derive(Default)]
struct Process {
    gate: OnceLock<SimulatedGate>,
    sigterm: Notify,
    has_exited: AtomicBool,
}

pub struct Host {
    at: usize,
    settings: Config,
    machine: SimulatedMachine,
    process: Arc<Process>,
    /// Whether a supervisor starts the next process as soon as there is none.
    is_wanted: bool,
    net: Net,
    certificates: Certificates,
    links: Links,
}

impl Host {
    pub fn new(
        at: usize,
        plan: &Plan,
        dir: &Path,
        (cluster, links): (&Cluster, &Links),
    ) -> io::Result<Self> {
        let (keys, secret, own) = (dir.join("keys"), dir.join("secret"), plan.gates[at]);
        std::fs::write(&keys, KEY)?;
        std::fs::write(&secret, SECRET)?;
        for file in [&keys, &secret] {
            text_file::make_private(&std::fs::File::open(file)?)?;
        }
        let config = json!({
            "pool": POOL,
            "region": REGION,
            "name": format!("gate-{at}"),
            "advertise": format!("gate-{at}:{}", machine_of(at)),
            "keys": keys,
            "lease_file": dir.join(format!("lease-{at}")),
            "identity": { "secret": secret },
            "session_api": { "portals": [{ "name": "ent", "secret": secret }] },
            "rules": [
                { "action": "logout", "path": "/logout" },
                { "action": "work", "path": "/quiz" },
            ],
            "fencing": own.is_fenced,
            "fence_s": plan.fence_s,
            "site": plan.names_sites.then(|| format!("room-{}", own.site)),
            "work_s": WORK_S,
        });
        Ok(Self {
            at,
            settings: from_value(config)?,
            machine: SimulatedMachine::new(machine_of(at), own.drift_ppm),
            process: Arc::default(),
            is_wanted: false,
            net: cluster.net.clone(),
            certificates: cluster.certificates.clone(),
            links: links.clone(),
        })
    }

    pub fn start(&mut self) {
        self.is_wanted = true;
    }

    pub fn stop(&mut self) {
        self.is_wanted = false;
        self.process.sigterm.notify_one();
    }

    pub fn kill(&mut self, is_silent: bool) {
        self.is_wanted = false;
        files::without_writes(machine_of(self.at), || self.end(is_silent));
    }

    pub fn lose_file(&self) {
        if let Some(path) = self
            .settings
            .lease_file
            .as_ref()
            .filter(|_| !self.machine.is_up())
        {
            let _ = std::fs::remove_file(path);
        }
    }

    pub fn freeze(&mut self, ms: u64) {
        self.machine.paused_until_ns = (now_ms() + ms) * 1_000_000;
    }

    pub fn set_disk(&mut self, hangs: bool) {
        files::set_hung(machine_of(self.at), hangs);
    }

    pub fn step(&mut self, tick_ns: u64) {
        if self.process.has_exited.load(Relaxed) {
            self.end(false);
        }
        // No process can read its settings from a disk that hangs.
        if self.is_wanted && !self.machine.is_up() && !files::is_hung(machine_of(self.at)) {
            self.spawn();
        }
        let _gate = tracing::info_span!("gate", at = self.at, ms = now_ms()).entered();
        self.machine.step(tick_ns);
    }

    /// Returns whom the gate would let through now.
    pub fn view(&self) -> Option<View> {
        let shared = self.process.gate.get()?.front_end()?.shared();
        self.machine.inspect(|| {
            shared.with(|gate, now| {
                let ((lease, let_in), unused) = (gate.let_in(now), gate.queue.unused());
                let name = |&id| gate.record(id).person.unwrap_or(UserKey::of(id).number());
                View {
                    gate: self.at,
                    lease,
                    names: let_in.iter().map(name).collect(),
                    let_in,
                    unused: (unused.held, unused.called),
                }
            })
        })
    }

    fn end(&mut self, is_silent: bool) {
        self.process = Arc::default();
        self.machine.kill(0);
        files::drop_jobs(machine_of(self.at));
        self.net.end(machine_of(self.at), is_silent);
        if is_silent {
            self.links.power_off(machine_of(self.at));
        }
    }

    fn spawn(&mut self) {
        self.process = Arc::default();
        let (id, process) = (machine_of(self.at), Arc::clone(&self.process));
        let (links, settings) = (self.links.clone(), self.settings.clone());
        let certificates = self.certificates.clone();
        self.net.back(id);
        let mut calls = links.listen(id);
        self.machine.start(async move {
            let outlet = Arc::new(Outlet(links.clone(), id));
            let started = SimulatedGate::start(settings, nodes(&certificates, FRONT_ENDS), outlet);
            let (gate, shutdown) = started.expect("the gate starts");
            let probe = process.gate.get_or_init(|| gate).watch_portal(|| async {
                // A firewall drops the packets, so the proxy's timeout has to pass.
                links.is_cut(id, OUTSIDE).then_some(())?;
                sleep_ms(5_000).await;
                Some("timed out".into())
            });
            let serve = async {
                while let Some(call) = calls.recv().await {
                    tokio::spawn(answer(
                        Arc::clone(&process),
                        Outlet(links.clone(), id),
                        call,
                    ));
                }
            };
            let stop = async {
                process.sigterm.notified().await;
                shutdown.await;
            };
            tokio::select! { () = serve => {}, () = probe => {}, () = stop => {} }
            process.has_exited.store(true, Relaxed);
        });
    }
}

async fn answer(process: Arc<Process>, Outlet(links, own): Outlet, call: Call) {
    let (
        Call {
            from,
            request,
            mut answer,
        },
        Some(gate),
    ) = (call, process.gate.get())
    else {
        return;
    };
    let is_pull = request.extensions().get::<IsPull>().is_some();
    let response = tokio::select! {
        biased;
        // A balancer that gives up closes its connection, and the server then drops the request.
        () = answer.closed(), if from == OUTSIDE => None,
        response = gate.answer(request.map(Into::into)) => response,
    };
    // No server here orders its connections, so a wrong mark would show in nothing else.
    if let Some(response) = response.as_ref().filter(|it| it.status().is_success()) {
        let is_urgent = response.extensions().get::<Urgent>().is_some();
        assert_eq!(
            is_urgent, is_pull,
            "pulls alone are urgent, also overtaken ones"
        );
    }
    links.send(
        (own, from),
        Box::new(move || _ = response.and_then(|it| answer.send(it).ok())),
    );
}
