//! Writes a cluster's budget as a file in which `preau apply` finds nothing to change.

use calendar::Rule;
use calendar::days::day_text;
use jiff::Timestamp;
use quota::{Action, Booking, Budget, CalendarEntry, Dates, PoolBudget, Setting, Settings, When};
use toml::Value;

use super::access::role_name;
use super::booking::ends_text;
use super::class_options::{OPTIONS, named};
use super::{ends, keys};
use crate::terminal::calendar::{days_text, minute_text};

/// Returns the text of the file. It leaves out what has its default, and what operators own.
pub fn text(budget: &Budget) -> String {
    let mut file = File::default();
    budget.pools.iter().for_each(|it| file.pool(it));
    for entry in &budget.access {
        file.table("access", &entry.name);
        file.set("role", role_name(entry.role));
        file.unless("pools", entry.pools.clone(), Vec::new());
        file.unless("regions", entry.regions.clone(), Vec::new());
    }
    file.0.trim_start().to_owned()
}

#[derive(Default)]
struct File(String);

impl File {
    fn table(&mut self, kind: &str, name: &str) {
        self.0 += &format!("\n[[{kind}]]\n");
        self.set("name", name);
    }

    fn set(&mut self, key: &str, value: impl Into<Value>) {
        // JSON's strings can escape anything. TOML's own printer may choose single quotes.
        let value = serde_json::json!(value.into());
        self.0 += &format!("{key} = {value}\n");
    }

    fn given(&mut self, key: &str, value: Option<impl Into<Value>>) {
        value.into_iter().for_each(|it| self.set(key, it));
    }

    fn unless<T: Into<Value> + PartialEq>(&mut self, key: &str, value: T, default: T) {
        self.given(key, Some(value).filter(|it| *it != default));
    }

    fn settings(&mut self, all: impl Iterator<Item = Setting>, of: &impl Settings) {
        for (setting, value) in all.map(|it| (it, of.get(it))) {
            if setting.declared().is_required || value != setting.default_value() {
                self.given(keys::split(setting).1, keys::toml(setting, &value));
            }
        }
    }

    fn pool(&mut self, pool: &PoolBudget) {
        self.table("pool", &pool.name);
        self.settings(keys::in_table(Setting::of_pools(), ""), pool);
        if pool.rules.session != Default::default() {
            self.0 += "\n[pool.session]\n";
            self.settings(keys::in_table(Setting::of_pools(), "session"), pool);
        }
        for class in &pool.rules.classes {
            self.table("pool.class", &class.name);
            for option in OPTIONS
                .iter()
                .filter(|it| it.json(class) != it.json(&named("")))
            {
                self.0 += &format!("{} = {}\n", option.key, option.json(class));
            }
        }
        for region in &pool.regions {
            self.table("pool.region", &region.name);
            self.settings(Setting::of_regions(), region);
            for (holder, reserve) in &region.holders {
                self.table("pool.region.holder", holder);
                self.set("reserve", reserve.cast_signed());
            }
        }
        for host in &pool.hosts {
            self.table("pool.host", &host.name);
            self.settings(Setting::of_hosts(), host);
        }
        let entries = Vec::from_iter(pool.calendar.iter().filter(|it| counts(pool, it)).cloned());
        let unended = ends::unended(&entries, &pool.regions);
        for entry in &entries {
            self.entry(entry);
            self.given("ends", unended.get(&*entry.name).map(|_| "never"));
        }
        for region in &pool.regions {
            let own = region.settings.bookings.iter().filter(|it| !it.stays());
            own.for_each(|it| self.booking(&region.name, it));
        }
    }

    fn booking(&mut self, region: &str, booking: &Booking) {
        self.table("pool.booking", &booking.name);
        self.set("region", region);
        if let Some(class) = &booking.class {
            self.set("class", &*class.name);
            self.unless("on_top", class.is_on_top, false);
        }
        self.given("slots", booking.slots.map(u64::cast_signed));
        self.when(&booking.when);
        let ends = match booking.when {
            When::At { unix_s } => moment(unix_s.saturating_add(booking.duration_s.into())),
            _ => ends_text(booking, ""),
        };
        self.set("ends", ends);
    }

    fn entry(&mut self, entry: &CalendarEntry) {
        self.table("pool.calendar", &entry.name);
        match entry.place().host_name() {
            Some(host) => self.set("host", host),
            None => self.given("region", entry.region.as_deref()),
        }
        self.given("class", entry.class.as_deref());
        self.when(&entry.when);
        let (action, reason, capacity) = match &entry.action {
            Action::Close { reason } => ("close", Some(&**reason), None),
            Action::Pause { reason } => ("pause", Some(&**reason), None),
            Action::SetCapacity(slots) => ("capacity", None, Some(slots.cast_signed())),
            Action::Resume => ("resume", None, None),
            Action::Open => ("open", None, None),
        };
        self.set("action", action);
        self.given("reason", reason);
        self.given("capacity", capacity);
    }

    fn when(&mut self, when: &When) {
        if let Some((days, minute)) = when.weekly() {
            self.set("days", days_text(days));
            self.set("time", minute_text(minute.into()));
            self.given("zone", when.zone());
        }
        when.dates().into_iter().for_each(|it| self.dates(it));
        match *when {
            When::At { unix_s } => self.set("at", moment(unix_s)),
            When::Period { from_s, until_s } => {
                self.set("at", moment(from_s));
                match until_s {
                    quota::NEVER => self.set("ends", "never"),
                    _ => self.set("ends", moment(until_s)),
                }
            }
            When::WeeklyPeriod {
                minute, minutes, ..
            } => {
                self.set("ends", minute_text(u32::from(minute) + u32::from(minutes)));
            }
            When::Weekly { .. } | When::Dated { .. } => {}
        }
    }

    /// The cluster has the days off, and not the files that they came from.
    fn dates(&mut self, dates: &Dates) {
        self.given("from", dates.from.map(day_text));
        self.given("until", dates.until.map(day_text));
        self.given("known_until", dates.known_until.map(day_text));
        let periods = dates
            .except
            .iter()
            .map(|&(first, last)| match first == last {
                true => format!("  \"{}\",\n", day_text(first)),
                false => format!("  \"{}..{}\",\n", day_text(first), day_text(last)),
            });
        if !dates.except.is_empty() {
            self.0 += &format!("except = [\n{}]\n", String::from_iter(periods));
        }
    }
}

/// Earlier releases ignored an entry that came after its date. In a file, it would count.
fn counts(pool: &PoolBudget, entry: &CalendarEntry) -> bool {
    pool.since_s.get(&entry.name).is_none_or(|since_s| {
        let region = entry.region.as_ref().and_then(|it| pool.region(it));
        let rule = Rule::of(&entry.when, region.and_then(|it| it.own_zone()));
        rule.is_none_or(|it| it.counts_from(*since_s))
    })
}

fn moment(unix_s: i64) -> String {
    Timestamp::from_second(unix_s)
        .unwrap_or(Timestamp::MAX)
        .to_string()
}
