//! Samples of what gates of each release send, one a line. The files never change: a release that
//! sends something new adds its own.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Message, Response};

/// Checks both directions. This gate reads each sample, and writes all of it again, so the release
/// reads this gate too. It may write more fields, which the release ignores.
fn check<T: Serialize + DeserializeOwned>(samples: &str) {
    for sample in samples.lines() {
        let read: T = serde_json::from_str(sample).unwrap_or_else(|why| panic!("{why}: {sample}"));
        let written = serde_json::to_string(&read).unwrap();
        let [old, new] = [sample, &written].map(|text| serde_json::from_str(text).unwrap());
        assert!(is_within(&old, &new), "{sample}\nhas become\n{written}");
    }
}

fn is_within(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let is_kept = |(name, old)| new.get(name).is_some_and(|new| is_within(old, new));
            old.iter().all(is_kept)
        }
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_within(old, new))
        }
        _ => old == new,
    }
}

#[test]
fn messages_of_release_0_2_0_keep_their_form() {
    check::<Message<'_>>(include_str!("messages-0.2.0.jsonl"));
}

#[test]
fn responses_of_release_0_2_0_keep_their_form() {
    check::<Response>(include_str!("responses-0.2.0.jsonl"));
}
