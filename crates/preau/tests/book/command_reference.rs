//! The list of commands with their flags. A flag that several commands share is described once.

use std::fmt::Write as _;

use clap::{Arg, ArgAction, Command};
use preau::test_support::command_line;

use crate::markdown::{cell, sentence, table};

/// Heading of the flags that say where the cluster is.
const CLUSTER: &str = "Cluster";
/// Start of the heading of a node's settings.
const SETTINGS: &str = "Settings";
/// Most characters that the copies of a flag's description may add to the page. Up to this size,
/// a copy costs the reader less than a link.
const MOST_REPEATED: usize = 80;

/// A command without subcommands, and its full name: `preau pool list`.
type Named<'a> = (String, &'a Command);
/// An argument's usage and meaning.
type Row = [String; 2];

pub fn text() -> String {
    let root = command_line();
    let mut commands = Vec::new();
    add_commands("preau", &root, &mut commands);

    let mut text = index(&commands);
    text += "\n\n## Common flags\n\nEvery command has `--help`, and:\n\n";
    text += &arguments(root.get_arguments().map(row));

    let (callers, others): (Vec<&Named>, Vec<&Named>) = commands
        .iter()
        .partition(|(_, command)| under(command, CLUSTER).next().is_some());
    let cluster = Vec::from_iter(under(callers[0].1, CLUSTER).map(row));
    for (name, command) in callers {
        let rows = Vec::from_iter(under(command, CLUSTER).map(row));
        assert_eq!(rows, cluster, "{name} has other flags for the cluster");
    }
    let (others, rows) = (links(others), arguments(cluster.clone()));
    write!(
        text,
        "\n\nThe next flags say how to reach the cluster. All commands have them, except\n\
         {others}.\n\n{rows}"
    )
    .unwrap();

    let shared = shared_flags(&commands, &cluster);
    let rows = shared
        .iter()
        .map(|([usage, meaning], users)| [usage.clone(), meaning.clone(), links(users.clone())]);
    text += "\n\nSeveral commands share each of these flags:\n\n";
    text += &table(["flag", "meaning", "commands"], rows);

    let common = Vec::from_iter(shared.into_iter().map(|(row, _)| row).chain(cluster));
    for (name, command) in &commands {
        write!(text, "\n\n## {name}\n\n{}", section(name, command, &common)).unwrap();
    }
    text
}

/// Returns links to all commands, under the headings of `preau --help`.
fn index(commands: &[Named]) -> String {
    let mut preau = std::process::Command::new(testkit::paths::program());
    let help = preau.arg("--help").env("NO_COLOR", "1").output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let list = help.lines().skip_while(|line| *line != "Commands:");
    let mut jobs: Vec<(&str, Vec<&Named>)> = Vec::new();
    for line in list.take_while(|line| !line.is_empty()) {
        let text = line.trim();
        match line.len() - line.trim_start().len() {
            1 if !text.is_empty() => jobs.push((text, Vec::new())),
            2 => {
                let word = text.split(' ').next();
                let named = commands.iter().filter(|it| it.0.split(' ').nth(1) == word);
                jobs.last_mut().unwrap().1.extend(named);
            }
            _ => {}
        }
    }
    let listed: usize = jobs.iter().map(|(_, named)| named.len()).sum();
    assert_eq!(listed, commands.len(), "commands are missing in {help}");
    let rows = jobs
        .into_iter()
        .map(|(job, named)| [job.to_owned(), links(named)]);
    table(["job", "commands"], rows)
}

fn links(commands: Vec<&Named>) -> String {
    let links = commands.into_iter().map(|(name, _)| {
        let short = name.trim_start_matches("preau ");
        format!("[`{short}`](#{})", name.replace(' ', "-"))
    });
    Vec::from_iter(links).join(", ")
}

/// Returns the flags that several commands describe alike, each with these commands.
fn shared_flags<'a>(commands: &'a [Named<'a>], cluster: &[Row]) -> Vec<(Row, Vec<&'a Named<'a>>)> {
    let mut flags: Vec<(Row, Vec<&Named>)> = Vec::new();
    for named in commands {
        let rows = own(named.1).filter(|arg| !arg.is_positional()).map(row);
        for row in rows.filter(|row| !cluster.contains(row)) {
            match flags.iter_mut().find(|(known, _)| *known == row) {
                Some((_, users)) => users.push(named),
                None => flags.push((row, vec![named])),
            }
        }
    }
    flags.retain(|([_, meaning], users)| (users.len() - 1) * meaning.len() > MOST_REPEATED);
    flags
}

/// Describes a command. It only names the flags that are among the `common` ones.
fn section(name: &str, command: &Command, common: &[Row]) -> String {
    let mut paragraphs = Vec::new();
    let positionals = own(command).filter(|arg| arg.is_positional());
    let words = positionals.map(|arg| thing_named(arg).unwrap_or_else(|| usage(arg)));
    let words = Vec::from_iter(words);
    if !words.is_empty() {
        paragraphs.push(format!("`{name} {}`", words.join(" ")));
    }
    paragraphs.push(description(command));

    let (shared, rows): (Vec<Row>, Vec<Row>) = own(command)
        .filter(|arg| thing_named(arg).is_none())
        .map(row)
        .partition(|row| common.contains(row));
    if !rows.is_empty() {
        paragraphs.push(arguments(rows));
    }
    let shared = shared
        .iter()
        .map(|[usage, _]| format!("[{usage}](#common-flags)"));
    let settings = under(command, SETTINGS).next();
    let settings = settings.map(|_| "[each setting of a node](node.md#settings)".to_owned());
    let shared = Vec::from_iter(shared.chain(settings));
    if !shared.is_empty() {
        paragraphs.push(format!("Shared flags: {}.", shared.join(", ")));
    }
    paragraphs.join("\n\n")
}

/// Returns `POOL` for a positional argument whose help says only "Name of the pool."
fn thing_named(arg: &Arg) -> Option<String> {
    let meaning = meaning(arg);
    let thing = meaning.strip_prefix("Name of the ")?.strip_suffix('.')?;
    let is_plain = arg.is_positional() && arg.is_required_set() && !thing.contains(' ');
    is_plain.then(|| thing.to_uppercase())
}

/// Returns a command's arguments, without the flags for the cluster and a node's settings.
fn own(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| {
        let heading = arg.get_help_heading().unwrap_or_default();
        !arg.is_hide_set() && heading != CLUSTER && !heading.starts_with(SETTINGS)
    })
}

/// Adds every command that needs no subcommand, by its full name.
fn add_commands<'a>(name: &str, command: &'a Command, commands: &mut Vec<Named<'a>>) {
    if !command.is_subcommand_required_set() {
        commands.push((name.to_owned(), command));
    }
    for subcommand in command.get_subcommands().filter(|c| !c.is_hide_set()) {
        add_commands(
            &format!("{name} {}", subcommand.get_name()),
            subcommand,
            commands,
        );
    }
}

/// Returns the flags below a heading that starts like this.
fn under<'a>(command: &'a Command, heading: &'a str) -> impl Iterator<Item = &'a Arg> {
    command.get_arguments().filter(move |arg| {
        let own = arg.get_help_heading();
        !arg.is_hide_set() && own.is_some_and(|own| own.starts_with(heading))
    })
}

fn description(command: &Command) -> String {
    let about = command.get_long_about().or(command.get_about());
    let about = about.map(ToString::to_string).unwrap_or_default();
    let paragraphs: Vec<String> = about.split("\n\n").map(sentence).collect();
    paragraphs.join("\n\n")
}

fn arguments(rows: impl IntoIterator<Item = Row>) -> String {
    table(["argument", "meaning"], rows)
}

fn row(arg: &Arg) -> Row {
    [format!("`{}`", usage(arg)), meaning(arg)]
}

fn takes_value(arg: &Arg) -> bool {
    matches!(arg.get_action(), ArgAction::Set | ArgAction::Append)
}

/// Returns an argument as one types it: `-f, --file FILE`.
fn usage(arg: &Arg) -> String {
    let names = [
        arg.get_short().map(|short| format!("-{short}")),
        arg.get_long().map(|long| format!("--{long}")),
    ];
    let names: Vec<String> = names.into_iter().flatten().collect();
    let value = match arg.get_value_names() {
        Some([value, ..]) if takes_value(arg) => value.as_str(),
        _ => "",
    };
    let text = match arg.is_require_equals_set() {
        true => format!("{}[={value}]", names.join(", ")),
        false => format!("{} {value}", names.join(", ")),
    };
    let text = text.trim().replace('|', "\\|");
    if arg.is_positional() && !arg.is_required_set() {
        format!("[{text}]")
    } else {
        text
    }
}

fn meaning(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help());
    let mut text = sentence(&help.map(ToString::to_string).unwrap_or_default());
    if !takes_value(arg) {
        return text;
    }
    let values = arg.get_value_parser().possible_values();
    let values: Vec<String> = values
        .into_iter()
        .flatten()
        .map(|value| match value.get_help() {
            Some(help) => format!("`{}`: {help}", value.get_name()),
            None => format!("`{}`", value.get_name()),
        })
        .collect();
    // A placeholder such as `on|off` names the values itself.
    if !values.is_empty() && !usage(arg).contains('|') {
        write!(text, " Values: {}.", cell(&values.join("; "))).unwrap();
    }
    let defaults = arg.get_default_values().iter();
    let defaults: Vec<String> = defaults.map(|d| d.to_string_lossy().into_owned()).collect();
    if defaults.iter().any(|default| !default.is_empty()) {
        write!(text, " [default: {}]", cell(&defaults.join(","))).unwrap();
    }
    if let Some(variable) = arg.get_env() {
        write!(text, " [env: {}]", variable.to_string_lossy()).unwrap();
    }
    if arg.is_required_set() && !arg.is_positional() {
        text += " Required.";
    }
    text
}
