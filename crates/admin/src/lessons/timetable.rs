//! A timetable as a spreadsheet saves it, and the same with its codes.

use std::collections::BTreeMap;

use calendar::{DEFAULT_ZONE, day_of};
use csv::{StringRecord, WriterBuilder};
use input::{date, days, echo, name, number, time};
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use quota::limits::{MAX_NAME_BYTES, MAX_PASS_USERS};
use quota::{Booking, Dates, PoolBudget, When};

use crate::output::cell::no_formula;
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
}

/// The headings of each column, as [`name::key`] spells them.
const HEADINGS: [(Column, &str); 11] = [
    (Column::Name, "nom name cours lesson intitule matiere"),
    (Column::School, "etablissement ecole school uai"),
    (Column::Region, "region"),
    (Column::Date, "date"),
    (Column::Days, "jour jours day days"),
    (
        Column::Begins,
        "debut heure heure-de-debut begins start time",
    ),
    (Column::Ends, "fin heure-de-fin ends end"),
    (
        Column::Seats,
        "places effectif eleves nombre-d-eleves seats slots",
    ),
    (Column::From, "du from"),
    (Column::Until, "au jusqu-au until"),
    (Column::Portal, "portail portal"),
];

/// A file's headings, and its rows that aren't empty.
#[derive(Debug)]
pub struct Timetable {
    sheet: Sheet,

    columns: Columns,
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

type Columns = BTreeMap<Column, usize>;

/// Of two columns of one kind, the first counts.
fn columns(headings: &StringRecord) -> Columns {
    let keys = Vec::from_iter(headings.iter().map(name::key));
    let find = |known: &str| {
        keys.iter()
            .position(|key| known.split(' ').any(|it| it == key))
    };
    HEADINGS
        .iter()
        .filter_map(|it| Some((it.0, find(it.1)?)))
        .collect()
}

/// Returns the headings that every timetable needs, and that this one lacks.
fn missing(columns: &Columns) -> impl Iterator<Item = &'static str> {
    let needed: [(&[Column], _); 5] = [
        (&[Column::Name], "Nom"),
        (&[Column::Date, Column::Days], "Date"),
        (&[Column::Begins], "Début"),
        (&[Column::Ends], "Fin"),
        (&[Column::Seats], "Places"),
    ];
    let lacks = |any: &[Column]| !any.iter().any(|it| columns.contains_key(it));
    needed
        .into_iter()
        .filter(move |it| lacks(it.0))
        .map(|it| it.1)
}

impl Timetable {
    /// Finds the separator and the headings.
    pub fn parse(text: &str) -> Result<Self, String> {
        let is_whole = |it: &Columns| missing(it).next().is_none();
        if let Some((mut sheet, columns)) =
            Sheet::find(text, |it| Some(columns(it)).filter(is_whole))?
        {
            // A row with nothing but a remark is no lesson.
            sheet.records.retain(|row| {
                columns
                    .values()
                    .any(|at| row.get(*at).is_some_and(|it| !it.is_empty()))
            });

            return Ok(Self { sheet, columns });
        }
        let near = Sheet::find(text, |it| Some(columns(it)).filter(|it| it.len() > 1))?;
        Err(match near {
            Some((sheet, columns)) => format!(
                "line {}: no heading {} given; rename its column, or add one",
                sheet.headings.position().map_or(0, csv::Position::line),
                Vec::from_iter(missing(&columns)).join(" or ")
            ),
            None => format!(
                "line 1: \"{}\" given, expected the headings Nom, Région, Date, Début, Fin and Places, or \
                 name, region, date, begins, ends and seats; save a spreadsheet as CSV",
                echo::value(text.lines().next().unwrap_or_default())
            ),
        })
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
        let school = |record| Cells { of: self, record }.get(Column::School);
        let has_schools = self.sheet.records.iter().any(|it| !school(it).is_empty());
        Vec::from_iter(self.sheet.records.iter().enumerate().map(|(nth, record)| {
            let cells = Cells { of: self, record };
            if has_schools && cells.get(Column::School).is_empty() {
                return Err(cells.refuse(Column::School, "a name in each row; CSV has a merged cell only once"));
            }
            let row = cells.row(&regions)?;
            let first = *lines.entry((row.region.clone(), name::key(&row.booking.name))).or_insert(nth);
            if first != nth {
                let cure = match self.columns.contains_key(&Column::School) {
                    true => "give each lesson its own name, such as \"latin mardi\", or write several days in one row",
                    false => "give each lesson of a region its own name, or add a column Établissement",
                };
                return Err(format!(
                    "{:?} given, as in line {}; {cure}",
 row.booking.name, self.line(first)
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
        let headings = Vec::from_iter(&self.sheet.headings);
        // An output can be imported again.
        let kept = match headings[..] {
            [.., "code", "lien" | "link"] => headings.len() - 2,
            _ => headings.len(),
        };
        let is_french =
            name::key(&self.sheet.headings[self.columns[&Column::Ends]]).contains("fin");
        let added = ["code", if is_french { "lien" } else { "link" }].map(String::from);
        let rows = self.sheet.records.iter().zip(codes);
        for (record, added) in [(&self.sheet.headings, added)].into_iter().chain(rows) {
            let cells = (0..kept).map(|at| record.get(at).unwrap_or_default());
            file.write_record(
                cells
                    .chain(added.each_ref().map(|it| &**it))
                    .map(no_formula),
            )?;
        }
        file.into_inner().map_err(|it| it.into_error().into())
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
