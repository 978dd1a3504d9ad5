//! The whole product in one process: nodes, gates, the operator's commands, a portal and its users.
//!
//! Nodes and gates start from their real settings, and reach each other over [the simulated
//! network](crate::net), with TLS between gates, commands and nodes. Commands run with their real
//! parsing and output. A test is a [`story`], and `tests/README.md` has an example.
//!
//! | file | content |
//! | --- | --- |
//! | `story.rs` | the process of a test |
//! | `commands.rs` | the operator's commands |
//! | `nodes.rs`, `gates.rs` | start, stop and ask them |
//! | `session_api.rs` | a portal's calls to a gate |
//! | `balancer.rs` | a load balancer that asks the gates |
//! | `servers.rs` | further web servers, plain balancers and front-ends |
//! | `browsers.rs` | users who wait and browse by themselves |
//! | `world.rs` | the machines, and how their time passes |

mod balancer;
mod browsers;
mod commands;
mod gates;
mod nodes;
mod servers;
mod session_api;
mod story;
mod world;

use std::path::Path;

use axum::Router;
use futures_util::future::join_all;
use testkit::portal::{self, Portal};
use testkit::site::{IDENTITY_SECRET, POOL, PORTAL_SECRET, REGION};
use testkit::{eventually, until, write_secret};

pub use browsers::{Tabs, wait_for_turn};
pub use commands::{
    findings, operate, preau, preau_as, preau_with, report, run, try_report, wait_for_finding,
    wait_for_health,
};
pub use gates::Gate;
pub use nodes::{Cluster, allow_gates, new_certificate};
pub use servers::{Server, start_relay, start_site};
pub use story::{random_stories, stories, story};
pub use world::{net, pass, pass_until, set_clocks};

use crate::net::MachineId;

/// The portal's machine.
pub const PORTAL: MachineId = 200;
const PORTAL_PORT: u16 = 3_000;

/// A cluster, the gates of one region, and the portal behind them.
pub struct Country {
    /// The nodes.
    pub cluster: Cluster,
    /// The gates, running or not.
    pub gates: Vec<Gate>,
    /// Counts its users.
    pub portal: Portal,
    pages: Router,
}

/// A country that has yet to start. Whatever it doesn't name has the shipped default.
#[must_use]
pub struct Plan {
    slots: usize,
    nodes: u64,
    gates: usize,
    pool: String,
    settings: String,
    pages: Option<Router>,
}

impl Plan {
    /// Sets the number of nodes. One is enough unless Raft is the subject.
    pub fn nodes(self, nodes: u64) -> Self {
        Self { nodes, ..self }
    }

    /// Sets the number of gates.
    pub fn gates(self, gates: usize) -> Self {
        Self { gates, ..self }
    }

    /// Adds lines to the pool in `budget.toml`.
    pub fn pool(self, lines: &str) -> Self {
        let pool = format!("{}{lines}\n", self.pool);
        Self { pool, ..self }
    }

    /// Adds lines to the file of each gate.
    pub fn settings(self, lines: &str) -> Self {
        let settings = format!("{}{lines}\n", self.settings);
        Self { settings, ..self }
    }

    /// Adds pages to the portal, which it doesn't count.
    pub fn pages(self, pages: Router) -> Self {
        let pages = Some(pages);
        Self { pages, ..self }
    }

    /// Starts everything, and waits until the gates are ready and have met.
    pub async fn start(self) -> Country {
        let country = self.prepare().await;
        for gate in &country.gates {
            gate.start();
            gate.wait_until_ready().await;
        }
        country.wait_until_met().await;
        country
    }

    /// Like [`Plan::start`], but the gates have yet to start.
    pub async fn prepare(self) -> Country {
        let cluster = Cluster::start(1..=self.nodes).await;
        let Self { slots, pool, .. } = &self;
        let budget = format!(
            "[[pool]]\nname = '{POOL}'\ncapacity = {slots}\n{pool}\n\
             [[pool.class]]\nname = 'everyone'\n\
             [[pool.region]]\nname = '{REGION}'\nnominal = {slots}\n"
        );
        std::fs::write("budget.toml", budget).unwrap();
        run("apply -f budget.toml").await;
        allow_gates().await;
        write_secret("keys", run("key new").await);
        write_secret("identity", IDENTITY_SECRET);
        write_secret("portal.secret", PORTAL_SECRET);

        let (portal, pages) = Portal::new(Path::new("keys"), PORTAL_PORT);
        let pages = self.pages.unwrap_or_default().merge(pages);
        let own = pages.clone();
        world::start(PORTAL, "portal", async {
            portal::serve(PORTAL_PORT, own).await
        });
        let gates = (0..self.gates).map(|nth| Gate::new(nth, &cluster, &self.settings));
        Country {
            gates: gates.collect(),
            cluster,
            portal,
            pages,
        }
    }
}

impl Country {
    /// Plans one node and one gate, with a pool whose slots all belong to the gate's region.
    pub fn with_slots(slots: usize) -> Plan {
        Plan {
            slots,
            nodes: 1,
            gates: 1,
            pool: String::new(),
            settings: String::new(),
            pages: None,
        }
    }

    /// Returns a gate.
    pub fn gate(&self, nth: usize) -> &Gate {
        &self.gates[nth]
    }

    /// Returns all gates.
    pub fn all<const N: usize>(&self) -> [&Gate; N] {
        assert_eq!(self.gates.len(), N);
        std::array::from_fn(|nth| self.gate(nth))
    }

    /// Starts a load balancer before the portal, which asks the gates. Returns its port.
    pub async fn start_balancer(&self) -> u16 {
        balancer::start(self.ports(), self.pages.clone());
        pass(1).await;
        balancer::PORT
    }

    /// Ends the portal, so that it refuses all connections.
    pub fn kill_portal(&self) {
        world::kill(PORTAL);
    }

    /// Returns the gates' ports for users.
    pub fn ports(&self) -> Vec<u16> {
        Vec::from_iter(self.gates.iter().map(Gate::port))
    }

    /// Returns a metric of each gate; `None` for one that doesn't answer.
    pub async fn metrics(&self, name: &str) -> Vec<Option<u64>> {
        join_all(self.gates.iter().map(|it| it.metric(name))).await
    }

    /// Waits until a metric of all running gates adds up to a number.
    pub async fn wait_for_sum(&self, name: &str, wanted: u64) {
        eventually(&format!("{name} is {wanted} in all"), async || {
            let all = self.metrics(name).await;
            let sum: u64 = all.iter().flatten().sum();
            (sum == wanted).then_some(()).ok_or(format!("{all:?}"))
        })
        .await;
    }

    /// Waits until each gate is ready, and has met all others.
    pub async fn wait_until_met(&self) {
        for gate in &self.gates {
            gate.wait_until_ready().await;
        }
        let gates = self.gates.len() as u64;
        self.wait_for_sum("reachable_peers", gates * gates.saturating_sub(1))
            .await;
        self.wait_for_sum("unreachable_peers", 0).await;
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

    /// Cuts a gate from the other gates.
    pub fn cut_from_peers(&self, nth: usize) {
        self.block_calls_to(nth);
        for other in &self.gates {
            net().block(self.gate(nth).machine(), other.machine());
        }
    }

    /// Cuts a gate from all nodes.
    pub fn cut_from_cluster(&self, nth: usize) {
        for node in self.cluster.ids() {
            net().block(self.gate(nth).machine(), node);
        }
    }

    /// Blocks the connections that other gates open to this one. It still reaches them.
    pub fn block_calls_to(&self, nth: usize) {
        for other in &self.gates {
            net().block(other.machine(), self.gate(nth).machine());
        }
    }
}
