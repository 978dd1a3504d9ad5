//! The cookie that keeps a user's token: an invitation, a ticket or a seat. Two more keep the proof of a
//! pass, and the receipt of a late form.

use axum::http::HeaderValue;
use axum::http::header::{COOKIE, HeaderMap};
use client::tokens::{Kind, MAX_TOKEN_CHARS, TOKEN_LIFE_S};
use cookie::{Cookie, SameSite, time::Duration};

use super::numbered_cookies::{NumberedCookies, Owner, Owners, numbered_name};
use crate::config::Config;

/// Maximum number of cookies that the gate looks at in one request.
const MAX_COOKIES: usize = 200;
/// Maximum number of tokens that the gate reads from one request. A browser can have several cookies with the gate's
/// name, each for another path or domain.
const MAX_TOKENS: usize = 3;

/// The cookie with the proof of a pass has the name of the token's cookie, followed by this.
const PASS_SUFFIX: &str = "-pass";
/// The proof of a lesson's seat has the name of its class.
const MAX_PROOF_CHARS: usize = 512;

const RECEIPT_SUFFIX: &str = "-sent";

/// Comes with the answer to a late form, so that any gate can tell what the browser has got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receipt {
    pub number: u64,
    pub outcome: Outcome,
}

/// Fate of a late form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Another proxy has carried the portal's answer.
    Unknown,
    /// The portal has accepted it, and leads on to a page.
    Accepted,
    /// The answer was a page, which speaks for itself.
    Shown,
}

/// Reads and writes the cookies that keep a user's token, and the proof of a pass.
///
/// Browsers keep a `Secure` cookie only over HTTPS, so users who come over plain HTTP get one without that attribute, by another
/// name. A cookie that was set over plain HTTP, where anyone on the way can do so, is never read over HTTPS.
#[derive(Debug, Clone)]
pub struct Cookies {
    secure_name: String,
    plain_name: String,
    domain: Option<String>,
    observes: bool,
}

/// A browser's cookies with the gate's names, whichever gate has set them.
#[derive(Debug, Clone, Default)]
pub struct Jar {
    /// Whether the browser has come over HTTPS.
    secure: bool,
    tokens: NumberedCookies,
    passes: NumberedCookies,
}

impl Jar {
    /// Returns the proof of a pass.
    pub(crate) fn pass(&self, owner: Owners<'_>) -> Option<String> {
        self.passes.candidates(owner).next().map(str::to_owned)
    }
}

impl Cookies {
    /// Uses the name and attributes in a gate's settings.
    pub fn new(config: &Config) -> Self {
        let name = |secure| {
            let (pool, region) = (&config.pool, &config.region);
            config.cookie.full_name(pool, region, secure)
        };
        Self {
            secure_name: name(true),
            plain_name: name(false),
            domain: config.cookie.domain.clone(),
            observes: config.observe,
        }
    }

    fn name(&self, secure: bool) -> &str {
        match secure {
            true => &self.secure_name,
            false => &self.plain_name,
        }
    }

    /// Reads a request's cookies.
    pub fn jar(&self, headers: &HeaderMap, secure: bool) -> Jar {
        let name = self.name(secure);
        let is_token = |it: &str| it.len() <= MAX_TOKEN_CHARS && Kind::of(it).is_some();
        let is_proof = |it: &str| it.len() <= MAX_PROOF_CHARS;
        Jar {
            secure,
            tokens: NumberedCookies::read(headers, (name, ""), is_token),
            passes: NumberedCookies::read(headers, (name, PASS_SUFFIX), is_proof),
        }
    }

    /// Returns a browser's tokens: seats, then tickets, then invitations, each in the browser's order.
    pub fn tokens(&self, jar: &Jar, owner: Owners<'_>) -> Vec<String> {
        // An observer verifies nothing later. It would count each renewed seat as a new user.
        let is_usable = |it: &&str| !self.observes || owner(it) == Owner::Region;
        let ours = jar.tokens.candidates(owner).filter(is_usable);
        let ours = ours.filter_map(|value| {
            let rank = match Kind::of(value)? {
                Kind::Seat => 0,
                Kind::Ticket => 1,
                Kind::Invitation => 2,
            };
            Some((rank, value))
        });
        let mut ours: Vec<(u8, &str)> = ours.collect();
        ours.sort_by_key(|(rank, _)| *rank);
        ours.dedup();
        let best = ours.into_iter().take(MAX_TOKENS);
        best.map(|(_, value)| value.to_owned()).collect()
    }

    /// Whether a request has a cookie that may be the portal's.
    pub(crate) fn has_others(&self, headers: &HeaderMap, secure: bool) -> bool {
        let lines = headers.get_all(COOKIE).into_iter();
        let mut pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        pairs.any(|it| !it.trim_ascii().starts_with(self.name(secure).as_bytes()))
    }

    /// Whether several hosts share the cookie.
    pub(crate) fn has_domain(&self) -> bool {
        self.domain.is_some()
    }

    /// Returns the name of a browser's receipt. It has no signature, and so follows the token.
    fn receipt_name(&self, jar: &Jar, owner: Owners<'_>) -> String {
        let name = (self.name(jar.secure), RECEIPT_SUFFIX);
        numbered_name(name, jar.tokens.number(owner))
    }

    /// Returns the receipt in a request's cookies.
    pub(crate) fn receipt(
        &self,
        headers: &HeaderMap,
        jar: &Jar,
        owner: Owners<'_>,
    ) -> Option<Receipt> {
        let name = self.receipt_name(jar, owner);
        let (number, outcome) = cookie_values(headers, &name).next()?.split_once('.')?;
        let mut all = [Outcome::Unknown, Outcome::Accepted, Outcome::Shown].into_iter();
        Some(Receipt {
            number: number.parse().ok()?,
            outcome: all.find(|&it| outcome.parse() == Ok(it as u8))?,
        })
    }

    /// Returns the `Set-Cookie` header by which a browser keeps a receipt.
    pub(crate) fn set_receipt(
        &self,
        receipt: Receipt,
        jar: &Jar,
        owner: Owners<'_>,
    ) -> Option<HeaderValue> {
        let name = self.receipt_name(jar, owner);
        let value = format!("{}.{}", receipt.number, receipt.outcome as u8);
        self.build(&name, &value, TOKEN_LIFE_S, jar.secure)
    }

    /// Returns the `Set-Cookie` header by which a browser keeps a token for `max_age_s` seconds.
    pub(crate) fn set(
        &self,
        token: &str,
        max_age_s: u32,
        jar: &Jar,
        owner: Owners<'_>,
    ) -> Option<HeaderValue> {
        let name = numbered_name((self.name(jar.secure), ""), jar.tokens.number(owner));
        self.build(&name, token, max_age_s, jar.secure)
    }

    /// Returns the `Set-Cookie` header by which a browser keeps the proof of a pass for `max_age_s` seconds.
    pub(crate) fn set_pass(
        &self,
        proof: &str,
        max_age_s: u32,
        jar: &Jar,
        owner: Owners<'_>,
    ) -> Option<HeaderValue> {
        let name = (self.name(jar.secure), PASS_SUFFIX);
        let name = numbered_name(name, jar.passes.number(owner));
        self.build(&name, proof, max_age_s, jar.secure)
    }

    fn build(&self, name: &str, value: &str, max_age_s: u32, secure: bool) -> Option<HeaderValue> {
        let mut cookie = Cookie::build((name, value))
            .path("/")
            .http_only(true)
            .secure(secure)
            .same_site(SameSite::Lax)
            .max_age(Duration::seconds(max_age_s.into()));
        if let Some(domain) = &self.domain {
            cookie = cookie.domain(domain);
        }
        HeaderValue::from_str(&cookie.build().to_string()).ok()
    }

    /// Returns the `Set-Cookie` headers by which a browser deletes this region's tokens.
    pub(crate) fn delete(&self, jar: &Jar, owner: Owners<'_>) -> Vec<HeaderValue> {
        let numbers = jar.tokens.numbers(owner).into_iter();
        let names = numbers.map(|it| numbered_name((self.name(jar.secure), ""), it));
        Vec::from_iter(names.filter_map(|it| self.build(&it, "", 0, jar.secure)))
    }
}

/// Makes browsers send a cookie in frames and with the forms of other sites too. `Partitioned`
/// keeps it apart for each site in the address bar, so browsers accept it as a third party's.
pub fn across_sites(set_cookie: HeaderValue) -> Option<HeaderValue> {
    let mut cookie = Cookie::parse(set_cookie.to_str().ok()?).ok()?;
    cookie.set_same_site(SameSite::None);
    cookie.set_secure(true);
    cookie.set_partitioned(true);
    HeaderValue::from_str(&cookie.to_string()).ok()
}

/// Keeps browsers from sending a cookie over plain HTTP. Its name stays, because some requests of
/// the same browser, such as WebSockets, don't show that they have come over HTTPS.
pub fn only_over_https(set_cookie: &HeaderValue) -> Option<HeaderValue> {
    HeaderValue::from_bytes(&[set_cookie.as_bytes(), b"; Secure"].concat()).ok()
}

/// Returns the values of all cookies with this name.
pub fn cookie_values<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = &'a str> {
    cookie_pairs(headers)
        .filter_map(move |pair| unquoted(pair.strip_prefix(name.as_bytes())?.strip_prefix(b"=")?))
}

/// Returns each `NAME=VALUE` of a request as bytes: the portal's cookies needn't be valid UTF-8.
pub(super) fn cookie_pairs(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    let lines = headers.get_all(COOKIE).into_iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.take(MAX_COOKIES).map(<[u8]>::trim_ascii)
}

/// Returns a cookie's value without quotes (RFC 6265, section 4.1.1).
pub(super) fn unquoted(value: &[u8]) -> Option<&str> {
    let value = std::str::from_utf8(value).ok()?;
    let inner = value.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
    Some(inner.unwrap_or(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICKET: &str = "EQABAgM";
    const INVITATION: &str = "EwABAgM";
    const SEAT: &str = "EgABAgM";
    const OTHER_SEAT: &str = "EgABAgQ";

    fn cookies() -> Cookies {
        Cookies::new(&Config::new("ent", "normandie", Vec::new()))
    }

    fn own(_: &str) -> Owner {
        Owner::Region
    }

    fn empty(secure: bool) -> Jar {
        cookies().jar(&HeaderMap::new(), secure)
    }

    fn tokens_in(headers: &HeaderMap, secure: bool) -> Vec<String> {
        cookies().tokens(&cookies().jar(headers, secure), &own)
    }

    fn tokens(lines: &[&[u8]]) -> Vec<String> {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(COOKIE, HeaderValue::from_bytes(line).unwrap());
        }
        tokens_in(&headers, true)
    }

    #[test]
    fn cookie_is_bound_to_its_host_and_hidden_from_scripts() {
        assert_eq!(
            cookies().set(INVITATION, 120, &empty(true), &own).unwrap(),
            format!(
                "__Host-preau-ent={INVITATION}; HttpOnly; SameSite=Lax; Secure; Path=/; Max-Age=120"
            )
        );
    }

    #[test]
    fn a_pass_has_its_own_cookie() {
        let (cookies, mut headers) = (cookies(), HeaderMap::new());
        assert_eq!(cookies.jar(&headers, true).pass(&own), None);
        let set = cookies.set_pass("proof", 120, &empty(true), &own).unwrap();
        let pair = set.to_str().unwrap().split(';').next().unwrap();
        headers.append(COOKIE, pair.parse().unwrap());
        assert_eq!(cookies.jar(&headers, true).pass(&own), Some("proof".into()));
        assert!(tokens_in(&headers, true).is_empty());
    }

    #[test]
    fn pass_receipt_and_deletion_leave_an_unrelated_gates_cookies_alone() {
        let line = format!(
            "preau-ent={OTHER_SEAT}; preau-ent-pass={OTHER_SEAT}; preau-ent-sent=1.1; \
             preau-ent-2={TICKET}; preau-ent-2-sent=2.1"
        );
        let headers = HeaderMap::from_iter([(COOKIE, line.parse().unwrap())]);
        let owner = |value: &str| match value {
            OTHER_SEAT => Owner::Unrelated,
            _ => Owner::Region,
        };
        let (cookies, jar) = (cookies(), cookies().jar(&headers, false));
        assert_eq!(cookies.tokens(&jar, &owner), [TICKET]);
        let receipt = cookies.receipt(&headers, &jar, &owner).unwrap();
        assert_eq!(receipt.number, 2);
        for (set, start) in [
            (cookies.set_receipt(receipt, &jar, &owner), "-2-sent=2.1;"),
            (cookies.set_pass("a", 1, &jar, &owner), "-2-pass=a;"),
            (cookies.delete(&jar, &owner).pop(), "-2=;"),
        ] {
            let set = set.unwrap().to_str().unwrap().to_owned();
            assert!(set.starts_with(&format!("preau-ent{start}")), "{set}");
        }
    }

    #[test]
    fn a_cookie_from_plain_http_is_never_read_over_https() {
        let (cookies, mut headers) = (cookies(), HeaderMap::new());
        let set = cookies.set(TICKET, 120, &empty(false), &own).unwrap();
        let set = set.to_str().unwrap();
        assert!(!set.contains("Secure"), "{set}");
        let pair = set.split(';').next().unwrap();
        headers.append(COOKIE, pair.parse().unwrap());
        assert_eq!(tokens_in(&headers, false), [TICKET]);
        assert!(tokens_in(&headers, true).is_empty());
    }

    #[test]
    fn token_is_found_among_cookies_of_any_content() {
        let ours = format!("a=b; __Host-preau-ent={TICKET}; c=d");
        assert_eq!(tokens(&[ours.as_bytes()]), [TICKET]);
        assert_eq!(tokens(&[b"x=y", ours.as_bytes()]), [TICKET]);
        for odd in [
            &b"name=\xe9l\xe8ve"[..],
            "name=élève".as_bytes(),
            b"\xff",
            b"__Host-preau-ent=\xff",
        ] {
            assert_eq!(tokens(&[&[odd, b"; ", ours.as_bytes()].concat()]), [TICKET]);
        }
    }

    #[test]
    fn best_three_tokens_are_read_seats_before_tickets_before_invitations() {
        let all = [INVITATION, TICKET, SEAT, TICKET, OTHER_SEAT, "EQABAgQ"];
        let pairs = all.map(|token| format!("__Host-preau-ent={token}"));
        assert_eq!(
            tokens(&[pairs.join("; ").as_bytes()]),
            [SEAT, OTHER_SEAT, TICKET]
        );
        let two: Vec<_> = pairs[..2].iter().map(String::as_bytes).collect();
        assert_eq!(tokens(&two), [TICKET, INVITATION]);
    }

    #[test]
    fn values_that_are_no_token_and_cookies_of_other_names_are_ignored() {
        for none in [
            "",
            "__Host-preau-ent=",
            "__Host-preau-ent=abc",
            "preau-ent=EQAB",
            ";;;=",
            "é=EQAB",
        ] {
            assert!(tokens(&[none.as_bytes()]).is_empty(), "{none}");
        }
    }
}
