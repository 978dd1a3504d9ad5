//! Converts queues, rules and modes. Messages refer to a class by name; [`quota`] uses its
//! position in the rules.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use quota::limits::{MAX_BUCKETS, MAX_CLAIMS_PER_REPORT, MAX_CLASSES};
use quota::{
    Bucket, ClaimState, ClassCount, ClassMode, ExpectedEntry, LeaseId, Mode, PassStatus,
    PortalAnswers, QueueGrant, QueueReport, Reclaim, Refusal, RegionForecast, Renew, Rules,
    SessionRules, Step, TokenClaim,
};

use crate::class::class;
use crate::names::class_name;
use crate::pass;
use crate::status::invalid;
use crate::v1;

/// Converts a renewal for a pool with these rules.
///
/// # Errors
/// If the rules don't have a reported class, or the queue exceeds a limit.
pub fn renew(message: v1::RenewRequest, rules: &Rules) -> Result<Renew, Refusal> {
    let queue = message.queue.map(|queue| queue_report(queue, rules));
    Ok(Renew {
        lease: LeaseId(message.lease_id),
        seq: message.seq,
        kept: message.kept,
        wanted: message.wanted,
        queue: queue.transpose()?,
    })
}

fn queue_report(message: v1::QueueReport, rules: &Rules) -> Result<QueueReport, Refusal> {
    let portal = message.portal.unwrap_or_default();
    Ok(QueueReport {
        in_use: message.in_use,
        waiting: waiting(&message.waiting, rules)?,
        complete_before_s: message.complete_before_s,
        counts: counts(&message.counts, rules)?,
        passes: pass::counts(&message.passes)?,
        reserve: message.reserve,
        claims: claims(&message)?,
        released: message.released,
        refused: message.refused,
        portal: PortalAnswers {
            answers: portal.answers,
            slow: portal.slow,
        },
    })
}

fn waiting(reported: &[v1::WaitingClass], rules: &Rules) -> Result<Vec<Bucket>, Refusal> {
    let given: usize = reported.iter().map(|class| class.buckets.len()).sum();
    if given > MAX_BUCKETS {
        let expected = format!("at most {MAX_BUCKETS} in all");
        return Err(invalid(
            "queue.waiting",
            format!("{given} buckets"),
            expected,
        ));
    }
    let mut classes = BTreeMap::new();
    for (i, waiting) in reported.iter().enumerate() {
        let field = |name: &str| format!("queue.waiting[{i}].{name}");
        let class = class_index(&field("class"), &waiting.class, rules)?;
        let mut buckets: Vec<Bucket> = Vec::with_capacity(waiting.buckets.len());
        for (j, bucket) in waiting.buckets.iter().enumerate() {
            let users = u32::try_from(bucket.users).ok();
            let Some(users) = users.filter(|&users| users > 0) else {
                return Err(invalid(
                    &field(&format!("buckets[{j}].users")),
                    bucket.users,
                    format!("1 to {}", u32::MAX),
                ));
            };
            if let Some(before) = buckets.last().filter(|b| b.second >= bucket.second) {
                return Err(invalid(
                    &field(&format!("buckets[{j}].second")),
                    bucket.second,
                    format!("above {}, which is before it", before.second),
                ));
            }
            buckets.push(Bucket {
                class,
                second: bucket.second,
                users,
            });
        }
        if classes.insert(class, buckets).is_some() {
            let given = format!("{:?} twice", waiting.class);
            return Err(invalid(&field("class"), given, "each class once"));
        }
    }
    Ok(classes.into_values().flatten().collect())
}

/// Finds the position of a class in the rules.
fn class_index(field: &str, name: &str, rules: &Rules) -> Result<u8, Refusal> {
    let class = rules.classes.iter().position(|class| class.name == name);
    class
        .and_then(|class| u8::try_from(class).ok())
        .ok_or_else(|| {
            let names: Vec<_> = rules.classes.iter().map(|class| &class.name).collect();
            let expected = format!("a class of the pool's rules: {names:?}");
            invalid(field, format!("{name:?}"), expected)
        })
}

fn counts(reported: &[v1::ClassCount], rules: &Rules) -> Result<Vec<ClassCount>, Refusal> {
    let mut counts = Vec::with_capacity(reported.len().min(MAX_CLASSES));
    for (i, count) in reported.iter().enumerate() {
        let field = format!("queue.counts[{i}].class");
        let class = class_index(&field, &count.class, rules)?;
        if counts.iter().any(|known: &ClassCount| known.class == class) {
            let given = format!("{:?} twice", count.class);
            return Err(invalid(&field, given, "each class once"));
        }
        counts.push(ClassCount {
            class,
            arrived: count.arrived,
            admitted: count.admitted,
            abandoned: count.abandoned,
            ended: count.ended.clone(),
        });
    }
    counts.sort_by_key(|count| count.class);
    Ok(counts)
}

fn claims(message: &v1::QueueReport) -> Result<Vec<TokenClaim>, Refusal> {
    let v1::QueueReport {
        claims,
        released,
        refused,
        ..
    } = message;
    let given = claims.len() + released.len() + refused.len();
    if given > MAX_CLAIMS_PER_REPORT {
        let given = format!("{given} with released and refused");
        let expected = format!("at most {MAX_CLAIMS_PER_REPORT} together");
        return Err(invalid("queue.claims", given, expected));
    }
    let claim = |claim: &v1::Claim| TokenClaim {
        id: claim.id,
        issuer: claim.issuer,
    };
    Ok(claims.iter().map(claim).collect())
}

/// Converts the reply to a renewal with a queue. If the holder knows another revision of the rules and passes, `passes` are
/// given, and the message has both.
pub fn queue_grant(
    grant: QueueGrant,
    rules: &Rules,
    rules_revision: u64,
    passes: Option<&[PassStatus]>,
) -> v1::RenewResponse {
    let name = |class| class_name(rules, class);
    let admissions = grant.admissions.into_iter().map(|admission| v1::Admission {
        class: name(admission.class),
        users: admission.users.into(),
        step: Some(admission.step.into()),
    });
    let claims = grant.claims.into_iter().map(|(id, state)| v1::ClaimStatus {
        id,
        state: v1::ClaimState::from(state).into(),
    });
    let queue = v1::QueueGrant {
        admissions: admissions.collect(),
        walk_in: grant.walk_in.steps().map(Into::into).collect(),
        mode: v1::Mode::from(grant.mode).into(),
        reason: grant.reason,
        class_modes: class_modes(grant.class_modes, rules),
        shorten: grant.shorten,
        others_wait: grant.others_wait,
        reserve: grant.reserve,
        cluster_time_ms: grant.now_ms,
        closed_s: grant.closed_s,
        rules_revision,
        rules: passes.map(|_| rules.into()),
        passes: passes.into_iter().flatten().map(Into::into).collect(),
        forecast: grant
            .forecast
            .map(|forecast| region_forecast(&forecast, rules)),
        claims: claims.collect(),
        claimed: grant.claimed,
        slow_ms: grant.slow_ms,
    };
    v1::RenewResponse {
        grant: Some(grant.grant.into()),
        queue: Some(queue),
        ..v1::RenewResponse::default()
    }
}

fn region_forecast(forecast: &RegionForecast, rules: &Rules) -> v1::Forecast {
    let classes = forecast.classes.iter().map(|class| v1::ClassForecast {
        class: class_name(rules, class.class),
        entries: class.entries.iter().copied().map(Into::into).collect(),
    });
    v1::Forecast {
        made_s: forecast.made_s,
        classes: classes.collect(),
    }
}

impl From<ExpectedEntry> for v1::ExpectedEntry {
    fn from(entry: ExpectedEntry) -> Self {
        Self {
            arrived_s: entry.arrived_s,
            enters_p50_s: entry.p50_s,
            enters_p90_s: entry.p90_s,
        }
    }
}

impl From<v1::ExpectedEntry> for ExpectedEntry {
    fn from(entry: v1::ExpectedEntry) -> Self {
        Self {
            arrived_s: entry.arrived_s,
            p50_s: entry.enters_p50_s,
            p90_s: entry.enters_p90_s,
        }
    }
}

impl From<Step> for v1::ScheduleStep {
    fn from(Step { at_ms, before_s }: Step) -> Self {
        Self { at_ms, before_s }
    }
}

impl From<v1::ScheduleStep> for Step {
    fn from(v1::ScheduleStep { at_ms, before_s }: v1::ScheduleStep) -> Self {
        Self { at_ms, before_s }
    }
}

impl From<ClaimState> for v1::ClaimState {
    fn from(state: ClaimState) -> Self {
        match state {
            ClaimState::Pending => Self::Pending,
            ClaimState::Granted => Self::Granted,
            ClaimState::Refused => Self::Refused,
            ClaimState::TooMany => Self::TooMany,
        }
    }
}

/// Converts the modes of classes. `rules` are those of their pool.
pub(crate) fn class_modes(modes: Vec<ClassMode>, rules: &Rules) -> Vec<v1::ClassMode> {
    let modes = modes.into_iter().map(|mode| v1::ClassMode {
        class: class_name(rules, mode.class),
        mode: v1::Mode::from(mode.mode).into(),
        reason: mode.reason,
        closed_s: mode.closed_s,
    });
    modes.collect()
}

impl From<Mode> for v1::Mode {
    fn from(mode: Mode) -> Self {
        match mode {
            Mode::Open => Self::Open,
            Mode::Paused => Self::Paused,
            Mode::Draining => Self::Draining,
            Mode::Frozen => Self::Frozen,
            Mode::Closed => Self::Closed,
        }
    }
}

/// Converts a mode. `field` is its path for error messages.
pub(crate) fn mode(field: &str, mode: i32) -> Result<Mode, Refusal> {
    match v1::Mode::try_from(mode) {
        Ok(v1::Mode::Open) => Ok(Mode::Open),
        Ok(v1::Mode::Paused) => Ok(Mode::Paused),
        Ok(v1::Mode::Draining) => Ok(Mode::Draining),
        Ok(v1::Mode::Frozen) => Ok(Mode::Frozen),
        Ok(v1::Mode::Closed) => Ok(Mode::Closed),
        Ok(v1::Mode::Unspecified) | Err(_) => Err(invalid(
            field,
            mode,
            "open (1), paused (2), draining (3), frozen (4) or closed (5)",
        )),
    }
}

impl From<&Rules> for v1::Rules {
    fn from(rules: &Rules) -> Self {
        let reclaim = match rules.reclaim {
            Reclaim::Wait => v1::Reclaim::Wait,
            Reclaim::Shorten => v1::Reclaim::Shorten,
        };
        Self {
            classes: rules.classes.iter().map(Into::into).collect(),
            priority_after_s: Some(rules.priority_after_s),
            session: Some(rules.session.into()),
            reclaim: reclaim.into(),
            reclaim_after_s: rules.reclaim_after_s,
            proof_of_work: rules.proof_of_work,
        }
    }
}

/// Converts a pool's rules. `field` is their path for error messages.
pub(crate) fn rules(field: &str, rules: v1::Rules) -> Result<Rules, Refusal> {
    let reclaim = match v1::Reclaim::try_from(rules.reclaim) {
        Ok(v1::Reclaim::Unspecified | v1::Reclaim::Wait) => Reclaim::Wait,
        Ok(v1::Reclaim::Shorten) => Reclaim::Shorten,
        Err(_) => {
            let expected = "wait (1) or shorten (2)";
            return Err(invalid(
                &format!("{field}.reclaim"),
                rules.reclaim,
                expected,
            ));
        }
    };
    let session = rules.session.unwrap_or_default();
    let classes = rules.classes.into_iter().enumerate();
    let classes = classes.map(|(i, it)| class(&format!("{field}.classes[{i}]"), it));
    Ok(Rules {
        classes: classes.collect::<Result<_, Refusal>>()?,
        priority_after_s: rules
            .priority_after_s
            .unwrap_or(quota::limits::DEFAULT_PRIORITY_AFTER_S),
        session: session.into(),
        reclaim,
        reclaim_after_s: rules.reclaim_after_s,
        proof_of_work: rules.proof_of_work,
    })
}

impl From<v1::SessionRules> for SessionRules {
    fn from(session: v1::SessionRules) -> Self {
        Self {
            max_s: session.max_s,
            idle_s: session.idle_s,
            when_waiting_s: session.when_waiting_s,
            warning_s: session.warning_s,
            min_s: session.min_s,
        }
    }
}

impl From<SessionRules> for v1::SessionRules {
    fn from(session: SessionRules) -> Self {
        Self {
            max_s: session.max_s,
            idle_s: session.idle_s,
            when_waiting_s: session.when_waiting_s,
            warning_s: session.warning_s,
            min_s: session.min_s,
        }
    }
}
