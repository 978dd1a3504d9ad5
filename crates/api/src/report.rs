//! Converts `Report` into `Renew` with a queue, and the answer back.

use quota::limits::MAX_SLOTS;
use quota::{ClassView, QueueView, Refusal, Rules, Step};

use crate::names::class_name;
use crate::status::invalid;
use crate::v1;

/// Returns the renewal that a report stands for.
///
/// # Errors
/// If `spare` is out of range. The renewal's own checks cover the other fields.
pub fn renewal(report: v1::ReportRequest) -> Result<v1::RenewRequest, Refusal> {
    if report.spare > MAX_SLOTS {
        return Err(invalid("spare", report.spare, format!("0 to {MAX_SLOTS}")));
    }
    let buckets = report.waiting.iter().flat_map(|class| &class.buckets);
    let slots = buckets
        .map(|it| it.users)
        .chain([report.in_use, report.spare]);
    Ok(v1::RenewRequest {
        lease_id: report.lease_id,
        seq: report.seq,
        kept: report.kept,
        wanted: slots.fold(0, u64::saturating_add).min(MAX_SLOTS),
        queue: Some(v1::QueueReport {
            in_use: report.in_use,
            waiting: report.waiting,
            complete_before_s: report.exact_until_s,
            reserve: report.floor,
            claims: report.claims,
            released: report.released,
            refused: report.refused,
            rules_revision: report.rules_revision,
            ..v1::QueueReport::default()
        }),
    })
}

/// Returns the answer to a report. `waiting` names the classes that wait at its holder.
pub fn answer(
    renewed: v1::RenewResponse,
    region: Option<(&QueueView, &Rules)>,
    waiting: &[String],
) -> v1::ReportResponse {
    let queue = renewed.queue.unwrap_or_default();
    let (open, turns_ms) = opening(&queue);
    let flows = region
        .iter()
        .flat_map(|(region, rules)| region.classes.iter().map(|class| flow(class, rules)));
    v1::ReportResponse {
        grant: renewed.grant,
        open,
        turns_ms,
        mode: queue.mode,
        reason: queue.reason,
        admissions: queue.admissions.into_iter().map(admission).collect(),
        shorten: queue.shorten,
        others_wait: queue.others_wait,
        floor: queue.reserve,
        cluster_time_ms: queue.cluster_time_ms,
        closed_s: queue.closed_s,
        opened_s: region.and_then(|(region, _)| region.opened_s),
        rules_revision: queue.rules_revision,
        rules: queue.rules.map(rules),
        flows: flows.filter(|it| waiting.contains(&it.class)).collect(),
        claims: queue.claims,
        asked: queue.claimed,
    }
}

/// Returns whether all arrivals may walk in, and when that changes. The holder knows no modes of
/// classes, so only admissions can keep a closed class out.
fn opening(queue: &v1::QueueGrant) -> (bool, u64) {
    let is_open =
        |step: &v1::ScheduleStep| step.before_s == Step::EVERYONE && queue.class_modes.is_empty();
    let past = queue
        .walk_in
        .partition_point(|step| step.at_ms <= queue.cluster_time_ms);
    let (past, ahead) = queue.walk_in.split_at(past);
    let open = past.last().is_some_and(is_open);
    let turn = ahead.iter().find(|step| is_open(step) != open);
    (open, turn.map_or(0, |step| step.at_ms))
}

fn admission(admission: v1::Admission) -> v1::ReportAdmission {
    let step = admission.step.unwrap_or_default();
    v1::ReportAdmission {
        class: admission.class,
        users: admission.users,
        until_s: step.before_s.saturating_sub(1),
        at_ms: step.at_ms,
    }
}

fn flow(class: &ClassView, rules: &Rules) -> v1::Flow {
    let low_rate = class.wait.and_then(|wait| {
        let users_milli = class.rate.saturating_mul(wait.p50_s.into());
        users_milli.checked_div(wait.p90_s.into())
    });
    v1::Flow {
        class: class_name(rules, class.class),
        waiting: class.waiting,
        rate_milli: class.rate,
        low_rate_milli: low_rate.unwrap_or(class.rate),
    }
}

fn rules(rules: v1::Rules) -> v1::ReportRules {
    let classes = rules.classes.into_iter().map(|class| v1::ReportClass {
        first: class.priority() == v1::ClassPriority::First,
        name: class.name,
        weight: class.weight,
    });
    v1::ReportRules {
        classes: classes.collect(),
        overtake_s: rules.priority_after_s,
        session: rules.session,
        reclaim: rules.reclaim,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: u32 = Step::EVERYONE;

    fn at_second_one(steps: &[(u64, u32)]) -> v1::QueueGrant {
        let step = |&(at_ms, before_s)| v1::ScheduleStep { at_ms, before_s };
        v1::QueueGrant {
            walk_in: steps.iter().map(step).collect(),
            cluster_time_ms: 1_000,
            ..v1::QueueGrant::default()
        }
    }

    #[test]
    fn region_is_open_only_while_all_arrivals_may_walk_in() {
        for (steps, expected) in [
            (&[][..], (false, 0)),
            (&[(0, ALL)], (true, 0)),
            (&[(0, ALL), (2_500, 0)], (true, 2_500)),
            (&[(0, ALL), (1_000, 0)], (false, 0)),
            (&[(990, 7), (1_010, 8), (1_030, ALL)], (false, 1_030)),
        ] {
            assert_eq!(opening(&at_second_one(steps)), expected, "{steps:?}");
        }
        let mut queue = at_second_one(&[(0, ALL)]);
        queue.class_modes.push(v1::ClassMode::default());
        assert_eq!(opening(&queue), (false, 0));
    }
}
