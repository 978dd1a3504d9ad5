//! The report as an HTML page.

use admin::lessons::Occurrence;
use askama::Template;
use jiff::Timestamp;

use super::charts::{Charts, clock, of_region};
use super::events::Event;
use super::figures::{Figures, Minute, Users};
use super::sharing::{Shared, reason_text};
use crate::words::{Language, capitalized, region_name, zone_name};

/// Values for the template.
#[derive(Template)]
#[template(path = "report.html")]
struct Page<'a> {
    language: Language,
    /// Name of the time zone of all times.
    zone: String,
    figures: &'a Figures,
    charts: Charts,
    /// Each with its chart.
    sharing: Vec<(&'a Shared, Option<String>)>,
    lessons: &'a [Occurrence],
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

    fn count(&self, count: &u32) -> String {
        self.language.number((*count).into())
    }

    /// Formats a wait that may be missing.
    fn seconds(&self, seconds: &Option<u64>) -> String {
        seconds.map_or("–".into(), |it| {
            format!("{}\u{a0}s", self.language.number(it))
        })
    }

    fn minutes(&self, seconds: &u64) -> String {
        self.language.minutes(*seconds)
    }

    /// The first and the last day. A period that ends at midnight has no part of the next day.
    fn days(&self) -> [String; 2] {
        [self.figures.from_unix_s, self.figures.until_unix_s - 1].map(|at| day(at, self.language))
    }

    /// Formats a time, with its day if the report has several.
    fn clock(&self, unix_s: &i64) -> String {
        let [first, last] = self.days();
        match Timestamp::from_second(*unix_s) {
            Ok(at) if first != last => admin::zone::local()
                .to_datetime(at)
                .strftime("%H:%M (%d/%m)")
                .to_string(),
            _ => clock(*unix_s),
        }
    }

    /// Picks the words that agree with a number.
    fn agree<'a>(&self, number: &u64, one: &'a str, several: &'a str) -> &'a str {
        if self.language.is_singular(*number) {
            one
        } else {
            several
        }
    }

    fn named<'a>(&self, region: &'a str) -> &'a str {
        region_name(region)
    }

    /// A region's minutes short, by their reason.
    fn reasons(&self, region: &Shared) -> String {
        let reasons = region.minutes_by_reason.iter().map(|(reason, minutes)| {
            format!(
                "{} ({})",
                reason_text(reason, self.language),
                self.language.minutes(minutes * 60)
            )
        });
        Vec::from_iter(reasons).join(", ")
    }

    /// The number of regions that were short at some time.
    fn short_regions(&self) -> u64 {
        self.sharing
            .iter()
            .filter(|it| it.0.minutes_short > 0)
            .count() as u64
    }

    fn title(&self) -> String {
        let what = match self.figures.regions.len().max(self.sharing.len()) {
            0 | 1 => self.t("Accès au portail", "Access to the portal"),
            _ => self.t("Accès aux portails scolaires", "Access to school portals"),
        };
        let [first, last] = self.days().map(|day| day.replacen(' ', "\u{a0}", 1));
        match (self.language, first == last) {
            (Language::Fr, true) => format!("{what}, le {first}"),
            (Language::En, true) => format!("{what} on {first}"),
            (Language::Fr, false) => format!("{what}, du {first} au {last}"),
            (Language::En, false) => format!("{what} from {first} to {last}"),
        }
    }

    /// The name of a lone region, unless it is the one that `preau run` gives every school.
    fn place(&self) -> Option<&str> {
        match self.figures.regions.as_slice() {
            [region] if region.name != "ecole" && self.sharing.len() <= 1 => {
                Some(region_name(&region.name))
            }
            _ => None,
        }
    }

    /// The first minute with the most sessions, if there were any.
    fn peak(&self) -> Option<&Minute> {
        let minutes = self.figures.minutes.iter().rev();
        minutes
            .filter(|minute| minute.in_use > 0)
            .max_by_key(|minute| minute.in_use)
    }

    /// The times of the first and the last record, if they leave out an end of the period.
    fn measured(&self) -> Option<(String, String)> {
        let figures = self.figures;
        let (first, last) = (
            figures.minutes.first()?.unix_s,
            figures.minutes.last()?.unix_s,
        );
        let is_short = first - figures.from_unix_s > 60 || figures.until_unix_s - last > 60;
        is_short.then(|| (self.clock(&first), self.clock(&last)))
    }

    /// The minutes that lack a record between the first and the last one.
    fn gaps(&self) -> u64 {
        let pairs = self.figures.minutes.windows(2);
        pairs
            .map(|pair| (pair[1].unix_s.abs_diff(pair[0].unix_s) / 60).saturating_sub(1))
            .sum()
    }

    /// The tables of users: their heading, what a row stands for, and the rows.
    fn tables(&self) -> Vec<(&str, &str, Vec<Users>)> {
        let named = |users: &Users, name: &str| Users {
            name: name.to_owned(),
            ..users.clone()
        };
        let regions = self.figures.regions.iter();
        let regions = regions.map(|users| named(users, region_name(&users.name)));
        // Beside other classes, "everyone" would read as their sum.
        let classes = self.figures.classes.iter();
        let (rest, classes): (Vec<_>, Vec<_>) = classes.partition(|users| users.name == "everyone");
        let rest = rest
            .iter()
            .map(|users| named(users, self.t("Autres publics", "Everyone else")));
        let class = |users: &Users| named(users, &capitalized(self.language.class(&users.name)));
        let mut tables: Vec<(_, _, Vec<Users>)> = vec![
            (
                self.t("Par région", "By region"),
                self.t("Région", "Region"),
                regions.collect(),
            ),
            (
                self.t("Par public", "By audience"),
                self.t("Public", "Audience"),
                classes.into_iter().map(class).chain(rest).collect(),
            ),
        ];
        // A single row repeats the figures at the top.
        tables.retain(|(_, _, rows)| rows.len() > 1);
        tables
    }
}

/// Returns the page. The error says why a chart or the page can't be made.
pub fn html(
    figures: &Figures,
    (sharing, lessons): (&[Shared], &[Occurrence]),
    events: Option<&[Event]>,
    language: Language,
) -> Result<String, String> {
    let sharing = sharing
        .iter()
        .map(|it| of_region(it, language).map(|chart| (it, chart)));
    let failed = |error: &dyn std::fmt::Display| format!("can't make the report: {error}");
    let charts = Charts::new(figures, events.unwrap_or_default(), language);
    let from = Timestamp::from_second(figures.from_unix_s).map_err(|e| failed(&e))?;
    let page = Page {
        language,
        zone: zone_name(&admin::zone::local(), from, language),
        figures,
        charts: charts.map_err(|e| failed(&e))?,
        sharing: sharing.collect::<Result<_, _>>().map_err(|e| failed(&e))?,
        lessons,
        events,
    };
    let html = page.render().map_err(|e| failed(&e))?;
    // With such a character, a comment could fake its row.
    Ok(html.replace(input::echo::reorders, ""))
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
    let date = admin::zone::local().to_datetime(time).date();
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
