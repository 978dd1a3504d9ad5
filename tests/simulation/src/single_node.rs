//! The cluster of gates and of regions. One node is enough: Raft has a simulation of its own.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::cluster_service_client::ClusterServiceClient;
use api::v1::{self, change::Change};
use client::{Nodes, Options};
use node::{Config, Node};
use quota::{LeaseId, State};

use crate::certificates::Certificates;
use crate::disk::Disk;
use crate::machine::SimulatedMachine;
use crate::names::{FRONT_ENDS, OPERATOR, address, caller, listen};
use crate::net::{MachineId, Net, Quality};
use crate::system_calls;
use crate::trace::Trace;

pub const NODE: MachineId = 1;

pub struct Cluster {
    pub net: Net,
    pub certificates: Certificates,
    machine: SimulatedMachine,
    disk: Disk,
    node: Arc<OnceLock<Node>>,
    /// The leases that have had an heir, up to this entry of the log.
    declared: (BTreeSet<LeaseId>, u64),
}

impl Cluster {
    pub fn new(drift_ppm: u32, dir: &Path, trace: &Trace) -> io::Result<Self> {
        let certificates = Certificates::issue(&dir.join("certificates"), [NODE])?;
        let net = Net::install(fastrand::u64(..), trace.clone());
        let disk = Disk::new(NODE, &dir.join("node"), fastrand::u64(..), trace.clone())?;
        let mut config = Config::new(NODE, disk.dir(), listen(NODE));
        config.first_admin = Some(caller(OPERATOR));
        config.tls = certificates.of_node(NODE);
        let storage = disk.open();
        let mut machine = SimulatedMachine::new(NODE, i64::from(drift_ppm) * 49 / 100);
        let node = Arc::new(OnceLock::new());
        let slot = Arc::clone(&node);
        machine.start(async move {
            let started = Node::start_on(config, storage)
                .await
                .expect("the node starts");
            slot.get_or_init(|| started);
        });
        Ok(Self {
            net,
            certificates,
            machine,
            disk,
            node,
            declared: Default::default(),
        })
    }

    /// Founds the cluster, and sets its budget.
    pub fn set_up(&self, budget: Vec<v1::Edit>) -> impl Future<Output = ()> + use<> {
        let (certificates, within) = (self.certificates.clone(), Duration::from_secs(5));
        let members = vec![v1::MemberAddress {
            node_id: NODE,
            address: address(NODE),
        }];
        let init = v1::InitRequest {
            members,
            ..Default::default()
        };
        let role = Change::SetAccess(v1::AccessEntry {
            name: caller(FRONT_ENDS),
            role: v1::Role::FrontEnd.into(),
            ..Default::default()
        });
        let changes = budget.into_iter().chain([role.into()]).collect();
        let mut budget = v1::EditBudgetRequest::default();
        (budget.changes, budget.request_id) = (changes, "1".into());
        async move {
            let nodes = nodes(&certificates, OPERATOR);
            let found = |it| async { ClusterServiceClient::new(it).init(init.clone()).await };
            nodes.call(within, found).await.expect("the cluster forms");
            let set = |it| async {
                BudgetServiceClient::new(it)
                    .edit_budget(budget.clone())
                    .await
            };
            nodes.call(within, set).await.expect("the budget is valid");
        }
    }

    pub fn step(&mut self, tick_ns: u64) {
        self.net.step(system_calls::now_ns());
        self.disk.step(system_calls::now_ns());
        self.machine.step(tick_ns);
    }

    pub fn slow_answers(&self, to: MachineId) {
        self.net.worsen(
            NODE,
            to,
            Quality {
                slowest_ns: 1_200_000_000,
                lost_permille: 0,
            },
        );
    }

    /// Whether the cluster has given a lease's slots to an heir.
    pub fn has_declared(&mut self, pool: &str, lease: LeaseId) -> bool {
        let (declared, index) = &mut self.declared;
        if let Some(applied) = self
            .node
            .get()
            .map(Node::applied)
            .filter(|it| it.index != *index)
        {
            *index = applied.index;
            let state = State::restore(&applied.state).expect("the node's own state");
            let leases = state.leases(pool, None, None, None, usize::MAX);
            let directory = leases.iter().find_map(|it| state.directory(it.lease));
            let gates = directory.into_iter().flat_map(|it| it.gates);
            declared.extend(gates.filter(|it| it.heir.is_some()).map(|it| it.lease));
        }
        declared.contains(&lease)
    }
}

/// Returns connections to the cluster, with the certificate of a machine. All gates share one.
pub fn nodes(certificates: &Certificates, owner: MachineId) -> Nodes {
    let connector = certificates.connector(owner);
    Nodes::with(
        [address(NODE)],
        Options {
            connections: 1,
            connector,
        },
    )
    .expect("a valid address")
}
