//! The content of tokens, and the reasons to refuse one.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// Longest text that can be a token, in characters.
pub const MAX_TOKEN_CHARS: usize = 127;
/// How long a ticket or seat is valid, in seconds. Users who stay longer get new tokens as they poll. The cluster
/// remembers claims for the same time.
pub const TOKEN_LIFE_S: u32 = quota::limits::CLAIM_REMEMBER_S;
/// How long an invitation is valid, in seconds.
pub const INVITATION_LIFE_S: u32 = 120;
/// Largest difference between two front-ends' estimates of cluster time, in seconds.
pub(crate) const AHEAD_S: u32 = 600;

// First byte of each token: version 1 in the upper half, the kind in the lower half.
pub(super) const TICKET: u8 = 0x11;
pub(super) const SEAT: u8 = 0x12;
pub(super) const INVITATION: u8 = 0x13;
pub(super) const PASS: u8 = 0x14;

/// Kind of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A place in the queue.
    Ticket,
    /// A session.
    Seat,
    /// Permission to arrive.
    Invitation,
}

impl Kind {
    /// Returns the kind that a text claims to be, by its first byte; `None` if it can't be a token. This verifies no
    /// signature.
    pub fn of(text: &str) -> Option<Self> {
        let mut first = [0; 3];
        URL_SAFE_NO_PAD
            .decode_slice(text.get(..4)?, &mut first)
            .ok()?;
        match first[0] {
            TICKET => Some(Self::Ticket),
            SEAT => Some(Self::Seat),
            INVITATION => Some(Self::Invitation),
            _ => None,
        }
    }
}

/// Content of a ticket or seat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    /// Fingerprint of the front-end that issued it: see [`quota::issuer`].
    pub issuer: u32,
    /// The user's class, by its position in the pool's rules.
    pub class: u8,
    /// The user's arrival second.
    pub second: u32,
    /// Second of cluster time in which the token was issued.
    pub issued_s: u32,
    /// Random id of the user. The ticket and the seat have the same.
    pub id: u64,
    /// Start and limit of the session; `None` for a ticket.
    pub seat: Option<SeatTerm>,
}

impl Token {
    /// Returns the second in which the token expires: with its session, or after [`TOKEN_LIFE_S`].
    pub fn expires_s(&self) -> u32 {
        let life = self.issued_s.saturating_add(TOKEN_LIFE_S);
        let end = |seat: SeatTerm| Some(seat.start_s.saturating_add(seat.max_s?));
        self.seat.and_then(end).map_or(life, |end| end.min(life))
    }
}

/// Start and time limit of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SeatTerm {
    /// Second of cluster time in which the session began.
    pub start_s: u32,
    /// Longest duration in seconds; `None` without a limit.
    pub max_s: Option<u32>,
}

/// Reason why a front-end refuses a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenError {
    /// The text is not a token.
    Malformed,
    /// The front-end does not have the key with this id.
    UnknownKey(u8),
    /// The signature is invalid: the token was invented or changed.
    Forged,
    /// The token has expired.
    Expired,
    /// The token is for another pool.
    ForeignPool,
    /// The token is for another region.
    ForeignRegion,
    /// The session has ended, or the user left the queue or stopped polling.
    AlreadyUsed,
    /// The token was issued in the future, or the front-end does not know cluster time yet.
    NotYet,
}

impl fmt::Display for TokenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed => f.write_str("this is not a ticket or seat; queue again"),
            Self::UnknownKey(id) => write!(
                f,
                "the token is signed with key {id}, which is not in this front-end's key file"
            ),
            Self::Forged => f.write_str("the token's signature is invalid; queue again"),
            Self::Expired => f.write_str("the token has expired; queue again"),
            Self::ForeignPool => f.write_str("the token is for another pool; show it there"),
            Self::ForeignRegion => f.write_str("the token is for another region; show it there"),
            Self::AlreadyUsed => f.write_str("the token was used up; queue again"),
            Self::NotYet => f.write_str("the token is not valid yet; try again later"),
        }
    }
}

impl std::error::Error for TokenError {}
