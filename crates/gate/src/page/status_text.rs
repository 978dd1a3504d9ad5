//! A user's status in their language. The page shows it, and replaces it after each poll.

use fluent_bundle::{FluentArgs, FluentValue};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use quota::Wait;
use serde::Serialize;

use super::texts::{Language, Texts};
use crate::user_status::{PassForm, State, UserStatus};

/// Longest wait that a page shows, in minutes. Beyond that, it says "more than".
const MAX_WAIT_MIN: u32 = 24 * 60;

/// A user's status in their language. A text that doesn't apply is empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatusText {
    /// Tag of the language.
    pub lang: String,
    /// Title of the page.
    pub title: String,
    /// Explanation of the status, in one or two sentences.
    pub what: String,
    /// The operator's message, and whether fewer users than usual are admitted.
    pub said: String,
    /// How many users are ahead.
    pub place: String,
    /// Estimated wait, or when the region opens.
    pub wait: String,
    /// Time left of the session.
    pub left: String,
    /// Time of day at which the page last polled.
    pub asked: String,
    /// Title of the browser's tab.
    pub tab: String,
    /// Link to the page of the session, for the message that `session.js` shows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub more: Option<String>,
    /// Button that closes this message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub close: Option<String>,
}

/// Fills in the texts of one language.
#[derive(Clone, Copy)]
pub struct Translator<'a> {
    pub texts: &'a Texts,
    pub language: &'a Language,
    /// Name of the portal.
    pub service: &'a str,
    /// Time without a poll after which a user loses their place, in seconds.
    pub poll_timeout_s: u32,
    pub zone: &'a TimeZone,
    /// Whether the user may live in another zone, and must read that times are those of Paris.
    pub names_zone: bool,
    pub now: Timestamp,
}

impl Translator<'_> {
    /// Returns a text. `args` are its variables, without the portal's name.
    pub fn text(&self, id: &str, args: &[(&'static str, FluentValue<'_>)]) -> String {
        let mut all = FluentArgs::with_capacity(args.len() + 1);
        all.set("service", self.service);
        for (name, value) in args {
            all.set(*name, value.clone());
        }
        self.texts.text(self.language, id, &all)
    }

    /// Returns a user's status.
    pub fn status(&self, status: &UserStatus) -> StatusText {
        let time = self
            .zone
            .to_datetime(self.now)
            .strftime("%H:%M:%S")
            .to_string();
        let state = status.state;
        let title = self.text(&format!("{}-title", state.name()), &[]);
        let ahead = status.ahead.filter(|_| shows_place(state));
        let counted = ahead.map(|ahead| {
            let shown = self.thousands(ahead);
            [("ahead", FluentValue::from(ahead)), ("shown", shown.into())]
        });
        // `session.js` shows a message for these.
        let has_message = matches!(state, State::Ending | State::Over | State::Lost);
        StatusText {
            lang: self.language.tag(),
            what: self.text(
                &format!("{}-what", state.name()),
                &[("time", self.duration(self.poll_timeout_s).into())],
            ),
            said: self.said(status),
            place: counted
                .as_ref()
                .map_or_else(String::new, |args| self.text("place", args)),
            wait: match state {
                State::Waiting => self.wait(status.wait),
                State::Before | State::NoEntry => self.at("opens", status.opens_unix_s),
                State::Paused => self.at("resumes", status.opens_unix_s),
                _ => String::new(),
            },
            left: match status.left_s {
                Some(left_s) if state.is_in() => {
                    self.text("left", &[("time", self.duration(left_s).into())])
                }
                Some(left_s) if state == State::Called => {
                    self.text("enter-within", &[("time", self.duration(left_s).into())])
                }
                None if state == State::Seated => self.text("left-free", &[]),
                _ => String::new(),
            },
            asked: self.text("asked", &[("time", self.with_zone(time).into())]),
            tab: match &counted {
                Some(args) => self.text("tab-place", args),
                None => self.text("tab", &[("title", title.as_str().into())]),
            },
            more: (state == State::Ending).then(|| {
                ["my-session", "new-tab"]
                    .map(|id| self.text(id, &[]))
                    .join(" ")
            }),
            close: has_message.then(|| self.text("close", &[])),
            title,
        }
    }

    fn said(&self, status: &UserStatus) -> String {
        let reason = status.reason.replace(input::echo::reorders, "\u{fffd}");
        let reason = Some(reason.trim()).filter(|reason| !reason.is_empty());
        let reason = reason.map(|reason| self.text("reason", &[("reason", reason.into())]));
        let fewer = (status.fewer && status.state.is_queued()).then(|| self.text("fewer", &[]));
        let pass = status.has_pass.then(|| self.text("pass-accepted", &[]));
        let lines = Vec::from_iter([pass, fewer, reason].into_iter().flatten());
        lines.join("\n")
    }

    fn wait(&self, wait: Option<Wait>) -> String {
        let minutes = |minutes| FluentValue::from(self.minutes(minutes));
        match wait.map(WaitRange::new) {
            None => self.text("wait-unknown", &[]),
            Some(WaitRange { to: Some(..=1), .. }) => self.text("wait-soon", &[]),
            Some(WaitRange { from, to: None }) => {
                self.text("wait-over", &[("from", minutes(from))])
            }
            Some(WaitRange {
                from: 0,
                to: Some(to),
            }) => self.text("wait-within", &[("to", minutes(to))]),
            Some(WaitRange { from, to: Some(to) }) if from == to => {
                self.text("wait-about", &[("to", minutes(to))])
            }
            Some(WaitRange { from, to: Some(to) }) if to < 60 => {
                let args = [
                    ("from", from.to_string().into()),
                    ("to", to.to_string().into()),
                ];
                self.text("wait-minutes", &args)
            }
            Some(WaitRange { from, to: Some(to) }) => self.text(
                "wait-between",
                &[("from", minutes(from)), ("to", minutes(to))],
            ),
        }
    }

    /// Says why a code gives nothing; empty if the user has typed none.
    pub fn code_problem(&self, form: PassForm) -> String {
        match form {
            PassForm::Link | PassForm::Field => String::new(),
            PassForm::Early(unix_s) => self.at("pass-early", Some(unix_s)),
            PassForm::Wrong => self.text("pass-wrong", &[]),
            PassForm::Over => self.text("pass-over", &[]),
            PassForm::Full => self.text("pass-full", &[]),
            PassForm::Unchecked => self.text("pass-unchecked", &[]),
        }
    }

    /// Returns a text with a time, and with its day if that isn't today.
    fn at(&self, id: &str, unix_s: Option<i64>) -> String {
        let opens = unix_s.and_then(|at| Timestamp::from_second(at).ok());
        let Some(opens) = opens.map(|opens| self.zone.to_datetime(opens)) else {
            return String::new();
        };
        let args = [
            ("hour", opens.hour().to_string().into()),
            ("minute", format!("{:02}", opens.minute()).into()),
            ("day", FluentValue::from(opens.day())),
            ("month", FluentValue::from(opens.month())),
        ];
        let is_today = opens.date() == self.zone.to_datetime(self.now).date();
        let when = self.text(if is_today { "at-time" } else { "at-day" }, &args);
        self.text(id, &[("when", self.with_zone(when).into())])
    }

    /// Adds "Paris time" if neither the browser nor `page.zone` has named a zone.
    fn with_zone(&self, when: String) -> String {
        match self.names_zone {
            true => self.text("paris-time", &[("when", when.into())]),
            false => when,
        }
    }

    /// Returns a duration, rounded down.
    pub fn duration(&self, seconds: u32) -> String {
        match seconds {
            ..10 => self.text("moment", &[]),
            10..60 => self.text("seconds", &[("count", (seconds / 10 * 10).into())]),
            60..5_400 => self.minutes(seconds / 60),
            _ => self.minutes(seconds / 300 * 5),
        }
    }

    fn minutes(&self, minutes: u32) -> String {
        match (minutes / 60, minutes % 60) {
            (0, minutes) => self.text("minutes", &[("count", minutes.into())]),
            (hours, 0) => self.text("hours", &[("count", hours.into())]),
            (1, minutes) if minutes < 30 => {
                self.text("minutes", &[("count", (60 + minutes).into())])
            }
            (hours, minutes) => {
                let minutes = format!("{minutes:02}");
                let args = [
                    ("hours", hours.to_string().into()),
                    ("minutes", minutes.into()),
                ];
                self.text("hours-minutes", &args)
            }
        }
    }

    /// Returns a number with separators between its thousands.
    fn thousands(&self, number: u64) -> String {
        let separator = self.text("thousands", &[]);
        let digits = number.to_string();
        let mut shown = String::new();
        for (place, digit) in digits.chars().enumerate() {
            if place > 0 && (digits.len() - place).is_multiple_of(3) {
                shown.push_str(&separator);
            }
            shown.push(digit);
        }
        shown
    }
}

/// An estimated wait, in minutes. `to` is `None` if it may be longer than [`MAX_WAIT_MIN`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct WaitRange {
    from: u32,
    to: Option<u32>,
}

impl WaitRange {
    /// Rounds an estimate so that the range contains it. Long waits are rounded more, because they are less certain.
    fn new(wait: Wait) -> Self {
        let (from, to) = (wait.p50_s / 60, wait.p90_s.max(wait.p50_s).div_ceil(60));
        let step = match to {
            ..=15 => 1,
            16..=60 => 5,
            61..=360 => 15,
            _ => 60,
        };
        Self {
            from: (from / step * step).min(MAX_WAIT_MIN),
            to: Some(to.div_ceil(step) * step).filter(|to| *to <= MAX_WAIT_MIN),
        }
    }
}

/// Whether the page shows how many users are ahead. Before the region opens, there is no order yet.
fn shows_place(state: State) -> bool {
    matches!(state, State::Waiting | State::Paused | State::Unreachable)
}

/// Checks that the range that a page shows contains the estimate.
#[cfg(test)]
pub fn check_range(wait: Wait) {
    let range = WaitRange::new(wait);
    assert!(
        u64::from(range.from) * 60 <= wait.p50_s.into(),
        "{wait:?}: {range:?}"
    );
    match range.to {
        Some(to) => assert!(
            range.from <= to && u64::from(to) * 60 >= wait.p90_s.into(),
            "{wait:?}: {range:?}"
        ),
        None => assert!(
            range.from > 0 || wait.p90_s > MAX_WAIT_MIN * 60,
            "{wait:?}: {range:?}"
        ),
    }
}
