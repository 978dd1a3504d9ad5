//! Log records with a valid checksum and arbitrary contents.

use bytes::Bytes;
use quota::{Batch, State};

use crate::said;

pub fn records(data: &[u8]) {
    match node::fuzzing::entry(Bytes::copy_from_slice(data)) {
        Ok(entry) => {
            let again =
                node::fuzzing::entry(entry.clone()).expect("what was written can be read back");
            assert_eq!(again, entry, "reading an entry changes it");
        }
        Err(why) => said(&why),
    }
    let entry = quota::LogEntry::decode(data);
    assert_eq!(entry, Batch::decode(data).map(Into::into));
    match Batch::decode(data) {
        Ok(batch) => apply(&batch),
        Err(why) => said(&why.to_string()),
    }
}

fn apply(batch: &Batch) {
    // These bytes can differ from the input, because a number has more than one encoding.
    let bytes = batch.encode().expect("it was within the limits before");
    assert_eq!(Batch::decode(&bytes).as_ref(), Ok(batch));
    for mut state in [State::default(), crate::snapshot::lived_in()] {
        let outcomes = state.apply(batch);
        assert_eq!(outcomes.len(), batch.calls.len());
        for refusal in outcomes.iter().filter_map(|outcome| outcome.as_ref().err()) {
            said(&refusal.to_string());
        }
        crate::snapshot::round_trip(&state);
        state.next_event_ms(u64::MAX);
    }
}
