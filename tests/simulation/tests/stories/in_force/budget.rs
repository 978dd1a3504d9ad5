//! The model's budget, and what its calendar says at a time. It uses no code of the product: it
//! walks through all days, and lets each occurrence happen.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};

pub const HOUR: i64 = 3_600;
pub const DAY: i64 = 24 * HOUR;
pub const NOMINAL: u64 = 30;
pub const UNLIMITED: u64 = 1_000_000_000_000;

/// The reclaim time and a lease lifetime.
const LEAD_S: i64 = 601;
pub const REGIONS: [(&str, &str); 3] = [
    ("corse", "Europe/Paris"),
    ("martinique", "America/Martinique"),
    ("reunion", "Indian/Reunion"),
];

/// A region and a class. Either can be empty.
pub type Place = (&'static str, &'static str);
/// The name of a mode, and its reason.
pub type Mode = (&'static str, &'static str);
pub const OPEN: Mode = ("open", "");
/// The name of a limit in the file, and its region, if it has one.
pub type Limit = (&'static str, &'static str);
pub const CAPACITY: Limit = ("capacity", "");

pub fn places() -> impl Iterator<Item = Place> {
    let regions = [""].into_iter().chain(REGIONS.map(|it| it.0));
    regions.flat_map(|region| [(region, ""), (region, "parents")])
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    At(i64),
    /// A closure with `ends`.
    Between(i64, i64),
    /// The local hour and minute, on the first days of each week.
    Days(i8, i8, i8),
    /// A closure from 22:00 on the first days of each week, until this hour of the next day.
    Nights(i8, i8),
}

/// In one second, the later of these actions has the last word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    Open,
    Resume,
    Pause,
    Close,
    Capacity(std::cmp::Reverse<u64>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    pub name: String,
    pub place: Place,
    pub when: When,
    pub action: Action,
    /// When it was applied.
    pub since_s: i64,
}

/// A booking of Corse for two hours.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Booking {
    pub at_s: i64,
    pub slots: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Accepted,
    Warned,
    Refused,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Budget {
    pub limits: BTreeMap<Limit, u64>,
    pub entries: Vec<Entry>,
    pub booking: Option<Booking>,
    /// The capacity that a command has set by hand, and when. No file has it, but an undo does.
    pub by_hand: Option<(u64, i64)>,
}

impl Entry {
    /// Returns its occurrences in the last nine days, or on its one date.
    pub fn occurrences(&self, now_s: i64) -> Vec<i64> {
        let all = match self.when {
            When::At(at_s) => vec![at_s],
            When::Between(from_s, until_s) => vec![from_s, until_s],
            When::Days(days, hour, minute) => self.weekly(now_s, days, 0, (hour, minute)),
            When::Nights(..) => {
                Vec::from_iter(self.periods(now_s).into_iter().flat_map(<[i64; 2]>::from))
            }
        };
        all.into_iter().filter(|&it| it <= now_s).collect()
    }

    /// Returns a time of day, some days after each of the first days of the weeks around now.
    fn weekly(&self, now_s: i64, days: i8, later: i8, (hour, minute): (i8, i8)) -> Vec<i64> {
        let zone = REGIONS.iter().find(|it| it.0 == self.place.0);
        let zone = TimeZone::get(zone.map_or("Europe/Paris", |it| it.1)).unwrap();
        let first = Timestamp::from_second(now_s - 9 * DAY).unwrap();
        let dates = zone.to_datetime(first).date().series(1.day()).take(11);
        let dates = dates.filter(|it| it.weekday().to_monday_zero_offset() < days);
        let times = dates.map(|it| (it + later.days()).at(hour, minute, 0, 0));
        times
            .map(|it| zone.to_timestamp(it).unwrap().as_second())
            .collect()
    }

    fn periods(&self, now_s: i64) -> Vec<(i64, i64)> {
        match self.when {
            When::Between(from_s, until_s) => vec![(from_s, until_s)],
            When::Nights(days, hour) => {
                let starts = self.weekly(now_s, days, 0, (22, 0)).into_iter();
                starts.zip(self.weekly(now_s, days, 1, (hour, 0))).collect()
            }
            When::At(_) | When::Days(..) => Vec::new(),
        }
    }

    fn text(&self) -> String {
        let mut text = format!("[[pool.calendar]]\nname = '{}'\n", self.name);
        for (key, name) in [("region", self.place.0), ("class", self.place.1)] {
            if !name.is_empty() {
                text += &format!("{key} = '{name}'\n");
            }
        }
        text += &match self.when {
            When::At(at_s) => format!("at = '{}'\n", moment(at_s)),
            When::Between(from_s, until_s) => {
                format!("at = '{}'\nends = '{}'\n", moment(from_s), moment(until_s))
            }
            When::Days(days, hour, minute) => {
                let last = if days == 5 { "fri" } else { "sun" };
                format!("days = 'mon-{last}'\ntime = '{hour:02}:{minute:02}'\n")
            }
            When::Nights(days, hour) => {
                let last = if days == 5 { "fri" } else { "sun" };
                format!("days = 'mon-{last}'\ntime = '22:00'\nends = '{hour:02}:00'\n")
            }
        };
        text + &match self.action {
            Action::Open => "action = 'open'\n".into(),
            Action::Resume => "action = 'resume'\n".into(),
            Action::Pause => "action = 'pause'\nreason = 'midi'\n".into(),
            Action::Close => "action = 'close'\nreason = 'nuit'\n".into(),
            Action::Capacity(it) => format!("action = 'capacity'\ncapacity = {}\n", it.0),
        }
    }
}

impl Budget {
    pub fn first() -> Self {
        let limits = [
            (CAPACITY, 120),
            (("idle_s", ""), 1_200),
            (("max_s", ""), 7_200),
            (("ceiling", "reunion"), 80),
            (("new_users_per_minute", "martinique"), 900),
        ];
        Self {
            limits: limits.into(),
            ..Self::default()
        }
    }

    fn past(&self, place: Place, now_s: i64) -> Vec<Action> {
        let mut past = Vec::new();
        let own = self.entries.iter().filter(|it| it.place == place);
        for entry in own.filter(|it| it.periods(now_s).is_empty()) {
            let times = entry.occurrences(now_s).into_iter();
            past.extend(times.map(|at_s| (at_s, false, entry.action)));
        }
        let by_hand = self.by_hand.filter(|it| place == ("", "") && it.1 <= now_s);
        past.extend(by_hand.map(|it| (it.1, true, Action::Capacity(std::cmp::Reverse(it.0)))));
        past.sort();
        past.into_iter().map(|it| it.2).collect()
    }

    pub fn mode(&self, place: Place, now_s: i64) -> Mode {
        let lasts = |it: &Entry| {
            it.periods(now_s)
                .iter()
                .any(|it| (it.0..it.1).contains(&now_s))
        };
        if self.entries.iter().any(|it| it.place == place && lasts(it)) {
            return ("closed", "nuit");
        }
        let next = |mode: Mode, action| match (action, mode.0) {
            (Action::Close, _) => ("closed", "nuit"),
            (Action::Pause, "open") => ("paused", "midi"),
            (Action::Open, "closed") | (Action::Resume, "paused") => OPEN,
            _ => mode,
        };
        self.past(place, now_s).into_iter().fold(OPEN, next)
    }

    pub fn calendars_capacity(&self, now_s: i64) -> Option<u64> {
        let mut past = self.past(("", ""), now_s).into_iter().rev();
        past.find_map(|it| match it {
            Action::Capacity(slots) => Some(slots.0),
            _ => None,
        })
    }

    pub fn capacity(&self, now_s: i64) -> u64 {
        let own = self.limits[&CAPACITY];
        let planned = |at_s| self.calendars_capacity(at_s).unwrap_or(own);
        let start = self.booking.map(|it| it.at_s);
        let start = start.filter(|at_s| (at_s - LEAD_S..*at_s).contains(&now_s));
        planned(now_s).min(planned(start.unwrap_or(now_s)))
    }

    /// Whether a closure for one date has no end or could have either of two, or a weekly period
    /// would go before an entry for one date.
    pub fn is_unclear(&self) -> bool {
        self.entries.iter().any(|closure| {
            if let When::Nights(..) = closure.when {
                let mut own = self.entries.iter().filter(|it| it.place == closure.place);
                return own.any(|it| {
                    matches!(
                        (it.when, it.action),
                        (When::At(_), Action::Open | Action::Close)
                    )
                });
            }
            let (When::At(from_s), Action::Close) = (closure.when, closure.action) else {
                return false;
            };
            let first = |action, is_dated| {
                let own = self.entries.iter();
                let own = own.filter(|it| (it.place, it.action) == (closure.place, action));
                let times = own.flat_map(|it| match (it.when, is_dated) {
                    (When::At(at_s), true) => vec![at_s],
                    (When::Days(..), false) => it.occurrences(from_s + 8 * DAY),
                    _ => Vec::new(),
                });
                times.filter(|at_s| *at_s > from_s).min()
            };
            match (first(Action::Open, true), first(Action::Open, false)) {
                (Some(dated_s), Some(weekly_s)) => {
                    weekly_s < dated_s && first(Action::Close, true).is_none_or(|it| it >= dated_s)
                }
                ends => ends == (None, None),
            }
        })
    }

    pub fn booked(&self, now_s: i64) -> u64 {
        let claims = |it: &Booking| (it.at_s - LEAD_S..it.at_s + 2 * HOUR).contains(&now_s);
        self.booking.filter(claims).map_or(0, |it| it.slots)
    }

    /// Returns the budget as a file has it.
    pub fn exported(&self) -> Self {
        Self {
            by_hand: None,
            ..self.clone()
        }
    }

    /// Returns the capacity that the entries say, unless the budget's own counts.
    pub fn planned(&self, now_s: i64) -> Option<u64> {
        let file = self.exported();
        let start = self.booking.map(|it| it.at_s);
        let start = start.filter(|at_s| (at_s - LEAD_S..*at_s).contains(&now_s));
        let times = [now_s].into_iter().chain(start);
        let planned = times.map(|it| file.calendars_capacity(it));
        planned.min_by_key(|it| it.unwrap_or(self.limits[&CAPACITY]))?
    }

    /// A booking is refused only if no capacity of the budget has room for it by then.
    pub fn verdict(&self, now_s: i64) -> Verdict {
        if self.is_unclear() || self.limits[&CAPACITY] < 3 * NOMINAL {
            return Verdict::Refused;
        }
        let Some(Booking { at_s, slots }) = self.booking else {
            return Verdict::Accepted;
        };
        let (from_s, end_s) = (at_s.max(now_s), at_s + 2 * HOUR);
        let known = self
            .entries
            .iter()
            .filter_map(|it| match (it.when, it.action) {
                (When::At(at_s), _) if at_s > from_s => None,
                (_, Action::Capacity(slots)) => Some(slots.0),
                _ => None,
            });
        let most = known.fold(self.limits[&CAPACITY], u64::max);
        let fits = |capacity| slots + 2 * NOMINAL <= capacity;
        let mut minutes = (from_s..end_s).step_by(60);
        match end_s <= now_s {
            false if !fits(most) => Verdict::Refused,
            false if minutes.all(|at_s| fits(self.capacity(at_s))) => Verdict::Accepted,
            _ => Verdict::Warned,
        }
    }

    /// Returns the budget file.
    pub fn text(&self) -> String {
        let keys = |region: &str, of_session: bool| {
            let limits = self.limits.iter().filter(|((name, place), _)| {
                *place == region && name.ends_with("_s") == of_session
            });
            String::from_iter(limits.map(|((name, _), value)| format!("{name} = {value}\n")))
        };
        let mut text = format!(
            "[[pool]]\nname = 'ent'\nttl_ms = 1000\nreclaim_after_s = 600\n{}\
             class = [{{ name = 'pupils' }}, {{ name = 'parents' }}]\n[pool.session]\n{}",
            keys("", false),
            keys("", true)
        );
        for (name, zone) in REGIONS {
            text += &format!("[[pool.region]]\nname = '{name}'\nzone = '{zone}'\n");
            text += &format!("nominal = {NOMINAL}\n{}", keys(name, false));
        }
        text.extend(self.entries.iter().map(Entry::text));
        text.extend(self.booking.map(|Booking { at_s, slots }| {
            let (at, ends) = (moment(at_s), moment(at_s + 2 * HOUR));
            "[[pool.booking]]\nname = 'bac'\nregion = 'corse'\n".to_owned()
                + &format!("slots = {slots}\nat = '{at}'\nends = '{ends}'\n")
        }));
        text
    }
}

pub fn moment(unix_s: i64) -> String {
    Timestamp::from_second(unix_s).unwrap().to_string()
}
