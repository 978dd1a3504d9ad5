//! The two published tables, also as spreadsheets save them.

use std::cmp::Ordering;

use calendar::date_of;
use csv::StringRecord;
use input::{date, echo, name};
use jiff::civil::{DateTime, Weekday};
use jiff::tz::TimeZone;

use super::Row;
use super::hours::{self, day_back, first_day};
use super::mentions::Mentions;
use super::places::Place;
use super::selection::Doubt;
use crate::sheet::Sheet;

/// The positions of the columns.
#[derive(Debug)]
struct Columns {
    first: usize,
    /// Public holidays have none.
    back: Option<usize>,
    title: Option<usize>,
    population: Option<usize>,
    places: [Option<usize>; 2],
}

/// Returns the rows of the ministry's calendar or of the public holidays.
pub fn rows(text: &str, zone: &TimeZone) -> Result<Vec<Row>, String> {
    let zones = hours::zones(None, zone);
    if let Some((sheet, columns)) = Sheet::find(text, Columns::of)? {
        let records = sheet.records.iter();
        return Ok(Vec::from_iter(
            records.flat_map(|it| columns.row(it, &sheet.headings, &zones)),
        ));
    }
    let first_line = echo::value(text.lines().next().unwrap_or_default());
    Err(format!(
        "line 1: \"{first_line}\" given, expected the headings of the school calendar (Date de \
         début, Date de fin, Zones), those of the public holidays (date, zone), or \
         BEGIN:VCALENDAR; save a spreadsheet as CSV"
    ))
}

impl Columns {
    /// The ministry's exports have French labels or the names of its fields.
    fn of(headings: &StringRecord) -> Option<Self> {
        let keys: Vec<String> = headings.iter().take(64).map(name::key).collect();
        let find = |names: &[&str]| keys.iter().position(|key| names.contains(&key.as_str()));
        let back = find(&["date-de-fin", "end-date"]);
        let first = match back {
            Some(_) => find(&["date-de-debut", "start-date"])?,
            None => find(&["date"])?,
        };
        // Another table with a date, such as one with a row for each day, lists no holidays.
        let title = find(&["description", "nom-jour-ferie"]);
        let zones = find(&["zones", "zone"]);
        let is_plain = keys
            .iter()
            .all(|it| ["", "date", "annee", "zone", "zones"].contains(&it.as_str()));
        back.or(title).or(zones.filter(|_| is_plain))?;
        Some(Self {
            first,
            back,
            title,
            population: find(&["population"]),
            places: [
                zones,
                find(&["academies", "academie", "location", "regions", "region"]),
            ],
        })
    }

    /// Returns `None` for a row of a few hours.
    fn row(
        &self,
        record: &StringRecord,
        headings: &StringRecord,
        zones: &[TimeZone],
    ) -> Option<Row> {
        let line = record.position().map_or(0, |at| at.line() as usize);
        let cell = |at: Option<usize>| at.and_then(|at| record.get(at)).unwrap_or_default();
        let read = |at: usize| {
            time(cell(Some(at)), zones).map_err(|cure| {
                let heading = echo::value(headings.get(at).unwrap_or_default());
                let given = echo::value(cell(Some(at)));
                let expected = "a date such as 2026-10-17 or 17/10/2026";
                format!("line {line}: {heading}: \"{given}\" given, expected {expected}{cure}")
            })
        };
        let row = Row {
            line,
            ..self.audience(
                cell(self.title),
                cell(self.population),
                self.places.map(cell),
            )
        };
        let end = self.back.filter(|&at| !cell(Some(at)).is_empty());
        let (start, end) = match (read(self.first), end.map(read).transpose()) {
            (Ok(start), Ok(end)) => (start, end.unwrap_or(start)),
            (Err(why), end) => {
                return Some(row.with_fault(why, [None, end.ok().flatten().and_then(day_back)]));
            }
            (Ok(start), Err(why)) => return Some(row.with_fault(why, [first_day(start), None])),
        };
        // The second date is the morning on which school resumes, unless it is in a weekend. The
        // bridge of Ascension ends with a Saturday, and Nouvelle-Calédonie's rows with a Sunday.
        let (first, back) = (first_day(start)?, day_back(end)?);
        let is_weekend = [Weekday::Saturday, Weekday::Sunday].contains(&date_of(back)?.weekday());
        let days = match start.cmp(&end) {
            Ordering::Equal if self.back.is_none() => (back, back),
            Ordering::Equal => (first, first),
            Ordering::Less if back <= first => return None,
            Ordering::Less if !is_weekend => (first, back - 1),
            _ => (first, back),
        };
        Some(Row { days, ..row })
    }

    /// Returns a row without its line and days. Its title and population limit its places.
    fn audience(&self, title: &str, population: &str, cells: [&str; 2]) -> Row {
        let (named, pupils) = (Mentions::of_title(title), Mentions::of_title(population));
        let is_inferred = cells == ["", ""];
        let [mut filed, academies] = cells.map(places);
        let is_unknown = |it: &Place| !it.is_known() && Mentions::of_prose(&it.name).says_more;
        let has_academie = academies.iter().any(Place::is_known);
        let mut doubts = Vec::new();
        if filed.iter().any(Place::is_zone) && !has_academie && academies.iter().any(is_unknown) {
            doubts.push(Doubt::Cell(cells[1].into()));
        }
        doubts.extend(pupils.says_more.then(|| Doubt::Cell(population.into())));
        filed.extend(academies);
        if filed.iter().all(Place::is_zone) {
            doubts.extend(named.doubt.map(|it| Doubt::Limit(title.into(), it)));
        }
        // The ministry files its rows by académie, and Etalab by territory.
        if self.back.is_some() {
            filed
                .iter_mut()
                .for_each(|it| it.area = it.area.with_islands());
        }
        let (places, except) = match is_inferred {
            true => (named.places, named.except),
            false => (filed, !named.area()),
        };
        Row {
            title: title.chars().take(200).collect(),
            population: population.chars().take(200).collect(),
            is_local: is_inferred && !places.is_empty(),
            places: places.into(),
            is_inferred,
            except: except | !pupils.area(),
            doubts: doubts.into(),
            ..Row::default()
        }
    }
}

/// Reads a cell such as `Zones A et B` or `Guyane|Mayotte`. Any name can be a region's.
fn places(cell: &str) -> Vec<Place> {
    let names = cell
        .split(['|', ',', ';', '/'])
        .map(str::trim)
        .filter(|it| !it.is_empty());
    // The public holidays of mainland France hold overseas too.
    if names.clone().any(|it| name::key(it) == "metropole") {
        return Vec::new();
    }
    let mut places = Vec::from_iter(names.take(64).map(Place::new));
    if places.iter().any(|it| !it.is_known()) {
        places.push(Place::new(cell));
        places.extend(Mentions::of_prose(cell).places);
    }
    places
}

/// Reads a date, or a time on the school's clock. `zones` are for [`hours::local`].
fn time(text: &str, zones: &[TimeZone]) -> Result<DateTime, String> {
    let zone = zones.first().ok_or_else(String::new)?;
    let at = date::moment(text, zone).map_err(|cure| match text.parse::<f64>() {
        Ok(_) => "; format the column as dates before you save it".to_owned(),
        Err(_) => cure.to_string(),
    })?;
    let at = hours::local(at, zones).filter(|at| first_day(*at).is_some());
    at.ok_or_else(String::new)
}
