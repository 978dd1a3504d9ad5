//! Finds a portal's keyed users, and people, among those of this gate, and in its copies.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Gate;
use super::peers::{Peer, Reports};
use crate::queue::records::End;
use crate::queue::slab::NONE;
use crate::queue::{Arrival, ForeignToken, NoEntry, Session, UserKey};

/// A user's key at a portal, and their person.
type Names = (Option<UserKey>, Option<u64>);

impl Gate {
    /// Returns the users with a key who wait or are in here, and then those in the copies.
    pub fn find_by_key(&self, now: Duration, key: UserKey) -> impl Iterator<Item = u64> {
        let here = self.queue.users.indices_within(key.ids());
        let copied = self.copies.ids_within(key.ids());
        let copied = copied.filter(move |&id| self.copies.honoured(now, id).is_some());
        here.map(|at| self.queue.users[at].id).chain(copied)
    }

    /// Returns the session of a person with an identity.
    pub fn find_by_person(&self, now: Duration, person: u64) -> Option<u64> {
        let is_open =
            |&id: &u64| self.is_let_in(now, id) && !self.record(id).stay().is_logging_out();
        self.queue.records.of_person(person).find(is_open)
    }

    /// Whether a user may be in at a gate that is out of reach, and still reports to the cluster.
    /// They may show a seat of a `lost` gate, or have entered with another device. A rebooted
    /// gate is cut from its own sessions until a node answers.
    pub fn is_cut_from(&self, now: Duration, lost: Option<u64>, (key, person): Names) -> bool {
        let is_alive = |it: &Peer| matches!(it.reports, Reports::Timely | Reports::Replaced);
        let (mut peers, records) = (self.peers().map(|it| it.1), &self.queue.records);
        let by_key = key.iter().flat_map(|it| records.all.range(it.ids()));
        let by_person = person.iter().flat_map(|&it| records.of_person(it));
        let ids = by_key.map(|it| *it.0).chain(by_person);
        let told = ids.filter(|&id| records.get(id).is_known || self.is_let_in(now, id));
        let others = told.filter(|&id| !records.get(id).stay().is_logging_out());
        let is_cut = peers.any(|it| is_alive(it) && it.is_awaited() && !it.is_reachable());
        (is_cut || self.unconfirmed_lease(now).is_some())
            && others.chain(lost).any(|id| self.record(id).end.is_none())
    }

    /// Ends this gate's places and older sessions of the user who has a session. Gates that were
    /// cut from each other may each have given them one.
    pub(super) fn end_twins(&mut self, now: Duration, id: u64) {
        self.end_released(now, UserKey::of(id));
        let record = self.record(id);
        let by_person = record.person.map(|it| self.queue.records.of_person(it));
        let by_key = self.find_by_key(now, UserKey::of(id));
        let ids = by_key.chain(by_person.into_iter().flatten());
        let twins = ids.filter(|&it| !self.record(it).stay().is_logging_out());
        let twins = twins.filter_map(|it| Some((self.token_of(now, it, 0)?.start_s, it)));
        let twins = twins.map(|(start_s, it)| (start_s.filter(|_| !self.queue.is_loan(it)), it));
        let mut twins = BTreeSet::from_iter(twins);
        let Some((Some(_), newest)) = twins.pop_last() else {
            return;
        };
        twins.retain(|it| self.queue.users.get(it.1).is_some());
        for (_, twin) in twins {
            let mut earned = self.record(twin);
            self.drop_twin(now, twin);
            (earned.id, earned.end) = (newest, None);
            self.write(now, earned, None);
        }
    }

    /// Ends a place or an own session, because its user has a better one. It writes no logout:
    /// behind a cut, this id may have become the user's only session.
    pub fn drop_twin(&mut self, now: Duration, id: u64) {
        self.queue.leave(now, id);
        self.write(now, self.record(id).with_end(End::RanOut), None);
    }

    /// Returns the content of a user's token. `own` is this front-end's issuer.
    pub fn token_of(&self, now: Duration, id: u64, own: u32) -> Option<ForeignToken> {
        if let Some(user) = self.queue.users.get(id) {
            return Some(ForeignToken::of(user, own));
        }
        let (issuer, seat) = self.copies.honoured(now, id)?;
        Some(seat.token(id, issuer))
    }

    /// Ends a key's known places and sessions. Returns their ids, and the last arrival second.
    pub fn release(&mut self, now: Duration, key: UserKey) -> (Vec<u64>, Option<u32>) {
        let mut ids = Vec::from_iter(self.find_by_key(now, key));
        let tokens = ids.iter().filter_map(|&id| self.token_of(now, id, 0));
        let came_s = tokens.map(|it| it.second).max();
        for &id in &ids {
            self.leave(now, id);
        }
        let records = self.queue.records.all.range(key.ids());
        let open = Vec::from_iter(records.filter_map(|(&id, it)| it.end.is_none().then_some(id)));
        for id in open {
            self.log_out(now, id);
            ids.push(id);
        }
        (ids, came_s)
    }

    /// Ends the sessions that began before the key's own tombstone, which a logout writes if it
    /// can't name them. Gates' clocks differ by up to a second, so the last second is spared.
    fn end_released(&mut self, now: Duration, key: UserKey) {
        let (users, tombstone) = (&self.queue.users, self.queue.records.get(key.number()));
        if tombstone.is_logged_out() {
            let own = users.indices_within(key.ids()).map(|at| &users[at]);
            let older = own.filter(|it| it.start.saturating_add(1) < tombstone.seen_s);
            let ids = Vec::from_iter(older.map(|it| it.id));
            self.take_ends(now, self.issuer, &ids, End::LoggedOut);
        }
    }

    /// Whether a gate that is not among these may have given a user a session of its own. A dead
    /// one must not delay every logout, so one out of reach counts only if silent since they came.
    pub fn lacks_answer(&self, now: Duration, answered: &[u32], came_s: Option<u32>) -> bool {
        let age_s = came_s.map_or(0, |it| self.second(now).saturating_sub(it));
        let since = now.saturating_sub(Duration::from_secs(age_s.into()));
        let may_have_one = |it: &Peer| it.is_reachable() || it.pulled.is_some_and(|at| at <= since);
        let mut others = self.peers().filter(|it| !answered.contains(&it.0));
        others.any(|(_, it)| it.is_awaited() && may_have_one(it))
    }

    /// Notes that the user with a key is active, and returns their session. It begins none.
    pub fn touch(&mut self, now: Duration, key: UserKey) -> Option<Session> {
        let ids = Vec::from_iter(self.find_by_key(now, key));
        ids.into_iter().find_map(|id| self.note_request(now, id))
    }

    /// Returns for how long a session is sure of its slot, even if its user is idle from now on.
    pub fn covered_for(&self, now: Duration, id: u64) -> Duration {
        // A logout may be on its way from an overdue gate.
        let most_s = if self.is_any_overdue(now) { 4 } else { NONE };
        let left = self.slot_left(now, id, self.queue.slots.deadline, self.queue.lapse.start);
        left.min(Duration::from_secs(most_s.into()))
    }

    /// Returns for how long a session keeps its slot if no gate hears of its user again, and no
    /// lease is renewed.
    pub fn kept_for(&self, now: Duration, id: u64) -> Duration {
        // Reclaimed slots expire before the lease, and a reserve never does.
        let lease_end = match self.queue.uses_lease() {
            true => self.queue.slots.deadline.min(self.cover.1),
            false => Duration::MAX,
        };
        // Gates that answer have a new seat in a moment, and its user may not call again so soon.
        let uncopied_end = match self.is_any_overdue(now) {
            true => self.queue.lapse.start,
            false => Duration::MAX,
        };
        self.slot_left(now, id, lease_end, uncopied_end)
    }

    /// An own session ends at `lease_end`, and by `uncopied_end` if some gate's copy lacks it.
    fn slot_left(
        &self,
        now: Duration,
        id: u64,
        lease_end: Duration,
        uncopied_end: Duration,
    ) -> Duration {
        let (queue, record) = (&self.queue, self.record(id));
        let idle_s = queue.limits.rules.idle_s.unwrap_or(NONE);
        let idle_end_s = record.seen_s.saturating_add(idle_s);
        let own = queue.find_seated(id).map(|at| &queue.users[at]);
        let (end_s, end) = match own.map(|it| queue.limits.ends(it)) {
            // A successor continues only the sessions that its replica has.
            Some(end_s) if queue.readers.all_have(id) => (end_s, lease_end),
            Some(end_s) => (end_s, lease_end.min(uncopied_end)),
            None => (NONE, Duration::from_millis(self.copies.until_ms(id))),
        };
        let end_s = end_s.min(idle_end_s.max(record.stay().until_s()));
        // The current second may be almost over.
        let left_s = end_s.saturating_sub(self.second(now) + 1);
        Duration::from_secs(left_s.into()).min(end.saturating_sub(now))
    }

    /// Adds the user with a key, unless they are here already. Returns their id.
    pub fn arrive_by_key(
        &mut self,
        now: Duration,
        class: u8,
        key: UserKey,
    ) -> Result<u64, NoEntry> {
        if let Some(at) = self.queue.users.indices_within(key.ids()).next() {
            return Ok(self.queue.users[at].id);
        }
        let mut ids = key.ids_from(self.queue.random.u64(..));
        let id = ids.find(|&id| self.is_unused(id)).unwrap_or(key.number());
        let arrival = self.queue.arrive_as(now, class, Some(id));
        // Unlike a copy, a record gets around a cut, also one that this gate has yet to notice.
        let is_news = matches!(arrival, Arrival::Seated(_)) || self.is_any_overdue(now);
        self.queue.records.tell(id, |_| is_news);
        match arrival {
            Arrival::Refused(why) => Err(why),
            Arrival::Seated(_) | Arrival::Waiting(..) => Ok(id),
        }
    }

    /// Adds a user under the id of their invitation. If the answer gets lost and another gate does
    /// so too, both have the same place. A lone gate saves the memory for that.
    pub fn arrive(&mut self, now: Duration, class: u8, invitation: Option<u64>) -> Arrival {
        let id = invitation.filter(|&id| !self.peers.is_empty() && self.is_unused(id));
        self.queue.arrive_as(now, class, id)
    }

    fn is_unused(&self, id: u64) -> bool {
        let queue = &self.queue;
        !self.knows(id) && !queue.readers.holds(id) && !queue.records.all.contains_key(&id)
    }
}
