//! Reads the addresses that operators type, and those to which portals redirect.

use std::net::IpAddr;

use axum::http::Uri;

/// Parameters by which a login elsewhere learns where to send its user back.
const WAYS_BACK: &str = "callback client_id entityid rd redirect_uri return samlrequest service \
                         target url";

pub fn parse_url(text: &str) -> Result<Uri, &'static str> {
    let is_web = |it: &Uri| {
        matches!(it.scheme_str(), Some("http" | "https"))
            && it
                .authority()
                .is_some_and(|it| !it.as_str().contains('@') && !it.host().is_empty())
    };
    // Browsers percent-encode accents and spaces.
    let encoded = text.trim().bytes().map(|it| match it.is_ascii_graphic() {
        true => char::from(it).to_string(),
        false => format!("%{it:02X}"),
    });
    let url = String::from_iter(encoded).parse().ok().filter(is_web);
    url.ok_or("expected the address that users open, such as https://ent.example")
}

/// Returns the scheme, the host, and the port unless it is the scheme's own.
pub fn origin(url: &Uri) -> String {
    let (scheme, authority) = (
        url.scheme_str().unwrap_or_default(),
        url.authority().map_or("", |it| it.as_str()),
    );
    let usual = if scheme == "https" { ":443" } else { ":80" };
    format!("{scheme}://{}", authority.trim_end_matches(usual)).to_ascii_lowercase()
}

/// Returns where a link or a redirect on a page leads.
pub fn join(page: &Uri, target: &str) -> Option<Uri> {
    let start = match target.as_bytes() {
        [b'/', b'/', ..] => format!("{}:", page.scheme_str()?),
        [b'/', ..] => origin(page),
        [b'?' | b'#', ..] | [] => origin(page) + page.path(),
        _ if target.split(['/', '?', '#']).next()?.contains(':') => String::new(),
        _ => {
            let (mut folder, mut rest) = (page.path().rsplit_once('/')?.0, target);
            while let Some((dots @ ("." | ".."), after)) = rest.split_once('/') {
                if dots == ".." {
                    folder = folder.rsplit_once('/').unwrap_or_default().0;
                }
                rest = after;
            }
            return parse_url(&format!("{}{folder}/{rest}", origin(page))).ok();
        }
    };
    parse_url(&(start + target)).ok()
}

/// Whether an address is that of a login which will send its user back.
pub fn is_login(url: &Uri) -> bool {
    let mut pairs = form_urlencoded::parse(url.query().unwrap_or_default().as_bytes());
    pairs.any(|(name, _)| WAYS_BACK.split(' ').any(|it| name.eq_ignore_ascii_case(it)))
}

/// Whether an address names a machine, and is probably not the one that users open.
pub fn is_inner(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default();
    !host.contains('.') || host.parse::<IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_lead_where_a_browser_goes() {
        let page = parse_url(" https://ENT.example:443/a/élève 1?b ").unwrap();
        for (target, wanted) in [
            ("?c", "https://ent.example/a/%C3%A9l%C3%A8ve%201?c"),
            ("c?d=e:f#g", "https://ent.example/a/c?d=e:f"),
            ("./../../c", "https://ent.example/c"),
            ("//other.example", "https://other.example/"),
            ("http://ent.example:8080/", "http://ent.example:8080/"),
        ] {
            assert_eq!(join(&page, target).unwrap().to_string(), wanted);
        }
        assert_eq!(join(&page, "mailto:a"), None);
    }
}
