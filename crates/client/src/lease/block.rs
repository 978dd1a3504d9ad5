//! The state that a holder without a queue shares with its task: seats, rate and terms.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use front_end::seats::{Cover, Pace, ReadTerms, Seat, SeatCounter};
use quota::Terms;

use crate::clock;

#[derive(Debug)]
pub struct Block {
    pub counter: Arc<SeatCounter>,
    /// Spares admissions the lock while the region has no rate.
    is_paced: AtomicBool,
    known: Mutex<Known>,
}

/// The cluster's last answers.
#[derive(Debug, Default)]
pub struct Known {
    pub pace: Pace,
    pub cover: Cover,
    pub read: ReadTerms,
    /// The slots that the last request has kept.
    kept: u64,
}

impl Block {
    pub fn new(counter: Arc<SeatCounter>) -> Self {
        Self {
            counter,
            is_paced: AtomicBool::new(false),
            known: Mutex::default(),
        }
    }

    pub fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a seat if a slot is free, and the region's rate passes `has_turn`.
    pub fn seat(&self, has_turn: impl FnOnce(&mut Pace) -> bool) -> Option<Seat> {
        let seat = Seat::take(&self.counter, clock::now)?;
        if self.is_paced.load(Relaxed) && !has_turn(&mut self.known().pace) {
            self.counter.refuse();
            return None;
        }
        Some(seat)
    }

    pub fn set_terms(&self, terms: Terms) {
        let mut known = self.known();
        let slots = known.cover.lease.0;
        known.read = ReadTerms { terms, slots };
        known.pace.set(terms.pace);
        self.is_paced.store(terms.pace.is_some(), Relaxed);
    }

    /// Under a rate, lets the next request give back the slots that have served a user.
    pub fn drop_used_slots(&self) {
        let known = self.known();
        if let Some(idle) = known.pace.most_idle() {
            self.counter
                .cap(self.counter.usage().in_use.saturating_add(idle));
        }
    }

    /// Notes a request.
    pub fn sent(&self, kept: u64) {
        let mut known = self.known();
        known.kept = kept;
        known
            .pace
            .sent(kept.saturating_sub(self.counter.usage().in_use));
    }

    /// Notes the slots of its grant, or `None` if it got none.
    pub fn settled(&self, slots: Option<u64>) {
        let mut known = self.known();
        let gained = slots.map(|it| it.saturating_sub(known.kept));
        known.pace.settled(gained);
        if let Some(slots) = slots {
            let (now, cover) = (clock::now(), &mut known.cover);
            // Users enter on these slots before the task publishes their deadline.
            cover.lease = (cover.lease.0.max(slots), Duration::MAX);
            cover.granted = now;
        }
    }
}
