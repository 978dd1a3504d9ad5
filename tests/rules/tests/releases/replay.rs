//! Applies a log. Each release compiles this file with its own `quota`.

use quota::{LogEntry, State};

/// Takes entries that each follow their length. Returns a line for each entry, with its answers,
/// the next timer, and the size and checksum of the snapshot.
pub fn replay(mut log: &[u8]) -> String {
    let (mut state, mut lines) = (State::default(), String::new());
    while let Some((length, rest)) = log.split_first_chunk() {
        let (entry, rest) = rest.split_at(u32::from_le_bytes(*length) as usize);
        let outcomes = state.apply_entry(&LogEntry::decode(entry).unwrap());
        let (timer, snapshot) = (state.next_event_ms(u64::MAX), state.snapshot());
        let (size, checksum) = (snapshot.len(), snapshot.last_chunk::<4>());
        lines += &format!("{outcomes:?}, timer {timer:?}, snapshot {size} {checksum:?}\n");
        log = rest;
    }
    lines
}
