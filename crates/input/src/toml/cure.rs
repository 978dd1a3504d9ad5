//! Cures for the usual slips in a line of TOML.

use crate::name::plain;
use crate::{echo, number};

/// Returns the cure for a line that is not TOML.
pub fn of_syntax(line: &str) -> Option<String> {
    let code = without_texts(line);
    let value = code.split_once('=').map(|(_, value)| value.trim());
    let is_hidden = |c: &char| !c.is_ascii() && plain(&c.to_string()).is_empty();
    let hidden = code.chars().find(is_hidden);
    if let Some(cure) = value.and_then(literal) {
        return Some(cure);
    }
    Some(if line.contains('\r') {
        "save the file with the line endings of Unix or Windows (LF or CRLF)".into()
    } else if code.contains(['“', '”', '„', '«', '»', '‘']) {
        "replace the typographic quotes with straight quotes: \"…\"".into()
    } else if let Some(c) = hidden {
        let what = match c.is_whitespace() {
            true => "a no-break space or another special space",
            false => "an invisible character",
        };
        let code = u32::from(c);
        format!("this line has {what} (U+{code:04X}); replace it with a plain space")
    } else if code.trim_start().starts_with([';', '/']) {
        "begin a comment with #".into()
    } else if code.starts_with("```") {
        "remove the lines with ```, which belong to the page that you copied from".into()
    } else if code.split('=').next().is_some_and(|key| key.contains(':')) {
        "write each setting as key = value".into()
    } else if value?.starts_with('"') && line.contains('\\') {
        "put a text with backslashes in single quotes: '…'".into()
    } else if value?.starts_with("''") && value? != "''" {
        "put a text with an apostrophe in double quotes: \"…\"".into()
    } else {
        let is_bare = |value: &&str| {
            let is_toml = toml::de::DeValue::parse(value).is_ok();
            !value.is_empty() && !value.contains(['"', '[', '{']) && !is_toml
        };
        let bare = echo::value(value.filter(is_bare)?);
        format!("a text needs quotes: write \"{bare}\"")
    })
}

/// Returns the cure for a line whose value doesn't fit the setting, by serde's `message`.
pub fn of_type(line: &str, message: &str) -> Option<String> {
    if let Some(given) = message.strip_prefix("invalid type: string \"") {
        let given = given.split('"').next()?;
        let bare = typed(given).filter(|_| !message.ends_with("a sequence"))?;
        return Some(format!("this value stands without quotes: write {bare}"));
    }
    let value = line.split('#').next()?.split_once('=')?.1.trim();
    let cure = number::cure(value);
    let cure = cure.strip_prefix("; ")?.to_owned();
    message.contains("floating point").then_some(cure)
}

/// Returns the cure for a number or a flag that TOML writes in another way.
fn literal(value: &str) -> Option<String> {
    if value.len() > 64 || toml::de::DeValue::parse(value).is_ok() {
        return None;
    }
    Some(format!(
        "TOML has its own form for this: write {}",
        typed(value)?
    ))
}

/// Returns a number or a flag as TOML writes it.
fn typed(value: &str) -> Option<String> {
    match plain(value).as_str() {
        "true" | "yes" | "on" | "vrai" | "oui" => Some("true".into()),
        "false" | "no" | "off" | "faux" | "non" => Some("false".into()),
        _ => {
            let decimal = number::decimal(value).filter(|it| it.is_finite());
            let whole = number::whole(value).map(number::for_toml);
            whole.or(decimal.map(|decimal| format!("{decimal:?}")))
        }
    }
}

/// Returns a line without its comment, and with nothing between its quotes.
fn without_texts(line: &str) -> String {
    let (mut code, mut quote) = (String::new(), None);
    for c in line.chars() {
        match (quote, c) {
            (None, '#') => break,
            // An apostrophe inside a word begins no text.
            (None, '\'') if code.ends_with(char::is_alphanumeric) => {}
            (None, '"' | '\'') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (Some(_), _) => continue,
            (None, _) => {}
        }
        code.push(c);
    }
    code
}
