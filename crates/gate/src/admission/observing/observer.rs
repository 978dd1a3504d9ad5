//! Counts what a gate would have done, while it lets every request through.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use api::v1::Observation;
use client::tokens::TOKEN_LIFE_S;
use front_end::queue::{LOGOUT_PAGE_S, Step};

use super::observed_speed::ObservedSpeed;
use crate::admission::answer::{Answer, TokenChange};
use crate::admission::hints::{Hint, Hints};
use crate::config::{Action, Trial};
use crate::path_log::PathLog;
use crate::request::{PortalRequest, RequestKind, User};
use crate::user_status::{State, UserStatus};

/// Maximum number of sessions that the gate tells apart.
const MAX_SESSIONS: usize = 1 << 21;
/// Start of an observer's tokens. A gate that enforces takes them for invalid invitations.
const TOKEN_START: &str = "EwAA";

/// Counts what a gate would have done.
#[derive(Debug)]
pub struct Observer {
    trial: Trial,
    hasher: RandomState,
    devices: Hints,
    paths: PathLog,
    started: Instant,
    sessions: Mutex<Sessions>,
}

/// Counts of an observing gate since it started.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observed {
    /// Sessions now.
    pub sessions: u64,
    /// Most sessions at a time.
    pub peak: u64,
    /// Sessions that began while the capacity was used up.
    pub would_wait: u64,
    /// Requests, by kind and outcome.
    pub requests: BTreeMap<[&'static str; 2], u64>,
}

#[derive(Debug, Default)]
struct Sessions {
    capacity: Option<u64>,
    /// Second in which each session becomes idle.
    ends: HashMap<u64, u64>,
    /// The same, the earliest first.
    by_end: BTreeSet<(u64, u64)>,
    /// Sessions that the pages after their logout don't extend.
    logging_out: HashSet<u64>,
    observed: Observed,
    speed: ObservedSpeed,
}

impl Observer {
    /// Begins to count.
    pub fn new(trial: Trial) -> Self {
        Self {
            trial,
            hasher: RandomState::new(),
            devices: Hints::default(),
            paths: PathLog::default(),
            started: Instant::now(),
            sessions: Mutex::new(Sessions {
                capacity: trial.capacity,
                ..Sessions::default()
            }),
        }
    }

    /// Takes the most slots that the region can have, unless the settings name a capacity.
    pub fn set_region_capacity(&self, capacity: Option<u64>) {
        self.lock().capacity = self.trial.capacity.or(capacity);
    }

    /// Returns the counts.
    pub fn observed(&self) -> Observed {
        let sessions = self.lock();
        Observed {
            sessions: sessions.ends.len() as u64,
            ..sessions.observed.clone()
        }
    }

    /// Returns the counts for the cluster.
    pub fn observation(&self) -> Observation {
        let (mut sessions, mut counts) = (self.lock(), Observation::default());
        counts.observed_s = self.started.elapsed().as_secs();
        counts.sessions = sessions.ends.len() as u64;
        (counts.peak, counts.would_wait) = (sessions.observed.peak, sessions.observed.would_wait);
        sessions.speed.complete(&mut counts);
        counts
    }

    /// Counts an answer of the portal.
    pub(in crate::admission) fn count_answer(&self, is_slow: bool) {
        let sessions = &mut *self.lock();
        let (now_s, open) = (self.started.elapsed().as_secs(), sessions.ends.len() as u64);
        sessions.speed.count(now_s, open, is_slow);
    }

    /// Counts a request, and returns the answer that lets it through.
    pub(in crate::admission) fn observe(&self, user: &User, wanted: &PortalRequest) -> Answer {
        let device = Hint::Seat {
            device: user.device,
        };
        let mut sessions = self.lock();
        let id = self.id(user, &mut sessions);
        let of_device = || {
            self.devices
                .get(device)
                .filter(|_| wanted.is_anonymous_part)
        };
        let is_in = id
            .or_else(of_device)
            .is_some_and(|id| sessions.ends.contains_key(&id));
        let can_queue = wanted.kind != RequestKind::Other || user.credential.is_some();
        let outcome = match wanted.action {
            Some(Action::Bypass) => "bypass",
            _ if is_in => "seated",
            _ if sessions.is_full() && can_queue => "queued",
            _ if sessions.is_full() => "refused",
            _ if can_queue || id.is_some() => "admitted",
            _ => "borrowed",
        };
        *sessions
            .observed
            .requests
            .entry([wanted.label, outcome])
            .or_default() += 1;
        match (id, wanted.action) {
            _ if wanted.is_speculation => {}
            (Some(id), None) => {
                sessions.extend(id, self.idle_end_s());
                self.devices.set(device, id);
            }
            (Some(id), Some(Action::Logout)) if is_in && wanted.step == Some(Step::Logout) => {
                sessions.set_end(
                    id,
                    self.started.elapsed().as_secs() + u64::from(LOGOUT_PAGE_S),
                );
                sessions.logging_out.insert(id);
            }
            (Some(id), Some(Action::Logout)) if !wanted.is_cross_site => drop(sessions.end(id)),
            (None, _) if matches!(outcome, "borrowed" | "refused") => {
                if let Some(path) = self.paths.due(&wanted.path, self.started.elapsed()) {
                    let kind = wanted.label;
                    tracing::info!(kind, path, "a full portal would refuse such requests");
                }
            }
            _ => {}
        }
        match wanted.action {
            None => Self::answer(user),
            Some(_) => UserStatus::new(State::Seated).into(),
        }
    }

    /// Counts activity that a page or an app reports to the gate itself.
    pub(in crate::admission) fn touch(&self, user: &User) {
        let mut sessions = self.lock();
        if let Some(id) = self.id(user, &mut sessions) {
            sessions.extend(id, self.idle_end_s());
        }
    }

    /// Ends a user's session.
    pub(in crate::admission) fn leave(&self, user: &User) {
        let mut sessions = self.lock();
        if let Some(id) = self.id(user, &mut sessions) {
            sessions.end(id);
        }
    }

    /// Tells a user that they are in, and gives a token to one who has none.
    pub(in crate::admission) fn answer(user: &User) -> Answer {
        let change = match user.tokens.is_empty() {
            true => TokenChange::Replace {
                token: format!("{TOKEN_START}{:016x}", fastrand::u64(..)),
                max_age_s: TOKEN_LIFE_S,
            },
            false => TokenChange::Keep,
        };
        Answer::Status(UserStatus::new(State::Seated), change)
    }

    /// Returns the id of a user's session. After a login, the browser's session is the person's.
    fn id(&self, user: &User, sessions: &mut Sessions) -> Option<u64> {
        let by_token = user.tokens.first().map(|token| self.hasher.hash_one(token));
        let by_app = user.credential.map(|hash| hash as u64);
        let by_person = user
            .person
            .as_ref()
            .map(|who| self.hasher.hash_one(who.key));
        let mut ids = [by_person, by_token, by_app].into_iter().flatten();
        let id = ids.next()?;
        for other in ids {
            if let Some(end_s) = sessions.end(other) {
                sessions.set_end(id, end_s);
            }
        }
        Some(id)
    }

    fn idle_end_s(&self) -> u64 {
        self.started.elapsed().as_secs() + u64::from(self.trial.idle_s)
    }

    /// Locks the sessions, and ends the idle ones.
    fn lock(&self) -> MutexGuard<'_, Sessions> {
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        let now_s = self.started.elapsed().as_secs();
        while let Some(&(_, id)) = sessions.by_end.first().filter(|(end_s, _)| *end_s < now_s) {
            sessions.end(id);
        }
        sessions
    }
}

impl Sessions {
    fn is_full(&self) -> bool {
        self.capacity
            .is_some_and(|most| self.ends.len() as u64 >= most)
    }

    /// Extends a session, or begins it.
    fn extend(&mut self, id: u64, end_s: u64) {
        if self.logging_out.contains(&id) {
            return;
        }
        if !self.ends.contains_key(&id) {
            if self.ends.len() >= MAX_SESSIONS {
                return;
            }
            self.observed.would_wait += u64::from(self.is_full());
        }
        self.set_end(id, end_s);
        self.observed.peak = self.observed.peak.max(self.ends.len() as u64);
    }

    fn set_end(&mut self, id: u64, end_s: u64) {
        self.end(id);
        self.ends.insert(id, end_s);
        self.by_end.insert((end_s, id));
    }

    /// Ends a session, and returns when it would have become idle.
    fn end(&mut self, id: u64) -> Option<u64> {
        let end_s = self.ends.remove(&id)?;
        self.by_end.remove(&(end_s, id));
        self.logging_out.remove(&id);
        Some(end_s)
    }
}
