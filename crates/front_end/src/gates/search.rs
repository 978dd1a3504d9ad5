//! Finds the gate that has a user.

use std::time::Duration;

use super::peers::Contact;
use super::{Gate, PULL_TIMEOUT};
use crate::queue::ms;
use crate::tokens::Token;

/// The gate that has a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// This gate has the user, or is the one to say what has become of them.
    Here,
    /// Another gate has the user, and this one honours their seat.
    Copy(u32),
    /// Another gate has the user, and answers.
    Gate(u32),
    /// The token's issuer is lost. Any gate may have taken the user over.
    Lost,
    /// This gate issued the token, but another one may have taken the user over since.
    Moved,
}

/// The gate to ask about a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Target {
    /// `None` for this one.
    pub gate: Option<u32>,
    /// Whether it must answer by itself. Otherwise it may know that the user has moved on.
    pub is_final: bool,
}

impl Target {
    /// A gate that must answer by itself.
    pub fn surely(gate: Option<u32>) -> Self {
        let is_final = true;
        Self { gate, is_final }
    }
}

/// A question to all other gates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Query {
    /// Has the gate taken over the user with this id, or a copy of their seat?
    Knows(u64),
    /// Does the gate keep slots for users from before its restart?
    AwaitsSeats,
}

/// A search that needs the answers of the other gates.
#[derive(Debug, Clone, Copy)]
pub struct Search {
    /// The question for them.
    pub query: Query,
    token: Token,
    owner: Owner,
}

/// The next step on the way to a user's gate.
#[derive(Debug, Clone, Copy)]
pub enum Route {
    /// Ask this gate about the user.
    Found(Target),
    /// Ask all gates, and pass the first that agrees to [`Gate::search_on`].
    Ask(Search),
}

impl Gate {
    /// Begins to look for the gate of a token's user. `own` is this gate's issuer.
    pub fn route(&mut self, now: Duration, token: &Token, own: u32) -> Route {
        match self.owner(now, token, own) {
            Owner::Here => Route::Found(Target::surely(None)),
            Owner::Copy(gate) | Owner::Gate(gate) => Route::Found(Target {
                gate: Some(gate),
                is_final: false,
            }),
            owner @ (Owner::Lost | Owner::Moved) => Route::Ask(Search {
                query: Query::Knows(token.id),
                token: *token,
                owner,
            }),
        }
    }

    /// Goes on with a search. The seat of a lost gate goes to a gate that has restarted, because
    /// its earlier process may have inherited the seat's slot.
    pub fn search_on(&self, search: Search, agreed: Option<u32>) -> Route {
        let found = |gate| Route::Found(Target::surely(gate));
        if agreed.is_some() || search.owner == Owner::Moved {
            return found(agreed);
        }
        match search.query {
            Query::Knows(_) if search.token.seat.is_some() => match self.awaits_seats() {
                true => found(None),
                false => Route::Ask(Search {
                    query: Query::AwaitsSeats,
                    ..search
                }),
            },
            Query::Knows(_) | Query::AwaitsSeats => found(self.home(search.token.id)),
        }
    }

    /// Returns the time on another gate's clock at the latest, in milliseconds.
    pub fn clock_ms_of(&self, now: Duration, gate: u32) -> Option<u64> {
        let peer = self.peers.get(&gate)?;
        peer.clock_ms?
            .checked_add(ms(now.saturating_sub(peer.pulled?)))
    }

    /// Whether to answer another gate's question about a user. When a cut heals, TCP delivers
    /// questions whose sender has given up. No user would learn of the places that they make.
    pub fn takes_question(&self, now: Duration, sent_ms: Option<u64>) -> bool {
        let is_fresh = |sent_ms| ms(now).saturating_sub(sent_ms) < ms(PULL_TIMEOUT);
        self.joining.is_none() && sent_ms.is_none_or(is_fresh)
    }

    /// Answers the question of another gate.
    pub fn agrees(&self, now: Duration, query: Query) -> bool {
        match query {
            Query::Knows(id) => {
                self.knows(id) || self.is_let_in(now, id) || self.queue.awaits_work(id)
            }
            Query::AwaitsSeats => self.awaits_seats(),
        }
    }

    /// Returns the gate that has the user of a token. `own` is this gate's issuer.
    pub fn owner(&mut self, now: Duration, token: &Token, own: u32) -> Owner {
        let id = token.id;
        if self.queue.is_seated(id) || self.peers.is_empty() {
            return Owner::Here;
        }
        if let Some((issuer, _)) = self.copies.honoured(now, id) {
            return Owner::Copy(issuer);
        }
        if self.queue.users.find(id).is_some() {
            return Owner::Here;
        }
        let is_reachable =
            |issuer: &u32| self.peers.get(issuer).is_some_and(|it| it.is_reachable());
        if let Some(issuer) = self.copies.issuers_of(id).find(is_reachable) {
            return Owner::Gate(issuer);
        }
        if token.issuer == own {
            return match self.gave_up(id) || self.queue.may_be_resumed(id, token.issued_s) {
                true if self.is_retiring => Owner::Lost,
                true => Owner::Moved,
                false => Owner::Here,
            };
        }
        match self.contact(now, token.issuer) {
            Contact::Reachable => Owner::Gate(token.issuer),
            _ if self.knows(id) => Owner::Here,
            Contact::Lost | Contact::Uncertain | Contact::ByClaim => Owner::Lost,
        }
    }

    /// Whether this gate has a user, had them last, or knows of their logout.
    pub fn knows(&self, id: u64) -> bool {
        self.queue.users.find(id).is_some() || self.queue.claims.is_spent(id) && !self.is_retiring
    }

    /// Whether this gate keeps slots for users from before its restart.
    pub fn awaits_seats(&self) -> bool {
        self.queue.resumed.awaited() > 0 && !self.is_retiring
    }
}
