//! A request to the portal, which the gate lets through or answers itself.

use std::fmt::Write as _;

use axum::http::header::REFERER;
use axum::http::{HeaderMap, Method};

use front_end::queue::Step;
use serde::{Deserialize, Serialize};

use super::accounts::is_login_address;
use super::browser_headers::{
    FETCH_SITE, is_anonymous_part, is_browser, is_cross_origin, is_cross_site, is_embedded,
    is_navigation, is_same_origin, is_speculation, is_typed,
};
use super::content::{is_secret, is_submission};
use super::{Content, FormHistory, LogoutSign, Robot, cookie_values, operation};
use crate::config::{Action, Rule};

/// Longest path with query to which the gate sends a browser back, in bytes.
pub const MAX_PATH_BYTES: usize = 8 << 10;
const PROGRAM: &str = "program";
/// Cookies by which `session.js` says, for some seconds, what the form on its way holds: a
/// password, or a user's work and no password.
const PASSWORD_COOKIE: &str = "preau-password";
const WORK_COOKIE: &str = "preau-work";

/// A request to the portal, as the gate or a proxy received it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PortalRequest {
    /// Path and query. It is safe to redirect a browser there.
    pub path: String,
    /// Kind of the request.
    pub kind: RequestKind,
    /// Action of the operator's rule for the request, unless that only sets a step or a login.
    pub action: Option<Action>,
    /// Whether the request is for a page that does nothing but log its user out.
    pub is_logout_page: bool,
    /// Whether the request can contain a user's work: its method changes things, and it is no poll.
    pub is_submission: bool,
    /// Whether one of the portal's own pages made the request.
    pub is_same_origin: bool,
    /// Whether a page of another site made the request.
    pub is_cross_site: bool,
    /// Whether a page reads something without any credentials.
    pub is_anonymous_part: bool,
    /// Effect of the request on the limits of its session.
    pub step: Option<Step>,
    /// Whether the request brings a password or an identity provider's answer.
    pub is_login: bool,
    /// Whether the request starts the clock of some work, by a rule.
    pub is_start: bool,
    /// Whether the client is a browser.
    pub is_browser: bool,
    /// Set if the client's name is that of a robot.
    pub robot: Option<Robot>,
    /// Whether a computer's next user could begin with the request: a page that is opened by its
    /// address, or a form that may be a login.
    pub is_by_user: bool,
    /// For a form: the newest receipt that the browser knows of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<u64>,
    /// For a form: what the browser shows of earlier attempts to send it.
    #[serde(default, skip_serializing_if = "FormHistory::is_empty")]
    pub history: FormHistory,
    /// Whether the browser makes the request on speculation.
    #[serde(skip)]
    pub is_speculation: bool,
    /// Whether the method is GET, HEAD or OPTIONS. WebDAV's LOCK is no read and no submission.
    #[serde(skip)]
    pub is_read: bool,
    /// The number of the rule that applies, from 1, and its own action.
    #[serde(skip)]
    pub rule: Option<(usize, Action)>,
    /// Whether the user may get the portal's page only with a slot, although the request needs none.
    #[serde(skip)]
    pub hides_page: bool,
    /// Set if no rule applies, and the request looks like a logout.
    #[serde(skip)]
    pub logout_sign: Option<LogoutSign>,
    /// Whether a submission goes to the address of a login, and shows no work.
    #[serde(skip)]
    pub is_at_login: bool,
    /// Whether a form is known to hold work and no password, so that a tab may send it by itself.
    #[serde(skip)]
    pub is_work: bool,
    /// The parameter or field by which a script's submission names its function.
    #[serde(skip)]
    pub operation: Option<String>,
    /// For a script's short submission: hashes of its session and address, and of its content.
    #[serde(skip)]
    pub sent: Option<(u64, u64)>,
    /// Set if `session.js` may speak for the request: a hash of its browser and its host.
    #[serde(skip)]
    pub tabs: Option<u64>,
    /// Kind of client and request, in metrics.
    #[serde(skip)]
    pub label: &'static str,
}

/// Kind of a request. It decides the form of the gate's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestKind {
    /// A browser that opens a page.
    Page,
    /// A browser that submits a form. It leaves out the gate's cookie if the form is on another site.
    Form,
    /// A script, an app, or a browser that loads part of a page. It can't show the waiting page.
    Other,
}

impl PortalRequest {
    /// Reads a request for a path with its query. A path that isn't [local](local_path) becomes the front page.
    pub(crate) fn new(method: &Method, path: &[u8], headers: &HeaderMap) -> Self {
        let mut path = percent_encoded(path);
        if path.starts_with("//") {
            // Browsers drop the dot, and don't take the rest for a host.
            path.insert_str(0, "/.");
        }
        let kind = RequestKind::of(method, headers);
        let is_read = matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
        let is_cross_site = is_cross_site(headers);
        let is_speculation = is_speculation(headers);
        let opens_page = kind == RequestKind::Page && !is_speculation && !is_embedded(headers);
        Self {
            step: opens_page.then_some(Step::Page),
            is_login: false,
            is_start: false,
            rule: None,
            hides_page: false,
            logout_sign: None,
            is_at_login: false,
            is_work: false,
            operation: None,
            sent: None,
            tabs: None,
            receipt: None,
            history: FormHistory::default(),
            is_browser: is_browser(headers),
            robot: Robot::of(headers),
            is_by_user: opens_page && !is_cross_site && is_typed(headers),
            is_speculation,
            is_read,
            path: local_path(&path).unwrap_or("/").to_owned(),
            kind,
            action: is_speculation.then_some(Action::Background),
            is_logout_page: false,
            is_submission: is_submission(method),
            is_same_origin: is_same_origin(headers),
            is_cross_site,
            is_anonymous_part: is_read && kind == RequestKind::Other && is_anonymous_part(headers),
            label: match kind {
                RequestKind::Page => "page",
                RequestKind::Form if is_cross_site => "cross-site-form",
                RequestKind::Form => "form",
                RequestKind::Other if method == Method::OPTIONS => "preflight",
                RequestKind::Other if headers.contains_key(REFERER) => "page-part",
                RequestKind::Other => PROGRAM,
            },
        }
    }

    /// Applies the operator's rule for the request.
    pub(crate) fn apply(&mut self, rule: &Rule, headers: &HeaderMap) {
        self.is_logout_page = rule.is_logout_page(!self.is_submission, &self.path);
        // Only browsers follow a logout to other hosts. Another site must not end a session.
        let has_chain = !self.is_program() || headers.contains_key(&FETCH_SITE);
        (self.action, self.step) = match rule.action {
            action @ (Action::Bypass | Action::Background) => (Some(action), None),
            Action::Logout if self.is_cross_site => (Some(Action::Logout), self.step),
            Action::Logout => (Some(Action::Logout), has_chain.then_some(Step::Logout)),
            Action::Start | Action::Work => (None, Some(Step::Work)),
            Action::Finish => (None, Some(Step::EndOfWork)),
            Action::Login => (None, None),
        };
        self.is_login = rule.action == Action::Login;
        self.is_start = rule.action == Action::Start;
    }

    /// Applies what a submission holds.
    pub(crate) fn read_content(&mut self, content: Content<'_>, headers: &HeaderMap) {
        let has_mark = |name| cookie_values(headers, name).next().is_some();
        let is_marked = has_mark(PASSWORD_COOKIE);
        let is_form = self.kind == RequestKind::Form;
        let action = self.rule.map(|it| it.1);
        // A quiz may have a password too. The page after a logout may post a login to itself.
        let may_log_in = matches!(action, None | Some(Action::Background | Action::Logout));
        if may_log_in && (is_form && is_marked || content.has_password()) {
            (self.action, self.step) = (None, None);
            (self.is_login, self.is_logout_page) = (true, false);
        }
        let is_ruled = matches!(action, Some(Action::Work | Action::Finish));
        self.is_work = (is_ruled || has_mark(WORK_COOKIE) || content.is_only_text())
            && !is_marked
            && !content.has_password();
        self.is_at_login = action.is_none()
            && !self.is_work
            && (self.is_script() || !content.has_text())
            && is_login_address(&self.path);
        // A script keeps what it sends. It must only not repeat a login after its user has left.
        self.is_login |= self.is_at_login && self.is_script();
        self.is_by_user = is_form
            && action.is_none()
            && !is_cross_origin(headers)
            && !content.has_text()
            && !content.is_confirmation();
        if self.is_script() {
            self.operation = operation(&self.path, content);
        }
    }

    /// Whether a browser makes the request for a page, and shows no answer to it.
    pub(crate) fn is_script(&self) -> bool {
        self.kind == RequestKind::Other && self.is_browser
    }

    /// Whether the request is no page, no form and no part of a page.
    pub(crate) fn is_program(&self) -> bool {
        self.label == PROGRAM
    }

    /// Returns the path at which a new login begins, if the request brings the answer to one.
    pub(crate) fn new_login(&self) -> Option<String> {
        if self.is_login {
            return Some(self.login_page().into());
        }
        // A CAS server adds its ticket to any page's address, and a form by GET its password.
        let (path, query) = self.path.split_once('?')?;
        let is_ticket = |pair: &&str| {
            pair.starts_with("ticket=ST-")
                || form_urlencoded::parse(pair.as_bytes()).any(|it| is_secret(&it.0, &it.1))
        };
        let (tickets, others): (Vec<_>, Vec<_>) = query.split('&').partition(is_ticket);
        let mark = if others.is_empty() { "" } else { "?" };
        let is_answer = self.kind == RequestKind::Page && !tickets.is_empty();
        is_answer.then(|| format!("{path}{mark}{}", others.join("&")))
    }

    /// Returns the path at which the user of a dropped login can log in again.
    pub(crate) fn login_page(&self) -> &str {
        // A form with a password has the address of its own page.
        let is_own_form = self.kind == RequestKind::Form && self.is_same_origin;
        let logs_out = self.rule.is_some_and(|it| it.1 == Action::Logout);
        if is_own_form && !logs_out {
            &self.path
        } else {
            "/"
        }
    }
}

impl RequestKind {
    /// Returns the kind of a request.
    pub(crate) fn of(method: &Method, headers: &HeaderMap) -> Self {
        match *method {
            Method::GET | Method::HEAD if is_navigation(headers) => Self::Page,
            Method::POST if is_navigation(headers) => Self::Form,
            _ => Self::Other,
        }
    }
}

/// Encodes bytes that aren't ASCII, as browsers do. Some clients send them as they are.
fn percent_encoded(path: &[u8]) -> String {
    let mut text = String::with_capacity(path.len());
    for &byte in path {
        match byte.is_ascii() {
            true => text.push(byte.into()),
            // Writing to a string never fails.
            false => drop(write!(text, "%{byte:02X}")),
        }
    }
    text
}

/// Returns the path if it is safe to redirect a browser there: it must be on this host, and no browser may take it for
/// an address on another one.
pub fn local_path(path: &str) -> Option<&str> {
    // Browsers read `\` as `/`, except in the query.
    let before_query = path.split('?').next().unwrap_or_default();
    let is_local = path.len() <= MAX_PATH_BYTES
        && path.starts_with('/')
        && !path.starts_with("//")
        && !before_query.contains('\\')
        && path.bytes().all(|byte| byte.is_ascii_graphic());
    is_local.then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Uri;
    use proptest::prelude::*;

    use crate::request::browser_headers::tests::headers;

    #[test]
    fn local_paths_never_lead_to_another_host() {
        for good in ["/", "/a/b?c=d&e=%2F", "/é".replace('é', "%C3%A9").as_str()] {
            assert_eq!(local_path(good), Some(good));
        }
        let long = format!("/{}", "a".repeat(MAX_PATH_BYTES));
        for bad in [
            "",
            "a",
            "//evil.example",
            "/\\evil.example",
            "https://evil.example",
            "/a\r\nSet-Cookie: x",
            "/a b",
            "\t//evil.example",
            long.as_str(),
        ] {
            assert_eq!(local_path(bad), None, "{bad:?}");
        }
    }

    #[test]
    fn new_login_begins_at_the_same_page_without_the_cas_ticket_or_password() {
        let page = headers(&[("sec-fetch-mode", "navigate")]);
        let new_login =
            |path: &str| PortalRequest::new(&Method::GET, path.as_bytes(), &page).new_login();
        assert_eq!(new_login("/a?ticket=ST-1"), Some("/a".into()));
        assert_eq!(new_login("/a?b=1&ticket=ST-1&c"), Some("/a?b=1&c".into()));
        assert_eq!(new_login("/a?u=lea&pwd=s3cret"), Some("/a?u=lea".into()));
        for other in ["/a", "/a?ticket=4711", "/a?my_ticket=ST-1"] {
            assert_eq!(new_login(other), None, "{other}");
        }
    }

    #[test]
    fn only_a_page_that_the_user_opens_is_a_step() {
        let is_step = |pairs: &[_]| {
            let pairs = [pairs, &[("sec-fetch-mode", "navigate")]].concat();
            PortalRequest::new(&Method::GET, b"/", &headers(&pairs)).step == Some(Step::Page)
        };
        let frame = ("sec-fetch-dest", "iframe");
        assert!(is_step(&[]) && is_step(&[frame, ("sec-fetch-user", "?1")]));
        assert!(!is_step(&[frame]));
        for name in ["sec-purpose", "purpose", "x-moz"] {
            assert!(!is_step(&[(name, "prefetch")]), "{name}");
        }
    }

    proptest! {
        #[test]
        fn new_logins_stay_on_this_host(path in "([/\\\\?&a.]|ticket=ST-){0,8}") {
            let page = headers(&[("sec-fetch-mode", "navigate")]);
            let new_login = PortalRequest::new(&Method::GET, path.as_bytes(), &page).new_login();
            prop_assert!(new_login.is_none_or(|path| local_path(&path).is_some()));
        }

        #[test]
        fn local_paths_have_no_host(path in "[/\\\\a-z:.@?#%]{0,12}") {
            if let Some(path) = local_path(&path) {
                let uri: Uri = path.parse().unwrap_or_default();
                prop_assert_eq!(uri.host(), None);
            }
        }
    }

    #[test]
    fn non_ascii_paths_are_encoded_and_unsafe_ones_become_the_front_page() {
        let path = |path: &[u8]| PortalRequest::new(&Method::GET, path, &HeaderMap::new()).path;
        assert_eq!(path("/élève?n=é".as_bytes()), "/%C3%A9l%C3%A8ve?n=%C3%A9");
        assert_eq!(path(b"/\xe9"), "/%E9");
        assert_eq!(
            path("/é".repeat(MAX_PATH_BYTES / 10).as_bytes()).len(),
            MAX_PATH_BYTES / 10 * 7
        );
        for bad in [
            &b"/a b"[..],
            b"/a\tb",
            "/é".repeat(MAX_PATH_BYTES / 2).as_bytes(),
            b"",
        ] {
            assert_eq!(path(bad), "/");
        }
    }

    #[test]
    fn pages_forms_and_other_requests_are_told_apart() {
        let kind = |method, pairs: &[_]| PortalRequest::new(&method, b"/", &headers(pairs)).kind;
        let (browser, script) = (
            &[("sec-fetch-mode", "navigate")],
            &[("sec-fetch-mode", "cors")],
        );
        assert_eq!(kind(Method::GET, browser), RequestKind::Page);
        assert_eq!(kind(Method::HEAD, browser), RequestKind::Page);
        assert_eq!(kind(Method::POST, browser), RequestKind::Form);
        assert_eq!(
            kind(Method::POST, &[("accept", "text/html")]),
            RequestKind::Form
        );
        assert_eq!(kind(Method::POST, script), RequestKind::Other);
        assert_eq!(kind(Method::PUT, browser), RequestKind::Other);
    }
}
