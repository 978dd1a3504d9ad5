//! Days of the week: `mon-fri`, `lun-ven`, `du lundi au vendredi` and `wed,sat`.

use crate::name::plain;

const DAYS: [[&str; 2]; 7] = [
    ["mondays", "lundis"],
    ["tuesdays", "mardis"],
    ["wednesdays", "mercredis"],
    ["thursdays", "jeudis"],
    ["fridays", "vendredis"],
    ["saturdays", "samedis"],
    ["sundays", "dimanches"],
];

/// Parses days into one bit each, from Monday. A range may pass Sunday, as in `sat-mon`.
pub fn parse(text: &str) -> Option<u32> {
    let text = plain(text);
    let text = match text.as_str() {
        "daily" | "every day" | "tous les jours" => "mon-sun",
        "weekdays" | "en semaine" => "mon-fri",
        "weekend" | "weekends" | "week-end" => "sat-sun",
        text => text,
    };
    let text = text.replace('-', " - ");
    let words = text.split([' ', ',', ';', '&']);
    let mut words = words.filter(|it| !matches!(*it, "" | "du" | "le" | "from" | "et" | "and"));
    let (mut days, mut previous) = (0_u32, None::<usize>);
    while let Some(word) = words.next() {
        if matches!(word, "-" | "au" | "a" | "to") {
            let (first, last) = (previous.take()?, day(words.next()?)?);
            for step in 0..=(last + 7 - first) % 7 {
                days |= 1 << ((first + step) % 7);
            }
        } else {
            days |= 1 << *previous.insert(day(word)?);
        }
    }
    (days != 0).then_some(days)
}

/// Returns the day of a plain word, from 0 for Monday.
pub(crate) fn day(word: &str) -> Option<usize> {
    by_prefix(word, &DAYS)
}

/// Returns the only row with a name that begins with the word, which needs three letters.
pub(crate) fn by_prefix(word: &str, rows: &[[&str; 2]]) -> Option<usize> {
    let word = word.trim_end_matches('.');
    let fits = |names: &[&str; 2]| word.len() >= 3 && names.iter().any(|it| it.starts_with(word));
    let first = rows.iter().position(fits)?;
    (rows.iter().rposition(fits) == Some(first)).then_some(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_are_read_in_french_and_english() {
        for (texts, expected) in [
            (
                "mon-fri|lun-ven|Lun. – Ven.|du lundi au vendredi|Monday to Friday",
                0b001_1111,
            ),
            (
                "lun-mar, jeu-ven|lundi, mardi, jeudi et vendredi|mon tue thu fri",
                0b001_1011,
            ),
            ("sat-mon|sam;dim;lun", 0b110_0001),
            ("mon-sun|tous les jours", 0b111_1111),
            ("wed-wed| le mercredi ", 0b000_0100),
        ] {
            for text in texts.split('|') {
                assert_eq!(parse(text), Some(expected), "{text}");
            }
        }
        for text in "|,|mon-|-fri|m|ma|today|mon-wed-fri|1-5|lun-ven sauf mer".split('|') {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
