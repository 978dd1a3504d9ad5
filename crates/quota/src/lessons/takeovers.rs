//! Which bookings for classes an operator of all regions has taken from a region's own operator.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::codec::checksum;
use crate::limits::MAX_BOOKINGS;
use crate::messages::settings::region::{Booking, RegionSetting, RegionSettings};

/// The names that an operator of all regions has changed last. Each has a checksum of the booking
/// that was there before: if an undo brings that back, it is the region's again.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Takeovers(BTreeMap<String, Option<u32>>);

impl Takeovers {
    /// Notes who makes a change, before it takes effect.
    pub fn note(&mut self, known: &RegionSettings, change: &RegionSetting, is_national: bool) {
        let (name, new) = match change {
            RegionSetting::Booking(it) => (&it.name, Some(it)),
            RegionSetting::NoBooking(name) => (name, None),
            _ => return,
        };
        let before = known.booking(name).filter(|it| it.is_regional());
        if !is_national {
            self.0.remove(name);
        } else if before.is_some() || new.is_some_and(Booking::is_regional) {
            if self.0.len() >= 4 * MAX_BOOKINGS {
                self.0.retain(|name, _| known.booking(name).is_some());
            }
            self.0.entry(name.clone()).or_insert(before.map(checksum));
        }
    }

    /// Whether only an operator of all regions may change a booking.
    pub fn is_national(&self, it: &Booking) -> bool {
        !it.is_regional()
            || self
                .0
                .get(&it.name)
                .is_some_and(|before| *before != Some(checksum(it)))
    }
}
