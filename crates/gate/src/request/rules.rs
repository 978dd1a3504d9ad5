//! Finds the operator's rule for a request.

use std::borrow::Cow;

use axum::http::Method;
use percent_encoding::percent_decode;

use super::Content;
use crate::address::Origin;
use crate::config::{Action, Rule};

/// Method and URL of a request to the portal, as its client sent them.
#[derive(Debug, Clone)]
pub struct Target<'a> {
    /// The method.
    pub method: Method,
    /// The host, which may have a port.
    pub host: &'a str,
    /// Path and query.
    pub uri: &'a [u8],
    /// The body.
    pub content: Content<'a>,
}

/// Whether a setting for this host, or for any, applies to the host of a request.
pub fn is_at_host(wanted: Option<&str>, host: &str) -> bool {
    let name = host
        .split(':')
        .next()
        .unwrap_or_default()
        .trim_end_matches('.');
    wanted.is_none_or(|it| it.eq_ignore_ascii_case(name))
}

impl Target<'_> {
    pub(super) fn path_and_query(&self) -> (&[u8], &[u8]) {
        let mut parts = self.uri.splitn(2, |byte| *byte == b'?');
        (
            parts.next().unwrap_or_default(),
            parts.next().unwrap_or_default(),
        )
    }

    /// Returns the values of a query parameter.
    pub fn parameter(&self, name: &str) -> impl Iterator<Item = Cow<'_, str>> {
        let pairs = form_urlencoded::parse(self.path_and_query().1);
        pairs.filter_map(move |(own, value)| (own == name).then_some(value))
    }

    /// Returns the first rule that applies to a request from this origin.
    pub fn rule<'r>(&self, rules: &'r [Rule], origin: Option<Origin>) -> Option<&'r Rule> {
        if rules.is_empty() {
            return None;
        }
        let path = plain_path(self.path_and_query().0);
        let is_method = |method: &String| method.eq_ignore_ascii_case(self.method.as_str());
        let is_path = |wanted: &str| path.as_ref().is_some_and(|it| Rule::is_below(it, wanted));
        let applies = |rule: &&Rule| {
            is_at_host(rule.host.as_deref(), self.host)
                && rule.path.as_deref().is_none_or(is_path)
                && (rule.query.as_ref())
                    .is_none_or(|it| self.has_query(it) || self.has_field(it, rule.action))
                && rule
                    .methods
                    .as_ref()
                    .is_none_or(|all| all.iter().any(is_method))
                && rule.networks.as_ref().is_none_or(|all| {
                    origin.is_some_and(|origin| all.iter().any(|net| origin.is_in(net.0)))
                })
        };
        rules.iter().find(applies)
    }

    /// Portals disagree on which value of a repeated parameter counts, so all must match.
    fn has_query(&self, pair: &str) -> bool {
        if !pair.contains('=') {
            let missing = pair.strip_prefix('!');
            return self.parameter(missing.unwrap_or(pair)).next().is_none() == missing.is_some();
        }
        form_urlencoded::parse(pair.as_bytes()).all(|(name, wanted)| {
            let mut values = self.parameter(&name).peekable();
            values.peek().is_some() && values.all(|value| value == wanted)
        })
    }

    /// Portals read a form's fields like parameters. A name alone could be any form's field, so it
    /// lets no request pass without a slot.
    fn has_field(&self, pair: &str, action: Action) -> bool {
        if !pair.contains('=') {
            let needs_slot = !matches!(action, Action::Bypass | Action::Logout);
            return needs_slot && self.content.fields().any(|it| it.0 == pair);
        }
        matches!(self.content, Content::Form(_))
            && form_urlencoded::parse(pair.as_bytes()).all(|(name, wanted)| {
                let fields = self.content.fields().filter(|it| it.0 == name);
                let mut values = fields.map(|it| it.1).peekable();
                values.peek().is_some()
                    && values.chain(self.parameter(&name)).all(|it| it == wanted)
            })
    }
}

/// Decodes a path; `None` if servers disagree on where it leads. Tomcat reads `..;` as `..`, IIS
/// reads `\` as `/`, and some chains of proxies decode twice. No normal form is right for all.
pub fn plain_path(raw: &[u8]) -> Option<Cow<'_, str>> {
    let path = percent_decode(raw).decode_utf8().ok()?;
    let slashes = |bytes: &[u8]| bytes.iter().filter(|byte| **byte == b'/').count();
    let is_dots = |segment: &str| {
        let name = segment.split([';', '?', '#']).next().unwrap_or_default();
        name.contains('.') && name.trim_matches(['.', ' ']).is_empty()
    };
    let is_plain = path.starts_with('/')
        && slashes(raw) == slashes(path.as_bytes())
        && percent_decode(path.as_bytes()).eq(path.bytes())
        && !path.contains("%u")
        && !path.contains(|c: char| c == '\\' || c.is_control())
        && !path.split('/').any(is_dots);
    is_plain.then_some(path)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::address::TrustedProxies;

    fn target<'a>(method: Method, host: &'a str, uri: &'a str) -> Target<'a> {
        Target {
            method,
            host,
            uri: uri.as_bytes(),
            content: Content::Unseen,
        }
    }

    fn action(method: Method, host: &str, uri: &str, from: &str) -> Option<Action> {
        let rules = json!([
            { "action": "background", "path": "/public/chat" },
            { "action": "bypass", "path": "/public/" },
            { "action": "bypass", "path": "/élèves", "methods": ["get"] },
            { "action": "logout", "query": "do=logout" },
            { "action": "bypass", "path": "/logout", "query": "!key" },
            { "action": "bypass", "host": "cdn.example", "networks": ["10.0.0.0/8", "::1"] },
        ]);
        let rules: Vec<Rule> = serde_json::from_value(rules).unwrap();
        let origin = from.parse::<std::net::IpAddr>().ok().and_then(|it| {
            TrustedProxies::new(Vec::new()).origin((it, 1).into(), &Default::default())
        });
        target(method, host, uri)
            .rule(&rules, origin)
            .map(|rule| rule.action)
    }

    fn get(uri: &str) -> Option<Action> {
        action(Method::GET, "ent.example", uri, "")
    }

    #[test]
    fn first_rule_whose_conditions_all_hold_counts() {
        assert_eq!(get("/public/chat/7"), Some(Action::Background));
        for uri in [
            "/public/chats",
            "/p%75blic/a..b?x=/../",
            "/%C3%A9l%C3%A8ves",
        ] {
            assert_eq!(get(uri), Some(Action::Bypass), "{uri}");
        }
        assert_eq!(action(Method::POST, "", "/élèves", ""), None);
        assert_eq!(get("/?id=1&do=logout"), Some(Action::Logout));
        assert_eq!(get("/?do=logout&do=edit"), None);
        assert_eq!(get("/logout?keys=1"), Some(Action::Bypass));
        assert_eq!(["/logout?a=1&key=", "/logout?k%65y"].map(get), [None; 2]);
        let from = |address| action(Method::GET, "CDN.example.:8443", "/", address);
        let bypass = Some(Action::Bypass);
        assert_eq!(
            ["10.1.2.3", "::1", "192.0.2.1", ""].map(from),
            [bypass, bypass, None, None]
        );
    }

    #[test]
    fn query_matches_the_fields_of_a_form_in_the_order_of_the_rules() {
        let rules = json!([
            { "action": "background", "query": "ping=1" },
            { "action": "background", "query": "peek" },
            { "action": "logout", "query": "logout" },
            { "action": "logout", "query": "do=logout" },
            { "action": "login", "methods": ["POST"] },
        ]);
        let rules: Vec<Rule> = serde_json::from_value(rules).unwrap();
        for (uri, form, action) in [
            ("/", "a=b&ping=1", Action::Background),
            ("/", "peek=", Action::Background),
            ("/", "do=logout", Action::Logout),
            ("/?do=logout", "do=edit", Action::Logout),
            ("/?do=edit", "do=logout", Action::Login),
            ("/", "ping=1&ping=2", Action::Login),
            ("/", "logout=0&text=ping%3D1", Action::Login),
        ] {
            let mut target = target(Method::POST, "a", uri);
            target.content = Content::Form(form.as_bytes());
            assert_eq!(target.rule(&rules, None).unwrap().action, action, "{form}");
        }
    }

    #[test]
    fn paths_that_may_leave_a_folder_match_no_rule_for_it() {
        let ways = r"../ %2e%2E/ .%2e/ ..%2f %252e%252e/ ..;a/ ..%3b/ ..\ ..%5c ..%20/ ..%00/
            %c0%ae%c0%ae/ %u002e%u002e/ a/../../ .../ ..# ..%09/";
        for way in ways.split_whitespace() {
            assert_eq!(get(&format!("/public/{way}private")), None, "{way}");
        }
        for uri in [
            "/public%2fa",
            "/publicity",
            "/private/../public/a",
            "/a?/public/",
            "",
        ] {
            assert_eq!(get(uri), None, "{uri}");
        }
    }

    #[test]
    fn shipped_rules_fit_the_requests_of_moodle() {
        let file = include_str!("../../../../deploy/rules/moodle.toml");
        let rules = toml::from_str::<toml::Table>(file).unwrap()["rules"].clone();
        let rules: Vec<Rule> = rules.try_into().unwrap();
        let rows = include_str!("../../../../tests/gate/moodle_requests.txt").lines();
        for row in rows.filter(|it| !it.is_empty() && !it.starts_with('#')) {
            let cells = Vec::from_iter(row.split(" | "));
            let rule = target(cells[1].parse().unwrap(), "a", cells[2]).rule(&rules, None);
            assert_eq!(
                rule.map_or(json!("none"), |it| json!(it.action)),
                cells[0],
                "{row}"
            );
        }
    }
}
