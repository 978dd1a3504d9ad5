//! Judges a run from the people's side, all along.
//!
//! | finding | promise |
//! | --- | --- |
//! | Budget | the gates together never let more sessions through than there are slots |
//! | Fence | no gate serves on a lease that the cluster has given to its heir |
//! | Twice | one person has one session |
//! | Logout, Idle | a confirmed logout frees its slot, and a silent user's slot frees on time |
//! | Refused, Place | a session or a place ends only by its own logout or limit |
//! | Closed | no one reads that an open portal is closed |
//! | Stall | free slots go to those who wait |
//! | Portal | the balancer soon avoids a gate that alone can't reach the portal |
//!
//! Three quarters of the runs have one fault at a time, and all findings count. The others have
//! several faults at once, and only `Budget`, `Fence` and `Closed` count. In every run, the portal
//! must be full again within 200 s after the last fault.
//!
//! # While a fault may delay slots
//!
//! `Twice`, `Logout`, `Idle` and `Stall` don't count at these times, which `faults` announces:
//!
//! - in the first 15 s of a run, and for 7 s after each repair;
//! - for `fence_s` plus 6 s after a fault begins, unless the fault only cuts the way to the portal;
//! - for 4 s more for each further gate that may have to step aside after a cut between gates;
//! - for as long as messages are late and lost.
//!
//! `Stall` is left out for another 10 s after each of these times.
//!
//! Without the cluster, a third of the slots may idle: `Stall` then asks for only 24 of the 36.
//! This holds while some or all gates are cut from the cluster alone, or their disks hang, and for
//! 17 s after the repair. Slots that were at the cluster stay there meanwhile, and the judge
//! doesn't count them.
//!
//! # Margins
//!
//! - `Stall`: a slot counts as used for 10 s after its session has ended. One run in eight has room
//!   for all users, and judges no stall.
//! - `Refused`: a session may end 2 s before its limit, or once its user begins to log out.
//! - `Idle`: a session may end 5 s after its limit of 40 s, or of 70 s at work.
//! - `Logout`: a session may last 0.5 s after a confirmed logout, and 22 s after a logout page. An
//!   unconfirmed logout need not end it.
//! - `Twice`: a session doesn't count once its user begins to log out.
//! - `Place`: a user may get another place, if its arrival second is no later.
//! - `Portal`: a gate may get pages for 10 s after it has lost the portal. If all gates have lost
//!   it, they may get pages until the repair.
//!
//! # Cases that are no finding
//!
//! - During a cut, Léa's telephone and laptop each get a place or a session, and one of the two
//!   ends afterwards. She has lost nothing if she keeps the earlier place, or either session. The
//!   requests of both devices count as activity of the session that stays.
//! - The answer that gave Léa a session is lost, so none of her devices knows it. The judge then
//!   believes the gates that the session is hers.
//! - Her session ends before all gates have a copy of it, and she is let in on a new one. She has
//!   lost nothing, because the old session may have died with its gate.
//! - A gate serves a request while it is cut off from everything, or within 0.3 s before it is cut
//!   off like that, dies or freezes. The request need not keep its session alive, and a logout page
//!   need not end it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use super::device::{Device, Known, Seen};
use super::now_ms;
use super::plan::{IDLE_S, Plan, WORK_S, Weather};
use crate::trace::Trace;

const IDLE_MS: u64 = IDLE_S as u64 * 1_000;
const WORK_MS: u64 = WORK_S as u64 * 1_000;
/// Time for which a session outlasts a page of a `logout` rule.
const LOGOUT_PAGE_MS: u64 = 20_000;
/// Gates count in whole seconds, on clocks that drift.
const EARLY_MS: u64 = 2_000;
/// The same, and an heir knows the last request to a twentieth of the idle limit.
const LATE_MS: u64 = EARLY_MS + IDLE_MS / 20 + 1_000;
/// Time from the end of a session until the next user is in.
const REFILL_MS: u64 = 10_000;
/// Time for the portal to be full after the last fault: after a storm, a lease may have to expire,
/// and then a restart's kept slots and a call that no one answers.
const FULL_WITHIN_MS: u64 = 200_000;

/// The sessions that one gate would let through.
pub struct View {
    pub gate: usize,
    pub lease: Option<quota::LeaseId>,
    pub let_in: Vec<u64>,
    /// For each of them, the hash of its user's identity or key.
    pub names: Vec<u64>,
    /// Its slots that are held back, and those of users who were called.
    pub unused: (u64, u64),
}

/// The cost that the book allows for a fault.
#[derive(Debug, Clone, Copy)]
pub enum Expectation {
    /// Slots may move late for this long. No seated user may notice.
    Delay(u64),
    /// For this long, slots that were at the cluster stay there.
    NoCluster(u64),
    /// This gate can tell no one what it has seen in its last moments, or sees for this long.
    Unheard(usize, u64),
    /// Pages may fail on their way to the portal for this long.
    PagesFail(u64),
    /// The faults are over, and people who are in stay for their lesson.
    Lesson,
}

#[derive(Default)]
struct Session {
    person: Option<usize>,
    /// Its user, as the gates say. It counts only until a device has been told of the session.
    name: Option<u64>,
    /// Each request that has passed: its time, its gate, and the end that it has earned.
    requests: Vec<(u64, usize, u64)>,
    /// No request has earned a later end.
    last_end_ms: u64,
    is_logging_out: bool,
    /// Whether all gates that serve have had it at once.
    is_copied: bool,
    /// When a logout was confirmed; with its gate if it was only a page that passed.
    logout: Option<(u64, Option<usize>)>,
}

pub struct Judge {
    plan: Plan,
    trace: Trace,
    sessions: BTreeMap<u64, Session>,
    let_in: BTreeSet<u64>,
    /// Times at which sessions have lately ended.
    ends: VecDeque<u64>,
    settled_ms: u64,
    cluster_back_ms: u64,
    portal_back_ms: u64,
    unheard: Vec<(usize, Range<u64>)>,
    lesson_ms: Option<u64>,
    found: BTreeSet<&'static str>,
    is_done: bool,
}

impl Judge {
    pub fn new(plan: Plan, trace: Trace) -> Self {
        Self {
            plan,
            trace,
            sessions: BTreeMap::new(),
            let_in: BTreeSet::new(),
            ends: VecDeque::new(),
            settled_ms: 0,
            cluster_back_ms: 0,
            portal_back_ms: 0,
            unheard: Vec::new(),
            lesson_ms: None,
            found: BTreeSet::new(),
            is_done: false,
        }
    }

    pub fn is_done(&self) -> bool {
        self.is_done
    }

    pub fn has_lesson_begun(&self) -> bool {
        self.lesson_ms.is_some()
    }

    pub fn expect(&mut self, expectation: Expectation) {
        let now_ms = now_ms();
        match expectation {
            Expectation::Delay(ms) => self.settled_ms = self.settled_ms.max(now_ms + ms),
            Expectation::NoCluster(ms) => self.cluster_back_ms = now_ms + ms,
            Expectation::Unheard(gate, ms) => self.unheard.push((gate, now_ms - 300..now_ms + ms)),
            Expectation::PagesFail(ms) => self.portal_back_ms = now_ms + ms,
            Expectation::Lesson => self.lesson_ms = Some(now_ms),
        }
    }

    /// Records the first finding of each kind.
    pub fn find(&mut self, kind: &'static str, what: String) {
        if self.found.insert(kind) {
            self.trace
                .failed(format!("{kind} at {} ms: {what}", now_ms()));
        }
    }

    /// Records a finding that several faults at once may cause, but no single one.
    fn find_harm(&mut self, kind: &'static str, what: String) {
        if self.plan.weather == Weather::OneFault {
            self.find(kind, what);
        }
    }

    /// Judges the answer to a person who waits, and has been told of a `place`.
    pub fn polled(
        &mut self,
        device: &Device,
        place: Option<(u64, u32)>,
        sent_ms: u64,
        seen: &Seen,
    ) {
        // A lost answer may give a person two places, and the earlier one is no loss.
        let is_kept = device
            .place()
            .zip(place)
            .is_some_and(|(new, old)| new.0 == old.0 || new.1 <= old.1);
        let is_behind = !is_kept && matches!(seen, Seen::Out { .. });
        self.note(device, (sent_ms, false), seen);
        self.trace.count("polls judged");
        let is_lost = matches!(seen, Seen::Out { state, .. } if state == "lost" || state == "over");
        if matches!(seen, Seen::Out { state, .. } if state == "no-entry") {
            self.find("Closed", format!("person {} reads it", device.person));
        }
        if let Some((id, _)) = place.filter(|_| is_lost || is_behind) {
            self.find_harm(
                "Place",
                format!("person {} has lost {id}: {seen:?}", device.person),
            );
        }
    }

    /// Judges the answer to a person who has the session `id`.
    pub fn opened(&mut self, device: &Device, id: u64, request: (u64, bool), seen: &Seen) {
        self.trace.count("pages judged");
        // In a cut, each of a person's devices may get a session. "Twice" judges that one remains.
        let is_copied = self.sessions.get(&id).is_some_and(|it| it.is_copied);
        let is_open = self.let_in.contains(&id) || !is_copied;
        let is_twin =
            |other| device.known != Known::Cookie && (is_open || self.let_in.contains(&other));
        let is_in = matches!(*seen, Seen::In { id: shown, .. } if shown == id || is_twin(shown));
        if !is_in && self.is_owed(id) {
            let (person, known) = (device.person, device.known);
            self.find_harm(
                "Refused",
                format!("person {person} by {known:?} with {id}: {seen:?}"),
            );
        }
        self.note(device, request, seen);
        self.allow(id, if request.1 { WORK_MS } else { IDLE_MS });
        if let Seen::In { gate, .. } = *seen
            && !device.balancer.reaches_portal(gate)
            && request.0 > self.portal_back_ms
        {
            self.find_harm(
                "Portal",
                format!("gate {gate} gets pages that it can't deliver"),
            );
        }
    }

    pub fn logs_out(&mut self, id: u64) {
        self.trace.tell(format_args!("{id} logs out"));
        self.sessions.entry(id).or_default().is_logging_out = true;
    }

    pub fn logout_page(&mut self, id: u64, seen: &Seen) {
        self.trace
            .tell(format_args!("{id} has opened the logout page: {seen:?}"));
        self.allow(id, IDLE_MS);
        if let Seen::In { gate, .. } = *seen {
            self.trace.count("logout pages judged");
            self.sessions.entry(id).or_default().logout = Some((now_ms(), Some(gate)));
        }
    }

    pub fn logged_out(&mut self, id: u64, is_confirmed: bool) {
        self.trace
            .tell(format_args!("{id} has logged out: {is_confirmed}"));
        self.trace.count(if is_confirmed {
            "logouts judged"
        } else {
            "logouts unconfirmed"
        });
        self.allow(id, IDLE_MS);
        self.sessions.entry(id).or_default().logout = is_confirmed.then(|| (now_ms(), None));
    }

    fn note(&mut self, device: &Device, (sent_ms, is_work): (u64, bool), seen: &Seen) {
        let (person, known, id) = (device.person, device.known, device.id());
        self.trace.tell(format_args!(
            "person {person} {known:?} {id:?} {sent_ms} {is_work} {seen:?}"
        ));
        let earned_ms = if is_work { WORK_MS } else { IDLE_MS };
        id.inspect(|&id| self.allow(id, earned_ms));
        if let Seen::In { gate, id } = *seen {
            let session = self.sessions.entry(id).or_default();
            if session.person.replace(person).is_none() {
                self.trace.count("sessions judged");
            }
            session.requests.push((now_ms(), gate, sent_ms + earned_ms));
        }
    }

    /// Notes a request that may have kept a session alive for this long.
    fn allow(&mut self, id: u64, ms: u64) {
        let session = self.sessions.entry(id).or_default();
        session.last_end_ms = session.last_end_ms.max(now_ms() + ms);
    }

    fn is_heard(&self, gate: usize, at_ms: u64) -> bool {
        !self
            .unheard
            .iter()
            .any(|it| it.0 == gate && it.1.contains(&at_ms))
    }

    /// Whether a session must still be open.
    fn is_owed(&self, id: u64) -> bool {
        let session = self.sessions.get(&id).filter(|it| !it.is_logging_out);
        let mut requests = session.into_iter().flat_map(|it| &it.requests);
        requests.any(|&(at_ms, gate, end_ms)| {
            self.is_heard(gate, at_ms) && now_ms() + EARLY_MS < end_ms
        })
    }

    /// Judges whom the gates would let through now.
    pub fn look(&mut self, views: &[View]) {
        let now_ms = now_ms();
        let all = BTreeSet::from_iter(views.iter().flat_map(|it| it.let_in.iter().copied()));
        for (&id, &name) in views.iter().flat_map(|it| it.let_in.iter().zip(&it.names)) {
            self.sessions.entry(id).or_default().name = Some(name);
        }
        let before = std::mem::replace(&mut self.let_in, all.clone());
        for id in before.difference(&all) {
            self.trace
                .tell(format_args!("{id} has ended, {} are in", all.len()));
            self.ends.push_back(now_ms);
            // Of a person's two sessions, the one that stays has the time that both have earned.
            let left_ms = self.sessions[id].last_end_ms.saturating_sub(now_ms);
            let Session { person, name, .. } = self.sessions[id];
            let is_twin = |it: &&u64| match self.sessions[it].person {
                None => person.is_some() && self.sessions[it].name == name,
                other => other == person,
            };
            for &twin in Vec::from_iter(before.intersection(&all).filter(is_twin)) {
                self.allow(twin, left_ms);
            }
        }
        for &id in all.difference(&before) {
            self.trace
                .tell(format_args!("{id} has begun, {} are in", all.len()));
            if self.sessions.get(&id).is_none_or(|it| it.person.is_none()) {
                self.allow(id, IDLE_MS);
            }
        }
        for id in &all {
            let session = self.sessions.entry(*id).or_default();
            session.is_copied = session.is_copied
                || views
                    .iter()
                    .all(|it| it.let_in.is_empty() || it.let_in.contains(id));
        }
        if now_ms.is_multiple_of(1_000) {
            let gates = views.iter().map(|it| (it.gate, it.let_in.len(), it.unused));
            self.trace.tell(format_args!(
                "gates, in, held, called: {:?}",
                Vec::from_iter(gates)
            ));
        }
        self.ends.retain(|at_ms| now_ms < at_ms + REFILL_MS);
        if all.len() > self.plan.slots {
            let counts = Vec::from_iter(views.iter().map(|it| (it.gate, it.let_in.len())));
            self.find(
                "Budget",
                format!("{} sessions; by gate: {counts:?}", all.len()),
            );
        }
        if now_ms >= self.settled_ms {
            self.check_ends(&all);
        }
        self.check_turnover();
    }

    fn check_ends(&mut self, let_in: &BTreeSet<u64>) {
        let (now_ms, mut people) = (now_ms(), BTreeMap::new());
        for &id in let_in {
            let Session {
                person,
                last_end_ms,
                logout,
                is_logging_out,
                ..
            } = self.sessions[&id];
            let is_logged_out = match logout {
                Some((at_ms, None)) => now_ms > at_ms + 500,
                Some((at_ms, Some(gate))) => {
                    self.is_heard(gate, at_ms) && now_ms > at_ms + LOGOUT_PAGE_MS + EARLY_MS
                }
                None => false,
            };
            if is_logged_out {
                self.find_harm(
                    "Logout",
                    format!("{id} is in after its logout at {logout:?}"),
                );
            } else if now_ms > last_end_ms + LATE_MS {
                self.find_harm(
                    "Idle",
                    format!("{id} should have ended at {last_end_ms} ms"),
                );
            }
            if let Some(other) = person
                .filter(|_| !is_logging_out)
                .and_then(|it| people.insert(it, id))
            {
                self.find_harm("Twice", format!("person {person:?} has {other} and {id}"));
            }
        }
    }

    fn check_turnover(&mut self) {
        let (now_ms, count) = (now_ms(), self.let_in.len());
        let slots = if self.plan.has_room {
            0
        } else {
            self.plan.slots
        };
        let usable = match now_ms < self.cluster_back_ms + REFILL_MS {
            true => slots * 2 / 3,
            false => slots,
        };
        if now_ms >= self.settled_ms + REFILL_MS && count + self.ends.len() < usable {
            let ends = self.ends.len();
            self.find_harm(
                "Stall",
                format!("{count} of {slots} are in, and {ends} have just left"),
            );
        }
        let Some(lesson_ms) = self.lesson_ms else {
            return;
        };
        // By then, a session that no one uses has had to end.
        self.is_done = now_ms > lesson_ms + IDLE_MS + LATE_MS && count >= slots;
        if now_ms > lesson_ms + FULL_WITHIN_MS {
            self.find(
                "Stall",
                format!("only {count} of {slots} are in for the lesson"),
            );
            self.is_done = true;
        }
    }
}
