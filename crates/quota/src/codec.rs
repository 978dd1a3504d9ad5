//! The encoding of the log and of snapshots: postcard's.

use postcard::DeserializerError;
use serde::{Deserialize, Serialize};

/// Appends an encoded value.
#[expect(
    clippy::expect_used,
    reason = "plain types can't fail to encode, and an incomplete log entry must never pass"
)]
pub(crate) fn append(mut bytes: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, &mut bytes).expect("plain types, written to a vector");
    bytes
}

/// Returns the number of bytes that [`append`] adds.
#[expect(clippy::expect_used, reason = "plain types can't fail to encode")]
pub(crate) fn size(value: &impl Serialize) -> usize {
    postcard::serialized_size(value).expect("plain types, counted")
}

/// Returns the first value and the bytes after it, or what is wrong with it.
pub(crate) fn take<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<(T, &'a [u8]), String> {
    postcard::take_from_bytes(bytes).map_err(|error| match error {
        DeserializerError::Decode(postcard::DecodeError::Pop(_)) => "it ends too early".into(),
        other => format!("it has an impossible value ({other})"),
    })
}

/// Tells a retry from another request with the same id. Snapshots keep it, so it must always be
/// that of format 1.
pub(crate) fn checksum(request: &impl Serialize) -> u32 {
    crc32c::crc32c(&append(Vec::new(), request))
}

/// A large value that seldom changes. A snapshot only copies its bytes.
#[derive(Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Encoded(std::sync::Arc<[u8]>);

impl Encoded {
    pub fn new(value: &impl Serialize) -> Self {
        Self(append(Vec::new(), value).into())
    }

    pub fn value<'a, T: Deserialize<'a>>(&'a self) -> Result<T, String> {
        Ok(take(&self.0)?.0)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }
}

impl Serialize for Encoded {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl std::fmt::Debug for Encoded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.len())
    }
}

/// Why bytes can't be read as a batch or snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The first bytes are those of another kind of file.
    #[error("not a {what}: expected it to begin with {expected:?}, found {found:?}")]
    Magic {
        /// `batch` or `snapshot`.
        what: &'static str,
        /// The first bytes expected.
        expected: &'static str,
        /// The first bytes found.
        found: String,
    },
    /// A newer version has written it.
    #[error(
        "{what} is of format {found}, and this version reads up to {newest}: upgrade this node"
    )]
    Newer {
        /// `batch` or `snapshot`.
        what: &'static str,
        /// Its format.
        found: u8,
        /// The newest format that this version reads.
        newest: u8,
    },
    /// The checksum does not match.
    #[error("{what} is damaged: checksum {found:08x}, expected {expected:08x}")]
    Checksum {
        /// `batch` or `snapshot`.
        what: &'static str,
        /// The checksum at its end.
        expected: u32,
        /// The checksum of its bytes.
        found: u32,
    },
    /// The bytes end early, or have an impossible value.
    #[error("{what} is damaged: {why}")]
    Damaged {
        /// `batch` or `snapshot`.
        what: &'static str,
        /// The part that is wrong.
        why: String,
    },
}
