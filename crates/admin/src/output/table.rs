//! Plain tables without borders.

use std::io::IsTerminal as _;

use comfy_table::{Attribute, Cell, CellAlignment, ContentArrangement, Table, presets};

use super::thousands;

/// Whether colours are on: the environment variable `NO_COLOR` turns them off.
pub fn colours_allowed() -> bool {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// Returns an empty table with these column headings. A heading that starts with `>` aligns its column right.
pub fn table(headings: &[&str]) -> Table {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Disabled);
    if !(colours_allowed() && std::io::stdout().is_terminal()) {
        table.force_no_tty();
    }
    table.set_header(
        headings
            .iter()
            .map(|name| Cell::new(name.trim_start_matches('>')).add_attribute(Attribute::Bold)),
    );
    for (column, name) in table.column_iter_mut().zip(headings) {
        column.set_padding((0, 2));
        if name.starts_with('>') {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}

/// Returns the cells of a row: names first, then numbers.
pub fn row<'a>(
    names: impl IntoIterator<Item = &'a str>,
    numbers: impl IntoIterator<Item = u64>,
) -> Vec<String> {
    let names = names.into_iter().map(str::to_owned);
    names.chain(numbers.into_iter().map(thousands)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_plain_text_with_numbers_on_the_right() {
        let mut table = table(&["region", ">held"]);
        table.add_row(["normandie", "7"]);
        table.add_row(["corse", "1,200"]);
        assert_eq!(
            table.trim_fmt(),
            "region      held\nnormandie      7\ncorse      1,200"
        );
    }
}
