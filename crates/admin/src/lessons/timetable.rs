//! A timetable as a spreadsheet saves it, and the same with its codes.

use std::collections::BTreeMap;

use calendar::{DEFAULT_ZONE, day_of};
use csv::{StringRecord, WriterBuilder};
use input::{date, days, echo, name, number, time};
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use quota::limits::{MAX_NAME_BYTES, MAX_PASS_USERS};
use quota::{Booking, Dates, PoolBudget, When};

use crate::output::cell::as_text;
use crate::sheet::Sheet;

const DAY_S: i64 = 24 * 60 * 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Column {
    Name,
    School,
    Region,
    Date,
    Days,
    Begins,
    Ends,
    Seats,
    From,
    Until,
    Portal,
    /// One that the output adds. An output can be imported again.
    Added,
}

/// The headings of each column, as [`name::key`] spells them.
const HEADINGS: [(Column, &str); 12] = [
    (Column::Name, "nom name cours lesson intitule"),
    (Column::School, "etablissement ecole school uai"),
    (Column::Region, "region"),
    (Column::Date, "date"),
    (Column::Days, "jour jours day days"),
    (
        Column::Begins,
        "debut heure heure-de-debut begins start time",
    ),
    (Column::Ends, "fin heure-de-fin ends end"),
    (Column::Seats, "places effectif eleves seats slots"),
    (Column::From, "du from"),
    (Column::Until, "au jusqu-au until"),
    (Column::Portal, "portail portal"),
    (Column::Added, "code lien link"),
];

/// A file's headings, and its rows that aren't empty.
#[derive(Debug)]
pub struct Timetable {
    sheet: Sheet,
    kinds: Vec<Option<Column>>,
    columns: BTreeMap<Column, usize>,
}

/// A row that was understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub region: String,
    pub booking: Booking,
}

/// The regions that rows may name, each with its time zone, by the key of its name.
struct Regions<'a> {
    all: BTreeMap<String, (&'a str, TimeZone)>,
    /// For rows that name none.
    usual: Option<&'a str>,
}

impl Timetable {
    /// Finds the separator and the headings.
    pub fn parse(text: &str) -> Result<Self, String> {
        if let Some((sheet, (kinds, columns))) = Sheet::find(text, Self::columns)? {
            return Ok(Self {
                sheet,
                kinds,
                columns,
            });
        }
        Err(format!(
            "line 1: \"{}\" given, expected the headings Nom, Région, Date, Début, Fin and Places, or \
             name, region, date, begins, ends and seats; save a spreadsheet as CSV",
            echo::value(text.lines().next().unwrap_or_default())
        ))
    }

    fn columns(headings: &StringRecord) -> Option<(Vec<Option<Column>>, BTreeMap<Column, usize>)> {
        let kind = |key: String| {
            Some(
                HEADINGS
                    .iter()
                    .find(|it| it.1.split(' ').any(|it| it == key))?
                    .0,
            )
        };
        let kinds = Vec::from_iter(headings.iter().map(name::key).map(kind));
        // Of two columns of one kind, the first counts.
        let columns = BTreeMap::from_iter(
            kinds
                .iter()
                .enumerate()
                .rev()
                .filter_map(|(at, it)| Some(((*it)?, at))),
        );
        let has = |it: &Column| columns.contains_key(it);
        let is_whole = [Column::Name, Column::Begins, Column::Ends, Column::Seats]
            .iter()
            .all(has)
            && [Column::Date, Column::Days].iter().any(has);
        is_whole.then_some((kinds, columns))
    }

    /// Returns the line in which a row begins.
    pub fn line(&self, nth: usize) -> u64 {
        self.sheet.records[nth]
            .position()
            .map_or(0, csv::Position::line)
    }

    /// Reads each row, or says what is wrong with it. `region` is for rows that name none.
    pub fn rows(&self, pool: &PoolBudget, region: Option<&str>) -> Vec<Result<Row, String>> {
        let all = pool.regions.iter().filter_map(|it| {
            let zone = calendar::zone(it.own_zone().unwrap_or(DEFAULT_ZONE))?;
            Some([it.name.clone(), name::key(&it.name)].map(|key| (key, (&*it.name, zone.clone()))))
        });
        let only = pool
            .regions
            .first()
            .filter(|_| pool.regions.len() == 1)
            .map(|it| &*it.name);
        let (regions, mut lines) = (
            Regions {
                all: all.flatten().collect(),
                usual: region.or(only),
            },
            BTreeMap::new(),
        );
        Vec::from_iter(self.sheet.records.iter().enumerate().map(|(nth, record)| {
            let row = Cells { of: self, record }.row(&regions)?;
            let first = *lines.entry((row.region.clone(), name::key(&row.booking.name))).or_insert(nth);
            if first != nth {
                return Err(format!(
                    "{:?} given, as in line {}; give each lesson of a region its own name, or add a column Établissement",
                    row.booking.name,
                    self.line(first)
                ));
            }
            Ok(row)
        }))
    }

    /// Returns a row's own address of the portal.
    pub fn portal(&self, nth: usize) -> Option<&str> {
        Some(
            Cells {
                of: self,
                record: &self.sheet.records[nth],
            }
            .get(Column::Portal),
        )
        .filter(|it| !it.is_empty())
    }

    /// Returns the file with a code and a link for each row. All rows must have been understood.
    pub fn with_codes(&self, codes: impl Iterator<Item = [String; 2]>) -> csv::Result<Vec<u8>> {
        let mut file = WriterBuilder::new()
            .delimiter(self.sheet.delimiter)
            .terminator(csv::Terminator::CRLF)
            .from_writer(Vec::new());
        let kept = self
            .kinds
            .iter()
            .enumerate()
            .filter(|it| *it.1 != Some(Column::Added));
        let is_french =
            name::key(&self.sheet.headings[self.columns[&Column::Ends]]).contains("fin");
        let added = ["code", if is_french { "lien" } else { "link" }].map(String::from);
        file.write_record(
            kept.clone()
                .map(|it| text_cell(&self.sheet.headings[it.0]))
                .chain(added),
        )?;
        for (record, [code, link]) in self.sheet.records.iter().zip(codes) {
            let cells = kept.clone().map(|(at, kind)| {
                let cell = record.get(at).unwrap_or_default();
                let is_read = kind.is_some_and(|it| {
                    (Column::Date..=Column::Seats).contains(&it) && self.columns[&it] == at
                });
                // A date or a number that was understood stays one.
                match is_read && cell.starts_with(|it: char| it.is_ascii_digit()) {
                    true => cell.to_owned(),
                    false => text_cell(cell),
                }
            });
            let link = if link.starts_with('/') {
                link
            } else {
                text_cell(&link)
            };
            file.write_record(cells.chain([code, link]))?;
        }
        file.into_inner().map_err(|it| it.into_error().into())
    }
}

fn text_cell(cell: &str) -> String {
    match cell.strip_prefix('\'').unwrap_or(cell) {
        "" => String::new(),
        text => as_text(text),
    }
}

#[derive(Clone, Copy)]
struct Cells<'a> {
    of: &'a Timetable,
    record: &'a StringRecord,
}

impl<'a> Cells<'a> {
    /// An apostrophe tells a spreadsheet that a cell is text.
    fn get(self, column: Column) -> &'a str {
        let cell = self
            .of
            .columns
            .get(&column)
            .and_then(|at| self.record.get(*at))
            .unwrap_or_default();
        cell.strip_prefix('\'').unwrap_or(cell).trim()
    }

    fn refuse(self, column: Column, expected: &str) -> String {
        let heading = self
            .of
            .columns
            .get(&column)
            .map(|at| echo::value(&self.of.sheet.headings[*at]));
        let given = match self.get(column) {
            "" => "nothing".into(),
            given => format!("\"{}\"", echo::value(given)),
        };
        format!(
            "{}: {given} given, expected {expected}",
            heading.unwrap_or_else(|| format!("{column:?}"))
        )
    }

    fn row(self, regions: &Regions<'_>) -> Result<Row, String> {
        if self
            .record
            .iter()
            .skip(self.of.sheet.headings.len())
            .any(|it| !it.is_empty())
        {
            return Err(
                "more cells than headings given; put a text with a separator in quotes".into(),
            );
        }
        let given = Some(self.get(Column::Region))
            .filter(|it| !it.is_empty())
            .or(regions.usual)
            .unwrap_or_default();
        let found = regions
            .all
            .get(given)
            .or_else(|| regions.all.get(&name::key(given)));
        let (region, zone) = found.ok_or_else(|| {
            let near = name::suggestion(given, regions.all.values().map(|it| it.0));
            self.refuse(Column::Region, &format!("a region of the pool{near}"))
        })?;
        let (when, duration_s) = self.times(zone)?;
        let seats = number::whole(self.get(Column::Seats))
            .filter(|it| (1..=MAX_PASS_USERS.into()).contains(it));
        let cure = || format!("1 to 10,000,000{}", number::cure(self.get(Column::Seats)));
        let seats = seats.ok_or_else(|| self.refuse(Column::Seats, &cure()))?;
        Ok(Row {
            region: (*region).into(),
            booking: Booking::new(self.name()?, when, duration_s, Some(seats)),
        })
    }

    fn name(self) -> Result<String, String> {
        let words = |column| Vec::from_iter(self.get(column).split_whitespace()).join(" ");
        let name = match (words(Column::School), words(Column::Name)) {
            (school, name) if school.is_empty() || name.is_empty() => name,
            (school, name) => format!("{school}/{name}"),
        };
        match (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.contains(char::is_control) {
            true => Ok(name),
            false => Err(self.refuse(
                Column::Name,
                &format!("a name of at most {MAX_NAME_BYTES} bytes, with the school's"),
            )),
        }
    }

    fn times(self, zone: &TimeZone) -> Result<(When, u32), String> {
        let (begins, ends) = (self.time(Column::Begins)?, self.time(Column::Ends)?);
        let second = |it: Time| it.duration_since(Time::midnight()).as_secs();
        // An end at 00:00 is that of the day.
        let by_clock_s = Some(second(ends)).filter(|it| *it > 0).unwrap_or(DAY_S) - second(begins);
        let has_date =
            !self.get(Column::Date).is_empty() || !self.of.columns.contains_key(&Column::Days);
        let column = if has_date { Column::Date } else { Column::Days };
        let (when, duration_s) = match days::parse(self.get(column)) {
            Some(days) => (
                self.weekly(days as u8, (second(begins) / 60) as u16)?,
                by_clock_s,
            ),
            None => {
                let start = self.date(column)?.to_datetime(begins);
                let end = start.saturating_add(jiff::SignedDuration::from_secs(by_clock_s));
                let [Ok(start), Ok(end)] = [start, end].map(|it| zone.to_timestamp(it)) else {
                    return Err(self.refuse(column, "a date of this century"));
                };
                (
                    When::At {
                        unix_s: start.as_second(),
                    },
                    end.as_second() - start.as_second(),
                )
            }
        };
        let duration_s = u32::try_from(duration_s).ok().filter(|it| *it > 0);
        Ok((
            when,
            duration_s.ok_or_else(|| self.refuse(Column::Ends, "a time after the start"))?,
        ))
    }

    fn weekly(self, days: u8, minute: u16) -> Result<When, String> {
        let day = |column| {
            Some(column)
                .filter(|it| !self.get(*it).is_empty())
                .map(|it| self.date(it).map(day_of))
                .transpose()
        };
        let (from, until) = (day(Column::From)?, day(Column::Until)?);
        if until.is_some() && until < from {
            return Err(self.refuse(Column::Until, "a date that is not before the first"));
        }
        Ok(match from.or(until) {
            None => When::Weekly {
                days,
                minute,
                zone: None,
            },
            Some(_) => When::Dated {
                days,
                minute,
                zone: None,
                dates: Dates {
                    from,
                    until,
                    ..Dates::default()
                },
            },
        })
    }

    fn time(self, column: Column) -> Result<Time, String> {
        time::of_day(self.get(column))
            .ok_or_else(|| self.refuse(column, "a time of day, such as 8h00 or 13:30"))
    }

    fn date(self, column: Column) -> Result<Date, String> {
        let text = self.get(column);
        // French spreadsheets show two digits of the year, and save what they show.
        let longer = text
            .len()
            .checked_sub(2)
            .and_then(|at| text.split_at_checked(at))
            .map(|(day, year)| format!("{day}20{year}"));
        let read = |text: &str| date::moment(text, &TimeZone::UTC);
        let at = read(text)
            .or_else(|cure| read(&longer.unwrap_or_default()).map_err(|_| cure))
            .map_err(|cure| {
                let is_number = number::decimal(text).is_some();
                let cure = if is_number {
                    "; format the column as dates before you save it".into()
                } else {
                    cure.to_string()
                };
                self.refuse(
                    column,
                    &format!(
                        "a date such as 09/03/2027, or a day such as mardi for every week{cure}"
                    ),
                )
            })?;
        Ok(TimeZone::UTC.to_datetime(at).date())
    }
}
