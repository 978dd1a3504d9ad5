//! Makes input safe to repeat in a message: short, and unable to command a terminal.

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

/// Escapes control characters. Of a long text it keeps both ends, which have the field and cure.
fn escaped(text: &str, max_chars: usize) -> String {
    let (count, half) = (text.chars().count(), max_chars / 2);
    let mut shown = String::new();
    for (at, c) in text.chars().enumerate() {
        let reorders = matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if count > max_chars && (half..count - half).contains(&at) {
            shown.extend((at == half).then_some('…'));
        } else if c.is_control() || reorders {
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
