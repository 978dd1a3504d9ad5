//! The steps of a trial visit. Each judges what a user would get, and names the likely cause.

mod balancer;
mod other_hosts;
mod portal;
mod rules;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use admin::output::note;
use axum::http::{StatusCode, Uri};
use client::tokens::Kind;
use cookie::Cookie;
use tokio::time::sleep;

use super::address::{is_login, join, origin};
use super::browser::{Answer, Browser, Fetch};
use crate::jar::Jar;

const ENTER: &str = "/preau/enter?";
const POLL: &str = "/preau/turn";
/// Most redirects that browsers follow.
const MAX_REDIRECTS: usize = 20;
/// Time for which the visit waits for its turn. A nearly full region takes about 2 s.
const PATIENCE: Duration = Duration::from_secs(12);
const POLL_EVERY: Duration = Duration::from_millis(600);

const ROUTE: &str =
    "Let the proxy pass every path below /preau/ to the gates, as its shipped file does.";
const REACH: &str = "Check that the proxy reaches the gates: their addresses, and the firewall.";
const KEEP_PAGES: &str = "Let no proxy or balancer drop cookies, or replace pages with status 503.";
const PASS_ANSWER: &str = "Let the proxy pass every request to the gates, and their answers on, as \
                           its shipped file does. Check that it reaches every gate, and is in \
                           `trusted_proxies`.";
const PASS_COOKIES: &str = "Let the proxy pass Cookie and Set-Cookie, and send the same \
                            X-Forwarded-Proto everywhere. Give all gates the same `keys` and \
                            `cookie`.";

/// A step that has failed, what has happened in it, and what to do.
#[derive(Debug)]
pub struct Fault {
    pub step: &'static str,
    pub what: String,
    pub cure: String,
}

pub struct Visitor {
    url: Uri,
    /// Whether the operator has given the front page, which is an ordinary one at every portal.
    is_front_page: bool,
    browser: Browser,
    step: &'static str,
    /// The pool and region of the gates that it has met.
    place: Option<(String, String)>,
    /// The gates that have sent the visit to the queue, and the gates that have served /preau/.
    pub turned_away_by: BTreeSet<String>,
    pub served_by: BTreeSet<String>,
    nonces: BTreeSet<String>,
    /// Whether a proxy asks the gates about requests.
    is_proxied: bool,
    /// The last state of a visit that has not got its turn.
    pub kept_out: Option<String>,
    /// Checks that it could not make. `remarks` has the ones that the verdict doesn't need.
    pub unchecked: BTreeSet<String>,
    pub remarks: BTreeSet<String>,
    /// Likely mistakes that some portals make on purpose, each with its cure.
    pub advice: BTreeSet<(String, String)>,
    begun: BTreeSet<&'static str>,
    /// The most sessions that a gate has had.
    sessions: u64,
}

impl Visitor {
    pub fn new(url: Uri, secret: u64) -> Self {
        Self {
            is_front_page: url.path() == "/" && url.query().is_none(),
            url,
            browser: Browser::new(secret),
            step: "",
            place: None,
            turned_away_by: BTreeSet::new(),
            served_by: BTreeSet::new(),
            nonces: BTreeSet::new(),
            is_proxied: false,
            kept_out: None,
            unchecked: BTreeSet::new(),
            remarks: BTreeSet::new(),
            advice: BTreeSet::new(),
            begun: BTreeSet::new(),
            sessions: 0,
        }
    }

    /// Returns the address that users open, after the redirects that come before the gates.
    pub fn url(&self) -> &Uri {
        &self.url
    }

    pub fn may_be_at(&self, pool: &str, region: &str) -> bool {
        self.place
            .as_ref()
            .is_none_or(|it| it.0 == pool && it.1 == region)
    }

    pub fn has_met(&self, gate: &str) -> bool {
        self.turned_away_by.contains(gate) && self.served_by.contains(gate)
    }

    /// Returns the link that makes a browser the trial's visitor.
    pub fn link(&self) -> String {
        let to = String::from_iter(form_urlencoded::byte_serialize(self.path().as_bytes()));
        format!(
            "{}/preau/trial?key={:x}&to={to}",
            origin(&self.url),
            self.browser.secret
        )
    }

    /// Fetches the script for the portal's pages. The query keeps a cache from answering.
    pub async fn get_script(&mut self) -> Result<(), Fault> {
        self.begin("get session.js");
        let url = self.own(&format!(
            "/preau/session.js?{:x}",
            self.browser.secret >> 48
        ))?;
        let answer = self.browser.send(Fetch::Poll, &url).await;
        let is_script = |it: &Answer| it.all("content-type").any(|it| it.contains("javascript"));
        match answer.is_ok_and(|it| it.status == StatusCode::OK && is_script(&it)) {
            true => Ok(()),
            false => Err(self.fault(
                "it doesn't arrive, so typing isn't counted as activity",
                format!("{ROUTE} A rule for *.js must not come first."),
            )),
        }
    }

    /// Goes the whole way once. It leaves also after a fault, so that no slot stays taken.
    pub async fn visit(&mut self) -> Result<(), Fault> {
        let enter = self.open_portal().await?;
        let ended = self.queue_and_enter(&enter).await;
        ended.and(self.leave().await)
    }

    /// Opens the portal as a newcomer, and returns the address of the waiting page.
    pub async fn open_portal(&mut self) -> Result<Uri, Fault> {
        self.begin("open the portal");
        self.browser.jar = Jar::default();
        let mut answer = self.send(Fetch::Page, &self.url.clone()).await?;
        // A proxy may first send users to HTTPS, to another name, or to the portal's folder.
        for _ in 0..MAX_REDIRECTS {
            let next = answer.location().filter(|it| !it.contains(ENTER));
            let Some(next) = next
                .and_then(|it| join(&self.url, it))
                .filter(|it| *it != self.url)
            else {
                break;
            };
            if next.host() != self.url.host() && (is_login(&next) || !self.is_own(&next).await) {
                break;
            }
            self.url = next;
            answer = self.send(Fetch::Page, &self.url.clone()).await?;
        }
        let next = answer
            .location()
            .filter(|it| it.contains(ENTER) && !answer.stamp.is_empty());
        let Some(next) = next else {
            return Err(self.not_turned_away(&answer).await);
        };
        let Some(enter) = self
            .resolve(next)
            .filter(|it| origin(it) == origin(&self.url))
        else {
            let what = format!("it is sent to {next}, which is on another host, port or scheme");
            return Err(self.fault(what, "Let the proxy leave the gate's Location as it is."));
        };
        self.turned_away_by
            .extend(answer.stamp.get("gate").cloned());
        self.keep_cookie(&answer)?;
        Ok(enter)
    }

    /// Polls or doesn't, at random. Otherwise a balancer that takes the gates in turn could give
    /// each step of every visit to the same gate.
    pub async fn break_step(&mut self) -> Result<(), Fault> {
        self.begin("poll");
        if getrandom::u32().is_ok_and(|it| it % 2 == 0) {
            self.ask_gate(Fetch::Poll, &self.own(POLL)?).await?;
        }
        Ok(())
    }

    async fn not_turned_away(&self, answer: &Answer) -> Fault {
        let (url, status) = (&self.url, answer.status);
        let target = answer
            .location()
            .map_or(String::new(), |it| format!(" to {it}"));
        let is_refusal =
            status.is_server_error() || [400, 401, 403, 404, 429].contains(&status.as_u16());
        let what = format!("{url} answers {status}{target}, and doesn't send it to the queue");
        if status == StatusCode::GATEWAY_TIMEOUT && answer.stamp.is_empty() {
            return self.fault(what, REACH);
        }
        let poll = async {
            self.browser
                .send(Fetch::Poll, &self.resolve(POLL)?)
                .await
                .ok()
        };
        let cure = match (
            is_refusal,
            poll.await.is_some_and(|it| !it.stamp.is_empty()),
        ) {
            (true, _) if !answer.stamp.is_empty() && status == StatusCode::NOT_FOUND => {
                "This gate has no `upstream`. Set it to the portal's address, as the shipped files \
                 for proxies need. If a proxy only asks this gate, give its address to --url."
            }
            (true, false) if status == StatusCode::BAD_REQUEST => {
                "Check the scheme and port of --url, and that the proxy reaches the gates."
            }
            (true, _) if !answer.stamp.is_empty() => "Check the gate's `limits`, and its /readyz.",
            (true, _) => PASS_ANSWER,
            (false, _)
                if answer
                    .location()
                    .is_some_and(|it| self.resolve(it).is_none()) =>
            {
                "If the portal is at that other host, give its address to --url. Otherwise users \
                 get past the gate: look for a `bypass` rule, and check that the proxy goes through it."
            }
            (false, true) => {
                "Users get past the gate. Look for a `bypass` rule that covers this address, or a \
                 `logout` rule, and check that the proxy goes through the gate, with the user's cookies."
            }
            (false, false) => {
                "Users get past the gate. Check that the balancer and the proxy go through it, \
                 with the user's cookies, that it serves a region of yours, and that it doesn't \
                 `observe`."
            }
        };
        self.fault(what, cure)
    }

    async fn queue_and_enter(&mut self, enter: &Uri) -> Result<(), Fault> {
        let began = Instant::now();
        self.begin("get the waiting page");
        let mut state = self.get_page(enter).await?;
        // A visit can't do a browser's proof of work, and gets its place a moment later.
        while state == "working" && began.elapsed() < PATIENCE {
            sleep(2 * POLL_EVERY).await;
            state = self.get_page(enter).await?;
        }
        self.begin("poll");
        while ["waiting", "called", "checking", "before", "paused"].contains(&&*state) {
            state = self.poll().await?;
            let is_open = !["before", "paused", "seated"].contains(&&*state);
            if !is_open || self.kept_out.is_some() || began.elapsed() >= PATIENCE {
                break;
            }
            sleep(POLL_EVERY).await;
        }
        let cure = match &*state {
            "seated" | "ending" => return self.enter_portal().await,
            "waiting" | "before" | "paused" | "no-entry" | "working" => {
                self.kept_out = Some(state);
                return Ok(());
            }
            "too-many" => "Raise the gate's `limits.rates`.",
            "checking" | "unreachable" => "Check that the gates reach each other and the nodes.",
            _ => PASS_COOKIES,
        };
        Err(self.fault(format!("its state is {state:?}"), cure))
    }

    /// Returns the state that the waiting page shows.
    async fn get_page(&mut self, enter: &Uri) -> Result<String, Fault> {
        let answer = self.ask_gate(Fetch::Page, enter).await?;
        let attribute = |name| answer.body.split_once(name)?.1.split('"').next();
        if answer.location().is_some() {
            return Err(self.fault("the gate doesn't get its cookie back", PASS_COOKIES));
        }
        let Some(state) = attribute("data-state=\"") else {
            return Err(self.fault(
                "the answer is not the waiting page",
                "Let the proxy change neither the paths below /preau/ nor the gate's answers.",
            ));
        };
        // Without its script the page reloads itself, except in a sandbox.
        let stops_page = |it: &str| it.contains("sandbox") && !it.contains("allow-scripts");
        if answer.all("content-security-policy").any(stops_page) {
            let what = "a Content-Security-Policy keeps the page's script from polling";
            return Err(self.fault(what, "Let the proxy add no policy to the gate's answers."));
        }
        let to = attribute("data-to=\"").and_then(|it| it.split('?').next());
        if let Some(to) = to.filter(|it| *it != self.url.path() && !it.contains('&')) {
            let what = format!("the page leads on to {to}, and not to {}", self.url.path());
            return Err(self.fault(
                what,
                "Let the proxy send the path as the user wrote it, and check `login` rules.",
            ));
        }
        if state == "waiting" {
            self.keep_cookie(&answer)?;
        }
        self.keep_cookies(&answer)?;
        Ok(state.into())
    }

    async fn poll(&mut self) -> Result<String, Fault> {
        let answer = self.ask_gate(Fetch::Poll, &self.own(POLL)?).await?;
        self.keep_cookies(&answer)?;
        let body = serde_json::from_str::<serde_json::Value>(&answer.body).unwrap_or_default();
        let state = body["state"].as_str().map(str::to_owned);
        state.ok_or_else(|| self.fault("the gate's answer has been replaced", PASS_ANSWER))
    }

    async fn leave(&mut self) -> Result<(), Fault> {
        self.begin("leave");
        let answer = self
            .ask_gate(Fetch::Form, &self.own("/preau/leave")?)
            .await?;
        match answer.location() {
            Some(next) if next.contains("left=") => Ok(()),
            Some(_) => Err(self.fault(
                "the gate can't confirm that",
                "Check that the gates reach each other.",
            )),
            None => {
                let what = format!("the gate answers {}", answer.status);
                Err(self.fault(what, "Let the proxy pass the user's Host on."))
            }
        }
    }

    /// Has the gate hold two requests, as it does while a slot is on its way.
    pub async fn wait_for_slot(&mut self) -> Result<(), Fault> {
        self.begin("wait 4 s for a slot");
        let (page, poll) = (self.url.clone(), self.own(POLL)?);
        let held = |url| self.browser.send(Fetch::HeldPage, url);
        let answers = match self.browser.has_slowed() {
            true => (held(&page).await, held(&poll).await),
            false => tokio::join!(held(&page), held(&poll)),
        };
        for (url, answer) in [(&page, answers.0), (&poll, answers.1)] {
            let what = match answer {
                Ok(answer) if !answer.stamp.is_empty() => continue,
                Ok(answer) => format!("the proxy gives up on {url}, and answers {}", answer.status),
                Err(why) => format!("the proxy gives up on {url}: {why}"),
            };
            return Err(self.fault(what, "Let the proxy wait at least 5 s for the gate."));
        }
        Ok(())
    }

    /// Requests a path below `/preau/`, which only a gate can answer.
    async fn ask_gate(&mut self, fetch: Fetch<'_>, url: &Uri) -> Result<Answer, Fault> {
        let answer = self.send(fetch, url).await?;
        let Some(gate) = answer
            .stamp
            .get("gate")
            .filter(|_| !answer.stamp.contains_key("asked"))
        else {
            let what = format!(
                "{} answers {}, and that is not the gate's page",
                url.path(),
                answer.status
            );
            return Err(match answer.status == StatusCode::SERVICE_UNAVAILABLE {
                true => self.fault(what, KEEP_PAGES),
                false => self.fault(what, format!("{ROUTE} {KEEP_PAGES}")),
            });
        };
        if self.is_proxied && !answer.stamp.contains_key("forwarded") {
            let what = "the gate takes all users for one address, and will limit their rate";
            return Err(self.fault(
                what,
                "Let the proxy send X-Forwarded-For below /preau/ too.",
            ));
        }
        self.served_by.insert(gate.clone());
        Ok(answer)
    }

    /// Makes a request, and fails on what the gate says of it.
    async fn send(&mut self, fetch: Fetch<'_>, url: &Uri) -> Result<Answer, Fault> {
        let answer = self
            .browser
            .send(fetch, url)
            .await
            .map_err(|why| self.no_answer(url, &why))?;
        let said = |key| answer.stamp.get(key).cloned();
        if let Some((fault, gate)) = said("fault").zip(said("gate")) {
            let (what, cure) = fault.rsplit_once("; ").unwrap_or((&fault, "read its log"));
            return Err(self.fault(what, format!("For gate {gate:?}, {cure}.")));
        }
        if said("nonce").is_some_and(|it| !self.nonces.insert(it)) {
            let cure = "Let the proxy or the CDN obey Cache-Control: no-store.";
            return Err(self.fault("a cache repeats an earlier answer of the gate", cure));
        }
        if !answer.stamp.is_empty() {
            let sessions = said("sessions").and_then(|it| it.parse().ok());
            self.sessions = self.sessions.max(sessions.unwrap_or(u64::MAX));
        }
        self.is_proxied |= said("asked").is_some();
        self.place = self.place.take().or(said("pool").zip(said("region")));
        Ok(answer)
    }

    /// Like [`Visitor::keep_cookies`], for an answer that must have the gate's cookie.
    fn keep_cookie(&mut self, answer: &Answer) -> Result<(), Fault> {
        if self.keep_cookies(answer)? {
            return Ok(());
        }
        let cure =
            "Let the proxy add the gate's Set-Cookie to its answer, as its shipped file does.";
        Err(self.fault("the gate's cookie doesn't arrive", cure))
    }

    /// Stores the cookies of an answer, and returns whether the gate's is among them.
    fn keep_cookies(&mut self, answer: &Answer) -> Result<bool, Fault> {
        let mut has_token = false;
        for cookie in answer
            .all("set-cookie")
            .filter_map(|it| Cookie::parse(it).ok())
        {
            let is_token = Kind::of(cookie.value()).is_some();
            has_token |= is_token;
            if is_token && cookie.path() != Some("/") {
                let cure = "Let the proxy pass the gate's Set-Cookie on unchanged.";
                return Err(self.fault("the gate's cookie has lost its Path=/", cure));
            }
            if let (Err((why, cure)), true) = (self.browser.jar.store(&cookie, &self.url), is_token)
            {
                let gate = answer
                    .stamp
                    .get("gate")
                    .map_or("the gate".into(), |it| format!("gate {it:?}"));
                return Err(self.fault(
                    format!("browsers drop the cookie of {gate}, because {why}"),
                    cure,
                ));
            }
        }
        Ok(has_token)
    }

    /// Shows the progress, and returns whether the step is new.
    fn begin(&mut self, step: &'static str) -> bool {
        self.step = step;
        let is_new = self.begun.insert(step);
        if is_new {
            note(&format!("trial visit: {step}"));
        }
        is_new
    }

    fn advise(&mut self, what: impl Into<String>, cure: impl Into<String>) {
        self.advice.insert((what.into(), cure.into()));
    }

    fn no_answer(&self, url: &Uri, why: &str) -> Fault {
        let cure = "Check the address, the proxy's certificate, and that the proxy reaches the \
                    gates. SSL_CERT_FILE names a private authority.";
        self.fault(
            format!("{}{} gives no answer: {why}", origin(url), url.path()),
            cure,
        )
    }

    fn path(&self) -> &str {
        self.url.path_and_query().map_or("/", |it| it.as_str())
    }

    fn own(&self, path: &str) -> Result<Uri, Fault> {
        self.resolve(path)
            .ok_or_else(|| self.fault("the address is invalid", "Correct --url."))
    }

    /// Returns the target of a redirect, unless it is on another host.
    fn resolve(&self, target: &str) -> Option<Uri> {
        join(&self.url, target).filter(|it| it.host() == self.url.host())
    }

    fn fault(&self, what: impl Into<String>, cure: impl Into<String>) -> Fault {
        Fault {
            step: self.step,
            what: what.into(),
            cure: cure.into(),
        }
    }
}
