//! Checks of the whole cluster, as this machine sees it.

use std::collections::BTreeSet;

use admin::cluster::Cluster;
use admin::diagnosis::{Needs, Status, Survey, diagnose, shortages};
use admin::output::counted;
use admin::output::pools::Pool;
use api::status::Reason;

use super::Report;

/// Checks every node that one of them knows. Returns what they say, if one answers.
pub async fn check(cluster: &Cluster, report: &mut Report) -> Option<Status> {
    let mut survey = Survey::new(cluster.clone());
    let status = match survey.take().await {
        Ok(status) => status,
        Err(why) if why.is(Reason::NoAccess) || why.is(Reason::AmbiguousName) => {
            let what = "the other nodes (this certificate has no role; give that of an operator, with --tls-cert)";
            report.checked.push("a node answers".into());
            report.skipped(what);
            return None;
        }
        Err(why) => {
            report.failed(&why, "Start the nodes.");
            return None;
        }
    };
    let outcome = survey.outcome(&status).await;
    report.findings.extend(outcome.findings(diagnose(&status)));
    let pools = status.budget.iter().flat_map(|budget| &budget.pools);
    report.not_checked.extend(unwatched_portals(pools));
    if let Some(budget) = status.budget.as_ref().filter(|_| !status.stale) {
        report.waiting = shortages(&budget.pools, &outcome.limits);
        report
            .waiting
            .extend(admin::diagnosis::bindings(&outcome.limits));
        report.limits.extend(
            outcome
                .limits
                .iter()
                .filter(|it| it.shortage.is_some())
                .cloned(),
        );
    }
    if !outcome.limits.iter().all(|it| it.bookings.is_empty())
        && let Ok(budget) = cluster.live("").await.map(|it| it.budget())
    {
        let action = "Raise the capacity or the ceiling, or book fewer: preau booking set --help";
        let needs = budget
            .pools
            .first()
            .map(|it| Needs::operator(&it.name, None));
        let action = outcome.for_caller(action, needs);
        for why in calendar::plan::short_bookings(&budget, admin::zone::now_s()) {
            report.warning(format!("A booking no longer fits: {why}."), &action);
        }
    }
    for node in status
        .nodes
        .iter()
        .filter(|it| it.node_id.is_none() && it.other_cluster.is_none() && status.voters > 0)
    {
        let what = "no member has that address; add a node there, or correct --nodes";
        let why = node.error.as_deref().unwrap_or("no answer");
        report
            .not_checked
            .push(format!("{} ({why}; {what})", node.address));
    }
    let answering = status.nodes.iter().filter(|node| node.reachable).count();
    report.checked.push(counted(answering as u64, "node"));
    if status.commits {
        report.checked.push("a commit".into());
    }
    let has_pools = status.budget.iter().any(|budget| !budget.pools.is_empty());
    if !status.gates.is_empty() {
        report
            .checked
            .push(counted(status.gates.len() as u64, "gate"));
    }
    if let Some(age_s) = outcome.oldest_answer_ms.map(|ms| ms as f64 / 1_000.0) {
        report.checked.push(format!(
            "the front-ends' last answers (at most {age_s:.1} s old)"
        ));
    }
    for node in &outcome.behind_balancer {
        report.skipped(&format!(
            "node {node} (it answers the leader, but not this machine)"
        ));
    }
    for it in &outcome.observers {
        let (region, gate) = (&it.region, &it.gate);
        report.skipped(&format!(
            "the limit of {region} ({gate} only observes; see preau status)"
        ));
    }
    match outcome.unheard_gates {
        None => report.skipped("whether users get in (no leader can tell)"),
        _ if !has_pools => {
            report.skipped("whether users get in (there is no budget; see preau apply)")
        }
        _ if status.gates.is_empty() && !outcome.observers.is_empty() => {}
        _ if status.gates.is_empty() => report.skipped("gates (none holds a lease)"),
        Some(0) => {
            let checks = [
                "admissions",
                "idle slots",
                "refused users",
                "the gates' own problems",
            ];
            report.checked.extend(checks.map(String::from));
        }
        Some(gates) => {
            report.checked.push("admissions".into());
            let gates = counted(gates, "gate");
            report.skipped(&format!("the problems of {gates} (no report has come)"));
        }
    }
    Some(status)
}

/// With 100 open sessions, front-ends see answers of the portal every few seconds.
const MANY_SESSIONS: u64 = 100;

/// Names the regions whose front-ends report no answers of the portal. It can slow down unnoticed.
fn unwatched_portals<'a>(pools: impl Iterator<Item = &'a Pool>) -> Option<String> {
    let regions = pools.flat_map(|pool| &pool.regions);
    let unwatched = regions.filter(|region| {
        let follows = region.portal.slots.is_none();
        follows && region.in_use >= MANY_SESSIONS && region.portal.answers == 0
    });
    let names: BTreeSet<&str> = unwatched.map(|region| region.name.as_str()).collect();
    let names: Vec<&str> = names.into_iter().collect();
    (!names.is_empty()).then(|| {
        format!(
            "the portals of {} (their front-ends report no answers; check portal_health_url)",
            names.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use api::v1;

    use super::*;
    use admin::output::pools::Pools;

    #[test]
    fn regions_with_users_and_an_unwatched_portal_are_named() {
        let region = |name: &str, in_use, answers, slots| v1::RegionStatus {
            name: name.into(),
            in_use,
            portal: Some(v1::PortalStatus {
                answers,
                settings: Some(v1::PortalSettings {
                    slots,
                    ..v1::PortalSettings::default()
                }),
                ..v1::PortalStatus::default()
            }),
            ..v1::RegionStatus::default()
        };
        let unwatched = |regions| {
            let pool = v1::Pool {
                regions,
                ..v1::Pool::default()
            };
            let response = v1::ListPoolsResponse {
                pools: vec![pool],
                ..v1::ListPoolsResponse::default()
            };
            unwatched_portals(Pools::from(response).pools.iter())
        };
        let watched = region("watched", 700, 9, None);
        let fixed = region("fixed", 700, 0, Some(1_000));
        let nearly_empty = region("nearly-empty", 7, 0, None);
        assert_eq!(unwatched(vec![watched, fixed, nearly_empty]), None);
        let both = vec![region("b", 700, 0, None), region("a", 700, 0, None)];
        let text = unwatched(both).unwrap_or_default();
        assert!(text.starts_with("the portals of a, b ("), "{text}");
    }
}
