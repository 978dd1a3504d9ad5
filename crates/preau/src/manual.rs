//! `preau manual`: man pages, made from the help. Only packagers need it, so it is hidden.

use std::io;
use std::path::{Path, PathBuf};

use admin::failure::Failure;
use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};

/// Write a man page for each command.
#[derive(Debug, clap::Args)]
#[command(hide = true)]
pub struct Args {
    /// Directory for the pages. Pages that are already there are replaced.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

/// Writes the pages of `root` and its subcommands.
pub fn run(args: &Args, root: Command) -> Result<(), Failure> {
    let mut root = root.disable_help_subcommand(true);
    root.build();
    let directory = args.directory.display();
    std::fs::create_dir_all(&args.directory)
        .and_then(|()| write_pages(&root, &args.directory))
        .map_err(|error| Failure::operation(format!("can't write to {directory}: {error}")))
}

fn write_pages(command: &Command, directory: &Path) -> io::Result<()> {
    // The library would fill the examples' lines like prose, under the heading EXTRA.
    let man = Man::new(command.clone().after_help(None).after_long_help(None))
        // roff drops an empty date, and would take the source for it.
        .date("\"\"")
        .source(concat!("Préau ", env!("CARGO_PKG_VERSION")));
    let mut page = Vec::new();
    man.render(&mut page)?;
    if let Some(notes) = command.get_after_long_help().or(command.get_after_help()) {
        let mut roff = Roff::new();
        roff.control("SH", ["NOTES"]).control("nf", []);
        for line in notes.to_string().lines() {
            roff.text([roman(line)]);
        }
        roff.control("fi", []).to_writer(&mut page)?;
    }
    std::fs::write(directory.join(man.get_filename()), page)?;

    for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        write_pages(subcommand, directory)?;
    }
    Ok(())
}
