//! Reads TOML files. Each error names the line, the field, the value given and what was expected.
//!
//! `toml` parses the file and keeps each value's place. serde's derived readers would not do, even
//! with `serde_path_to_error`: they call a region by its position and a range by its type, and have
//! no place for notes on how a value was read. `toml-span` has a table like ours, but no dates.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;

use input::{echo, name, number};
use quota::Refusal;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::failure::Failure;

const MAX_FILE_BYTES: u64 = 16 << 20;

/// Reads the file at `path`, or stdin if it is `-`, and parses it. Without a path, parses an empty text.
pub fn load<T>(
    path: Option<&str>,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<T, Failure> {
    let read = |file: &mut dyn std::io::Read| text_file::bytes(file, MAX_FILE_BYTES);
    let (name, bytes) = match path {
        None => ("configuration", Ok(Vec::new())),
        Some("-") => ("stdin", read(&mut std::io::stdin().lock())),
        Some(path) => (path, File::open(path).and_then(|mut file| read(&mut file))),
    };
    let text = bytes.and_then(|bytes| text_file::decode(&bytes));
    let text = text.map_err(|error| Failure::usage(format!("can't read {name}: {error}")))?;
    parse(&text).map_err(|why| Failure::usage(format!("{name}: {why}")))
}

/// Returns the folder that the names in a file are relative to; for stdin, the current one.
pub fn folder(path: &str) -> &Path {
    Path::new(path).parent().unwrap_or(Path::new(""))
}

/// Returns a whole number, also one in quotes such as `"1 000"`.
pub fn whole(value: &DeValue<'_>) -> Option<u64> {
    match value {
        DeValue::Integer(int) => u64::from_str_radix(int.as_str(), int.radix()).ok(),
        DeValue::String(text) => number::whole(text),
        _ => None,
    }
}

/// A TOML table. Take its fields one by one, then call [`TomlTable::finish`], which refuses unknown fields.
#[derive(Debug)]
pub struct TomlTable<'i> {
    /// The whole file, to find line numbers.
    text: &'i str,
    /// Name in errors, such as `region "normandie"`; empty for the top of the file.
    name: String,
    table: DeTable<'i>,
    known: Vec<&'static str>,
    /// How values were read that have another reading. All tables of a file share them.
    notes: Rc<RefCell<Vec<String>>>,
}

impl<'i> TomlTable<'i> {
    /// Parses a whole file.
    ///
    /// # Errors
    /// Where the text is not TOML.
    pub fn parse(text: &'i str) -> Result<Self, String> {
        Ok(Self {
            text,
            name: String::new(),
            table: input::toml::parse(text)?.into_inner(),
            known: Vec::new(),
            notes: Rc::default(),
        })
    }

    /// Notes how a field was read.
    pub(crate) fn note(&self, field: &str, reading: &str) {
        let note = format!("{}: {reading}", self.path(field));
        self.note_on_file(note);
    }

    /// Notes something that concerns no single table.
    pub(crate) fn note_on_file(&self, note: String) {
        self.notes.borrow_mut().push(note);
    }

    /// Takes the notes of the whole file.
    pub(crate) fn take_notes(&self) -> Vec<String> {
        let mut notes = self.notes.take();
        let mut seen = HashSet::new();
        notes.retain(|note| seen.insert(note.clone()));
        notes
    }

    /// Sets the table's name in errors.
    pub fn set_name(&mut self, name: String) {
        self.name = name;
    }

    /// Returns the error for a field with a wrong value.
    pub fn invalid(&self, field: &str, given: &str, expected: &str) -> String {
        format!("{}: {given} given, expected {expected}", self.path(field))
    }

    /// Returns the error for values of this table that the rules refuse.
    pub fn refused(&self, refusal: &Refusal) -> String {
        match in_fields(refusal) {
            Some((field, value, expected)) => {
                self.invalid(&field.replace('.', ": "), &value, &expected)
            }
            None => refusal.to_string(),
        }
    }

    /// Returns the error for a field that must be set.
    pub(crate) fn missing(&self, field: &str, expected: &str) -> String {
        let error = self.invalid(field, "nothing", expected);
        let mut keys = self.table.keys();
        match keys.find(|key| !name::suggestion(key.get_ref(), [field]).is_empty()) {
            Some(key) => {
                let (line, key) = (self.line(key.span().start), echo::value(key.get_ref()));
                format!("{error}; line {line} has {key}, did you mean {field}?")
            }
            None => error,
        }
    }

    /// Returns the error for a second `what` of the same name.
    pub(crate) fn duplicate(&self, name: &str, what: &str) -> String {
        let path = self.path("name");
        format!("{path}: {name:?} given twice, expected a different name for each {what}")
    }

    fn invalid_value(&self, field: &str, value: &Spanned<DeValue<'_>>, expected: &str) -> String {
        let given = match value.get_ref() {
            DeValue::Table(_) => "a table".to_owned(),
            DeValue::Array(_) => "an array".to_owned(),
            _ => echo::value(&self.text[value.span()]),
        };
        let line = self.line(value.span().start);
        format!("line {line}: {}", self.invalid(field, &given, expected))
    }

    /// Returns the name of a field in errors.
    pub(crate) fn path(&self, field: &str) -> String {
        if self.name.is_empty() {
            field.to_owned()
        } else {
            format!("{}: {field}", self.name)
        }
    }

    fn line(&self, offset: usize) -> usize {
        1 + self.text[..offset].matches('\n').count()
    }

    fn take(&mut self, field: &'static str) -> Option<Spanned<DeValue<'i>>> {
        self.known.push(field);
        self.table.remove(field)
    }

    /// Takes a field and converts it. `expected` says what it may be.
    fn value<T>(
        &mut self,
        field: &'static str,
        expected: &str,
        convert: impl FnOnce(&mut Spanned<DeValue<'i>>) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let value = self.take(field);
        let convert =
            |mut it| convert(&mut it).ok_or_else(|| self.invalid_value(field, &it, expected));
        value.map(convert).transpose()
    }

    /// Whether a field is there, and has not been taken.
    pub fn has(&self, field: &str) -> bool {
        self.table.contains_key(field)
    }

    /// Whether a field is there, and has a text.
    pub(crate) fn has_text(&self, field: &str) -> bool {
        self.table
            .get(field)
            .is_some_and(|it| it.get_ref().is_str())
    }

    /// Takes a flag that only the files of earlier releases have. No error suggests it.
    pub(crate) fn former_flag(&mut self, field: &'static str) -> Result<bool, String> {
        self.flag(field).inspect(|_| _ = self.known.pop())
    }

    /// Takes such a number, which has no effect.
    pub(crate) fn former_number(&mut self, field: &'static str) -> Result<(), String> {
        self.number(field, 0..=u64::MAX)
            .map(|_| _ = self.known.pop())
    }

    /// Takes a whole number in `range`.
    pub fn number(
        &mut self,
        field: &'static str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, String> {
        let given = self.table.get(field).map_or("", |it| &self.text[it.span()]);
        let cure = number::cure(given.trim_matches(['"', '\'']));
        self.value(field, &(number_in(&range) + &cure), |value| {
            whole(value.get_ref()).filter(|number| range.contains(number))
        })
    }

    /// Takes a whole number in `range` that must be set.
    pub fn required_number(
        &mut self,
        field: &'static str,
        range: RangeInclusive<u64>,
    ) -> Result<u64, String> {
        let expected = number_in(&range);
        self.number(field, range)?
            .ok_or_else(|| self.missing(field, &expected))
    }

    /// Takes the name of a pool, region, holder, class or calendar entry, which must be set.
    pub fn required_name(&mut self) -> Result<String, String> {
        let most = quota::limits::MAX_NAME_BYTES;
        let expected = format!("1 to {most} bytes of printable text");
        let is_valid = |name: &&str| !name.is_empty() && is_printable(name, most);
        let name = self.value("name", &expected, |value| {
            value.get_ref().as_str().filter(is_valid).map(str::to_owned)
        })?;
        name.ok_or_else(|| self.missing("name", &expected))
    }

    /// Takes a text of at most `max_bytes`, without control characters.
    pub(crate) fn text(
        &mut self,
        field: &'static str,
        max_bytes: usize,
    ) -> Result<Option<String>, String> {
        let expected = format!("text of at most {max_bytes} bytes");
        self.parsed(field, &expected, |text| {
            is_printable(text, max_bytes).then(|| text.to_owned())
        })
    }

    /// Takes a list of at most `max` texts of 1 to `max_bytes` bytes; an empty one is the default.
    pub(crate) fn texts(
        &mut self,
        field: &'static str,
        max: usize,
        max_bytes: usize,
    ) -> Result<Vec<String>, String> {
        let expected = format!("a list of 1 to {max} names, each 1 to {max_bytes} bytes");
        let fits = |it: &&str| (1..=max_bytes).contains(&it.len());
        let texts = self.value(field, &expected, |value| {
            let texts = texts_of(value.get_ref()).filter(|it| (1..=max).contains(&it.len()))?;
            (texts.iter().all(fits)).then(|| texts.into_iter().map(str::to_owned).collect())
        })?;
        Ok(texts.unwrap_or_default())
    }

    /// Takes a text and parses it. `expected` says what the text may be.
    pub(crate) fn parsed<T>(
        &mut self,
        field: &'static str,
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let file = self.text;
        self.value(field, expected, |value| parse(text_of(file, value)?))
    }

    /// Takes a text or a list of texts, and parses each.
    pub(crate) fn parsed_each<T>(
        &mut self,
        field: &'static str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<T>, String> {
        let value = self.take(field);
        let items = match value.as_ref().map(Spanned::get_ref) {
            Some(DeValue::Array(items)) => items.as_ref(),
            _ => value.as_slice(),
        };
        let parse = |item| {
            let parsed = text_of(self.text, item).and_then(&parse);
            parsed.ok_or_else(|| self.invalid_value(field, item, expected))
        };
        items.iter().map(parse).collect()
    }

    /// Like [`TomlTable::parsed`], but also takes a list of texts, and joins them by commas.
    pub(crate) fn parsed_list<T>(
        &mut self,
        field: &'static str,
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let file = self.text;
        self.value(field, expected, |value| match texts_of(value.get_ref()) {
            Some(texts) => parse(&texts.join(",")),
            None => parse(text_of(file, value)?),
        })
    }

    /// Takes one of the `known` names, in any spelling, and returns its position.
    pub(crate) fn one_of(
        &mut self,
        field: &'static str,
        expected: &str,
        known: &[&str],
    ) -> Result<Option<usize>, String> {
        let mut near = String::new();
        let found = self.parsed(field, expected, |given| {
            let meant = name::find(given, known.iter().copied());
            if meant.is_none() {
                near = name::suggestion(given, known.iter().copied());
            }
            known.iter().position(|name| Some(*name) == meant)
        });
        found.map_err(|error| error + &near)
    }

    /// Takes `true` or `false`; `false` is the default.
    pub(crate) fn flag(&mut self, field: &'static str) -> Result<bool, String> {
        let flag = self.value(field, "true or false", |it| it.get_ref().as_bool())?;
        Ok(flag.unwrap_or_default())
    }

    /// Takes a table, `[field]`.
    pub(crate) fn table(&mut self, field: &'static str) -> Result<Option<TomlTable<'i>>, String> {
        let expected = format!("a [{field}] table");
        let table = self.value(field, &expected, take_table)?;
        Ok(table.map(|table| self.child(field, table)))
    }

    /// Takes an array of tables, `[[field]]`. Errors call each by its number until [`TomlTable::set_name`].
    pub(crate) fn tables(
        &mut self,
        field: &'static str,
        max: usize,
    ) -> Result<Vec<TomlTable<'i>>, String> {
        let expected = format!("[[{field}]] tables, at most {max}");
        let tables = self.value(field, &expected, |value| match value.get_mut() {
            DeValue::Array(items) => items.iter_mut().map(take_table).collect(),
            _ => None,
        })?;
        let tables: Vec<DeTable<'i>> = tables.unwrap_or_default();
        if tables.len() > max {
            return Err(self.invalid(field, &tables.len().to_string(), &expected));
        }
        let child = |(table, number)| self.child(&format!("{field} {number}"), table);
        Ok(tables.into_iter().zip(1..).map(child).collect())
    }

    /// Takes an array of tables, each of which describes a `what` with a different name.
    pub fn named_tables<T>(
        &mut self,
        (field, max): (&'static str, usize),
        what: &str,
        take: impl Fn(&mut TomlTable<'i>) -> Result<T, String>,
        name: impl Fn(&T) -> &str,
    ) -> Result<Vec<T>, String> {
        let (mut names, mut spellings, mut all) = (HashSet::new(), HashMap::new(), Vec::new());
        for mut table in self.tables(field, max)? {
            let one = take(&mut table)?;
            if !names.insert(name(&one).to_owned()) {
                return Err(table.duplicate(name(&one), what));
            }
            // Stored names may differ only by case, so a file may have both.
            if let Some(other) = spellings.insert(name::key(name(&one)), name(&one).to_owned()) {
                table.note(
                    "name",
                    &format!("a second {what} beside {other:?}; did you mean it?"),
                );
            }
            table.finish()?;
            all.push(one);
        }
        Ok(all)
    }

    fn child(&self, name: &str, table: DeTable<'i>) -> Self {
        Self {
            text: self.text,
            name: self.path(name),
            table,
            known: Vec::new(),
            notes: Rc::clone(&self.notes),
        }
    }

    /// Refuses the first field that was not taken.
    pub fn finish(self) -> Result<(), String> {
        let Some((key, _)) = self.table.iter().next() else {
            return Ok(());
        };
        Err(format!(
            "line {}: {}: unknown field; expected one of {}{}",
            self.line(key.span().start),
            self.path(&echo::value(key.get_ref())),
            self.known.join(", "),
            name::suggestion(key.get_ref(), self.known.iter().copied())
        ))
    }

    /// Returns every value with its dotted key, such as `raft.heartbeat_ms`.
    pub fn flatten(self) -> Vec<(String, Spanned<DeValue<'i>>)> {
        let mut flat = Vec::new();
        flatten("", self.table, &mut flat);
        flat
    }
}

/// Returns the key that the rules refuse, its value, and what they expect.
pub fn in_fields(refusal: &Refusal) -> Option<(String, String, String)> {
    let (capacity, expected) = match refusal {
        Refusal::Invalid {
            field,
            value,
            expected,
        } => return Some((field.clone(), value.clone(), expected.clone())),
        Refusal::NominalsOverCapacity {
            nominals, capacity, ..
        } => (
            capacity,
            format!("at least {nominals}, the sum of its regions' nominals"),
        ),
        Refusal::ReservesOverCapacity {
            nominals,
            reserves,
            capacity,
            ..
        } => {
            let all = nominals.saturating_add(*reserves);
            let of = format!("its regions' nominals ({nominals}) and reserves ({reserves})");
            (capacity, format!("at least {all}, the sum of {of}"))
        }
        _ => return None,
    };
    Some(("capacity".into(), capacity.to_string(), expected))
}

/// Returns a text, or a date or time as the file has it: TOML has those without quotes too.
fn text_of<'a>(file: &'a str, value: &'a Spanned<DeValue<'_>>) -> Option<&'a str> {
    match value.get_ref() {
        DeValue::Datetime(_) => file.get(value.span()),
        other => other.as_str(),
    }
}

/// Returns the items of an array, if all are texts.
fn texts_of<'a>(value: &'a DeValue<'_>) -> Option<Vec<&'a str>> {
    let items = value.as_array()?.iter();
    items.map(|it| it.get_ref().as_str()).collect()
}

fn take_table<'i>(value: &mut Spanned<DeValue<'i>>) -> Option<DeTable<'i>> {
    match value.get_mut() {
        DeValue::Table(table) => Some(std::mem::take(table)),
        _ => None,
    }
}

fn is_printable(text: &str, max_bytes: usize) -> bool {
    text.len() <= max_bytes && !text.contains(char::is_control)
}

fn number_in(range: &RangeInclusive<u64>) -> String {
    format!("a whole number, {} to {}", range.start(), range.end())
}

fn flatten<'i>(prefix: &str, table: DeTable<'i>, into: &mut Vec<(String, Spanned<DeValue<'i>>)>) {
    for (key, value) in table {
        let path = match prefix {
            "" => key.get_ref().to_string(),
            prefix => format!("{prefix}.{}", key.get_ref()),
        };
        let span = value.span();
        match value.into_inner() {
            DeValue::Table(table) => flatten(&path, table, into),
            other => into.push((path, Spanned::new(span, other))),
        }
    }
}
