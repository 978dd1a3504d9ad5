//! This gate's copies of the seats of other gates.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::messages::{Changes, Row, Seat, Version};
use crate::queue::{Unsettled, ms};

/// The copies, by issuer.
#[derive(Debug, Default)]
pub struct Copies(pub BTreeMap<u32, SeatCopy>);

/// The seats of one gate. Times are milliseconds on this gate's clock.
#[derive(Debug, Default)]
pub struct SeatCopy {
    pub version: Version,
    pub is_complete: bool,
    /// The copy is honoured before this time.
    pub until_ms: u64,
    /// When an heir has revoked it. An answer that was on its way then must not revive it.
    pub revoked: Option<Duration>,
    /// Each seat, with the time before which it is honoured.
    seats: BTreeMap<u64, (Seat, u64)>,
}

impl SeatCopy {
    /// Applies the answer to a pull. Like a lease, it counts from the sending of the request.
    pub fn apply(
        &mut self,
        sent: Duration,
        changes: &Changes,
        own_deadline: Duration,
        unsettled: &mut Unsettled,
    ) {
        self.revoked.take_if(|at| *at < sent);
        if self.revoked.is_some() {
            return;
        }
        if changes.resets || changes.version.run != self.version.run {
            self.seats.clear();
            unsettled.note_all();
        }
        let until_ms = ms(sent).saturating_add(changes.valid_ms);
        // An issuer forgets a reader whose lease has ended.
        self.until_ms = until_ms.min(ms(own_deadline));
        (self.version, self.is_complete) = (changes.version, changes.is_complete);
        for id in &changes.ended {
            self.seats.remove(id);
            unsettled.note(*id);
        }
        for &Row { record, seat } in &changes.seats {
            self.seats.insert(record.id, with_end(seat, sent));
            unsettled.note(record.id);
        }
    }

    /// Returns the seats that have not expired, from an id on.
    pub fn seats(&self, now: Duration, from: u64) -> impl Iterator<Item = (u64, Seat)> {
        let valid = self.seats.range(from..).filter(move |it| ms(now) < it.1.1);
        valid.map(|(&id, &(seat, _))| (id, seat))
    }
}

impl Copies {
    /// Returns a seat that this gate may honour now, and its issuer.
    pub fn honoured(&self, now: Duration, id: u64) -> Option<(u32, Seat)> {
        self.0.iter().find_map(|(&issuer, copy)| {
            let &(seat, until_ms) = copy.seats.get(&id)?;
            (ms(now) < until_ms.min(copy.until_ms)).then_some((issuer, seat))
        })
    }

    /// Returns the time before which this gate may honour a seat; 0 if no copy has it.
    pub fn until_ms(&self, id: u64) -> u64 {
        let until = |copy: &SeatCopy| Some(copy.seats.get(&id)?.1.min(copy.until_ms));
        self.0.values().filter_map(until).max().unwrap_or(0)
    }

    /// Returns the listed seats that have such an id, even if they have expired here.
    pub fn ids_within(&self, ids: RangeInclusive<u64>) -> impl Iterator<Item = u64> {
        let copies = self.0.values();
        copies.flat_map(move |copy| copy.seats.range(ids.clone()).map(|(&id, _)| id))
    }

    /// Returns the issuers that have listed a seat, even if it has expired here.
    pub fn issuers_of(&self, id: u64) -> impl Iterator<Item = u32> {
        let copies = self.0.iter();
        let listing = copies.filter(move |(_, copy)| copy.seats.contains_key(&id));
        listing.map(|(&issuer, _)| issuer)
    }

    /// Returns the issuers whose seats this gate honours.
    pub fn issuers(&self, now: Duration) -> Vec<u32> {
        let valid = self.0.iter().filter(|(_, copy)| ms(now) < copy.until_ms);
        valid.map(|(&issuer, _)| issuer).collect()
    }

    /// Stops honouring an issuer's seats. They are kept, because this gate may inherit them.
    pub fn revoke(&mut self, now: Duration, issuer: u32) {
        let copy = self.0.entry(issuer).or_default();
        (copy.until_ms, copy.revoked) = (0, Some(now));
    }

    /// Adds a last seat of a stopped issuer. Its heir holds the slot until the copy is revoked.
    pub fn complete(&mut self, now: Duration, id: u64, (issuer, seat): (u32, Seat)) {
        if let Some(copy) = self.0.get_mut(&issuer) {
            copy.seats.entry(id).or_insert(with_end(seat, now));
        }
    }

    /// Removes a seat from all copies.
    pub fn remove(&mut self, id: u64) {
        for copy in self.0.values_mut() {
            copy.seats.remove(&id);
        }
    }
}

fn with_end(seat: Seat, from: Duration) -> (Seat, u64) {
    let until_ms = seat.valid_ms.map(|it| ms(from) + u64::from(it));
    (seat, until_ms.unwrap_or(u64::MAX))
}
