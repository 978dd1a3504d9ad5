//! Reads requests: who makes them, and for what. Only this module decides which headers the gate believes.

mod accounts;
mod browser_headers;
mod content;
mod cookies;
mod credentials;
mod form_history;
mod health_checks;
pub mod identity;
mod numbered_cookies;
mod operation;
mod portal_request;
mod robots;
mod rules;
mod sister_hosts;
mod user;

use std::borrow::Cow;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::net::{IpAddr, SocketAddr};

use axum::extract::connect_info::ConnectInfo;
use axum::http::header::{AUTHORIZATION, HOST, USER_AGENT, VIA};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Version};
use client::tokens::{Kind, MAX_TOKEN_CHARS};
use front_end::queue::Step;

pub use accounts::{LogoutSign, is_login_address};
pub use browser_headers::{
    accepted_languages, is_browser, is_cross_origin, is_office, is_page_asset, is_speculation,
    opens_document,
};
pub use content::{Content, MAX_SHORT_BYTES};
pub use cookies::{Cookies, Jar, Outcome, Receipt, across_sites, cookie_values, only_over_https};
pub use form_history::{FormHistory, KEPT_COOKIE, Repeat};
pub use health_checks::CheckSign;
pub(crate) use numbered_cookies::{NumberedCookies, numbered_name};
pub use numbered_cookies::{Owner, Owners};
pub use operation::{is_named_poll, operation};
pub use portal_request::{MAX_PATH_BYTES, PortalRequest, RequestKind, local_path};
pub use robots::Robot;
pub use rules::{Target, plain_path};
pub use user::{Relay, User};

use crate::address::{Origin, TrustedProxies, is_near};
use crate::config::{Action, ClassRule, Config, Rule};
use browser_headers::{FETCH_SITE, is_cross_site_form, text};
use credentials::Credentials;
use identity::{IdentityError, LimitedIdentity};
use sister_hosts::SisterHosts;

/// Header in which an app sends its token with requests to the portal.
static TOKEN_HEADER: HeaderName = HeaderName::from_static("x-preau-ticket");
/// Header with the addresses that a request has come by.
pub const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// Header with the host that the user has named.
pub const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
/// Header with the user's scheme.
pub const X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// Returns the bearer token in a request's `Authorization` header.
pub fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Reads requests.
#[derive(Debug)]
pub struct RequestReader {
    /// Reads and writes the cookie that keeps a user's token.
    pub cookies: Cookies,
    /// Proxies whose headers are believed.
    pub trusted_proxies: TrustedProxies,
    /// Recognizes people by the portal's login.
    pub identity: Option<LimitedIdentity>,
    /// Largest body that the gate's own endpoints accept.
    pub body_bytes: usize,
    /// Classes by the address that users open.
    classes: Vec<ClassRule>,
    /// Whether requests come over HTTPS if no header says so.
    over_https: bool,
    /// Whether other sites show the portal in frames.
    is_framed: bool,
    rules: Vec<Rule>,
    /// The secrets by which apps hold a seat.
    pub credentials: Credentials,
    /// Set while the gate observes, unless its cookie has a domain.
    sister_hosts: Option<SisterHosts>,
}

impl RequestReader {
    /// Creates a reader for a gate with these settings.
    ///
    /// # Errors
    /// If the keys that verify identities can't be read.
    pub fn new(config: &Config) -> Result<Self, IdentityError> {
        let identity = config.identity.as_ref();
        let identity =
            identity.map(|identity| LimitedIdentity::new(identity, &config.limits.rates));
        Ok(Self {
            cookies: Cookies::new(config),
            trusted_proxies: TrustedProxies::new(config.trusted_proxies.clone()),
            identity: identity.transpose()?,
            body_bytes: config.limits.body_bytes,
            classes: config.classes.clone(),
            // A gate that is the portal's own proxy knows it. Any other gate stands behind a proxy, which should send the
            // header.
            over_https: config.upstream.is_none() || config.https.is_some(),
            is_framed: !config.frame_origins.is_empty(),
            rules: config.rules.clone(),
            credentials: Credentials::new(&config.credentials),
            sister_hosts: (config.observe && config.cookie.domain.is_none()).then(Default::default),
        })
    }

    /// Returns the user who makes a request.
    pub fn user(&self, peer: Option<SocketAddr>, headers: &HeaderMap, owner: Owners<'_>) -> User {
        let address = peer.map(|peer| {
            let forwarded_for = headers.get_all(X_FORWARDED_FOR).into_iter();
            self.trusted_proxies.client(peer.ip(), forwarded_for)
        });
        // Users who forge this header lose nothing but their own place.
        let over_https = match text(headers, &X_FORWARDED_PROTO) {
            Some(schemes) => !is_plain_http(schemes),
            None => self.over_https,
        };
        let jar = self.cookies.jar(headers, over_https);
        let mut tokens = self.cookies.tokens(&jar, owner);
        tokens.extend(header_token(headers));
        let person = self
            .identity
            .as_ref()
            .and_then(|identity| identity.person(address, headers).ok()?);
        // Older browsers refuse or misread `SameSite=None`. They don't send this header, and no
        // browser sends it to a host from which it would refuse a `Secure` cookie.
        let is_recent = headers.contains_key(&FETCH_SITE);
        let may_hide_cookie = tokens.is_empty() && is_cross_site_form(headers);
        User {
            address,
            tokens,
            person,
            pass: jar.pass(owner),
            jar,
            class: self.class(headers, "/"),
            work: None,
            over_https,
            skip_cookie: is_page_asset(headers) || may_hide_cookie,
            cookie_crosses_sites: is_recent && (over_https || self.is_framed),
            // A balancer that ends TLS may not say so, or a proxy behind it may not believe it.
            hides_https: is_recent && !over_https && !is_own_machine(headers),
            device: device(address, headers),
            credential: None,
            key: None,
            step: None,
            is_trial: false,
            drops_pass: false,
            receipt: None,
            skip_ticket: false,
            is_script: false,
            relay: None,
        }
    }

    /// Returns the sender's own address, if a rule asks for it.
    pub fn origin(&self, peer: Option<SocketAddr>, headers: &HeaderMap) -> Option<Origin> {
        let peer = peer.filter(|_| self.rules.iter().any(|it| it.networks.is_some()))?;
        self.trusted_proxies.origin(peer, headers)
    }

    /// Returns the class of users who open this path on the host that they name.
    pub fn class(&self, headers: &HeaderMap, path: &str) -> Option<String> {
        self.class_at(host(headers), path)
    }

    /// Returns the operator's rules, in their order.
    pub fn rules(&self) -> &[Rule] {
        &self.rules
    }

    /// Whether a rule may give a request to this host an effect on its session.
    pub fn has_steps(&self, host: &str) -> bool {
        let mut rules = self
            .rules
            .iter()
            .filter(|it| rules::is_at_host(it.host.as_deref(), host));
        rules.any(|it| {
            matches!(
                it.action,
                Action::Logout | Action::Start | Action::Work | Action::Finish
            )
        })
    }

    /// Whether a rule or a class depends on the host.
    pub fn tells_hosts_apart(&self) -> bool {
        self.rules.iter().any(|it| it.host.is_some())
            || self.classes.iter().any(|it| it.host.is_some())
    }

    fn class_at(&self, host: &str, path: &str) -> Option<String> {
        let rule = self.classes.iter().find(|rule| rule.applies(host, path));
        rule.map(|rule| rule.class.clone())
    }

    /// Reads a request to the portal: who makes it, and for what. Without a target, no rule
    /// applies.
    pub fn portal_request(
        &self,
        peer: Option<SocketAddr>,
        target: Option<&Target<'_>>,
        headers: &HeaderMap,
        owner: Owners<'_>,
    ) -> (User, PortalRequest) {
        let mut user = self.user(peer, headers, owner);
        user.credential = self.credentials.in_head(target, headers);
        let Some(target) = target else {
            return (user, PortalRequest::new(&Method::GET, b"/", headers));
        };
        let mut wanted = PortalRequest::new(&target.method, target.uri, headers);
        if let Some(rule) = target.rule(&self.rules, self.origin(peer, headers)) {
            wanted.apply(rule, headers);
            let at = self.rules.iter().position(|it| std::ptr::eq(it, rule));
            wanted.rule = at.map(|at| (at + 1, rule.action));
        }
        if wanted.is_submission {
            wanted.read_content(target.content, headers);
        }
        if wanted.rule.is_none() && !wanted.is_login && !wanted.is_speculation {
            wanted.logout_sign = LogoutSign::of(target);
        }
        let logs_out = wanted.step == Some(Step::Logout)
            || wanted.logout_sign.is_some()
                && wanted.kind != RequestKind::Other
                && !wanted.is_cross_site;
        if wanted.kind == RequestKind::Form {
            let receipt = self.cookies.receipt(headers, &user.jar, owner);
            (wanted.history, wanted.receipt) =
                FormHistory::read((&wanted.path, target.content), receipt, headers);
        }
        user.drops_pass = logs_out && user.pass.is_some();
        user.class = self.class_at(target.host, &wanted.path);
        user.skip_cookie |= wanted.is_speculation;
        if let Some(hosts) = self.sister_hosts.as_ref().filter(|_| wanted.step.is_some())
            && let Some(domain) = hosts.note(user.device, target.host)
        {
            tracing::warn!(
                "a browser opens several hosts of {domain}, and would queue and take a slot at \
                 each; set cookie.domain = \"{domain}\""
            );
        }
        (user, wanted)
    }

    /// Returns how much a request looks like a balancer's health check.
    pub fn check_sign(
        &self,
        user: &User,
        wanted: &PortalRequest,
        headers: &HeaderMap,
    ) -> Option<CheckSign> {
        let is_plain = user.tokens.is_empty()
            && user.is_nameless()
            && wanted.is_read
            && wanted.kind == RequestKind::Other
            && wanted.rule.is_none()
            && !wanted.is_browser;
        let address = user.address.filter(|_| is_plain)?;
        let is_trusted = self.trusted_proxies.contains(address);
        CheckSign::of(headers, is_trusted && !is_from_balancer(headers))
            .filter(|_| is_trusted || is_near(address))
            .filter(|_| !self.trusted_proxies.names_outsider(headers))
    }

    /// Whether a request may be a logout with a token, although it could also open a page.
    pub fn is_logout_link(&self, wanted: &PortalRequest) -> bool {
        let rule = wanted
            .rule
            .and_then(|(number, _)| self.rules.get(number - 1));
        // A rule for any token holds at its very path, so a path below that is no logout link.
        rule.is_some_and(|it| it.action == Action::Logout && !it.takes_any_token())
            && !wanted.is_logout_page
            && !wanted.is_login
    }

    /// Whether a user who opens this path logs out.
    pub fn is_logout(&self, headers: &HeaderMap, path: &str) -> bool {
        let target = Target {
            method: Method::GET,
            host: text(headers, &X_FORWARDED_HOST).unwrap_or_else(|| host(headers)),
            uri: path.as_bytes(),
            content: Content::Unseen,
        };
        let rule = target.rule(&self.rules, None);
        rule.map_or_else(
            || LogoutSign::of(&target).is_some(),
            |rule| rule.action == Action::Logout,
        )
    }

    /// Returns the request that a proxy asks about. Returns `None` if the path is missing or the
    /// peer isn't a trusted proxy.
    pub fn forwarded_target<'a>(
        &self,
        parts: &'a Parts,
        names: &TargetHeaders,
    ) -> Option<Target<'a>> {
        if peer(parts).is_some_and(|peer| !self.trusted_proxies.contains(peer.ip())) {
            return None;
        }
        let headers = &parts.headers;
        let method = text(headers, &names.method).and_then(|method| method.parse().ok());
        Some(Target {
            method: method.unwrap_or(Method::GET),
            host: text(headers, &names.host).unwrap_or_else(|| host(headers)),
            uri: headers.get(&names.uri)?.as_bytes(),
            content: Content::Unseen,
        })
    }
}

/// Names of the headers in which a proxy describes the request that it asks about.
#[derive(Debug)]
pub struct TargetHeaders {
    /// Header with the method.
    pub method: HeaderName,
    /// Header with the host.
    pub host: HeaderName,
    /// Header with the path and the query.
    pub uri: HeaderName,
}

/// Hashes a user's address and browser. The gates of a region must get the same value.
fn device(address: Option<IpAddr>, headers: &HeaderMap) -> u64 {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    hasher.hash_one((address, headers.get(USER_AGENT)))
}

/// Returns the host that a request names.
pub fn host(headers: &HeaderMap) -> &str {
    text(headers, &HOST).unwrap_or_default()
}

/// Returns the host that the browser has opened. A proxy may have put its own into `Host`.
pub fn public_host(headers: &HeaderMap) -> &str {
    let named = text(headers, &X_FORWARDED_HOST).and_then(|it| it.split(',').next());
    named.map_or_else(|| host(headers), str::trim)
}

/// Whether a browser has opened its own machine, which it trusts without HTTPS.
fn is_own_machine(headers: &HeaderMap) -> bool {
    let host = public_host(headers);
    let name = host.split(':').next().unwrap_or_default();
    host.starts_with("[::1]")
        || name.rsplit('.').next() == Some("localhost")
        || name.parse().is_ok_and(|it: IpAddr| it.is_loopback())
}

/// Reads `X-Forwarded-Proto`. In a list, the first proxy's entry is the user's own scheme.
fn is_plain_http(schemes: &str) -> bool {
    let first = schemes.split(',').next().unwrap_or_default().trim();
    first.eq_ignore_ascii_case("http") || first.eq_ignore_ascii_case("ws")
}

/// Whether a client calls itself a browser. Java's, for one, asks for HTML as browsers do.
pub fn has_browser_name(headers: &HeaderMap) -> bool {
    text(headers, &USER_AGENT).is_some_and(|name| name.starts_with("Mozilla/"))
}

/// Whether a proxy has passed a request on, and so may pass it to another gate.
pub fn is_from_balancer(headers: &HeaderMap) -> bool {
    headers.contains_key(X_FORWARDED_FOR)
}

/// Returns a request's headers, with the `Via` that a proxy has left out. A bare `proxy_pass` of
/// nginx adds no header, but speaks HTTP/1.0, which no browser does.
pub fn with_hidden_proxy(parts: &Parts) -> Cow<'_, HeaderMap> {
    let mut headers = Cow::Borrowed(&parts.headers);
    if parts.version == Version::HTTP_10 && is_browser(&headers) {
        let via = HeaderValue::from_static("1.0 unknown");
        headers.to_mut().insert(VIA, via);
    }
    headers
}

/// Returns the other end of the connection that a request came by.
pub fn peer(parts: &Parts) -> Option<SocketAddr> {
    let info = parts.extensions.get::<ConnectInfo<SocketAddr>>();
    info.map(|ConnectInfo(peer)| *peer)
}

fn header_token(headers: &HeaderMap) -> Option<String> {
    let token = headers.get(&TOKEN_HEADER)?.to_str().ok()?;
    is_token(token).then(|| token.to_owned())
}

/// Whether a text looks like a ticket, a seat or an invitation. Says nothing about its signature.
pub fn is_token(text: &str) -> bool {
    text.len() <= MAX_TOKEN_CHARS && Kind::of(text).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_says_whether_users_come_over_https() {
        let reader = RequestReader::new(&Config::new("ent", "normandie", Vec::new())).unwrap();
        let over_https = |scheme: Option<&str>| {
            let scheme = scheme.map(|scheme| ("x-forwarded-proto", scheme));
            let headers = scheme.into_iter().map(|(name, value)| {
                let name = axum::http::HeaderName::from_static(name);
                (name, value.parse().unwrap())
            });
            reader
                .user(None, &headers.collect(), &|_| Owner::Region)
                .over_https
        };
        assert!(over_https(None) && over_https(Some("https")));
        for plain in ["http", "HTTP", "ws", "http, http"] {
            assert!(!over_https(Some(plain)), "{plain}");
        }
    }
}
