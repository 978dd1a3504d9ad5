//! Checks whether a new pool hands out slots that the users of a lost cluster still have.

use admin::cluster::{self, Cluster};
use admin::diagnosis::Status;
use admin::failure::Failure;
use admin::output::pools::Pool;
use api::v1;
use api::v1::audit_record::Event;
use api::v1::change::Change;
use jiff::Timestamp;

use super::Report;
use crate::known_clusters::KnownClusters;
use crate::local::RUN_COMMENT;

/// Compares the cluster with the others that this account has used.
pub async fn check(flags: &cluster::Args, cluster: &Cluster, status: &Status, report: &mut Report) {
    let known = KnownClusters::new(flags, cluster, &status.cluster_id);
    let pools = Vec::from_iter(status.budget.iter().flat_map(|it| &it.pools));
    known.remember(&Vec::from_iter(pools.iter().map(|it| &*it.name)));
    // Without a leader, the report has worse news, and the audit trail can't be read.
    for pool in pools.into_iter().filter(|_| status.commits) {
        if known.others(&[&pool.name]).is_empty() {
            continue;
        }
        let counts_all = counts_all_leases(cluster, pool).await;
        if matches!(counts_all, Ok(true)) {
            continue;
        }
        for lost in known.lost(&[&pool.name]).await {
            let (text, if_unrelated) = (lost.text(), known.if_unrelated(&lost));
            if counts_all.is_err() {
                report.skipped(&format!(
                    "the slots of a lost cluster ({text}; an operator can check them)"
                ));
                continue;
            }
            report.error(
                format!(
                    "More users may be in than there are slots: {text}. Its front-ends keep \
                     their slots, and this cluster hands them out again."
                ),
                format!(
                    "Give those front-ends the addresses of this cluster's nodes, so that it \
                     counts their slots.\n  {if_unrelated}"
                ),
            );
        }
    }
}

/// Whether a pool has recovered, or is older than any lease of an earlier cluster.
async fn counts_all_leases(cluster: &Cluster, pool: &Pool) -> Result<bool, Failure> {
    let request = v1::ListAuditRequest {
        pool: pool.name.clone(),
        ..Default::default()
    };
    let page = cluster.ask(&request).await?;
    let now_ms = u64::try_from(Timestamp::now().as_millisecond()).unwrap_or(0);
    let is_old = |it: &v1::AuditRecord| it.unix_ms.saturating_add(pool.ttl_ms) < now_ms;
    // Each `preau run` has a pool `ent` for a portal of its own, and takes its gate with it.
    let is_own = |it: &v1::AuditRecord| it.comment == RUN_COMMENT || is_recovery(it);
    // The trail of a pool that has long been unchanged may be empty.
    Ok(page.records.last().is_none_or(is_old) || page.records.iter().any(is_own))
}

fn is_recovery(record: &v1::AuditRecord) -> bool {
    let Some(Event::SettingChanged(changed)) = &record.event else {
        return false;
    };
    let after = changed.after.as_ref().and_then(|it| it.change.as_ref());
    matches!(after, Some(Change::RecoverPool(_)))
}
