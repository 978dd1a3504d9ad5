//! Users' text in the cell of a spreadsheet.

/// Beginnings of the months' names.
const MONTHS: &str = "jan fev feb mar avr apr mai may jui jun jul aou aug sep oct nov dec";

/// Puts an apostrophe before a name that a spreadsheet would take for a formula, number or date.
pub fn as_text(name: &str) -> String {
    let has_digit = name.contains(|it: char| it.is_ascii_digit());
    let is_date = |plain: String| MONTHS.split(' ').any(|it| plain.starts_with(it));
    let is_value = name.starts_with(|it: char| !it.is_alphabetic())
        || ["true", "false", "vrai", "faux"]
            .iter()
            .any(|it| name.eq_ignore_ascii_case(it))
        || has_digit
            .then(|| input::name::plain(name))
            .is_some_and(is_date);
    marked(name, is_value)
}

/// Puts an apostrophe only before a formula. For a cell that came from the reader's own spreadsheet.
pub fn no_formula(cell: &str) -> String {
    marked(cell, begins_formula(cell))
}

fn begins_formula(text: &str) -> bool {
    text.trim_start_matches([' ', '"'])
        .starts_with(['=', '+', '-', '@'])
}

fn marked(name: &str, is_marked: bool) -> String {
    let mut text = String::from(if is_marked { "'" } else { "" });
    // A spreadsheet of the other language begins a new cell after its own separator.
    for (nth, part) in name.split_inclusive([',', ';']).enumerate() {
        if nth > 0 && begins_formula(part) {
            text.push('\'');
        }
        text += part;
    }
    text
}
