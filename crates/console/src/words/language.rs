//! French and English, with their numbers and punctuation.

use clap::ValueEnum;

/// Language of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Language {
    /// French.
    #[default]
    Fr,
    /// English.
    En,
}

impl Language {
    /// Picks the text of this language.
    pub(crate) fn pick<'a>(self, french: &'a str, english: &'a str) -> &'a str {
        match self {
            Self::Fr => french,
            Self::En => english,
        }
    }

    /// Formats a number: `1 234 567` in French, `1,234,567` in English.
    pub(crate) fn number(self, number: u64) -> String {
        let text = admin::output::thousands(number);
        match self {
            Self::Fr => text.replace(',', "\u{202f}"),
            Self::En => text,
        }
    }

    /// Whether a noun is singular after this number. In French, it is after 0 too.
    pub(crate) fn is_singular(self, number: u64) -> bool {
        number == 1 || (number == 0 && self == Self::Fr)
    }

    /// Joins a label and its value with a colon.
    pub(crate) fn labelled(self, label: &str, value: &str) -> String {
        format!("{label}{} {value}", self.pick("\u{a0}:", ":"))
    }

    /// Puts a text in quotation marks.
    pub(crate) fn quoted(self, text: &str) -> String {
        match self {
            Self::Fr => format!("«\u{a0}{text}\u{a0}»"),
            Self::En => format!("“{text}”"),
        }
    }

    /// Returns the name of a class. The book's usual classes have French names.
    pub(crate) fn class(self, name: &str) -> &str {
        let french = match name {
            "everyone" => "tout le monde",
            "teachers" => "enseignants",
            "pupils" => "élèves",
            "lessons" => "cours",
            "lessons (with code)" => "cours (avec code)",
            "exam" | "exams" => "candidats aux examens",
            "candidates" => "candidats",
            "ecoles" => "écoles",
            "colleges" => "collèges",
            "lycees" => "lycées",
            name => name,
        };
        self.pick(french, name)
    }

    /// Formats milliseconds in the largest unit that is exact: `90 s`, `10 min`.
    pub(crate) fn duration(self, ms: u64) -> String {
        let units = [(3_600_000, "h"), (60_000, "min"), (1_000, "s")];
        let exact = units
            .into_iter()
            .find(|&(unit_ms, _)| ms.is_multiple_of(unit_ms));
        let (unit_ms, unit) = if ms == 0 {
            (1_000, "s")
        } else {
            exact.unwrap_or((1, "ms"))
        };
        format!("{}\u{a0}{unit}", self.number(ms / unit_ms))
    }

    /// Formats a length of time, rounded up to whole minutes.
    pub(crate) fn minutes(self, seconds: u64) -> String {
        format!("{}\u{a0}min", self.number(seconds.div_ceil(60)))
    }
}

/// Returns the text with a capital as its first letter.
pub fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).collect()
}
