//! The page for a user who is in, if the portal doesn't answer.

use askama::Template;

use super::Page;
use super::texts::Language;

/// Longest pause between the polls that keep a session, in seconds.
const MAX_PAUSE_S: u32 = 60;

/// Fate of a request that the portal didn't answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unanswered<'a> {
    /// It only opens the page at this path, and can be repeated.
    Page(&'a str),
    /// It is a form that has not reached the portal.
    UnsentForm,
    /// It is a form that the portal may have acted on.
    SentForm,
}

#[derive(Template)]
#[template(path = "outage.html")]
struct OutageTemplate<'a> {
    lang: String,
    rtl: bool,
    css: &'a str,
    js: &'a str,
    refresh_js: &'a str,
    every_s: u32,
    logo: Option<&'a str>,
    service: &'a str,
    title: String,
    what: String,
    then: String,
    /// The path of a page, and the label of the link to it.
    retry: Option<(&'a str, String)>,
}

impl Page {
    /// Returns the page that says that the portal doesn't answer. `idle_s` is the pool's limit.
    pub(crate) fn outage(
        &self,
        request: Unanswered<'_>,
        idle_s: Option<u32>,
        language: &Language,
    ) -> String {
        let text = |id| self.translator(language).text(id, &[]);
        let (then, retry) = match request {
            Unanswered::Page(path) => ("then-again", Some((path, text("outage-retry")))),
            Unanswered::UnsentForm => ("outage-unsent", None),
            Unanswered::SentForm => ("outage-sent", None),
        };
        let template = OutageTemplate {
            lang: language.tag(),
            rtl: language.is_rtl(),
            css: &self.assets.css,
            refresh_js: &self.assets.refresh_js,
            js: &self.assets.outage_js,
            every_s: idle_s.map_or(MAX_PAUSE_S, |it| (it / 3).clamp(1, MAX_PAUSE_S)),
            logo: self.logo.as_deref(),
            service: &self.heading,
            title: text("outage-title"),
            what: text("outage-what"),
            then: text(then),
            retry,
        };
        // This can't fail, because the template only writes to memory.
        template.render().unwrap_or_default()
    }
}
