//! Users of other gates: honours their seats, and takes them over when their gate is lost.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use quota::{KEPT_BY_CLAIMER, ListedGate};

use super::messages::Row;
use super::peers::Contact;
use super::{Gates, SavedGates};
use crate::queue::admission::ms;
use crate::queue::slab::State;
use crate::queue::{ForeignToken, MAX_USERS, Queue, Session, UserState};
use crate::tokens::{TOKEN_LIFE_S, Token};

/// Users in each of the two generations of [`TakenOver`].
const GENERATION: usize = 1 << 20;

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

/// Users who came from other gates. Their old tokens give no second place.
#[derive(Debug, Default)]
pub struct TakenOver {
    newer: BTreeSet<u64>,
    older: BTreeSet<u64>,
    since_s: u32,
}

impl TakenOver {
    fn note(&mut self, id: u64, now_s: u32) {
        if self.newer.len() >= GENERATION || now_s.saturating_sub(self.since_s) >= TOKEN_LIFE_S {
            (self.older, self.since_s) = (std::mem::take(&mut self.newer), now_s);
        }
        self.newer.insert(id);
    }

    fn contains(&self, id: u64) -> bool {
        self.newer.contains(&id) || self.older.contains(&id)
    }

    pub fn remove(&mut self, id: u64) {
        self.newer.remove(&id);
        self.older.remove(&id);
    }
}

impl Gates {
    /// Notes that these gates may honour seats that this one inherits, until a time.
    fn doubt(&mut self, now: Duration, readers: &[u32], until: Duration) {
        for issuer in readers {
            if self.peers.get(issuer).is_some_and(|peer| !peer.has_stopped) {
                let reader = self.readers.all.entry(*issuer).or_default();
                reader.expire(now);
                reader.expires_ms = reader.expires_ms.max(ms(until));
                reader.in_doubt_until_ms = reader.in_doubt_until_ms.max(ms(until));
            }
        }
    }
}

impl Queue {
    /// Returns the gate that has the user of a token. `own` is this gate's issuer.
    pub(crate) fn owner(&mut self, now: Duration, token: &Token, own: u32) -> Owner {
        let id = token.id;
        if self.is_seated(id) || self.gates.peers.is_empty() {
            return Owner::Here;
        }
        if let Some((issuer, _)) = self.gates.copies.honoured(now, id) {
            return Owner::Copy(issuer);
        }
        if self.find(id).is_some() {
            return Owner::Here;
        }
        let gates = &self.gates;
        let is_reachable =
            |issuer: &u32| gates.peers.get(issuer).is_some_and(|it| it.is_reachable());
        if let Some(issuer) = gates.copies.issuers_of(id).find(is_reachable) {
            return Owner::Gate(issuer);
        }
        if token.issuer == own {
            return match self.gave_up(id) || self.may_be_resumed(id, token.issued_s) {
                true if self.gates.is_retiring => Owner::Lost,
                true => Owner::Moved,
                false => Owner::Here,
            };
        }
        match self.gates.contact(now, token.issuer, self.cut_off) {
            Contact::Reachable => Owner::Gate(token.issuer),
            _ if self.knows(id) => Owner::Here,
            Contact::Lost | Contact::Uncertain | Contact::ByClaim => Owner::Lost,
        }
    }

    /// Whether this gate has a user, or had them last.
    pub(crate) fn knows(&self, id: u64) -> bool {
        self.find(id).is_some() || self.gates.taken_over.contains(id) && !self.gates.is_retiring
    }

    /// Whether this gate keeps slots for users from before its restart.
    pub(crate) fn awaits_seats(&self) -> bool {
        self.resumed.awaited() > 0 && !self.gates.is_retiring
    }

    /// Whether a user is in, here or at a gate whose seats this one honours.
    pub(crate) fn is_let_in(&self, now: Duration, id: u64) -> bool {
        self.is_seated(id) || self.gates.copies.honoured(now, id).is_some()
    }

    /// Returns the seats of other gates that this one honours, and that have such an id.
    pub(in crate::queue) fn copied_within(
        &self,
        now: Duration,
        ids: RangeInclusive<u64>,
    ) -> impl Iterator<Item = ForeignToken> {
        let copies = &self.gates.copies;
        let seats = copies.ids_within(ids);
        let seats = seats.filter_map(move |id| copies.honoured(now, id));
        seats.map(|(issuer, row)| token_of(&row, issuer))
    }

    /// Returns for how long this gate may honour a seat of another one.
    pub(in crate::queue) fn copy_lasts(&self, now: Duration, id: u64) -> Duration {
        Duration::from_millis(self.gates.copies.until_ms(id).saturating_sub(ms(now)))
    }

    /// Lets in a user who has a seat at another gate. Returns the content of their token.
    pub(crate) fn honour(
        &mut self,
        now: Duration,
        id: u64,
        is_activity: bool,
    ) -> Option<(ForeignToken, Session)> {
        let (issuer, row) = self.gates.copies.honoured(now, id)?;
        let now_s = self.clock.second(now).filter(|_| !self.is_seated(id))?;
        if is_activity {
            self.pass_on_activity(now, id, issuer);
        }
        let warned_s = now_s.saturating_add(self.session_rules.warning_s);
        let session = Session {
            start_s: row.start_s,
            ends_s: row.ends_s,
            notice: row.ends_s.is_some_and(|ends_s| ends_s <= warned_s),
        };
        Some((token_of(&row, issuer), session))
    }

    /// Notes a request for the gate that needs to know: the seat's issuer if sessions can become
    /// idle, or the gate at which the user of a lost issuer queues. That may be this one.
    fn pass_on_activity(&mut self, now: Duration, id: u64, issuer: u32) {
        let gate = match self.needs_new_slot(now, issuer) {
            true => self.gates.home(id),
            false if self.session_rules.idle_s.is_some() => Some(issuer),
            false => return,
        };
        match gate.and_then(|gate| self.gates.peers.get_mut(&gate)) {
            Some(peer) => drop(peer.active.insert(id)),
            None => self.note_activity(now, id),
        }
    }

    /// Whether an issuer is lost without an heir, so that its seats will expire.
    fn needs_new_slot(&mut self, now: Duration, issuer: u32) -> bool {
        let peer = self.gates.peers.get(&issuer);
        peer.is_some_and(|peer| !peer.has_stopped && !peer.is_retiring)
            && self.gates.contact(now, issuer, self.cut_off) == Contact::Lost
    }

    /// Takes note of a request that a gate has let through by its copy. If the seat is one of a
    /// lost gate, the user queues for a slot here while the copy still lets them in.
    pub(super) fn note_activity(&mut self, now: Duration, id: u64) {
        if self.find(id).is_none()
            && let Some((issuer, row)) = self.gates.copies.honoured(now, id)
            && self.needs_new_slot(now, issuer)
        {
            self.take_over(now, token_of(&row, issuer));
        }
        if self.find(id).is_some() {
            self.poll(now, id);
        }
    }

    /// Ends a session of another gate, and tells all gates. Returns whether there was one.
    pub(in crate::queue) fn leave_copies(&mut self, now: Duration, id: u64) -> bool {
        let Some((issuer, _)) = self.gates.copies.honoured(now, id) else {
            return false;
        };
        self.gates.copies.remove(id);
        for (&gate, peer) in &mut self.gates.peers {
            peer.left.insert(id);
            peer.ended.extend((gate == issuer).then_some(id));
        }
        true
    }

    /// Stops keeping a slot for a user from before the restart, who has logged out meanwhile.
    pub(super) fn await_no_longer(&mut self, now: Duration, id: u64) {
        let is_unseated = !self.is_seated(id) && self.resumed.may_include(id);
        if is_unseated && self.take_awaited() {
            // A gate that has yet to hear of the logout may still honour the seat.
            self.gates.unexplained += 1;
            self.resumed.note_left(id, 0);
            self.gates
                .taken_over
                .note(id, self.clock.second(now).unwrap_or(0));
        }
    }

    /// Answers a user of another front-end without the cluster; `None` if it takes a claim.
    pub(in crate::queue) fn claim_as_gate(
        &mut self,
        now: Duration,
        token: ForeignToken,
    ) -> Option<UserState> {
        let gates = &mut self.gates;
        gates.address.as_ref()?;
        let contact = match token.issuer {
            _ if gates.is_retiring => return Some(UserState::Checking),
            _ if gates.taken_over.contains(token.id) => return Some(UserState::Gone),
            issuer if issuer == KEPT_BY_CLAIMER || issuer == gates.issuer => Contact::Lost,
            issuer => gates.contact(now, issuer, self.cut_off),
        };
        match contact {
            Contact::Reachable | Contact::Uncertain => Some(UserState::Checking),
            Contact::Lost if !gates.uses_claims() => Some(match self.take_over(now, token) {
                true => self.poll(now, token.id),
                false => UserState::Checking,
            }),
            Contact::Lost | Contact::ByClaim => None,
        }
    }

    /// Adds a user of a lost gate, by their arrival second. Returns whether the queue has them.
    pub(crate) fn take_over(&mut self, now: Duration, token: ForeignToken) -> bool {
        if self.find(token.id).is_some() {
            return true;
        }
        let Some(at) = self.add_foreign(now, token) else {
            return false;
        };
        if let Some(peer) = self.gates.peers.get_mut(&token.issuer) {
            peer.taken.insert(token.id);
        }
        // The last process may have inherited the seat from a gate that is no longer listed.
        let is_own_seat = !self.gates.peers.contains_key(&token.issuer) && token.start_s.is_some();
        if is_own_seat {
            self.resumed.note_returned(token.id);
            self.seat_returned_now(now);
        }
        self.gates.is_urgent |= self.users[at].state == State::Waiting && token.start_s.is_some();
        self.update_open(now);
        self.call_waiting(now);
        true
    }

    fn add_foreign(&mut self, now: Duration, token: ForeignToken) -> Option<u32> {
        let has_room = !self.stopping && self.users.len() < MAX_USERS;
        let now_s = self.clock.second(now).filter(|_| has_room)?;
        self.gates.taken_over.note(token.id, now_s);
        Some(self.enqueue_foreign(token, now_s, now_s))
    }

    /// Turns a slot that waits for a user from before the restart into one in use.
    fn take_awaited(&mut self) -> bool {
        let is_taken = self.resumed.take_slot();
        self.seats.add(is_taken.into());
        self.open_own_slots();
        is_taken
    }

    /// Takes over the slots and sessions of a gate that has stopped.
    pub(super) fn inherit(&mut self, now: Duration, from: &ListedGate) {
        // The copies of its seats run on other clocks.
        let left_ms = from.expires_in_ms.min(u32::MAX.into());
        let left_ms = left_ms + (left_ms - self.gates.less_drift(left_ms));
        let until = now + Duration::from_millis(left_ms);
        self.gates.doubt(now, &from.readers, until);
        self.gates.unexplained += self.seats.add(from.slots);
        self.gates.is_urgent = true;
        let copy = self.gates.copies.0.remove(&from.issuer).unwrap_or_default();
        for row in copy.rows(now, 0) {
            self.restore(now, &row);
        }
    }

    /// Continues an inherited session, on one of the inherited slots.
    pub(super) fn restore(&mut self, now: Duration, row: &Row) {
        let gates = &self.gates;
        let is_serving = |issuer| gates.peers.get(&issuer).is_some_and(|it| it.is_serving());
        let has_moved = gates.copies.issuers_of(row.id).any(is_serving);
        let has_left = self.find(row.id).is_none() && gates.taken_over.contains(row.id);
        if has_moved || has_left || gates.unexplained + self.resumed.awaited() == 0 {
            return;
        }
        let at = self.find(row.id);
        let at = at.or_else(|| self.add_foreign(now, token_of(row, KEPT_BY_CLAIMER)));
        let Some(at) = at.filter(|&at| self.users[at].state == State::Waiting) else {
            return;
        };
        if !self.take_awaited() {
            self.gates.unexplained -= 1;
        }
        self.users[at].start = self.users[at].start.min(row.start_s);
        self.seat_on_counted_slot(at, self.clock.second(now).unwrap_or(0));
        if mutation::on("inherit-unchecked") {
            return;
        }
        for reader in self.gates.readers.all.values_mut() {
            if ms(now) < reader.in_doubt_until_ms {
                reader.lend(row.id, reader.in_doubt_until_ms);
            }
        }
    }

    /// Goes on as the gate that an earlier process was. Call this after [`Queue::resume`].
    pub(crate) fn resume_gate(&mut self, now: Duration, saved: SavedGates) {
        let gates = &mut self.gates;
        let Some((lease, directory)) = saved.known else {
            return;
        };
        (gates.now, gates.drift_ppm) = (now, saved.drift_ppm);
        for &issuer in &saved.readers {
            gates.readers.all.entry(issuer).or_default();
        }
        gates.list(now, lease, directory);
        gates.is_all_gates &= gates.address.is_some();
        if self.slots == 0 || saved.readers.is_empty() {
            return;
        }
        // After a loss of the cluster's data, a reader may be running without being listed.
        for (issuer, reader) in &mut gates.readers.all {
            (reader.expires_ms, reader.in_doubt_until_ms) = (ms(self.deadline), ms(self.deadline));
            if let Some(peer) = gates.peers.get_mut(issuer) {
                peer.own_from = Some(0);
            }
        }
        // Sessions may have begun on the idle slots since the file was written.
        let idle = self.slots.saturating_sub(self.resumed.awaited());
        gates.unexplained = self.seats.add(idle);
    }

    /// Lets users who still wait for a new slot here stay with their gate, which is back.
    pub(super) fn give_back_unseated(&mut self, now: Duration, issuer: u32) {
        let peer = self.gates.peers.get(&issuer);
        let taken = peer
            .filter(|peer| peer.is_serving())
            .map(|peer| &peer.taken);
        let is_unseated = |id: &u64| !self.is_seated(*id);
        let is_listed = |id: &u64| self.gates.copies.honoured(now, *id).is_some();
        let first = taken.into_iter().flatten().take(super::messages::MAX_ROWS);
        let back: Vec<u64> = first
            .copied()
            .filter(is_unseated)
            .filter(is_listed)
            .collect();
        for id in back {
            self.hand_over(id);
            if let Some(peer) = self.gates.peers.get_mut(&issuer) {
                peer.taken.remove(&id);
            }
        }
    }

    /// Stops taking users, and gives up those without a session. Returns them for other gates.
    pub(crate) fn retire(&mut self) -> Vec<ForeignToken> {
        self.gates.is_retiring = true;
        self.stop();
        let users = self.users.indices().map(|at| self.users[at]);
        let waiting = users.filter(|user| user.state != State::Seated && !user.is_loan);
        let waiting = waiting.map(|user| ForeignToken::of(&user, self.gates.issuer));
        let waiting: Vec<_> = waiting.collect();
        for user in &waiting {
            self.hand_over(user.id);
        }
        waiting
    }
}

fn token_of(row: &Row, issuer: u32) -> ForeignToken {
    ForeignToken {
        id: row.id,
        issuer,
        class: row.class,
        second: row.second,
        start_s: Some(row.start_s),
    }
}
