//! Compares today's JSON with a release's.

use serde_json::Value;

/// Checks that `written` has all of `sample`. It may have more fields, which the release ignores.
#[track_caller]
pub fn assert_kept(sample: &str, written: &str) {
    let [old, new] = [sample, written].map(|text| serde_json::from_str(text).unwrap());
    assert!(is_within(&old, &new), "{sample}\nhas become\n{written}");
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
