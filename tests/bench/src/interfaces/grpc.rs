//! A front-end's calls to the leader.

use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use preau::test_support::Failure;

use super::{POOL, Size, Times, region};
use crate::load::lazily;
use crate::operator::failed;

const ROUNDS: usize = 200;

/// Takes the leases of a country, which stay. Then it times the calls of further front-ends.
pub async fn measure(leader: &str, size: Size) -> Result<Times, Failure> {
    let (mut node, mut times) = (
        LeaseServiceClient::new(lazily(leader, None)?),
        Times::default(),
    );
    let take = |nth: usize| v1::LeaseRequest {
        pool: POOL.into(),
        region: region(nth % size.regions),
        holder: format!("portal-{nth}"),
        epoch: 1,
        seq: 1,
        wanted: 10,
        kept: 0,
    };
    for nth in 0..size.leases {
        node.lease(take(nth)).await.map_err(failed)?;
    }
    for nth in size.leases..size.leases + ROUNDS {
        let taken = times
            .of("Lease", node.lease(take(nth)))
            .await
            .map_err(failed)?;
        let v1::Grant {
            lease_id, slots, ..
        } = taken.into_inner().grant.unwrap_or_default();
        let renew = v1::RenewRequest {
            lease_id,
            seq: 2,
            kept: slots,
            wanted: 20,
            queue: None,
        };
        times.of("Renew", node.renew(renew)).await.map_err(failed)?;
        let terms = node.get_terms(v1::GetTermsRequest { lease_id });
        times.of("GetTerms", terms).await.map_err(failed)?;
        let inspect = v1::InspectRequest {
            pool: POOL.into(),
            region: take(nth).region,
            stale: false,
        };
        times
            .of("Inspect", node.inspect(inspect))
            .await
            .map_err(failed)?;
        let returned = node.r#return(v1::ReturnRequest { lease_id, seq: 3 });
        times.of("Return", returned).await.map_err(failed)?;
    }
    Ok(times)
}
