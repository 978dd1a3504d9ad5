//! The operator, who sets up the cluster and its budget, and changes both under load.

use std::time::Duration;

use api::connect::Connection;
use api::v1;
use api::v1::change::Change as Kind;
use api::v1::cluster_service_client::ClusterServiceClient;
use check::history::{Answer, Change};
use client::{Nodes, Options};

use crate::certificates::Certificates;
use crate::crowd::{self, Crowd};
use crate::front_end;
use crate::names::{self, OPERATOR, address, caller};
use crate::net::MachineId;
use crate::roles;
use crate::run::Phase;
use crate::single_calls::{self, ATTEMPTS, SingleCallClient};
use crate::system_calls;
use crate::trace::Trace;

/// How often the operator checks the free slots at the end of a run.
const LOOK_EVERY: Duration = Duration::from_millis(900);
/// Timeout of one call.
const TIMEOUT: Duration = Duration::from_secs(6);
/// Attempts to change a role or the mode of a class. They outlast all faults, because a change whose outcome stays unknown
/// could still take effect after the next one.
const PERSISTENT_ATTEMPTS: u32 = 1_000;

/// The operator's process.
pub struct Operator {
    client: SingleCallClient,
    addresses: Vec<String>,
    nodes: Option<Nodes>,
    certificates: Certificates,
    founders: u64,
    /// The client whose role the operator has taken away.
    suspended: Option<MachineId>,
    /// The clock drift that pools are configured with.
    drift_ppm: u32,
    crowd: Crowd,
    /// Whether the class of the parents may be closed.
    parents_closed: bool,
    trace: Trace,
}

fn set_capacity(pool: &str, capacity: u64) -> (v1::Edit, Change) {
    let set = v1::SetCapacity {
        pool: pool.into(),
        capacity,
    };
    let pool = pool.into();
    (
        v1::Edit::from(Kind::SetCapacity(set)),
        Change::Capacity { pool, capacity },
    )
}

impl Operator {
    /// Creates an operator who knows the addresses of all nodes.
    pub fn new(
        client: SingleCallClient,
        addresses: Vec<String>,
        founders: u64,
        drift_ppm: u32,
        crowd: Crowd,
        certificates: Certificates,
        trace: Trace,
    ) -> Self {
        let options = Options {
            connector: certificates.connector(OPERATOR),
            ..Options::default()
        };
        Self {
            client,
            nodes: Nodes::with(&addresses, options).ok(),
            addresses,
            certificates,
            founders,
            suspended: None,
            drift_ppm,
            crowd,
            parents_closed: false,
            trace,
        }
    }

    /// Sets up the cluster and the pools, changes them during the faults, and then checks the free slots
    /// until the run ends.
    pub async fn run(mut self, phase: Phase) {
        self.found_cluster().await;
        self.set_up().await;
        let mut has_limits = self.crowd.needs_limits_lifted();
        // Over slow links, one change can outlast the calm phase. It must still be undone.
        while !phase.over() || self.suspended.is_some() || self.parents_closed || has_limits {
            let pause = self.client.random.u64(200..2_500);
            tokio::time::sleep(Duration::from_millis(pause)).await;
            if phase.churn() {
                self.churn().await;
            } else {
                self.restore_role().await;
                if self.parents_closed {
                    self.set_parents_mode(v1::Mode::Open).await;
                }
                if has_limits && self.crowd.is_healed() {
                    has_limits = !self.lift_limits().await;
                }
            }
        }
        // Record the figures, so that the checkers see whether all slots become free.
        loop {
            for pool in [single_calls::POOL, front_end::POOL, crowd::POOL] {
                // Try again, because a node that is no member can't answer.
                for _ in 0..12 {
                    let answer = self.client.inspect_as(pool, false).await;
                    if matches!(answer, Answer::Inspected { .. }) {
                        break;
                    }
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    async fn call<T, F, Fut>(&mut self, what: &'static str, f: F) -> Option<T>
    where
        F: Fn(Connection) -> Fut,
        Fut: Future<Output = Result<tonic::Response<T>, tonic::Status>>,
    {
        let answer = self.nodes.as_ref()?.call(TIMEOUT, f).await;
        match answer {
            Ok(answer) => {
                self.trace.count(what);
                Some(answer.into_inner())
            }
            Err(status) => {
                tracing::info!(what, %status, "call failed");
                None
            }
        }
    }

    async fn found_cluster(&mut self) {
        let members = (1..=self.founders).map(|id| v1::MemberAddress {
            node_id: id,
            address: address(id),
        });
        let request = v1::InitRequest {
            members: members.collect(),
            ..v1::InitRequest::default()
        };
        for _ in 0..5 {
            let asked = |channel| {
                let request = request.clone();
                async move { ClusterServiceClient::new(channel).init(request).await }
            };
            if self.call("cluster founded", asked).await.is_some() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
    }

    async fn set_up(&mut self) {
        let pools = [
            (single_calls::POOL, 150),
            (front_end::POOL, 60),
            (crowd::POOL, self.crowd.capacity()),
        ];
        for (pool, capacity) in pools {
            let set = v1::SetPool {
                name: pool.into(),
                capacity,
                ttl_ms: Some(match pool {
                    crowd::POOL => self.crowd.ttl_ms(),
                    _ => 5_000,
                }),
                drift_ppm: Some(self.drift_ppm),
            };
            let mut changes = vec![v1::Edit::from(Kind::SetPool(set))];
            let mut named = vec![Change::Capacity {
                pool: pool.into(),
                capacity,
            }];
            for (name, nominal) in [("north", capacity / 4), ("south", 0)] {
                changes.push(v1::Edit::from(Kind::SetRegion(v1::SetRegion {
                    pool: pool.into(),
                    name: name.into(),
                    nominal,
                    ceiling: None,
                    weight: None,
                })));
                named.push(Change::Other(format!("region {name}")));
            }
            if pool == front_end::POOL {
                changes.push(v1::Edit::from(Kind::SetRules(front_end::rules())));
                named.push(Change::Other("rules".into()));
            }
            for client in names::clients().filter(|&client| names::pool(client) == pool) {
                changes.push(roles::grant(client));
                named.push(Change::Other(format!("role of {}", caller(client))));
            }
            if pool == crowd::POOL {
                changes.push(v1::Edit::from(Kind::SetRules(crowd::rules())));
                named.push(Change::Other("rules".into()));
                changes.push(v1::Edit::from(Kind::SetReserve(v1::SetReserve {
                    pool: pool.into(),
                    region: "north".into(),
                    holder: String::new(),
                    slots: self.crowd.reserve(),
                })));
                named.push(Change::Other("reserve".into()));
            }
            for _ in 0..10 {
                let (changes, named) = (changes.clone(), named.clone());
                if self.client.configure(ATTEMPTS, changes, named).await {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(300)).await;
            }
        }
    }

    async fn churn(&mut self) {
        let spare = self.founders + 1 + self.client.random.u64(0..2);
        let any = 1 + self.client.random.u64(0..self.founders + 2);
        match self.client.random.u32(0..15) {
            0..=1 => {
                let asked = |channel| async move {
                    let request = v1::TransferLeaderRequest { node_id: 0 };
                    ClusterServiceClient::new(channel)
                        .transfer_leader(request)
                        .await
                };
                self.call("leader transferred", asked).await;
            }
            2..=3 => {
                let request = v1::AddMemberRequest {
                    member: Some(v1::MemberAddress {
                        node_id: spare,
                        address: address(spare),
                    }),
                };
                let asked = |channel| {
                    let request = request.clone();
                    async move { ClusterServiceClient::new(channel).add_member(request).await }
                };
                self.call("member added", asked).await;
            }
            4 => {
                let asked = |channel| async move {
                    let request = v1::PromoteMemberRequest {
                        node_id: spare,
                        replaces: 0,
                    };
                    ClusterServiceClient::new(channel)
                        .promote_member(request)
                        .await
                };
                self.call("member promoted", asked).await;
            }
            5 => {
                let asked = |channel| async move {
                    let request = v1::RemoveMemberRequest { node_id: any };
                    ClusterServiceClient::new(channel)
                        .remove_member(request)
                        .await
                };
                // Rarely remove a founder, so that the founders keep the majority and the cluster can always
                // serve.
                if any > self.founders || self.client.random.u32(0..4) == 0 {
                    self.call("member removed", asked).await;
                }
            }
            6 => {
                let holder = format!("asker-{}", 200 + self.client.random.u64(0..3));
                self.client.remove_holder(&holder).await;
            }
            7..=8 => match self.suspended {
                Some(_) => self.restore_role().await,
                None => self.revoke_role().await,
            },
            9..=11 => {
                let closed = [v1::Mode::Closed, v1::Mode::Paused][self.client.random.usize(0..2)];
                let mode = if self.parents_closed {
                    v1::Mode::Open
                } else {
                    closed
                };
                self.set_parents_mode(mode).await;
            }
            _ => {
                let pool = [single_calls::POOL, front_end::POOL][self.client.random.usize(0..2)];
                let most = self.client.random.u64(40..160);
                let (set, named) = set_capacity(pool, most);
                let (changes, named) = (vec![set], vec![named]);
                self.client.configure(ATTEMPTS, changes, named).await;
            }
        }
    }

    /// Lets each region use all slots, whatever its portal answers. Returns whether that is done.
    async fn lift_limits(&mut self) -> bool {
        let lift = |region: &str| {
            v1::Edit::from(Kind::SetPortal(v1::SetPortal {
                pool: crowd::POOL.into(),
                region: region.into(),
                portal: Some(v1::PortalSettings {
                    slots: Some(self.crowd.capacity()),
                    ..v1::PortalSettings::default()
                }),
            }))
        };
        let signals = vec![lift("north"), lift("south")];
        self.client
            .configure(PERSISTENT_ATTEMPTS, signals, Vec::new())
            .await
    }

    /// Closes the class of the parents, or opens it.
    async fn set_parents_mode(&mut self, mode: v1::Mode) {
        self.parents_closed = true;
        self.crowd.set_closed(Some(u64::MAX));
        let set = v1::Edit::from(Kind::SetMode(crowd::set_parents_mode(mode)));
        let named = Change::Other(format!("mode of the parents: {mode:?}"));
        let (changes, named) = (vec![set], vec![named]);
        if self
            .client
            .configure(PERSISTENT_ATTEMPTS, changes, named)
            .await
        {
            self.parents_closed = mode != v1::Mode::Open;
            let closed_ns = self.parents_closed.then(system_calls::now_ns);
            self.crowd.set_closed(closed_ns);
            self.trace.count("class closed or opened");
        }
    }

    /// Takes a client's role away, and checks that no node answers the client any more.
    async fn revoke_role(&mut self) {
        let clients: Vec<MachineId> = names::clients().collect();
        let client = clients[self.client.random.usize(0..clients.len())];
        self.suspended = Some(client);
        if self.change_role(client, roles::revoke(client)).await {
            self.trace.count("role taken away");
            roles::test_refusals(&self.certificates, client, &self.addresses, &self.trace).await;
        }
    }

    /// Gives back the role that the operator has taken away.
    async fn restore_role(&mut self) {
        if let Some(client) = self.suspended
            && self.change_role(client, roles::grant(client)).await
        {
            self.suspended = None;
        }
    }

    async fn change_role(&mut self, client: MachineId, change: v1::Edit) -> bool {
        let named = Change::Other(format!("role of {}", caller(client)));
        let (changes, named) = (vec![change], vec![named]);
        self.client
            .configure(PERSISTENT_ATTEMPTS, changes, named)
            .await
    }
}
