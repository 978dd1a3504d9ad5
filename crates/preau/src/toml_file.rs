//! Reads TOML files. Each error names the line, the field, the value given and what was expected.

use std::collections::HashSet;
use std::io::Read as _;
use std::ops::RangeInclusive;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::failure::Failure;
use crate::output::bytes;

const MAX_FILE_BYTES: u64 = 16 << 20;
/// Errors show at most this many characters of a value.
const MAX_SHOWN_CHARS: usize = 140;

/// Reads the file at `path`, or stdin if it is `-`, and parses it. Without a path, parses an empty text.
pub fn load<T>(
    path: Option<&str>,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<T, Failure> {
    let (name, text) = match path {
        None => ("configuration", String::new()),
        Some("-") => ("stdin", read("stdin", std::io::stdin().lock())?),
        Some(path) => {
            let file = std::fs::File::open(path).map_err(|e| cannot_read(path, &e))?;
            (path, read(path, file)?)
        }
    };
    parse(&text).map_err(|why| Failure::usage(format!("{name}: {why}")))
}

fn read(name: &str, file: impl std::io::Read) -> Result<String, Failure> {
    let mut text = String::new();
    file.take(MAX_FILE_BYTES + 1)
        .read_to_string(&mut text)
        .map_err(|e| cannot_read(name, &e))?;
    if text.len() as u64 > MAX_FILE_BYTES {
        let most = bytes(MAX_FILE_BYTES);
        return Err(Failure::usage(format!(
            "{name}: the file is too large, expected at most {most}"
        )));
    }
    Ok(text)
}

fn cannot_read(name: &str, error: &std::io::Error) -> Failure {
    Failure::usage(format!("can't read {name}: {error}"))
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
}

impl<'i> TomlTable<'i> {
    /// Parses a whole file.
    ///
    /// # Errors
    /// Where the text is not TOML.
    pub fn parse(text: &'i str) -> Result<Self, String> {
        let table = DeTable::parse(text).map_err(|e| e.to_string().trim_end().to_owned())?;
        Ok(Self::new(text, String::new(), table.into_inner()))
    }

    fn new(text: &'i str, name: String, table: DeTable<'i>) -> Self {
        Self {
            text,
            name,
            table,
            known: Vec::new(),
        }
    }

    /// Sets the table's name in errors.
    pub fn set_name(&mut self, name: String) {
        self.name = name;
    }

    /// Returns the error for a field with a wrong value.
    pub fn invalid(&self, field: &str, given: &str, expected: &str) -> String {
        format!("{}: {given} given, expected {expected}", self.path(field))
    }

    /// Returns the error for a field that must be set.
    pub fn missing(&self, field: &str, expected: &str) -> String {
        self.invalid(field, "nothing", expected)
    }

    /// Returns the error for a second `what` of the same name.
    pub fn duplicate(&self, name: &str, what: &str) -> String {
        let path = self.path("name");
        format!("{path}: {name:?} given twice, expected a different name for each {what}")
    }

    fn invalid_value(&self, field: &str, value: &Spanned<DeValue<'_>>, expected: &str) -> String {
        let source: String = self.text[value.span()]
            .chars()
            .take(MAX_SHOWN_CHARS)
            .collect();
        let given = match value.get_ref() {
            DeValue::Table(_) => "a table".to_owned(),
            DeValue::Array(_) => "an array".to_owned(),
            _ if source.len() < value.span().len() => format!("{source}…"),
            _ => source,
        };
        let line = self.line(value.span().start);
        format!("line {line}: {}", self.invalid(field, &given, expected))
    }

    fn path(&self, field: &str) -> String {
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

    /// Whether a field is there, and has not been taken.
    pub fn has(&self, field: &str) -> bool {
        self.table.contains_key(field)
    }

    /// Takes a whole number in `range`.
    pub fn number(
        &mut self,
        field: &'static str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, String> {
        let Some(value) = self.take(field) else {
            return Ok(None);
        };
        let number = match value.get_ref() {
            DeValue::Integer(int) => u64::from_str_radix(int.as_str(), int.radix()).ok(),
            _ => None,
        };
        match number.filter(|number| range.contains(number)) {
            Some(number) => Ok(Some(number)),
            None => Err(self.invalid_value(field, &value, &number_in(&range))),
        }
    }

    /// Takes a whole number in `range`, or a word that stands for a number.
    pub fn number_or(
        &mut self,
        field: &'static str,
        range: RangeInclusive<u64>,
        (word, number): (&str, u64),
    ) -> Result<Option<u64>, String> {
        match self.table.get(field).map(Spanned::get_ref) {
            Some(DeValue::String(_)) => {
                let expected = format!("{}, or {word:?}", number_in(&range));
                self.parsed(field, &expected, |text| (text == word).then_some(number))
            }
            _ => self.number(field, range),
        }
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
        let expected =
            format!("1 to {most} bytes of printable text without white space at either end");
        let Some(value) = self.take("name") else {
            return Err(self.missing("name", &expected));
        };
        match value.get_ref() {
            DeValue::String(name)
                if (1..=most).contains(&name.len())
                    && name.trim() == name
                    && !name.chars().any(char::is_control) =>
            {
                Ok(name.to_string())
            }
            _ => Err(self.invalid_value("name", &value, &expected)),
        }
    }

    /// Takes a text of at most `max_bytes`, without control characters.
    pub fn text(
        &mut self,
        field: &'static str,
        max_bytes: usize,
    ) -> Result<Option<String>, String> {
        let expected = format!("text of at most {max_bytes} bytes");
        self.parsed(field, &expected, |text| {
            let valid = text.len() <= max_bytes && !text.chars().any(char::is_control);
            valid.then(|| text.to_owned())
        })
    }

    /// Takes a list of at most `max` texts of 1 to `max_bytes` bytes; an empty one is the default.
    pub fn texts(
        &mut self,
        field: &'static str,
        max: usize,
        max_bytes: usize,
    ) -> Result<Vec<String>, String> {
        let Some(value) = self.take(field) else {
            return Ok(Vec::new());
        };
        let text = |value: &Spanned<DeValue<'_>>| match value.get_ref() {
            DeValue::String(text) if (1..=max_bytes).contains(&text.len()) => {
                Some(text.to_string())
            }
            _ => None,
        };
        let texts = match value.get_ref() {
            DeValue::Array(array) if array.len() <= max => array.iter().map(text).collect(),
            _ => None,
        };
        texts.ok_or_else(|| {
            let expected = format!("a list of at most {max} names, each 1 to {max_bytes} bytes");
            self.invalid_value(field, &value, &expected)
        })
    }

    /// Takes a text and parses it. `expected` says what the text may be.
    pub fn parsed<T>(
        &mut self,
        field: &'static str,
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.take(field) else {
            return Ok(None);
        };
        let parsed = match value.get_ref() {
            DeValue::String(text) => parse(text),
            _ => None,
        };
        match parsed {
            Some(parsed) => Ok(Some(parsed)),
            None => Err(self.invalid_value(field, &value, expected)),
        }
    }

    /// Takes `true` or `false`; `false` is the default.
    pub fn flag(&mut self, field: &'static str) -> Result<bool, String> {
        match self.take(field) {
            None => Ok(false),
            Some(value) => match value.get_ref() {
                DeValue::Boolean(flag) => Ok(*flag),
                _ => Err(self.invalid_value(field, &value, "true or false")),
            },
        }
    }

    /// Takes a table, `[field]`.
    pub fn table(&mut self, field: &'static str) -> Result<Option<TomlTable<'i>>, String> {
        let Some(value) = self.take(field) else {
            return Ok(None);
        };
        if !matches!(value.get_ref(), DeValue::Table(_)) {
            return Err(self.invalid_value(field, &value, &format!("a [{field}] table")));
        }
        Ok(self.child(field, value))
    }

    /// Takes an array of tables, `[[field]]`. Errors call each by its number until [`TomlTable::set_name`].
    pub fn tables(
        &mut self,
        field: &'static str,
        max: usize,
    ) -> Result<Vec<TomlTable<'i>>, String> {
        let Some(value) = self.take(field) else {
            return Ok(Vec::new());
        };
        let expected = format!("[[{field}]] tables, at most {max}");
        let is_table = |v: &Spanned<DeValue<'_>>| matches!(v.get_ref(), DeValue::Table(_));
        match value.get_ref() {
            DeValue::Array(array) if !array.iter().all(is_table) => {
                return Err(self.invalid_value(field, &value, &expected));
            }
            DeValue::Array(array) if array.len() > max => {
                return Err(self.invalid(field, &array.len().to_string(), &expected));
            }
            DeValue::Array(_) => {}
            _ => return Err(self.invalid_value(field, &value, &expected)),
        }
        let DeValue::Array(array) = value.into_inner() else {
            return Ok(Vec::new());
        };
        let tables = array.into_iter().zip(1..);
        Ok(tables
            .filter_map(|(value, number)| self.child(&format!("{field} {number}"), value))
            .collect())
    }

    /// Takes an array of tables, each of which describes a `what` with a different name.
    pub fn named_tables<T>(
        &mut self,
        (field, max): (&'static str, usize),
        what: &str,
        take: impl Fn(&mut TomlTable<'i>) -> Result<T, String>,
        name: impl Fn(&T) -> &str,
    ) -> Result<Vec<T>, String> {
        let (mut names, mut all) = (HashSet::new(), Vec::new());
        for mut table in self.tables(field, max)? {
            let one = take(&mut table)?;
            if !names.insert(name(&one).to_owned()) {
                return Err(table.duplicate(name(&one), what));
            }
            table.finish()?;
            all.push(one);
        }
        Ok(all)
    }

    fn child(&self, name: &str, value: Spanned<DeValue<'i>>) -> Option<TomlTable<'i>> {
        match value.into_inner() {
            DeValue::Table(table) => Some(Self::new(self.text, self.path(name), table)),
            _ => None,
        }
    }

    /// Refuses the first field that was not taken.
    pub fn finish(self) -> Result<(), String> {
        let Some((key, _)) = self.table.iter().next() else {
            return Ok(());
        };
        Err(format!(
            "line {}: {}: unknown field; expected one of {}",
            self.line(key.span().start),
            self.path(key.get_ref()),
            self.known.join(", ")
        ))
    }

    /// Returns every value with its dotted key, such as `raft.heartbeat_ms`.
    pub fn flatten(self) -> Vec<(String, Spanned<DeValue<'i>>)> {
        let mut flat = Vec::new();
        flatten("", self.table, &mut flat);
        flat
    }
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
