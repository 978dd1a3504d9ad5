//! Reads a renewal and makes its answer, whichever call carries it.

use std::sync::{Arc, LazyLock};

use api::{status, v1};
use quota::{
    Command, Fence, GateReport, LeaseId, QueueGrant, RegionForecast, RenewFenced, RenewGate, Reply,
    Rules,
};
use tonic::Status;

use super::context::Context;
use crate::access::Caller;

/// The rules for a renewal that names no class.
static NO_RULES: LazyLock<Rules> = LazyLock::new(Rules::default);

/// A gate's addition to a renewal.
type GatePart = (GateReport, Option<Fence>);

/// The parts of a queue report that its answer depends on.
pub(super) struct Known {
    /// The rules by which the request was read.
    rules: Arc<Rules>,
    /// The front-end's revision of the rules and passes, and its forecast.
    revision: u64,
    forecast_s: u32,
}

impl Context {
    pub(super) async fn renew(
        &self,
        caller: &Caller,
        message: v1::RenewRequest,
        mut gate: Option<GatePart>,
    ) -> Result<v1::RenewResponse, Status> {
        let fence = gate.as_mut().and_then(|it| it.1.as_mut());
        let records = fence.map(|it| std::mem::take(&mut it.records));
        let (lease, seq) = (LeaseId(message.lease_id), message.seq);
        let (command, known) = self.read_renewal(message, gate).await?;
        let records = records.filter(|it| !it.is_empty() && self.rules_of(lease).is_some());
        let proposal = self.prepare(caller, command).await?;
        // This renewal may give a gate an heir, whose own answer must have that gate's last seats.
        if let Some(records) = records {
            self.relay.keep(lease, seq, records);
        }
        let renewed = self.answer_renewal(known, self.submit(caller, proposal).await?)?;
        let (grant, has_queue) = (renewed.grant.unwrap_or_default(), renewed.queue.is_some());
        self.diagnosis
            .holders
            .note(&grant, has_queue, caller.answer_age_ms);
        Ok(v1::RenewResponse {
            nodes: self.replica.members().voter_addresses(),
            ..renewed
        })
    }

    /// Messages name a class, and the log has its position in the rules. The position is fixed
    /// while any front-end reports a queue.
    pub(super) async fn read_renewal(
        &self,
        mut message: v1::RenewRequest,
        gate: Option<GatePart>,
    ) -> Result<(Command, Option<Known>), Status> {
        let (lease, Some(queue)) = (LeaseId(message.lease_id), &mut message.queue) else {
            return Ok((read(message, gate, &NO_RULES)?, None));
        };
        let mut rules = self.rules_of(lease);
        if rules.is_none() {
            // A new leader may have the lease in its log without having applied it.
            self.catch_up().await?;
            rules = self.rules_of(lease);
        }
        if rules.is_none() {
            // The state machine refuses an unknown lease. Its classes have no rules to go by.
            queue.waiting.clear();
            queue.counts.clear();
        }
        let known = Known {
            rules: rules.unwrap_or_default().0,
            revision: queue.rules_revision,
            forecast_s: queue.forecast_s,
        };
        Ok((read(message, gate, &known.rules)?, Some(known)))
    }

    pub(super) fn answer_renewal(
        &self,
        known: Option<Known>,
        reply: Reply,
    ) -> Result<v1::RenewResponse, Status> {
        let Some(known) = known else {
            return Ok(v1::RenewResponse {
                grant: Some(api::grant(reply)?),
                ..v1::RenewResponse::default()
            });
        };
        let Reply::QueueGrant(granted) = reply else {
            return Err(api::seq_reused());
        };
        let lease = granted.grant.lease;
        let (rules, revision) = self
            .rules_of(lease)
            .unwrap_or((known.rules, granted.rules_revision));
        let passes = (revision != known.revision)
            .then(|| self.replica.with_state(|state| state.lease_passes(lease)));
        let granted = QueueGrant {
            forecast: self.forecast(lease, known.forecast_s),
            ..*granted
        };
        Ok(v1::RenewResponse {
            pace_us: self.pace_us(lease),
            ..api::queue_grant(granted, &rules, revision, passes.as_deref())
        })
    }

    /// Returns a lease's part of its region's rate.
    fn pace_us(&self, lease: LeaseId) -> Option<u64> {
        let pace = self.replica.with_state(|state| state.pace(lease))?;
        Some(u64::try_from(pace.as_micros()).unwrap_or(u64::MAX))
    }

    /// Returns the newest forecast of the waits in a lease's region, unless its front-end knows it.
    fn forecast(&self, lease: LeaseId, known_s: u32) -> Option<Arc<RegionForecast>> {
        self.replica.with_state(|state| {
            let (pool, region) = state.lease_place(lease)?;
            let forecast = self.replica.forecasts().of(pool);
            // If the pool has forgotten how long sessions last, an empty forecast replaces the old.
            let waits = forecast.region(region).cloned().unwrap_or_default();
            (waits.made_s != known_s).then_some(waits)
        })
    }

    fn rules_of(&self, lease: LeaseId) -> Option<(Arc<Rules>, u64)> {
        self.replica.with_state(|state| {
            let (rules, revision) = state.lease_rules(lease)?;
            Some((Arc::clone(rules), revision))
        })
    }
}

fn read(
    message: v1::RenewRequest,
    gate: Option<GatePart>,
    rules: &Rules,
) -> Result<Command, Status> {
    let renew = api::renew(message, rules).map_err(|refusal| status::refused(&refusal))?;
    let Some((gate, fence)) = gate else {
        return Ok(Command::Renew(renew));
    };
    let renewal = RenewGate { renew, gate };
    Ok(match fence {
        Some(fence) => Command::RenewFenced(Box::new(RenewFenced::new(renewal, fence))),
        None => Command::RenewGate(Box::new(renewal)),
    })
}
