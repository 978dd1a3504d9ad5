//! A node's settings in flags and environment variables.

use std::collections::BTreeMap;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, FromArgMatches};

use super::settings::{SETTINGS, Value};

/// The value of a setting, and where it is from, for errors: `--node-id`, `PREAU_NODE_ID` or `line 1 of the file`.
#[derive(Debug, Clone)]
pub struct Given {
    pub value: String,
    pub origin: String,
}

impl Given {
    /// Whether the value is from an environment variable.
    pub fn is_from_environment(&self) -> bool {
        self.origin.starts_with("PREAU_")
    }
}

/// Settings by their key.
pub type GivenSettings = BTreeMap<&'static str, Given>;

/// The settings that flags and the environment set, which take precedence over the file's.
#[derive(Debug, Clone, Default)]
pub struct Overrides(pub GivenSettings);

impl clap::Args for Overrides {
    fn augment_args(command: Command) -> Command {
        let args = SETTINGS.iter().map(|setting| {
            let arg = Arg::new(setting.key)
                .long(setting.flag())
                .env(setting.variable())
                .hide_env_values(true)
                .value_name(match setting.value {
                    Value::Number(_) => "N",
                    Value::Text(name) => name,
                    Value::Bool => "true|false",
                })
                .help(setting.help())
                .help_heading("Settings (each is a key of the configuration file too)");
            match setting.value {
                // The flag alone means true.
                Value::Bool => arg.num_args(0..=1).default_missing_value("true"),
                Value::Number(_) | Value::Text(_) => arg,
            }
        });
        command.args(args)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Overrides {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = SETTINGS.iter().filter_map(|setting| {
            let value = matches.get_one::<String>(setting.key)?.clone();
            let origin = match matches.value_source(setting.key) {
                Some(ValueSource::EnvVariable) => setting.variable(),
                _ => format!("--{}", setting.flag()),
            };
            Some((setting.key, Given { value, origin }))
        });
        Ok(Self(given.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
