//! The minutes of a report as CSV, which a spreadsheet of the report's language opens.

use std::io::{self, Write};

use admin::output::time::local_text;
use api::v1;

use super::sharing::{borrowed, reason};
use crate::words::Language;

const HEADINGS: [(&str, &str); 11] = [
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
];
/// Beginnings of the months' names.
const MONTHS: &str = "jan fev feb mar avr apr mai may jui jun jul aou aug sep oct nov dec";

/// Writes one row for each minute and region.
pub struct Spreadsheet<W: Write>(csv::Writer<W>);

impl<W: Write> Spreadsheet<W> {
    pub fn new(mut file: W, language: Language) -> io::Result<Self> {
        // Without this mark, Excel doesn't read UTF-8.
        file.write_all("\u{feff}".as_bytes())?;
        let mut rows = csv::WriterBuilder::new()
            .delimiter(if language == Language::Fr { b';' } else { b',' })
            .has_headers(false)
            .terminator(csv::Terminator::CRLF)
            .from_writer(file);
        rows.write_record(HEADINGS.map(|(french, english)| language.pick(french, english)))?;
        Ok(Self(rows))
    }

    pub fn add(&mut self, now: &v1::PoolMinute, shares: &[v1::RegionShare]) -> io::Result<()> {
        let time = local_text(now.unix_s.unsigned_abs().saturating_mul(1_000));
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
            self.0.serialize((
                &time,
                as_text(&region.name),
                figures,
                as_text(reason(it)),
                as_text(&it.owed_by),
            ))?;
        }
        Ok(())
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Puts an apostrophe before a name that a spreadsheet would take for a formula, number or date.
fn as_text(name: &str) -> String {
    let has_digit = name.contains(|it: char| it.is_ascii_digit());
    let is_date = |plain: String| MONTHS.split(' ').any(|it| plain.starts_with(it));
    let is_value = name.starts_with(|it: char| !it.is_alphabetic())
        || ["true", "false", "vrai", "faux"]
            .iter()
            .any(|it| name.eq_ignore_ascii_case(it))
        || has_digit
            .then(|| input::name::plain(name))
            .is_some_and(is_date);
    let mut text = String::from(if is_value { "'" } else { "" });
    // A spreadsheet of the other language begins a new cell after its own separator.
    for (nth, part) in name.split_inclusive([',', ';']).enumerate() {
        if nth > 0
            && part
                .trim_start_matches([' ', '"'])
                .starts_with(['=', '+', '-', '@'])
        {
            text.push('\'');
        }
        text += part;
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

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
