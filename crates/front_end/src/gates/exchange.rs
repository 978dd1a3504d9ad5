//! Both sides of a pull: one gate asks for changes, and the other answers.

use std::collections::BTreeSet;
use std::time::Duration;

use quota::limits::MAX_GATES;

use super::Gate;
use super::fence::WARNING;
use super::messages::{Changes, Curve, MAX_ROWS, PROTOCOL, Polled, Presence, Pull, Row, Seat};
use super::peers::{Link, Peer};
use super::promises::PROMISE;
use crate::queue::ms;
use crate::queue::readers::Reader;
use crate::queue::records::Record;
use crate::queue::slab::{BySecond, NONE};

/// Most arrival seconds in the curve of a class.
const CURVE_SECONDS: u64 = 128;
/// Interval at which a reader gets the queue, in milliseconds. It only makes places exact.
const TELL_WAITING_MS: u64 = 1_000;
/// Pause between two pulls from one gate: usually, and while a slot waits for the next one.
pub const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(5));
/// A gate that takes longer to answer counts as out of reach. A promise has room for five tries.
pub const PULL_TIMEOUT: Duration = Duration::from_secs(PROMISE.as_secs() / 5);

/// Returns the pause between the answer to a pull, if one came, and the next pull.
pub fn pause_after(changes: Option<&Changes>) -> Duration {
    match changes {
        // The next pull confirms the seats, for which users wait.
        Some(changes) if changes.has_new_seats => Duration::ZERO,
        Some(changes) if changes.is_urgent() => PAUSE.1,
        _ => PAUSE.0,
    }
}

impl Gate {
    /// Makes the next pull from another gate; `None` if it is unlisted or too old.
    pub fn pull(&mut self, now: Duration, issuer: u32) -> Option<Pull> {
        self.give_back_unseated(now, issuer);
        let ask = self.ask_for_promise(now);
        let has_new_seats = std::mem::take(&mut self.peers.get_mut(&issuer)?.lacks_seat);
        let peer = self.peers.get(&issuer).filter(|_| !self.is_gone)?;
        // It would lend seats to a reader that drops them, and hold their slots back.
        if peer.link == Link::TooOld {
            return None;
        }
        // Long lists would be lost on a gate that is out of reach.
        let most = if peer.is_reachable() { MAX_ROWS } else { 64 };
        let mut untold = self.queue.records.untold.get(&issuer).into_iter().flatten();
        let polled = peer.polled.iter().take(most);
        // A gate that is back first gets its unseated users again.
        let taken = peer.taken.iter().take_while(|_| peer.is_reachable());
        let is_revoked = |it: &u32| self.copies.0.get(it).is_some_and(|it| it.revoked.is_some());
        let pulled = self.peers().map(|it| it.0).filter(|it| !is_revoked(it));
        let honours = BTreeSet::from_iter(pulled.chain(self.copies.issuers(now)));
        self.version.number += 1;
        Some(Pull {
            from: self.issuer,
            version: self.version,
            sent_ms: self.clock_ms_of(now, issuer),
            applied: self.copies.0.get(&issuer).map(|copy| copy.version),
            honours: honours.into_iter().collect(),
            records: Vec::from_iter((&mut untold).take(most).map(|&id| self.record(id))),
            has_more: untold.next().is_some(),
            polled: polled.map(|(&id, &at)| Polled(id, at)).collect(),
            taken: taken.copied().take(most).collect(),
            own_from: peer.own_from,
            ask,
            is_cut_off: self.queue.slots.is_cut_off,
            fetch: self.fetch_from(now, issuer),
            has_new_seats,
        })
    }

    /// Notes that a gate could not open the pull that has just failed.
    pub fn refused_by(&mut self, issuer: u32) {
        if let Some(peer) = self.peers.get_mut(&issuer) {
            peer.link = Link::Refused;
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
        // A process that was frozen may find an answer whose sender has an heir by now.
        let changes = changes.filter(|_| now < sent + WARNING - PAUSE.0);
        // The pull may be from an earlier epoch.
        let is_current = pull.from == self.issuer && self.is_running(issuer) && !self.is_gone;
        let Some(peer) = self.peers.get_mut(&issuer).filter(|_| is_current) else {
            return;
        };
        let Some(changes) = changes.filter(|it| !it.is_too_old()) else {
            peer.link = changes.map_or(Link::Failed, |_| Link::TooOld);
            return self.take_offered(now, &[]);
        };
        (peer.link, peer.pulled, peer.said) = (Link::Works, Some(sent), changes.said.clone());
        for id in &pull.taken {
            peer.taken.remove(id);
        }
        for Polled(id, _) in &pull.polled {
            peer.polled.remove(id);
        }
        if let Some(waiting) = &changes.waiting {
            peer.waiting.clone_from(waiting);
        }
        if pull.own_from.is_some() {
            let last = changes.own.last();
            peer.own_from = last.and_then(|it| it.record.id.checked_add(1));
        }
        self.queue
            .catch_up(now, Duration::from_millis(changes.arrivals_ms));
        if let Some(promise) = pull.ask.zip(changes.promise) {
            self.hold_promise(sent, issuer, promise);
        }
        for record in &pull.records {
            if self.record(record.id) == *record {
                let untold = self.queue.records.untold.entry(issuer).or_default();
                untold.remove(&record.id);
            }
        }
        for &id in &changes.void {
            self.void_tickets.note(id, self.second(now));
        }
        self.try_to_join(now);
        self.take_offered(now, &changes.users);
        for &stopped in &changes.revoked {
            self.copies.revoke(now, stopped);
        }
        // Without a run, the answer comes from a gate that can't serve this one yet.
        if changes.version.run != 0 {
            if pull.applied.is_none_or(|it| it.run != changes.version.run) {
                self.queue.records.introduce(issuer);
            }
            let copy = self.copies.0.entry(issuer).or_default();
            copy.apply(sent, changes, self.cover.1, &mut self.queue.unsettled);
        }
        for row in &changes.seats {
            self.take_row(now, issuer, row.record);
        }
        if pull.own_from.is_some() && now < self.queue.slots.deadline {
            self.take_own(now, changes);
        }
    }

    fn take_row(&mut self, now: Duration, issuer: u32, record: Record) {
        let id = record.id;
        // The other gates get a new record with their own copies.
        if self.queue.records.all.contains_key(&id) || self.queue.is_seated(id) {
            self.write(now, record, Some(issuer));
        }
        let known = self.record(id).merge(record);
        self.queue.records.merge(known);
        // An heir or a new process may lack what the session's last gate has acknowledged.
        if self.is_news(record, known) {
            self.queue.records.tell(id, |gate| gate == issuer);
        }
        if known.is_logged_out() {
            self.copies.remove(id);
        }
        // Gates that were cut from each other may both have seated a user. Unless this one has
        // yet to say that it took the user over, the lower issuer keeps them.
        let is_taken = self.peer_is(issuer, |it| it.taken.contains(&id));
        let stays = (self.issuer < issuer || is_taken) && self.queue.is_seated(id);
        if !stays && self.queue.users.find(id).is_some() {
            self.queue.give_up(now, id);
        }
        self.end_twins(now, id);
    }

    /// Answers the pull of another gate; `None` if that is too old, or this one has stopped.
    pub fn answer_pull(&mut self, now: Duration, pull: &Pull) -> Option<Changes> {
        if self.is_gone || !self.understands(pull) {
            return None;
        }
        if let Some(peer) = self.peers.get_mut(&pull.from) {
            let (last, next) = (peer.last_pull, pull.version);
            let is_overtaken = last.run == next.run && last.number >= next.number;
            if is_overtaken {
                return None;
            }
            peer.last_pull = next;
        }
        self.queue.expire_lease(now);
        for &id in pull.taken.iter().take(MAX_ROWS) {
            // A gate that has yet to learn that it was declared stopped has no slot for a session.
            if self.is_running(pull.from) || !self.queue.is_seated(id) {
                self.queue.give_up(now, id);
            }
        }
        for &record in pull.records.iter().take(MAX_ROWS) {
            self.write(now, record, Some(pull.from));
        }
        let mut changes = Changes {
            said: Presence {
                protocol: PROTOCOL,
                stage: self.stage(),
                site: self.fencing.as_ref().and_then(|it| it.site.clone()),
                reaches_portal: self.reaches_portal,
                clock_ms: Some(ms(now)),
                heads: Vec::new(),
            },
            arrivals_ms: self.queue.clock.arrivals(now).map_or(0, ms),
            promise: self.give_promise(now, pull),
            ..Changes::default()
        };
        if let Some((from, copy)) = pull.own_from.zip(self.copies.0.get(&pull.from)) {
            let rows = copy.seats(now, from).map(|(id, seat)| Row {
                record: self.record(id),
                seat,
            });
            (changes.own, changes.has_own) = (rows.take(MAX_ROWS).collect(), copy.is_complete);
        }
        self.take_polls(now, pull, &mut changes);
        self.serve_reader(now, pull, &mut changes);
        Some(changes)
    }

    fn serve_reader(&mut self, now: Duration, pull: &Pull, changes: &mut Changes) {
        let peer = self.peers.get(&pull.from);
        self.is_urgent |= peer.is_none();
        // After a restart, the sender's copy must last until this gate has fetched it.
        let is_served = peer.is_some_and(|peer| !peer.has_stopped() && peer.own_from.is_none())
            && !self.awaits_lease(now);
        // Across a link that works one way, a new reader would only hold slots back.
        let is_joining = |it: &Peer| !it.takes_users() || self.joining.is_some();
        let is_unmet = peer.is_some_and(|it| is_joining(it) && it.pulled.is_none());
        let (is_lapsing, readers) = (self.is_lapsing(now), &mut self.queue.readers.all);
        let has_place = readers.contains_key(&pull.from) || !is_unmet && readers.len() < MAX_GATES;
        if !is_served || is_lapsing || !has_place {
            return;
        }
        let mut reader = readers.remove(&pull.from).unwrap_or_default();
        self.is_urgent |= !reader.is_registered;
        let ended = self.acknowledge(now, &mut reader, pull, changes);
        self.version.number += 1;
        (reader.number, changes.version) = (self.version.number, self.version);
        self.fill(now, &mut reader, changes);
        reader.sent_all = changes.is_complete;
        changes.has_new_seats = changes.seats.iter().any(|it| !it.record.is_known);
        self.queue.readers.all.insert(pull.from, reader);
        self.forget_new_seats(now);
        let free = self.queue.readers.release(now, ended);
        self.queue.slots.seats.release_many(free);
        self.queue.release_held(now);
        self.queue.seat_returned_now(now);
        self.queue.call_waiting(now);
        self.offer_users(now, pull, changes);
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
        let applied = pull.applied.filter(|it| it.run == self.version.run);
        reader.is_tracked &= applied.is_some();
        reader.has_copy &= applied.is_some();
        if reader.is_in_doubt(now) {
            let has_stopped = |it: &u32| *it != self.issuer && !self.is_running(*it);
            changes.revoked = pull.honours.iter().copied().filter(has_stopped).collect();
            if applied.is_some() && changes.revoked.is_empty() {
                reader.in_doubt_until_ms = 0;
            }
        }
        let (seats, ended) = std::mem::take(&mut reader.sent);
        if applied.is_none_or(|applied| applied.number != reader.number) {
            reader.changed.extend(seats.into_iter().chain(ended));
            return Vec::new();
        }
        reader.is_reset = true;
        if !pull.has_more {
            reader.heard_ms = ms(now).min(pull.sent_ms.unwrap_or(u64::MAX));
        }
        reader.has_copy |= reader.sent_all;
        for id in &ended {
            reader.has.remove(id);
        }
        for id in seats.iter().chain(&ended) {
            reader.unconfirmed.remove(id);
        }
        ended
    }

    /// Puts what a reader lacks into the answer.
    fn fill(&self, now: Duration, reader: &mut Reader, changes: &mut Changes) {
        changes.resets = !reader.is_reset;
        let users_move = self.is_retiring || self.awaits_return();
        if users_move || ms(now) >= reader.told_waiting_ms + TELL_WAITING_MS {
            reader.told_waiting_ms = ms(now);
            changes.waiting = Some(self.queue.users.waiting.iter().map(curve).collect());
        }
        let (until, may_add) = (self.cover.1, self.is_covered(now));
        if !reader.is_registered || now >= until {
            return;
        }
        reader.expires_ms = reader.expires_ms.max(ms(until));
        changes.valid_ms = self.less_drift(ms(until - now));
        if !reader.is_tracked && may_add {
            let ids = self.queue.users.seated_ids();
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
        let seats = changes.seats.iter().map(|row| row.record.id);
        reader.sent = (seats.collect(), changes.ended.clone());
        changes.is_complete = reader.is_tracked && reader.changed.is_empty();
    }

    /// Whether an heir would get a slot for each session. An heir inherits no reserve.
    pub(super) fn is_covered(&self, now: Duration) -> bool {
        self.queue.slots.seats.usage().in_use <= self.cover.0 && now < self.cover.1
    }

    /// Returns a session for a copy, and the time by which it has expired there.
    pub(super) fn row(&self, now: Duration, id: u64) -> Option<(Row, u64)> {
        let (queue, limits) = (&self.queue, &self.queue.limits);
        let user = &queue.users[queue.find_seated(id)?];
        if user.is_loan {
            return None;
        }
        // A user who comes back at the last moment stays in until an heir has heard of that.
        let idle_end_s = limits.round_up(limits.idle_end(user));
        let heard_s = idle_end_s.saturating_add(self.takeover().as_secs() as u32);
        let end_s = limits.ends(user).min(heard_s);
        // The current second may be almost over.
        let left_s = (end_s != NONE).then(|| end_s.saturating_sub(self.second(now) + 1));
        let left_ms = left_s.map(|left_s| u64::from(left_s) * 1_000);
        let seat = Seat {
            class: user.class,
            second: user.second,
            start_s: user.start,
            ends_s: Some(limits.limit(user)).filter(|&it| it != NONE),
            valid_ms: left_ms.map(|it| self.less_drift(it).try_into().unwrap_or(u32::MAX)),
        };
        let record = self.record(id);
        let row = Row { record, seat };
        Some((row, left_ms.map_or(u64::MAX, |left_ms| ms(now) + left_ms)))
    }

    /// Whether this gate has all seats of the gates that answer.
    pub fn has_all_copies(&self) -> bool {
        let mut serving = self.peers.iter().filter(|(_, peer)| peer.is_serving());
        serving.all(|(issuer, _)| self.copies.0.get(issuer).is_some_and(|it| it.is_complete))
    }

    /// Returns the registered readers that answer.
    pub(super) fn readers(&self) -> impl Iterator<Item = (&Peer, &Reader)> {
        self.queue.readers.all.iter().filter_map(|(issuer, it)| {
            let peer = self.peers.get(issuer).filter(|peer| peer.is_serving())?;
            it.is_registered.then_some((peer, it))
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
