//! Finds what a script asks for, where an application has one address for everything.

use std::borrow::Cow;

use super::Content;

/// Names of the parameter that chooses an application's function.
const NAMES: [&str; 5] = ["action", "do", "op", "cmd", "command"];
/// Functions that carry no work. "poll" is none of them, because it may be a vote.
const POLLS: [&str; 5] = ["refresh", "ping", "heartbeat", "keepalive", "checkrecent"];
const MAX_BYTES: usize = 32;

/// Returns the parameter or field that names a request's function, as a rule's `query`:
/// `_action=refresh`, or a form's only field if that is a switch, as in `ping=1`.
pub fn operation(uri: &str, content: Content<'_>) -> Option<String> {
    let query = uri.split_once('?').map_or("", |it| it.1);
    let is_plain = |text: &str| {
        let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"-._".contains(&it);
        (1..=MAX_BYTES).contains(&text.len()) && text.bytes().all(is_allowed)
    };
    let chooses = |it: &(Cow<'_, str>, _)| NAMES.iter().any(|name| is_word(&it.0, name));
    let mut pairs = form_urlencoded::parse(query.as_bytes()).chain(content.fields());
    let switch = || {
        let only = content
            .fields()
            .next()
            .filter(|_| content.fields().count() == 1);
        only.filter(|it| matches!(&*it.1, "1" | "true"))
    };
    let (name, value) = pairs.find(chooses).or_else(switch)?;
    (is_plain(&name) && is_plain(&value)).then(|| format!("{name}={value}"))
}

/// Whether a request calls itself a poll: by its operation, or else by the end of its path.
pub fn is_named_poll(uri: &str, operation: Option<&str>) -> bool {
    let path = uri.split('?').next().unwrap_or_default();
    let file = path.trim_end_matches('/').rsplit('/').next();
    let named = operation.or(file.and_then(|it| it.split('.').next()));
    let mut words = named.unwrap_or_default().split('=');
    words.any(|word| POLLS.iter().any(|it| is_word(word, it)))
}

/// Compares without case, dashes and underscores.
fn is_word(text: &str, word: &str) -> bool {
    let letters = text.bytes().filter(|it| !b"-_".contains(it));
    letters.map(|it| it.to_ascii_lowercase()).eq(word.bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polls_are_known_by_their_function_and_not_by_a_stray_word() {
        for (uri, form, named, is_poll) in [
            (
                "/?_task=mail&_action=refresh",
                "_remote=1",
                "_action=refresh",
                true,
            ),
            (
                "/?_task=mail&_action=send",
                "refresh=1",
                "_action=send",
                false,
            ),
            ("/", "ping=1", "ping=1", true),
            (
                "/ajax.php",
                "a=b&action=heartbeat",
                "action=heartbeat",
                true,
            ),
            ("/session/keep-alive.php?1", "", "", true),
            ("/ping/save?refresh=1", "answer=ping", "", false),
            ("/ping?do=save", "", "do=save", false),
            ("/?action=%22%1b", "", "", false),
        ] {
            let operation = operation(uri, Content::Form(form.as_bytes()));
            assert_eq!(operation.as_deref().unwrap_or_default(), named, "{uri}");
            assert_eq!(is_named_poll(uri, operation.as_deref()), is_poll, "{uri}");
        }
    }
}
