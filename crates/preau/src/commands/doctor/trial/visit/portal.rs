//! The steps of a visit that has its seat: they judge where a browser lands.

use std::collections::BTreeSet;

use axum::http::{StatusCode, Uri};
use cookie::Cookie;

use super::super::address::is_inner;
use super::super::policy::blocks_session_script;
use super::{Answer, ENTER, Fault, Fetch, MAX_REDIRECTS, PASS_COOKIES, Visitor, join, origin};

/// Most pages for each gate, until the portal has answered through all of them.
const PAGES_PER_GATE: usize = 8;
/// Some caches store an answer only at the second request.
const FIRST_PAGES: usize = 3;
/// A 403 with one of these asks for a login.
const LOGIN_WORDS: [&str; 5] = ["<form", "login", "log in", "connexion", "connecte"];
const OWN_ADDRESS: &str = "Give the portal the address that users open (in WordPress, WP_HOME and \
                           WP_SITEURL; in Moodle, wwwroot), and close its own port to them.";

impl Visitor {
    pub(super) async fn enter_portal(&mut self) -> Result<(), Fault> {
        let (is_first, url) = (self.begin("reach the portal"), self.url.clone());
        let answer = self.open(&url).await?;
        self.keep_cookie(&answer)?;
        let caching = String::from_iter(answer.all("cache-control")).to_ascii_lowercase();
        let has = |words: &[&str]| words.iter().any(|it| caching.contains(it));
        if has(&["public", "max-age"]) && !has(&["private", "no-store", "no-cache"]) {
            let cure = "Let the proxy keep the gate's Cache-Control, or mark an answer with a seat as private.";
            return Err(self.fault("a cache may give its seat to other users", cure));
        }
        if !is_first {
            return Ok(());
        }
        self.pass_each_gate(&answer).await?;
        let landing = self.follow(answer).await?;
        self.begin("come without any cookie");
        for url in landing.iter().filter(|&it| *it != url).chain([&url]) {
            self.come_without_cookies(url).await?;
        }
        Ok(())
    }

    /// Opens a page with the seat.
    async fn open(&mut self, url: &Uri) -> Result<Answer, Fault> {
        let answer = self.send(Fetch::Page, url).await?;
        let is_repeat =
            answer.status == StatusCode::TEMPORARY_REDIRECT && answer.stamp.contains_key("asked");
        if is_repeat || answer.location().is_some_and(|it| it.contains(ENTER)) {
            return Err(self.fault("it has a seat, and is turned away again", PASS_COOKIES));
        }
        let body = answer.body.to_lowercase();
        match answer.status.as_u16() {
            ..=399 | 401 => {}
            403 if LOGIN_WORDS.iter().any(|it| body.contains(it)) => {}
            _ => return Err(self.refused(url, &answer)),
        }
        self.keep_cookies(&answer)?;
        Ok(answer)
    }

    fn refused(&self, url: &Uri, answer: &Answer) -> Fault {
        let gate = answer
            .stamp
            .get("gate")
            .map_or(String::new(), |it| format!(" through gate {it:?}"));
        let cure = "Check --url and the portal's address in `upstream` or the proxy's file. The \
                    portal must accept every gate's address, and the Host that users send.";
        self.fault(format!("{url} answers {}{gate}", answer.status), cure)
    }

    /// If the gates are the portal's proxies, each has its own way to it.
    async fn pass_each_gate(&mut self, first: &Answer) -> Result<(), Fault> {
        let (url, mut left) = (self.url.clone(), self.turned_away_by.clone());
        let mut gate = first.stamp.get("gate").cloned();
        for _ in 0..PAGES_PER_GATE * left.len() {
            left.retain(|it| gate.as_ref().is_some_and(|gate| gate != it));
            if left.is_empty() {
                break;
            }
            let answer = self.open(&url).await?;
            match (
                first.status.is_client_error(),
                answer.status.is_client_error(),
            ) {
                (true, false) => return Err(self.refused(&url, first)),
                (false, true) => return Err(self.refused(&url, &answer)),
                _ => gate = answer.stamp.get("gate").cloned(),
            }
        }
        Ok(())
    }

    /// Follows the portal's redirects. Returns the last address, if a gate guards it.
    async fn follow(&mut self, mut answer: Answer) -> Result<Option<Uri>, Fault> {
        self.begin("follow the portal's redirects");
        let (home, mut url) = (origin(&self.url), self.url.clone());
        let seat = answer.cookie().map(Cookie::into_owned);
        for _ in 0..MAX_REDIRECTS {
            let next = answer.location().and_then(|it| join(&url, it));
            if origin(&url) == home && url != self.url {
                self.check_rules_of(&url, next.is_none()).await?;
            }
            let Some(next) = next else {
                return match origin(&url) == home {
                    true => Ok(self.land(url, &answer)),
                    false => self.land_elsewhere(&url).map(|()| None),
                };
            };
            url = next;
            answer = if origin(&url) == home {
                self.open(&url).await?
            } else if self.ends_at_other_host(&url, seat.as_ref()).await? {
                return Ok(None);
            } else if let Ok(answer) = self.browser.send_once(Fetch::Foreign, &url).await {
                answer
            } else {
                break;
            };
        }
        if origin(&url) != home {
            return self.land_elsewhere(&url).map(|()| None);
        }
        let cure =
            "Give the portal the address that users open, and let it believe X-Forwarded-Proto.";
        Err(self.fault(format!("{url} redirects without end"), cure))
    }

    fn land(&mut self, url: Uri, page: &Answer) -> Option<Uri> {
        if page.token().is_none() {
            let what = format!("{url}, where users land (the proxy asks no gate about it)");
            self.unchecked.insert(what);
            return None;
        }
        if page.body.contains('<') && !page.body.contains("/preau/session.js") {
            self.remarks.insert(format!(
                "whether users are warned of a session's end ({} lacks /preau/session.js; see the \
                 setting `add_script`)",
                url.path()
            ));
        }
        let policies = page.all("content-security-policy");
        if let Some(directive) = blocks_session_script(policies, &page.body, &url) {
            let what = format!(
                "the Content-Security-Policy of {} blocks session.js, so users get no warning of \
                 a session's end",
                url.path()
            );
            self.advise(what, format!("Let the policy's {directive}."));
        }
        Some(url)
    }

    /// Fails if an address without a gate seems to be the portal's own.
    fn land_elsewhere(&mut self, url: &Uri) -> Result<(), Fault> {
        let there = origin(url);
        if is_inner(url) || url.host() == self.url.host() || url.path() == self.url.path() {
            let what = format!("the portal sends users to {there}, where no gate counts them");
            return Err(self.fault(what, OWN_ADDRESS));
        }
        self.unchecked.insert(format!(
            "{there}, where the portal sends users and no gate stands"
        ));
        Ok(())
    }

    /// Many caches serve only requests without cookies. Each of these must get a token of its own.
    async fn come_without_cookies(&mut self, url: &Uri) -> Result<(), Fault> {
        let mut tokens = BTreeSet::new();
        for _ in 0..FIRST_PAGES {
            let answer = self.browser.send(Fetch::FirstPage, url).await;
            let token = answer.map_err(|why| self.no_answer(url, &why))?.token();
            if !token.is_some_and(|it| tokens.insert(it)) {
                let what = format!("a cache answers for {url}, so newcomers get past the gate");
                let cure = "Let the cache obey Cache-Control: private, and keep Set-Cookie. Or put \
                            it behind the gate. Then empty it.";
                return Err(self.fault(what, cure));
            }
        }
        Ok(())
    }
}
