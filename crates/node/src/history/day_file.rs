//! The content of a day's file: one frame for each minute. A frame has the length of its content, a checksum, the minute,
//! and the compressed figures of all pools.
//!
//! A new layout needs another file name, so that older versions leave the file alone.
//!
//! Nothing waits until a frame is on the disk. After a power cut, the last ones may be damaged: a file ends with its
//! first damaged frame.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Write as _};

use api::history::returned_users;
use api::v1;
use flate2::Compression;
use flate2::bufread::DeflateDecoder;
use flate2::write::DeflateEncoder;
use prost::Message;
use prost::bytes::Bytes;

use super::one_region::narrow;

/// Length, checksum and minute.
const HEADER: usize = 4 + 4 + 8;
/// Most bytes of a minute before compression. The largest one takes a tenth of it.
const MAX_BYTES: u64 = 32 << 20;

/// One pool's minute.
pub type Minute = (v1::PoolMinute, v1::SharingMinute);

/// A frame's content.
#[derive(Message)]
struct Content {
    /// Encoded `PoolMinute`s.
    #[prost(bytes = "bytes", repeated, tag = "1")]
    figures: Vec<Bytes>,
    /// Encoded `SharingMinute`s, in the same order.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    sharing: Vec<Bytes>,
}

/// The fields of a `PoolMinute` that a node reads to pass it on.
#[derive(Message)]
struct Head {
    #[prost(string, tag = "2")]
    pool: String,
    #[prost(uint64, tag = "7")]
    applied_index: u64,
}

/// A minute in a file.
pub(super) struct Frame<'a> {
    /// Seconds since 1970.
    pub unix_s: i64,
    /// All of the frame.
    pub bytes: &'a [u8],
    /// Position of the next frame.
    pub end: usize,
}

/// Returns the frame of a minute.
pub fn frame(unix_s: i64, pools: Vec<Minute>) -> io::Result<Vec<u8>> {
    let (figures, sharing) = pools
        .into_iter()
        .map(|it| (it.0.encode_to_vec().into(), it.1.encode_to_vec().into()))
        .unzip();
    encode(unix_s, &Content { figures, sharing })
}

fn encode(unix_s: i64, figures: &Content) -> io::Result<Vec<u8>> {
    let mut encoder = DeflateEncoder::new(unix_s.to_le_bytes().to_vec(), Compression::default());
    encoder.write_all(&figures.encode_to_vec())?;
    let content = encoder.finish()?;
    let length = u32::try_from(content.len()).map_err(io::Error::other)?;
    let mut frame = length.to_le_bytes().to_vec();
    frame.extend(crc32c::crc32c(&content).to_le_bytes());
    frame.extend(content);
    Ok(frame)
}

/// Makes one frame of the frames that several nodes have of a minute. Like a report, it takes the
/// figures of the node that had applied most. Returns `None` if no frame is readable.
pub(super) fn merge(copies: Vec<Vec<u8>>) -> Option<Vec<u8>> {
    let frames = copies.iter().filter_map(|it| next_frame(it, 0));
    let mut all = Vec::from_iter(frames.filter_map(|it| Some((it.pools(None, None).ok()?, it))));
    all.sort_by_key(|(pools, _)| pools.first().map(|it| it.applied_index));
    let (best, frame) = all.last()?;
    let (mut content, mut has_returns) = (Content::default(), false);
    for (at, pool) in best.iter().enumerate() {
        let records = all.iter().filter_map(|it| it.0.get(at)?.sharing.as_ref());
        let mut sharing = pool.sharing.clone().unwrap_or_default();
        // A report adds up `returned`, so it would count these users twice there.
        (sharing.returned, sharing.copied_returned) = (Vec::new(), returned_users(records));
        content.figures.push(pool.figures.clone());
        content.sharing.push(sharing.encode_to_vec().into());
        has_returns |= !sharing.copied_returned.is_empty();
    }
    // Compressing takes longer than all the rest.
    match has_returns {
        true => encode(frame.unix_s, &content).ok(),
        false => Some(frame.bytes.to_vec()),
    }
}

/// Returns the undamaged frames of a file, in order.
pub(super) fn frames(file: &[u8]) -> impl Iterator<Item = Frame<'_>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let frame = next_frame(file, at)?;
        at = frame.end;
        Some(frame)
    })
}

/// Reads a file's next frame from a minute on, into `bytes`. Earlier ones are skipped unread,
/// because a large day has many pages.
pub(super) fn read_frame<'a>(
    file: &mut BufReader<File>,
    from_s: i64,
    bytes: &'a mut Vec<u8>,
) -> io::Result<Option<Frame<'a>>> {
    loop {
        let mut header = [0; HEADER];
        match file.read_exact(&mut header) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            read => read?,
        }
        let [a, b, c, d, _, _, _, _, unix_s @ ..] = header;
        let Some(rest) = u32::from_le_bytes([a, b, c, d]).checked_sub(unix_s.len() as u32) else {
            return Ok(None);
        };
        if i64::from_le_bytes(unix_s) >= from_s {
            header[..].clone_into(bytes);
            file.take(rest.into()).read_to_end(bytes)?;
            return Ok(next_frame(bytes, 0));
        }
        file.seek_relative(rest.into())?;
    }
}

fn next_frame(file: &[u8], at: usize) -> Option<Frame<'_>> {
    let rest = file.get(at..)?;
    let (length, rest) = rest.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    let content = rest.get(..length)?;
    let (unix_s, _) = content.split_first_chunk()?;
    let end = at + HEADER - unix_s.len() + length;
    let is_sound = crc32c::crc32c(content) == u32::from_le_bytes(*checksum);
    is_sound.then_some(Frame {
        unix_s: i64::from_le_bytes(*unix_s),
        bytes: file.get(at..end)?,
        end,
    })
}

impl Frame<'_> {
    /// Returns the records of one pool or of all, with one region or with all.
    pub fn pools(
        &self,
        pool: Option<&str>,
        region: Option<&str>,
    ) -> io::Result<Vec<v1::RecordedMinute>> {
        let (mut bytes, mut found) = (Vec::with_capacity(4 * self.bytes.len()), Vec::new());
        let decoder = DeflateDecoder::new(&self.bytes[HEADER..]);
        decoder.take(MAX_BYTES).read_to_end(&mut bytes)?;
        let content = Content::decode(Bytes::from(bytes))?;
        let mut sharing = content.sharing.into_iter();
        for figures in content.figures {
            let (head, sharing) = (Head::decode(&*figures)?, sharing.next());
            if pool.is_some_and(|name| name != head.pool) {
                continue;
            }
            let (figures, sharing) = match region {
                Some(region) => narrow(figures, sharing, region)?,
                None => (figures, sharing.map(Message::decode).transpose()?),
            };
            found.push(v1::RecordedMinute {
                unix_s: self.unix_s,
                applied_index: head.applied_index,
                figures,
                sharing,
            });
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pools(capacity: u64) -> Vec<Minute> {
        let figures = v1::PoolMinute {
            pool: "ent".into(),
            capacity,
            ..v1::PoolMinute::default()
        };
        vec![(figures, v1::SharingMinute::default())]
    }

    #[test]
    fn file_of_release_0_5_0_opens_whole() {
        let file = include_bytes!("day-0.5.0.bin");
        assert_eq!(frames(file).last().expect("a frame").end, file.len());
        for frame in frames(file) {
            let it = frame.pools(Some("ent"), None).expect("figures").remove(0);
            let figures = v1::PoolMinute::decode(&*it.figures).expect("a minute");
            assert_eq!(figures.encode_to_vec(), it.figures);
            assert_eq!((figures.capacity, &*figures.regions[0].name), (5, "ecole"));
            assert_eq!(it.sharing.expect("shares").regions[0].guarantee, 5);
        }
    }

    #[test]
    fn copy_has_the_newest_figures_and_the_returned_users_of_all_nodes() {
        let record = |applied_index, users| {
            let (mut pools, mut returned) = (pools(applied_index), v1::ReturnedUsers::default());
            (pools[0].0.applied_index, returned.users) = (applied_index, users);
            pools[0].1.returned.extend((users > 0).then_some(returned));
            frame(60, pools).expect("a frame")
        };
        assert_eq!(merge(vec![record(9, 0), record(7, 0)]), Some(record(9, 0)));
        assert_eq!(merge(vec![vec![0; 99]]), None);
        let copy = merge(vec![record(7, 2), record(9, 0), record(8, 3)]).expect("a copy");
        let second = merge(vec![copy.clone(), record(8, 3)]).expect("a copy of the copy");
        for file in [copy, second] {
            let frame = frames(&file).next().expect("a frame");
            let it = frame.pools(None, None).expect("figures").remove(0);
            let sharing = it.sharing.expect("sharing");
            assert_eq!((it.unix_s, it.applied_index), (60, 9));
            assert_eq!(
                (sharing.returned.len(), sharing.copied_returned[0].users),
                (0, 5)
            );
        }
    }

    #[test]
    fn a_file_ends_with_its_first_damaged_frame() {
        let mut file = Vec::new();
        for minute in 0..3 {
            file.extend(frame(60 * minute, pools(minute as u64)).expect("a frame"));
        }
        let all: Vec<_> = frames(&file).map(|frame| frame.unix_s).collect();
        assert_eq!(all, [0, 60, 120]);
        let last = frames(&file).last().expect("a frame");
        assert_eq!(last.end, file.len());
        assert_eq!(
            last.pools(None, None).expect("figures")[0].figures,
            pools(2)[0].0.encode_to_vec()
        );

        let second = frames(&file).next().expect("a frame").end;
        for damaged in second..file.len() {
            let mut file = file.clone();
            file[damaged] ^= 1;
            let read = frames(&file).count();
            assert!(read < 3, "byte {damaged} is damaged");
            assert_eq!(frames(&file[..damaged]).count(), read, "cut at {damaged}");
        }
    }
}
