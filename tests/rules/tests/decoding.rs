//! Bytes from a disk or a network can be damaged. Reading them returns a value or an error, and never panics.

use crate::common::gates::{fence, gate_renewal, renew_gate_with};
use crate::common::*;
use proptest::prelude::*;
use quota::limits::*;
use quota::{
    AuditFilter, Bucket, DecodeError, EncodeError, GateReport, LeaseId, LogEntry, PassCount,
    PortalAnswers, Proposal, State, TokenClaim,
};

/// The golden snapshots, which have every kind of content.
fn snapshots() -> [Vec<u8>; 4] {
    let golden = [
        include_str!("golden/fences-snapshot.txt"),
        include_str!("golden/leases-snapshot.txt"),
        include_str!("golden/access-snapshot.txt"),
        include_str!("golden/queues-snapshot.txt"),
    ];
    golden.map(unhex)
}

fn unhex(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
    (0..digits.len()).step_by(2).map(byte).collect()
}

fn snapshot() -> impl Strategy<Value = Vec<u8>> {
    prop::sample::select(snapshots().to_vec())
}

fn batch() -> Vec<u8> {
    let commands = vec![
        configure(
            "a",
            vec![set_pool("ent", 9), set_region("corse", 1, Some(4), 2)],
        ),
        take("corse", "bastia", 1, 2, 3),
        remove_holder("b", "bastia"),
        report(LeaseId(1 << 20), 3, 1).command(),
    ];
    let time_ms = 1;
    LogEntry::of(time_ms, commands).encode().unwrap()
}

/// Adds the right checksum, so that the bytes before it are read.
fn sealed(mut bytes: Vec<u8>) -> Vec<u8> {
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

fn report(lease: LeaseId, seq: u64, kept: u64) -> Report {
    let bucket = |second, users| Bucket {
        class: 0,
        second,
        users,
    };
    Report {
        lease,
        seq,
        kept,
        in_use: kept / 2,
        spare: MAX_SLOTS / 4,
        waiting: vec![bucket(0, u32::MAX), bucket(7, 1), bucket(u32::MAX, 3)],
        complete_before_s: u32::MAX,
        counts: Vec::new(),
        passes: vec![PassCount {
            code_hash: 7,
            users: u32::MAX,
        }],
        reserve: 0,
        claims: vec![TokenClaim { id: 77, issuer: 3 }],
        released: vec![77, 78],
        refused: vec![79],
        portal: PortalAnswers::default(),
    }
}

fn read_back(state: &State) -> State {
    State::restore(&state.snapshot()).expect("what was written can be read")
}

/// Lets all promises run out. Each lease is then renewed by a gate that vouches for no other.
fn renew_fenced(mut state: State) {
    let time_ms = state.now_ms().saturating_add(PROMISE_MS);
    let leases = state.leases("ent", None, None, None, usize::MAX);
    let renewals = leases.iter().rev().map(|lease| {
        let report = Report::new(lease.lease, lease.seq.saturating_add(1), lease.slots);
        let gate = GateReport {
            address: "http://gate:80".into(),
            ..GateReport::default()
        };
        let mut fence = fence(Vec::new(), 1, Vec::new());
        fence.stopped_epochs = vec![lease.epoch.saturating_sub(1)];
        renew_gate_with(gate_renewal(report, gate), Some(fence)).into()
    });
    state.apply_entry(&LogEntry::new(time_ms, renewals.collect()));
    assert_eq!(read_back(&state).snapshot(), state.snapshot());
}

/// If the bytes can be restored, uses the state in every way. Nothing may panic.
fn use_restored(bytes: &[u8]) {
    let Ok(mut state) = State::restore(bytes) else {
        return;
    };
    assert_eq!(read_back(&state).snapshot(), state.snapshot());
    renew_fenced(read_back(&state));
    state.audit(&AuditFilter::default(), usize::MAX);
    let names: Vec<String> = state.pools().map(|pool| pool.name).collect();
    for name in &names {
        state.regions(name);
        state.calendar(name);
        state.queues(name, &state.forecast(name));
        for lease in state.leases(name, None, None, None, usize::MAX) {
            let (seq, kept) = (lease.seq.saturating_add(1), lease.slots);
            let report = report(lease.lease, seq, kept);
            for command in [
                report.command(),
                renew(lease.lease, seq.saturating_add(1), kept, MAX_SLOTS),
                give_back(lease.lease, seq.saturating_add(2)),
            ] {
                let time_ms = state.now_ms();
                let commands = vec![command];
                state.apply_entry(&LogEntry::of(time_ms, commands));
            }
        }
    }
    let time_ms = state.now_ms().saturating_add(REMEMBER_ENDED_MS * 9);
    let commands = vec![
        take("normandie", "x", 1, 1, MAX_SLOTS),
        remove_holder("z", "x"),
        configure("z2", vec![set_pool("ent", 0)]),
        configure("z3", vec![set_region("normandie", 0, None, 7)]),
    ];
    state.apply_entry(&LogEntry::of(time_ms, commands));
    state.snapshot();
    state.next_event_ms(u64::MAX);
}

fn flipped(bytes: &[u8], flips: &[(prop::sample::Index, u8)]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for (at, mask) in flips {
        let at = at.index(bytes.len());
        bytes[at] ^= mask;
    }
    bytes
}

fn flips() -> impl Strategy<Value = Vec<(prop::sample::Index, u8)>> {
    prop::collection::vec((any::<prop::sample::Index>(), 1u8..), 1..4)
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn random_bytes_as_a_batch(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        let _ = LogEntry::decode(&bytes);
        let _ = LogEntry::decode(&[&[1], &bytes[..]].concat());
    }

    #[test]
    fn random_bytes_as_a_snapshot(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        prop_assert!(State::restore(&bytes).is_err());
        use_restored(&sealed([b"PREAUQ\x01", &bytes[..]].concat()));
    }

    #[test]
    fn a_batch_with_wrong_bits(flips in flips()) {
        if let Ok(batch) = LogEntry::decode(&flipped(&batch(), &flips)) {
            let bytes = batch.encode().unwrap();
            prop_assert_eq!(LogEntry::decode(&bytes), Ok(batch.clone()));
            State::default().apply_entry(&batch);
        }
    }

    #[test]
    fn a_fenced_renewal_with_wrong_bits(flips in flips()) {
        let (whole, _) = include_str!("golden/fences-tail.txt").split_once("\n\n").unwrap();
        if let Ok(entry) = LogEntry::decode(&flipped(&unhex(whole), &flips)) {
            prop_assert_eq!(LogEntry::decode(&entry.encode().unwrap()), Ok(entry.clone()));
            let snapshot = unhex(include_str!("golden/fences-snapshot.txt"));
            let mut state = State::restore(&snapshot).unwrap();
            state.apply_entry(&entry);
            prop_assert_eq!(read_back(&state).snapshot(), state.snapshot());
        }
    }

    #[test]
    fn checksum_finds_wrong_bits_in_a_snapshot(whole in snapshot(), (at, mask) in (any::<prop::sample::Index>(), 1u8..)) {
        prop_assert!(State::restore(&flipped(&whole, &[(at, mask)])).is_err());
    }

    #[test]
    fn a_damaged_snapshot_with_a_right_checksum(whole in snapshot(), flips in flips()) {
        let (head, body) = whole[..whole.len() - 4].split_at(7);
        use_restored(&sealed([head, &flipped(body, &flips)].concat()));
    }

    #[test]
    fn a_snapshot_cut_short(whole in snapshot(), at in any::<prop::sample::Index>()) {
        let cut = &whole[..at.index(whole.len() - 4)];
        prop_assert!(State::restore(cut).is_err());
        prop_assert!(State::restore(&sealed(cut.to_vec())).is_err());
    }
}

#[test]
fn errors_name_what_is_wrong_with_a_snapshot() {
    let [.., whole] = snapshots();
    let check = |bytes: &[u8], words: &str| {
        assert_eq!(State::restore(bytes).unwrap_err().to_string(), words);
    };
    check(
        b"",
        "not a snapshot: expected it to begin with \"PREAUQ\", found \"\"",
    );
    check(
        b"PREAUX\x01",
        "not a snapshot: expected it to begin with \"PREAUQ\", found \"PREAUX\"",
    );
    check(
        b"PREAUQ",
        "snapshot is damaged: it ends after its first bytes",
    );
    check(b"PREAUQ\0", "snapshot is damaged: its format is 0");
    check(
        b"PREAUQ\x05",
        "snapshot is of format 5, and this version reads up to 4: upgrade this node",
    );
    check(
        b"PREAUQ\x03",
        "snapshot is damaged: its format is 3, from before release 0.1.0; \
         see `preau migrate --help`",
    );
    check(b"PREAUQ\x01abc", "snapshot is damaged: it has no checksum");
    let mut longer = whole[..whole.len() - 4].to_vec();
    longer.push(0);
    check(&sealed(longer), "snapshot is damaged: bytes follow its end");
    let mut other = whole;
    other[20] ^= 1;
    assert!(matches!(
        State::restore(&other),
        Err(DecodeError::Checksum { .. })
    ));
}

#[test]
fn errors_name_what_is_wrong_with_a_batch() {
    let check = |bytes: &[u8], words: &str| {
        assert_eq!(LogEntry::decode(bytes).unwrap_err().to_string(), words);
    };
    check(b"", "batch is damaged: it is empty");
    check(b"\0", "batch is damaged: its format is 0");
    check(
        b"\x09",
        "batch is of format 9, and this version reads up to 8: upgrade this node",
    );
    check(
        &[batch(), vec![0, 0]].concat(),
        "batch is damaged: 2 bytes follow its end",
    );
    // An impossible number of commands must not reserve memory.
    check(
        &[1, 0, 0xff, 0xff, 0xff, 0xff, 0x0f],
        "batch is damaged: it ends too early",
    );
}

#[test]
fn a_batch_over_its_limits_is_refused() {
    let small = take("c", "b", 1, 1, 0);
    let many = |n| LogEntry::of(u64::MAX, vec![small.clone(); n]);
    assert!(many(MAX_COMMANDS).encode().is_ok());
    let given = MAX_COMMANDS + 1;
    let refused = many(given).encode().unwrap_err();
    assert_eq!(refused, EncodeError::Commands { given });
    assert_eq!(
        refused.to_string(),
        "the batch has 4097 commands, and the limit is 4096: split it"
    );

    // Commands of `MAX_COMMANDS_BYTES` always fit.
    let long = |bytes: usize| {
        let mut command = take("c", "b", 1, 1, 0);
        let spare = bytes - Proposal::from(command).encoded_len();
        // The length of a long name takes two bytes more than that of a short one.
        command = take("c", &"b".repeat(spare - 1), 1, 1, 0);
        assert_eq!(Proposal::from(command.clone()).encoded_len(), bytes);
        let (time_ms, commands) = (u64::MAX, vec![command]);
        LogEntry::of(time_ms, commands)
    };
    let bytes = long(MAX_COMMANDS_BYTES).encode().unwrap();
    assert!(bytes.len() <= MAX_BATCH_BYTES);
    assert!(LogEntry::decode(&bytes).is_ok());
    let over = long(MAX_BATCH_BYTES).encode().unwrap_err();
    assert!(matches!(over, EncodeError::Bytes { .. }));
    let words = LogEntry::decode(&vec![1; MAX_BATCH_BYTES + 1]).unwrap_err();
    assert_eq!(
        words.to_string(),
        "batch is damaged: the batch has 2097153 bytes, and the limit is 2097152: split it"
    );
}
