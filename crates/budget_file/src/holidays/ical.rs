//! The events of an iCalendar file (RFC 5545) that last whole days.

use std::collections::{BTreeMap, BTreeSet};

use input::{echo, name};
use jiff::civil::{DateTime, Time};
use jiff::{SignedDuration, Span};

use super::{Row, plausible};

/// The places outside zones A to C, as the ministry's events name them.
const OWN_ZONES: [&str; 6] = [
    "Corse",
    "Guadeloupe",
    "Guyane",
    "Martinique",
    "Mayotte",
    "Réunion",
];
const HALF_A_DAY: SignedDuration = SignedDuration::from_hours(12);

/// The properties of an event by name, each with its line and value.
type Event = BTreeMap<String, (usize, String)>;

/// Returns the events. `notes` gets what was left out.
pub fn events(text: &str, notes: &mut BTreeSet<String>) -> Result<Vec<Row>, String> {
    let (mut rows, mut open, mut event) = (Vec::new(), Vec::new(), Event::new());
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
        let is_in_event = open.last().is_some_and(|it| it == "VEVENT");
        match name.as_str() {
            "BEGIN" => open.push(value.trim().to_ascii_uppercase()),
            "END" if is_in_event => {
                open.pop();
                rows.extend(row(line, &std::mem::take(&mut event), notes)?);
            }
            "END" => drop(open.pop()),
            _ if is_in_event => drop(event.insert(name, (line, value.trim().to_owned()))),
            _ => {}
        }
    }
    match open.last() {
        None => Ok(rows),
        Some(it) => Err(format!(
            "the file is cut short, expected END:{}",
            echo::value(it)
        )),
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

/// Converts the event that ends in this line, unless it takes no day off.
fn row(
    end_line: usize,
    event: &Event,
    notes: &mut BTreeSet<String>,
) -> Result<Option<Row>, String> {
    let text = |name: &str| event.get(name).map_or("", |(_, value)| value);
    let invalid = |name: &str, expected: &str| {
        let line = event.get(name).map_or(end_line, |(line, _)| *line);
        format!(
            "line {line}: {name}: \"{}\" given, expected {expected}",
            echo::value(text(name))
        )
    };
    if text("STATUS").eq_ignore_ascii_case("CANCELLED") {
        return Ok(None);
    }
    if let Some(name) = ["RRULE", "RDATE"]
        .into_iter()
        .find(|it| event.contains_key(*it))
    {
        return Err(invalid(
            name,
            "no event that repeats: give each year an event of its own",
        ));
    }
    const DATE: &str = "a date such as 20261017";
    let time = |name: &str| {
        let time = text(name).trim_end_matches('Z').parse::<DateTime>();
        time.map_err(|_| invalid(name, DATE))
    };
    let start = time("DTSTART")?;
    let end = if event.contains_key("DTEND") {
        time("DTEND")?
    } else if event.contains_key("DURATION") {
        let span = text("DURATION").parse::<Span>();
        let end = span.and_then(|span| start.checked_add(span));
        end.map_err(|_| invalid("DURATION", "a duration such as P14D"))?
    } else {
        start
    };
    let length = end.duration_since(start);
    if length.is_negative() {
        return Err(invalid("DTEND", "a date after DTSTART"));
    }
    if length <= HALF_A_DAY && (start.time() != Time::midnight() || !length.is_zero()) {
        notes.insert("events of a few hours are left out: only whole days count".into());
        return Ok(None);
    }
    // A day counts if the event has its noon, so the time zone hardly matters.
    let nearest_midnight = |at: DateTime| plausible(at.checked_add(HALF_A_DAY).ok()?.date());
    let first = nearest_midnight(start).ok_or_else(|| invalid("DTSTART", DATE))?;
    let back = nearest_midnight(end).ok_or_else(|| invalid("DTEND", DATE))?;
    let (title, location) = (text("SUMMARY"), text("LOCATION"));
    Ok(Some(Row {
        line: end_line,
        title: title.to_owned(),
        population: String::new(),
        places: zones(title).or_else(|| zones(location)).unwrap_or_default(),
        days: (first, first.max(back - 1)),
    }))
}

/// Returns the zones at the end of a text such as `Vacances de Noël - Zones A/B/C`.
fn zones(text: &str) -> Option<Vec<String>> {
    let end = name::plain(text.rsplit(" - ").next()?);
    let words = end.split(|c: char| !c.is_alphanumeric());
    let filler = ["", "zone", "zones", "et", "la"];
    let zones = words
        .filter(|word| !filler.contains(word))
        .map(|word| match word {
            "a" | "b" | "c" if end.starts_with("zone") => {
                Some(format!("Zone {}", word.to_uppercase()))
            }
            _ => OWN_ZONES
                .iter()
                .find(|it| name::plain(it) == word)
                .map(|it| (*it).to_owned()),
        });
    zones
        .collect::<Option<Vec<_>>>()
        .filter(|zones| !zones.is_empty())
}
