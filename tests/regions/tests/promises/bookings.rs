//! The bookings of classes, as the portals count them.

use std::collections::BTreeMap;

use check::history::{Booked, Record, Served, Waits};
use front_end::queue::Queue;
use quota::{ClassSlots, RegionSetting};

use crate::cluster::POOL;

/// The classes of every pool. The first is for the crowd.
pub const CLASSES: [&str; 3] = ["everyone", "exams", check::admission_order::LAST];

/// A user at a gate.
pub struct User {
    id: u64,
    class: u8,
    second: u32,
}

impl User {
    pub fn of(queue: &Queue, id: u64) -> Self {
        let (class, second) = queue.arrival(id).unwrap();
        Self { id, class, second }
    }
}

/// Each region's booking, and the users who have passed the gates.
#[derive(Default)]
pub struct Bookings {
    by_region: BTreeMap<String, ClassSlots>,
    /// For the checker of order.
    pub history: Vec<Record>,
}

impl Bookings {
    pub fn follow(&mut self, region: &str, setting: &RegionSetting) {
        match setting {
            RegionSetting::ClassSlots(_, Some(it)) => {
                self.by_region.insert(region.into(), it.clone())
            }
            RegionSetting::ClassSlots(_, None) => self.by_region.remove(region),
            _ => None,
        };
    }

    pub fn unused(&self, region: &str) -> u64 {
        self.by_region.get(region).map_or(0, ClassSlots::unused)
    }

    /// Tells the checker of order that a booking is due from now on.
    pub fn promise(&mut self, region: &str, (class, slots): (u8, u64), now_ms: u64, lasts_s: u64) {
        self.history.push(Record::Booked(Booked {
            at_ns: now_ms * 1_000_000,
            until_ns: (now_ms + lasts_s * 1_000) * 1_000_000,
            pool: POOL.into(),
            region: region.into(),
            class: CLASSES[usize::from(class)].into(),
            slots,
        }));
    }

    pub fn arrives(&mut self, region: &str, gate: usize, user: &User, now_ms: u64) {
        self.history.push(Record::Waits(Waits {
            at_ns: now_ms * 1_000_000,
            user: user.id,
            pool: POOL.into(),
            region: region.into(),
            class: CLASSES[usize::from(user.class)].into(),
            holder: gate.to_string(),
            second: user.second,
            joined_s: None,
        }));
    }

    pub fn enters(&mut self, region: &str, user: &User, now_ms: u64) {
        self.history.push(Record::Served(Served {
            at_ns: now_ms * 1_000_000,
            user: user.id,
            seated: true,
        }));
        if let Some(it) = self.by_region.get_mut(region) {
            it.used += u64::from(it.has_begun && it.class == CLASSES[usize::from(user.class)]);
        }
    }
}
