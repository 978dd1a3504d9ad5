//! Finds a portal's keyed users among those of this gate, and in its copies.

use std::time::Duration;

use super::Gate;
use crate::queue::{Arrival, ForeignToken, NoEntry, Session, UserKey, UserState};

impl Gate {
    /// Returns the users with a key who wait or are in here, and then those in the copies of other
    /// gates' seats. `own` is this front-end's issuer.
    pub fn find_by_key(
        &self,
        now: Duration,
        key: UserKey,
        own: u32,
    ) -> impl Iterator<Item = ForeignToken> {
        let here = self.queue.users.indices_within(key.ids());
        let here = here.map(move |at| ForeignToken::of(&self.queue.users[at], own));
        here.chain(self.copied_within(now, key.ids()))
    }

    /// Notes that the user with a key is active, and returns their session. It begins none.
    pub fn touch(&mut self, now: Duration, key: UserKey) -> Option<Session> {
        let is_in = |user: &ForeignToken| self.is_let_in(now, user.id);
        let id = self.find_by_key(now, key, 0).find(is_in)?.id;
        if let Some((_, session)) = self.honour(now, id, true) {
            return Some(session);
        }
        match self.queue.poll(now, id) {
            UserState::Seated(session) => Some(session),
            _ => None,
        }
    }

    /// Returns for how long a session is sure of its slot, even if its user is idle from now on.
    pub fn covered_for(&self, now: Duration, id: u64) -> Duration {
        let seated = self.queue.find_seated(id);
        let (Some(at), Some(now_s)) = (seated, self.queue.clock.second(now)) else {
            return self.copy_lasts(now, id);
        };
        // The current second may be almost over.
        let left_s = self
            .queue
            .limits
            .session_end(&self.queue.users[at])
            .saturating_sub(now_s)
            .saturating_sub(1);
        // An heir continues only the sessions that its copy has.
        let end = match self.is_copied_by_all(id) {
            true => self.queue.slots.deadline,
            false => self.queue.slots.deadline.min(self.queue.lapse.start),
        };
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
        let ids = key.ids_from(self.queue.random.u64(..));
        let has_ended = |id| self.queue.readers.holds(id) || self.queue.claims.ran_out.contains(id);
        let mut unused = ids.filter(|&id| !self.knows(id) && !has_ended(id));
        let id = unused.next().unwrap_or(key.number());
        match self.queue.arrive_as(now, class, Some(id)) {
            Arrival::Refused(why) => Err(why),
            Arrival::Seated(_) | Arrival::Waiting(..) => Ok(id),
        }
    }
}
