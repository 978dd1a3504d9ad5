//! Who may call what: every call of the protocol by every role, on the leader and on a follower.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use api::connect::Connection;
use api::v1;
use api::v1::audit_record::Event;
use api::v1::budget_service_client::BudgetServiceClient as Budget;
use api::v1::change::Change;
use api::v1::cluster_service_client::ClusterServiceClient as Cluster;
use api::v1::gate_service_client::GateServiceClient as Gates;
use api::v1::gossip_service_client::GossipServiceClient as Gossip;
use api::v1::history_copy_service_client::HistoryCopyServiceClient as Copies;
use api::v1::hold_request::Request as Held;
use api::v1::lease_service_client::LeaseServiceClient as Leases;
use api::v1::lesson_service_client::LessonServiceClient as Lessons;
use api::v1::maintenance_service_client::MaintenanceServiceClient as Repair;
use api::v1::peer_service_client::PeerServiceClient as Peers;
use api::v1::restart_service_client::RestartServiceClient as Restarts;
use futures_util::stream;
use prost::Message as _;
use quota::{EditRegion, RegionSetting};
use tokio::time::Instant;
use tonic::{Request, Status};

use crate::common::{PATIENCE, reason, take};
use crate::pki::SecureCluster;
use crate::streams::{Hold, failure, granted};

/// The callers of the table, one column each: a name without a role, a viewer, the front-end and the operator of
/// Normandie, an operator of all regions, an admin, and a node.
const CALLERS: [&str; 7] = [
    "stranger",
    "viewer",
    "gate.normandie",
    "marie",
    "jean",
    "admin",
    "node",
];

type Answer = Pin<Box<dyn Future<Output = Result<(), Status>>>>;
type Row = (
    &'static str,
    &'static str,
    Box<dyn Fn(Connection) -> Answer>,
);

/// A row of the table: the method, who may call it with this message (x) and who may not (-).
macro_rules! row {
    ($service:ident.$method:ident($message:expr), $name:literal, $allowed:literal) => {{
        let call = move |connection| -> Answer {
            let message = $message.clone();
            Box::pin(async move { $service::new(connection).$method(message).await.map(drop) })
        };
        (
            $name,
            $allowed,
            Box::new(call) as Box<dyn Fn(Connection) -> Answer>,
        )
    }};
}

fn configure(id: &str, change: Change) -> v1::EditBudgetRequest {
    v1::EditBudgetRequest {
        changes: vec![change.into()],
        request_id: id.into(),
        ..v1::EditBudgetRequest::default()
    }
}

fn pause(region: &str) -> Change {
    Change::SetMode(v1::SetMode {
        pool: "ent".into(),
        region: region.into(),
        class: String::new(),
        mode: v1::Mode::Frozen.into(),
        reason: "test".into(),
    })
}

fn grant(name: &str, role: v1::Role, regions: &[&str]) -> Change {
    Change::SetAccess(v1::AccessEntry {
        name: name.into(),
        role: role.into(),
        pools: Vec::new(),
        regions: regions.iter().map(|region| (*region).into()).collect(),
    })
}

#[rustfmt::skip]
fn rows(lease_id: u64) -> Vec<Row> {
    let holder = |region: &str| v1::LeaseRequest { region: region.into(), ..take("h", 1, 0) };
    let restart = move |region: &str| v1::TakeOverRequest { lease: Some(holder(region)) };
    let renew = v1::RenewRequest { lease_id, seq: 2, kept: 0, wanted: 1, queue: None };
    let gate = v1::RenewGateRequest { renew: Some(renew.clone()), ..Default::default() };
    let gate = v1::RenewGateRequest { address: "http://gate:80".into(), ..gate };
    let fenced = v1::RenewFencedRequest { renewal: Some(gate.clone()), fence: None };
    let health = |region: &str| v1::ReportHealthRequest { pool: "ent".into(), region: region.into(), holder: "h".into(), ..Default::default() };
    let attend = |region: &str| v1::AttendLessonRequest { pool: "ent".into(), region: region.into(), ..Default::default() };
    let seen = v1::CheckCertificatesRequest::default();
    let history = v1::DescribeHistoryRequest::default();
    let (days, frames) = (v1::ListDaysRequest::default(), v1::ReadFramesRequest::default());
    let owned = v1::ListOwnedLeasesRequest::default();
    let revoke = v1::RevokeCertificatesRequest { name: "gone".into(), certificates: None };
    let diagnose = v1::DiagnoseRequest::default();
    let ask = v1::AskGatesRequest::default();
    let inspect = v1::InspectRequest { pool: "ent".into(), ..Default::default() };
    let stale = v1::InspectRequest { stale: true, ..inspect.clone() };
    let capacity = Change::SetCapacity(v1::SetCapacity { pool: "ent".into(), capacity: 100 });
    let remove = v1::RemoveHolderRequest { holder: "gone".into(), request_id: "r".into(), ..Default::default() };
    let (batch, held) = (v1::LeaseBatchRequest::default(), Vec::<v1::HoldRequest>::new());
    let terms = v1::GetTermsRequest { lease_id };
    let set = |region, setting: RegionSetting| v1::EditBudgetRequest {
        request_id: format!("{region} {setting:?}"),
        changes: vec![EditRegion::new("ent", region, setting).into()],
        expected_revision: 0,
    };
    let rate = move |region| set(region, RegionSetting::NewUsersPerMinute(None));
    let lend = set("normandie", RegionSetting::LendingLimit(None));
    let book = set("normandie", RegionSetting::NoBooking("exam".into()));
    let begin = set("normandie", RegionSetting::Booked(0));
    let revisions = v1::ListRevisionsRequest::default();
    let preview = v1::PreviewEditsRequest::default();
    let no_move = v1::MoveMembersRequest::default();
    let no_vote = v1::VoteRequest::default();
    vec![
        row!(Leases.lease(holder("normandie")), "LeaseService/Lease", "--x----"),
        row!(Leases.lease(holder("bretagne")), "LeaseService/Lease", "-------"),
        row!(Restarts.take_over(restart("normandie")), "RestartService/TakeOver", "--x----"),
        row!(Restarts.take_over(restart("bretagne")), "RestartService/TakeOver", "-------"),
        row!(Leases.renew(renew), "LeaseService/Renew", "--x----"),
        row!(Leases.lease_batch(batch), "LeaseService/LeaseBatch", "--x----"),
        row!(Leases.hold(stream::iter(held.clone())), "LeaseService/Hold", "--x----"),
        row!(Gates.renew_gate(gate), "GateService/RenewGate", "--x----"),
        row!(Gates.renew_fenced(fenced), "GateService/RenewFenced", "--x----"),
        row!(Gates.report_health(health("normandie")), "GateService/ReportHealth", "--x----"),
        row!(Gates.report_health(health("bretagne")), "GateService/ReportHealth", "-------"),
        row!(Gates.attend_lesson(attend("normandie")), "GateService/AttendLesson", "--x----"),
        row!(Gates.attend_lesson(attend("bretagne")), "GateService/AttendLesson", "-------"),
        row!(Lessons.set_lessons(v1::SetLessonsRequest::default()), "LessonService/SetLessons", "---xxx-"),
        row!(Lessons.list_lessons(v1::ListLessonsRequest::default()), "LessonService/ListLessons", "-xxxxx-"),
        row!(Leases.get_terms(terms), "LeaseService/GetTerms", "-xxxxx-"),
        row!(Leases.inspect(inspect), "LeaseService/Inspect", "-xxxxx-"),
        row!(Leases.inspect(stale), "LeaseService/Inspect", "-xxxxx-"),
        row!(Leases.r#return(v1::ReturnRequest { lease_id, seq: 3 }), "LeaseService/Return", "--x----"),
        row!(Budget.edit_budget(configure("capacity", capacity.clone())), "BudgetService/EditBudget", "----xx-"),
        row!(Budget.edit_budget(configure("own", pause("normandie"))), "BudgetService/EditBudget", "---xxx-"),
        row!(Budget.edit_budget(configure("other", pause("bretagne"))), "BudgetService/EditBudget", "----xx-"),
        row!(Budget.edit_budget(configure("grant", grant("new", v1::Role::Viewer, &[]))), "BudgetService/EditBudget", "-----x-"),
        row!(Budget.edit_budget(rate("normandie")), "BudgetService/EditBudget", "---xxx-"),
        row!(Budget.edit_budget(rate("bretagne")), "BudgetService/EditBudget", "----xx-"),
        row!(Budget.edit_budget(lend), "BudgetService/EditBudget", "----xx-"),
        row!(Budget.edit_budget(book), "BudgetService/EditBudget", "----xx-"),
        row!(Budget.edit_budget(begin), "BudgetService/EditBudget", "-------"),
        row!(Budget.list_revisions(revisions), "BudgetService/ListRevisions", "---xxx-"),
        row!(Budget.preview_edits(preview), "BudgetService/PreviewEdits", "-xxxxx-"),
        row!(Budget.list_pools(v1::ListPoolsRequest::default()), "BudgetService/ListPools", "-xxxxx-"),
        row!(Budget.list_history(v1::ListHistoryRequest::default()), "BudgetService/ListHistory", "-xxxxx-"),
        row!(Budget.list_leases(v1::ListLeasesRequest::default()), "BudgetService/ListLeases", "-xxxxx-"),
        row!(Budget.list_access(v1::ListAccessRequest::default()), "BudgetService/ListAccess", "-xxxxx-"),
        row!(Budget.list_audit(v1::ListAuditRequest::default()), "BudgetService/ListAudit", "---xxx-"),
        row!(Budget.remove_holder(remove), "BudgetService/RemoveHolder", "---xxx-"),
        row!(Budget.backup(v1::BackupRequest {}), "BudgetService/Backup", "-----x-"),
        row!(Budget.restore(v1::RestoreRequest::default()), "BudgetService/Restore", "-----x-"),
        row!(Cluster.init(v1::InitRequest::default()), "ClusterService/Init", "-----x-"),
        row!(Cluster.status(v1::StatusRequest {}), "ClusterService/Status", "-xxxxx-"),
        row!(Cluster.add_member(v1::AddMemberRequest::default()), "ClusterService/AddMember", "-----x-"),
        row!(Cluster.promote_member(v1::PromoteMemberRequest { node_id: 99, replaces: 0 }), "ClusterService/PromoteMember", "-----x-"),
        row!(Cluster.remove_member(v1::RemoveMemberRequest { node_id: 99 }), "ClusterService/RemoveMember", "-----x-"),
        row!(Cluster.transfer_leader(v1::TransferLeaderRequest { node_id: 99 }), "ClusterService/TransferLeader", "-----x-"),
        row!(Repair.check_certificates(seen), "MaintenanceService/CheckCertificates", "-xxxxx-"),
        row!(Repair.describe_history(history), "MaintenanceService/DescribeHistory", "-xxxxx-"),
        row!(Repair.list_owned_leases(owned), "MaintenanceService/ListOwnedLeases", "-----x-"),
        row!(Repair.revoke_certificates(revoke), "MaintenanceService/RevokeCertificates", "-----x-"),
        row!(Repair.diagnose(diagnose), "MaintenanceService/Diagnose", "-xxxxx-"),
        row!(Repair.ask_gates(ask), "MaintenanceService/AskGates", "---xxx-"),
        row!(Repair.probe(v1::ProbeRequest {}), "MaintenanceService/Probe", "-xxxxx-"),
        row!(Repair.move_members(no_move), "MaintenanceService/MoveMembers", "-----x-"),
        row!(Gossip.exchange(v1::ExchangeRequest::default()), "GossipService/Exchange", "------x"),
        row!(Copies.list_days(days), "HistoryCopyService/ListDays", "------x"),
        row!(Copies.read_frames(frames), "HistoryCopyService/ReadFrames", "------x"),
        row!(Peers.append(stream::iter(Vec::<v1::AppendRequest>::new())), "PeerService/Append", "------x"),
        row!(Peers.vote(no_vote), "PeerService/Vote", "------x"),
        row!(Peers.pre_vote(v1::PreVoteRequest::default()), "PeerService/PreVote", "------x"),
        row!(Peers.install_snapshot(stream::iter(Vec::<v1::InstallSnapshotRequest>::new())), "PeerService/InstallSnapshot", "------x"),
        row!(Peers.take_lead(v1::TakeLeadRequest::default()), "PeerService/TakeLead", "------x"),
    ]
}

/// Returns the methods of the protocol, as its files define them.
fn methods() -> BTreeSet<String> {
    let files = prost_types::FileDescriptorSet::decode(api::DESCRIPTORS).expect("descriptors");
    let services = files.file.iter().flat_map(|file| &file.service);
    services
        .flat_map(|service| {
            let methods = service.method.iter();
            methods.map(|method| format!("{}/{}", service.name(), method.name()))
        })
        .collect()
}

async fn start() -> SecureCluster {
    let cluster = SecureCluster::start(3).await;
    let region = |name: &str| {
        Change::SetRegion(v1::SetRegion {
            pool: "ent".into(),
            name: name.into(),
            ..v1::SetRegion::default()
        })
    };
    let pool = Change::SetPool(v1::SetPool {
        name: "ent".into(),
        capacity: 100,
        ttl_ms: Some(60_000),
        drift_ppm: None,
    });
    let changes = vec![
        pool,
        region("normandie"),
        region("bretagne"),
        grant("viewer", v1::Role::Viewer, &[]),
        grant("gate.normandie", v1::Role::FrontEnd, &["normandie"]),
        grant("marie", v1::Role::Operator, &["normandie"]),
        grant("jean", v1::Role::Operator, &[]),
    ];
    cluster.configure("set up", changes).await;
    cluster
}

/// Whether the cluster refused a call because of its caller.
fn is_refused(answer: &Result<(), Status>) -> bool {
    let refusals = [
        "NO_ACCESS",
        "NOT_ALLOWED",
        "NOT_OWNER",
        "NOT_A_NODE",
        "AMBIGUOUS_NAME",
    ];
    match answer {
        Ok(()) => false,
        Err(status) => refusals.contains(&reason(status).as_str()),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_is_allowed_to_its_roles_alone() {
    let cluster = start().await;
    let gate = Leases::new(cluster.connect(0, "gate.normandie"));
    let lease = gate.clone().lease(take("portal", 1, 5)).await;
    let lease_id = lease
        .expect("a lease")
        .into_inner()
        .grant
        .expect("a grant")
        .lease_id;
    let rows = rows(lease_id);
    let known: BTreeSet<String> = rows.iter().map(|(name, ..)| (*name).into()).collect();
    assert_eq!(methods(), known, "every method needs a row");

    let leader = cluster.nodes.iter().position(|node| node.leads().0);
    let leader = leader.expect("a leader");
    let mut wrong = Vec::new();
    for at in [leader, (leader + 1) % 3] {
        let address = cluster.nodes[at].address().to_string();
        let connections = CALLERS.map(|name| match name {
            "node" => cluster.pki.channel(&address, cluster.pki.node(9)),
            name => cluster.connect(at, name),
        });
        for (method, allowed, call) in &rows {
            for ((name, connection), allowed) in
                CALLERS.iter().zip(&connections).zip(allowed.chars())
            {
                let answer = call(connection.clone()).await;
                if is_refused(&answer) == (allowed == 'x') {
                    wrong.push(format!("{method} by {name} at node {}: {answer:?}", at + 1));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lease_belongs_to_the_name_that_took_it() {
    let cluster = start().await;
    let rival = grant("gate.rival", v1::Role::FrontEnd, &["normandie"]);
    cluster.configure("rival", vec![rival]).await;
    let mut gate = Leases::new(cluster.connect(0, "gate.normandie"));
    let mut rival = Leases::new(cluster.connect(1, "gate.rival"));
    let lease = gate.lease(take("portal", 1, 5)).await.expect("a lease");
    let lease_id = lease.into_inner().grant.expect("a grant").lease_id;

    // The same holder name and the highest epoch make another holder, and lock no one out.
    let highest = v1::LeaseRequest {
        epoch: u64::MAX,
        ..take("portal", 1, 5)
    };
    let theirs = rival.lease(highest).await.expect("a lease of its own");
    assert_ne!(
        theirs.into_inner().grant.expect("a grant").lease_id,
        lease_id
    );
    let stolen = rival.r#return(v1::ReturnRequest { lease_id, seq: 2 }).await;
    assert_eq!(reason(&stolen.expect_err("not its lease")), "NOT_OWNER");
    let renewed = v1::RenewRequest {
        lease_id,
        seq: 2,
        kept: 5,
        wanted: 5,
        queue: None,
    };
    let grant = gate.renew(renewed).await.expect("still its lease");
    assert_eq!(grant.into_inner().grant.map(|grant| grant.slots), Some(5));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_sees_only_the_audit_records_of_own_regions() {
    let cluster = start().await;
    let changes = vec![pause("normandie"), pause("bretagne")];
    cluster.configure("pause", changes).await;
    let audit = async |name: &str| {
        let mut budget = Budget::new(cluster.connect(1, name));
        let listed = budget.list_audit(v1::ListAuditRequest::default()).await;
        listed.expect("records").into_inner().records
    };
    let settings = |records: &[v1::AuditRecord]| -> Vec<Change> {
        let settings = records.iter().filter_map(|record| match &record.event {
            Some(Event::SettingChanged(changed)) => changed.after.clone()?.change,
            _ => None,
        });
        settings.collect()
    };

    let all = audit("admin").await;
    let newest = settings(&all[..2]);
    assert_eq!(newest, [pause("bretagne"), pause("normandie")]);
    // The cluster itself has recorded its leader.
    let mut by_callers = all.iter().filter(|record| !record.caller.is_empty());
    assert!(by_callers.all(|record| record.address == "127.0.0.1"));
    assert_eq!(all[0].caller, "admin");
    let own = settings(&audit("marie").await);
    let set_region = matches!(&own[1], Change::SetRegion(set) if set.name == "normandie");
    assert!(
        set_region && own[0] == pause("normandie") && own.len() == 2,
        "{own:?}"
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_role_ends_on_every_node_within_a_second() {
    let cluster = start().await;
    let mut viewers: Vec<_> = (0..3)
        .map(|at| Cluster::new(cluster.connect(at, "viewer")))
        .collect();
    for viewer in &mut viewers {
        let end = Instant::now() + PATIENCE;
        while viewer.status(v1::StatusRequest {}).await.is_err() {
            assert!(Instant::now() < end, "the role has not arrived");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    let revoke = Change::RemoveAccess(v1::RemoveAccess {
        name: "viewer".into(),
    });
    cluster.configure("revoke", vec![revoke]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    for viewer in &mut viewers {
        let status = viewer.status(v1::StatusRequest {}).await;
        assert_eq!(reason(&status.expect_err("no role")), "NO_ACCESS");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_for_another_cluster_is_refused() {
    let cluster = start().await;
    let mut admin = Budget::new(cluster.connect(0, "admin"));
    let request = |name: &str| {
        let mut request = Request::new(v1::ListPoolsRequest::default());
        let name = name.parse().expect("ASCII");
        request.metadata_mut().insert("preau-cluster-name", name);
        request
    };
    admin
        .list_pools(request("production"))
        .await
        .expect("it is");
    let status = admin.list_pools(request("staging")).await;
    let status = status.expect_err("another cluster");
    assert_eq!(reason(&status), "WRONG_CLUSTER");
    assert_eq!(
        status.message(),
        "this node belongs to cluster \"production\", and the caller means \"staging\""
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_has_its_callers_role_and_ends_with_it() {
    let cluster = start().await;
    let mut own = Hold::open(cluster.connect(0, "gate.normandie")).await;
    let lease_id = granted(own.ask(Held::Lease(take("portal", 1, 5))).await).lease_id;
    for (loss, why) in [
        (grant("rival", v1::Role::Viewer, &[]), "NOT_ALLOWED"),
        (
            Change::RemoveAccess(v1::RemoveAccess {
                name: "rival".into(),
            }),
            "NO_ACCESS",
        ),
    ] {
        let rival = grant("rival", v1::Role::FrontEnd, &["bretagne"]);
        cluster
            .configure(&format!("before {why}"), vec![rival])
            .await;
        let mut streams = Vec::new();
        for at in 0..3 {
            let mut rival = Hold::open(cluster.connect(at, "rival")).await;
            let elsewhere = rival.ask(Held::Lease(take("portal", 1, 5))).await;
            assert_eq!(failure(elsewhere).reason, "NOT_ALLOWED");
            let stolen = rival
                .ask(Held::Return(v1::ReturnRequest { lease_id, seq: 2 }))
                .await;
            assert_eq!(failure(stolen).reason, "NOT_OWNER");
            streams.push(rival);
        }
        cluster.configure(why, vec![loss]).await;
        for mut idle in streams {
            assert_eq!(reason(&idle.next().await.expect_err("the end")), why);
        }
    }
    assert_eq!(
        granted(own.ask(Held::Lease(take("portal", 1, 5))).await).lease_id,
        lease_id
    );
    cluster.shutdown().await;
}
