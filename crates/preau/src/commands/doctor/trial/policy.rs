//! Reads a Content-Security-Policy as a browser does, as far as `session.js` needs it.

use axum::http::Uri;

const SCRIPT: &str = "/preau/session.js";
const SCRIPT_DIRECTIVES: [&str; 3] = ["script-src-elem", "script-src", "default-src"];

/// Returns what must change, if a page has `session.js` and a policy keeps it from working.
pub fn blocks_session_script<'a>(
    headers: impl Iterator<Item = &'a str>,
    html: &'a str,
    url: &Uri,
) -> Option<&'static str> {
    let tags = || html.split('<').filter_map(|it| it.split('>').next());
    let at = tags().position(|it| it.contains(SCRIPT))?;
    let of_tag = |name| attribute(tags().nth(at)?, name);
    let nonce = of_tag("nonce").map(|it| format!("'nonce-{it}'"));
    let proofs = [nonce, of_tag("integrity").map(|it| format!("'{it}'"))];
    let is_policy = |it: &str| it.eq_ignore_ascii_case("content-security-policy");
    // A policy in the page applies only to the scripts after it.
    let in_page = tags().enumerate().filter_map(|(nth, tag)| {
        attribute(tag, "http-equiv").filter(|it| is_policy(it))?;
        Some((attribute(tag, "content")?, nth < at))
    });
    let in_headers = headers.flat_map(|it| it.split(',')).map(|it| (it, true));
    in_headers.chain(in_page).find_map(|(policy, is_before)| {
        let has_file = |all: &[&str], path| all.iter().any(|it| allows(it, url, path));
        let scripts = sources(policy, &SCRIPT_DIRECTIVES).filter(|_| is_before);
        let loads = scripts.is_none_or(|all| {
            proofs.iter().flatten().any(|it| all.contains(&it.as_str()))
                || !all.contains(&"'strict-dynamic'") && has_file(&all, SCRIPT)
        });
        let polls = sources(policy, &["connect-src", "default-src"])
            .is_none_or(|all| has_file(&all, "/preau/turn"));
        let runs = sources(policy, &["sandbox"]).is_none_or(|all| all.contains(&"allow-scripts"));
        [
            (
                loads,
                "script-src allow 'self', or the nonce of the script's tag",
            ),
            (polls, "connect-src allow 'self'"),
            (runs, "sandbox have allow-scripts"),
        ]
        .into_iter()
        .find_map(|(works, cure)| (!works).then_some(cure))
    })
}

/// Returns the values of the first of these directives that a policy has.
fn sources<'a>(policy: &'a str, names: &[&str]) -> Option<Vec<&'a str>> {
    names.iter().find_map(|name| {
        policy.split(';').find_map(|directive| {
            let mut words = directive.split_whitespace();
            words
                .next()?
                .eq_ignore_ascii_case(name)
                .then(|| words.collect())
        })
    })
}

/// Whether a source allows a path on the page's own host. In doubt it does: ports aren't compared.
fn allows(source: &str, page: &Uri, path: &str) -> bool {
    let source = source.to_ascii_lowercase();
    let host = page.host().unwrap_or_default().to_ascii_lowercase();
    let rest = source.split_once("://").map_or(&*source, |it| it.1);
    let (authority, folder) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let name = authority.split(':').next().unwrap_or_default();
    let is_host = name == host || name.strip_prefix('*').is_some_and(|it| host.ends_with(it));
    ["'self'", "http:"].contains(&&*source)
        || source == "https:" && page.scheme_str() == Some("https")
        || is_host && path.starts_with(folder)
}

fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    let rest = tag.split_once(&format!("{name}="))?.1;
    let quote = rest.chars().next().filter(|it| ['"', '\''].contains(it))?;
    rest.split(quote).nth(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TAG: &str = "<script src=\"/preau/session.js\" nonce=\"a\" defer></script>";

    fn blocked_by(policy: &str, html: &str) -> Option<&'static str> {
        let url = "https://mail.ent.example/".parse().unwrap();
        blocks_session_script([policy].into_iter(), html, &url)?
            .split(' ')
            .next()
    }

    #[test]
    fn session_script_must_load_run_and_poll() {
        for (policy, directive) in [
            ("frame-ancestors 'none'", None),
            ("default-src 'self'", None),
            ("default-src https:", None),
            ("default-src *", None),
            ("default-src https://*.ent.example:443/preau/", None),
            ("script-src 'nonce-a' 'strict-dynamic'", None),
            ("script-src 'none'; script-src-elem 'self'", None),
            (
                "script-src 'nonce-b' 'strict-dynamic' 'self'",
                Some("script-src"),
            ),
            (
                "script-src mail.ent.example/static/ cdn.example",
                Some("script-src"),
            ),
            ("img-src *, Default-Src 'unsafe-inline'", Some("script-src")),
            ("default-src 'none'; script-src 'self'", Some("connect-src")),
            ("sandbox allow-forms", Some("sandbox")),
        ] {
            assert_eq!(blocked_by(policy, TAG), directive, "{policy}");
        }
    }

    #[test]
    fn policy_may_be_in_the_page_and_matters_only_with_the_script() {
        let meta = "<meta http-equiv='Content-Security-Policy' content=\"script-src 'none'\">";
        assert_eq!(blocked_by("", &format!("{meta}{TAG}")), Some("script-src"));
        assert_eq!(blocked_by("", &format!("{TAG}{meta}")), None);
        assert_eq!(blocked_by("default-src 'none'", meta), None);
        let hashed = TAG.replace("nonce=\"a", "integrity=\"sha256-a");
        assert_eq!(blocked_by("script-src 'sha256-a'", &hashed), None);
    }
}
