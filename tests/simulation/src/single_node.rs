//! The cluster of gates and of regions. One node is enough: Raft has a simulation of its own.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::connect::Connector;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::cluster_service_client::ClusterServiceClient;
use api::v1::{self, change::Change};
use client::{Nodes, Options};
use node::{Config, Machine, Node};
use quota::{LeaseId, State};
use tokio_stream::wrappers::UnboundedReceiverStream;

use crate::certificates::Certificates;
use crate::disk::Disk;
use crate::machine::SimulatedMachine;
use crate::names::{FRONT_ENDS, OPERATOR, address, caller};
use crate::net::{MachineId, Net, Quality};
use crate::system_calls;
use crate::trace::Trace;

pub const NODE: MachineId = 1;

pub struct Cluster {
    pub net: Net,
    machine: SimulatedMachine,
    disk: Disk,
    node: Arc<OnceLock<Node>>,
    /// The leases that have had an heir, up to this entry of the log.
    declared: (BTreeSet<LeaseId>, u64),
}

impl Cluster {
    pub fn new(drift_ppm: u32, dir: &Path, trace: &Trace) -> io::Result<Self> {
        let certificates = Certificates::issue(&dir.join("certificates"), [NODE])?;
        let mut config = Config::new(NODE, "unused", SocketAddr::from(([127, 0, 0, 1], 4_500)));
        (config.advertise, config.first_admin) = (Some(address(NODE)), Some(caller(OPERATOR)));
        config.tls = certificates.of_node(NODE);
        let net = Net::new(fastrand::u64(..), certificates, trace.clone());
        let disk = Disk::new(NODE, &dir.join("node"), fastrand::u64(..), trace.clone())?;
        let ground = Machine {
            store: disk.open(),
            incoming: Box::pin(UnboundedReceiverStream::new(
                net.listen(NODE, &address(NODE)),
            )),
            dial: net.dialler(NODE),
        };
        let mut machine = SimulatedMachine::new(i64::from(drift_ppm) * 49 / 100);
        let node = Arc::new(OnceLock::new());
        let slot = Arc::clone(&node);
        machine.start(async move {
            let started = Node::start_on(config, ground)
                .await
                .expect("the node starts");
            slot.get_or_init(|| started);
        });
        Ok(Self {
            net,
            machine,
            disk,
            node,
            declared: Default::default(),
        })
    }

    /// Founds the cluster, and sets its budget.
    pub fn set_up(&self, budget: Vec<v1::Edit>) -> impl Future<Output = ()> + use<> {
        let (net, within) = (self.net.clone(), Duration::from_secs(5));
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
            let nodes = nodes(&net, OPERATOR);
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

/// Returns a machine's connections to the cluster. All gates share one certificate.
pub fn nodes(net: &Net, machine: MachineId) -> Nodes {
    let owner = if machine == OPERATOR {
        OPERATOR
    } else {
        FRONT_ENDS
    };
    let connector = Connector {
        dial: Some(net.dialler(machine)),
        ..net.connector(owner)
    };
    Nodes::with(
        [address(NODE)],
        Options {
            connections: 1,
            connector,
        },
    )
    .expect("a valid address")
}
