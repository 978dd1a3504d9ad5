//! The load: makes random requests of all kinds to a store, and notes them in a history file.
//!
//! Before each request the load writes a line: a letter for the kind of request, a number and the arguments. After the
//! acknowledgement it writes `k` and the same number. The store carries out all but snapshots in this order.

use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex};

use bytes::Bytes;
use store::{Done, Options, Storage as _, Store};

/// A random number generator (SplitMix64) that gives the same numbers for the same seed.
#[derive(Debug, Clone)]
pub struct Random(pub u64);

impl Random {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound.max(1)
    }

    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }
}

/// Returns the bytes of entry `index`, fewer than `max`, as determined by `seed`.
pub fn random_bytes(seed: u64, index: u64, max: u64) -> Bytes {
    let mut random = Random(seed ^ index.rotate_left(32));
    let length = random.below(max);
    let mut bytes: Vec<u8> = Vec::with_capacity(length as usize + 8);
    while bytes.len() < length as usize {
        bytes.extend_from_slice(&random.next().to_le_bytes());
    }
    bytes.truncate(length as usize);
    bytes.into()
}

/// Which requests to make, on a log with which segments.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    /// Short segments, and many purges, truncations, votes and snapshots.
    Short,
    /// One long segment with few other requests than appends, so that sled cleans up its file.
    Long,
}

impl Kind {
    pub fn options(self) -> Options {
        Options {
            segment_bytes: match self {
                Self::Short => 128 << 10,
                Self::Long => 64 << 20,
            },
            segment_entries: match self {
                Self::Short => 60,
                Self::Long => 1_000_000,
            },
            cache_bytes: 8 << 10,
            ..Options::default()
        }
    }
}

struct Recorder {
    file: File,
    next_number: AtomicU64,
    in_flight: Mutex<u64>,
    answered: Condvar,
}

impl Recorder {
    /// Writes a line with one system call, so that the lines of two threads don't mix.
    fn write_line(&self, line: String) {
        (&self.file).write_all(line.as_bytes()).unwrap();
    }

    /// Notes a request. Returns the callback that notes its acknowledgement.
    fn request(self: &Arc<Self>, kind: &str, arguments: &str) -> Done {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        self.write_line(format!("{kind} {number} {arguments}\n"));
        *self.in_flight.lock().unwrap() += 1;
        let recorder = self.clone();
        Box::new(move |result| {
            if result.is_ok() {
                recorder.write_line(format!("k {number}\n"));
            }
            *recorder.in_flight.lock().unwrap() -= 1;
            recorder.answered.notify_all();
        })
    }

    /// Waits until at most `max` requests are in flight.
    fn wait(&self, max: u64) {
        let mut in_flight = self.in_flight.lock().unwrap();
        while *in_flight > max {
            in_flight = self.answered.wait(in_flight).unwrap();
        }
    }
}

/// Makes `steps` random steps on the store in `dir`. The first request has the number `number`.
pub fn run(dir: &Path, history: &Path, kind: Kind, seed: u64, number: u64, steps: u64) {
    let file = OpenOptions::new()
        .append(true)
        .create(true)
        .open(history)
        .unwrap();
    let recorder = Arc::new(Recorder {
        file,
        next_number: AtomicU64::new(number),
        in_flight: Mutex::new(0),
        answered: Condvar::new(),
    });
    let store = Store::open(dir, 1, kind.options()).unwrap();
    let mut random = Random(seed);
    for _ in 0..steps {
        step(&store, &recorder, kind, &mut random);
        if store.failure().is_some() {
            return;
        }
    }
    recorder.wait(0);
}

fn step(store: &Store, recorder: &Arc<Recorder>, kind: Kind, random: &mut Random) {
    let bounds = store.bounds();
    let start = bounds.purged.map_or(0, |purged| purged.index + 1);
    let end = bounds.last.map_or(start, |last| last + 1);
    let seed = random.next() >> 1;
    let rare = match kind {
        Kind::Short => 1,
        Kind::Long => 40,
    };
    match random.below(40 * rare) {
        0 | 1 if end > start => {
            let max = if random.one_in(3) { 100 } else { 8 };
            let end = end.saturating_sub(random.below(max)).max(start);
            let done = recorder.request("t", &end.to_string());
            store.truncate_after(end.checked_sub(1), done);
        }
        // Most purges leave a few segments. Some go past the end, like one for a snapshot from the leader.
        2 | 3 => {
            let upto = match random.below(8) {
                0 => end + random.below(20),
                _ => end.saturating_sub(100 + random.below(100)),
            };
            let done = recorder.request("p", &upto.to_string());
            store.purge(upto, Bytes::from(upto.to_string()), done);
        }
        4 | 5 => {
            let done = recorder.request("v", &seed.to_string());
            store.save_vote(random_bytes(seed, 0, 60), done);
        }
        6 => {
            let done = recorder.request("s", &seed.to_string());
            let meta = Bytes::from(seed.to_string());
            let written = store.snapshots().begin(meta).and_then(|mut writer| {
                writer.write(&random_bytes(seed, 0, 50_000))?;
                writer.finish()
            });
            done(written.map(drop));
        }
        7..=9 => {
            recorder.wait(0);
            if let Some(last) = store.bounds().last {
                recorder.write_line(format!("c {last}\n"));
                store.save_committed(Bytes::from(last.to_string())).unwrap();
            }
        }
        _ => {
            let (n, max) = match kind {
                Kind::Short if random.one_in(12) => (1 + random.below(3), 60_000),
                Kind::Short => (1 + random.below(12), 300),
                // Too long for the journal.
                Kind::Long if random.one_in(60) => (4, 2_500_000),
                // Too long for the segment to be written without a sync in between.
                Kind::Long if random.one_in(12) => (1 + random.below(4), 400_000),
                Kind::Long if random.one_in(8) => (1 + random.below(400), 2_000),
                Kind::Long => (1 + random.below(60), 1_000),
            };
            let done = recorder.request("a", &format!("{end} {n} {seed} {max}"));
            let entries = (end..end + n).map(|i| random_bytes(seed, i, max)).collect();
            store.append(end, entries, done);
        }
    }
    recorder.wait(random.below(6));
}
