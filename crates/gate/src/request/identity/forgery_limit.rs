//! Limits how many forged identity tokens the gate verifies, because computing a signature costs time.

use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use axum::http::HeaderMap;
use jsonwebtoken::errors::ErrorKind;

use super::error::IdentityError;
use super::ignored::IgnoredTokens;
use super::verifier::{Identity, Person};
use crate::config::{IdentityConfig, RateLimits};
use crate::rate_limits::AddressLimiter;

/// Maximum number of valid tokens that the gate remembers, each by 8 bytes.
const VALID_TOKENS: usize = 1 << 16;

/// Verifies identity tokens, until too many forged ones come from an address or network. After that, the gate
/// accepts from there only tokens that were valid lately.
#[derive(Debug)]
pub struct LimitedIdentity {
    /// Tokens that gave no identity or no class.
    pub ignored: IgnoredTokens,
    identity: Identity,
    forged: AddressLimiter,
    valid: ValidTokens,
    started: Instant,
}

/// Hashes of tokens that were valid lately. Each token has one cell, where another token can replace it.
#[derive(Debug)]
struct ValidTokens {
    hasher: RandomState,
    cells: Box<[AtomicU64]>,
}

impl ValidTokens {
    fn new() -> Self {
        Self {
            hasher: RandomState::new(),
            cells: (0..VALID_TOKENS).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    fn cell(&self, token: &str) -> (&AtomicU64, u64) {
        let hash = self.hasher.hash_one(token);
        (&self.cells[hash as usize % VALID_TOKENS], hash)
    }

    fn contains(&self, token: &str) -> bool {
        let (cell, hash) = self.cell(token);
        cell.load(Ordering::Relaxed) == hash
    }

    fn insert(&self, token: &str) {
        let (cell, hash) = self.cell(token);
        cell.store(hash, Ordering::Relaxed);
    }
}

impl LimitedIdentity {
    /// Reads the keys that the settings name. Forged tokens have the same rate limits as requests without a valid
    /// token.
    ///
    /// # Errors
    /// If the file can't be read or contains no usable key.
    pub fn new(config: &IdentityConfig, rates: &RateLimits) -> Result<Self, IdentityError> {
        Ok(Self {
            identity: Identity::new(config)?,
            forged: AddressLimiter::new(rates),
            ignored: IgnoredTokens::default(),
            valid: ValidTokens::new(),
            started: Instant::now(),
        })
    }

    /// Reads the keys again.
    ///
    /// # Errors
    /// As [`LimitedIdentity::new`]. The gate continues with the keys that it has.
    pub fn refresh(&self) -> Result<(), IdentityError> {
        self.identity.refresh()
    }

    /// Names the first key that the gate can't use, if there is one.
    pub fn warning(&self) -> Option<String> {
        self.identity.warnings().into_iter().next()
    }

    /// Returns the person in a request's identity token; `None` without a token.
    ///
    /// # Errors
    /// If the token is invalid, or if too many forged ones came from the same address or network.
    pub fn person(
        &self,
        address: Option<IpAddr>,
        headers: &HeaderMap,
    ) -> Result<Option<Person>, IdentityError> {
        let person = self
            .identity
            .first_valid(headers, |token| self.verify(address, token));
        match &person {
            Ok(Some(person)) if person.lacks_class_claim => self.ignored.count("no-class-claim"),
            Ok(_) => {}
            Err(error) => self.ignored.count(error.reason()),
        }
        person
    }

    fn verify(&self, address: Option<IpAddr>, token: &str) -> Result<Person, IdentityError> {
        let now = self.started.elapsed();
        let is_limited = address.is_some_and(|address| !self.forged.has_room(address, now));
        if is_limited && !self.valid.contains(token) {
            return Err(IdentityError::TooMany);
        }
        let person = self.identity.verify(token);
        match (&person, address) {
            (Ok(_), _) => self.valid.insert(token),
            // Honest people also show tokens that have expired or that a new key has signed. Only a wrong signature
            // counts.
            (Err(IdentityError::Token(why)), Some(address))
                if *why.kind() == ErrorKind::InvalidSignature =>
            {
                // This succeeds, because `has_room` was true.
                let _ = self.forged.acquire(address, now);
            }
            _ => {}
        }
        person
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_login::{Login, bearer, claims, encoded};
    use super::*;
    use serde_json::json;

    #[test]
    fn forged_tokens_are_rate_limited_and_known_people_still_recognized() {
        let login = Login::new();
        let rates = RateLimits {
            address_per_s: 1,
            address_burst: 3,
            ..RateLimits::default()
        };
        let identity = LimitedIdentity::new(&login.config(), &rates).unwrap();
        let from = |address: &str, token: &str| {
            identity.person(Some(address.parse().unwrap()), &bearer(token))
        };
        let good = login.token(Some("ec"), &claims(json!({})));
        let (signed, _) = good.rsplit_once('.').unwrap();
        let forged = format!("{signed}.{}", encoded(&[0; 64]));
        let expired = login.token(Some("ec"), &claims(json!({ "exp": 1 })));
        let by_unknown_key = login.token(Some("new"), &claims(json!({})));
        for _ in 0..20 {
            assert!(from("192.0.2.7", &good).is_ok());
            for honest in [&expired, &by_unknown_key] {
                let refused = from("192.0.2.7", honest).unwrap_err();
                assert!(!matches!(refused, IdentityError::TooMany));
            }
        }
        let verified = (0..20).filter(|_| match from("192.0.2.7", &forged) {
            Err(IdentityError::TooMany) => false,
            refused => refused.is_err(),
        });
        // Three in a burst, and one for each second that the test takes.
        assert!((3..=6).contains(&verified.count()));
        assert!(matches!(
            from("192.0.2.7", &forged),
            Err(IdentityError::TooMany)
        ));
        assert!(from("192.0.2.8", &good).is_ok());
        assert!(from("192.0.2.7", &good).is_ok());
        let newcomer = login.token(Some("ec"), &claims(json!({ "sub": "newcomer" })));
        assert!(matches!(
            from("192.0.2.7", &newcomer),
            Err(IdentityError::TooMany)
        ));
    }
}
