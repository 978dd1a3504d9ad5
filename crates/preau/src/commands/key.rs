//! `preau key`: keys for signing tickets and seats.

use admin::failure::Failure;
use admin::output::Output;
use clap::Subcommand;
use client::keys::new_key;
use serde::Serialize;

/// Create keys that front-ends sign tickets and seats with.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    New(New),
}

/// Print a new random key, as a line for a key file.
///
/// All front-ends of a region need the same key file. They sign with its first line and accept
/// tokens of every line. If the output is a file, only its owner and group can read it afterwards.
///
/// To replace a key: add the new line at the end of every front-end's file. Then move it to the top of each. Remove the old
/// line four hours later, when the tokens that it signed have expired. Users of a pass must then
/// open its link again, and count a second time towards its limit.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  test -s keys || preau key new > keys    # a replaced key ends all sessions
  preau key new --id 2 >> keys")]
struct New {
    /// Id of the key, 0 to 255, unique in the key file.
    #[arg(long, value_name = "N", default_value_t = 1)]
    id: u8,
}

#[derive(Debug, Serialize)]
struct NewKey {
    id: u8,
    /// The line for the key file.
    line: String,
}

pub fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let Command::New(new) = &args.command;
    let line = new_key(new.id).map_err(|why| Failure::operation(why.to_string()))?;
    let line = line.trim_end().to_owned();
    output.show(&NewKey { id: new.id, line }, |key| key.line.clone())
}
