//! The minutes of a report as CSV, which a spreadsheet of the report's language opens.

use std::collections::BTreeMap;
use std::io::{self, Write};

use admin::output::cell::as_text;
use admin::output::thousands;
use api::v1;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::sharing::{borrowed, reason};
use super::step::Step;
use crate::words::Language;

/// Programs read the columns by their position, so new ones go last.
const HEADINGS: [(&str, &str); 13] = [
    ("heure", "time"),
    ("région", "region"),
    ("demande", "demand"),
    ("utilisées", "in_use"),
    ("garantie", "guarantee"),
    ("empruntées", "borrowed"),
    ("prêtées", "lent"),
    ("en attente", "waiting"),
    ("manque", "short"),
    ("cause", "reason"),
    ("dues par", "owed_by"),
    ("fuseau horaire", "time_zone"),
    ("heure UTC", "utc_time"),
];

/// Rows of a sheet in Excel and LibreOffice Calc. Both drop all further rows.
const SHEET_ROWS: u64 = 1 << 20;

/// Writes one row for each step and region.
pub struct Spreadsheet<W: Write> {
    file: csv::Writer<W>,
    zone: TimeZone,
    step: Step,
    /// Start of the step whose minutes come now, and its rows by region.
    open: (Timestamp, BTreeMap<String, Row>),
    /// For each of [`Step::SUGGESTED`], the start of its last step and the rows that it would make.
    counts: [(Option<Timestamp>, u64); Step::SUGGESTED.len()],
    /// Rows so far, with the headings.
    rows: u64,
}

/// The peaks of a region within a step.
#[derive(Default)]
struct Row {
    /// In the order of the columns. The last one is the shortage.
    figures: [u64; 7],
    /// Cause and borrower of the largest shortage.
    reason: String,
    owed_by: String,
}

impl<W: Write> Spreadsheet<W> {
    /// Begins a file whose rows have the peaks of each step.
    pub fn new(mut file: W, language: Language, step: Step, zone: TimeZone) -> io::Result<Self> {
        // Without this mark, Excel doesn't read UTF-8.
        file.write_all("\u{feff}".as_bytes())?;
        let mut file = csv::WriterBuilder::new()
            .delimiter(if language == Language::Fr { b';' } else { b',' })
            .has_headers(false)
            .terminator(csv::Terminator::CRLF)
            .from_writer(file);
        file.write_record(HEADINGS.map(|(french, english)| language.pick(french, english)))?;
        Ok(Self {
            file,
            zone,
            step,
            open: Default::default(),
            counts: [(None, 1); Step::SUGGESTED.len()],
            rows: 1,
        })
    }

    pub fn add(&mut self, now: &v1::PoolMinute, shares: &[v1::RegionShare]) -> io::Result<()> {
        let time = Timestamp::from_second(now.unix_s).map_err(io::Error::other)?;
        for (step, (last, rows)) in Step::SUGGESTED.iter().zip(&mut self.counts) {
            let start = Some(step.start(time, &self.zone));
            if std::mem::replace(last, start) != start {
                *rows += now.regions.len() as u64;
            }
        }
        let start = self.step.start(time, &self.zone);
        if start != self.open.0 {
            self.write_open()?;
            self.open.0 = start;
        }
        for (region, it) in now.regions.iter().zip(shares) {
            let waiting = region.classes.iter().map(|it| it.waiting).sum();
            let figures = [
                it.demand,
                region.in_use,
                it.guarantee,
                borrowed(region),
                it.lent,
                waiting,
                it.short,
            ];
            let row = self.open.1.entry(region.name.clone()).or_default();
            if let [.., short] = row.figures
                && it.short >= short
            {
                (row.reason, row.owed_by) = (as_text(reason(it)), as_text(&it.owed_by));
            }
            for (peak, figure) in row.figures.iter_mut().zip(figures) {
                *peak = figure.max(*peak);
            }
        }
        match self.step == Step::default() {
            true => self.write_open(),
            false => Ok(()),
        }
    }

    fn write_open(&mut self) -> io::Result<()> {
        let (start, rows) = (self.open.0, std::mem::take(&mut self.open.1));
        let local = self.zone.to_datetime(start).strftime("%Y-%m-%d %H:%M:%S");
        let (local, utc) = (local.to_string(), start.to_string());
        let zone = match self.zone.iana_name() {
            Some(name) => as_text(name),
            None => format!("UTC{}", self.zone.to_offset(start)),
        };
        for (region, it) in rows {
            let causes = (it.reason, it.owed_by);
            self.file
                .serialize((&local, as_text(&region), it.figures, causes, &zone, &utc))?;
            self.rows += 1;
        }
        Ok(())
    }

    /// Says that a spreadsheet can't show all rows, if so, and how to get fewer.
    pub fn warning(&self) -> Option<String> {
        let rows = self.rows + self.open.1.len() as u64;
        let mut steps = Step::SUGGESTED.iter().zip(&self.counts);
        let fitting = steps.find(|(step, (_, rows))| **step > self.step && *rows <= SHEET_ROWS);
        (rows > SHEET_ROWS).then(|| {
            format!(
                "has {} rows, and a spreadsheet drops the newest after {}; use {}--region or a \
                 shorter period",
                thousands(rows),
                thousands(SHEET_ROWS),
                fitting.map_or(String::new(), |(step, _)| format!("--step {step}, "))
            )
        })
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.write_open()?;
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the rows for a region with these times, demands and shortages, in Paris.
    fn rows(step: &str, minutes: &[(&str, u64, u64)]) -> Vec<String> {
        let (mut file, zone) = (Vec::new(), TimeZone::get("Europe/Paris").unwrap());
        let step = step.parse().unwrap();
        let mut sheet = Spreadsheet::new(&mut file, Language::En, step, zone).unwrap();
        for &(time, demand, short) in minutes {
            let (mut now, mut share) = (v1::PoolMinute::default(), v1::RegionShare::default());
            now.unix_s = time.parse::<Timestamp>().unwrap().as_second();
            now.regions.push(v1::RegionMinute {
                name: "corse".into(),
                ..Default::default()
            });
            (share.demand, share.short, share.reason) = (demand, short, format!("why{short}"));
            sheet.add(&now, &[share]).unwrap();
        }
        assert_eq!(sheet.warning(), None);
        sheet.finish().unwrap();
        let text = String::from_utf8(file).unwrap();
        text.lines().skip(1).map(Into::into).collect()
    }

    #[test]
    fn rows_have_the_peaks_of_their_step_and_tell_a_repeated_hour_apart() {
        let minutes = [
            ("2027-10-31T00:00Z", 5, 1),
            ("2027-10-31T00:30Z", 4, 3),
            ("2027-10-31T00:59Z", 9, 2),
            ("2027-10-31T01:00Z", 7, 1),
        ];
        assert_eq!(rows("1m", &minutes).len(), 4);
        assert_eq!(
            rows("1h", &minutes),
            [
                "2027-10-31 02:00:00,corse,9,0,0,0,0,0,3,why3,,Europe/Paris,2027-10-31T00:00:00Z",
                "2027-10-31 02:00:00,corse,7,0,0,0,0,0,1,why1,,Europe/Paris,2027-10-31T01:00:00Z",
            ]
        );
        assert_eq!(
            rows("1d", &minutes),
            ["2027-10-31 00:00:00,corse,9,0,0,0,0,0,3,why3,,Europe/Paris,2027-10-30T22:00:00Z"]
        );
    }

    #[test]
    fn names_stay_text() {
        for name in [
            "=1+1", "+33", "-a", "@a", "974", "1/2", "Août 2", "VRAI", " =1",
        ] {
            assert_eq!(as_text(name), format!("'{name}"));
        }
        for name in ["", "Île-de-France", "martinique", "zone 2", "a, b"] {
            assert_eq!(as_text(name), name);
        }
        assert_eq!(as_text("a,=1"), "a,'=1");
    }
}
