//! Who has a seat in a region's running lessons, and how many came to the past ones.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::codec::Encoded;
use crate::lessons::table::Lessons;
use crate::limits::{KEEP_TURNOUTS_S, MAX_TURNOUT_BYTES};
use crate::messages::lessons::{Attend, Lesson, Turnout};
use crate::messages::refusal::Refusal;

/// The attendance of a region's lessons.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Register {
    /// By the hash of the code. A lesson gets here with its first user.
    pub running: BTreeMap<u64, Running>,
    /// Lists of [`Turnout`], each with the time at which its lessons were closed.
    pub past: VecDeque<(i64, Encoded)>,
    /// The register lacks lessons that ended before this time.
    pub from_s: Option<i64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Running {
    pub class: SmolStr,
    pub turnout: Turnout,
    pub seats: BTreeMap<u64, Seat>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Seat {
    /// Since this time.
    Waits(i64),
    /// After this many seconds.
    Came(u32),
}

impl Register {
    /// Gives a user a seat, unless they have one.
    pub fn take(
        &mut self,
        lesson: &Lesson,
        it: &Attend,
        (begins_s, ends_s): (i64, i64),
    ) -> Result<(), Refusal> {
        let known = self.running.get(&it.code_hash);
        if known.is_some_and(|it| it.turnout.begins_s != begins_s) {
            self.close(it.now_s, |hash, _| hash == it.code_hash);
        }
        let running = self.running.entry(it.code_hash).or_insert_with(|| {
            let (name, seats) = (lesson.name.clone(), lesson.seats);
            let turnout = Turnout {
                name,
                begins_s,
                ends_s,
                seats,
                ..Turnout::default()
            };
            Running {
                class: lesson.class.clone(),
                turnout,
                seats: BTreeMap::new(),
            }
        });
        if !running.has_room_for(it.seat) {
            let what = format!("users of lesson {:?}", lesson.name);
            return Err(Refusal::TooMany {
                what,
                most: lesson.seats.into(),
            });
        }
        running
            .seats
            .entry(it.seat)
            .or_insert(Seat::Waits(it.now_s));
        running.turnout.taken = running.seats.len() as u32;
        Ok(())
    }

    /// Counts the users of the running lessons by class: those with a seat, and those who are in.
    pub fn users(&self) -> BTreeMap<SmolStr, (u64, u64)> {
        let mut all = BTreeMap::<_, (u64, u64)>::new();
        for Running {
            class, turnout: it, ..
        } in self.running.values()
        {
            let sum = all.entry(class.clone()).or_default();
            *sum = (
                sum.0 + u64::from(it.taken.min(it.seats)),
                sum.1 + u64::from(it.came.min(it.seats)),
            );
        }
        all
    }

    /// Closes the lessons that have ended.
    pub fn pass_time(&mut self, now_s: i64) {
        self.from_s.get_or_insert(now_s);
        self.close(now_s, |_, it| it.turnout.ends_s <= now_s);
    }

    /// Follows an operator's changes. A lesson that has moved starts over.
    pub fn follow(&mut self, (before, after): (&Lessons, &Lessons), now_s: i64) {
        self.from_s.get_or_insert(now_s);
        self.close(now_s, |hash, it| {
            match before.with_code(hash).zip(after.with_code(hash)) {
                Some((old, new)) if (&old.when, &old.class) == (&new.when, &new.class) => {
                    let longer_s = i64::from(new.duration_s) - i64::from(old.duration_s);
                    it.turnout.ends_s = it.turnout.ends_s.saturating_add(longer_s);
                    it.turnout.seats = new.seats;
                    false
                }
                _ => true,
            }
        });
    }

    fn close(&mut self, now_s: i64, mut is_meant: impl FnMut(u64, &mut Running) -> bool) {
        let closed = self.running.extract_if(.., |hash, it| is_meant(*hash, it));
        let closed = Vec::from_iter(closed.map(|it| it.1.turnout));
        if closed.is_empty() {
            return;
        }
        self.past.push_back((now_s, Encoded::new(&closed)));
        let mut bytes: usize = self.past.iter().map(|it| it.1.len()).sum();
        let oldest_s = now_s.saturating_sub(KEEP_TURNOUTS_S);
        while let Some((at_s, dropped)) = self
            .past
            .pop_front_if(|it| bytes > MAX_TURNOUT_BYTES || it.0 < oldest_s)
        {
            bytes -= dropped.len();
            self.from_s = Some(at_s.saturating_add(1));
        }
    }

    pub fn is_sound(&self) -> bool {
        let is_sound =
            |it: &Running| tally(it.seats.values()) == (it.turnout.came, it.turnout.waited_s);
        self.running.values().all(is_sound)
    }
}

impl Running {
    pub fn has_room_for(&self, seat: u64) -> bool {
        self.seats.len() < self.turnout.seats as usize || self.seats.contains_key(&seat)
    }

    /// Notes that a user is in. The seat becomes the person's, who gives up a second one.
    pub fn enter(&mut self, seat: u64, person: Option<u64>, now_s: i64) {
        let key = person.unwrap_or(seat);
        let both = [self.seats.remove(&key), self.seats.remove(&seat)];
        let (came, waited_s) = tally(both.iter().flatten());
        let first = both
            .into_iter()
            .flatten()
            .min_by_key(|it| matches!(it, Seat::Waits(_)));
        let wait_s = match first {
            None => return,
            Some(Seat::Came(wait_s)) => wait_s,
            Some(Seat::Waits(since_s)) => now_s.saturating_sub(since_s).try_into().unwrap_or(0),
        };
        self.seats.insert(key, Seat::Came(wait_s));
        let it = &mut self.turnout;
        (it.taken, it.came) = (self.seats.len() as u32, it.came - came + 1);
        it.waited_s = it.waited_s - waited_s + u64::from(wait_s);
        it.longest_s = it.longest_s.max(wait_s);
    }
}

/// Counts the users who have come, and adds up their waits.
fn tally<'a>(seats: impl Iterator<Item = &'a Seat>) -> (u32, u64) {
    seats.fold((0, 0), |(came, sum_s), it| match it {
        Seat::Came(wait_s) => (came + 1, sum_s + u64::from(*wait_s)),
        Seat::Waits(_) => (came, sum_s),
    })
}
