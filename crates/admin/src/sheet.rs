//! A table as a spreadsheet saves it in CSV.

use csv::{ReaderBuilder, StringRecord, Trim};
use input::echo;

/// A title, notes or `sep=;` may stand above the headings.
const MAX_LINES_ABOVE: usize = 20;

#[derive(Debug)]
pub struct Sheet {
    pub delimiter: u8,
    pub headings: StringRecord,
    /// The rows below the headings, without empty ones.
    pub records: Vec<StringRecord>,
}

impl Sheet {
    /// Finds the separator and the headings: the first row in which `columns` finds its columns.
    pub fn find<C>(
        text: &str,
        columns: impl Fn(&StringRecord) -> Option<C>,
    ) -> Result<Option<(Self, C)>, String> {
        // The reader counts lines only by their last character.
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        // Each of several joined files can begin with a byte order mark.
        let text = text.replace('\u{feff}', "");
        for delimiter in *b";,\t|" {
            let mut reader = ReaderBuilder::new();
            reader.delimiter(delimiter).has_headers(false);
            reader.flexible(true).trim(Trim::All);
            let mut rest = reader.from_reader(text.as_bytes()).into_records();
            let mut above = rest.by_ref().take(MAX_LINES_ABOVE + 1).flatten();
            let Some((columns, headings)) = above.find_map(|it| Some((columns(&it)?, it))) else {
                continue;
            };
            let records = rest.collect::<Result<Vec<_>, _>>();
            let mut records = records.map_err(|error| echo::value(&error.to_string()))?;
            // Files that were joined have the headings twice.
            records.retain(|it| *it != headings && it.iter().any(|cell| !cell.is_empty()));
            let sheet = Self {
                delimiter,
                headings,
                records,
            };
            return Ok(Some((sheet, columns)));
        }
        Ok(None)
    }
}
