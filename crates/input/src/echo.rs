//! Makes input safe to repeat in a message: short, and unable to command a terminal.

use std::borrow::Cow;

/// Most characters of a value.
const MAX_VALUE_CHARS: usize = 140;
/// Most characters in one line of a message.
const MAX_LINE_CHARS: usize = 1_000;
/// Most lines of a message.
const MAX_LINES: usize = 20;

/// Returns the beginning of a value, on one line.
pub fn value(text: &str) -> String {
    escaped(text, MAX_VALUE_CHARS)
}

/// Returns a whole message with its line breaks.
pub fn message(text: &str) -> String {
    let lines = text.split('\n').take(MAX_LINES);
    let lines: Vec<String> = lines.map(|line| escaped(line, MAX_LINE_CHARS)).collect();
    lines.join("\n")
}

/// Escapes the characters that change the direction of text. Strings of JSON keep their value.
pub fn in_order(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || !text.contains(reorders) {
        return text.into();
    }
    let escape = |c: char| match reorders(c) {
        true => format!("\\u{:04x}", u32::from(c)),
        false => c.into(),
    };
    text.chars().map(escape).collect()
}

/// Whether a character is a bidirectional control, or Unicode's separator of lines or paragraphs.
pub fn reorders(c: char) -> bool {
    matches!(u32::from(c), 0x61c | 0x200e | 0x200f | 0x2028..=0x202e | 0x2066..=0x2069)
}

/// Escapes control characters. Of a long text it keeps both ends, which have the field and cure.
fn escaped(text: &str, max_chars: usize) -> String {
    let (count, half) = (text.chars().count(), max_chars / 2);
    let mut shown = String::new();
    for (at, c) in text.chars().enumerate() {
        if count > max_chars && (half..count - half).contains(&at) {
            shown.extend((at == half).then_some('…'));
        } else if c.is_control() || reorders(c) {
            shown.extend(c.escape_default());
        } else {
            shown.push(c);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_long_texts_lose_their_middle() {
        assert_eq!(
            value("é\x1b[2J\n\u{9b}\u{202e}"),
            r"é\u{1b}[2J\n\u{9b}\u{202e}"
        );
        assert_eq!(message("a\r\nb"), "a\\r\nb");
        let long = message(&format!(
            "name: {} given, expected less",
            "x".repeat(1 << 20)
        ));
        assert_eq!(long.chars().count(), MAX_LINE_CHARS + 1);
        assert!(long.starts_with("name: ") && long.ends_with("expected less"));
    }
}
