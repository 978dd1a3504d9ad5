//! A whole budget file.

use std::path::Path;

use quota::Budget;
use quota::limits::{MAX_ACCESS, MAX_EDITS, MAX_POOLS};

use super::{access, pool};
use crate::failure::Failure;
use crate::terminal::note;
use crate::toml_file::{self, TomlTable};

/// Reads the file at `path`, or stdin if it is `-`. Prints how it has read doubtful values.
pub fn read(path: &str) -> Result<Budget, Failure> {
    load(path, usize::MAX)
}

/// Like [`read`], but leaves it to the cluster to fit more bookings than one request can have.
/// Fitting them takes seconds, and the request is likely to be refused for its size.
pub fn read_to_apply(path: &str) -> Result<Budget, Failure> {
    load(path, MAX_EDITS)
}

fn load(path: &str, most_fitted: usize) -> Result<Budget, Failure> {
    let parse = |text: &str| take(text, Some(toml_file::folder(path)), most_fitted);
    let (budget, notes) = toml_file::load(Some(path), parse)?;
    notes.iter().for_each(|it| note(it));
    Ok(budget)
}

/// Parses the text of a file that names no other file.
///
/// # Errors
/// The first field that is wrong.
pub fn parse(text: &str) -> Result<Budget, String> {
    Ok(parse_in(text, None)?.0)
}

/// Parses the text of a file, and reads the files that it names in `folder`. Returns it with notes
/// on the values that have another reading.
///
/// # Errors
/// The first field that is wrong.
pub fn parse_in(text: &str, folder: Option<&Path>) -> Result<(Budget, Vec<String>), String> {
    take(text, folder, usize::MAX)
}

fn take(
    text: &str,
    folder: Option<&Path>,
    most_fitted: usize,
) -> Result<(Budget, Vec<String>), String> {
    let pool = |table: &mut TomlTable<'_>| pool::take(table, folder, most_fitted);
    let mut file = TomlTable::parse(text)?;
    let pools = file.named_tables(("pool", MAX_POOLS), "pool", pool, |it| &it.name)?;
    let access = file.named_tables(("access", MAX_ACCESS), "caller", access::take, |it| {
        &it.name
    })?;
    file.former_flag("keep_overrides")?;
    let notes = file.take_notes();
    file.finish()?;
    Ok((Budget { pools, access }, notes))
}
