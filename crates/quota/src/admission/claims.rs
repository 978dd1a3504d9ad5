//! Claimed tokens: which front-end a ticket or seat belongs to.
//!
//! A token belongs to the front-end that issued it. Its user may come to another front-end, which then claims the
//! token. The cluster asks the owner, and the owner's release passes the token on. Nobody waits for an owner that has been
//! silent for ten seconds, because it may be dead: the claim is granted, and the owner learns of it when it reports again.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::index::LeaseId;
use crate::limits::{CLAIM_REMEMBER_S, MAX_CLAIMS, MAX_CLAIMS_PER_REPORT, SILENT_MS};
use crate::messages::queue_report::TokenClaim;
use crate::messages::reply::ClaimState;

/// If a claim was not repeated for this long, in seconds, another front-end can claim the token.
const FORGOTTEN_S: u32 = (SILENT_MS / 1_000) as u32;

/// The claimed tokens of a region.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    tokens: BTreeMap<u64, Token>,
    /// The tokens by the second in which they last changed hands.
    ages: BTreeSet<(u32, u64)>,
    /// Tokens that each lease has to release.
    asked: BTreeMap<LeaseId, BTreeSet<u64>>,
}

/// A token that was claimed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Token {
    /// When it last changed hands.
    pub since_s: u32,
    pub owner: Owner,
}

impl Token {
    /// Whether a state can have this token at that time.
    pub fn is_sound(&self, now_s: u32) -> bool {
        let has_owner = match &self.owner {
            Owner::Asked { leases, .. } | Owner::Silent { leases, .. } => !leases.is_empty(),
            Owner::Lease(_) | Owner::UsedUp => true,
        };
        has_owner && self.since_s <= now_s
    }
}

/// Who has a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Owner {
    /// The lease that claimed it.
    Lease(LeaseId),
    /// One of `leases`. Each of them must release the token before it goes to the claimer. There are several if their
    /// fingerprints as issuers are equal by chance, or if some are silent.
    Asked {
        leases: Vec<LeaseId>,
        claimer: LeaseId,
    },
    /// Nobody: the token is used up.
    UsedUp,
    /// The lease that got it without an answer from `leases`, mostly because they were silent. Each
    /// of these still has to learn that it has lost the token.
    Silent {
        leases: Vec<LeaseId>,
        claimer: LeaseId,
    },
}

impl Owner {
    /// Leases that have to release the token.
    fn asked(&self) -> &[LeaseId] {
        match self {
            Self::Asked { leases, .. } | Self::Silent { leases, .. } => leases,
            Self::Lease(_) | Self::UsedUp => &[],
        }
    }
}

/// Contact with the front-end that has a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Contact {
    /// The front-end reports.
    Reports,
    /// The front-end has not reported for a while. It may be dead or cut off.
    Silent,
    /// The lease has ended.
    Gone,
}

impl Claims {
    /// Claims a token for a front-end. `issuers` returns the leases that may have issued the token.
    pub fn claim(
        &mut self,
        claim: TokenClaim,
        claimer: LeaseId,
        now_s: u32,
        contact: impl Fn(LeaseId) -> Contact,
        issuers: impl FnOnce() -> Vec<LeaseId>,
    ) -> ClaimState {
        let id = claim.id;
        let known = self.tokens.get(&id);
        // A front-end repeats its claims until they are settled, unless it forgets them in a restart.
        let is_repeated =
            known.is_some_and(|token| now_s < token.since_s.saturating_add(FORGOTTEN_S));
        let owners = match known.map(|token| token.owner.clone()) {
            Some(Owner::UsedUp) => return ClaimState::Refused,
            Some(Owner::Lease(owner) | Owner::Silent { claimer: owner, .. })
                if owner == claimer =>
            {
                return ClaimState::Granted;
            }
            Some(Owner::Lease(owner)) => vec![owner],
            Some(Owner::Silent {
                mut leases,
                claimer: owner,
            }) => {
                leases.push(owner);
                leases
            }
            Some(Owner::Asked { claimer: other, .. })
                if other != claimer && is_repeated && contact(other) == Contact::Reports =>
            {
                return ClaimState::Pending;
            }
            Some(Owner::Asked { leases, .. }) => leases,
            None if self.is_full(now_s) => return ClaimState::TooMany,
            None => issuers(),
        };
        let leases: Vec<LeaseId> = owners
            .into_iter()
            .filter(|&lease| lease != claimer && contact(lease) != Contact::Gone)
            .collect();
        if leases.is_empty() {
            self.set_owner(id, now_s, Owner::Lease(claimer));
            return ClaimState::Granted;
        }
        if leases
            .iter()
            .all(|&lease| contact(lease) == Contact::Silent)
        {
            self.set_owner(id, now_s, Owner::Silent { leases, claimer });
            return ClaimState::Granted;
        }
        self.set_owner(id, now_s, Owner::Asked { leases, claimer });
        ClaimState::Pending
    }

    /// Claims a token that the front-end kept while its lease had ended. It may go on using the token, unless another
    /// front-end has it by now.
    pub fn claim_kept(
        &mut self,
        id: u64,
        claimer: LeaseId,
        now_s: u32,
        contact: impl Fn(LeaseId) -> Contact,
    ) -> ClaimState {
        let Some(token) = self.tokens.get(&id) else {
            // Nobody else has claimed it.
            return ClaimState::Granted;
        };
        let other = match token.owner {
            Owner::UsedUp => return ClaimState::Refused,
            Owner::Lease(other)
            | Owner::Asked { claimer: other, .. }
            | Owner::Silent { claimer: other, .. } => other,
        };
        if other == claimer {
            return ClaimState::Granted;
        }
        if contact(other) != Contact::Gone {
            return ClaimState::Refused;
        }
        self.set_owner(id, now_s, Owner::Lease(claimer));
        ClaimState::Granted
    }

    /// Ends the wait of a claim that [`Claims::claim_kept`] has granted. Otherwise the next claim
    /// would ask only the former owners, and not the front-end that has the user.
    pub fn record_kept(&mut self, id: u64, lease: LeaseId, now_s: u32) {
        let owner = self.tokens.get(&id).map(|token| token.owner.clone());
        if let Some(Owner::Asked { leases, claimer }) = owner
            && claimer == lease
        {
            self.set_owner(id, now_s, Owner::Silent { leases, claimer });
        }
    }

    /// Records that the owner releases a claimed token, or has used it up. Answers of other leases are ignored.
    pub fn answer(&mut self, id: u64, from: LeaseId, is_released: bool, now_s: u32) {
        let Some(owner) = self.tokens.get(&id).map(|token| &token.owner) else {
            return;
        };
        let (claimer, is_silent) = match owner {
            Owner::Asked { claimer, .. } => (*claimer, false),
            Owner::Silent { claimer, .. } => (*claimer, true),
            Owner::Lease(_) | Owner::UsedUp => return,
        };
        let mut leases = owner.asked().to_vec();
        if !leases.contains(&from) {
            return;
        }
        leases.retain(|&lease| lease != from);
        let owner = match is_silent {
            false if !is_released => Owner::UsedUp,
            _ if leases.is_empty() => Owner::Lease(claimer),
            false => Owner::Asked { leases, claimer },
            true => Owner::Silent { leases, claimer },
        };
        self.set_owner(id, now_s, owner);
    }

    /// Tokens that a lease has to release, up to the limit of one answer.
    pub fn asked_of(&self, lease: LeaseId) -> Vec<u64> {
        let ids = self.asked.get(&lease).into_iter().flatten().copied();
        ids.take(MAX_CLAIMS_PER_REPORT).collect()
    }

    /// All tokens, by id.
    pub fn tokens(&self) -> impl Iterator<Item = (u64, &Token)> {
        self.tokens.iter().map(|(&id, token)| (id, token))
    }

    pub fn set_owner(&mut self, id: u64, now_s: u32, owner: Owner) {
        self.forget(id);
        for &lease in owner.asked() {
            self.asked.entry(lease).or_default().insert(id);
        }
        self.ages.insert((now_s, id));
        let since_s = now_s;
        self.tokens.insert(id, Token { since_s, owner });
    }

    fn forget(&mut self, id: u64) {
        let Some(token) = self.tokens.remove(&id) else {
            return;
        };
        self.ages.remove(&(token.since_s, id));
        for lease in token.owner.asked() {
            if let Some(ids) = self.asked.get_mut(lease) {
                ids.remove(&id);
                if ids.is_empty() {
                    self.asked.remove(lease);
                }
            }
        }
    }

    /// Forgets tokens that are too old, and returns whether there is no room for another one.
    fn is_full(&mut self, now_s: u32) -> bool {
        while let Some(&(since_s, id)) = self.ages.first() {
            if now_s.saturating_sub(since_s) < CLAIM_REMEMBER_S {
                break;
            }
            self.forget(id);
        }
        self.tokens.len() >= MAX_CLAIMS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_token_stays_valid_unless_another_lease_has_it() {
        let (old, new, other, ended) = (LeaseId(1), LeaseId(2), LeaseId(3), LeaseId(4));
        let contact = |lease: LeaseId| match lease == old || lease == ended {
            true => Contact::Gone,
            false => Contact::Reports,
        };
        let mut claims = Claims::default();
        let asked = |claimer| Owner::Asked {
            leases: vec![old],
            claimer,
        };
        let owners = [
            (1, Owner::Lease(old), ClaimState::Granted),
            (2, Owner::Lease(new), ClaimState::Granted),
            (3, Owner::Lease(other), ClaimState::Refused),
            (4, Owner::Lease(ended), ClaimState::Granted),
            (5, asked(other), ClaimState::Refused),
            (6, asked(ended), ClaimState::Granted),
            (7, Owner::UsedUp, ClaimState::Refused),
        ];
        for (id, owner, _) in owners.clone() {
            claims.set_owner(id, 10, owner);
        }
        for (id, _, expected) in owners {
            let first = claims.claim_kept(id, new, 11, contact);
            let again = claims.claim_kept(id, new, 12, contact);
            assert_eq!((first, again), (expected, expected), "token {id}");
        }
        // Nobody has claimed token 8, so nothing has to be remembered of it.
        assert_eq!(claims.claim_kept(8, new, 11, contact), ClaimState::Granted);
        assert_eq!(claims.tokens().count(), 7);
        assert_eq!(claims.asked_of(old), [5]);
    }

    #[test]
    fn nobody_waits_for_a_claimer_that_has_forgotten_its_claim() {
        let [issuer, first, second] = [1, 2, 3].map(LeaseId);
        let claim = TokenClaim { id: 7, issuer: 9 };
        let mut claims = Claims::default();
        let mut claimed = |claimer, now_s, is_issuer_gone: bool| {
            let contact = |lease| match is_issuer_gone && lease == issuer {
                true => Contact::Gone,
                false => Contact::Reports,
            };
            claims.claim(claim, claimer, now_s, contact, || vec![issuer])
        };
        assert_eq!(claimed(first, 10, false), ClaimState::Pending);
        assert_eq!(claimed(first, 12, false), ClaimState::Pending);
        assert_eq!(claimed(second, 21, true), ClaimState::Pending);
        assert_eq!(claimed(second, 22, true), ClaimState::Granted);
    }

    #[test]
    fn nobody_waits_for_a_silent_owner_which_hears_of_it_later() {
        let [issuer, first, second] = [1, 2, 3].map(LeaseId);
        let claim = TokenClaim { id: 7, issuer: 9 };
        let mut claims = Claims::default();
        let claimed = |claims: &mut Claims, claimer, silent: &[LeaseId]| {
            let contact = |lease| match silent.contains(&lease) {
                true => Contact::Silent,
                false => Contact::Reports,
            };
            claims.claim(claim, claimer, 10, contact, || vec![issuer])
        };
        assert_eq!(claimed(&mut claims, first, &[]), ClaimState::Pending);
        assert_eq!(claimed(&mut claims, first, &[issuer]), ClaimState::Granted);
        assert_eq!(claimed(&mut claims, first, &[]), ClaimState::Granted);
        assert_eq!(claims.asked_of(issuer), [7]);

        // The user goes on to a third front-end, which has to ask the second one.
        assert_eq!(claimed(&mut claims, second, &[issuer]), ClaimState::Pending);
        assert_eq!(claims.asked_of(first), [7]);
        claims.answer(7, first, true, 11);
        assert_eq!(claimed(&mut claims, second, &[issuer]), ClaimState::Granted);

        // The issuer has used the token up meanwhile. It is too late to say so.
        claims.answer(7, issuer, false, 12);
        assert!(claims.asked_of(issuer).is_empty());
        assert_eq!(claimed(&mut claims, second, &[]), ClaimState::Granted);
    }
}
