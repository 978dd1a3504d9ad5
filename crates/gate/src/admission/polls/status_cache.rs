//! The latest status of the lease and the queue. The gate refreshes it a few times per second, so that requests needn't
//! wait for the queue's lock to read it.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use client::{FrontEnd, QueueStatus};

/// Time without an answer of the coordinator, or without a lease, after which the gate tells users that it can't admit
/// them. Electing a new leader takes less.
const CUT_OFF_AFTER: Duration = Duration::from_secs(5);

/// The latest status of the lease and the queue.
#[derive(Debug, Default)]
pub struct StatusCache {
    latest: RwLock<Option<Arc<CachedStatus>>>,
    openings: RwLock<Openings>,
}

/// When users who can't enter now can enter again, in seconds since 1970, if the calendar says so.
#[derive(Debug, Default)]
pub struct Openings {
    /// For users whose class has no mode of its own.
    pub all: Option<i64>,
    /// For classes that have one, by position in the pool's rules.
    pub classes: BTreeMap<u8, Option<i64>>,
}

/// Status of the lease and the queue at one moment.
#[derive(Debug)]
pub struct CachedStatus {
    /// The status.
    pub queue: QueueStatus,
    /// The pool's first class of normal priority, else its very first, for users whose class is unknown.
    pub first_class: String,
    /// Other gates of the region: (reachable, unreachable).
    pub peers: (u64, u64),
    /// Slots that are held back for the copies of other gates.
    pub held: u64,
    /// The time between two of this gate's new users, if the region has a rate.
    pub pace: Option<Duration>,
    /// Time for which a user is warned of a session's end, in seconds; 0 without a limit.
    pub warning_s: u32,
    /// The pool's idle limit, in seconds.
    pub idle_s: Option<u32>,
    cached_at: Instant,
    /// When the coordinator last answered.
    connected_at: Instant,
    /// When the lease ends, or when it ended.
    leased_until: Instant,
}

impl StatusCache {
    /// Returns the latest status; `None` before the first lease.
    pub fn get(&self) -> Option<Arc<CachedStatus>> {
        let latest = self.latest.read().unwrap_or_else(PoisonError::into_inner);
        latest.clone()
    }

    /// Runs a function while no one can read the status.
    #[cfg(test)]
    pub fn while_locked<R>(&self, f: impl FnOnce() -> R) -> R {
        let _locked = self.latest.write();
        f()
    }

    /// Reads the status again.
    pub fn refresh(&self, front_end: &FrontEnd) {
        let classes = front_end.classes();
        let normal = front_end.shared().inspect(|it| {
            let mut all = (0..=u8::MAX).zip(&classes);
            all.find(|&(class, _)| it.gate.queue.is_normal(class))
        });
        let first_class = normal.map(|it| it.1).or(classes.first());
        let first_class = first_class.cloned().unwrap_or_default();
        let previous = self.get();
        // The clock first, so that the lease ends no later here than in the queue.
        let (now, queue) = (Instant::now(), front_end.status());
        let mut status = CachedStatus::new(previous.as_deref(), queue, first_class, now);
        let peers = front_end.shared().peers();
        let reachable = peers.iter().filter(|peer| peer.is_reachable).count();
        status.peers = (reachable as u64, (peers.len() - reachable) as u64);
        let session = front_end
            .shared()
            .inspect(|it| it.rules.session.with_defaults());
        (status.warning_s, status.idle_s) = (session.warning_s, session.idle_s);
        status.held = front_end.shared().inspect(|it| it.gate.held());
        status.pace = front_end.shared().inspect(|it| it.gate.queue.pace());
        *self.latest.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(status));
    }

    /// Whether the gate is cut off and its lease has expired, which may have ended sessions.
    pub fn is_stranded(&self) -> bool {
        let now = Instant::now();
        self.get()
            .is_none_or(|it| it.is_cut_off(now) && !it.has_lease(now))
    }

    /// Returns when the users of a class can enter again, in seconds since 1970, if the calendar says so.
    pub fn opens_unix_s(&self, class: u8) -> Option<i64> {
        let openings = self.openings.read().unwrap_or_else(PoisonError::into_inner);
        let own = openings.classes.get(&class).copied();
        own.unwrap_or(openings.all)
    }

    /// Sets when users can enter again.
    pub fn set_openings(&self, openings: Openings) {
        *self
            .openings
            .write()
            .unwrap_or_else(PoisonError::into_inner) = openings;
    }
}

impl CachedStatus {
    fn new(previous: Option<&Self>, queue: QueueStatus, first_class: String, now: Instant) -> Self {
        let connected_at = match previous {
            Some(previous) if !queue.lease.connected => previous.connected_at,
            _ => now,
        };
        let expires_in = queue.lease.expires_in;
        let leased_until = match previous {
            Some(previous) if expires_in.is_zero() => previous.leased_until.min(now),
            _ => now + expires_in,
        };
        Self {
            queue,
            first_class,
            peers: (0, 0),
            held: 0,
            pace: None,
            warning_s: 0,
            idle_s: None,
            cached_at: now,
            connected_at,
            leased_until,
        }
    }

    /// Whether the gate has no lease at `now`, or is cut off from the coordinator.
    pub fn is_cut_off(&self, now: Instant) -> bool {
        let lease = &self.queue.lease;
        let is_long_ago = |then| now.saturating_duration_since(then) >= CUT_OFF_AFTER;
        // The gate can't admit users without a lease, even if the coordinator answers.
        if lease.superseded || is_long_ago(self.leased_until) {
            return true;
        }
        !lease.connected && (self.leased_until <= now || is_long_ago(self.connected_at))
    }

    /// Whether the gate can still use the slots of its lease at `now`.
    pub fn has_lease(&self, now: Instant) -> bool {
        !self.queue.lease.superseded && now < self.leased_until
    }

    /// Returns the current second of cluster time.
    pub fn cluster_second(&self) -> u32 {
        let age_s = u32::try_from(self.cached_at.elapsed().as_secs()).unwrap_or(u32::MAX);
        self.queue.second.saturating_add(age_s)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::Status;
    use client::queue::{Accuracy, Modes};

    fn cached(previous: Option<&CachedStatus>, lease: Status, at: Instant) -> CachedStatus {
        let queue = QueueStatus {
            lease,
            waiting: 0,
            walk_in: true,
            modes: Modes::default(),
            reserve: 0,
            second: 0,
            accuracy: Accuracy::default(),
            has_passes: false,
        };
        CachedStatus::new(previous, queue, String::new(), at)
    }

    #[test]
    fn gate_is_cut_off_after_five_seconds_without_an_answer_or_a_lease() {
        let (start, s) = (Instant::now(), Duration::from_secs);
        let lease = |expires_in, connected| Status {
            expires_in,
            connected,
            ..Status::default()
        };
        let well = cached(None, lease(s(10), true), start);
        assert!(!well.is_cut_off(start + s(1)));
        let silent = cached(Some(&well), lease(s(9), false), start + s(1));
        assert!(!silent.is_cut_off(start + s(4)));
        assert!(silent.is_cut_off(start + s(5)));
        let short = cached(Some(&well), lease(s(1), false), start + s(1));
        assert!(short.is_cut_off(start + s(2)), "no answer, and no lease");

        // The coordinator answers, but doesn't renew the lease.
        let mut without = cached(Some(&well), lease(s(0), true), start + s(2));
        for second in 3..7 {
            assert!(!without.is_cut_off(start + s(second)), "{second}");
            without = cached(Some(&without), lease(s(0), true), start + s(second));
        }
        assert!(without.is_cut_off(start + s(7)));
        let again = cached(Some(&without), lease(s(10), true), start + s(8));
        assert!(!again.is_cut_off(start + s(8)));

        let superseded = Status {
            superseded: true,
            ..lease(s(10), true)
        };
        assert!(cached(None, superseded, start).is_cut_off(start));
    }
}
