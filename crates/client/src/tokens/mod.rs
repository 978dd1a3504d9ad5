//! Tokens that users show: tickets, seats, invitations and proofs that they took a pass.
//!
//! [`front_end::tokens`] has their format. This module adds what needs files or random bytes.

pub mod keys;
mod pass_code;
pub(crate) mod seal;

pub use front_end::tokens::{
    INVITATION_LIFE_S, Kind, MAX_TOKEN_CHARS, Scope, SeatTerm, TOKEN_LIFE_S, Token, TokenError,
    unverified_id,
};
pub use pass_code::PassCode;
pub use seal::ReplyKey;
