//! This gate's copies of the seats of other gates.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::messages::{Changes, MAX_ROWS, Row, Version};
use crate::queue::{Stay, Unsettled, ms};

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
    /// Each seat, with the time before which it is honoured.
    seats: BTreeMap<u64, (Row, u64)>,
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
        if changes.resets || changes.version.run != self.version.run {
            self.seats.clear();
            unsettled.note_all();
        }
        let after = |valid_ms: u64| ms(sent).saturating_add(valid_ms);
        // An issuer forgets a reader whose lease has ended.
        self.until_ms = after(changes.valid_ms).min(ms(own_deadline));
        if mutation::on("copy-outlives-lease") {
            self.until_ms = ms(own_deadline).saturating_add(60_000);
        }
        (self.version, self.is_complete) = (changes.version, changes.is_complete);
        for id in &changes.ended {
            self.seats.remove(id);
            unsettled.note(*id);
        }
        for row in &changes.seats {
            let until_ms = row.valid_ms.map_or(u64::MAX, |valid| after(valid.into()));
            self.seats.insert(row.id, (*row, until_ms));
            unsettled.note(row.id);
        }
    }

    /// Whether a seat's user has begun their logout.
    pub fn is_logging_out(&self, id: u64) -> bool {
        let seat = self.seats.get(&id);
        seat.is_some_and(|(row, _)| row.stay().is_logging_out())
    }

    /// Returns the sessions that have run out during their logout.
    pub fn logged_out(&self, now: Duration) -> impl Iterator<Item = u64> {
        let ended = self.seats.values().filter(move |it| it.1 <= ms(now));
        ended.filter_map(|(row, _)| row.stay().is_logging_out().then_some(row.id))
    }

    /// Returns the sessions that have not run out, from an id on.
    pub fn rows(&self, now: Duration, from: u64) -> impl Iterator<Item = Row> {
        let seats = self.seats.range(from..).map(|(_, seat)| seat);
        let open = seats.filter(move |(_, until_ms)| ms(now) < *until_ms);
        open.map(|(row, _)| *row)
    }
}

impl Copies {
    /// Returns a seat that this gate may honour now, and its issuer.
    pub fn honoured(&self, now: Duration, id: u64) -> Option<(u32, Row)> {
        self.0.iter().find_map(|(&issuer, copy)| {
            let &(row, until_ms) = copy.seats.get(&id)?;
            (ms(now) < until_ms.min(copy.until_ms)).then_some((issuer, row))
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

    /// Returns a page of an issuer's seats.
    pub fn page(&self, now: Duration, issuer: u32, from: u64) -> Vec<Row> {
        let copy = self.0.get(&issuer).into_iter();
        let rows = copy.flat_map(|copy| copy.rows(now, from));
        rows.take(MAX_ROWS).collect()
    }

    /// Stops honouring an issuer's seats. They are kept, because this gate may inherit them.
    pub fn revoke(&mut self, issuer: u32) {
        if let Some(copy) = self.0.get_mut(&issuer) {
            copy.until_ms = 0;
        }
    }

    /// Changes what a seat's limits wait for, ahead of its issuer. Its expiry here stays.
    pub fn set_stay(&mut self, id: u64, stay: Stay) {
        for (row, _) in self.0.values_mut().filter_map(|it| it.seats.get_mut(&id)) {
            (row.is_on_page, row.hold) = (stay.is_on_page, stay.hold);
        }
    }

    /// Removes a seat from all copies.
    pub fn remove(&mut self, id: u64) {
        for copy in self.0.values_mut() {
            copy.seats.remove(&id);
        }
    }
}
