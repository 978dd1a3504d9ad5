//! Recognises logins and logouts by the words that portals put into their addresses.
//!
//! This is a guess, so it never ends a session, and lets only a few requests pass without a slot.

use super::rules::{Target, plain_path};

/// Ends of the name of a logout: `sign_out`, `j_spring_security_logout`, `Special:UserLogout`.
const LOGOUT_ENDS: &str = "logout logoff signout signoff endsession deconnexion deconnection \
    deconnecter deconnect disconnect";
/// Names that are too short to end a longer one.
const LOGOUT_NAMES: &str = "slo deco quitter";
/// Words that may follow: `logout-confirm`, `SingleLogoutService`.
const LOGOUT_STEPS: &str = "confirm service return resume action servlet request user all";
const LOGIN_NAMES: &str = "login logon signin connexion authenticate wplogin logincheck \
    jsecuritycheck jspringsecuritycheck";
/// Extensions of programs. The path that follows a program is only its argument.
const PROGRAMS: &str = "php asp aspx ashx jsp jsf do action cgi pl py cfm owa html htm xhtml";
/// Ends of the parameters that choose a function: `do`, `_task`, `loginOp`.
const VERBS: &str = "action act task op do cmd command mode page title route method controller \
    function event operation view";
/// Parts of the parameters that choose no page: tokens, and where to go afterwards.
const HARMLESS: &str = "token key nonce csrf service url uri return redirect next callback \
    continue destination state client session sid saml sig hint lang locale";

/// How plainly a request says that it logs out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogoutSign {
    /// Its address names the logout, and nothing in it can choose another page.
    Address,
    /// A user could add the same word to the address of any page: `/course?do=logout`.
    Mention,
}

impl LogoutSign {
    /// Returns the sign in a request's path, query or form.
    pub(super) fn of(target: &Target<'_>) -> Option<Self> {
        let (path, query) = target.path_and_query();
        // Nearly all requests end here, before anything is allocated.
        if !may_log_out(target.uri) && target.content.fields().next().is_none() {
            return None;
        }
        let path = plain_path(path)?;
        let mut segments = Vec::from_iter(segments(&path));
        // Drupal asks at `/user/logout/confirm`.
        segments.pop_if(|it| *it == "confirm");
        let parameters = || form_urlencoded::parse(query);
        if let Some((last, before)) = segments.split_last()
            && is_logout(stem(last))
            && before.iter().all(|it| stem(it) == *it)
            && parameters().all(|it| is_harmless(&it.0))
        {
            return Some(Self::Address);
        }
        let mut pairs = parameters().chain(target.content.fields());
        let is_mentioned = segments.iter().any(|it| is_logout(stem(it)))
            && segments.last().is_some_and(|it| !stem(it).contains('.'))
            || pairs.any(|(name, value)| is_logout(&name) || is_verb(&name) && is_logout(&value));
        (is_mentioned && !target.content.has_text()).then_some(Self::Mention)
    }
}

/// Whether a path with its query is where portals take a password.
pub fn is_login_address(uri: &str) -> bool {
    let (path, query) = uri.split_once('?').unwrap_or((uri, ""));
    let mut names = segments(path).map(|it| letters(stem(it)));
    // A wiki may have a page named "login", which `?do=edit` saves.
    let is_other = |name: &str, value: &str| is_verb(name) && !value.contains("login");
    names
        .rfind(|it| it != "index")
        .is_some_and(|it| LOGIN_NAMES.split(' ').any(|name| name == it))
        && !form_urlencoded::parse(query.as_bytes()).any(|it| is_other(&it.0, &it.1))
}

/// Whether an address has a piece of one of the names, in any case.
fn may_log_out(uri: &[u8]) -> bool {
    let pieces = [b"out", b"off", b"ses", b"con", b"eco", b"slo", b"qui"];
    let is_piece = |it: &[u8]| pieces.iter().any(|piece| it.eq_ignore_ascii_case(*piece));
    uri.windows(3).any(is_piece)
}

/// Returns the segments of a path, without parameters such as `;jsessionid`.
fn segments(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    let names = path.split('/').filter_map(|it| it.split(';').next());
    names.filter(|it| !it.is_empty())
}

/// Returns a segment without the extension of a program. That of a picture stays.
fn stem(segment: &str) -> &str {
    let is_program = |end: &str| PROGRAMS.split(' ').any(|it| it.eq_ignore_ascii_case(end));
    let parts = segment.rsplit_once('.').filter(|it| is_program(it.1));
    parts.map_or(segment, |it| it.0)
}

/// Returns the letters and digits of a name, in lower case and with `e` for `é`.
fn letters(name: &str) -> String {
    let name = name.to_lowercase().replace('é', "e");
    name.replace(|it: char| !it.is_alphanumeric(), "")
}

fn is_logout(name: &str) -> bool {
    let name = letters(name);
    let mut steps = LOGOUT_STEPS.split(' ');
    let name = steps.find_map(|it| name.strip_suffix(it)).unwrap_or(&name);
    LOGOUT_ENDS.split(' ').any(|it| name.ends_with(it))
        || LOGOUT_NAMES.split(' ').any(|it| it == name)
}

fn is_verb(name: &str) -> bool {
    let name = letters(name);
    matches!(&*name, "a" | "p" | "r") || VERBS.split(' ').any(|it| name.ends_with(it))
}

fn is_harmless(name: &str) -> bool {
    let name = letters(name);
    HARMLESS.split(' ').any(|it| name.contains(it))
}

#[cfg(test)]
mod tests {
    use axum::http::Method;

    use super::*;
    use crate::request::Content;

    fn sign(uri: &str, content: Content<'_>) -> Option<LogoutSign> {
        LogoutSign::of(&Target {
            method: Method::GET,
            host: "ent.example",
            uri: uri.as_bytes(),
            content,
        })
    }

    #[test]
    fn logouts_of_common_portals_have_a_sign_and_their_other_pages_none() {
        let addresses = "/logout /accounts/logout/ /login/logout.php?sesskey=7f /users/sign_out \
            /auth/logout?callback=%2F /cas/logout?service=a /portail/Logout;jsessionid=7 \
            /Shibboleth.sso/Logout /idp/profile/SAML2/Redirect/SLO?SAMLRequest=a&RelayState=b \
            /saml2/idp/SingleLogoutService.php /openid-connect/logout/logout-confirm \
            /connect/endsession /j_spring_security_logout /user/logout/confirm /owa/logoff.owa \
            /d%C3%A9connexion /se-deconnecter /wiki/Sp%C3%A9cial:D%C3%A9connexion /Logout.aspx";
        let mentions = "/wp-login.php?action=logout&_wpnonce=7f /doku.php?id=a&do=logout \
            /?_task=logout&_token=7f /?logout=1 /sg.do?PROC=IDENTIFICATION&ACTION=DECONNECTER \
            /index.php?title=Special:UserLogout /index.php?task=user.logout /?loginOp=logout \
            /index.php/logout?requesttoken=7f /logout/7f3a /logout?id=7 /course/view.php/logout";
        let others = "/ /course?id=7 /img/logout.png /js/logout.js /logout/../course /logouts \
            /logout%2F..%2Fcourse /logout/notes.pdf /search?q=logout /login?next=/logout /oslo \
            /about /checkout /logout-guide";
        for (all, wanted) in [
            (addresses, Some(LogoutSign::Address)),
            (mentions, Some(LogoutSign::Mention)),
            (others, None),
        ] {
            for uri in all.split_whitespace() {
                assert_eq!(sign(uri, Content::Unseen), wanted, "{uri}");
            }
        }
    }

    #[test]
    fn form_mentions_a_logout_unless_it_holds_a_text() {
        let of = |form: &str| sign("/api.php", Content::Form(form.as_bytes()));
        assert_eq!(of("action=logout&token=7f"), Some(LogoutSign::Mention));
        assert_eq!(of("answer=logout"), None);
        assert_eq!(of("action=logout&text=Once+upon+a+time+there+was"), None);
    }

    #[test]
    fn only_the_end_of_a_path_names_a_login() {
        let logins = "/login /cas/login?service=a /login/index.php /wp-login.php /users/sign_in \
            /j_security_check /login?do=login";
        for uri in logins.split_whitespace() {
            assert!(is_login_address(uri), "{uri}");
        }
        for uri in ["/", "/login/essay", "/login?do=edit", "/?title=Login"] {
            assert!(!is_login_address(uri), "{uri}");
        }
    }
}
