//! Steps of admins, autoscalers and clocks, and random sequences. Each step makes sense after
//! any other, so a failing sequence can be shortened.

use fastrand::Rng;

use super::budget::{CAPACITY, Limit, Place, REGIONS, places};

/// Mondays at 07:00 UTC: in January 2027, and before both changes of summer time.
pub const STARTS: [i64; 3] = [1_799_650_800, 1_805_698_800, 1_824_447_600];

/// A change of the admin's file. Hours without a date are local; the others count from now.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Edit {
    /// Closes and opens on the first days of each week.
    Hours(Place, i8, (i8, i8)),
    /// Pauses at noon, and resumes at 14:00.
    Lunch(Place),
    /// Closes at 22:00 on the first days of each week, with an end at this hour.
    Nights(Place, i8, i8),
    /// Resumes at 15:00 each day.
    Resume(Place),
    /// Closes after these hours, and opens four hours later.
    Works(Place, i64),
    /// Closes after these hours, with an end 30 hours later.
    Period(Place, i64),
    /// Has this capacity from 22:00, and 130 slots from 07:00.
    NightCapacity(u64),
    DatedCapacity(i64, u64),
    Booking(i64, u64),
    Limit(Limit, u64),
    Remove(usize),
    /// Gives all entries other names, and reverses their order.
    Rename,
    Nothing,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Step {
    /// Minutes pass. Below 0, the clock steps back.
    Wait(i64),
    /// No node runs for these hours.
    Outage(i64),
    Election,
    /// A backup is restored on a new cluster after these hours.
    Restore(i64),
    Apply(Edit),
    /// Applies the file with `--keep-overrides=false`.
    ApplyOverAll(Edit),
    Undo,
    Set(Limit, u64),
    /// `pool capacity`, which also takes a number that the budget has no room for.
    Capacity(u64),
    Book(i64, u64),
    Autoscale(&'static str, u64),
    /// `open`, `close`, `pause` or `freeze`, for good or for some hours.
    Mode(&'static str, Place, Option<i64>),
    Slots(&'static str, u64),
    Everyone(Option<i64>),
    Reset(&'static str),
    ResetAll,
    Export,
    /// Compares `plan --at` for a time these hours ahead.
    Plan(i64),
}

const KINDS: usize = 24;

/// Returns a seed's steps. Each seed leaves out some kinds, so that the others meet more often.
pub fn sequence(seed: u64) -> Vec<Step> {
    let mut rng = Rng::with_seed(seed);
    let mut kinds = Vec::from_iter(0..KINDS);
    rng.shuffle(&mut kinds);
    kinds.truncate(rng.usize(4..=KINDS));
    kinds.extend([0; 4].iter().take(1 + kinds.len() / 6));
    let mut places = Vec::from_iter(places());
    rng.shuffle(&mut places);
    places.truncate(rng.usize(..3));
    places.push(("", ""));
    let mut dice = Dice { rng, places };
    let step = |_| {
        let kind = dice.one(&kinds);
        dice.step(kind)
    };
    Vec::from_iter((0..24).map(step))
}

struct Dice {
    rng: Rng,
    places: Vec<Place>,
}

impl Dice {
    fn one<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.rng.usize(..of.len())]
    }

    fn step(&mut self, kind: usize) -> Step {
        let place = self.places[self.rng.usize(..self.places.len())];
        let region = self.one(&REGIONS).0;
        let until = self.one(&[None, None, Some(2), Some(20)]);
        let exam = (self.one(&[-9_000, 1, 3, 16, 26]), self.one(&[50, 70, 150]));
        let limits = [
            (CAPACITY, self.one(&[80, 100, 120, 210])),
            (("idle_s", ""), self.one(&[600, 900])),
            (("max_s", ""), self.one(&[3_600, 7_200])),
            (("ceiling", "reunion"), self.one(&[40, 80])),
            (("new_users_per_minute", region), self.one(&[60, 900])),
        ];
        let (limit, value) = self.one(&limits);
        let hours = (self.one(&[2, 8, 12, 18]), self.one(&[3, 8, 12]));
        Step::Apply(match kind {
            0 => return Step::Wait(self.one(&[1, 60, 90, 180, 300, 780, 1_440, 4_260])),
            1 => return Step::Wait(self.one(&[-5, -200, -1_500])),
            2 if self.rng.bool() => return Step::Election,
            2 => return Step::Outage(self.one(&[1, 14, 170])),
            3 => return Step::Restore(self.one(&[1, 14, 170])),
            4 => return Step::Undo,
            5 if self.rng.u8(..3) == 0 => return Step::Capacity(self.one(&[60, 100, 120, 210])),
            5 => return Step::Set(limit, value),
            6 => return Step::Book(exam.0, exam.1),
            7 => return Step::Autoscale(region, self.one(&[0, 40, 50, 60])),
            8 => return Step::Mode(self.one(&["open", "close"]), place, until),
            9 if place.1.is_empty() && self.rng.bool() => {
                return Step::Mode("freeze", place, until);
            }
            9 => return Step::Mode("pause", place, until),
            10 => return Step::Slots(place.0, self.one(&[10, 500])),
            11 => return Step::Everyone(until),
            12 if self.rng.u8(..4) == 0 => return Step::ResetAll,
            12 => return Step::Reset(place.0),
            13 => return Step::Export,
            14 => return Step::Plan(self.one(&[0, 0, 3, 30, 150])),
            15 => return Step::ApplyOverAll(self.one(&[Edit::Nothing, Edit::Limit(limit, value)])),
            16 => Edit::Hours(place, self.one(&[5, 7]), hours),
            17 if until.is_some() => Edit::Nights(place, self.one(&[5, 7]), hours.1),
            17 => self.one(&[Edit::Lunch(place), Edit::Resume(place)]),
            18 if self.rng.bool() => Edit::Period(place, self.one(&[-1, 1, 1, 5])),
            18 => Edit::Works(place, self.one(&[-1, 1, 1, 5])),
            19 => Edit::NightCapacity(self.one(&[50, 220])),
            20 => Edit::DatedCapacity(self.one(&[-2, 1, 10]), self.one(&[95, 220])),
            21 => Edit::Booking(exam.0, exam.1),
            22 if self.rng.bool() => Edit::Limit(("portal_slots", region), self.one(&[40, 70])),
            22 => Edit::Limit(limit, value),
            _ if self.rng.bool() => Edit::Rename,
            _ => Edit::Remove(self.rng.usize(..9)),
        })
    }
}
