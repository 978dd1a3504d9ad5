//! The seats that pass without the queue's lock, and what their requests have to tell the queue.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use front_end::gates::{Gate, SteadySeat};
use quota::PortalAnswers;

const SHARDS: usize = 64;
/// The queue hears of a user's requests at most this often. It counts in seconds.
const ACTIVITY_EVERY_MS: u64 = 250;

/// A request that shows a seat.
#[derive(Debug, Clone, Copy)]
pub struct SeatRequest<'a> {
    /// The token, which nothing has verified.
    pub seat: &'a str,
    /// The person who shows it, if a login says so.
    pub person: Option<&'a [u8]>,
    /// Whether it keeps the session from becoming idle.
    pub is_activity: bool,
    /// Whether a browser opens a page.
    pub is_page: bool,
}

/// The seats that pass without the queue's lock. Times are milliseconds.
#[derive(Debug)]
pub struct SeatTable {
    shards: [Shard; SHARDS],
    /// Secret, so that only the very token has its hash.
    hasher: RandomState,
    /// For the gate's own seats, and for copies.
    horizons: [AtomicU64; 2],
    slow_after_ms: AtomicU64,
    /// The portal's answers in the lower half, and the slow ones in the upper half.
    portal_answers: AtomicU64,
}

/// Each has its own cache line.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Shard(Mutex<Seats>);

#[derive(Debug, Default)]
struct Seats {
    by_id: HashMap<u64, Entry>,
    /// Users whose requests the queue has yet to hear of.
    active: Vec<u64>,
}

#[derive(Debug)]
struct Entry {
    /// Of the verified token and its person.
    hash: u64,
    until_ms: u64,
    active_ms: u64,
    is_copy: bool,
    is_on_page: bool,
}

impl SeatTable {
    pub fn new() -> Self {
        Self {
            shards: std::array::from_fn(|_| Shard::default()),
            hasher: RandomState::new(),
            horizons: Default::default(),
            slow_after_ms: 0.into(),
            portal_answers: 0.into(),
        }
    }

    /// Whether a request passes. If not, the queue decides.
    pub fn passes(&self, now: Duration, id: u64, request: SeatRequest<'_>) -> bool {
        // These first: a horizon that has moved on comes with the removals before it.
        let horizons = self.horizons.each_ref().map(|it| it.load(Acquire));
        let (now_ms, hash) = (
            ms(now),
            self.hasher.hash_one((request.seat, request.person)),
        );
        let Seats { by_id, active } = &mut *self.shard(id);
        let entry = by_id.get_mut(&id).filter(|entry| {
            entry.hash == hash
                && now_ms < entry.until_ms.min(horizons[usize::from(entry.is_copy)])
                && (entry.is_on_page || !request.is_page)
        });
        let Some(entry) = entry else {
            return false;
        };
        if request.is_activity && now_ms >= entry.active_ms + ACTIVITY_EVERY_MS {
            entry.active_ms = now_ms;
            active.push(id);
        }
        true
    }

    /// Adds a seat whose token is verified. The caller must hold the queue's lock.
    pub fn insert(&self, id: u64, token: (&str, Option<&[u8]>), seat: SteadySeat) {
        let entry = Entry {
            hash: self.hasher.hash_one(token),
            until_ms: ms(seat.until),
            active_ms: 0,
            is_copy: seat.is_copy,
            is_on_page: seat.is_on_page,
        };
        self.shard(id).by_id.insert(id, entry);
    }

    /// Takes over the changes of the gate, before its lock is released.
    pub fn follow(&self, gate: &mut Gate) {
        let unsettled = gate.take_unsettled();
        if unsettled.is_all {
            self.clear();
        }
        for id in unsettled.ids {
            self.shard(id).by_id.remove(&id);
        }
        let (horizon, [own, copies]) = (gate.horizon(), &self.horizons);
        for (cell, time) in [
            (own, horizon.own),
            (copies, horizon.copies),
            (&self.slow_after_ms, gate.queue.slow_after()),
        ] {
            // A write would take the line out of every other core's cache.
            if cell.load(Relaxed) != ms(time) {
                cell.store(ms(time), Release);
            }
        }
    }

    /// Tells the gate of the requests that have passed, and of the portal's answers.
    pub fn report(&self, now: Duration, gate: &mut Gate) {
        for shard in &self.shards {
            let active = std::mem::take(&mut shard.lock().active);
            for id in active {
                gate.note_request(now, id);
            }
        }
        let both = self.portal_answers.swap(0, Relaxed);
        let (answers, slow) = (both as u32, (both >> 32) as u32);
        gate.queue
            .count_portal_answers(PortalAnswers { answers, slow });
    }

    pub fn clear(&self) {
        for shard in &self.shards {
            shard.lock().by_id.clear();
        }
    }

    pub fn count_portal_answer(&self, is_slow: bool) {
        let one = 1 | u64::from(is_slow) << 32;
        self.portal_answers.fetch_add(one, Relaxed);
    }

    pub fn slow_after(&self) -> Duration {
        Duration::from_millis(self.slow_after_ms.load(Relaxed))
    }

    fn shard(&self, id: u64) -> MutexGuard<'_, Seats> {
        // The ids of one key, and those of one index, differ only in some bits.
        let mixed = id.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        self.shards[mixed as usize % SHARDS].lock()
    }
}

impl Shard {
    fn lock(&self) -> MutexGuard<'_, Seats> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
