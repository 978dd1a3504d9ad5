//! Makes room for the script in a page's Content Security Policy, and for nothing else.

use std::sync::LazyLock;

use aws_lc_rs::digest::{SHA256, digest};
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY_REPORT_ONLY};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::page::{SESSION_JS, SESSION_JS_PATH};
use crate::proxy::hop_headers::entries;
use crate::waiting_room::POLL_PATH;

/// A policy that only reports would otherwise report every page.
const HEADERS: [HeaderName; 2] = [CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY_REPORT_ONLY];
const DEFAULT: &str = "default-src";
/// Directives of which a policy's first applies: to the script, and to its polls.
const FOR_SCRIPT: [&str; 3] = ["script-src-elem", "script-src", DEFAULT];
const FOR_POLLS: [&str; 2] = ["connect-src", DEFAULT];

/// The script's hash, and an address that no cache has with another release's script.
static HASHED: LazyLock<(String, String)> = LazyLock::new(|| {
    let hash = digest(&SHA256, SESSION_JS.as_bytes());
    let version = hex::encode(&hash.as_ref()[..4]);
    (
        format!("sha256-{}", STANDARD.encode(hash)),
        format!("{SESSION_JS_PATH}?{version}"),
    )
});

/// The script's tag.
pub struct Tag {
    /// Its markup.
    pub html: String,
    /// Whether the tag loads only this release's script.
    pub has_hash: bool,
}

/// Whether a page runs no scripts, or runs them without the user's cookies.
pub fn has_sandbox(headers: &HeaderMap) -> bool {
    let policies = entries(headers, CONTENT_SECURITY_POLICY);
    let mut sandboxes = policies.filter_map(|it| Directive::find(it, &["sandbox"]));
    sandboxes.any(|it| !it.has("allow-scripts") || !it.has("allow-same-origin"))
}

/// Lets every policy of a page at `host` allow the script and its polls. Returns the tag for it.
pub fn allow_script(headers: &mut HeaderMap, host: &str) -> Tag {
    let policies = HEADERS.into_iter().flat_map(|it| entries(headers, it));
    let nonce = policies
        .filter_map(|it| Directive::find(it, &FOR_SCRIPT))
        .find_map(|it| it.nonces().next().map(str::to_owned));
    // A source can't name an IPv6 address, and other marks could begin another source.
    let is_name = |it: char| it.is_ascii_alphanumeric() || ".-:".contains(it);
    let mut needs = Needs {
        host: Some(host).filter(|it| !it.is_empty() && it.chars().all(is_name)),
        nonce: nonce.as_deref(),
        has_hash: headers.contains_key("integrity-policy"),
    };
    for name in HEADERS {
        let lines = Vec::from_iter(headers.get_all(&name).iter().map(|it| needs.in_line(it)));
        headers.remove(&name);
        for line in lines {
            headers.append(&name, line);
        }
    }
    needs.tag()
}

/// The additions that the script needs in one page's policies.
struct Needs<'a> {
    host: Option<&'a str>,
    /// The portal's own nonce, which the tag shares.
    nonce: Option<&'a str>,
    has_hash: bool,
}

impl Needs<'_> {
    fn in_line(&mut self, line: &HeaderValue) -> HeaderValue {
        let changed = line.to_str().ok().and_then(|line| {
            let policies = Vec::from_iter(line.split(',').map(|it| self.in_policy(it)));
            policies.join(",").try_into().ok()
        });
        changed.unwrap_or_else(|| line.clone())
    }

    fn in_policy(&mut self, policy: &str) -> String {
        let mut policy = policy.to_owned();
        if let Some(scripts) = Directive::find(&policy, &FOR_SCRIPT)
            && let Some(source) = self.source_of_script(&scripts)
        {
            policy = scripts.with("script-src", &source);
        }
        if let Some(polls) = Directive::find(&policy, &FOR_POLLS).filter(|it| !it.allows_self())
            && let Some(host) = self.host
        {
            policy = polls.with("connect-src", &format!("{host}{POLL_PATH}"));
        }
        policy
    }

    /// Returns the source that a directive lacks for the script.
    fn source_of_script(&mut self, scripts: &Directive<'_>) -> Option<String> {
        let is_dynamic = scripts.has("'strict-dynamic'");
        if scripts.allows_self() && !is_dynamic || scripts.nonces().any(|it| Some(it) == self.nonce)
        {
            return None;
        }
        // The first hash would turn 'unsafe-inline' off, and with it the portal's own scripts.
        if scripts.has("'unsafe-inline'") && !is_dynamic && !scripts.has_nonce_or_hash() {
            return Some(format!("{}{SESSION_JS_PATH}", self.host?));
        }
        self.has_hash = true;
        Some(format!("'{}'", HASHED.0))
    }

    fn tag(&self) -> Tag {
        let source = match self.has_hash {
            true => format!("\"{}\" integrity=\"{}\" crossorigin", HASHED.1, HASHED.0),
            false => format!("\"{SESSION_JS_PATH}\""),
        };
        let nonce = self.nonce.map(|it| format!(" nonce=\"{it}\""));
        let nonce = nonce.unwrap_or_default();
        Tag {
            html: format!("<script src={source}{nonce} defer></script>"),
            has_hash: self.has_hash,
        }
    }
}

/// One directive of a policy.
struct Directive<'a> {
    policy: &'a str,
    /// Its position among the policy's directives.
    index: usize,
    name: &'a str,
    values: Vec<&'a str>,
}

impl<'a> Directive<'a> {
    /// Returns the first of these directives that a policy has. Browsers ignore a repeated one.
    fn find(policy: &'a str, names: &[&'a str]) -> Option<Self> {
        names.iter().find_map(|name| {
            policy.split(';').enumerate().find_map(|(index, text)| {
                let mut words = text.split_ascii_whitespace();
                words.next()?.eq_ignore_ascii_case(name).then(|| Self {
                    policy,
                    index,
                    name,
                    values: words.collect(),
                })
            })
        })
    }

    fn has(&self, value: &str) -> bool {
        self.values.iter().any(|it| it.eq_ignore_ascii_case(value))
    }

    fn allows_self(&self) -> bool {
        self.has("'self'") || self.has("*")
    }

    /// Returns the valid nonces or hashes of one kind. Browsers ignore the others.
    fn encoded(&self, kind: &'static str) -> impl Iterator<Item = &'a str> {
        let is_base64 = |it: char| it.is_ascii_alphanumeric() || "+/-_=".contains(it);
        self.values.iter().filter_map(move |value| {
            let (start, text) = value.strip_prefix('\'')?.split_once('-')?;
            let text = text.strip_suffix('\'')?;
            let is_valid = !text.is_empty() && text.chars().all(is_base64);
            (is_valid && start.eq_ignore_ascii_case(kind)).then_some(text)
        })
    }

    fn nonces(&self) -> impl Iterator<Item = &'a str> {
        self.encoded("nonce")
    }

    fn has_nonce_or_hash(&self) -> bool {
        let mut kinds = ["nonce", "sha256", "sha384", "sha512"].into_iter();
        kinds.any(|it| self.encoded(it).next().is_some())
    }

    /// Returns the policy with one more source. `default-src` governs much else, so a copy of it
    /// with the name `own` gets the source instead.
    fn with(&self, own: &str, source: &str) -> String {
        let is_default = self.name == DEFAULT;
        let mut words = vec![if is_default { own } else { self.name }];
        let values = self.values.iter().copied();
        words.extend(values.filter(|it| !it.eq_ignore_ascii_case("'none'")));
        words.push(source);
        let changed = format!(" {}", words.join(" "));
        let mut directives = Vec::from_iter(self.policy.split(';'));
        match is_default {
            true => directives.insert(self.index + 1, &changed),
            false => directives[self.index] = &changed,
        }
        directives.join(";").trim_start().to_owned()
    }
}
