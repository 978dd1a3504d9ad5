//! Recognises the directories in which servers keep their data.
//!
//! Operators empty such a directory to recover a node, and delete it with its container's volume.
//! A new node also refuses one that has other files. Commands must therefore keep nothing there.

use std::path::{Path, PathBuf};

/// The directories of the Debian package, the image and the guides, even before a first start.
const SHIPPED: [&str; 5] = [
    "/var/lib/preau",
    "/var/lib/preau-gate",
    "/var/lib/preau-run",
    "/var/log/preau-gate",
    "/var/log/preau-run",
];

/// Entries that mark the directory of a node, and that of `preau run`.
const MARKS: [[&str; 2]; 2] = [["state", "snapshots"], ["last-start.json", "node"]];

/// Returns the data directory that is `dir` or contains it. `dir` may be yet to come.
pub fn around(dir: &Path) -> Option<PathBuf> {
    let dir = std::path::absolute(dir).ok()?;
    let real = dir.ancestors().find_map(|it| it.canonicalize().ok())?;
    let is_shipped = |dir: &Path| {
        let mut shipped = SHIPPED.iter().map(Path::new);
        shipped.any(|it| it.canonicalize().is_ok_and(|it| it == dir))
    };
    let is_marked = |dir: &Path| {
        let mut marks = MARKS.iter();
        marks.any(|[file, folder]| dir.join(file).is_file() && dir.join(folder).is_dir())
    };
    let found = real.ancestors().find(|it| is_shipped(it) || is_marked(it));
    found.map(Path::to_owned)
}
