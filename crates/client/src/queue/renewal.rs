//! Makes the queue's part of each renewal, and puts the granted slots to use.

use std::sync::Arc;
use std::time::Duration;

use quota::{QueueGrant, QueueReport, Schedule};

use super::resumed_sessions::ResumedSessions;
use super::slab::NONE;
use super::{Event, Queue, buckets};
use crate::seats::MAX_SEATS;

/// Content of a renewal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    /// Slots that the queue keeps, in use or idle.
    pub kept: u64,
    /// Slots that the queue asks for: those in use, one for each waiting user, and spare ones.
    pub wanted: u64,
    /// Sessions and waiting users.
    pub queue: QueueReport,
}

impl Queue {
    /// Makes the next report. Until the answer, the queue uses no more slots than the report keeps.
    pub fn report(&mut self, now: Duration) -> Report {
        self.tick(now);
        self.reported = now;
        self.loans.reported_s = self.clock.second(now).unwrap_or(0);
        self.loans.is_urgent = false;
        let spare = if self.stopping { 0 } else { self.spare() };
        let (seated, awaited) = (self.seats.usage().in_use, self.resumed.awaited());
        let used = seated + awaited;
        let idle = match (self.opens(), self.open) {
            // The own queue gets them until a node answers.
            _ if self.cut_off => self.seats.usage().limit,
            (true, _) => spare + self.eligible(),
            (false, true) => spare,
            (false, false) => 0,
        };
        let usage = self.seats.cap(seated + idle);
        let kept = used.max(usage.limit + awaited).min(self.slots);
        let in_use = used.min(kept);
        if !mutation::on("use-given-back") {
            self.slots = kept;
        }
        // Sessions on the reserve stay there until the lease has slots for them.
        let on_reserve = used - in_use;
        self.reserve = self.reserve_granted.max(self.reserve.min(on_reserve));
        self.cap_cut_off();
        self.reported_tally = self.tally.clone();
        let (waiting, complete_before_s) = match self.clock.second(now) {
            Some(now_s) if !self.stopping => buckets::buckets(&self.waiting, now_s),
            // Without waiting users, the cluster does not have to wait for later reports either.
            _ => (Vec::new(), NONE),
        };
        // No other user may overtake the users whose claims are open.
        let complete_before_s = self
            .claims
            .oldest_kept(|class| !self.modes.is_shut(class))
            .unwrap_or(NONE)
            .min(complete_before_s);
        let (claims, released, refused) = self.claims.report();
        let users: u64 = waiting.iter().map(|bucket| u64::from(bucket.users)).sum();
        Report {
            kept,
            wanted: used + users + spare,
            queue: QueueReport {
                in_use,
                waiting,
                complete_before_s,
                counts: self.tally.by_class(),
                passes: self.tally.by_pass(),
                reserve: self.reserve,
                claims,
                released,
                refused,
                portal: self.tally.portal,
            },
        }
    }

    /// Takes the answer to the last report. Its slots are usable before `deadline`, on the same clock as `now`.
    pub fn granted(&mut self, now: Duration, deadline: Duration, grant: &QueueGrant) {
        self.learn_time(now, grant.now_ms);
        let Some(now_s) = self.clock.second(now) else {
            return;
        };
        let kept = std::mem::replace(&mut self.slots, grant.grant.slots.min(MAX_SEATS));
        self.deadline = deadline;
        self.loans.answered_s = self.loans.reported_s;
        (self.reserve_granted, self.cut_off) = (grant.reserve, false);
        self.reserve = self.reserve.max(grant.reserve);
        self.walk_in = match self.stopping {
            true => Schedule::default(),
            false => grant.walk_in.clone(),
        };
        self.modes.update(grant);
        if let Some(forecast) = &grant.forecast {
            self.forecast = Arc::clone(forecast);
        }
        self.slow_ms = grant.slow_ms;
        self.tally
            .subtract(&std::mem::take(&mut self.reported_tally));
        self.set_session_rules(grant);
        match std::mem::replace(&mut self.registered, true) {
            true => self.claim_taken_over(),
            false => self.reclaim_all(),
        }
        self.settle_claims(now_s, grant);
        self.update_awaited(now_s);
        self.update_open(now);
        if !self.modes.admit_all() {
            let modes = self.modes.clone();
            self.requeue_admitted_of(|class| !modes.admit(class));
        }
        if now < deadline && !self.stopping {
            // Sessions on the reserve must not take the slots of admitted users.
            let admitted: u64 = grant.admissions.iter().map(|a| u64::from(a.users)).sum();
            let needed = (self.in_use() + admitted).min(self.slots + self.reserve);
            let returned = self.take_returned();
            let open = self.slots.max(needed) - self.resumed.awaited();
            self.seats.open(open, deadline);
            self.seat_returned(now, now_s, returned);
        }
        for admission in &grant.admissions {
            self.admit(now, now_s, admission, &grant.admissions);
        }
        self.seats.cap(self.slots - self.resumed.awaited());
        // The cluster has reclaimed slots. Their sessions end with the previous grant at the latest.
        let uncovered = match kept > self.slots {
            true => self.in_use().saturating_sub(self.slots + self.reserve),
            false => 0,
        };
        self.shorten(now_s, grant.shorten.max(uncovered));
        self.call_waiting(now);
        self.tick(now);
    }

    /// Starts with a new lease. Usually it has no slots until the first renewal reports who waits. If the cluster has lost its
    /// data, it has those in use.
    pub fn lease_taken(&mut self, slots: u64, deadline: Duration) {
        if slots == 0 {
            self.lease_ended();
        } else {
            // Their users may have gone to other front-ends meanwhile.
            self.registered = false;
            (self.slots, self.deadline) = (slots, deadline);
            self.seats.cap(slots.saturating_sub(self.awaited_slots()));
        }
    }

    /// Lets the own queue in, because no node answers. Until the next grant, the users of this front-end share its reserve
    /// and, until it expires, its lease.
    pub fn cut_off(&mut self, now: Duration) {
        if self.cut_off || self.stopping {
            return;
        }
        self.cut_off = true;
        self.requeue_checking();
        if let Some(now_s) = self.clock.second(now) {
            self.start_resumed(now_s);
        }
        self.open_own_slots();
        self.call_waiting(now);
    }

    /// While no node answers, lets users have all slots of this front-end.
    pub(super) fn open_own_slots(&mut self) {
        if self.cut_off {
            let until = match self.slots {
                0 => Duration::MAX,
                _ => self.deadline,
            };
            self.seats.open(self.own_slots(), until);
        }
    }

    /// Stops using the slots of a lease that has expired or ended. Sessions that the reserve does not cover end, the
    /// newest first. If no node can be reached, the queue admits users to the reserve until the next grant.
    pub fn lease_expired(&mut self, now: Duration, unreachable: bool) {
        (self.slots, self.open) = (0, false);
        self.walk_in = Schedule::default();
        self.requeue_admitted();
        self.resumed.lose_slots();
        self.forget_readers();
        self.seats.shut();
        let in_use = self.seats.usage().in_use;
        self.end_newest(in_use.saturating_sub(self.reserve));
        self.cut_off = false;
        if unreachable {
            self.cut_off(now);
        }
    }

    /// Stops using the slots if the lease has expired. After a pause of the whole process, a request may arrive
    /// before the keeper's next look at the clock.
    pub(super) fn expire_lease(&mut self, now: Duration) {
        self.release_held(now);
        if now >= self.deadline && self.uses_lease() {
            self.lease_expired(now, false);
        }
    }

    /// Stops admitting users and accepting arrivals. Sessions continue, and waiting users can go to other front-ends.
    pub fn stop(&mut self) {
        // The next report would give back the slots of the sessions.
        let slots = self.slots;
        self.stopping = true;
        self.suspend();
        self.slots = slots;
    }

    /// Admits no users until the next grant.
    pub fn suspend(&mut self) {
        (self.slots, self.open, self.cut_off) = (0, false, false);
        self.walk_in = Schedule::default();
        self.requeue_admitted();
        self.seats.shut();
    }

    /// Drops all users, because another epoch begins. Their tokens have to be claimed like those of another front-end.
    pub(crate) fn drop_users(&mut self) {
        self.suspend();
        self.resumed = ResumedSessions::default();
        self.claims.withdraw_kept();
        self.timed_out.forget_tickets();
        // The cluster promised the reserve to the old epoch.
        self.drop_reserve();
        // The old epoch's lease covers the copies of its seats.
        self.forget_readers();
        for at in self.users.indices().collect::<Vec<_>>() {
            let user = self.user(at);
            self.remove(at);
            self.events.push(Event::Moved(user));
        }
    }

    /// Uses no reserve until the next grant.
    pub(crate) fn drop_reserve(&mut self) {
        (self.reserve, self.reserve_granted) = (0, 0);
        self.cap_cut_off();
    }

    /// Lowers the limit of a front-end that is cut off, after its reserve has become smaller.
    fn cap_cut_off(&self) {
        if self.cut_off {
            self.seats.cap(self.own_slots());
        }
    }

    /// Slots that users can have while no node answers.
    fn own_slots(&self) -> u64 {
        let slots = self.slots + self.reserve;
        slots.saturating_sub(self.resumed.awaited())
    }

    /// Whether the next report should go out early, because arrivals have nearly used up the free slots or a claim is
    /// urgent.
    pub fn should_report_early(&self) -> bool {
        let free = self.free_slots();
        let short = self.open && (self.eligible() > 0 || free < self.spare() / 2);
        let is_lent = self.open && self.loans.count > 0 && self.loans.count >= free;
        let is_urgent = self.loans.is_urgent || self.gates.is_urgent();
        short || is_lent || is_urgent || self.claims.should_report_early()
    }

    /// Whether users may be on slots of the lease, and not on the reserve alone.
    pub(crate) fn uses_lease(&self) -> bool {
        let usage = self.seats.usage();
        let most = usage.limit.max(usage.in_use) + self.awaited_slots();
        let on_reserve = self.cut_off && self.slots == 0;
        !on_reserve && most > self.reserve || self.open
    }

    /// Whether the queue could start to admit users to the reserve.
    pub(crate) fn can_start_reserve(&self) -> bool {
        !self.cut_off && !self.stopping && self.reserve > 0
    }

    /// Slots that would cover all users, with spare ones.
    pub(crate) fn wanted(&self) -> u64 {
        self.in_use() + self.eligible() + self.spare()
    }

    /// Free slots to keep ready: one and a half times the recent peak of arrivals in one second,
    /// or the loans if they are more.
    fn spare(&self) -> u64 {
        let peak = self.arrivals.peak().max(self.loans.count);
        self.settings.spare.max(peak + peak / 2)
    }
}
