//! Puts text in front of a gzipped page, and leaves the portal's compressed bytes as they are.
//!
//! Browsers ignore a second gzip member, so the text must be in the page's own. It goes there as a
//! stored block (RFC 1951, section 3.2.4). Such a block ends on a whole byte, and the page's
//! back-references never reach it. Only the trailer changes, which has the checksum and the length.

use crc32fast::Hasher;
use flate2::{Decompress, FlushDecompress, Status};
use memchr::{memchr, memmem};

use super::opening::{self, NoOpening, Opening};

/// First bytes of a member: the format's two, and the one for deflate.
const MAGIC: &[u8] = b"\x1f\x8b\x08";
const FIXED_HEADER_BYTES: usize = 10;
const TRAILER_BYTES: usize = 8;
/// Flags for the optional fields of a header (RFC 1952, section 2.3.1).
const FHCRC: u8 = 2;
const FEXTRA: u8 = 4;
const FNAME: u8 = 8;
const FCOMMENT: u8 = 16;
/// Bytes that the gate inflates at a time while it looks for the opening.
const STEP_BYTES: usize = 512;
/// Highest compression ratio at which the gate believes a trailer without inflating the page.
const MAX_RATIO: usize = 64;

/// Reads the opening from the first bytes of a gzipped page.
///
/// # Errors
/// If they have none.
pub fn read_opening(packed: &[u8]) -> Result<Opening, NoOpening> {
    if !MAGIC.starts_with(&packed[..packed.len().min(MAGIC.len())]) {
        return Err(NoOpening::Unsuitable);
    }
    let (_, blocks) = split_header(packed).ok_or(NoOpening::Incomplete)?;
    let (mut inflater, mut text) = (Decompress::new(false), Vec::new());
    loop {
        text.reserve_exact(text.len().clamp(STEP_BYTES, opening::MAX_BYTES));
        let rest = &blocks[inflater.total_in() as usize..];
        let status = inflater.decompress_vec(rest, &mut text, FlushDecompress::None);
        status.map_err(|_| NoOpening::Unsuitable)?;
        match Opening::read(&text) {
            Err(NoOpening::Incomplete) if text.len() == text.capacity() => {}
            result => return result,
        }
    }
}

/// Returns a whole page with a prefix, without inflating it. Returns `None` if its last bytes may
/// not be the trailer of its only member.
pub fn prepend(prefix: &[u8], packed: &[u8]) -> Option<Vec<u8>> {
    let (header, rest) = split_header(packed)?;
    let (blocks, &[a, b, c, d, length @ ..]) = rest.split_last_chunk::<TRAILER_BYTES>()?;
    let length = u32::from_le_bytes(length);
    // Text or zeros after the trailer read as a length that is far too large or too small.
    let is_likely = (blocks.len()..blocks.len() * MAX_RATIO).contains(&(length as usize));
    if !is_likely || memmem::find(rest, MAGIC).is_some() {
        return None;
    }
    let page = Hasher::new_with_initial_len(u32::from_le_bytes([a, b, c, d]), length.into());
    let mut checksum = Hasher::new();
    checksum.update(prefix);
    checksum.combine(&page);
    let trailer = trailer(checksum, prefix.len() as u64 + u64::from(length));
    Some([header, &stored(prefix), blocks, &trailer].concat())
}

/// Does the same as [`prepend`] for any page, part by part. It inflates the page to find its
/// trailer. Whatever follows that, or is no valid deflate, passes as it is.
pub struct Splice {
    prefix: Vec<u8>,
    inflater: Decompress,
    checksum: Hasher,
    place: Place,
}

enum Place {
    Header,
    Blocks,
    /// After the last block, with this many bytes of the portal's trailer still to drop.
    After(usize),
}

impl Splice {
    /// Begins a page that gets this prefix.
    pub fn new(prefix: Vec<u8>) -> Self {
        let mut checksum = Hasher::new();
        checksum.update(&prefix);
        Self {
            prefix,
            inflater: Decompress::new(false),
            checksum,
            place: Place::Header,
        }
    }

    /// Returns what to send for the next part. The first part must hold the whole header.
    pub fn pass(&mut self, mut part: &[u8]) -> Vec<u8> {
        let mut sent = Vec::new();
        if let Place::Header = self.place
            && let Some((header, blocks)) = split_header(part)
        {
            sent = [header, &stored(&self.prefix)].concat();
            (part, self.place) = (blocks, Place::Blocks);
        }
        if let Place::Blocks = self.place {
            part = self.pass_blocks(part, &mut sent);
        }
        if let Place::After(left) = &mut self.place {
            let dropped = part.len().min(*left);
            *left -= dropped;
            part = &part[dropped..];
        }
        sent.extend(part);
        sent
    }

    /// Passes on the blocks in a part, and the trailer after the last one. Returns the rest.
    fn pass_blocks<'a>(&mut self, mut part: &'a [u8], sent: &mut Vec<u8>) -> &'a [u8] {
        let mut text = Vec::with_capacity(opening::MAX_BYTES);
        loop {
            let (before, inflater) = (self.inflater.total_in(), &mut self.inflater);
            text.clear();
            let status = inflater.decompress_vec(part, &mut text, FlushDecompress::None);
            self.checksum.update(&text);
            let (read, rest) = part.split_at((inflater.total_in() - before) as usize);
            sent.extend(read);
            part = rest;
            match status {
                Ok(Status::StreamEnd) => {
                    let length = self.prefix.len() as u64 + inflater.total_out();
                    sent.extend(trailer(self.checksum.clone(), length));
                    self.place = Place::After(TRAILER_BYTES);
                }
                Ok(_) if text.len() == text.capacity() => continue,
                Ok(_) => {}
                Err(_) => self.place = Place::After(0),
            }
            return part;
        }
    }
}

/// Splits a member after its header; `None` if that is incomplete.
fn split_header(packed: &[u8]) -> Option<(&[u8], &[u8])> {
    let (flags, mut rest) = (*packed.get(3)?, packed.get(FIXED_HEADER_BYTES..)?);
    if flags & FEXTRA != 0 {
        let (length, extra) = rest.split_first_chunk()?;
        rest = extra.get(u16::from_le_bytes(*length).into()..)?;
    }
    for text in [FNAME, FCOMMENT] {
        if flags & text != 0 {
            rest = &rest[memchr(0, rest)? + 1..];
        }
    }
    if flags & FHCRC != 0 {
        rest = rest.get(2..)?;
    }
    Some(packed.split_at(packed.len() - rest.len()))
}

/// Returns stored blocks with a text. None of them is the last block of its member.
fn stored(text: &[u8]) -> Vec<u8> {
    let mut blocks = Vec::new();
    for part in text.chunks(u16::MAX.into()) {
        let length = part.len() as u16;
        blocks.push(0);
        blocks.extend(length.to_le_bytes());
        blocks.extend((!length).to_le_bytes());
        blocks.extend(part);
    }
    blocks
}

fn trailer(checksum: Hasher, length: u64) -> Vec<u8> {
    // The format keeps only the length's lowest 32 bits.
    [checksum.finalize(), length as u32]
        .map(u32::to_le_bytes)
        .concat()
}
