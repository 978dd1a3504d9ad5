//! Invitations that users have redeemed lately. Two tabs of a browser may redeem the same one at the same moment: they
//! belong to one user, who gets one place.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use client::QueueAnswer;
use client::queue::NoEntry;
use client::tokens::{INVITATION_LIFE_S, TokenError};

/// Maximum number of invitations that the gate remembers. If more are redeemed before they expire, the gate forgets the
/// oldest. Redeeming one of those again is worth no more than a new invitation.
const MAX_REDEEMED: usize = 1 << 16;

/// Invitations that users have redeemed lately, and the tokens that they got for them.
#[derive(Debug, Default)]
pub struct RedeemedInvitations {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    tokens: HashMap<u64, String>,
    /// When each invitation was redeemed, the oldest first.
    order: VecDeque<(Instant, u64)>,
}

impl RedeemedInvitations {
    /// Redeems an invitation: calls `arrive` the first time, and `poll` with the token that the user got from then on.
    ///
    /// # Errors
    /// Those of `arrive`.
    pub fn redeem(
        &self,
        invitation: u64,
        arrive: impl FnOnce() -> Result<QueueAnswer, NoEntry>,
        poll: impl FnOnce(&str) -> Result<QueueAnswer, TokenError>,
    ) -> Result<QueueAnswer, NoEntry> {
        // The lock is held during `arrive`, which takes microseconds, so that no invitation gets two places.
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.forget_old(Instant::now());
        if let Some(answer) = inner
            .tokens
            .get(&invitation)
            .and_then(|token| poll(token).ok())
        {
            return Ok(answer);
        }
        let answer = arrive()?;
        if let QueueAnswer::Seated { seat: token, .. } | QueueAnswer::Waiting { ticket: token, .. } =
            &answer
            && inner.tokens.insert(invitation, token.clone()).is_none()
        {
            inner.order.push_back((Instant::now(), invitation));
        }
        Ok(answer)
    }

    /// Returns the token that a user got for an invitation.
    pub fn token(&self, invitation: u64) -> Option<String> {
        let inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.tokens.get(&invitation).cloned()
    }
}

impl Inner {
    fn forget_old(&mut self, now: Instant) {
        let life = Duration::from_secs(INVITATION_LIFE_S.into());
        while let Some(&(at, id)) = self.order.front()
            && (self.order.len() >= MAX_REDEEMED || now.duration_since(at) > life)
        {
            self.order.pop_front();
            self.tokens.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::queue::Place;

    fn waiting(ticket: &str) -> QueueAnswer {
        QueueAnswer::Waiting {
            ticket: ticket.into(),
            place: Place::default(),
        }
    }

    #[test]
    fn invitation_gets_one_place_however_often_it_is_redeemed() {
        let invitations = RedeemedInvitations::default();
        let first = invitations.redeem(1, || Ok(waiting("a")), |_| unreachable!());
        assert_eq!(first, Ok(waiting("a")));
        assert_eq!(invitations.token(1).as_deref(), Some("a"));
        assert_eq!(invitations.token(2), None);
        let again = invitations.redeem(1, || unreachable!(), |token| Ok(waiting(token)));
        assert_eq!(again, Ok(waiting("a")));
        let other = invitations.redeem(2, || Ok(waiting("b")), |_| unreachable!());
        assert_eq!(other, Ok(waiting("b")));
    }

    #[test]
    fn invitation_can_be_redeemed_again_if_the_queue_was_full_or_the_place_is_gone() {
        let invitations = RedeemedInvitations::default();
        let refused = invitations.redeem(1, || Err(NoEntry::Full), |_| unreachable!());
        assert_eq!(refused, Err(NoEntry::Full));
        assert!(
            invitations
                .redeem(1, || Ok(waiting("a")), |_| unreachable!())
                .is_ok()
        );
        let gone = |_: &str| Err(TokenError::AlreadyUsed);
        assert_eq!(
            invitations.redeem(1, || Ok(waiting("b")), gone),
            Ok(waiting("b"))
        );
    }

    #[test]
    fn oldest_redeemed_invitations_are_forgotten_first() {
        let invitations = RedeemedInvitations::default();
        for id in 0..MAX_REDEEMED as u64 + 10 {
            assert!(
                invitations
                    .redeem(id, || Ok(waiting("a")), |_| unreachable!())
                    .is_ok()
            );
        }
        let inner = invitations.inner.lock().unwrap();
        assert_eq!(
            (inner.tokens.len(), inner.order.len()),
            (MAX_REDEEMED, MAX_REDEEMED)
        );
    }
}
