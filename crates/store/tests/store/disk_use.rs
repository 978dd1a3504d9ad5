//! How much disk space a store takes.

use bytes::Bytes;
use store::{ENTRY_OVERHEAD, Options, Storage as _, Store};

use crate::{scratch, wait};

/// Returns the most bytes that the log may take while it keeps entries of `kept` bytes, [`ENTRY_OVERHEAD`] included.
fn max_log_bytes(options: &Options, kept: u64) -> u64 {
    // sled writes an entry, and writes it again with its neighbours until their page is full. Measured: 1.9 times for
    // large entries, 2.6 times for small ones.
    let amplification = 3;
    // sled fills up its last 2 MiB segment when it opens a database, and has another one in reserve.
    let sled_overhead = 4 << 20;
    let journal = 4 << 20;
    // Whole segments are purged: one may be purged in part, and one is being filled.
    let segments = kept / options.segment_bytes + 3;
    amplification * (kept + 2 * options.segment_bytes) + segments * sled_overhead + journal
}

#[test]
#[ignore = "long: fills the journal"]
fn disk_use_depends_on_the_entries_kept_and_not_on_those_written() {
    let dir = scratch();
    let options = Options {
        segment_bytes: 1 << 20,
        segment_entries: 5_000,
        ..Options::default()
    };
    let store = Store::open(dir.path(), 1, options.clone()).unwrap();
    let (mut end, mut most) = (0_u64, 0);
    for round in 0..90 {
        for _ in 0..8 {
            let entries = (end..end + 30).map(|i| Bytes::from(vec![i as u8; 6_000]));
            wait(|done| store.append(end, entries.collect(), done)).unwrap();
            end += 30;
        }
        let mut writer = store.snapshots().begin(Bytes::new()).unwrap();
        writer.write(&vec![7; 200_000]).unwrap();
        writer.finish().unwrap();
        let upto = end.saturating_sub(300);
        wait(|done| store.purge(upto, Bytes::new(), done)).unwrap();
        if round >= 10 {
            most = most.max(store.disk_bytes());
        }
    }
    let snapshots = 2 * 210_000;
    let other_files = 100_000;
    let kept = 300 * (6_000 + ENTRY_OVERHEAD);
    let bound = max_log_bytes(&options, kept) + snapshots + other_files;
    let written = end * 6_000;
    println!("{most} bytes on disk, bound {bound}, {written} written");
    assert!(most <= bound, "{most} bytes on disk, bound {bound}");
    assert!(bound < written / 2, "the bound would hold without purges");
}
