//! Tokens that users show: tickets, seats, invitations and proofs that they took a pass. They are signed, so every front-end
//! of the region accepts them, and a front-end that dies takes none of them with it.
//!
//! A token is unpadded base64url of these fields, with big-endian numbers:
//!
//! | field | bytes | ticket | seat | invitation | pass |
//! | --- | --- | --- | --- | --- | --- |
//! | version and kind | 1 | yes | yes | yes | yes |
//! | id of the signing key | 1 | yes | yes | yes | yes |
//! | start of the SHA-256 of the pool's name | 4 | yes | yes | yes | yes |
//! | start of the SHA-256 of the region's name | 4 | yes | yes | yes | yes |
//! | issuer, see [`quota::issuer`] | 4 | yes | yes | | |
//! | class | 1 | yes | yes | | |
//! | arrival second | 4 | yes | yes | | |
//! | second of issue | 4 | yes | yes | yes | |
//! | id of the user | 8 | yes | yes | yes | |
//! | start of the session | 4 | | yes | | |
//! | time limit of the session in seconds, 0 for none | 4 | | yes | | |
//! | hash of the code | 8 | | | | yes |
//! | HMAC-SHA-256 of all of this | 32 | yes | yes | yes | yes |
//! | **characters in all** | | **84** | **95** | **72** | **67** |
//!
//! An invitation works like a SYN cookie: the front-end remembers nothing until the user comes back with it. A flood of
//! requests from clients that never come back costs no memory and no places in the queue.

mod key_ring;
mod scope;
#[cfg(test)]
mod tests;
mod token;

pub use key_ring::KeyRing;
pub use scope::{Scope, unverified_id};
pub(crate) use token::AHEAD_S;
pub use token::{
    INVITATION_LIFE_S, Kind, MAX_TOKEN_CHARS, SeatTerm, TOKEN_LIFE_S, Token, TokenError,
};
