//! The options of a class of users. Budget files, flags, tables, JSON, the audit trail, the
//! console, `--help` and the book's reference all follow [`OPTIONS`].

use std::ops::RangeInclusive;

use crate::toml_file::TomlTable;

use input::{name, number};
use quota::limits::{MAX_NAME_BYTES, MAX_WEIGHT};
use quota::{Class, ClassPriority, Words};

/// Every option, in the order in which operators see them.
pub const OPTIONS: &[ClassOption] = &[
    ClassOption {
        key: "weight",
        meaning: "Its part of the freed slots, among the classes of normal priority.",
        values: Values::Number(1..=MAX_WEIGHT, ("poids", "weight")),
        get: |class| class.weight,
        set: |class, weight| class.weight = weight,
    },
    ClassOption {
        key: "priority",
        meaning: "Whether its users go before all others, by weight, or while no other user waits.",
        values: Values::Choice(&[
            (
                "first",
                ClassPriority::First as u32,
                ("passe en premier", "goes first"),
            ),
            ("normal", ClassPriority::Normal as u32, ("", "")),
            (
                "last",
                ClassPriority::Last as u32,
                ("passe en dernier", "goes last"),
            ),
        ]),
        get: |class| class.priority as u32,
        set: |class, at| {
            use ClassPriority::{First, Last, Normal};
            let mut all = [First, Normal, Last].into_iter();
            class.priority = all.find(|it| *it as u32 == at).unwrap_or_default();
        },
    },
];

// A new field of a class stops the compiler here: it needs an entry above.
const _: fn(Class) = |Class {
                          name: _,
                          weight: _,
                          priority: _,
                      }| {};

/// An option of a class. Its value is a number; for a choice, its position.
pub struct ClassOption {
    /// Its name in files, flags and JSON.
    pub key: &'static str,
    /// One sentence for `--help` and the book.
    pub meaning: &'static str,
    pub values: Values,

    get: fn(&Class) -> u32,
    set: fn(&mut Class, u32),
}

/// The values that an option takes.
pub enum Values {
    /// A range, and the words before the number.
    Number(RangeInclusive<u32>, Words),
    /// Names, each with its number and its words. Empty words leave the value unsaid.
    Choice(&'static [(&'static str, u32, Words)]),
}

impl ClassOption {
    /// Returns a class's value as JSON has it.
    pub fn json(&self, class: &Class) -> serde_json::Value {
        let value = (self.get)(class);
        match self.values {
            Values::Number(..) => value.into(),
            Values::Choice(choices) => choices
                .iter()
                .find(|it| it.1 == value)
                .map(|it| it.0)
                .into(),
        }
    }

    /// Returns a class's value as tables show it.
    pub(crate) fn text(&self, class: &Class) -> String {
        let value = self.json(class);
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    }

    /// Returns the values for messages: `1 to 9`, or `"first", "normal" or "last"`.
    pub fn range(&self) -> String {
        match &self.values {
            Values::Number(range, _) => format!("{} to {}", range.start(), range.end()),
            Values::Choice(choices) => one_of(choices.iter().map(|it| it.0.to_owned())),
        }
    }

    fn parse(&self, text: &str) -> Option<u32> {
        match &self.values {
            Values::Number(range, _) => {
                let number = u32::try_from(number::whole(text)?).ok();
                number.filter(|number| range.contains(number))
            }
            Values::Choice(choices) => {
                let given = name::plain(text);
                choices.iter().find(|it| it.0 == given).map(|it| it.1)
            }
        }
    }

    fn expected_in_flag(&self) -> String {
        let key = self.key;
        match self.values {
            Values::Number(..) => format!("\"{key}=N\", with N from {}", self.range()),
            Values::Choice(choices) => one_of(choices.iter().map(|it| format!("{key}={}", it.0))),
        }
    }
}

fn one_of(names: impl Iterator<Item = String>) -> String {
    let names: Vec<String> = names.map(|name| format!("{name:?}")).collect();
    match names.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// Returns a class whose options all have their defaults.
pub fn named(name: impl Into<String>) -> Class {
    Class::new(name, 1, ClassPriority::default())
}

/// Takes a class from its table in a budget file.
pub(crate) fn take(table: &mut TomlTable<'_>) -> Result<Class, String> {
    let mut class = named(table.required_name()?);
    for option in OPTIONS {
        let value = match &option.values {
            Values::Number(range, _) => table
                .number(option.key, (*range.start()).into()..=(*range.end()).into())?
                .and_then(|number| u32::try_from(number).ok()),
            Values::Choice(_) => {
                table.parsed(option.key, &option.range(), |text| option.parse(text))?
            }
        };
        if let Some(value) = value {
            (option.set)(&mut class, value);
        }
    }
    Ok(class)
}

/// Parses a class in a flag, which has the form of [`flag_syntax`].
pub fn parse_flag(text: &str) -> Result<Class, String> {
    let mut parts = number::split_list(text).into_iter();
    let name = parts.next().unwrap_or_default();
    if !(1..=MAX_NAME_BYTES).contains(&name.len()) {
        return Err(format!(
            "expected a name of 1 to {MAX_NAME_BYTES} bytes first"
        ));
    }
    let mut class = named(name);
    for part in parts {
        let known = part.split_once('=').and_then(|(key, value)| {
            let option = OPTIONS.iter().find(|option| option.key == key)?;
            Some((option, option.parse(value)?))
        });
        let Some((option, value)) = known else {
            let expected: Vec<String> = OPTIONS.iter().map(ClassOption::expected_in_flag).collect();
            return Err(format!("{part:?}: expected {}", expected.join(", or ")));
        };
        (option.set)(&mut class, value);
    }
    Ok(class)
}

/// Returns `NAME[,weight=N][,priority=first|normal|last]`.
pub fn flag_syntax() -> String {
    OPTIONS.iter().fold("NAME".to_owned(), |syntax, option| {
        let values = match option.values {
            Values::Number(..) => vec!["N"],
            Values::Choice(choices) => choices.iter().map(|it| it.0).collect(),
        };
        format!("{syntax}[,{}={}]", option.key, values.join("|"))
    })
}

/// Returns a class's options in words: `weight 3, goes first`.
pub fn in_words(
    class: &Class,
    language: impl Fn(Words) -> &'static str,
    number: impl Fn(u64) -> String,
) -> String {
    let phrases = OPTIONS.iter().filter_map(|option| {
        let value = (option.get)(class);
        match option.values {
            Values::Number(_, words) => {
                Some(format!("{} {}", language(words), number(value.into())))
            }
            Values::Choice(choices) => {
                let words = language(choices.iter().find(|it| it.1 == value)?.2);
                (!words.is_empty()).then(|| words.to_owned())
            }
        }
    });
    phrases.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_reads_alike_from_a_flag_and_a_file_and_shows_as_typed() {
        for option in OPTIONS {
            let values = match &option.values {
                Values::Number(range, _) => {
                    vec![range.start().to_string(), range.end().to_string()]
                }
                Values::Choice(choices) => choices.iter().map(|it| it.0.to_owned()).collect(),
            };
            for value in values {
                let class = parse_flag(&format!("a,{}={value}", option.key)).unwrap();
                assert_eq!(option.text(&class), value);
                let file = format!("name = 'a'\n{} = {}", option.key, option.json(&class));
                assert_eq!(take(&mut TomlTable::parse(&file).unwrap()), Ok(class));
            }
        }
    }

    #[test]
    fn defaults_are_those_of_the_rules() {
        assert_eq!([named("everyone")], *quota::Rules::default().classes);
    }
}
