//! Records who waits and who has a seat, and reports what the checkers can't see in the history.

use check::history::{Record, Served, Waits};
use client::tokens::{Scope, TokenError};

use super::{CLASSES, IN_TOUCH_NS, Inner, PARENTS, POOL, Ticket, User, region};
use crate::front_end;
use crate::system_calls;

impl Inner {
    /// Replaces the user's token with the one from the last answer.
    pub(super) fn store_token(&mut self, user: &mut User, token: String, now_s: u32) -> u64 {
        let scope = Scope::new(POOL, region(user.front_end));
        let read = match scope.read(&self.keys, &token, now_s) {
            Ok(read) => read,
            Err(why) => {
                self.trace
                    .failed(format!("a front-end issued an invalid token: {why}"));
                return 0;
            }
        };
        let (id, second) = (read.id, read.second);
        let first = Ticket {
            second,
            class: read.class,
            dropped: false,
            admitted: false,
        };
        let known = *self.tickets.entry(id).or_insert(first);
        let same = user.ticket.as_ref().is_none_or(|(before, _)| *before == id);
        if !same || known.second != second {
            let what = format!(
                "a user's ticket was replaced by another: arrival second {}, then {second}",
                known.second
            );
            self.trace.failed(what);
        }
        let class = read.class;
        self.tickets.insert(id, Ticket { class, ..known });
        let before = self.classes.insert((id, user.front_end), class);
        if before.is_some_and(|before| before != class) {
            // From now on, the user waits in another queue.
            self.waits_no_more(id, user.front_end, false);
        }
        let is_new_here = self.present.insert((id, user.front_end));
        if is_new_here && user.ticket.is_some() {
            // The queue's event comes after this answer, or never if the front-end crashes first.
            self.record_takeover(id, user.front_end);
        }
        user.ticket = Some((id, token));
        id
    }

    /// Records that a front-end has taken over a ticket. If it is cut off, it has made no claim.
    pub(super) fn record_takeover(&mut self, ticket: u64, front_end: u64) {
        self.present.insert((ticket, front_end));
        if !self.is_in_touch(front_end) {
            let all = self.present.range((ticket, 0)..=(ticket, u64::MAX));
            self.unconfirmed.extend(all);
        }
    }

    /// Notes that a front-end claims the user's ticket. The claim keeps the class that the user
    /// showed first.
    pub(super) fn note_claim(&mut self, user: &User) {
        if let Some((id, _)) = user.ticket
            && let Some(&Ticket { class, .. }) = self.tickets.get(&id)
        {
            self.classes.entry((id, user.front_end)).or_insert(class);
        }
    }

    pub(super) fn check_refusal(&mut self, ticket: u64, front_end: u64, why: TokenError) {
        match self.tickets.get(&ticket) {
            Some(known) if !known.dropped => {
                let what = format!(
                    "front-end {front_end} refused ticket {ticket:x} of arrival second {}: {why}",
                    known.second
                );
                self.trace.failed(what);
            }
            _ => self.trace.count("user lost the place after silence"),
        }
    }

    /// Whether this front-end has the user in its queue or on a seat.
    pub(super) fn is_known(&self, ticket: u64, front_end: u64) -> bool {
        self.waits.contains_key(&(ticket, front_end)) || self.seats.get(&ticket) == Some(&front_end)
    }

    /// Records that a ticket waits at a front-end, unless the history says so already. The user's answer and
    /// the queue's event may arrive in either order.
    pub(super) fn waits(&mut self, ticket: u64, front_end: u64) {
        let Some(&Ticket { second, class, .. }) = self.tickets.get(&ticket) else {
            return;
        };
        let now_ns = system_calls::now_ns();
        if self.waits.contains_key(&(ticket, front_end)) || self.is_closed(ticket) {
            return;
        }
        let class = *self.classes.entry((ticket, front_end)).or_insert(class);
        self.waited += 1;
        self.waits.insert((ticket, front_end), self.waited);
        self.trace.record(Record::Waits(Waits {
            at_ns: now_ns,
            user: self.waited,
            pool: POOL.into(),
            region: region(front_end).into(),
            class: CLASSES[usize::from(class)].into(),
            holder: front_end::name(front_end),
            second,
            joined_s: self.front_ends.get(&front_end).map(|it| it.second),
        }));
    }

    /// Whether the class on the ticket is closed, or about to change.
    pub(super) fn is_closed(&self, ticket: u64) -> bool {
        let class = self.tickets.get(&ticket).map(|ticket| ticket.class);
        self.closed_ns.is_some() && class == Some(PARENTS)
    }

    pub(super) fn waits_no_more(&mut self, ticket: u64, front_end: u64, seated: bool) {
        if let Some(user) = self.waits.remove(&(ticket, front_end)) {
            self.trace.record(Record::Served(Served {
                at_ns: system_calls::now_ns(),
                user,
                seated,
            }));
        }
    }

    /// When the front-end's right to use its slots ends.
    fn until_ns(&self, front_end: u64) -> u64 {
        self.front_ends.get(&front_end).map_or(0, |it| it.until_ns)
    }

    /// Whether the cluster has answered a front-end lately. Its lease began with the last answer.
    pub(super) fn is_in_touch(&self, front_end: u64) -> bool {
        let (now_ns, until_ns) = (system_calls::now_ns(), self.until_ns(front_end));
        until_ns > now_ns && until_ns + IN_TOUCH_NS > now_ns + self.ttl_ns
    }

    /// Records that a ticket has a seat at a front-end. Reports a failure if it also has a seat elsewhere
    /// that may still be used.
    ///
    /// A front-end that is cut off is an exception, because it can't know that another one took the ticket over.
    /// The exception lasts while the cluster may not know that a front-end has the user.
    pub(super) fn record_seat(&mut self, ticket: u64, front_end: u64) {
        self.waits_no_more(ticket, front_end, true);
        // A front-end may admit parents until it hears of the closure. A lease begins when the front-end asks for it.
        let closed_ns = self.closed_ns.unwrap_or(u64::MAX);
        let hears = self.until_ns(front_end) > closed_ns.saturating_add(self.ttl_ns);
        let is_closed = hears && self.is_closed(ticket);
        if let Some(known) = self.tickets.get_mut(&ticket)
            && !std::mem::replace(&mut known.admitted, true)
            && is_closed
        {
            let what =
                format!("front-end {front_end} admitted ticket {ticket:x} of a closed class");
            self.trace.failed(what);
        }
        let now_ns = system_calls::now_ns();
        if self.until_ns(front_end) <= now_ns {
            self.trace.count("seat from the reserve");
        }
        let Some(other) = self
            .seats
            .insert(ticket, front_end)
            .filter(|&other| other != front_end)
        else {
            return;
        };
        self.trace.count("seat taken over");
        let is_unconfirmed = |at| self.unconfirmed.contains(&(ticket, at));
        let is_known = !is_unconfirmed(front_end) && !is_unconfirmed(other);
        if is_known && self.is_in_touch(front_end) && self.is_in_touch(other) {
            let what =
                format!("ticket {ticket:x} has seats at two front-ends, {front_end} and {other}");
            self.trace.failed(what);
        }
    }

    pub(super) fn record_departure(&mut self, ticket: u64, front_end: u64) {
        self.waits_no_more(ticket, front_end, false);
        self.classes.remove(&(ticket, front_end));
        self.present.remove(&(ticket, front_end));
        self.unconfirmed.remove(&(ticket, front_end));
        if self.seats.get(&ticket) == Some(&front_end) {
            self.seats.remove(&ticket);
        }
    }
}
