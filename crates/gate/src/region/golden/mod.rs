//! Samples of what gates of each release send, one a line. The files never change: a release that
//! sends something new adds its own.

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
fn messages_of_release_0_2_0_keep_their_form() {
    check::<Message<'_>>(include_str!("messages-0.2.0.jsonl"));
}

#[test]
fn responses_of_release_0_2_0_keep_their_form() {
    check::<Response>(include_str!("responses-0.2.0.jsonl"));
}

#[test]
fn messages_of_release_0_3_0_keep_their_form() {
    check::<Message<'_>>(include_str!("messages-0.3.0.jsonl"));
}

#[test]
fn responses_of_release_0_3_0_keep_their_form() {
    check::<Response>(include_str!("responses-0.3.0.jsonl"));
}

#[test]
fn messages_of_release_0_4_0_keep_their_form() {
    check::<Message<'_>>(include_str!("messages-0.4.0.jsonl"));
}

#[test]
fn responses_of_release_0_4_0_keep_their_form() {
    check::<Response>(include_str!("responses-0.4.0.jsonl"));
}

/// Its responses are those of 0.4.0.
#[test]
fn messages_of_release_0_5_0_keep_their_form() {
    check::<Message<'_>>(include_str!("messages-0.5.0.jsonl"));
}
