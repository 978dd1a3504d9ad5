//! Groups the commands in `preau --help`. Clap has only one heading for all of them.

use clap::Command;

/// Puts each heading before the command that it names.
pub fn grouped(root: Command, groups: &[(&str, &str)]) -> Command {
    let bold = *root.get_styles().get_header();
    // Without their flags, the commands cost next to nothing to render at each start.
    let shown = root.get_subcommands().filter(|it| !it.is_hide_set());
    let summaries = shown.map(|it| {
        let about = it.get_about().cloned().unwrap_or_default();
        Command::new(it.get_name().to_owned()).about(about)
    });
    let list = Command::new("")
        .max_term_width(100)
        .subcommands(summaries)
        .help_template("{subcommands}")
        .render_help();

    let mut commands = String::new();
    for line in list.to_string().lines() {
        let name = line.strip_prefix("  ").and_then(|it| it.split(' ').next());
        if let Some((heading, _)) = groups.iter().find(|it| Some(it.1) == name) {
            // The line before it has a space, because scripts read the list up to an empty line.
            commands += &format!(" \n {bold}{heading}{bold:#}\n");
        }
        commands += &format!("{line}\n");
    }
    root.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n\
         {bold}Commands:{bold:#}\n{commands}\n\
         {bold}Options:{bold:#}\n{{options}}{{after-help}}"
    ))
}
