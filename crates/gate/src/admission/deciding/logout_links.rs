//! Lets a logout reach a full portal although its address could also open a page.
//!
//! Real links add a token to the parameter that the rule names. The gate can't verify it, and with
//! a wrong one the portal may show the page. Therefore only a few such requests pass.

use client::tokens::{TokenError, unverified_id};

use crate::admission::Admission;
use crate::rate_limits::RateLimiter;
use crate::request::{PortalRequest, User};

/// Requests of one place or session: at once, and the seconds until there is one more.
const OF_USER: (u32, u32) = (3, 600);
/// The same for an address, which may be a whole school's. Ended sessions don't count here.
const OF_ADDRESS: (u32, u32) = (30, 10);

/// The limiters count per second, so each gets a slower clock.
#[derive(Debug)]
pub struct LogoutLinks {
    users: RateLimiter,
    addresses: RateLimiter,
}

impl Default for LogoutLinks {
    fn default() -> Self {
        Self {
            users: RateLimiter::new(1, OF_USER.0),
            addresses: RateLimiter::new(1, OF_ADDRESS.0),
        }
    }
}

impl Admission {
    /// Makes a request that a `logout` rule matches need no slot, if its user may be logged in.
    pub fn allow_logout(&self, user: &User, wanted: &mut PortalRequest, has_portal_cookie: bool) {
        let seat = self.front_end.get().zip(self.last_seat(user));
        let was_in =
            seat.is_some_and(|(it, seat)| matches!(it.id(&seat), Ok(_) | Err(TokenError::Expired)));
        let (limits, now) = (&self.logout_links, self.started.elapsed());
        let id = user.tokens.first().and_then(|it| unverified_id(it));
        wanted.is_logout_page = (was_in || has_portal_cookie && wanted.is_read)
            && id.is_none_or(|id| limits.users.acquire(id, now / OF_USER.1).is_ok())
            && (was_in
                || limits
                    .addresses
                    .acquire(user.address, now / OF_ADDRESS.1)
                    .is_ok());
        wanted.hides_page = !was_in && self.observer.is_none();
    }
}
