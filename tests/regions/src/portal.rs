//! The users of one front-end, as its portal would count them.

use std::collections::BTreeMap;
use std::ops::Range;

use check::history::RegionCount;

/// Users who come and go. `T` is what the front-end needs to end a session.
#[derive(Debug)]
pub struct Portal<T> {
    /// Its part of the region's count.
    pub count: RegionCount,
    /// Length of the next sessions, in milliseconds.
    pub stay_ms: Range<u64>,
    /// Groups of sessions and their sizes, by their end.
    sessions: BTreeMap<(u64, u64), (T, u64)>,
    random: fastrand::Rng,
}

impl<T> Portal<T> {
    /// Returns an empty portal.
    pub fn new(stay_ms: Range<u64>, seed: u64) -> Self {
        Self {
            count: RegionCount::default(),
            stay_ms,
            sessions: BTreeMap::new(),
            random: fastrand::Rng::with_seed(seed),
        }
    }

    /// Counts newcomers. `queued` of them can't enter at once.
    pub fn arrive(&mut self, users: u64, queued: u64) {
        self.count.arrived += users;
        self.count.waiting += users;
        self.count.queued += queued;
    }

    /// Begins the sessions of users who have arrived. They will leave together.
    pub fn enter(&mut self, now_ms: u64, users: u64, handle: T) {
        self.count.waiting -= users;
        self.count.sessions += users;
        self.count.entered += users;
        let end_ms = now_ms + self.random.u64(self.stay_ms.clone());
        self.sessions
            .insert((end_ms, self.count.entered), (handle, users));
    }

    /// Ends the next sessions whose users are done.
    pub fn leave(&mut self, now_ms: u64) -> Option<T> {
        let next = self
            .sessions
            .first_entry()
            .filter(|it| it.key().0 <= now_ms)?;
        let (handle, users) = next.remove();
        self.count.sessions -= users;
        Some(handle)
    }

    /// Ends the sessions that the front-end has ended early.
    pub fn lose(&mut self, is_lost: impl Fn(&T) -> bool) {
        self.sessions.retain(|_, (handle, users)| {
            let lost = if is_lost(handle) { *users } else { 0 };
            self.count.sessions -= lost;
            self.count.shortened += lost;
            lost == 0
        });
    }

    /// Ends sessions early, until they fit on these slots.
    pub fn fit_on(&mut self, slots: u64) {
        while self.count.sessions > slots
            && let Some(mut last) = self.sessions.last_entry()
        {
            let lost = last.get().1.min(self.count.sessions - slots);
            self.count.sessions -= lost;
            self.count.shortened += lost;
            last.get_mut().1 -= lost;
            if last.get().1 == 0 {
                last.remove();
            }
        }
    }

    /// Adds its users to those of the region.
    pub fn add_to(&self, region: &mut RegionCount) {
        let own = &self.count;
        region.is_cut_off |= own.is_cut_off;
        region.hinders_itself |= own.hinders_itself;
        region.queues += own.queues;
        region.withheld += own.withheld;
        region.sessions += own.sessions;
        region.waiting += own.waiting;
        region.arrived += own.arrived;
        region.queued += own.queued;
        region.entered += own.entered;
        region.shortened += own.shortened;
    }
}
