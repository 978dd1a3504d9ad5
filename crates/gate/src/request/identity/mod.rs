//! Recognizes people by a JSON Web Token (RFC 7519) of the portal's login: an OpenID Connect ID token, or one that the
//! login signs with a secret that it shares with the gate. That gives each person one place, whichever device they
//! use, and the right priority class.

mod error;
mod forgery_limit;
mod ignored;
mod keys;
mod public_key;
#[cfg(test)]
mod test_login;
#[cfg(test)]
mod tests;
mod verifier;

pub use error::IdentityError;
pub use forgery_limit::LimitedIdentity;
pub use verifier::{Identity, Person};
