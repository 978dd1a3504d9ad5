//! Roles of the clients, and calls by a client that has lost its role.

use std::time::Duration;

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use api::v1::change::Change as Kind;
use api::v1::lease_service_client::LeaseServiceClient;
use client::{Nodes, Options};
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Status};

use crate::certificates::Certificates;
use crate::names::{OPERATOR, SINGLE_CALL_CLIENTS, caller, pool};
use crate::net::MachineId;
use crate::trace::Trace;

/// Timeout of one call.
const TIMEOUT: Duration = Duration::from_secs(2);

fn set_role(client: MachineId, role: v1::Role) -> v1::Edit {
    let entry = v1::AccessEntry {
        name: caller(client),
        role: role.into(),
        pools: vec![pool(client).into()],
        regions: Vec::new(),
    };
    Kind::SetAccess(entry).into()
}

/// Whether a client without its role may still read.
fn still_reads(client: MachineId) -> bool {
    client >= SINGLE_CALL_CLIENTS
}

/// Lets a client lease slots from its pool.
pub fn grant(client: MachineId) -> v1::Edit {
    set_role(client, v1::Role::FrontEnd)
}

/// Takes a client's role away.
pub fn revoke(client: MachineId) -> v1::Edit {
    if still_reads(client) {
        return set_role(client, v1::Role::Viewer);
    }
    let name = caller(client);
    Kind::RemoveAccess(v1::RemoveAccess { name }).into()
}

/// Makes calls in the name of a client whose role was taken away, and reports a failure if a node answers one.
pub async fn test_refusals(
    certificates: &Certificates,
    client: MachineId,
    addresses: &[String],
    trace: &Trace,
) {
    let options = Options {
        connector: certificates.connector(client),
        ..Options::default()
    };
    let Ok(nodes) = Nodes::with(addresses, options) else {
        return;
    };
    let check = |what: &str, answer: Result<(), Status>| match answer {
        Ok(()) => trace.failed(format!("{} {what} without a role", caller(client))),
        Err(status) if status.code() == Code::PermissionDenied => {
            trace.count("call without a role refused");
        }
        // No node could decide.
        Err(_) => {}
    };
    let taken = nodes.call(TIMEOUT, |connection| async move {
        let request = v1::LeaseRequest {
            pool: pool(client).into(),
            region: "north".into(),
            holder: "intruder".into(),
            epoch: 1,
            seq: 1,
            wanted: 1,
            kept: 0,
        };
        let mut leases = LeaseServiceClient::new(connection);
        leases.lease(request).await.map(drop)
    });
    check("took a lease", taken.await);
    let read = |claims_to_forward: bool| {
        nodes.call(TIMEOUT, move |connection| async move {
            let mut request = Request::new(v1::ListPoolsRequest::default());
            if claims_to_forward {
                let metadata = request.metadata_mut();
                metadata.insert("preau-forwarded", MetadataValue::from_static("1"));
                if let Ok(operator) = MetadataValue::try_from(caller(OPERATOR)) {
                    metadata.insert("preau-forwarded-name", operator);
                }
            }
            let mut budget = BudgetServiceClient::new(connection);
            budget.list_pools(request).await.map(drop)
        })
    };
    check("read in the operator's name", read(true).await);
    if !still_reads(client) {
        check("read", read(false).await);
    }
}
