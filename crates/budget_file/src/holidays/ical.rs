//! The events of an iCalendar file (RFC 5545) that last whole days.

use std::collections::{BTreeMap, BTreeSet};

use input::{echo, name};
use jiff::civil::{DateTime, Time};
use jiff::{SignedDuration, Span};
use quota::Day;

use super::mentions::Mentions;
use super::periods::Period;
use super::{Row, plausible, recurrence};

const HALF_A_DAY: SignedDuration = SignedDuration::from_hours(12);
const DATE: &str = "a date such as 20261017";
/// Most events of whole days that repeat.
const MAX_REPEATING: usize = 64;

/// The properties of an event or a calendar by name, each with its line and value.
#[derive(Default)]
struct Component {
    end_line: usize,
    properties: BTreeMap<String, (usize, String)>,
}

/// Returns the events. `notes` gets what was left out.
pub fn events(text: &str, notes: &mut BTreeSet<String>) -> Result<Vec<Row>, String> {
    let (mut rows, mut repeating) = (Vec::new(), 0);
    for (calendar, events) in calendars(text)? {
        let whole =
            Mentions::of(["X-WR-CALNAME", "NAME", "X-WR-CALDESC"].map(|it| calendar.text(it)));
        // An occurrence that was moved or cancelled is an event of its own.
        let replaced = BTreeSet::from_iter(events.iter().filter_map(|event| {
            Some((
                event.text("UID"),
                nearest_midnight(time(event.text("RECURRENCE-ID"))?)?,
            ))
        }));
        for event in events
            .iter()
            .filter(|it| !it.text("STATUS").eq_ignore_ascii_case("CANCELLED"))
        {
            let is_replaced = |day| event.repeats() && replaced.contains(&(event.text("UID"), day));
            let row = event.row(&whole);
            match event.periods() {
                Ok(None) => drop(
                    notes
                        .insert("events of a few hours are left out: only whole days count".into()),
                ),
                Ok(Some(periods)) => {
                    repeating += usize::from(periods.len() > 1 || event.repeats_for_ever());
                    let periods = periods.into_iter().filter(|it| !is_replaced(it.0));
                    rows.extend(periods.map(|days| Row {
                        days,
                        ..row.clone()
                    }));
                }
                Err(why) => {
                    let ends =
                        ["DTSTART", "DTEND"].map(|it| nearest_midnight(time(event.text(it))?));
                    rows.push(row.with_fault(why, ends.map(|it| it.filter(|_| !event.repeats()))));
                }
            }
            if repeating > MAX_REPEATING {
                let expected = format!("at most {MAX_REPEATING} events of whole days that repeat");
                return Err(event.invalid("RRULE", &expected));
            }
        }
    }
    Ok(rows)
}

/// Returns each calendar of a file with its events.
fn calendars(text: &str) -> Result<Vec<(Component, Vec<Component>)>, String> {
    let (mut calendars, mut events) = (Vec::new(), Vec::new());
    let mut open: Vec<(String, Component)> = Vec::new();
    for (line, content) in unfolded(text) {
        // A parameter in quotes can have a colon.
        let mut is_quoted = false;
        let colon = |c| {
            is_quoted ^= c == '"';
            c == ':' && !is_quoted
        };
        let (head, value) = content.split_once(colon).unwrap_or((&content, ""));
        let name = head
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_uppercase();
        match (name.as_str(), open.last_mut()) {
            ("BEGIN", _) => open.push((value.trim().to_ascii_uppercase(), Component::default())),
            ("END", _) => match open.pop() {
                Some((kind, it)) if kind == "VEVENT" => events.push(Component {
                    end_line: line,
                    ..it
                }),
                Some((_, it)) if open.is_empty() => {
                    calendars.push((it, std::mem::take(&mut events)))
                }
                _ => {}
            },
            ("EXDATE" | "RDATE" | "CATEGORIES", Some((_, it))) => {
                let (_, list) = it.properties.entry(name).or_insert((line, String::new()));
                list.extend([value.trim(), ","]);
            }
            (_, Some((_, it))) => drop(it.properties.insert(name, (line, value.trim().to_owned()))),
            (_, None) => {}
        }
    }
    calendars.push((Component::default(), events));
    match open.last() {
        None => Ok(calendars),
        Some((kind, _)) => Err(format!(
            "the file is cut short, expected END:{}",
            echo::value(kind)
        )),
    }
}

/// Moves each fold that splits a character of UTF-8 behind it (RFC 5545, 3.1).
pub fn mend_folds(mut bytes: Vec<u8>) -> Vec<u8> {
    let original = bytes.clone();
    for at in 1..bytes.len() {
        match bytes[at - 1..] {
            [0x80..=0xff, b'\r', b'\n', b' ' | b'\t', 0x80..=0xbf, ..] => {
                bytes[at..at + 4].rotate_right(1)
            }
            [0x80..=0xff, b'\n', b' ' | b'\t', 0x80..=0xbf, ..] => {
                bytes[at..at + 3].rotate_right(1)
            }
            _ => {}
        }
    }
    if str::from_utf8(&bytes).is_ok() {
        bytes
    } else {
        original
    }
}

/// Joins folded lines, and numbers them.
fn unfolded(text: &str) -> Vec<(usize, String)> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    let end = if text.contains('\n') { '\n' } else { '\r' };
    for (line, number) in text.split(end).zip(1..) {
        let line = line.trim_end_matches('\r');
        match (line.strip_prefix([' ', '\t']), lines.last_mut()) {
            (Some(rest), Some((_, last))) => last.push_str(rest),
            _ if line.is_empty() => {}
            _ => lines.push((number, line.to_owned())),
        }
    }
    lines
}

impl Component {
    fn text(&self, name: &str) -> &str {
        self.properties.get(name).map_or("", |(_, value)| value)
    }

    fn invalid(&self, name: &str, expected: &str) -> String {
        let line = self.properties.get(name).map_or(self.end_line, |it| it.0);
        let given = echo::value(self.text(name).trim_end_matches(','));
        format!("line {line}: {name}: \"{given}\" given, expected {expected}")
    }

    fn repeats(&self) -> bool {
        !self.text("RRULE").is_empty() || !self.text("RDATE").is_empty()
    }

    fn repeats_for_ever(&self) -> bool {
        self.repeats()
            && !["UNTIL", "COUNT"]
                .iter()
                .any(|it| self.text("RRULE").contains(it))
    }

    /// Returns the event without its days. `whole` has the places of its calendar.
    fn row(&self, whole: &Mentions) -> Row {
        let title = self.text("SUMMARY");
        // A title that begins so is that of a meeting.
        let (first, rest) = title.split_once(' ').unwrap_or((title, ""));
        let said = if name::plain(first) == "reunion" {
            rest
        } else {
            title
        };
        let others = ["LOCATION", "CATEGORIES", "DESCRIPTION"].map(|it| self.text(it));
        let mut own = Mentions::of([said].into_iter().chain(others));
        if own.places.is_empty() {
            let is_somewhere = |it: &&str| !["", "france"].contains(&name::key(it).as_str());
            let location = Some(self.text("LOCATION")).filter(is_somewhere);
            own.doubt = own
                .doubt
                .or(location.map(str::to_owned))
                .or(whole.doubt.clone());
            own.places.clone_from(&whole.places);
        }
        Row {
            line: self.end_line,
            title: title.chars().take(200).collect(),
            places: own.places.into(),
            doubt: own.doubt.map(|it| echo::value(&it)),
            is_inferred: true,
            repeats: !self.text("RRULE").is_empty(),
            ..Row::default()
        }
    }

    /// Returns the days of each occurrence, or `None` if the event lasts a few hours.
    fn periods(&self) -> Result<Option<Vec<Period>>, String> {
        let read = |name, text| time(text).ok_or_else(|| self.invalid(name, DATE));
        let start = read("DTSTART", self.text("DTSTART"))?;
        let end = match (self.text("DTEND"), self.text("DURATION")) {
            ("", "") => start,
            ("", span) => {
                let end = span.parse().and_then(|span: Span| start.checked_add(span));
                end.map_err(|_| self.invalid("DURATION", "a duration such as P14D"))?
            }
            (end, _) => read("DTEND", end)?,
        };
        let length = end.duration_since(start);
        if length.is_negative() {
            return Err(self.invalid("DTEND", "a date after DTSTART"));
        }
        if length <= HALF_A_DAY && (start.time() != Time::midnight() || !length.is_zero()) {
            return Ok(None);
        }
        let first = nearest_midnight(start).ok_or_else(|| self.invalid("DTSTART", DATE))?;
        let back = nearest_midnight(end).ok_or_else(|| self.invalid("DTEND", DATE))?;
        let starts = match self.text("RRULE") {
            "" => vec![start],
            rule => recurrence::beginnings(start, rule).ok_or_else(|| {
                self.invalid("RRULE", "a rule of whole days, such as FREQ=YEARLY")
            })?,
        };
        let days = |name| -> Result<BTreeSet<Day>, String> {
            let day =
                |text| nearest_midnight(read(name, text)?).ok_or_else(|| self.invalid(name, DATE));
            self.text(name).split_terminator(',').map(day).collect()
        };
        let (mut firsts, except) = (days("RDATE")?, days("EXDATE")?);
        firsts.extend(starts.into_iter().filter_map(nearest_midnight));
        let more = (back - 1 - first).max(0);
        Ok(Some(
            firsts
                .difference(&except)
                .map(|&it| (it, it + more))
                .collect(),
        ))
    }
}

fn time(text: &str) -> Option<DateTime> {
    text.trim_end_matches('Z').parse().ok()
}

/// A day counts if the event has its noon, so the time zone hardly matters.
fn nearest_midnight(at: DateTime) -> Option<Day> {
    plausible(at.checked_add(HALF_A_DAY).ok()?.date())
}
