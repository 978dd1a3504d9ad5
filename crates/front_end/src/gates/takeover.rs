//! Users of other gates: honours their seats, and takes them over when their gate is lost.

use std::ops::RangeInclusive;
use std::time::Duration;

use quota::{KEPT_BY_CLAIMER, ListedGate};

use super::messages::Row;
use super::peers::{Contact, Peer, SILENT};
use super::{Gate, SavedGates};
use crate::queue::slab::{NONE, State};
use crate::queue::{ForeignToken, MAX_USERS, Session, UserState, ms};

impl Gate {
    /// Notes that these gates may honour seats that this one inherits, until a time.
    fn doubt(&mut self, now: Duration, readers: &[u32], until: Duration) {
        for issuer in readers {
            if self.peers.get(issuer).is_some_and(|peer| !peer.has_stopped) {
                let reader = self.queue.readers.all.entry(*issuer).or_default();
                reader.expire(now);
                reader.expires_ms = reader.expires_ms.max(ms(until));
                reader.in_doubt_until_ms = reader.in_doubt_until_ms.max(ms(until));
            }
        }
    }

    /// Whether a user is in, here or at a gate whose seats this one honours.
    pub fn is_let_in(&self, now: Duration, id: u64) -> bool {
        let has_seat = self.queue.is_seated(id) || self.copies.honoured(now, id).is_some();
        has_seat && !self.queue.is_lapsed(now)
    }

    /// Returns this gate's issuer, and all users whom it would let through.
    pub fn let_in(&self, now: Duration) -> (u32, Vec<u64>) {
        let own = self
            .queue
            .users
            .sessions_within(..)
            .map(|at| self.queue.users[at].id);
        let all = own.chain(self.copies.ids_within(0..=u64::MAX));
        (
            self.issuer,
            all.filter(|&id| self.is_let_in(now, id)).collect(),
        )
    }

    /// Returns the seats of other gates that this one honours, and that have such an id.
    pub(super) fn copied_within(
        &self,
        now: Duration,
        ids: RangeInclusive<u64>,
    ) -> impl Iterator<Item = ForeignToken> {
        let copies = &self.copies;
        let seats = copies.ids_within(ids);
        let seats = seats.filter_map(move |id| copies.honoured(now, id));
        seats.map(|(issuer, row)| token_of(&row, issuer))
    }

    /// Returns for how long this gate may honour a seat of another one.
    pub(super) fn copy_lasts(&self, now: Duration, id: u64) -> Duration {
        Duration::from_millis(self.copies.until_ms(id).saturating_sub(ms(now)))
    }

    /// Lets in a user who has a seat at another gate. Returns the content of their token.
    pub fn honour(
        &mut self,
        now: Duration,
        id: u64,
        is_activity: bool,
    ) -> Option<(ForeignToken, Session)> {
        let (issuer, row) = self.copies.honoured(now, id)?;
        let now_s = self
            .queue
            .clock
            .second(now)
            .filter(|_| !self.queue.is_seated(id) && !self.queue.is_lapsed(now))?;
        if is_activity {
            self.pass_on_activity(now, id, issuer);
        }
        let (limits, limit_s) = (&self.queue.limits, row.ends_s.unwrap_or(NONE));
        let session = limits.describe(row.start_s, limit_s, row.stay(), now_s);
        Some((token_of(&row, issuer), session))
    }

    /// Notes a request for the gate that needs to know: the seat's issuer, or the gate at which
    /// the user of a lost issuer queues. That may be this one.
    fn pass_on_activity(&mut self, now: Duration, id: u64, issuer: u32) {
        let gate = match self.needs_new_slot(now, issuer) {
            true => self.home(id),
            false => Some(issuer),
        };
        match gate.and_then(|gate| self.peers.get_mut(&gate)) {
            Some(peer) => drop(peer.active.insert(id)),
            None => self.note_activity(now, id),
        }
    }

    /// Whether an issuer is lost without an heir, so that its seats will expire.
    fn needs_new_slot(&mut self, now: Duration, issuer: u32) -> bool {
        let peer = self.peers.get(&issuer);
        peer.is_some_and(|peer| !peer.has_stopped && !peer.is_retiring)
            && self.contact(now, issuer) == Contact::Lost
    }

    /// Takes note of a request that a gate has let through by its copy. If the seat is one of a
    /// lost gate, the user queues for a slot here while the copy still lets them in.
    pub(super) fn note_activity(&mut self, now: Duration, id: u64) {
        if self.queue.users.find(id).is_none()
            && let Some((issuer, row)) = self.copies.honoured(now, id)
            && self.needs_new_slot(now, issuer)
        {
            self.take_over(now, token_of(&row, issuer));
            if let Some(at) = self.queue.users.find(id) {
                self.queue.set_stay(at, row.stay());
            }
        }
        if self.queue.users.find(id).is_some() {
            self.queue.poll(now, id);
        }
    }

    /// Stops keeping a slot for a user from before the restart, who has logged out meanwhile.
    pub(super) fn await_no_longer(&mut self, id: u64) {
        let is_unseated = !self.queue.is_seated(id) && self.queue.resumed.may_include(id);
        if is_unseated && self.take_awaited() {
            // A gate that has yet to hear of the logout may still honour the seat.
            self.queue.readers.unexplained += 1;
            self.queue.resumed.note_left(id, 0);
            self.queue.claims.note_logout(id);
        }
    }

    /// Answers a user of another front-end without the cluster; `None` if it takes a claim.
    pub(super) fn claim_as_gate(
        &mut self,
        now: Duration,
        token: ForeignToken,
    ) -> Option<UserState> {
        self.address.as_ref()?;
        let contact = match token.issuer {
            _ if self.is_retiring => return Some(UserState::Checking),
            _ if self.queue.claims.is_spent(token.id) => return Some(UserState::Gone),
            issuer if issuer == KEPT_BY_CLAIMER || issuer == self.issuer => Contact::Lost,
            issuer => self.contact(now, issuer),
        };
        match contact {
            Contact::Reachable | Contact::Uncertain => Some(UserState::Checking),
            Contact::Lost if self.copies.0.values().any(|it| it.is_logging_out(token.id)) => {
                Some(UserState::Gone)
            }
            Contact::Lost if self.queue.claims.ran_out.contains(token.id) => {
                self.queue.allow_late_submissions(now, token.id);
                Some(UserState::Gone)
            }
            Contact::Lost if self.may_be_at_unmet_gate(now, token) => Some(UserState::Checking),
            Contact::Lost if self.queue.claims.is_among_gates => {
                Some(match self.take_over(now, token) {
                    true => self.queue.poll(now, token.id),
                    false => UserState::Checking,
                })
            }
            Contact::Lost | Contact::ByClaim => None,
        }
    }

    /// Whether a gate that starts along with this one may have a seat in its lease file.
    fn may_be_at_unmet_gate(&self, now: Duration, token: ForeignToken) -> bool {
        let is_unmet = |(issuer, peer): (u32, &Peer)| {
            let has_copy = self.copies.0.get(&issuer).is_some_and(|it| it.is_complete);
            !has_copy && !peer.is_joining && now < peer.listed + SILENT
        };
        token.start_s.is_some() && token.issuer != KEPT_BY_CLAIMER && self.peers().any(is_unmet)
    }

    /// Adds a user of a lost gate, by their arrival second. Returns whether the queue has them.
    pub fn take_over(&mut self, now: Duration, token: ForeignToken) -> bool {
        if self.queue.users.find(token.id).is_some() {
            return true;
        }
        let Some(at) = self.add_taken(now, token) else {
            return false;
        };
        // The last process may have inherited the seat from a gate that is no longer listed.
        let has_stopped = self
            .peers
            .get(&token.issuer)
            .is_none_or(|it| it.has_stopped);
        let is_own_seat = has_stopped && token.start_s.is_some();
        if is_own_seat {
            self.queue.resumed.note_returned(token.id);
            self.queue.seat_returned_now(now);
        }
        self.is_urgent |= self.queue.users[at].state == State::Waiting && token.start_s.is_some();
        self.queue.calls.update(self.queue.clock.time(now));
        self.queue.call_waiting(now);
        true
    }

    /// Adds a user unless they are here, and tells their last gate with the next pull.
    pub(super) fn add_taken(&mut self, now: Duration, token: ForeignToken) -> Option<u32> {
        let at = self.queue.users.find(token.id);
        let at = at.or_else(|| self.add_foreign(now, token))?;
        if let Some(peer) = self.peers.get_mut(&token.issuer) {
            peer.taken.insert(token.id);
        }
        Some(at)
    }

    fn add_foreign(&mut self, now: Duration, token: ForeignToken) -> Option<u32> {
        let has_room = !self.queue.stopping && self.queue.users.len() < MAX_USERS;
        let now_s = self.queue.clock.second(now).filter(|_| has_room)?;
        self.queue.claims.taken_over.note(token.id, now_s);
        Some(self.queue.enqueue_foreign(token, now_s, now_s))
    }

    /// Turns a slot that waits for a user from before the restart into one in use.
    pub(super) fn take_awaited(&mut self) -> bool {
        let is_taken = self.queue.resumed.take_slot();
        self.queue.slots.seats.add(is_taken.into());
        self.queue
            .slots
            .open_if_cut_off(self.queue.resumed.awaited());
        is_taken
    }

    /// Takes over the slots and sessions of a gate that has stopped.
    pub(super) fn inherit(&mut self, now: Duration, from: &ListedGate) {
        // The copies of its seats run on other clocks.
        let left_ms = from.expires_in_ms.min(u32::MAX.into());
        let left_ms = left_ms + (left_ms - self.less_drift(left_ms));
        let until = now + Duration::from_millis(left_ms);
        self.doubt(now, &from.readers, until);
        self.is_urgent = true;
        self.queue.unsettled.note_all();
        let copy = self.copies.0.remove(&from.issuer);
        // A gate that has restarted may have no copy. The users then bring their seats themselves.
        let is_known = copy.as_ref().is_some_and(|copy| copy.is_complete);
        if is_known || !self.queue.await_seats(now, from.slots) {
            self.queue.readers.unexplained += self.queue.slots.seats.add(from.slots);
        }
        // The slots may also carry seats that the gate inherited while it was cut from this one.
        let mut orphans = self.copies.issuers(now);
        orphans.retain(|issuer| !self.peers.contains_key(issuer));
        let orphans = Vec::from_iter(orphans.iter().filter_map(|it| self.copies.0.remove(it)));
        for row in copy
            .iter()
            .chain(&orphans)
            .flat_map(|copy| copy.rows(now, 0))
        {
            self.restore(now, &row);
        }
    }

    /// Continues an inherited session, on one of the inherited slots.
    pub(super) fn restore(&mut self, now: Duration, row: &Row) {
        let is_serving = |issuer| self.peers.get(&issuer).is_some_and(|it| it.is_serving());
        let has_moved = self.copies.issuers_of(row.id).any(is_serving);
        let has_left =
            self.queue.users.find(row.id).is_none() && self.queue.claims.is_spent(row.id);
        if has_moved
            || has_left
            || self.queue.readers.unexplained + self.queue.resumed.awaited() == 0
        {
            return;
        }
        let at = self.queue.users.find(row.id);
        let at = at.or_else(|| self.add_foreign(now, token_of(row, KEPT_BY_CLAIMER)));
        let Some(at) = at.filter(|&at| self.queue.users[at].state == State::Waiting) else {
            return;
        };
        if !self.take_awaited() {
            self.queue.readers.unexplained -= 1;
        }
        self.queue.users[at].start = self.queue.users[at].start.min(row.start_s);
        self.queue.set_stay(at, row.stay());
        self.queue
            .seat_on_counted_slot(at, self.queue.clock.second(now).unwrap_or(0));
        self.new_seats.extend(self.new_copies.remove_entry(&row.id));
        if mutation::on("inherit-unchecked") {
            return;
        }
        for reader in self.queue.readers.all.values_mut() {
            if ms(now) < reader.in_doubt_until_ms {
                reader.lend(row.id, reader.in_doubt_until_ms);
            }
        }
    }

    /// Goes on as the gate that an earlier process was. Call this after the queue has resumed.
    /// `lease_end` is the deadline of the lease, if that is resumed.
    pub fn resume_gate(&mut self, now: Duration, saved: SavedGates, lease_end: Option<Duration>) {
        self.queue.resume_work(saved.at_work);
        self.promises = saved.promises.resumed(now, lease_end.is_some());
        self.set_lease_end(lease_end.unwrap_or_default());
        self.update_lapse();
        let Some((lease, directory)) = saved.known else {
            return;
        };
        self.joining.take_if(|_| !saved.is_joining);
        (self.queue.readers.now, self.drift_ppm) = (now, saved.drift_ppm);
        for &issuer in &saved.readers {
            self.queue.readers.all.entry(issuer).or_default();
        }
        self.list(now, lease, directory);
        self.queue.claims.is_among_gates &= self.address.is_some();
        if self.queue.slots.leased == 0 || saved.readers.is_empty() {
            return;
        }
        // After a loss of the cluster's data, a reader may be running without being listed.
        for (issuer, reader) in &mut self.queue.readers.all {
            (reader.expires_ms, reader.in_doubt_until_ms) =
                (ms(self.queue.slots.deadline), ms(self.queue.slots.deadline));
            if let Some(peer) = self.peers.get_mut(issuer) {
                peer.own_from = Some(0);
            }
        }
        // Sessions may have begun on the idle slots since the file was written.
        let idle = self
            .queue
            .slots
            .leased
            .saturating_sub(self.queue.resumed.awaited());
        self.queue.readers.unexplained = self.queue.slots.seats.add(idle);
    }

    /// Lets users who still wait for a new slot here stay with their gate, which is back.
    pub(super) fn give_back_unseated(&mut self, now: Duration, issuer: u32) {
        let peer = self.peers.get(&issuer);
        let taken = peer
            .filter(|peer| peer.is_serving())
            .map(|peer| &peer.taken);
        let is_unseated = |id: &u64| !self.queue.is_seated(*id);
        let is_listed = |id: &u64| self.copies.honoured(now, *id).is_some();
        let first = taken.into_iter().flatten().take(super::messages::MAX_ROWS);
        let back: Vec<u64> = first
            .copied()
            .filter(is_unseated)
            .filter(is_listed)
            .collect();
        for id in back {
            self.queue.hand_over(id);
            if let Some(peer) = self.peers.get_mut(&issuer) {
                peer.taken.remove(&id);
            }
        }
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
