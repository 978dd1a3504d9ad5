//! The report as an HTML page.

use askama::Template;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::charts::{Charts, clock};
use super::events::Event;
use super::figures::{Figures, Users};
use crate::words::{Language, region_name};

/// Values for the template.
#[derive(Template)]
#[template(path = "report.html")]
struct Page<'a> {
    language: Language,
    /// The day, the first and the last minute.
    day: String,
    from: String,
    until: String,
    /// Name of the time zone of all times; may be empty.
    zone: String,
    figures: &'a Figures,
    charts: Charts,
    /// `None` if the caller may not see them.
    events: Option<&'a [Event]>,
}

impl Page<'_> {
    /// Picks the text of the page's language.
    fn t<'a>(&self, french: &'a str, english: &'a str) -> &'a str {
        self.language.pick(french, english)
    }

    fn number(&self, number: &u64) -> String {
        self.language.number(*number)
    }

    fn minutes(&self, seconds: &u64) -> String {
        self.language.minutes(*seconds)
    }

    fn clock(&self, unix_s: &i64) -> String {
        time(*unix_s, self.figures.from_unix_s, self.language)
    }

    /// Picks the words that agree with a number.
    fn agree<'a>(&self, number: &u64, one: &'a str, several: &'a str) -> &'a str {
        if self.language.is_singular(*number) {
            one
        } else {
            several
        }
    }

    /// The tables of users: their heading, what a row stands for, and the rows.
    fn tables(&self) -> [(&str, &str, Vec<Users>); 2] {
        let named = |users: &Users, name: &str| Users {
            name: name.to_owned(),
            ..users.clone()
        };
        let regions = self.figures.regions.iter();
        let regions = regions.map(|users| named(users, region_name(&users.name)));
        let classes = self.figures.classes.iter();
        let classes = classes.map(|users| named(users, self.language.class(&users.name)));
        [
            (
                self.t("Par région", "By region"),
                self.t("Région", "Region"),
                regions.collect(),
            ),
            (
                self.t("Par public", "By audience"),
                self.t("Public", "Audience"),
                classes.collect(),
            ),
        ]
    }
}

/// Returns the page. The error says why a chart or the page can't be made.
pub fn html(
    figures: &Figures,
    events: Option<&[Event]>,
    language: Language,
) -> Result<String, String> {
    let failed = |error: &dyn std::fmt::Display| format!("can't make the report: {error}");
    let charts = Charts::new(figures, events.unwrap_or_default(), language);
    let page = Page {
        language,
        day: day(figures.from_unix_s, language),
        from: clock(figures.from_unix_s),
        until: time(figures.until_unix_s, figures.from_unix_s, language),
        zone: TimeZone::system()
            .iana_name()
            .unwrap_or_default()
            .to_owned(),
        figures,
        charts: charts.map_err(|e| failed(&e))?,
        events,
    };
    page.render().map_err(|e| failed(&e))
}

/// Formats a time, with its day unless that is the report's first day.
fn time(unix_s: i64, from_unix_s: i64, language: Language) -> String {
    match day(unix_s, language) {
        same if same == day(from_unix_s, language) => clock(unix_s),
        other => format!("{} ({other})", clock(unix_s)),
    }
}

/// Formats a day in the time zone of this machine: `6 avril 2027`, or `6 April 2027`.
fn day(unix_s: i64, language: Language) -> String {
    const MONTHS: [(&str, &str); 12] = [
        ("janvier", "January"),
        ("février", "February"),
        ("mars", "March"),
        ("avril", "April"),
        ("mai", "May"),
        ("juin", "June"),
        ("juillet", "July"),
        ("août", "August"),
        ("septembre", "September"),
        ("octobre", "October"),
        ("novembre", "November"),
        ("décembre", "December"),
    ];
    let Ok(time) = Timestamp::from_second(unix_s) else {
        return String::new();
    };
    let date = TimeZone::system().to_datetime(time).date();
    let month = usize::try_from(date.month() - 1).ok();
    let month = month.and_then(|month| MONTHS.get(month));
    let month = month.map_or("", |(french, english)| language.pick(french, english));
    let ordinal = if date.day() == 1 {
        language.pick("er", "")
    } else {
        ""
    };
    format!("{}{ordinal} {month} {}", date.day(), date.year())
}
