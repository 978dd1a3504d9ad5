//! Numbers: `1000000`, `1 000 000`, `1,000,000` and `1_000_000`.

use crate::name::plain;

/// Parses a whole number. A separator counts only before groups of three digits.
///
/// `1,500` is 1500, as Préau prints it. `1.500` is refused: see [`cure`].
pub fn whole(text: &str) -> Option<u64> {
    let text = plain(text);
    let text = text.strip_prefix('+').unwrap_or(&text);
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let separator = text.chars().find(|c| !c.is_ascii_digit()).unwrap_or('_');
    let groups: Vec<&str> = text.split(separator).collect();
    let (first, others) = groups.split_first()?;
    let in_thousands =
        first.len() <= 3 && !first.starts_with('0') && others.iter().all(|it| it.len() == 3);
    let is_clear = match separator {
        '_' => true,
        ' ' | ',' | '\'' => in_thousands,
        '.' => in_thousands && others.len() > 1,
        _ => false,
    };
    let is_number = is_clear && groups.iter().all(|group| is_digits(group));
    groups.concat().parse().ok().filter(|_| is_number)
}

/// Parses a number with a decimal point or a decimal comma. `1,500` is refused as ambiguous.
pub fn decimal(text: &str) -> Option<f64> {
    let text = plain(text);
    match text.contains(',') && whole(&text).is_some() {
        true => None,
        false => text.replace(',', ".").parse().ok(),
    }
}

/// Splits a list such as `a=1,000, b=2` at the commas that are not inside a number.
pub fn split_list(text: &str) -> Vec<&str> {
    let (mut items, mut start) = (Vec::new(), 0);
    for (at, _) in text.match_indices(',') {
        let next = text[at + 1..].split(',').next().unwrap_or_default();
        if next.len() != 3 || !next.bytes().all(|b| b.is_ascii_digit()) {
            items.push(text[start..at].trim());
            start = at + 1;
        }
    }
    items.push(text[start..].trim());
    items
}

/// Returns `; …` with the cure for a text that [`whole`] refuses, or nothing if it is no number.
pub fn cure(text: &str) -> String {
    let thousands = whole(&text.replace('.', ",")).filter(|_| whole(text).is_none());
    let fraction = decimal(text).filter(|_| text.contains(['.', ',']));
    match (thousands, fraction) {
        (Some(number), _) => {
            let number = for_toml(number);
            format!("; a dot can mean decimals or thousands: write {number} for thousands")
        }
        (None, Some(_)) => "; write it without decimals".into(),
        (None, None) => String::new(),
    }
}

/// Formats a number as both TOML and flags take it: `1_000_000`.
pub fn for_toml(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{}_{:03}", for_toml(number / 1_000), number % 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_may_have_any_usual_separator() {
        for separator in ["", " ", "\u{a0}", "\u{202f}", ",", ".", "_", "'", "’"] {
            let text = format!(" 1{separator}200{separator}000 ");
            assert_eq!(whole(&text), Some(1_200_000), "{text}");
        }
        assert_eq!(whole("1,500"), Some(1_500));
        assert_eq!(whole("+007"), Some(7));
        assert_eq!(whole(&for_toml(u64::MAX)), Some(u64::MAX));
    }

    #[test]
    fn decimals_and_uneven_groups_are_no_whole_numbers() {
        for text in "|-1|1,5|0,500|1.500|12 34|1,000 000|1000,000|1e3|1k|,100|1_".split('|') {
            assert_eq!(whole(text), None, "{text}");
        }
        assert_eq!(whole("18446744073709551616"), None);
        assert!(cure("1.500").ends_with("write 1_500 for thousands"));
        assert_eq!(cure("1,5"), "; write it without decimals");
        assert_eq!(cure("many"), "");
    }

    #[test]
    fn a_list_keeps_the_commas_of_its_numbers() {
        assert_eq!(
            split_list("a=1,000,000, b=2,974=5"),
            ["a=1,000,000", "b=2", "974=5"]
        );
    }

    #[test]
    fn a_decimal_comma_counts_unless_it_could_mark_thousands() {
        assert_eq!(decimal("0,001"), Some(0.001));
        assert_eq!(decimal(" 1.5"), Some(1.5));
        assert_eq!(decimal("1,500"), None);
    }
}
