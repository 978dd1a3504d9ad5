//! The page's style and script, and the policy by which browsers run nothing else.

use aws_lc_rs::digest::{SHA256, digest};
use axum::http::HeaderValue;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::config::Colour;

/// Colour of links and buttons in the style, and the one for dark screens. The operator's own replace them.
const COLOURS: [&str; 2] = ["#1a47bd", "#a9c3ff"];

/// Parts that every page contains.
#[derive(Debug)]
pub struct Assets {
    /// Style of the page.
    pub css: String,
    /// Script of the page.
    pub js: String,
    /// Script for browsers that have to work before they get a place.
    pub work_js: String,
    /// Script that keeps the fragment of the user's address.
    pub links_js: String,
    /// Script of the page for a portal that doesn't answer.
    pub outage_js: String,
    /// Script that posts the code in the link of a pass.
    pub pass_js: String,
    /// Script that turns the page's reloads off.
    pub refresh_js: String,
    /// Value of `Content-Security-Policy`.
    pub csp: HeaderValue,
}

impl Assets {
    /// Returns the parts, with the operator's colour for links and buttons.
    pub fn new(colour: Option<Colour>) -> Self {
        let mut css = minified(include_str!("page.css"));
        if let Some(colour) = colour {
            css = css
                .replace(COLOURS[0], &colour.to_string())
                .replace(COLOURS[1], &colour.on_dark().to_string());
        }
        let js = minified(include_str!("page.js"));
        let work_js = minified(include_str!("work.js"));
        let links_js = minified(include_str!("links.js"));
        let outage_js = minified(include_str!("outage.js"));
        let pass_js = minified(include_str!("pass.js"));
        let refresh_js = minified(include_str!("refresh.js"));
        // Forms may lead to any host with HTTPS: browsers apply `form-action` to all redirects that follow, and a portal
        // may redirect an admitted user to its login.
        let csp = format!(
            "default-src 'none'; style-src 'sha256-{}'; \
             script-src 'sha256-{}' 'sha256-{}' 'sha256-{}' 'sha256-{}' 'sha256-{}' 'sha256-{}'; \
             img-src data:; connect-src 'self'; \
             form-action 'self' https:; base-uri 'none'; frame-ancestors 'self'",
            STANDARD.encode(digest(&SHA256, css.as_bytes())),
            STANDARD.encode(digest(&SHA256, js.as_bytes())),
            STANDARD.encode(digest(&SHA256, work_js.as_bytes())),
            STANDARD.encode(digest(&SHA256, links_js.as_bytes())),
            STANDARD.encode(digest(&SHA256, outage_js.as_bytes())),
            STANDARD.encode(digest(&SHA256, pass_js.as_bytes())),
            STANDARD.encode(digest(&SHA256, refresh_js.as_bytes())),
        );
        // The policy is ASCII, so that this never fails.
        let csp = HeaderValue::from_str(&csp);
        let csp = csp.unwrap_or_else(|_| HeaderValue::from_static("default-src 'none'"));
        Self {
            css,
            js,
            work_js,
            links_js,
            outage_js,
            pass_js,
            refresh_js,
            csp,
        }
    }

    /// Adds origins to `frame-ancestors`, with which the policy ends.
    pub fn allow_frames(&mut self, origins: &[String]) {
        let origins = origins.iter().map(|origin| origin.trim_end_matches('/'));
        let parts: Vec<_> = self.csp.to_str().into_iter().chain(origins).collect();
        if let Ok(csp) = HeaderValue::from_str(&parts.join(" ")) {
            self.csp = csp;
        }
    }
}

/// Removes comments, indentation and most line breaks. Each comment must have a line of its own.
pub(super) fn minified(source: &str) -> String {
    let lines = source.lines().map(str::trim);
    let is_comment = |line: &str| line.starts_with("//") || line.starts_with("/*");
    let lines = lines.filter(|line| !line.is_empty() && !is_comment(line));
    let joint = |line: &str| {
        if line.ends_with([';', ',', '{', '}']) {
            ""
        } else {
            "\n"
        }
    };
    lines.flat_map(|line| [line, joint(line)]).collect()
}
