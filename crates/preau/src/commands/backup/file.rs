//! Reads and writes a backup's file. A new backup never costs the last good one.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

use admin::failure::Failure;
use admin::output::{private, stdout, warn};
use jiff::Timestamp;
use jiff::civil::DateTime;
use quota::limits::MAX_BACKUP_BYTES;
use quota::{DecodeError, State};
use text_file::{NewFile, Readers, dir_of};

use super::succession;
use crate::data_dirs;

/// Ending of the name of a file that a new backup has not replaced.
const KEPT: &str = ".%Y-%m-%dT%H-%M-%SZ";

pub fn is_stdout(path: &Path) -> bool {
    path == Path::new("-") || stdout::is_at(path)
}

/// Returns the bytes of a backup's file, and the state in them. `-` is stdin.
pub fn read(path: &Path) -> Result<(Vec<u8>, State), Failure> {
    let (file, most) = (path.display(), MAX_BACKUP_BYTES as u64);
    let bytes = match path == Path::new("-") {
        true => text_file::bytes(io::stdin(), most),
        false => File::open(path).and_then(|it| text_file::bytes(it, most)),
    };
    let bytes = bytes.map_err(|error| Failure::usage(format!("can't read {file}: {error}")))?;
    let state = State::restore(&bytes).map_err(|error| {
        Failure::usage(format!("{file}: {error}")).hint(match error {
            DecodeError::Newer { .. } => "A later release has written it: use its `preau`.",
            _ => "It is no whole backup: take another copy.",
        })
    })?;
    Ok((bytes, state))
}

/// Writes a backup to stdout.
pub fn print(bytes: &[u8]) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    if out.is_terminal() {
        return Err(Failure::usage("FILE: stdout given, but that is a terminal")
            .hint("Redirect it to a new file, or name a file."));
    }
    private::stdout()?;
    let written = out.write_all(bytes).and_then(|()| out.flush());
    // Unlike for a table, a reader that has gone is a failure.
    written.map_err(|error| Failure::operation(format!("can't write to stdout: {error}")))?;
    // Afterwards, because the shell has already emptied a file that may have had the last backup.
    let file = fs::canonicalize("/dev/stdout").unwrap_or_default();
    let Some(dir) = data_dirs::around(dir_of(&file)).filter(|_| file.is_file()) else {
        return Ok(());
    };
    Err(Failure::operation(format!(
        "the backup is in {}, where it would be lost with the data in {}",
        file.display(),
        dir.display()
    ))
    .hint("Move it elsewhere, and redirect the next one there."))
}

/// Refuses a file that would go with the data that it is to bring back.
pub fn check_place(path: &Path) -> Result<(), Failure> {
    let Some(dir) = data_dirs::around(dir_of(path)) else {
        return Ok(());
    };
    Err(Failure::usage(format!(
        "FILE: {} given, expected a file outside {}, because a backup would be lost with that \
         server's data",
        path.display(),
        dir.display()
    ))
    .hint(
        "Name a file elsewhere, such as /var/backups/preau/ent.backup, and copy it off the nodes.",
    ))
}

/// Writes a backup to a file. Returns the new name of the earlier file, if that is kept.
pub fn write(path: &Path, bytes: &[u8], state: &State) -> Result<Option<PathBuf>, Failure> {
    let file = path.display();
    let failed = |error: io::Error| Failure::operation(format!("can't write {file}: {error}"));
    let found = fs::metadata(path).ok();
    if found.as_ref().is_some_and(|it| !it.is_file()) {
        // A pipe or a device must not be replaced.
        return fs::write(path, bytes).map(|()| None).map_err(failed);
    }
    let found = found.filter(|it| it.len() > 0);
    let loss = match found.as_ref().map(|_| read(path)) {
        None => None,
        Some(Err(_)) => Some("was no backup that this program can read".into()),
        Some(Ok((_, old))) => succession::loss(&old, state),
    };
    let new = NewFile::write(path, bytes, Readers::Owner).map_err(failed)?;
    let mut kept = None;
    if let Some((found, loss)) = found.zip(loss) {
        let name = keep(path, &found).map_err(failed)?;
        warn(&format!("{file} {loss}; it is kept as {}", name.display()));
        kept = Some(name);
    }
    new.replace().map_err(failed)?;
    Ok(kept)
}

/// Gives a file a second name, with the time at which it was written.
fn keep(path: &Path, found: &fs::Metadata) -> io::Result<PathBuf> {
    let written = Timestamp::try_from(found.modified()?).unwrap_or_default();
    let mut name = path.as_os_str().to_owned();
    name.push(written.strftime(KEPT).to_string());
    while Path::new(&name).exists() {
        name.push("+");
    }
    // Some file systems have no links.
    fs::hard_link(path, &name).or_else(|_| fs::rename(path, &name))?;
    Ok(name.into())
}

/// Returns the earlier files of this name that were kept, the newest last.
pub fn kept_copies(path: &Path) -> Vec<PathBuf> {
    let own = path.file_name().unwrap_or_default().to_string_lossy();
    let is_kept = |name: &str| {
        let ending = name.strip_prefix(&*own).unwrap_or_default();
        DateTime::strptime(KEPT, ending.trim_end_matches('+')).is_ok()
    };
    let entries = fs::read_dir(dir_of(path)).into_iter().flatten().flatten();
    let names = entries.map(|it| it.file_name());
    let kept = names.filter(|it| is_kept(&it.to_string_lossy()));
    let mut kept = Vec::from_iter(kept.map(|it| path.with_file_name(it)));
    kept.sort();
    kept
}
