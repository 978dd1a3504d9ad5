//! The waiting page. It shows how a user stands, polls by itself, and needs no other file.

mod assets;
mod logo;
mod messages;
mod outage;
mod pass;
mod status_text;
#[cfg(test)]
mod tests;
mod text_files;
mod texts;

use std::path::PathBuf;
use std::sync::LazyLock;

use api::reference::Reference;
use askama::Template;
use axum::http::HeaderValue;
use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneDatabase};

use crate::admission::max_pause_s;
use crate::config::{Link, PageConfig};
use crate::return_path::{TO_PORTAL, address, is_long};
use crate::user_status::{State, UserStatus};
use assets::{Assets, minified};
use logo::read_logo;
use messages::KeptTexts;
pub use pass::CodeForm;
use status_text::Translator;
use text_files::TextsError;
use texts::{Language, Texts};

pub use messages::{Banner, Submission};
pub use outage::Unanswered;
pub use status_text::StatusText;

/// Path of [`SESSION_JS`].
pub const SESSION_JS_PATH: &str = "/preau/session.js";
/// Script for the portal's own pages. It shows a message when the session ends soon or is over.
pub static SESSION_JS: LazyLock<String> = LazyLock::new(|| {
    let parts = [include_str!("placement.js"), include_str!("session.js")].map(minified);
    // The portal's own scripts must meet none of its names.
    format!("(function () {{\n{}\n}}());", parts.join("\n"))
});

/// Shortest interval at which the page reloads itself if the browser runs no scripts, in seconds. After each reload,
/// users have to start reading again.
const MIN_RELOAD_S: u32 = 10;
/// Zone of the times on the page until the browser has named its own.
const FIRST_ZONE: &str = "Europe/Paris";

/// Reason why the settings of the page can't be used.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// The texts can't be used.
    #[error(transparent)]
    Texts(#[from] TextsError),
    /// There is no such time zone.
    #[error("page.zone: {0:?}: expected a time zone of the IANA's, such as \"Europe/Paris\"")]
    Zone(String),
    /// The logo can't be used.
    #[error("page.logo: {path}: {why}", path = path.display())]
    Logo {
        /// Its file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
}

/// Makes the waiting page for all users and languages.
#[derive(Debug)]
pub struct Page {
    service: String,
    /// The same as a title.
    heading: String,
    zone: TimeZone,
    /// Whether the settings name no zone, so that users read their own local time.
    follows_user: bool,
    links: Vec<Link>,
    logo: Option<String>,
    assets: Assets,
    texts: Texts,
    poll_timeout_s: u32,
}

/// Values for the template.
#[derive(Template)]
#[template(path = "page.html")]
struct PageTemplate<'a> {
    lang: String,
    rtl: bool,
    css: &'a str,
    js: &'a str,
    refresh_js: &'a str,
    links_js: &'a str,
    /// Set if the page keeps a form. Nothing may then lead away from it.
    kept: Option<KeptTexts>,
    /// Names and texts of what has become of the user's form, work or logout.
    news: Vec<(&'static str, String)>,
    /// Offset of the times on the page from UTC, in minutes, unless the settings have fixed it.
    offset_min: Option<i32>,
    /// The sentence with the reference of the user's place.
    reference: Option<String>,
    /// Address of the polls.
    ask: String,
    long_to: String,
    /// What the browser has to work for, and the script that does it.
    work: Option<(&'a str, &'a str)>,
    /// The portal's logo; that of Préau if there is none.
    logo: Option<&'a str>,
    service: &'a str,
    state: &'static str,
    is_in: bool,
    ask_in_s: Option<u32>,
    reload_in_s: Option<u32>,
    /// Address of this page.
    address: String,
    failed: String,
    /// Labels of the button that asks for a signal when it is the user's turn, before and after.
    signal: Option<[String; 2]>,
    /// Path in the portal to which the user wants to go.
    to: &'a str,
    text: StatusText,
    /// Sentences on what happens next and what the user can do.
    then: Vec<String>,
    /// Label of the link to the portal.
    onward: Option<String>,
    /// Label of the button that joins the queue again.
    again: Option<String>,
    /// Label and address of the link to the page for a code.
    pass: Option<[String; 2]>,
    leave: Option<LeaveButton>,
    meanwhile: String,
    links: &'a [Link],
    new_tab: String,
    languages: Vec<LanguageLink<'a>>,
    languages_label: String,
}

/// Texts of the button that gives up the place or the session, after a confirmation.
struct LeaveButton {
    address: String,
    label: String,
    sure: String,
    yes: String,
}

struct LanguageLink<'a> {
    tag: String,
    address: String,
    name: &'a str,
}

impl Page {
    /// Reads the texts for the page. Users lose their place after `poll_timeout_s` seconds without a poll.
    ///
    /// # Errors
    /// If the texts or the time zone can't be used.
    pub fn new(config: &PageConfig, poll_timeout_s: u32) -> Result<Self, PageError> {
        let follows_user = config.zone.is_empty();
        let zone = TimeZone::get(if follows_user {
            FIRST_ZONE
        } else {
            &config.zone
        });
        let logo = config.logo.as_ref().map(|path| {
            let path = path.clone();
            read_logo(&path).map_err(|why| PageError::Logo { path, why })
        });
        Ok(Self {
            zone: zone.map_err(|_| PageError::Zone(config.zone.clone()))?,
            follows_user,
            texts: Texts::new(config.texts.as_deref())?,
            service: config.service.clone(),
            heading: heading(&config.service),
            links: config.links.clone(),
            logo: logo.transpose()?,
            assets: Assets::new(config.colour),
            poll_timeout_s,
        })
    }

    /// Lets pages of these origins show the page in a frame.
    pub(crate) fn framed_by(mut self, origins: &[String]) -> Self {
        self.assets.allow_frames(origins);
        self
    }

    /// Returns the language that a user has chosen, else the first known one of `Accept-Language`, else French.
    pub(crate) fn language(&self, chosen: Option<&str>, accepted: &str) -> &Language {
        self.texts.choose(chosen, accepted)
    }

    /// Returns all languages, French first.
    pub fn languages(&self) -> &[Language] {
        self.texts.languages()
    }

    /// Returns the value of `Content-Security-Policy`. It allows only the page's own style and script, and its polls.
    pub fn csp(&self) -> HeaderValue {
        self.assets.csp.clone()
    }

    /// Returns a user's status as text, for a page that replaces it after a poll. The browser may
    /// have named its time zone.
    pub(crate) fn status_text(
        &self,
        zone: Option<&str>,
        status: &UserStatus,
        language: &Language,
    ) -> StatusText {
        let zone = zone.filter(|_| self.follows_user);
        match zone.and_then(|it| TimeZoneDatabase::bundled().get(it).ok()) {
            Some(zone) if !zone.is_unknown() => Translator {
                zone: &zone,
                names_zone: false,
                ..self.translator(language)
            }
            .status(status),
            _ => self.translator(language).status(status),
        }
    }

    /// Returns the page that shows a user's status. Their place may have a reference, and they may
    /// have submitted a form. From there, the user goes on to the path `to`.
    pub fn html(
        &self,
        reference: Option<Reference>,
        submission: Option<Submission>,
        status: &UserStatus,
        language: &Language,
        to: &str,
    ) -> String {
        let translator = self.translator(language);
        let text = |id| translator.text(id, &[]);
        let state = status.state;
        let lang = language.tag();
        let kept = submission.and_then(|submission| self.kept_texts(submission, language));
        // The path then names the user, and only the portal can put them back into the queue.
        let is_linked = to.starts_with(TO_PORTAL);
        let logouts = [Submission::RefusedLogout, Submission::DeliveredLogout];
        let may_mislead = state.is_gone() && submission.is_none_or(|it| !logouts.contains(&it));
        let news = [
            submission.and_then(Submission::news),
            may_mislead.then_some("no-logout"),
        ];
        let mut status_text = translator.status(status);
        if submission == Some(Submission::LastPage) {
            self.say_last_page(&mut status_text, status, language);
        }
        let template = PageTemplate {
            offset_min: self
                .follows_user
                .then(|| self.zone.to_offset(translator.now).seconds() / 60),
            reference: reference
                .map(|it| translator.text("reference", &[("reference", it.to_string().into())])),
            links_js: &self.assets.links_js,
            news: Vec::from_iter(news.into_iter().flatten().map(|id| (id, text(id)))),
            ask: match &kept {
                Some(kept) => address("/preau/turn?", to, &[("lang", &lang), ("join", kept.from)]),
                None if is_linked => address("/preau/turn?", to, &[("lang", &lang)]),
                None => format!("/preau/turn?lang={lang}"),
            },
            kept,
            long_to: long_to(to),
            rtl: language.is_rtl(),
            css: &self.assets.css,
            refresh_js: &self.assets.refresh_js,
            js: &self.assets.js,
            work: status
                .work
                .as_deref()
                .map(|text| (text, self.assets.work_js.as_str())),
            logo: self.logo.as_deref(),
            service: &self.heading,
            state: state.name(),
            is_in: state.is_in(),
            ask_in_s: status.ask_in_s.map(|ask| match status.left_s {
                // Near the end of a session, the page polls more often, so that it warns the user in time.
                Some(left) => ask.min((left / 2).max(5)),
                None => ask,
            }),
            reload_in_s: status.ask_in_s.map(|ask| ask.max(self.min_reload_s())),
            address: here(state, to, &[("lang", &lang)]),
            failed: text("failed"),
            signal: state
                .is_queued_here()
                .then(|| [text("signal"), text("signal-on")]),
            to,
            text: status_text,
            then: self.then(status, &translator),
            onward: match state {
                State::Seated | State::Ending => Some(text("onward")),
                State::NoCookies => Some(text("no-cookies-again")),
                state if state.is_gone() && is_linked => Some(text("again")),
                _ => None,
            },
            again: (state.is_gone() && !is_linked).then(|| text("again")),
            pass: (status.pass_form.is_some() && !status.has_pass).then(|| {
                [
                    text("pass"),
                    address("/preau/pass?", to, &[("lang", &lang)]),
                ]
            }),
            leave: leave(state).map(|ids| LeaveButton {
                address: address("/preau/leave?", to, &[("lang", &lang)]),
                label: text(ids[0]),
                sure: text(ids[1]),
                yes: text(ids[2]),
            }),
            meanwhile: text("meanwhile"),
            links: if state.is_in() { &[] } else { &self.links },
            new_tab: text("new-tab"),
            languages: self.language_links(|tag| here(state, to, &[("lang", tag)])),
            languages_label: text("languages"),
            lang,
        };
        // This can't fail, because the template only writes to memory.
        template.render().unwrap_or_default()
    }

    fn language_links(&self, address: impl Fn(&str) -> String) -> Vec<LanguageLink<'_>> {
        Vec::from_iter(self.languages().iter().map(|language| LanguageLink {
            tag: language.tag(),
            address: address(&language.tag()),
            name: language.name(),
        }))
    }

    /// Returns sentences on what happens next and what the user can do.
    fn then(&self, status: &UserStatus, translator: &Translator<'_>) -> Vec<String> {
        let again = status.ask_in_s.map(|_| "then-again");
        let ids: &[&str] = match status.state {
            State::Waiting | State::Before | State::Paused => &["then-turn"],
            State::Checking | State::Called | State::Working => &[],
            State::Unreachable | State::NoEntry | State::Full | State::TooMany => again.as_slice(),
            State::NoCookies => &["no-cookies-how", "no-cookies-private", "no-cookies-only"],
            State::Lost => &["lost-then"],
            State::Over => &["over-then"],
            State::Seated => &["seated-then"],
            State::Ending => &["ending-then"],
        };
        let mut lines: Vec<String> = ids.iter().map(|id| translator.text(id, &[])).collect();
        if status.state.is_queued_here() {
            let kept = translator.duration(self.kept_s()).into();
            lines.push(translator.text("keep", &[("time", kept)]));
        }
        lines
    }

    /// Returns for how long users can close the page without losing their place, in seconds. The last poll may have been as
    /// long ago as the longest pause allows.
    fn kept_s(&self) -> u32 {
        let longest = max_pause_s(self.poll_timeout_s);
        self.poll_timeout_s.saturating_sub(longest)
    }

    /// Returns the shortest interval between two reloads, in seconds. There are at least two before the user loses the
    /// place.
    fn min_reload_s(&self) -> u32 {
        MIN_RELOAD_S.min(self.poll_timeout_s / 2).max(1)
    }

    fn translator<'a>(&'a self, language: &'a Language) -> Translator<'a> {
        Translator {
            texts: &self.texts,
            language,
            service: &self.service,
            poll_timeout_s: self.poll_timeout_s,
            zone: &self.zone,
            names_zone: self.follows_user,
            now: Timestamp::now(),
        }
    }
}

/// Returns the names of the texts for the button that gives up a place or a session, if there is one.
fn leave(state: State) -> Option<[&'static str; 3]> {
    match state {
        State::Seated | State::Ending => {
            Some(["leave-session", "leave-session-sure", "leave-session-yes"])
        }
        state if state.is_queued_here() => {
            Some(["leave-queue", "leave-queue-sure", "leave-queue-yes"])
        }
        _ => None,
    }
}

/// Returns the query by which a form passes on a path that is too long for its body; else empty.
fn long_to(to: &str) -> String {
    match is_long(to) {
        true => address("?", to, &[]),
        false => String::new(),
    }
}

/// Returns the address of the same page with other parameters.
fn here(state: State, to: &str, parameters: &[(&str, &str)]) -> String {
    let start = match state {
        State::Seated | State::Ending => "/preau/session?",
        State::Over => "/preau/session?left=over&",
        State::Lost => "/preau/session?left=lost&",
        _ => "/preau/enter?",
    };
    address(start, to, parameters)
}

/// Returns a portal's name as a title: `L’ENT` for `l’ENT`.
///
/// Only a plain word before others gets a capital. Brands keep their spelling: `eLyco`, `e-lyco`.
fn heading(service: &str) -> String {
    match service.split_once([' ', '\u{a0}', '\'', '’']) {
        Some((word, _)) if word.chars().all(char::is_lowercase) => {
            let mut letters = service.chars();
            let first = letters.next().into_iter().flat_map(char::to_uppercase);
            first.chain(letters).collect()
        }
        _ => service.to_owned(),
    }
}
