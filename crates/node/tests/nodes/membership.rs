//! Operators change the members of a cluster, and its leader.

use std::time::Duration;

use api::v1;
use api::v1::audit_record::Event;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::members_changed::Change;
use tokio::time::Instant;
use tonic::Code;
use tonic::transport::Channel;

use crate::common::{Cluster, PATIENCE, assert_refused, metadata, reason, take};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operators_move_leadership_and_add_and_remove_members() {
    // First, because starting nodes take the threads that a leader needs for its heartbeats.
    let added = Cluster::start_apart(4, |_| {}).await;
    let cluster = Cluster::start(3).await;
    cluster.make_pool().await;
    let leader = cluster.leader().await;
    let to = cluster.follower().await as u64 + 1;
    // It is refused until that node has caught up.
    let end = Instant::now() + PATIENCE;
    let moved = loop {
        let request = v1::TransferLeaderRequest { node_id: to };
        match cluster.cluster(leader).transfer_leader(request).await {
            Ok(moved) => break moved,
            Err(status) => {
                assert_eq!(reason(&status), "MEMBERSHIP_REFUSED", "{status:?}");
                assert!(Instant::now() < end, "{status:?}");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    };
    assert_eq!(moved.into_inner().leader_id, to);
    assert_eq!(cluster.leader().await as u64 + 1, to);

    let follower = cluster.follower().await;
    let again = v1::InitRequest {
        members: cluster.members(),
        ..v1::InitRequest::default()
    };
    let status = cluster
        .cluster(follower)
        .init(again)
        .await
        .expect_err("it has a cluster");
    assert_eq!(reason(&status), "MEMBERSHIP_REFUSED");

    let member = v1::MemberAddress {
        node_id: 4,
        address: added.address(3).to_owned(),
    };
    let mut client = cluster.cluster(follower);
    let add = v1::AddMemberRequest {
        member: Some(member),
    };
    client.add_member(add.clone()).await.expect("a learner");
    client
        .add_member(add)
        .await
        .expect("a retry has one effect");
    let end = Instant::now() + PATIENCE;
    loop {
        match client
            .promote_member(v1::PromoteMemberRequest {
                node_id: 4,
                replaces: 0,
            })
            .await
        {
            Ok(_) => break,
            Err(status) => {
                assert_eq!(status.code(), Code::FailedPrecondition, "{status:?}");
                assert_eq!(reason(&status), "MEMBERSHIP_REFUSED");
                assert!(Instant::now() < end, "{status:?}");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
    let removed = v1::RemoveMemberRequest {
        node_id: leader as u64 + 1,
    };
    client.remove_member(removed).await.expect("removed");
    let expected: Vec<u64> = (1..=4).filter(|id| *id != leader as u64 + 1).collect();
    let mut client = cluster.cluster(to as usize - 1);
    loop {
        let status = client.status(v1::StatusRequest {}).await.expect("a status");
        let members = status.into_inner().members;
        if members
            .iter()
            .map(|m| m.node_id)
            .eq(expected.iter().copied())
        {
            assert!(members.iter().all(|m| m.voter), "{members:?}");
            break;
        }
        assert!(Instant::now() < end, "not removed: {members:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    // Retries and refused requests leave no record.
    let mut budget = cluster.budget(to as usize - 1);
    let changes = recorded_changes(&mut budget).await;
    let (leaders, changes): (Vec<Change>, Vec<Change>) = changes
        .into_iter()
        .partition(|change| matches!(change, Change::NewLeader(_)));
    assert!(leaders.contains(&Change::NewLeader(to)), "{leaders:?}");
    let added_member = v1::AddedMember {
        node_id: 4,
        address: added.address(3).to_owned(),
    };
    let expected = [
        Change::Removed(leader as u64 + 1),
        Change::Promoted(4),
        Change::Added(added_member),
        Change::LeadershipOffered(to),
    ];
    assert_eq!(changes, expected);
    // The new member serves front-ends, too.
    let grant = added
        .leases(3)
        .lease(take("portal", 1, 10))
        .await
        .expect("a lease")
        .into_inner();
    assert_eq!(grant.grant.expect("a grant").slots, 10);
    cluster.shutdown().await;
    added.shutdown().await;
}

/// Returns the changes of members and leaders in the audit trail, newest first.
async fn recorded_changes(budget: &mut BudgetServiceClient<Channel>) -> Vec<Change> {
    let audit = budget.list_audit(v1::ListAuditRequest::default()).await;
    let records = audit.expect("records").into_inner().records.into_iter();
    let changes = records.filter_map(|record| match record.event {
        Some(Event::MembersChanged(changed)) => changed.change,
        _ => None,
    });
    changes.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_elected_leader_records_itself() {
    let mut cluster = Cluster::start(3).await;
    let first = cluster.leader().await;
    cluster.stop(first).await;
    let second = cluster.leader().await;
    let mut budget = cluster.budget(second);
    let end = Instant::now() + PATIENCE;
    let elected = [first, second].map(|node| Change::NewLeader(node as u64 + 1));
    loop {
        let changes = recorded_changes(&mut budget).await;
        if elected.iter().all(|change| changes.contains(change)) {
            break;
        }
        assert!(Instant::now() < end, "{changes:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_changes_of_the_members_change_nothing() {
    let cluster = Cluster::start(3).await;
    let follower = cluster.follower().await;
    let me = follower + 1;
    let mut client = cluster.cluster(follower);
    let mut before = client
        .status(v1::StatusRequest {})
        .await
        .expect("a status")
        .into_inner();

    let member = |node_id, address: &str| v1::MemberAddress {
        node_id,
        address: address.into(),
    };
    let add = |member| v1::AddMemberRequest { member };
    let init = |members| v1::InitRequest {
        members,
        ..v1::InitRequest::default()
    };
    let invalid = (Code::InvalidArgument, "INVALID_FIELD");
    for (request, message) in [
        (
            add(None),
            "member: nothing given, expected a node's id and address",
        ),
        (
            add(Some(member(0, "a:1"))),
            "member.node_id: 0 given, expected at least 1",
        ),
        (
            add(Some(member(4, "nowhere"))),
            "member.address: \"nowhere\" given, expected host:port, such as 10.0.0.1:4501",
        ),
    ] {
        assert_refused(
            client.add_member(request).await,
            invalid.0,
            invalid.1,
            message,
        );
    }
    for (request, message) in [
        (
            init(Vec::new()),
            format!("members: none given, expected a list with node {me}, which you are calling"),
        ),
        (
            init((1..=33).map(|i| member(i, &format!("a:{i}"))).collect()),
            "members: 33 given, expected at most 32".into(),
        ),
        (
            init(vec![member(1, "a:1"), member(1, "b:1")]),
            "members[1].node_id: 1 given, expected an id that no other member has".into(),
        ),
        (
            init(vec![member(1, "a:1"), member(2, "a:1")]),
            "members[1].address: \"a:1\" given, expected an address that no other member has"
                .into(),
        ),
        (
            init(vec![member(8, "a:1"), member(9, "b:1")]),
            format!("members: 8, 9 given, expected a list with node {me}, which you are calling"),
        ),
    ] {
        assert_refused(client.init(request).await, invalid.0, invalid.1, &message);
    }
    let again = client
        .init(init(cluster.members()))
        .await
        .expect_err("it has a cluster");
    assert_eq!(
        (again.code(), reason(&again).as_str()),
        (Code::FailedPrecondition, "MEMBERSHIP_REFUSED")
    );

    for status in [
        client
            .promote_member(v1::PromoteMemberRequest {
                node_id: 9,
                replaces: 0,
            })
            .await
            .expect_err("no such"),
        client
            .remove_member(v1::RemoveMemberRequest { node_id: 9 })
            .await
            .expect_err("no such"),
        client
            .transfer_leader(v1::TransferLeaderRequest { node_id: 9 })
            .await
            .expect_err("no such"),
    ] {
        assert_eq!(status.code(), Code::NotFound, "{status:?}");
        assert_eq!(reason(&status), "NO_SUCH_MEMBER");
        assert_eq!(metadata(&status, "node_id").as_deref(), Some("9"));
        assert!(status.message().contains("node 9"), "{status:?}");
    }

    let mut after = client
        .status(v1::StatusRequest {})
        .await
        .expect("a status")
        .into_inner();
    for status in [&mut before, &mut after] {
        // These change by themselves.
        (status.uptime_ms, status.cluster_time_ms, status.disk_bytes) = (0, 0, 0);
        (status.unix_ms, status.applied_ago_ms) = (0, None);
        (
            status.last_log_index,
            status.committed_index,
            status.applied_index,
        ) = (0, 0, 0);
    }
    assert_eq!(after, before);
    cluster.shutdown().await;
}
