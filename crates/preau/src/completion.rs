//! `preau completion`: shell completion scripts.

use admin::failure::Failure;
use admin::output::print_line;
use clap_complete::Shell;

/// Print a completion script for your shell.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau completion bash > /etc/bash_completion.d/preau
  preau completion zsh > \"${fpath[1]}/_preau\"
  preau completion fish > ~/.config/fish/completions/preau.fish")]
pub struct Args {
    /// Shell to print the script for.
    shell: Shell,
}

/// Prints the script that completes `command`.
pub fn run(args: &Args, command: &mut clap::Command) -> Result<(), Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, command, "preau", &mut script);
    print_line(&String::from_utf8_lossy(&script))
}
