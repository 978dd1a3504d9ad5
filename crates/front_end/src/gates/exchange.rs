//! Both sides of a pull: one gate asks for changes, and the other answers.

use std::collections::BTreeSet;
use std::time::Duration;

use quota::limits::MAX_GATES;

use super::Gate;
use super::fence::WARNING;
use super::messages::{Changes, Curve, MAX_ROWS, Polled, Pull, Row, Version};
use super::peers::Peer;
use crate::queue::ms;
use crate::queue::readers::Reader;
use crate::queue::slab::{BySecond, NONE, State};

/// Most arrival seconds in the curve of a class.
const CURVE_SECONDS: u64 = 128;
/// Interval at which a reader gets the queue, in milliseconds.
const TELL_WAITING_MS: u64 = 1_000;
/// Pause between two pulls from one gate: usually, and while a slot waits for the next one.
const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(5));
/// A gate that takes longer to answer counts as out of reach.
pub const PULL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the pause between the answer to a pull, if one came, and the next pull.
pub fn pause_after(changes: Option<&Changes>) -> Duration {
    match changes.is_some_and(Changes::is_urgent) {
        true => PAUSE.1,
        false => PAUSE.0,
    }
}

impl Gate {
    /// Makes the next pull from another gate.
    pub fn pull(&mut self, now: Duration, issuer: u32) -> Option<Pull> {
        self.give_back_unseated(now, issuer);
        let ask = self.ask_for_promise(now);
        let peer = self.peers.get(&issuer).filter(|_| !self.is_gone)?;
        // Long lists would be lost on a gate that is out of reach.
        let most = if peer.has_failed { 0 } else { MAX_ROWS };
        let first = |ids: &BTreeSet<u64>| ids.iter().copied().take(most).collect();
        Some(Pull {
            from: self.issuer,
            applied: self.copies.0.get(&issuer).map(|copy| copy.version),
            honours: self.copies.issuers(now),
            active: first(&peer.active),
            steps: match peer.has_failed {
                true => Vec::new(),
                false => self.steps_for(issuer),
            },
            polled: Vec::from_iter(
                peer.polled
                    .iter()
                    .take(most)
                    .map(|(&id, &at)| Polled(id, at)),
            ),
            left: first(&peer.left),
            ended: first(&peer.ended),
            taken: first(&peer.taken),
            own_from: peer.own_from,
            ask,
            is_cut_off: self.queue.slots.is_cut_off,
            fetch: self.fetch_from(now, issuer),
        })
    }

    /// Notes that a gate could not open the pull that has just failed.
    pub fn refused_by(&mut self, issuer: u32) {
        if let Some(peer) = self.peers.get_mut(&issuer) {
            peer.refuses = true;
        }
    }

    /// Takes the answer to the pull that this gate made at `sent`; `None` if there was none.
    pub fn pulled(
        &mut self,
        (sent, now): (Duration, Duration),
        issuer: u32,
        pull: &Pull,
        changes: Option<&Changes>,
    ) {
        // The pull may be from an earlier epoch.
        let peer = self
            .peers
            .get_mut(&issuer)
            .filter(|_| pull.from == self.issuer);
        let Some(peer) = peer.filter(|peer| !peer.has_stopped && !self.is_gone) else {
            return;
        };
        // A process that was frozen may find an answer whose sender has an heir by now.
        let changes = changes.filter(|_| now < sent + WARNING - PAUSE.0);
        (peer.has_failed, peer.refuses) = (changes.is_none(), false);
        let Some(changes) = changes else {
            return self.take_offered(now, &[]);
        };
        peer.heads.clone_from(&changes.heads);
        (peer.reached, peer.is_retiring) = (Some(now), changes.is_retiring);
        (peer.is_joining, peer.is_stopping) = (changes.is_joining, changes.is_stopping);
        peer.seeks_heir = changes.seeks_heir;
        (peer.pulled, peer.clock_ms) = (Some(sent), changes.clock_ms);
        let arrivals = Duration::from_millis(changes.arrivals_ms);
        self.queue.catch_up(now, arrivals);
        for (ids, told) in [
            (&mut peer.active, &pull.active),
            (&mut peer.left, &pull.left),
            (&mut peer.ended, &pull.ended),
            (&mut peer.taken, &pull.taken),
        ] {
            for id in told {
                ids.remove(id);
            }
        }
        if let Some(waiting) = &changes.waiting {
            peer.waiting.clone_from(waiting);
        }
        if pull.own_from.is_some() {
            peer.own_from = changes.own.last().and_then(|row| row.id.checked_add(1));
        }
        if let Some(promise) = pull.ask.zip(changes.promise) {
            self.hold_promise((sent, now), issuer, promise);
        }
        self.forget_steps(&pull.steps);
        self.polls_taken(now, issuer, pull, changes);
        self.try_to_join(now);
        self.take_offered(now, &changes.users);
        for &stopped in &changes.revoked {
            self.copies.revoke(stopped);
        }
        self.note_new_copies(now, changes);
        self.hear_of_run_out(&changes.ran_out);
        // Without a run, the answer comes from a gate that can't serve this one yet.
        if changes.version.run != 0 {
            if pull.applied.is_some_and(|it| it.run != changes.version.run) {
                self.finish_logouts(now, issuer);
                self.repeat_logouts(issuer);
            }
            let copy = self.copies.0.entry(issuer).or_default();
            for &id in changes.ended.iter().filter(|&&id| copy.is_logging_out(id)) {
                self.queue.claims.note_logout(id);
            }
            copy.apply(sent, changes, self.cover.1, &mut self.queue.unsettled);
        }
        for row in &changes.seats {
            // An heir continues a session if its gate died while telling the others of the logout.
            if self.queue.claims.logged_out.contains(row.id) {
                self.hear_of_logout(now, row.id);
            }
            // Gates that were cut from each other may both have seated a user. Unless this one has
            // yet to say that it took the user over, the lower issuer keeps them.
            let is_taken = |peer: &Peer| peer.taken.contains(&row.id);
            let keeps = self.issuer < issuer || self.peers.get(&issuer).is_some_and(is_taken);
            if !(keeps && self.queue.is_seated(row.id)) {
                self.queue.hand_over(row.id);
            }
        }
        if pull.own_from.is_some() && now < self.queue.slots.deadline {
            for row in &changes.own {
                self.restore(now, row);
            }
        }
    }

    /// Answers the pull of another gate; `None` once this one has stopped.
    pub fn answer_pull(&mut self, now: Duration, pull: &Pull) -> Option<Changes> {
        if self.is_gone {
            return None;
        }
        self.queue.expire_lease(now);
        self.take_news(now, pull);
        let own = pull
            .own_from
            .map(|from| self.copies.page(now, pull.from, from));
        let mut changes = Changes {
            is_retiring: self.is_retiring,
            is_joining: self.joining.is_some(),
            is_stopping: self.stopping.is_some(),
            seeks_heir: self.seeks_heir(),
            arrivals_ms: self.queue.clock.arrivals(now).map_or(0, ms),
            clock_ms: Some(ms(now)),
            own: own.unwrap_or_default(),
            promise: pull
                .ask
                .and_then(|ask| self.give_promise(now, pull.from, ask)),
            takes_polls: true,
            ..Changes::default()
        };
        self.take_polls(now, pull, &mut changes);
        let peer = self.peers.get(&pull.from);
        self.is_urgent |= peer.is_none();
        // After a restart, the sender's copy must last until this gate has fetched it.
        let is_served = peer.is_some_and(|peer| !peer.has_stopped && peer.own_from.is_none());
        let is_served = is_served && !self.is_lapsing(now);
        let reader = self.queue.readers.all.get(&pull.from);
        if !is_served || reader.is_none() && self.queue.readers.all.len() >= MAX_GATES {
            return Some(changes);
        }
        self.is_urgent |= reader.is_none_or(|reader| !reader.is_registered);
        let mut reader = self
            .queue
            .readers
            .all
            .remove(&pull.from)
            .unwrap_or_default();
        let ended = self.acknowledge(now, &mut reader, pull, &mut changes);
        self.answers += 1;
        reader.number = self.answers;
        self.fill(now, &mut reader, &mut changes);
        reader.sent_all = changes.is_complete;
        let has_run_out = |id: &&u64| self.queue.claims.ran_out.contains(**id);
        changes.ran_out = match pull.applied {
            Some(_) => changes.ended.iter().filter(has_run_out).copied().collect(),
            None => self.last_run_out(),
        };
        changes.has_new_seats = changes
            .seats
            .iter()
            .any(|it| self.new_seats.contains_key(&it.id));
        self.queue.readers.all.insert(pull.from, reader);
        self.forget_new_seats(now);
        let free = self.queue.readers.release(now, ended);
        self.queue.slots.seats.release_many(free);
        self.queue.release_held(now);
        self.queue.seat_returned_now(now);
        self.queue.call_waiting(now);
        self.offer_users(now, pull, &mut changes);
        Some(changes)
    }

    fn take_news(&mut self, now: Duration, pull: &Pull) {
        for &id in pull.taken.iter().take(MAX_ROWS) {
            self.queue.give_up(now, id);
        }
        for &id in pull.ended.iter().take(MAX_ROWS) {
            self.await_no_longer(id);
        }
        for &id in pull.left.iter().take(MAX_ROWS) {
            self.hear_of_logout(now, id);
        }
        for &id in pull.active.iter().take(MAX_ROWS) {
            self.note_activity(now, id);
        }
        for &step in pull.steps.iter().take(MAX_ROWS) {
            self.apply_step(step);
        }
    }

    /// Notes what a reader has applied, and returns the ended seats that it has dropped.
    fn acknowledge(
        &self,
        now: Duration,
        reader: &mut Reader,
        pull: &Pull,
        changes: &mut Changes,
    ) -> Vec<u64> {
        reader.expire(now);
        let applied = pull.applied.filter(|applied| applied.run == self.run);
        reader.is_tracked &= applied.is_some();
        reader.has_copy &= applied.is_some();
        if ms(now) < reader.in_doubt_until_ms {
            let is_running = |issuer| self.peers.get(issuer).is_some_and(|it| !it.has_stopped);
            let stopped = pull
                .honours
                .iter()
                .filter(|&it| *it != self.issuer && !is_running(it));
            changes.revoked = stopped.copied().collect();
            if applied.is_some() && changes.revoked.is_empty() {
                reader.in_doubt_until_ms = 0;
            }
        }
        let (seats, ended) = std::mem::take(&mut reader.sent);
        if applied.is_none_or(|applied| applied.number != reader.number) {
            reader.changed.extend(seats.into_iter().chain(ended));
            return Vec::new();
        }
        (reader.is_reset, reader.applied_ms) = (true, ms(now));
        reader.has_copy |= reader.sent_all;
        for id in &ended {
            reader.has.remove(id);
        }
        ended
    }

    /// Puts what a reader lacks into the answer.
    fn fill(&self, now: Duration, reader: &mut Reader, changes: &mut Changes) {
        changes.version = Version {
            run: self.run,
            number: reader.number,
        };
        changes.resets = !reader.is_reset;
        if ms(now) >= reader.told_waiting_ms + TELL_WAITING_MS {
            reader.told_waiting_ms = ms(now);
            changes.waiting = Some(self.queue.users.waiting.iter().map(curve).collect());
        }
        let (slots, until) = self.cover;
        if !reader.is_registered || now >= until {
            return;
        }
        reader.expires_ms = reader.expires_ms.max(ms(until));
        changes.valid_ms = self.less_drift(ms(until - now));
        // Sessions on the reserve end with this process, and no heir gets their slots.
        let may_add = self.queue.slots.seats.usage().in_use <= slots;
        if !reader.is_tracked && may_add {
            let sessions = self.queue.users.sessions_within(..);
            let ids = sessions.map(|at| self.queue.users[at].id);
            reader.changed.extend(ids.chain(reader.has.keys().copied()));
            reader.is_tracked = true;
        }
        for _ in 0..MAX_ROWS {
            let Some(id) = reader.changed.pop_first() else {
                break;
            };
            match (self.row(now, id), reader.has.contains_key(&id)) {
                (Some(_), false) if !may_add => reader.is_tracked = false,
                (Some((row, until_ms)), _) => {
                    reader.lend(id, until_ms);
                    changes.seats.push(row);
                }
                (None, true) => changes.ended.push(id),
                (None, false) => {}
            }
        }
        let seats = changes.seats.iter().map(|row| row.id);
        reader.sent = (seats.collect(), changes.ended.clone());
        changes.is_complete = reader.is_tracked && reader.changed.is_empty();
    }

    /// Returns a session for a copy, and the time by which it has expired there.
    fn row(&self, now: Duration, id: u64) -> Option<(Row, u64)> {
        let (at, now_s) = (self.queue.users.find(id)?, self.queue.clock.second(now)?);
        let user = &self.queue.users[at];
        if user.state != State::Seated || user.is_loan {
            return None;
        }
        // The current second may be almost over. Such ends then need no message.
        let left_s = (user.due != NONE).then(|| {
            self.queue
                .limits
                .session_end(&self.queue.users[at])
                .saturating_sub(now_s)
        });
        let left_ms = left_s.map(|left_s| u64::from(left_s.saturating_sub(1)) * 1_000);
        let valid_ms = left_ms.map(|left_ms| self.less_drift(left_ms));
        let (limit_s, stay) = (self.queue.limits.limit(user), self.queue.limits.stay(user));
        let row = Row {
            id,
            class: user.class,
            second: user.second,
            start_s: user.start,
            ends_s: (limit_s != NONE).then_some(limit_s),
            is_on_page: stay.is_on_page,
            hold: stay.hold,
            valid_ms: valid_ms.map(|valid_ms| u32::try_from(valid_ms).unwrap_or(u32::MAX)),
        };
        Some((row, left_ms.map_or(u64::MAX, |left_ms| ms(now) + left_ms)))
    }

    /// Whether this gate has all seats of the gates that answer.
    pub fn has_all_copies(&self) -> bool {
        let mut serving = self.peers.iter().filter(|(_, peer)| peer.is_serving());
        serving.all(|(issuer, _)| self.copies.0.get(issuer).is_some_and(|it| it.is_complete))
    }

    /// Returns the registered readers that answer, each with whether it has all seats.
    pub(super) fn readers(&self) -> impl Iterator<Item = (&Peer, bool)> {
        self.queue.readers.all.iter().filter_map(|(issuer, it)| {
            let peer = self
                .peers
                .get(issuer)
                .filter(|peer| peer.is_serving() && it.is_registered)?;
            Some((
                peer,
                it.is_tracked && it.changed.is_empty() && it.sent.0.is_empty(),
            ))
        })
    }
}

/// Summarizes the waiting users of a class. The curve is exact if they came in few seconds.
fn curve(waiting: &BySecond<0>) -> Curve {
    let step = match waiting.seconds().nth(CURVE_SECONDS as usize) {
        Some(_) => waiting.len() / CURVE_SECONDS,
        None => 0,
    };
    let (mut curve, mut before, mut next) = (Curve::new(), 0, 0);
    for (second, users) in waiting.seconds() {
        let after = before + u64::from(users);
        if after > next || after == waiting.len() {
            curve.extend([(second, before), (second.saturating_add(1), after)]);
            next = after + step;
        }
        before = after;
    }
    curve
}
