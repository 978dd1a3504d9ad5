//! The `state` file: whose directory it is, the node's vote, and where its log begins.

use std::fs;
use std::path::Path;

use bytes::{Buf, BufMut as _, Bytes, BytesMut};

use super::files;
use crate::failure::{Failure, OpenError};

/// Longest vote, purge note or cluster id, in bytes.
pub const MAX_FIELD_BYTES: usize = 4096;

pub(crate) const NAME: &str = "state";

const MAGIC: &[u8; 8] = b"PREAUST\n";

/// Version of the whole data directory. The next one is 3: builds before the first release wrote 2.
const FORMAT: u32 = 1;

/// The last purge of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purge {
    /// The last index that was purged.
    pub index: u64,
    /// The caller's note on that entry.
    pub note: Bytes,
}

/// Content of the `state` file. Each change must be saved before the store acts on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct State {
    pub node_id: u64,
    pub cluster_id: Option<String>,
    pub vote: Option<Bytes>,
    pub purged: Option<Purge>,
    /// First index of the log, or of the next entry if the log is empty.
    pub start: u64,
    /// Current generation of the journal; its entries of older generations are outdated. 0 before the journal exists.
    pub journal_generation: u64,
}

impl State {
    pub(crate) fn new(node_id: u64) -> Self {
        Self {
            node_id,
            cluster_id: None,
            vote: None,
            purged: None,
            start: 0,
            journal_generation: 0,
        }
    }

    /// Replaces the file, durably.
    pub(crate) fn save(&self, dir: &Path) -> Result<(), Failure> {
        files::replace(&dir.join(NAME), &self.encode())
    }

    /// Reads the file; `None` if there is none.
    pub(crate) fn load(dir: &Path) -> Result<Option<Self>, OpenError> {
        let path = dir.join(NAME);
        let bytes = match fs::read(&path) {
            Ok(bytes) => Bytes::from(bytes),
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(e) => return Err(Failure::io("read", &path, &e).into()),
        };
        let damaged = |what| Failure::corruption(&path, what);
        let (format, fields) = open_envelope(bytes).map_err(damaged)?;
        if format != FORMAT {
            return Err(OpenError::OtherFormat {
                dir: dir.into(),
                found: format,
                expected: FORMAT,
            });
        }
        let state = Self::decode(fields).ok_or_else(|| damaged("its fields can't be read"))?;
        Ok(Some(state))
    }

    fn encode(&self) -> BytesMut {
        let mut out = BytesMut::new();
        out.put_slice(MAGIC);
        out.put_u32_le(FORMAT);
        out.put_u64_le(self.node_id);
        out.put_u64_le(self.start);
        put(&mut out, self.cluster_id.as_ref().map(String::as_bytes));
        put(&mut out, self.vote.as_deref());
        put(&mut out, self.purged.as_ref().map(|p| &*p.note));
        out.put_u64_le(self.purged.as_ref().map_or(0, |p| p.index));
        out.put_u64_le(self.journal_generation);
        let crc = crc32c::crc32c(&out);
        out.put_u32_le(crc);
        out
    }

    fn decode(mut from: Bytes) -> Option<Self> {
        let node_id = from.try_get_u64_le().ok()?;
        let start = from.try_get_u64_le().ok()?;
        let cluster_id = match get(&mut from)? {
            Some(id) => Some(String::from_utf8(id.to_vec()).ok()?),
            None => None,
        };
        let vote = get(&mut from)?;
        let note = get(&mut from)?;
        let index = from.try_get_u64_le().ok()?;
        let journal_generation = from.try_get_u64_le().ok()?;
        // A generation near the maximum is damage: counting on from it would overflow.
        (from.is_empty() && journal_generation <= u64::MAX / 2).then_some(Self {
            node_id,
            cluster_id,
            vote,
            purged: note.map(|note| Purge { index, note }),
            start,
            journal_generation,
        })
    }
}

/// Checks the parts that every format has: magic bytes, format and checksum. Returns the format and the fields.
fn open_envelope(bytes: Bytes) -> Result<(u32, Bytes), &'static str> {
    let (body, crc) = bytes.split_last_chunk::<4>().ok_or("it is too short")?;
    if !body.starts_with(MAGIC) {
        return Err("it doesn't begin like a state file");
    }
    if crc32c::crc32c(body) != u32::from_le_bytes(*crc) {
        return Err("its checksum is wrong");
    }
    let mut fields = bytes.slice(MAGIC.len()..body.len());
    let format = fields.try_get_u32_le().map_err(|_| "it is too short")?;
    Ok((format, fields))
}

fn put(out: &mut BytesMut, field: Option<&[u8]>) {
    out.put_u8(field.is_some().into());
    if let Some(bytes) = field {
        out.put_u32_le(bytes.len() as u32);
        out.put_slice(bytes);
    }
}

fn get(from: &mut Bytes) -> Option<Option<Bytes>> {
    match from.try_get_u8().ok()? {
        0 => Some(None),
        1 => {
            let length = from.try_get_u32_le().ok()? as usize;
            (from.len() >= length).then(|| Some(from.split_to(length)))
        }
        _ => None,
    }
}
