//! The cookie that keeps a user's token: an invitation, a ticket or a seat. Two more keep the proof of a
//! pass, and the receipt of a late form.

use axum::http::HeaderValue;
use axum::http::header::{COOKIE, HeaderMap};
use client::tokens::{Kind, MAX_TOKEN_CHARS, TOKEN_LIFE_S};
use cookie::{Cookie, SameSite, time::Duration};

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
    /// Names of the cookie of a pass: over plain HTTP, and over HTTPS.
    pass_names: [String; 2],
    domain: Option<String>,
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
            pass_names: [false, true].map(|secure| name(secure) + PASS_SUFFIX),
            domain: config.cookie.domain.clone(),
        }
    }

    fn name(&self, secure: bool) -> &str {
        match secure {
            true => &self.secure_name,
            false => &self.plain_name,
        }
    }

    /// Returns the tokens in a request's cookies: seats, then tickets, then invitations, each in the browser's order.
    pub fn tokens(&self, headers: &HeaderMap, secure: bool) -> Vec<String> {
        let ours = values(headers, self.name(secure)).filter_map(|value| {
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

    /// Returns the proof of a pass in a request's cookies.
    pub(crate) fn pass(&self, headers: &HeaderMap, secure: bool) -> Option<String> {
        cookie_values(headers, &self.pass_names[usize::from(secure)])
            .find(|it| it.len() <= MAX_PROOF_CHARS)
            .map(str::to_owned)
    }

    /// Returns the receipt in a request's cookies.
    pub(crate) fn receipt(&self, headers: &HeaderMap, secure: bool) -> Option<Receipt> {
        let name = self.name(secure).to_owned() + RECEIPT_SUFFIX;
        let (number, outcome) = cookie_values(headers, &name).next()?.split_once('.')?;
        let mut all = [Outcome::Unknown, Outcome::Accepted, Outcome::Shown].into_iter();
        Some(Receipt {
            number: number.parse().ok()?,
            outcome: all.find(|&it| outcome.parse() == Ok(it as u8))?,
        })
    }

    /// Returns the `Set-Cookie` header by which a browser keeps a receipt.
    pub(crate) fn set_receipt(&self, receipt: Receipt, secure: bool) -> Option<HeaderValue> {
        let name = self.name(secure).to_owned() + RECEIPT_SUFFIX;
        let value = format!("{}.{}", receipt.number, receipt.outcome as u8);
        self.build(&name, &value, TOKEN_LIFE_S, secure)
    }

    /// Returns the `Set-Cookie` header by which a browser keeps a token for `max_age_s` seconds.
    pub(crate) fn set(&self, token: &str, max_age_s: u32, secure: bool) -> Option<HeaderValue> {
        self.build(self.name(secure), token, max_age_s, secure)
    }

    /// Returns the `Set-Cookie` header by which a browser keeps the proof of a pass for `max_age_s` seconds.
    pub(crate) fn set_pass(
        &self,
        proof: &str,
        max_age_s: u32,
        secure: bool,
    ) -> Option<HeaderValue> {
        self.build(
            &self.pass_names[usize::from(secure)],
            proof,
            max_age_s,
            secure,
        )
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

    /// Returns the `Set-Cookie` header by which a browser deletes the cookie.
    pub(crate) fn delete(&self, secure: bool) -> Option<HeaderValue> {
        self.set("", 0, secure)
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

/// Returns the values of all cookies with this name that aren't too long for a token.
fn values<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = &'a str> {
    cookie_values(headers, name).filter(|value| value.len() <= MAX_TOKEN_CHARS)
}

/// Returns the values of all cookies with this name, without quotes (RFC 6265, section 4.1.1).
pub fn cookie_values<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = &'a str> {
    let lines = headers.get_all(COOKIE).into_iter();
    // Bytes, not text: the portal's cookies needn't be valid UTF-8.
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.take(MAX_COOKIES).filter_map(move |pair| {
        let value = pair.trim_ascii().strip_prefix(name.as_bytes())?;
        let value = std::str::from_utf8(value.strip_prefix(b"=")?).ok()?;
        let unquoted = value
            .strip_prefix('"')
            .and_then(|rest| rest.strip_suffix('"'));
        Some(unquoted.unwrap_or(value))
    })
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

    fn tokens(lines: &[&[u8]]) -> Vec<String> {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(COOKIE, HeaderValue::from_bytes(line).unwrap());
        }
        cookies().tokens(&headers, true)
    }

    #[test]
    fn cookie_is_bound_to_its_host_and_hidden_from_scripts() {
        assert_eq!(
            cookies().set(INVITATION, 120, true).unwrap(),
            format!(
                "__Host-preau-ent={INVITATION}; HttpOnly; SameSite=Lax; Secure; Path=/; Max-Age=120"
            )
        );
    }

    #[test]
    fn a_pass_has_its_own_cookie() {
        let (cookies, mut headers) = (cookies(), HeaderMap::new());
        assert_eq!(cookies.pass(&headers, true), None);
        let set = cookies.set_pass("proof", 120, true).unwrap();
        let pair = set.to_str().unwrap().split(';').next().unwrap();
        headers.append(COOKIE, pair.parse().unwrap());
        assert_eq!(cookies.pass(&headers, true), Some("proof".into()));
        assert!(cookies.tokens(&headers, true).is_empty());
    }

    #[test]
    fn a_cookie_from_plain_http_is_never_read_over_https() {
        let (cookies, mut headers) = (cookies(), HeaderMap::new());
        let set = cookies.set(TICKET, 120, false).unwrap();
        let set = set.to_str().unwrap();
        assert!(!set.contains("Secure"), "{set}");
        let pair = set.split(';').next().unwrap();
        headers.append(COOKIE, pair.parse().unwrap());
        assert_eq!(cookies.tokens(&headers, false), [TICKET]);
        assert!(cookies.tokens(&headers, true).is_empty());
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
