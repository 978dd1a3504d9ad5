//! Views of lessons, for operators and the leader.

use std::collections::BTreeMap;
use std::sync::Arc;

use smol_str::SmolStr;

use crate::codec::Encoded;
use crate::lessons::table::Lessons;
use crate::messages::lessons::{FollowLessons, Lesson, Turnout};
use crate::messages::settings::rules::Mode;
use crate::messages::settings::seated::twin_of;
use crate::state::State;

/// The lessons of a region, and what the leader needs to set their slots aside.
#[derive(Debug, Clone, Default)]
pub struct RegionLessons {
    /// The region's name.
    pub region: String,
    /// Its lessons.
    pub lessons: Arc<Lessons>,
    /// Whether the region is closed now.
    pub is_closed: bool,

    /// By class: the seats that the state counts, or `None` if admissions have changed them.
    seats: BTreeMap<SmolStr, Option<u64>>,
    users: BTreeMap<SmolStr, (u64, u64)>,
    /// When the next running lesson ends.
    closes_s: i64,
}

/// How many users have come to a region's lessons.
#[derive(Debug, Clone, Default)]
pub struct Turnouts {
    /// The lists lack lessons that ended before this time.
    pub from_s: i64,
    running: Vec<Turnout>,
    past: Vec<Encoded>,
}

impl RegionLessons {
    /// Returns the request that sets these seats aside, unless it would change nothing. A user who
    /// has shown a code needs a slot in any case.
    pub fn follow(
        &self,
        pool: &str,
        planned: &BTreeMap<&str, u64>,
        now_s: i64,
    ) -> Option<FollowLessons> {
        let users = |class: &str| self.users.get(class).copied().unwrap_or_default();
        let seats = Vec::from_iter(
            planned
                .iter()
                .map(|(&class, &seats)| (SmolStr::from(class), seats.max(users(class).0))),
        );
        let left = seats
            .iter()
            .map(|(class, seats)| (class.clone(), seats.saturating_sub(users(class).1)));
        let wanted = BTreeMap::from_iter(left.filter(|it| it.1 > 0).map(|it| (it.0, Some(it.1))));
        (self.closes_s <= now_s || wanted != self.seats).then(|| FollowLessons {
            pool: pool.into(),
            region: self.region.clone(),
            now_s,
            seats,
        })
    }
}

impl Turnouts {
    /// Returns those with at least one user, the oldest first.
    pub fn into_list(self) -> Vec<Turnout> {
        let past = self
            .past
            .iter()
            .flat_map(|it| it.value::<Vec<Turnout>>().unwrap_or_default());
        past.chain(self.running).collect()
    }
}

impl State {
    /// Returns the lessons of each of a pool's regions, by name.
    pub fn lessons(&self, pool: &str) -> Vec<RegionLessons> {
        let Some(pool) = self.find_pool(pool) else {
            return Vec::new();
        };
        Vec::from_iter(pool.regions_by_name().map(|region| {
            let seats = region.settings.class_slots.values().filter_map(|it| {
                Some((
                    twin_of(&it.class)?.into(),
                    (it.used == 0).then_some(it.slots),
                ))
            });

            let ends = region.register.running.values().map(|it| it.turnout.ends_s);
            let closes_s = ends.min().unwrap_or(i64::MAX);
            let is_new = region.register.from_s.is_none() && !region.lessons.is_empty();
            RegionLessons {
                region: region.name.to_string(),
                lessons: Arc::clone(&region.lessons),
                is_closed: pool.status_in(region).mode == Mode::Closed,

                seats: seats.collect(),
                users: region.register.users(),
                closes_s: if is_new { i64::MIN } else { closes_s },
            }
        }))
    }

    /// Returns the names of the pools that have had lessons.
    pub fn pools_with_lessons(&self) -> impl Iterator<Item = &str> {
        let pools = self.pools_by_name().filter(|it| it.rules.has_lessons());
        pools.map(|it| &*it.name)
    }

    /// Returns the lesson whose code has this hash, and the time zone of its region.
    pub fn lesson(
        &self,
        (pool, region): (&str, &str),
        code_hash: u64,
    ) -> Option<(&Lesson, Option<&str>)> {
        let region = self.find_named_region(pool, region)?;
        let zone = Some(&*region.zone).filter(|it| !it.is_empty());
        Some((region.lessons.with_code(code_hash)?, zone))
    }

    /// Returns the turnouts of a region's running lessons, and of those that have ended since a time.
    pub fn turnouts(&self, (pool, region): (&str, &str), since_s: i64) -> Turnouts {
        let Some(it) = self.find_named_region(pool, region).map(|it| &it.register) else {
            return Turnouts::default();
        };
        let past = it.past.iter().filter(|it| it.0 >= since_s);
        Turnouts {
            from_s: it.from_s.unwrap_or(i64::MAX),
            running: it.running.values().map(|it| it.turnout.clone()).collect(),
            past: past.map(|it| it.1.clone()).collect(),
        }
    }

    /// Whether a region has a booking or a lesson of this name that its own operator can't change.
    pub fn is_national(&self, (pool, region): (&str, &str), name: &str) -> bool {
        self.find_named_region(pool, region).is_some_and(|it| {
            let booking = it.settings.booking(name);
            it.lessons.get(name).is_some_and(|it| it.is_national)
                || booking.is_some_and(|own| it.takeovers.is_national(own))
        })
    }
}
