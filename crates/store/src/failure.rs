//! Errors. Each names the file that it is about and tells the operator what to do.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Cause of a [`Failure`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum FailureKind {
    /// The disk is full, or a disk quota is used up.
    DiskFull,
    /// The file system is read-only.
    ReadOnly,
    /// The process lacks a permission.
    Permission,
    /// The disk or the file system reported another error.
    Io,
    /// A file has other content than the store wrote.
    Corruption,
    /// The store was closed.
    Closed,
    /// The request was invalid. It changed nothing, and the store goes on.
    Refused,
}

/// A failed request or a failed store.
///
/// Every kind but [`FailureKind::Refused`] ends the store: it writes nothing more.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    kind: FailureKind,
    message: Arc<str>,
}

impl Failure {
    /// Returns the cause.
    pub fn kind(&self) -> FailureKind {
        self.kind
    }

    pub(crate) fn io(doing: &str, path: &Path, error: &io::Error) -> Self {
        use io::ErrorKind as E;
        let (kind, advice) = match error.kind() {
            E::StorageFull | E::QuotaExceeded => (
                FailureKind::DiskFull,
                "make room on the disk, then start the node again; no acknowledged write is lost",
            ),
            E::ReadOnlyFilesystem => (
                FailureKind::ReadOnly,
                "make the file system writable, then start the node again; no acknowledged write is lost (Linux often \
                 makes a failing disk read-only: check the system log)",
            ),
            E::PermissionDenied => (
                FailureKind::Permission,
                "give the user that runs the node read and write permission, then start the node again",
            ),
            _ => (
                FailureKind::Io,
                "check the system log for disk errors, then start the node again; it checks all stored data",
            ),
        };
        Self::new(
            kind,
            format!("can't {doing} {}: {error}; {advice}", path.display()),
        )
    }

    pub(crate) fn sled(doing: &str, path: &Path, error: &sled::Error) -> Self {
        match error {
            sled::Error::Io(error) => Self::io(doing, path, error),
            error => Self::corruption(path, &format!("can't {doing} it: {error}")),
        }
    }

    pub(crate) fn corruption(path: &Path, what: &str) -> Self {
        Self::new(
            FailureKind::Corruption,
            format!(
                "{} is damaged: {what}. Stored entries or votes may be lost: stop the node, keep a copy of its \
                 directory, empty it, and let the node join again under a new node id (under its old id it could \
                 vote twice)",
                path.display()
            ),
        )
    }

    pub(crate) fn stalled(dir: &Path, after: std::time::Duration) -> Self {
        Self::new(
            FailureKind::Io,
            format!(
                "a write to {} has taken more than {after:?}, so the disk hangs; check the system log for disk errors, \
                 then start the node again",
                dir.display()
            ),
        )
    }

    pub(crate) fn panicked(dir: &Path) -> Self {
        Self::new(
            FailureKind::Io,
            format!(
                "the thread that writes to {} panicked, which is a bug; start the node again, and it checks all \
                 stored data",
                dir.display()
            ),
        )
    }

    pub(crate) fn refused(why: String) -> Self {
        Self::new(FailureKind::Refused, why)
    }

    /// Returns the failure of requests to a closed store.
    pub fn closed() -> Self {
        Self::new(FailureKind::Closed, "the store is closed".into())
    }

    fn new(kind: FailureKind, message: String) -> Self {
        Self {
            kind,
            message: message.into(),
        }
    }
}

impl From<Failure> for io::Error {
    fn from(failure: Failure) -> Self {
        Self::other(failure)
    }
}

/// A data directory that can't be opened. Its entries, vote and snapshots are unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// Another process has the directory open.
    #[error(
        "data directory {0} is in use by another process; stop that process, or give this node its own directory"
    )]
    InUse(PathBuf),
    /// The directory holds files of another program, or those of a node that lost its `state` file.
    #[error(
        "data directory {dir} has {found:?} but no `state` file, so it is damaged or not a node's; give the node an \
         empty directory, and a new node id if it was a member before"
    )]
    NotOurs {
        /// The directory.
        dir: PathBuf,
        /// The first unexpected name in it.
        found: String,
    },
    /// The directory belongs to another node.
    #[error(
        "data directory {dir} belongs to node {found}, not to node {given}; correct the node id or the directory"
    )]
    OtherNode {
        /// The directory.
        dir: PathBuf,
        /// Id of the node that the directory belongs to.
        found: u64,
        /// Id of the node that tried to open it.
        given: u64,
    },
    /// Another version of this crate wrote the directory.
    #[error(
        "data directory {dir} has format {found}, and this version reads format {expected} \
         only; {}",
        cure_for_format(*found)
    )]
    OtherFormat {
        /// The directory.
        dir: PathBuf,
        /// Format of the directory.
        found: u32,
        /// Format that this version reads.
        expected: u32,
    },
    /// A file is damaged, or can't be read or written.
    #[error(transparent)]
    Failed(#[from] Failure),
}

/// Builds before the first release wrote format 2. A later format must not take that number.
fn cure_for_format(found: u32) -> &'static str {
    match found {
        2 => {
            "it is from before release 0.1.0, and is left as it is. To carry its budget over to a \
             new directory, follow `preau migrate --help`"
        }
        _ => "start the version that wrote it",
    }
}
