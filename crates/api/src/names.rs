//! Names in messages, which every conversion needs.

use quota::Rules;

/// Returns the name of the class at this position in the rules.
pub(crate) fn class_name(rules: &Rules, class: u8) -> String {
    let class = rules.classes.get(usize::from(class));
    class.map(|class| class.name.clone()).unwrap_or_default()
}

/// Converts a text field of a message. An empty one counts as missing.
pub(crate) fn non_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}
