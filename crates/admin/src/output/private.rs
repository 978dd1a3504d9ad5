//! The one rule for output with a secret or personal data: it goes into no file that every account
//! can read, whether the command or the shell has made that file.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use crate::failure::Failure;

/// Closes stdout to other accounts, if it is a file. Call it before the command changes anything.
pub fn stdout() -> Result<(), Failure> {
    let file = io::stdout().as_fd().try_clone_to_owned();
    let closed = file.and_then(|it| text_file::make_private(&it.into()));
    closed.map_err(|why| {
        Failure::usage(format!(
            "the output is confidential, but stdout is a file that every account can open, and \
             this one can't change that: {why}"
        ))
        .hint("Redirect it to a file of your own, or run `chmod o-rwx` on that file first.")
    })
}

/// Writes a file that is closed to other accounts. The path may also be a pipe or a device.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut options = File::options();
    options.write(true).create(true).truncate(false).mode(0o640);
    let mut file = options.open(path)?;
    // First, so that a refusal leaves the old content.
    text_file::make_private(&file)?;
    if file.metadata()?.is_file() {
        file.set_len(0)?;
    }
    file.write_all(bytes)
}
