//! Headers in which browsers say what a request is for and which site it comes from.

use axum::http::Uri;
use axum::http::header::{
    ACCEPT, ACCEPT_LANGUAGE, AUTHORIZATION, COOKIE, HOST, HeaderMap, HeaderName, HeaderValue,
    ORIGIN, REFERER, UPGRADE_INSECURE_REQUESTS, USER_AGENT,
};

// A name that is looked up as text is parsed again for every request.
pub static FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
static FETCH_DEST: HeaderName = HeaderName::from_static("sec-fetch-dest");
static FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");
static FETCH_USER: HeaderName = HeaderName::from_static("sec-fetch-user");
/// The standard header of a speculative request, and those of older browsers.
static PURPOSES: [HeaderName; 3] = [
    HeaderName::from_static("sec-purpose"),
    HeaderName::from_static("purpose"),
    HeaderName::from_static("x-moz"),
];

/// Values of `Sec-Fetch-Dest` for parts of a page.
const PAGE_ASSETS: [&str; 8] = [
    "audio", "font", "image", "manifest", "script", "style", "track", "video",
];

/// Returns the languages that a user's browser asks for.
pub fn accepted_languages(headers: &HeaderMap) -> &str {
    text(headers, &ACCEPT_LANGUAGE).unwrap_or_default()
}

/// Whether a page of another site made this request. Such a page must not press the buttons of the gate's own page.
pub fn is_cross_origin(headers: &HeaderMap) -> bool {
    if let Some(site) = headers.get(&FETCH_SITE) {
        return site != "same-origin" && site != "none";
    }
    let Some(origin) = headers.get(ORIGIN) else {
        return false;
    };
    let uri = |value: &HeaderValue| value.to_str().ok()?.parse::<Uri>().ok();
    let Some(origin) = uri(origin) else {
        return true;
    };
    // Another site's page can't set `X-Forwarded-Host`. Ports don't count, because proxies drop them.
    let hosts = [HOST.as_str(), "x-forwarded-host"].map(|name| headers.get(name).and_then(uri));
    let is_ours = |host: &Uri| match (host.host(), origin.host()) {
        (Some(host), Some(origin)) => host.eq_ignore_ascii_case(origin),
        _ => false,
    };
    !hosts.iter().flatten().any(is_ours)
}

/// Whether a browser asks for part of a page, such as an image. A cache may keep the answer, so that a cookie in it
/// would reach other users.
pub fn is_page_asset(headers: &HeaderMap) -> bool {
    let dest = headers.get(&FETCH_DEST);
    dest.is_some_and(|dest| PAGE_ASSETS.iter().any(|asset| dest == asset))
}

/// Whether another site submits a form. The browser may leave out the gate's cookie then, and a new
/// one would replace it. Browsers send `Origin` with a form, but not when a user follows a link.
pub fn is_cross_site_form(headers: &HeaderMap) -> bool {
    is_cross_site(headers) && headers.contains_key(ORIGIN)
}

/// Whether a page of another site made this request. Over plain HTTP, only `Origin` tells.
pub fn is_cross_site(headers: &HeaderMap) -> bool {
    match headers.get(&FETCH_SITE) {
        Some(site) => site == "cross-site",
        None => is_cross_origin(headers),
    }
}

/// Whether the browser says that one of the portal's own pages made this request.
pub fn is_same_origin(headers: &HeaderMap) -> bool {
    match headers.get(&FETCH_SITE) {
        Some(site) => site == "same-origin",
        None => headers.contains_key(ORIGIN) && !is_cross_origin(headers),
    }
}

/// Whether a page asks for something without any credentials, such as a manifest or a preflight.
pub fn is_anonymous_part(headers: &HeaderMap) -> bool {
    let is_part = match text(headers, &FETCH_DEST) {
        Some(dest) => !matches!(dest, "document" | "frame" | "iframe"),
        None => headers.contains_key(ORIGIN) || headers.contains_key(REFERER),
    };
    is_part && !headers.contains_key(COOKIE) && !headers.contains_key(AUTHORIZATION)
}

/// Whether a browser opens a page, and not a script or part of a page.
pub fn is_navigation(headers: &HeaderMap) -> bool {
    match text(headers, &FETCH_MODE) {
        Some(mode) => mode.contains("navigate"),
        None => text(headers, &ACCEPT).is_some_and(|types| types.contains("text/html")),
    }
}

/// Whether a browser will show the answer. Over plain HTTP, a script that asks for HTML differs
/// only by the second header.
pub fn opens_document(headers: &HeaderMap) -> bool {
    match headers.get(&FETCH_DEST) {
        Some(dest) => dest == "document",
        None => headers.contains_key(UPGRADE_INSECURE_REQUESTS),
    }
}

/// Whether the client is a browser. Over plain HTTP only its name tells, and robots say there that
/// they are "compatible".
pub fn is_browser(headers: &HeaderMap) -> bool {
    let is_browsers = |name: &str| name.starts_with("Mozilla/") && !name.contains("compatible");
    headers.contains_key(&FETCH_SITE)
        || headers.get(&FETCH_MODE).is_some_and(|it| it == "navigate")
        || text(headers, &USER_AGENT).is_some_and(is_browsers)
}

/// Whether Microsoft Office tries a link. It opens the browser only if it gets a page.
pub fn is_office(headers: &HeaderMap) -> bool {
    let marks = [
        "Microsoft Office",
        "ms-office",
        "MSOffice",
        " Word/",
        " Excel/",
        " PowerPoint/",
    ];
    // Outlook fetches calendars and feeds, and would take that page for one.
    let tries_links =
        |name: &str| marks.iter().any(|it| name.contains(it)) && !name.contains("Outlook");
    text(headers, &USER_AGENT).is_some_and(tries_links) && !headers.contains_key(&FETCH_SITE)
}

/// Whether the user has typed an address or chosen a bookmark, and follows no link.
pub fn is_typed(headers: &HeaderMap) -> bool {
    match headers.get(&FETCH_SITE) {
        Some(site) => site == "none",
        None => !headers.contains_key(REFERER),
    }
}

/// Whether a page loads a frame by itself, and not because its user has followed a link in it.
pub fn is_embedded(headers: &HeaderMap) -> bool {
    let dest = headers.get(&FETCH_DEST);
    dest.is_some_and(|dest| dest != "document") && !headers.contains_key(&FETCH_USER)
}

/// Whether a browser fetches or renders something that its user may never ask for.
pub fn is_speculation(headers: &HeaderMap) -> bool {
    let mut purposes = PURPOSES.iter().filter_map(|name| headers.get(name));
    purposes.any(|purpose| purpose.as_bytes().starts_with(b"prefetch"))
}

/// Returns the value of a header, if it is ASCII.
pub fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// Whether the body is a form whose fields are written like a query.
pub fn is_form(headers: &HeaderMap) -> bool {
    const FORM: &str = "application/x-www-form-urlencoded";
    let kind = text(headers, &axum::http::header::CONTENT_TYPE).and_then(|it| it.split(';').next());
    kind.is_some_and(|it| it.trim().eq_ignore_ascii_case(FORM))
}

#[cfg(test)]
pub mod tests {
    use super::*;

    /// Headers with these names and values.
    pub fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let pairs = pairs
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        pairs.collect()
    }

    #[test]
    fn page_assets_and_forms_of_other_sites_get_no_cookie() {
        let skips_cookie =
            |pairs: &[_]| is_page_asset(&headers(pairs)) || is_cross_site_form(&headers(pairs));
        let (cross, origin) = (
            ("sec-fetch-site", "cross-site"),
            ("origin", "https://a.example"),
        );
        for dest in [
            "image", "style", "script", "font", "audio", "video", "track", "manifest",
        ] {
            assert!(skips_cookie(&[("sec-fetch-dest", dest)]), "{dest}");
        }
        for dest in ["document", "empty", "iframe", "websocket"] {
            assert!(!skips_cookie(&[("sec-fetch-dest", dest)]), "{dest}");
        }
        assert!(skips_cookie(&[cross, origin]));
        // A browser that follows a link from another site does send the cookie.
        assert!(!skips_cookie(&[cross]));
        assert!(!skips_cookie(&[("sec-fetch-site", "same-origin"), origin]));
    }

    #[test]
    fn requests_by_other_origins_are_recognized_by_sec_fetch_site_or_else_by_origin() {
        let host = ("host", "ent.example");
        let cross_origin = |pairs: &[_]| is_cross_origin(&headers(pairs));
        for site in ["cross-site", "same-site", "anything"] {
            assert!(cross_origin(&[
                host,
                ("sec-fetch-site", site),
                ("origin", "https://ent.example")
            ]));
        }
        for site in ["same-origin", "none"] {
            assert!(!cross_origin(&[host, ("sec-fetch-site", site)]));
        }
        for origin in [
            "https://evil.example",
            "https://ent.example.evil.example",
            "null",
            "ent.example/",
        ] {
            assert!(cross_origin(&[host, ("origin", origin)]), "{origin}");
        }
        for origin in ["https://ent.example", "https://ENT.example:8443"] {
            assert!(!cross_origin(&[host, ("origin", origin)]), "{origin}");
        }
        let inside = [
            ("host", "127.0.0.1:8080"),
            ("x-forwarded-host", "ent.example"),
        ];
        assert!(!cross_origin(&[
            inside[0],
            inside[1],
            ("origin", "https://ent.example")
        ]));
        assert!(!cross_origin(&[host]));
    }

    #[test]
    fn sec_fetch_mode_decides_what_is_a_navigation_and_accept_if_it_is_missing() {
        let html = ("accept", "text/html,*/*;q=0.8");
        assert!(is_navigation(&headers(&[html])));
        assert!(is_navigation(&headers(&[("sec-fetch-mode", "navigate")])));
        assert!(!is_navigation(&headers(&[
            html,
            ("sec-fetch-mode", "cors")
        ])));
        assert!(!is_navigation(&headers(&[("accept", "application/json")])));
        assert!(!is_navigation(&HeaderMap::new()));
    }
}
