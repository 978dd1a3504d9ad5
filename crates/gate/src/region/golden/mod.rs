//! Samples of what gates of the last release send, one a line. The pulls are those to a gate that
//! has yet to answer, which have the most fields.

use serde::Serialize;
use serde::de::DeserializeOwned;
use testkit::golden::assert_kept;

use super::{Message, Response};

/// Checks both directions. This gate reads each sample, and writes all of it again, so the release
/// reads this gate too. It may write more fields, which the release ignores.
fn check<T: Serialize + DeserializeOwned>(samples: &str) {
    for sample in samples.lines() {
        let read: T = serde_json::from_str(sample).unwrap_or_else(|why| panic!("{why}: {sample}"));
        assert_kept(sample, &serde_json::to_string(&read).unwrap());
    }
}

#[test]
fn messages_of_release_0_7_0_keep_their_form() {
    check::<Message<'_>>(include_str!("messages-0.7.0.jsonl"));
}

#[test]
fn responses_of_release_0_7_0_keep_their_form() {
    check::<Response>(include_str!("responses-0.7.0.jsonl"));
}
