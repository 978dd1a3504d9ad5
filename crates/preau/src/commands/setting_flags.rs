//! The flags of `preau pool set` and `preau region set`: one for each declared setting.

use admin::budget_file::class_options::{self, OPTIONS};
use admin::budget_file::keys;
use clap::builder::{BoolishValueParser, TypedValueParser as _};
use clap::{Arg, ArgAction, ArgMatches, Command};
use quota::{Kind, Setting, Settings, Unit, Value};

/// The settings of a pool or region that the flags give.
#[derive(Debug, Clone)]
pub struct Flags<const OF_REGION: bool>(Vec<(Setting, Value)>);

impl<const OF_REGION: bool> Flags<OF_REGION> {
    fn settings() -> impl Iterator<Item = Setting> {
        let all = Setting::of_pools().chain(Setting::of_regions());
        all.filter(|it| it.is_of_region() == OF_REGION)
    }

    /// Returns the value of a flag, if it was given.
    pub fn get(&self, setting: Setting) -> Option<&Value> {
        self.0.iter().find(|it| it.0 == setting).map(|it| &it.1)
    }

    /// Gives a pool or region the values of the flags.
    pub fn apply(&self, to: &mut impl Settings) {
        self.0.iter().for_each(|it| to.set(it.0, it.1.clone()));
    }
}

impl<const OF_REGION: bool> clap::Args for Flags<OF_REGION> {
    fn augment_args(command: Command) -> Command {
        command.args(Self::settings().map(flag))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<const OF_REGION: bool> clap::FromArgMatches for Flags<OF_REGION> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let value = |it: Setting| match it.declared().kind {
            Kind::Classes => Some(Value::Classes(
                matches.get_many(it.name())?.cloned().collect(),
            )),
            _ => matches.get_one(it.name()).cloned(),
        };
        Ok(Self(
            Self::settings()
                .filter_map(|it| Some((it, value(it)?)))
                .collect(),
        ))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|it| *self = it)
    }
}

/// Returns the flag for a key of a budget file, without its dashes.
pub fn name(key: &str) -> String {
    key.replace(['.', '_'], "-")
}

fn flag(setting: Setting) -> Arg {
    let it = setting.declared();
    let arg = Arg::new(it.name).long(name(it.name)).help(help(setting));
    let parse = move |text: &str| {
        let is_off = takes_zero(setting) && input::number::whole(text) == Some(0);
        let value = keys::parse(setting, text).or(is_off.then_some(Value::Unset));
        value.ok_or_else(|| {
            format!(
                "expected {}{}",
                expected(setting),
                input::number::cure(text)
            )
        })
    };
    match &it.kind {
        Kind::Classes => {
            let options = OPTIONS
                .iter()
                .map(|it| format!("\n`{}`: {}", it.key, it.meaning));
            arg.value_name("CLASS")
                .value_parser(class_options::parse_flag)
                .action(ArgAction::Append)
                .long_help(format!(
                    "{}.\n{}",
                    help(setting),
                    String::from_iter(options)
                ))
        }
        // The cluster has the last word, because it has its own list of zones.
        Kind::Zone => arg.value_name("ZONE").value_parser(move |text: &str| {
            Ok::<_, String>(parse(text).unwrap_or_else(|_| Value::Text(text.into())))
        }),
        Kind::Flag => arg
            .value_name("on|off")
            .value_parser(BoolishValueParser::new().map(|it| Value::Number(it.into()))),
        Kind::Number(Unit::Count, _) => arg.value_name("N").value_parser(parse),
        Kind::Number(unit, _) => arg
            .value_name(keys::symbol(*unit).to_uppercase())
            .value_parser(parse),
        _ => arg.value_name(it.name.to_uppercase()).value_parser(parse),
    }
}

/// Whether 0 takes a time limit away. A file leaves its key out instead.
fn takes_zero(setting: Setting) -> bool {
    matches!(setting.declared().kind, Kind::Number(Unit::Seconds, _))
        && setting.default_value() == Value::Unset
}

fn expected(setting: Setting) -> String {
    match takes_zero(setting) {
        true => format!(
            "{}, or 0 for \"{}\"",
            keys::expected(setting),
            keys::unset(setting)
        ),
        false => keys::expected(setting),
    }
}

fn help(setting: Setting) -> String {
    let (it, place) = (
        setting.declared(),
        if setting.is_of_region() {
            "region"
        } else {
            "pool"
        },
    );
    let default = keys::toml(setting, &setting.default_value());
    let default = default.map_or(keys::unset(setting).into(), |it| grouped(&it.to_string()));
    let takes = grouped(&expected(setting));
    match it.kind {
        Kind::Classes => format!(
            "A class of users, as {}. Repeat for each class; together they replace the pool's \
             classes [new pool: everyone]",
            class_options::flag_syntax()
        ),
        Kind::Flag => format!("{} [new {place}: off]", it.meaning),
        _ if setting == Setting::Capacity => {
            format!("{} Takes {takes} [required for a new pool]", it.meaning)
        }
        _ => format!("{} Takes {takes} [new {place}: {default}]", it.meaning),
    }
}

/// Gives the numbers of a text their separators.
fn grouped(text: &str) -> String {
    let parts = text.split_inclusive([' ', ',']).map(|part| {
        let digits = part.trim_end_matches([' ', ',']);
        digits.parse().map_or(part.into(), |it| {
            part.replace(digits, &admin::output::thousands(it))
        })
    });
    parts.collect()
}
