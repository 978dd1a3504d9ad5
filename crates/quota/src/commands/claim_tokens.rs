//! Decides the claims of a front-end for tokens that others issued, and records its answers to the claims of others.

use crate::admission::claims::Contact;
use crate::index::{LeaseId, LeaseIndex};
use crate::leases::lease::Phase;
use crate::limits::SILENT_MS;
use crate::messages::queue_report::{KEPT_BY_CLAIMER, QueueReport};
use crate::messages::reply::ClaimState;
use crate::state::State;

impl State {
    pub(crate) fn claim_tokens(
        &mut self,
        index: LeaseIndex,
        queue: &QueueReport,
    ) -> Vec<(u64, ClaimState)> {
        let (now_s, version) = (self.now.second(), self.version());
        let leases = &self.leases;
        let lease = &leases[index];
        let region = &mut self.pools[lease.pool].regions[lease.region];
        for &token in &queue.released {
            region.claims.answer(token, lease.id, true, now_s);
        }
        for &token in &queue.refused {
            region.claims.answer(token, lease.id, false, now_s);
        }
        let now = self.now;
        let contact = |lease: LeaseId| {
            let found = leases.find(lease).ok().map(|index| &leases[index]);
            let Some(found) = found.filter(|lease| lease.phase != Phase::Ended) else {
                return Contact::Gone;
            };
            let reported_at = found.queue.as_ref().map(|queue| queue.reported_at);
            match reported_at.is_some_and(|at| at.plus_ms(SILENT_MS) <= now) {
                true => Contact::Silent,
                false => Contact::Reports,
            }
        };
        let claims = queue.claims.iter().map(|claim| {
            let issuers = || {
                let first = (claim.issuer, LeaseIndex(0));
                let last = (claim.issuer, LeaseIndex(u32::MAX));
                let issuers = region.issuers.range(first..=last);
                let mut ids: Vec<LeaseId> = issuers.map(|&(_, index)| leases[index].id).collect();
                ids.sort_unstable();
                ids
            };
            let state = if claim.issuer == KEPT_BY_CLAIMER {
                let state = region.claims.claim_kept(claim.id, lease.id, now_s, contact);
                if version >= 5 {
                    region.claims.record_kept(claim.id, lease.id, now_s);
                }
                state
            } else {
                region
                    .claims
                    .claim(*claim, lease.id, now_s, contact, issuers)
            };
            (claim.id, state)
        });
        claims.collect()
    }
}
